//! Requests of the HTTP API, their answers, and when to retry them.

mod route;

use bytes::Bytes;
use rove_protocol::registry::ErrorCode;
use serde::Deserialize;

use crate::error::{Error, Outage};
pub(crate) use route::early_moves;
pub use route::{Route, is_fault_of_node};

/// Attempts at a call, if the server is busy or the connection is lost. The waits take about a
/// second.
const ATTEMPTS: u32 = 5;
/// The longest wait of a rate limit after which the client repeats the call by itself. The pages of
/// an export have such waits. After a failed login, the user must know of the wait.
const SHORT_MS: u32 = 1_000;
/// The only call whose body is not JSON.
pub(crate) const AVATAR_PATH: &str = "/v1/account/avatar";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpRequest {
    /// `GET`, `POST`, `PUT` or `DELETE`.
    pub method: &'static str,
    pub path: String,
    /// The access token.
    pub bearer: Option<String>,
    /// The idempotency key, for `POST`.
    pub key: String,
    pub body: Option<Bytes>,
}

impl HttpRequest {
    /// Returns the media type of the body.
    pub fn content_type(&self) -> &'static str {
        if self.path == AVATAR_PATH { "image/jpeg" } else { "application/json" }
    }
}

#[derive(Debug, Clone)]
pub struct HttpFailure {
    pub error: Error,
    pub was_reached: bool,
}

#[derive(Debug, Clone, Default)]
pub struct Attempts {
    failed: u32,
    /// Whether the call has requested a new access token.
    pub has_renewed: bool,
}

impl Attempts {
    /// Returns the wait before the next attempt, in milliseconds. `None` if a retry is useless.
    ///
    /// The call is repeated if the server is busy, if a rate limit ends soon, or if the connection
    /// was lost before the answer: another node may have it. A server that cannot be reached is not
    /// tried again. `random` is any uniformly distributed number.
    pub fn again_after_ms(&mut self, failure: &HttpFailure, random: u64) -> Option<u64> {
        self.failed += 1;
        if self.failed >= ATTEMPTS {
            return None;
        }
        let status = failure.error.outage().and_then(|outage| outage.status());
        match &failure.error {
            // A proxy may choose another node next time. Its other answers would stay the same.
            _ if status.is_some() => matches!(status, Some(408 | 429 | 500..=504)).then_some(100 + random % 500),
            Error::Transport(_) if failure.was_reached => Some(random % 200),
            Error::Server { code: ErrorCode::RateLimited, retry_after_ms, .. } if *retry_after_ms <= SHORT_MS => {
                Some(u64::from(*retry_after_ms) + random % 100)
            }
            Error::Server {
                code: ErrorCode::Busy | ErrorCode::Unavailable | ErrorCode::GoingAway,
                retry_after_ms,
                ..
            } => Some(u64::from(*retry_after_ms).clamp(100, 5_000) + random % 500),
            _ => None,
        }
    }
}

#[derive(Deserialize)]
struct ErrorBody {
    error: ErrorDetail,
}

/// Every released server sends all four members. Gateways have similar bodies, with fewer.
#[derive(Deserialize)]
struct ErrorDetail {
    #[serde(rename = "code")]
    _name: String,
    number: u32,
    message: String,
    retry_after_ms: u64,
}

/// Returns the error for an answer that does not follow the API.
pub fn invalid_answer(what: &str) -> Error {
    Error::refused(ErrorCode::Malformed, format!("the server sent {what} that this client cannot read"))
}

/// Returns the outage for a successful answer whose body does not fit the request.
pub(crate) fn foreign_body() -> Error {
    Outage::foreign_answer("its body does not fit the request").into()
}

/// Reads the body of a successful answer. A body of another shape is an outage.
pub fn parse<'a, T: Deserialize<'a>>(answer: &'a [u8]) -> Result<T, Error> {
    serde_json::from_slice(answer).map_err(|_| foreign_body())
}

/// Returns the body of an answer to a call of the JSON API. It is empty only with status 204.
///
/// # Errors
///
/// Those of [`refused`], also for a page with status 200.
pub fn answer(status: u16, body: Bytes) -> Result<Bytes, Error> {
    match (status, body.first()) {
        (204, None) | (200 | 201, Some(b'{')) => Ok(body),
        _ => Err(refused(status, &body)),
    }
}

/// Returns the error for an answer that is not the expected success: [`Error::Server`] if a Rove
/// server has sent it, and otherwise an [`Outage`]. A status alone never speaks for the server.
pub fn refused(status: u16, answer: &[u8]) -> Error {
    match (status, serde_json::from_slice::<ErrorBody>(answer)) {
        (400.., Ok(body)) => Error::Server {
            code: ErrorCode(body.error.number),
            message: body.error.message,
            retry_after_ms: u32::try_from(body.error.retry_after_ms).unwrap_or(u32::MAX),
            cause: None,
        },
        (200..300, _) => Outage::foreign_answer_with(Some(status), &format!("HTTP status {status}")).into(),
        _ => Outage::http_status(status).into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_is_repeated_after_the_short_wait_of_a_rate_limit() {
        let again = |retry_after_ms| {
            let error =
                Error::Server { code: ErrorCode::RateLimited, message: String::new(), retry_after_ms, cause: None };
            Attempts::default().again_after_ms(&HttpFailure { error, was_reached: true }, 7)
        };
        assert_eq!((again(500), again(60_000)), (Some(507), None));
    }
}
