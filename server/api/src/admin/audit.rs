//! The audit log, as operators read it.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::response::Response;
use axum::{Json, Router};
use rove_core::command::audit::{AuditKind, AuditRecord};
use rove_core::conversation::audit::{Cursor, Filter, PARTITION, search};
use serde::{Deserialize, Serialize};

use super::pages::{invalid, page_size, read_state};
use crate::http::Api;
use crate::routing::get;

/// How long a read waits for the leader. The log matters most when the cluster is in trouble.
const CATCH_UP: Duration = Duration::from_secs(3);

/// The parameters of `GET /v1/audit`.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct ListQuery {
    kind: Option<AuditKind>,
    since_ms: u64,
    actor: Option<String>,
    search: String,
    after: Option<String>,
    limit: Option<usize>,
}

#[derive(Serialize, Deserialize)]
pub struct Record {
    kind: AuditKind,
    #[serde(flatten)]
    request: AuditRecord,
}

/// The answer to `GET /v1/audit`.
#[derive(Serialize, Deserialize)]
pub struct AuditPage {
    /// The newest first.
    pub records: Vec<Record>,
    /// The value of `after` for the next page.
    pub next: Option<String>,
    /// The number of old records that have made room for new ones, by kind.
    removed: BTreeMap<String, u64>,
    /// The number of records that this node has yet to bring into the log.
    waiting: usize,
    /// False if the node has no leader, and may lack the newest records.
    current: bool,
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let AuditRecord { time_ms, node, actor, key, address, action, details, status, dropped } = &self.request;
        let time = jiff::Timestamp::from_millisecond(time_ms.cast_signed()).unwrap_or_default();
        write!(f, "{}  {node:<4}  {:13}  ", time.strftime("%Y-%m-%d %H:%M:%S"), self.kind.name())?;
        if *dropped > 0 {
            return write!(f, "{dropped} records were dropped: the queue of the node was full");
        }
        let actor = [actor, key].into_iter().flatten().cloned().collect::<Vec<_>>().join(" ");
        let actor = if actor.is_empty() { "-" } else { &actor };
        let address = address.as_deref().unwrap_or("-");
        let status = status.map_or_else(|| "-".to_owned(), |status| status.to_string());
        write!(f, "{actor:20}  {address:15}  {status:6}  {action}")?;
        details.iter().try_for_each(|(name, value)| write!(f, " {}={value:?}", name.escape_debug()))
    }
}

impl fmt::Display for AuditPage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:19}  NODE  {:13}  {:20}  {:15}  STATUS  REQUEST", "TIME (UTC)", "KIND", "ACTOR", "ADDRESS")?;
        self.records.iter().try_for_each(|record| write!(f, "\n{record}"))?;
        self.next.iter().try_for_each(|next| write!(f, "\n\nOlder records follow: use --after {next}"))?;
        for (kind, count) in self.removed.iter().filter(|(_, count)| **count > 0 && self.next.is_none()) {
            write!(f, "\n\nThe oldest {count} records of the kind {kind} have made room for newer ones.")?;
        }
        if self.waiting > 0 {
            write!(f, "\n\n{} records wait on this node; see docs/operating/audit.md.", self.waiting)?;
        }
        if !self.current {
            f.write_str("\n\nThis node reaches no leader, so the newest records may be missing.")?;
        }
        Ok(())
    }
}

pub(super) fn router(api: Api) -> Router {
    Router::new().route("/v1/audit", get(list)).with_state(api)
}

fn cursor(text: &str) -> Option<Cursor> {
    text.split('.').map(|number| number.parse().ok()).collect::<Option<Vec<_>>>()?.try_into().ok()
}

async fn list(
    State(api): State<Api>,
    query: Result<Query<ListQuery>, QueryRejection>,
) -> Result<Json<AuditPage>, Response> {
    let Query(query) = query.map_err(|error| invalid(&error))?;
    let after = query.after.filter(|after| !after.is_empty());
    let from = after.map(|after| cursor(&after).ok_or("after: give `next` of the previous page"));
    let from = from.transpose().map_err(|error| invalid(&error))?;
    let limit = page_size(query.limit).map_err(|error| invalid(&error))?;
    let mut current = true;
    if from.is_none() {
        api.audit().settle(&AuditKind::ALL).await;
        current = tokio::time::timeout(CATCH_UP, api.node().catch_up(PARTITION)).await == Ok(Ok(()));
    }
    let filter = Filter { kind: query.kind, since_ms: query.since_ms, actor: query.actor, search: query.search };
    let page = read_state(api.node(), move |state| search(state, PARTITION, &filter, from, limit)).await?;
    Ok(Json(AuditPage {
        records: page.records.into_iter().map(|(kind, request)| Record { kind, request }).collect(),
        next: page.next.map(|numbers| numbers.map(|number| number.to_string()).join(".")),
        removed: AuditKind::ALL.map(|kind| kind.name().to_owned()).into_iter().zip(page.removed).collect(),
        waiting: api.audit().waiting(),
        current,
    }))
}
