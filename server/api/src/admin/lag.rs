//! `GET /v1/bots/{handle}/lag`: how far the webhook for events is behind, in the whole cluster.

use std::collections::BTreeSet;
use std::fmt;

use axum::extract::{Path, State};
use axum::response::{IntoResponse as _, Response};
use axum::{Json, Router};
use http::StatusCode;
use rove_core::directory::backends::HookKind;
use rove_protocol::ids::PartitionId;
use rove_server_services::backend::webhook;
use serde::{Deserialize, Serialize};

use super::accounts::{find, time};
use super::server::{Admin, failure};
use crate::http::ApiError;
use crate::routing::get;

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct EventLag {
    /// Events that the receiver has not accepted yet.
    waiting: u64,
    /// The time of the oldest of them.
    oldest_ms: Option<u64>,
    /// Lost events whose gap the receiver has not accepted yet.
    expired: u64,
    /// Why the last calls have failed.
    errors: BTreeSet<String>,
}

impl fmt::Display for EventLag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "waiting events: {}", self.waiting)?;
        if let Some(oldest_ms) = self.oldest_ms {
            write!(f, ", the oldest from {} UTC", time(oldest_ms))?;
        }
        if self.expired > 0 {
            write!(f, "\nexpired events: {}", self.expired)?;
        }
        self.errors.iter().try_for_each(|error| write!(f, "\nlast error: {error}"))
    }
}

pub(super) fn router() -> Router<Admin> {
    Router::new().route("/v1/bots/{handle}/lag", get(lag))
}

async fn lag(State(Admin { api, .. }): State<Admin>, Path(handle): Path<String>) -> Result<Json<EventLag>, Response> {
    let node = api.node();
    let backend = find(&api, &handle).await?.id;
    let off = || {
        failure(StatusCode::CONFLICT, format!("{handle} has no webhook for events; see `rove-server admin bot events`"))
    };
    let hook = api.hooks().get(backend, HookKind::Events).ok_or_else(off)?;
    let mut all = EventLag::default();
    for partition in (1..=node.partitions()).map(PartitionId) {
        node.catch_up(partition).await.map_err(|error| ApiError::from(error).into_response())?;
        let lag = webhook::lag(node, &hook, partition).await.map_err(|error| ApiError::from(error).into_response())?;
        all.waiting += lag.waiting;
        all.expired += lag.expired;
        all.oldest_ms = all.oldest_ms.into_iter().chain(lag.oldest_ms).min();
        all.errors.extend(lag.error);
    }
    Ok(Json(all))
}
