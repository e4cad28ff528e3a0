//! The messages and files that operators export. Every request is in the audit log.

use axum::Router;
use axum::extract::{Path, Query, State};
use axum::response::{IntoResponse as _, Response};
use futures::TryStreamExt as _;
use rove_core::command::Actor;
use rove_protocol::file::FileRef;
use rove_protocol::file::segments::{SEGMENT, TAG};
use rove_protocol::ids::{ConversationId, DeviceId};
use rove_server_services::media::Scope;

use super::pages::{invalid, unavailable};
use super::{accounts, groups};
use crate::http::Api;
use crate::http::export::{self, ExportQuery, operator};
use crate::routing::get;

const SEALED: u64 = (SEGMENT + TAG) as u64;

pub(super) fn router(api: Api) -> Router {
    Router::new()
        .route("/v1/accounts/{handle}/export", get(account))
        .route("/v1/groups/{group}/export", get(conversation))
        .route("/v1/groups/{group}/files/{sha256}/{size}/{index}", get(file))
        .route("/v1/holds/export", get(held))
        .with_state(api)
}

async fn account(
    State(api): State<Api>,
    Path(handle): Path<String>,
    Query(query): Query<ExportQuery>,
) -> Result<Response, Response> {
    let actor = Actor { account: accounts::find(&api, &handle).await?.id, device: DeviceId(0) };
    Ok(answer(export::page(&api, actor, None, query).await))
}

async fn conversation(
    State(api): State<Api>,
    Path(group): Path<String>,
    Query(query): Query<ExportQuery>,
) -> Result<Response, Response> {
    let found = groups::conversation(api.node(), &group).await?;
    Ok(answer(operator::conversation(&api, found, query).await))
}

async fn held(State(api): State<Api>, Query(query): Query<ExportQuery>) -> Response {
    answer(operator::held(&api, query).await)
}

/// Gives an error the form of the admin API.
fn answer(page: Result<Response, crate::http::ApiError>) -> Response {
    page.unwrap_or_else(|error| {
        if error.into_response().status().is_client_error() {
            invalid(&"after: must be from the last line of a page, or missing")
        } else {
            unavailable(&"the node cannot read the messages now; try again")
        }
    })
}

async fn file(
    State(api): State<Api>,
    Path((group, sha256, size, index)): Path<(String, String, u64, u32)>,
) -> Result<Vec<u8>, Response> {
    let (Ok(id), Ok(sha256)) = (group.parse(), sha256.parse()) else { return Err(invalid(&"there is no such file")) };
    segment(&api, id, FileRef { sha256, size }, index).await
}

/// Returns one segment of the ciphertext of a file.
pub(super) async fn segment(api: &Api, id: ConversationId, file: FileRef, index: u32) -> Result<Vec<u8>, Response> {
    let start = u64::from(index) * SEALED;
    if start >= file.size {
        return Err(super::server::failure(http::StatusCode::NOT_FOUND, "the file has no such segment"));
    }
    let chunks = api.media().read(Scope::Conversation(id), file, start..file.size.min(start + SEALED)).await;
    let bytes = chunks.map_err(|error| unavailable(&error))?.map_ok(Vec::from).try_concat().await;
    bytes.map_err(|error| unavailable(&error))
}
