//! Stores the time of the node, and tells the operator of a [gap](rove_core::cluster::time_gap).

use std::time::{Duration, Instant};

use rove_core::cluster::time_gap::Doubt;
use rove_core::conversation::read;
use rove_protocol::ids::PartitionId;
use tokio_util::sync::CancellationToken;

use crate::engine::Node;
use crate::output::span;

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// A restart loses up to this much of the time that the node has counted.
const SAVE_EVERY: Duration = Duration::from_secs(60);

/// Describes a gap. The text continues a sentence that begins with "node 3".
fn describe(doubt: Doubt) -> String {
    let length = span(doubt.ahead_ms.unsigned_abs() / 1_000);
    let side = if doubt.ahead_ms > 0 { "ahead of" } else { "behind" };
    let held = if doubt.is_held { ", and dates new messages from that last time on" } else { "" };
    let end = doubt.ends_in_ms.map_or_else(
        || "The clocks of devices disagree with it".to_owned(),
        |ms| format!("It accepts the clock in {}", span(ms / 1_000)),
    );
    format!(
        "doubts its clock, which is {length} {side} its last known time. It erases nothing by this clock{held}. \
         {end}. If the clock is wrong, set it. If it is right, run `rove-server cluster accept-time`"
    )
}

/// Returns the problem for `cluster status`.
pub(crate) fn problem(node: &Node) -> Option<String> {
    let (steady_ms, _) = node.clock().steady_ms();
    let doubt = node.clock().doubt().filter(|doubt| doubt.is_long() || doubt.ends_in_ms.is_none());
    steady_ms.and(doubt).map(describe)
}

/// Compares the time of the partitions, which never goes back, with that of the node.
async fn measure_log(node: &Node) {
    let partitions = (1..=node.partitions()).map(PartitionId);
    let latest =
        node.read(|state| partitions.filter_map(|of| Some(read::partition(state, of).ok()??.last_time_ms)).max());
    if let Ok(Some(latest_ms)) = latest.await {
        node.stats().log_ahead_seconds.set(latest_ms.saturating_sub(node.now_ms()) / 1_000);
    }
}

/// Runs until `stop` is cancelled.
pub(crate) async fn watch(node: Node, stop: CancellationToken) {
    let mut saved: Option<(Instant, Option<bool>)> = None;
    loop {
        let problem = problem(&node);
        let was_doubted = node.stats().clock_doubted.set(problem.is_some().into()) != 0;
        match problem {
            Some(problem) if !was_doubted => tracing::error!("this node {problem}"),
            None if was_doubted => tracing::info!("this node is sure of the time again"),
            _ => {}
        }
        let state = node.clock().doubt().map(|doubt| doubt.is_held);
        if saved.is_none_or(|(at, before)| at.elapsed() >= SAVE_EVERY || before != state) {
            saved = Some((Instant::now(), state));
            measure_log(&node).await;
            let node = node.clone();
            if let Ok(Err(error)) = tokio::task::spawn_blocking(move || node.clock().save()).await {
                tracing::warn!(%error, "the time cannot be stored");
            }
        }
        if stop.run_until_cancelled(tokio::time::sleep(LOOK_EVERY)).await.is_none() {
            return;
        }
    }
}
