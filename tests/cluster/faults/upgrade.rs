//! F33: a rolling upgrade to a server with one more apply version. Leaders are killed while both
//! versions run, and after the upgrade an operator starts the old version by mistake.

use std::time::Duration;

use nix::sys::signal::Signal;
use rove_core::apply_version::ApplyVersions;
use tokio::time::Instant;

use super::Fired;
use crate::arena::Arena;
use crate::nodes::{Binary, NODES};

/// The time between two restarts, with load only.
const MEANWHILE: Duration = Duration::from_secs(1);
/// Enough for a node to drain, to hand over its leaderships and to flush.
const STOPS_WITHIN: Duration = Duration::from_secs(30);
/// The time until a node is in step again, or the apply version is raised. Both are checked once a
/// second.
const SETTLES_WITHIN: Duration = Duration::from_secs(30);
/// The log message when a new version is in force. A node that starts at that moment may lack it.
const RAISED: &str = "the apply version is raised";
/// The error of the old version on a disk where the new apply version is in force.
const REFUSED: &str = "start the binary that the other nodes run";

/// Takes effect with each restart after which both versions run, and each time the old version
/// refuses to start.
pub(super) async fn rolling(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let mut fired = 0;
    let mut old = NODES.to_vec();
    while let Some(node) = arena.rng.pick(&old) {
        old.retain(|other| *other != node);
        arena.pass(MEANWHILE).await;
        stop(arena, node).await?;
        arena.nodes.install(node, Binary::Next);
        start_again(arena, node).await?;
        if !old.is_empty() {
            fired += 1;
            // The leader may run either version. The others must continue with its entries.
            let leader = arena.watch.busiest();
            arena.nodes.kill(leader);
            arena.accepts_everywhere().await?;
            start_again(arena, leader).await?;
        }
    }
    // A new cluster has logged a raise too, to the version of this build.
    let line = format!("{RAISED} version={}", ApplyVersions::THIS.highest + 1);
    let raised = |arena: &mut Arena| NODES.into_iter().any(|node| arena.nodes.log(node).contains(&line));
    arena.until("the apply version is raised", SETTLES_WITHIN, raised).await?;
    arena.accepts_everywhere().await?;
    loop {
        let node = arena.watch.busiest();
        stop(arena, node).await?;
        arena.nodes.install(node, Binary::This);
        arena.nodes.start(node);
        let ended = arena.nodes.ends_within(node, SETTLES_WITHIN).await;
        let log_tail = arena.nodes.log_tail(node);
        if !log_tail.contains(REFUSED) || ended.is_none_or(|status| status.success()) {
            return Err(format!("node {node} should refuse to start with the old version ({ended:?}): {log_tail}"));
        }
        fired += 1;
        arena.nodes.install(node, Binary::Next);
        start_again(arena, node).await?;
        if Instant::now() >= until {
            return Ok(Fired::Times(fired));
        }
        arena.pass(MEANWHILE).await;
    }
}

/// Stops a node gracefully, as an operator does.
async fn stop(arena: &mut Arena, node: u64) -> Result<(), String> {
    arena.nodes.signal(node, Signal::SIGTERM);
    match arena.nodes.ends_within(node, STOPS_WITHIN).await {
        Some(status) if status.success() => Ok(()),
        other => Err(format!("node {node} did not stop gracefully ({other:?}): {}", arena.nodes.log_tail(node))),
    }
}

async fn start_again(arena: &mut Arena, node: u64) -> Result<(), String> {
    arena.nodes.start(node);
    arena.nodes.serves(node).await?;
    let what = format!("node {node} has caught up");
    arena.until(&what, SETTLES_WITHIN, |arena| arena.watch.has_caught_up(node)).await
}
