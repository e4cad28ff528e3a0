//! Extractors for the paths, bodies and pages of the routes for backends.

use std::str::FromStr;

use axum::body::Bytes;
use axum::extract::{FromRequest, FromRequestParts, Path, Request};
use http::request::Parts;
use http::{HeaderValue, header};
use rove_core::conversation::read::app::Order;
use serde::de::DeserializeOwned;
use serde_json::Value;
use utoipa::ToSchema;

use crate::http::error::ApiError;
use crate::http::extract::{Body, is_unset, refuse_compressed};

/// Limit of the id of a user and of the key of a conversation, in bytes: three UUIDs and a prefix.
const ID: usize = rove_protocol::limits::USER_ID;
/// The usual and the largest number of objects in a page.
const PAGE: u32 = 100;
const LARGEST_PAGE: u32 = 1_000;

/// Checks the id of a user or the key of a conversation. Any text is allowed.
pub(super) fn check_id(field: &str, id: &str) -> Result<(), ApiError> {
    if (1..=ID).contains(&id.len()) {
        return Ok(());
    }
    Err(ApiError::invalid(format!("{field}: 1 to {ID} bytes are allowed, and this has {}", id.len())))
}

/// Checks an id that does not exist yet. A list from a file would otherwise make a second user for
/// an id with a line ending or a byte order mark.
pub(super) fn check_new_id(field: &str, id: &str) -> Result<(), ApiError> {
    match id.chars().find(|letter| is_invisible(*letter)) {
        Some(letter) => Err(ApiError::invalid(format!(
            "{field}: {id:?} has the invisible character U+{:04X}; remove line endings and byte order marks",
            u32::from(letter)
        ))),
        None => Ok(()),
    }
}

/// Like [`check_new_id`], for keys and tags. Programs join their parts with any separator, so only
/// their ends count.
pub(super) fn check_new_key(field: &str, key: &str) -> Result<(), ApiError> {
    if key.starts_with(is_invisible) || key.ends_with(is_invisible) { check_new_id(field, key) } else { Ok(()) }
}

fn is_invisible(letter: char) -> bool {
    letter.is_control() || letter == '\u{feff}'
}

/// The order of a list.
#[derive(Clone, Copy, Default, PartialEq, Eq, ToSchema)]
#[schema(rename_all = "snake_case")]
pub(super) enum ListOrder {
    #[default]
    Oldest,
    Newest,
}

impl FromStr for ListOrder {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.to_ascii_lowercase().as_str() {
            "oldest" | "asc" => Ok(Self::Oldest),
            "newest" | "desc" => Ok(Self::Newest),
            _ => Err("give oldest or newest"),
        }
    }
}

impl From<ListOrder> for Order {
    fn from(order: ListOrder) -> Self {
        if order == ListOrder::Oldest { Self::OldestFirst } else { Self::NewestFirst }
    }
}

/// Returns the size of a page for the parameter `limit`.
pub(super) fn page_size(limit: Option<u32>) -> Result<usize, ApiError> {
    match limit.unwrap_or(PAGE) {
        size @ 1..=LARGEST_PAGE => Ok(size as usize),
        _ => Err(ApiError::invalid(format!("limit: give 1 to {LARGEST_PAGE}"))),
    }
}

/// Returns whether the body of a `DELETE` turns on a switch of the query. Many HTTP libraries put
/// the parameters of a `DELETE` there, as JSON or as a form.
pub(super) async fn has_switch(body: axum::body::Body, name: &str) -> bool {
    let bytes = axum::body::to_bytes(body, usize::MAX).await.unwrap_or_default();
    let is_on = |text: &str| rove_input::switch(text) == Some(true);
    match serde_json::from_slice::<Value>(&bytes) {
        Ok(object) => object[name].as_str().map_or_else(|| is_on(&object[name].to_string()), is_on),
        Err(_) => String::from_utf8_lossy(&bytes)
            .split('&')
            .filter_map(|pair| pair.split_once('='))
            .any(|(field, text)| field == name && is_on(text)),
    }
}

/// The parameters of the path. With a struct for `T`, an error names the parameter.
pub(super) struct Segments<T>(pub(super) T);

impl<T: DeserializeOwned + Send, S: Send + Sync> FromRequestParts<S> for Segments<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, ApiError> {
        let path = Path::from_request_parts(parts, state).await;
        path.map(|Path(value)| Self(value)).map_err(|error| ApiError::invalid(error.body_text()))
    }
}

/// A JSON object. An empty body, `null` and `[]` count as `{}`. The content type is ignored,
/// because `curl -d` declares a form.
pub(super) struct Object<T>(pub(super) T);

impl<T: DeserializeOwned, S: Send + Sync> FromRequest<S> for Object<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, state: &S) -> Result<Self, ApiError> {
        let (head, body) = request.into_parts();
        let bytes =
            axum::body::to_bytes(body, usize::MAX).await.map_err(|error| ApiError::invalid(error.to_string()))?;
        refuse_compressed(&head.headers, &bytes)?;
        let bytes = if is_unset(&bytes) { Bytes::from_static(b"{}") } else { bytes };
        // Serde would also fill a struct from an array.
        if bytes.iter().find(|byte| byte.is_ascii_graphic()) != Some(&b'{') {
            return Err(ApiError::invalid("the body must be a JSON object"));
        }
        let mut request = Request::new(bytes.into());
        request.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
        Body::from_request(request, state).await.map(|Body(value)| Self(value))
    }
}
