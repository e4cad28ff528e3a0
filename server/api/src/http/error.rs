//! Errors of the HTTP API. Each has a status, and a body with an error code of the registry.

use axum::Json;
use axum::response::{IntoResponse, Response};
use http::{HeaderValue, StatusCode, header};
use rove_core::conversation::ReadError;
use rove_protocol::registry::ErrorCode;
use rove_server_node::engine::{CallError, ProposeError};
use serde::Serialize;
use utoipa::ToSchema;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiError {
    code: ErrorCode,
    message: String,
    retry_after_ms: u64,
    status: StatusCode,
    /// A further header field of the response.
    field: Option<(&'static str, String)>,
    suspect: Option<Suspect>,
}

/// Marks a wrong password, code or token for the audit log. It has a handle only if the account
/// exists, because people type their password into the wrong field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Suspect(pub(super) Option<String>);

/// The body of every error response.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct ErrorBody {
    pub(super) error: ErrorDetail,
}

/// The reason for an error.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct ErrorDetail {
    /// The name of the error code, as in `spec/registry.toml`.
    #[schema(example = "NameTaken")]
    pub(super) code: String,
    /// The number of the error code.
    #[schema(example = 36)]
    pub(super) number: u32,
    /// An explanation for developers. The text may change.
    pub(super) message: String,
    /// How long to wait before the next attempt, in milliseconds; 0 if there is no recommendation.
    pub(super) retry_after_ms: u64,
}

/// Retry delay when the server is busy. 1 s spreads the load, and users hardly notice it.
const BUSY_RETRY_MS: u64 = 1_000;

impl ApiError {
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        let retry_after_ms = match code {
            ErrorCode::Busy | ErrorCode::Unavailable | ErrorCode::GoingAway | ErrorCode::Timeout => BUSY_RETRY_MS,
            _ => 0,
        };
        Self { code, message: message.into(), retry_after_ms, status: status(code), field: None, suspect: None }
    }

    pub fn invalid(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::InvalidArgument, message)
    }

    /// Returns the response to a wrong handle and to a wrong password. They must not differ.
    pub fn wrong_password() -> Self {
        Self::new(ErrorCode::Unauthenticated, "the handle or the password is wrong")
    }

    /// Returns the response to a token that is missing, invalid or expired.
    pub fn unauthenticated() -> Self {
        Self::new(ErrorCode::Unauthenticated, "a valid bearer token is required; refresh or log in")
    }

    pub fn rate_limited(retry_after_ms: u64) -> Self {
        Self::new(ErrorCode::RateLimited, "too many attempts; wait before the next one")
            .with_retry_after(retry_after_ms)
    }

    pub(super) fn body_too_large(limit: usize) -> Self {
        Self::new(ErrorCode::BodyTooLarge, format!("the body is too large; at most {limit} bytes are allowed"))
    }

    /// Logs an internal failure, and returns an error that does not reveal it.
    pub fn internal(what: &dyn std::fmt::Display) -> Self {
        tracing::error!(error = %what, "a request failed because of an internal error");
        Self::new(ErrorCode::Internal, "internal server error; try again later")
    }

    /// Names the item of a list that the error is about.
    pub(super) fn about(self, item: &str) -> Self {
        Self { message: format!("{item}: {}", self.message), ..self }
    }

    pub(super) fn with_status(self, status: StatusCode) -> Self {
        Self { status, ..self }
    }

    pub(super) fn with_retry_after(self, retry_after_ms: u64) -> Self {
        Self { retry_after_ms, ..self }
    }

    pub(super) fn with_field(self, name: &'static str, value: impl std::fmt::Display) -> Self {
        Self { field: Some((name, value.to_string())), ..self }
    }

    pub(super) fn with_suspect(self, handle: Option<String>) -> Self {
        Self { suspect: Some(Suspect(handle)), ..self }
    }

    pub(super) fn detail(&self) -> ErrorDetail {
        ErrorDetail {
            code: self.code.to_string(),
            number: self.code.0,
            message: self.message.clone(),
            retry_after_ms: self.retry_after_ms,
        }
    }

    pub fn code(&self) -> ErrorCode {
        self.code
    }

    pub fn status(&self) -> StatusCode {
        self.status
    }
}

impl From<CallError> for ApiError {
    fn from(error: CallError) -> Self {
        let message = match error {
            CallError::Unknown => "the outcome is unknown; repeat with the same idempotency key",
            CallError::Unconfirmed(_) => "too few nodes of the cluster answer to read this now; try again later",
            CallError::NotProposed(ProposeError::TooEarly(_)) => "the servers are being upgraded; try again later",
            CallError::NotProposed(ProposeError::DiskLow) => {
                "the disk of the server is almost full; delete something, or try again later"
            }
            CallError::NotProposed(ProposeError::ClockUnconfirmed) => {
                "the server cannot date this: it was off for weeks, or its clock is wrong. Its operator must check \
                 the clock, and run `rove-server cluster accept-time`"
            }
            _ => "this server cannot process the request now; try again",
        };
        Self::new(error.code(), message)
    }
}

/// Returns the usual status of a code. Codes that only `rove/1` uses would be a server error here.
fn status(code: ErrorCode) -> StatusCode {
    match code {
        ErrorCode::Malformed | ErrorCode::InvalidArgument => StatusCode::BAD_REQUEST,
        ErrorCode::Unauthenticated => StatusCode::UNAUTHORIZED,
        ErrorCode::Forbidden | ErrorCode::Revoked => StatusCode::FORBIDDEN,
        ErrorCode::NotFound | ErrorCode::FileMissing => StatusCode::NOT_FOUND,
        ErrorCode::Unsupported => StatusCode::METHOD_NOT_ALLOWED,
        ErrorCode::NameTaken | ErrorCode::LimitExceeded | ErrorCode::PostNoReused => StatusCode::CONFLICT,
        ErrorCode::BodyTooLarge => StatusCode::PAYLOAD_TOO_LARGE,
        ErrorCode::RateLimited => StatusCode::TOO_MANY_REQUESTS,
        ErrorCode::Busy | ErrorCode::Unavailable | ErrorCode::GoingAway | ErrorCode::Timeout | ErrorCode::Behind => {
            StatusCode::SERVICE_UNAVAILABLE
        }
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

impl From<ReadError> for ApiError {
    fn from(error: ReadError) -> Self {
        if error.is_temporary() {
            return Self::new(ErrorCode::Unavailable, "the servers with this history do not answer; try again");
        }
        Self::internal(&error)
    }
}

impl From<rand::rngs::SysError> for ApiError {
    fn from(error: rand::rngs::SysError) -> Self {
        Self::internal(&error)
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let detail = self.detail();
        let field = self.field.map(|field| [field]);
        let mut response =
            (self.status, field, self.suspect.map(axum::Extension), Json(ErrorBody { error: detail })).into_response();
        let headers = response.headers_mut();
        if self.retry_after_ms > 0 {
            headers.insert(header::RETRY_AFTER, HeaderValue::from(self.retry_after_ms.div_ceil(1_000)));
        }
        if self.status == StatusCode::UNAUTHORIZED {
            headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        response
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_has_a_code_and_a_retry_delay() {
        let response = ApiError::rate_limited(1_500).into_response();
        assert_eq!(response.status(), StatusCode::TOO_MANY_REQUESTS);
        assert_eq!(response.headers()[header::RETRY_AFTER], "2");
        assert_eq!(ApiError::unauthenticated().into_response().headers()[header::WWW_AUTHENTICATE], "Bearer");
    }

    #[test]
    fn server_errors_are_5xx_and_client_errors_are_4xx() {
        for code in [ErrorCode::Internal, ErrorCode::Busy, ErrorCode::Unavailable, ErrorCode::GoingAway] {
            assert!(status(code).is_server_error(), "{code}");
        }
        for code in [ErrorCode::NameTaken, ErrorCode::InvalidArgument, ErrorCode::NotFound, ErrorCode::Revoked] {
            assert!(status(code).is_client_error(), "{code}");
        }
    }
}
