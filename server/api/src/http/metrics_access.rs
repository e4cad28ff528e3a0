//! Decides who may read `/metrics` at the port for clients.

use std::path::PathBuf;

use http::{HeaderMap, header};
use rove_protocol::registry::ErrorCode;
use rove_server_services::config::read_token;
use subtle::ConstantTimeEq as _;

use super::error::ApiError;

/// The address of a request never counts: behind a reverse proxy, everybody comes from loopback.
#[derive(Debug, Clone)]
pub enum MetricsAccess {
    Public,
    /// Requests with the token in this file, which may be missing.
    Token(PathBuf),
}

impl MetricsAccess {
    pub(super) async fn check(self, headers: &HeaderMap) -> Result<(), ApiError> {
        let Self::Token(file) = self else { return Ok(()) };
        let given = headers.get(header::AUTHORIZATION).and_then(|value| value.as_bytes().strip_prefix(b"Bearer "));
        if let Some(given) = given
            && let Ok(Ok(token)) = tokio::task::spawn_blocking(move || read_token(&file)).await
            && given.ct_eq(token.as_bytes()).into()
        {
            return Ok(());
        }
        let advice = "send the header `Authorization: Bearer TOKEN`, with the token in the node's metrics_token_file; \
                      it has 32 characters or more";
        Err(ApiError::new(ErrorCode::Unauthenticated, advice))
    }
}
