//! The routes of `rove-server admin explain` and `admin top`.

use axum::extract::{Path, State};
use axum::response::Response;
use axum::{Json, Router};
use http::StatusCode;
use rove_core::conversation::read;
use rove_core::delays::Asked;
use rove_protocol::ids::Seq;

use super::groups;
use super::pages::read_state;
use super::server::failure;
use crate::http::Api;
use crate::insight::{self, Explanation, Top};
use crate::routing::get;

pub(super) fn router(api: Api) -> Router {
    Router::new().route("/v1/groups/{group}/explain/{seq}", get(explain)).route("/v1/top", get(top)).with_state(api)
}

async fn explain(
    State(api): State<Api>,
    Path((group, seq)): Path<(String, u64)>,
) -> Result<Json<Explanation>, Response> {
    let (conversation, row) = groups::conversation(api.node(), &group).await?;
    let partition = api.node().partition_of(conversation);
    let event = read_state(api.node(), move |state| {
        read::event(state, partition, conversation, Seq(seq))?.map(|stored| stored.decode()).transpose()
    });
    let absent = || failure(StatusCode::NOT_FOUND, format!("the conversation has the seqs 1 to {}", row.head));
    let event = event.await?.ok_or_else(absent)?;
    let asked =
        Asked { conversation, seq: event.seq, writer: event.writer, post_no: event.post_no, time_ms: event.time_ms };
    Ok(Json(insight::explain(&api, asked).await))
}

async fn top(State(api): State<Api>) -> Json<Top> {
    Json(insight::top(&api).await)
}
