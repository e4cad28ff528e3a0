//! `GET /v1/app/events`: all events of a backend's conversations, with a cursor.

use std::time::Duration;

use axum::Json;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures::future::join_all;
use http::StatusCode;
use http::request::Parts;
use rove_core::conversation::event_table::Listed;
use rove_core::events::{Cursor, EventForm, Gap, Reader, Stale, Start};
use rove_protocol::ids::PartitionId;
use rove_protocol::registry::ErrorCode;
use rove_server_node::engine::Node;
use rove_server_node::metrics::Counted;
use rove_server_services::backend::event_types::EventFilter;
use rove_server_services::backend::events::{EventsError, Loaded};
use rove_server_services::backend::json::AppEvent;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use tokio::time::{Instant, sleep_until};
use utoipa::{IntoParams, ToSchema};

use super::Backend;
use super::input::page_size;
use crate::http::error::{ApiError, ErrorBody};
use crate::http::extract::{Parameters, page_cursor};

pub(in crate::http) const PATH: &str = "/v1/app/events";
/// The longest wait. Proxies usually wait 60 s.
const WAIT_S: u32 = 30;
/// Limit of the JSON of a page: 1,000 ordinary messages.
const PAGE_BYTES: usize = 1 << 20;
/// The rows that a filter examines at once: the largest page.
const FILTERED_ROWS: usize = 1_000;
/// How long a request passes over unwanted events after its wait. The guard allows 15 s.
const SKIP_FOR: Duration = Duration::from_secs(10);

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct EventQuery {
    /// The `next` of the previous page, or `now`. Without it, the oldest kept event comes first.
    #[serde(default, deserialize_with = "page_cursor")]
    after: Option<String>,
    /// How many seconds to wait if there is no event.
    #[param(minimum = 0, maximum = 30, default = 0)]
    #[serde(default, deserialize_with = "page_cursor")]
    wait: Option<u32>,
    #[param(minimum = 1, maximum = 1000, default = 100)]
    #[serde(default, deserialize_with = "page_cursor")]
    limit: Option<u32>,
    /// Only these types of events, between commas, such as `message,report`.
    #[param(value_type = Option<String>)]
    #[serde(default, deserialize_with = "page_cursor")]
    types: Option<EventFilter>,
}

/// A page of events, in the order of each conversation.
#[derive(Serialize, ToSchema)]
pub(super) struct EventPage {
    #[schema(value_type = Vec<AppEvent>)]
    events: Vec<Box<RawValue>>,
    /// The cursor: the value of `after` for the next page, at any node.
    next: String,
}

impl From<EventsError> for ApiError {
    fn from(error: EventsError) -> Self {
        match error {
            EventsError::Call(error) => error.into(),
            EventsError::Read(error) => error.into(),
            error => Self::internal(&error),
        }
    }
}

/// Returns the events of all conversations of this backend. They are kept for seven days.
#[utoipa::path(get, path = "/v1/app/events", security(("key" = ["events"])), params(EventQuery),
    responses((status = 200, description = "A page, which may be empty", body = EventPage),
        (status = 410, description = "Events after the cursor are lost. Begin again without `after`",
            body = ErrorBody)))]
pub(super) async fn list_events(
    backend: Backend,
    head: Parts,
    Parameters(EventQuery { after, wait, limit, types }): Parameters<EventQuery>,
) -> Result<Json<EventPage>, ApiError> {
    let limit = page_size(limit)?;
    let wait = wait.unwrap_or(0);
    let node = backend.node();
    if wait > WAIT_S {
        return Err(ApiError::invalid(format!("wait: give 0 to {WAIT_S} seconds")));
    }
    let until = Instant::now() + Duration::from_secs(wait.into());
    let mut arrivals = node.listed_events(backend.account(), None);
    let mut draining = backend.api.0.nodes.leaving().draining();
    let lagging = catch_up(&node).await;
    let mut cursor = begin(&backend, after.as_deref(), &lagging).await?;
    let events = loop {
        let (listed, loaded) =
            match read(&node, cursor.clone(), lagging.clone(), limit, types.unwrap_or_default()).await? {
                Ok(found) => found,
                // The oldest rows were trimmed in this moment.
                Err(_) if after.is_none() => {
                    cursor = begin(&backend, None, &lagging).await?;
                    continue;
                }
                Err(stale) => return Err(gone(&node, stale)),
            };
        if !loaded.is_empty() {
            // The key may have been revoked meanwhile. This also catches up with the directory.
            Backend::caught_up(&backend.api, &head).await?;
            let rendered = loaded.json(&node, backend.account(), PAGE_BYTES, EventForm::Whole).await?;
            cursor.pass(&listed[..rendered.passed]);
            break rendered.events;
        }
        if !listed.is_empty() {
            cursor.pass(&listed);
            if Instant::now() < until + SKIP_FOR {
                continue;
            }
            break Vec::new();
        }
        // An empty page says that there is nothing to get, and invites the next request at once.
        if !lagging.is_empty() || (wait > 0 && *draining.borrow()) {
            return Err(elsewhere());
        }
        let _waiting = Counted::new(&node.stats().backend_event_polls);
        tokio::select! {
            _ = arrivals.changed() => {}
            () = async { _ = draining.wait_for(|is_draining| *is_draining).await } => break Vec::new(),
            () = sleep_until(until) => break Vec::new(),
        }
    };
    Ok(Json(EventPage { events, next: URL_SAFE_NO_PAD.encode(cursor.encode()) }))
}

/// Catches up with all leaders. Returns the partitions that have none.
async fn catch_up(node: &Node) -> Vec<PartitionId> {
    let one = |partition| async move { node.catch_up(partition).await.is_err().then_some(partition) };
    join_all((1..=node.partitions()).map(PartitionId).map(one)).await.into_iter().flatten().collect()
}

async fn begin(backend: &Backend, after: Option<&str>, lagging: &[PartitionId]) -> Result<Cursor, ApiError> {
    let reader = backend.directory(Reader::of).await?;
    let node = backend.node();
    let partitions = node.partitions();
    if let Some(text) = after.filter(|text| *text != "now") {
        let cursor =
            URL_SAFE_NO_PAD.decode(text.trim()).ok().and_then(|bytes| Cursor::decode(&bytes, reader, partitions));
        return cursor
            .ok_or_else(|| ApiError::invalid("after: the cursor is damaged, or from another back end or cluster"));
    }
    if !lagging.is_empty() {
        return Err(elsewhere());
    }
    let start = if after.is_some() { Start::Now } else { Start::Oldest };
    let cursor = node.read(move |state| Cursor::new(&state.snapshot(), reader, partitions, start)).await?;
    cursor.map_err(|error| ApiError::internal(&error))
}

async fn read(
    node: &Node,
    cursor: Cursor,
    lagging: Vec<PartitionId>,
    limit: usize,
    filter: EventFilter,
) -> Result<Result<(Vec<Listed>, Loaded), Stale>, EventsError> {
    let read = node.read(move |state| {
        let state = state.snapshot();
        let listed = cursor.next(&state, &lagging, if filter.0.is_some() { FILTERED_ROWS } else { limit })?;
        let loaded = Loaded::read(&state, listed.as_deref().unwrap_or_default(), filter, (PAGE_BYTES, limit))?;
        Ok(listed.map(|listed| (listed, loaded)))
    });
    read.await?
}

fn elsewhere() -> ApiError {
    ApiError::new(ErrorCode::Unavailable, "this node is stopping or reaches no leader; repeat the request, at any node")
}

fn gone(node: &Node, stale: Stale) -> ApiError {
    node.stats().backend_event_gaps.inc();
    let why = match stale {
        Stale::Gap(Gap::Expired { .. }) => {
            "events after this cursor have expired, because they are seven days old".to_owned()
        }
        Stale::Gap(Gap::Restored(restore)) => format!(
            "the cluster was restored from a backup, which has undone the events after time_ms {}",
            restore.backup_ms
        ),
        Stale::Diverged => "the cluster has older data than this cursor".to_owned(),
    };
    let message = format!(
        "after: {why}. Repeat the request without `after` to get all kept events, and compare older ones with \
         GET /v1/app/conversations/{{key}}/messages"
    );
    ApiError::new(ErrorCode::NotFound, message).with_status(StatusCode::GONE)
}
