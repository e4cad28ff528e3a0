//! The limits, reads and errors that the lists of groups, reports and audit records share.

use std::fmt::Display;

use axum::response::Response;
use http::StatusCode;
use rove_core::conversation::ReadError;
use rove_server_node::engine::Node;
use rove_server_node::storage::state::StateDb;

use super::accounts::PAGE;
use super::server::failure;

/// The most entries in a page: usually 300 kB.
pub const LARGEST_PAGE: usize = 1_000;

pub(super) fn page_size(limit: Option<usize>) -> Result<usize, String> {
    match limit.unwrap_or(PAGE) {
        size @ 1..=LARGEST_PAGE => Ok(size),
        _ => Err(format!("limit: give 1 to {LARGEST_PAGE}")),
    }
}

pub(super) async fn read_state<T: Send + 'static>(
    node: &Node,
    read: impl FnOnce(&StateDb) -> Result<T, ReadError> + Send + 'static,
) -> Result<T, Response> {
    node.read(read).await.map_err(|error| unavailable(&error))?.map_err(|error| unavailable(&error))
}

pub(super) fn invalid(error: &dyn Display) -> Response {
    failure(StatusCode::UNPROCESSABLE_ENTITY, error.to_string())
}

pub(super) fn unavailable(error: &dyn Display) -> Response {
    failure(StatusCode::SERVICE_UNAVAILABLE, error.to_string())
}
