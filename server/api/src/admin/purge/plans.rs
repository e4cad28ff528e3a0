//! Purges that wait for a day, so that an operator can cancel them.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::response::Response;
use axum::{Json, Router};
use rove_core::cluster::placement::DIRECTORY;
use rove_core::conversation::PurgeCount;
use rove_core::directory::DAY_MS;
use rove_core::directory::policy::PlannedPurge;
use rove_server_node::engine::{CallError, Node};
use rove_server_services::audit::Audit;
use serde::{Deserialize, Serialize};

use super::{Mode, Purge, work};
use crate::admin::accounts::time;
use crate::admin::log::{edit_policy, failed};
use crate::admin::pages::invalid;
use crate::admin::server::Admin;
use crate::routing::{delete, get, post};

pub const PLANS: &str = "/v1/purge/plan";
/// A day: the operator, or a colleague, can notice a wrong date until the next morning.
const WAIT_MS: u64 = DAY_MS;
/// Limit of the waiting purges: more than one an hour.
const MOST: usize = 32;
const LOOK_EVERY: Duration = Duration::from_secs(2);

/// The body of `POST /v1/purge/plan`.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlanPurge {
    pub before_ms: u64,
}

/// The purges that wait, or those that a request has planned or cancelled.
#[derive(Serialize, Deserialize)]
pub struct Plans {
    pub purges: Vec<PlannedPurge>,
}

impl fmt::Display for Plans {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let line = |it: &PlannedPurge| {
            format!("the purge of messages before {}, due at {} UTC", time(it.before_ms), time(it.due_ms))
        };
        let lines: Vec<_> = self.purges.iter().map(line).collect();
        f.write_str(&if lines.is_empty() { "no purge is planned".to_owned() } else { lines.join("\n") })
    }
}

pub(in crate::admin) fn router() -> Router<Admin> {
    Router::new().route(PLANS, get(list).merge(post(plan)).merge(delete(cancel)))
}

async fn list(State(admin): State<Admin>) -> Result<Json<Plans>, Response> {
    admin.nodes.node().catch_up_directory().await.map_err(failed)?;
    Ok(Json(Plans { purges: admin.nodes.node().policy().purges.clone() }))
}

async fn plan(
    State(admin): State<Admin>,
    Json(PlanPurge { before_ms }): Json<PlanPurge>,
) -> Result<Json<Plans>, Response> {
    let node = admin.nodes.node();
    super::check_date(node, before_ms, Mode::Erase).map_err(|refusal| *refusal)?;
    let planned = PlannedPurge { before_ms, due_ms: node.now_ms() + WAIT_MS };
    if node.policy().purges.len() >= MOST {
        return Err(invalid(&format!("{MOST} purges wait already; see `rove-server admin purge --list`")));
    }
    edit_policy(&admin.nodes, |policy| {
        policy.purges.push(planned);
        Ok(())
    })
    .await?;
    Ok(Json(Plans { purges: vec![planned] }))
}

async fn cancel(State(admin): State<Admin>) -> Result<Json<Plans>, Response> {
    let cancelled = list(State(admin.clone())).await?;
    edit_policy(&admin.nodes, |policy| {
        policy.purges.retain(|purge| !cancelled.purges.contains(purge));
        Ok(())
    })
    .await?;
    Ok(cancelled)
}

/// Runs the purges that are due, while this node leads the directory.
pub async fn run_due(node: Node, audit: Arc<Audit>) {
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let due = node.policy().purges.iter().copied().find(|purge| purge.due_ms <= node.clock().earliest_ms());
        let Some(due) = due else { continue };
        let Some(erased) = erase(&node, due).await else { continue };
        audit.record(
            "planned purge",
            "cluster",
            None,
            &[("before_ms", &due.before_ms), ("messages", &erased.messages)],
        );
        let done = node.edit_policy(|policy| {
            policy.purges.retain(|purge| *purge != due);
            Ok::<_, CallError>(())
        });
        if let Err(error) = done.await {
            tracing::info!(%error, "the purge is complete, but is repeated");
        }
    }
}

/// Returns `None` if the purge was interrupted or cancelled.
async fn erase(node: &Node, planned: PlannedPurge) -> Option<PurgeCount> {
    let mut request = Purge { before_ms: planned.before_ms, ..Purge::default() };
    let mut sum = PurgeCount::default();
    while node.leader(DIRECTORY) == Some(node.id()) {
        node.catch_up_directory().await.ok()?;
        if !node.policy().purges.contains(&planned) {
            break;
        }
        let purged = work(node, request, Mode::Erase).await.ok()?;
        sum += purged.found;
        request.from = purged.next;
        if purged.next.is_none() {
            return Some(sum);
        }
    }
    None
}
