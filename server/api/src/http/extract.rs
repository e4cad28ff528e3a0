//! Extractors for bodies, parameters, tokens and keys. All of them report errors in the API's own
//! format.

use std::fmt::Display;
use std::str::FromStr;

use axum::Json;
use axum::body::Bytes;
use axum::extract::rejection::JsonRejection;
use axum::extract::{FromRequest, FromRequestParts, Query, Request};
use http::request::Parts;
use http::{HeaderMap, StatusCode, header};
use rove_core::command::Actor;
use rove_core::directory::{AccountState, DirectoryError};
use rove_protocol::registry::ErrorCode;
use rove_server_services::secrets::digest_of;
use serde::de::{self, DeserializeOwned};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use super::api::Api;
use super::error::ApiError;

pub(super) struct Body<T>(pub(super) T);

impl<T: DeserializeOwned, S: Send + Sync> FromRequest<S> for Body<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, state: &S) -> Result<Self, ApiError> {
        let (parts, body) = request.into_parts();
        let bytes = Bytes::from_request(Request::from_parts(parts.clone(), body), state).await;
        let bytes = bytes.map_err(|rejection| refused(&rejection.into()))?;
        refuse_compressed(&parts.headers, &bytes)?;
        // `curl --data-binary @FILE` sends a file as the editor has saved it.
        let text = rove_input::read_all(&bytes[..], 2 * bytes.len());
        let text = text.map_err(|error| ApiError::new(ErrorCode::Malformed, format!("the body: {error}")))?;
        match Json::from_request(Request::from_parts(parts, text.into()), state).await {
            Ok(Json(value)) => Ok(Self(value)),
            Err(rejection) => Err(refused(&rejection)),
        }
    }
}

pub(super) fn refuse_compressed(headers: &HeaderMap, body: &[u8]) -> Result<(), ApiError> {
    // Some clients name a character set in this header, and send plain JSON.
    let declared = headers.get(header::CONTENT_ENCODING).and_then(|value| value.to_str().ok());
    let encoding = match declared {
        _ if body.starts_with(b"\x1f\x8b") => "gzip",
        Some(declared @ ("deflate" | "br" | "zstd")) if std::str::from_utf8(body).is_err() => declared,
        _ => return Ok(()),
    };
    Err(ApiError::invalid(format!("the body is compressed with {encoding}; send it without Content-Encoding")))
}

/// Reads a field for which `null` has another meaning than its absence.
pub(super) fn even_null<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Box<RawValue>>, D::Error> {
    Deserialize::deserialize(deserializer).map(Some)
}

/// Reads a field for which libraries send `null` if it is not set. PHP sends an empty map as `[]`.
pub(super) fn or_default<'de, D, T>(deserializer: D) -> Result<T, D::Error>
where
    D: Deserializer<'de>,
    T: DeserializeOwned + Default,
{
    let json = Box::<RawValue>::deserialize(deserializer)?;
    if is_unset(json.get().as_bytes()) {
        return Ok(T::default());
    }
    // The position in the error would be that within the field.
    serde_json::from_str(json.get())
        .map_err(|error| de::Error::custom(error.to_string().split(" at line ").next().unwrap_or_default()))
}

/// Returns whether JSON is empty, `null` or `[]`.
pub(super) fn is_unset(json: &[u8]) -> bool {
    let marks: Vec<u8> = json.iter().copied().filter(|byte| !byte.is_ascii_whitespace()).take(5).collect();
    matches!(&marks[..], b"" | b"null" | b"[]")
}

/// Parses a switch of a query, such as Python's `True` or PHP's `1`. An empty one is off.
pub(super) fn switch<'de, D: Deserializer<'de>>(deserializer: D) -> Result<bool, D::Error> {
    let text = String::deserialize(deserializer)?;
    if text.is_empty() {
        return Ok(false);
    }
    rove_input::switch(&text).ok_or_else(|| de::Error::custom("give true or false"))
}

pub(super) struct Parameters<T>(pub(super) T);

impl<T: DeserializeOwned, S: Sync> FromRequestParts<S> for Parameters<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, ApiError> {
        let Query(value) = Query::try_from_uri(&parts.uri).map_err(|error| ApiError::invalid(error.body_text()))?;
        Ok(Self(value))
    }
}

/// Parses an optional parameter of a list. An empty one counts as missing, because a script sends
/// `after=$CURSOR` also for its first page.
pub(super) fn page_cursor<'de, D, T>(deserializer: D) -> Result<Option<T>, D::Error>
where
    D: Deserializer<'de>,
    T: FromStr<Err: Display>,
{
    let text = String::deserialize(deserializer)?;
    if text.is_empty() {
        return Ok(None);
    }
    text.parse::<T>().map(Some).map_err(de::Error::custom)
}

fn refused(rejection: &JsonRejection) -> ApiError {
    match rejection {
        JsonRejection::JsonDataError(error) => ApiError::invalid(error.body_text()),
        JsonRejection::MissingJsonContentType(_) => {
            ApiError::new(ErrorCode::Unsupported, "the body must be JSON: send content-type: application/json")
                .with_status(StatusCode::UNSUPPORTED_MEDIA_TYPE)
        }
        other => ApiError::new(ErrorCode::Malformed, other.body_text()),
    }
}

/// The person and the device that the bearer token belongs to. See [`person`].
pub(super) struct Bearer(pub(super) Actor);

impl FromRequestParts<Api> for Bearer {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, api: &Api) -> Result<Self, ApiError> {
        person(api, &parts.headers).await.map(Self)
    }
}

/// Returns the owner of the bearer token, if it is a person.
///
/// The token of a bot is refused. It does not expire and is copied into scripts, so it must not
/// export the history or redirect the webhook.
pub(super) async fn person(api: &Api, headers: &HeaderMap) -> Result<Actor, ApiError> {
    let owner = authorise(api, headers).await?;
    if owner.is_bot {
        let message = "a bot can only post and follow notifications; see `rove-server admin bot` for the rest";
        return Err(ApiError::new(ErrorCode::Forbidden, message));
    }
    Ok(owner.actor)
}

/// The owner of a bearer token.
pub(super) struct Owner {
    pub(super) actor: Actor,
    /// The expiry of the token, in milliseconds of the Unix epoch.
    pub(super) expires_ms: u64,
    is_bot: bool,
}

/// Returns the owner of the bearer token: a person or a bot.
pub(super) async fn authorise(api: &Api, headers: &HeaderMap) -> Result<Owner, ApiError> {
    let token = bearer(headers).and_then(digest_of).ok_or_else(ApiError::unauthenticated)?;
    let absent = |found: &Result<Option<_>, DirectoryError>| matches!(found, Ok(None));
    let found = api
        .node()
        .read_directory_linearizable(absent, move |directory| {
            let Some(token) = directory.access_token(&token)? else { return Ok(None) };
            Ok(directory.account(token.account)?.map(|account| (token, account.state, account.is_bot())))
        })
        .await?
        .map_err(|error| ApiError::internal(&error))?;
    // A revoked device has no tokens.
    match found {
        Some((token, state, is_bot)) if token.expires_ms > api.node().now_ms() => {
            let actor = Actor { account: token.account, device: token.device };
            active(state).map(|()| Owner { actor, expires_ms: token.expires_ms, is_bot })
        }
        _ => Err(ApiError::unauthenticated()),
    }
}

/// Checks the account of a valid token. A suspended account keeps its tokens until it is restored.
pub(super) fn active(state: AccountState) -> Result<(), ApiError> {
    match state {
        AccountState::Active => Ok(()),
        AccountState::Suspended => Err(ApiError::new(ErrorCode::Revoked, "the account is suspended")),
        AccountState::Erased => Err(ApiError::unauthenticated()),
    }
}

pub(super) fn bearer(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

pub(super) struct IdempotencyKey(pub(super) Option<String>);

/// Limit of an idempotency key. A UUID has 36 characters, but clients may have other schemes.
const KEY: usize = 128;

impl<S: Sync> FromRequestParts<S> for IdempotencyKey {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, ApiError> {
        let mut values = parts.headers.get_all("idempotency-key").iter();
        let Some(value) = values.next() else { return Ok(Self(None)) };
        let visible = |key: &&str| (1..=KEY).contains(&key.len()) && key.bytes().all(|byte| byte.is_ascii_graphic());
        match (value.to_str().ok().filter(visible), values.next()) {
            (Some(key), None) => Ok(Self(Some(key.to_owned()))),
            _ => Err(ApiError::invalid(format!(
                "send one Idempotency-Key of 1 to {KEY} visible ASCII characters, without spaces"
            ))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bearer_token_is_found_whatever_the_case_of_its_scheme() {
        let with = |value: &'static str| HeaderMap::from_iter([(header::AUTHORIZATION, value.parse().unwrap())]);
        assert_eq!(bearer(&with("Bearer abc")), Some("abc"));
        assert_eq!(bearer(&with("bearer  abc ")), Some("abc"));
        for bad in ["Basic abc", "Bearer", ""] {
            assert_eq!(bearer(&with(bad)), None, "{bad:?}");
        }
    }
}
