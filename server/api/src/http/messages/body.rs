//! Reads a message from JSON, from a plain text, or from the forms that senders for Slack post.

use std::fmt::Display;

use axum::extract::{FromRequest, Multipart, Request};
use http::header;
use rove_input::FORM_FIELDS;
use serde_json::{Map, Value};

use super::NewMessage;
use crate::http::error::ApiError;
use crate::http::extract::Body;

/// The members of [`NewMessage`] that need no content type. A released server takes other
/// undeclared JSON for a text, so this list never grows.
const OWN: [&str; 5] = ["text", "reply_to", "thread", "mentions", "format"];
/// Members for Slack without content. The token and the path name the bot and the conversation.
const IGNORED: [&str; 11] = [
    "as_user",
    "channel",
    "icon_emoji",
    "icon_url",
    "link_names",
    "mrkdwn",
    "parse",
    "token",
    "unfurl_links",
    "unfurl_media",
    "username",
];
/// Members for Slack whose content would be lost.
const LAYOUTS: [&str; 2] = ["attachments", "blocks"];

pub(super) async fn read(request: Request) -> Result<NewMessage, ApiError> {
    let declared = request.headers().get(header::CONTENT_TYPE).map(|value| value.as_bytes().to_ascii_lowercase());
    let declared = declared.unwrap_or_default();
    if declared.starts_with(b"application/json") {
        return Ok(Body::from_request(request, &()).await?.0);
    }
    if declared.starts_with(b"multipart/") {
        return of_fields(parts(request).await?);
    }
    let text = String::from_request(request, &()).await.map_err(|_| ApiError::invalid("the text must be UTF-8"))?;
    // curl declares a form for every body, so the body itself must show what it is.
    if declared.is_empty() || declared.starts_with(b"application/x-www-form-urlencoded") {
        match of_undeclared(&text) {
            Ok(Some(message)) => return Ok(message),
            Err(error) if !may_post_unchanged(&text) => return Err(error),
            // Version 0.1.0 posts every body as a text, and scripts rely on that.
            Ok(None) | Err(_) => {}
        }
    }
    Ok(NewMessage { text, ..NewMessage::default() })
}

/// Returns `None` if a body looks neither like a form nor like the JSON of a message.
fn of_undeclared(body: &str) -> Result<Option<NewMessage>, ApiError> {
    if let Some(object) = object(body).ok().filter(is_message) {
        return of_object(object).map(Some);
    }
    if let Some(fields) = rove_input::form(body).map_err(unreadable)? {
        return of_fields(fields).map(Some);
    }
    if has_several_fields(body) {
        return Err(unreadable("the body is a form without `text`, and without JSON in `payload`"));
    }
    Ok(None)
}

/// Returns whether a body that does not decode may be posted as a text. That would publish a token,
/// and nobody could read a layout.
fn may_post_unchanged(body: &str) -> bool {
    !rove_input::has_member(body, |name, value| {
        name.to_ascii_lowercase().ends_with("token") || (LAYOUTS.contains(&name) && value.starts_with('['))
    })
}

/// Returns whether a body is clearly a form: several `name=value` pairs, and no spaces. With a
/// field `token` it may have spaces, because posting it would publish a secret.
fn has_several_fields(body: &str) -> bool {
    let body = body.trim_start_matches('\u{feff}').trim();
    let is_letter = |byte: u8| byte.is_ascii_alphanumeric() || b"_-.%[]".contains(&byte);
    let is_name = |name: &&str| !name.is_empty() && name.bytes().all(is_letter);
    let names = || body.split('&').map(|part| part.split_once('=').map(|(name, _)| name).filter(is_name));
    names().next().flatten().is_some()
        && names().flatten().count() > 1
        && (!body.contains(char::is_whitespace) || names().any(|name| name == Some("token")))
}

fn unreadable(cause: impl Display) -> ApiError {
    ApiError::invalid(format!(
        "{cause}; send the message in `text`, or post the body as it is with Content-Type: text/plain"
    ))
}

async fn parts(request: Request) -> Result<Vec<(String, String)>, ApiError> {
    let mut parts = Multipart::from_request(request, &()).await.map_err(unreadable)?;
    let mut fields = Vec::new();
    while let Some(part) = parts.next_field().await.map_err(unreadable)? {
        let name = part.name().unwrap_or_default().to_owned();
        if part.file_name().is_some() && !["text", "payload"].contains(&name.as_str()) {
            return Err(ApiError::invalid("this endpoint takes no files; send them with `rove send --file` or an SDK"));
        }
        if fields.len() == FORM_FIELDS {
            return Err(unreadable(format!("a form has at most {FORM_FIELDS} fields")));
        }
        let value = String::from_utf8(part.bytes().await.map_err(unreadable)?.into());
        let value = value.map_err(|_| ApiError::invalid(format!("{name} must be UTF-8")))?;
        fields.push((name, value));
    }
    Ok(fields)
}

fn object(json: &str) -> serde_json::Result<Map<String, Value>> {
    serde_json::from_str(json.trim_start_matches('\u{feff}'))
}

/// Returns whether undeclared JSON describes a message. Other JSON, such as a log line, is a text.
fn is_message(object: &Map<String, Value>) -> bool {
    let names = || object.keys().map(String::as_str);
    let has_layout = LAYOUTS.iter().any(|name| object.get(*name).is_some_and(Value::is_array));
    (has_layout || object.contains_key("text"))
        && names().all(|name| OWN.contains(&name) || IGNORED.contains(&name) || LAYOUTS.contains(&name))
}

fn of_fields(fields: Vec<(String, String)>) -> Result<NewMessage, ApiError> {
    let mut members = Vec::<(String, Value)>::new();
    let mut mentions = Vec::new();
    for (name, value) in fields {
        match name.as_str() {
            "payload" => members.extend(object(&value).map_err(|error| unreadable(format!("payload: {error}")))?),
            "mentions" => mentions.extend(value.split([',', ' ']).filter(|it| !it.is_empty()).map(Value::from)),
            "text" => members.push((name, value.into())),
            "format" => members.push((name, rove_input::switch(&value).map_or_else(|| value.into(), Value::Bool))),
            _ => members.push((name, serde_json::from_str(&value).unwrap_or_else(|_| value.into()))),
        }
    }
    members.extend((!mentions.is_empty()).then(|| ("mentions".to_owned(), mentions.into())));
    let mut object = Map::new();
    for (name, value) in members {
        if object.insert(name.clone(), value).is_some() {
            return Err(unreadable(format!("the form has `{name}` twice")));
        }
    }
    of_object(object)
}

fn of_object(mut object: Map<String, Value>) -> Result<NewMessage, ApiError> {
    for name in LAYOUTS {
        if object.remove(name).is_some_and(|it| !it.is_null() && !it.as_array().is_some_and(Vec::is_empty)) {
            return Err(unreadable(format!("`{name}` cannot be shown")));
        }
    }
    // A `Value` has rounded the large numbers.
    if object.contains_key("data") || object.contains_key("data_type") {
        return Err(ApiError::invalid("data and data_type need a JSON body with Content-Type: application/json"));
    }
    object.retain(|name, _| !IGNORED.contains(&name.as_str()));
    serde_json::from_value(object.into()).map_err(unreadable)
}
