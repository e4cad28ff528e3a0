//! F8: a thread of a node panics between two steps, and the process ends.

use std::net::SocketAddr;
use std::time::Duration;

use http::Method;
use rove_client::Trust;
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::{Fired, Tally, kills, snapshots};
use crate::arena::Arena;
use rove_tests::api::Api;

/// The environment variable that makes a debug build of the server panic.
pub(crate) const CRASH_AT: &str = "ROVE_CRASH_AT";
/// Points in `crash_points.rs`, and the highest number of passes before the panic. Posts pass the
/// first two some hundred times a second. Only sign-ups pass the last one.
const POINTS: [(&str, u64); 3] = [("persisted", 300), ("applied", 300), ("directory-applied", 2)];
/// The panic happens after one of the first installations: there are seven partitions.
const INSTALLS: u64 = 3;
/// Enough for a debug build on a busy machine to start and to pass the point.
const ENDS_WITHIN: Duration = Duration::from_secs(60);
/// Often enough to reach the point of the directory, and a small load compared with the posts.
const SIGNS_UP_EVERY: Duration = Duration::from_millis(200);

/// Starts a node that will panic at this point. Returns the value of the variable.
fn arm(arena: &mut Arena, node: u64, point: &str, most: u64) -> String {
    let crash_at = format!("{point}:{}", 1 + arena.rng.below(most));
    arena.nodes.start_with(node, Some((CRASH_AT, crash_at.clone())));
    crash_at
}

/// Waits until the node has ended with the requested panic.
async fn panicked(arena: &mut Arena, node: u64, crash_at: &str, since: usize) -> Result<(), String> {
    let ended = arena.nodes.ends_within(node, ENDS_WITHIN).await;
    let panicked_as_requested = arena.nodes.log(node).get(since..).is_some_and(|news| news.contains(CRASH_AT));
    if panicked_as_requested && ended.is_some_and(|status| status.code() == Some(1)) {
        return Ok(());
    }
    Err(format!("node {node} should panic at {crash_at}; exit status: {ended:?}: {}", arena.nodes.log_tail(node)))
}

/// Signs up accounts through a node continuously, so that the directory has entries to apply.
async fn sign_ups(address: SocketAddr, trust: Trust, since: usize) {
    let mut every = tokio::time::interval(SIGNS_UP_EVERY);
    for number in 0_u64.. {
        every.tick().await;
        // The node may have lost a leader. The next attempt counts.
        let Ok(mut api) = Api::connect(address, &trust).await else { continue };
        let body = json!({ "handle": format!("late{since}x{number}"), "password": "correct horse battery" });
        let _ = api.ask(Method::POST, "/v1/sign-up", body.to_string().into()).await;
    }
}

/// F8: each node in turn panics at one of the points, and restarts.
pub(super) async fn between_steps(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let mut fired = Tally::of(POINTS.map(|(point, _)| point));
    let mut round = 0;
    while round == 0 || Instant::now() < until {
        for (number, (node, other)) in (0..).zip([(1, 2), (2, 3), (3, 1)]) {
            arena.nodes.kill(node);
            let since = arena.nodes.log(node).len();
            // Over time, each node panics at each point.
            let place = fired.turn(round + number);
            let (point, most) = POINTS[place];
            let crash_at = arm(arena, node, point, most);
            // The sign-ups end when this set is dropped.
            let mut others = JoinSet::new();
            others.spawn(sign_ups(arena.nodes.home(other).clients, arena.nodes.trust.clone(), since));
            panicked(arena, node, &crash_at, since).await?;
            drop(others);
            fired.count(place, true);
            arena.nodes.start(node);
            arena.nodes.serves(node).await?;
            let what = format!("node {node} has caught up after {crash_at}");
            arena.until(&what, kills::RECOVERS_WITHIN, |arena| arena.watch.has_caught_up(node)).await?;
        }
        arena.accepts_everywhere().await?;
        round += 1;
    }
    Ok(Fired::Each(fired))
}

/// F8s: a node panics at the end of an installation, before the log is reset.
pub(super) async fn after_install(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let mut fired = 0;
    while fired == 0 || Instant::now() < until {
        let (node, since) = snapshots::keep_one_node_down(arena).await;
        let crash_at = arm(arena, node, "installed", INSTALLS);
        panicked(arena, node, &crash_at, since).await?;
        fired += 1;
        arena.nodes.start(node);
        arena.nodes.serves(node).await?;
        let what = format!("node {node} catches up after {crash_at}");
        let caught_up = arena.until(&what, snapshots::CATCHES_UP_WITHIN, |arena| arena.watch.has_caught_up(node)).await;
        caught_up.map_err(|error| format!("{error}: {}", arena.state()))?;
    }
    Ok(Fired::Times(fired))
}
