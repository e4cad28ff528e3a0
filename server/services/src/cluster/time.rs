//! Stores the time of the node, and tells the operator of a [gap](rove_core::cluster::time_gap).

use std::path::Path;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::join_all;
use rove_core::cluster::time_gap::{AGREE_MS, Doubt, LastTime};
use rove_core::conversation::read;
use rove_protocol::ids::PartitionId;
use rove_server_node::engine::Node;
use rove_server_node::interconnect::Interconnect;
use rove_server_node::output::span;
use rove_server_node::storage::notes::time_file;
use tokio_util::sync::CancellationToken;

use super::report::{self, Question};

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The pause of a new node whose question has reached no other one.
const ASK_EVERY: Duration = Duration::from_millis(50);
/// A restart loses up to this much of the time that the node has counted.
const SAVE_EVERY: Duration = Duration::from_secs(60);

/// Answers the question of [`inherit`].
pub(super) fn answer(node: &Node) -> Bytes {
    report::answer(&node.clock().steady_ms().0.map(|_| node.clock().last()))
}

/// Gives a new member the last time of its cluster, before its replicas start. Otherwise it would
/// be sure of any clock. Nodes that form a cluster together, and those of 0.1.0, have no time.
pub async fn inherit(cluster: &Interconnect, data_dir: &Path) -> std::io::Result<()> {
    while cluster.has_peers() {
        let calls = cluster.peers().into_iter().map(|peer| cluster.call(peer.node, Question::Time.encode()));
        let answers: Vec<_> = join_all(calls).await.into_iter().flatten().collect();
        if !answers.is_empty() {
            let times = answers.iter().filter_map(|answer| report::decode_answer::<Option<LastTime>>(answer)?);
            return times.min_by_key(|last| last.sure_ms).map_or(Ok(()), |last| time_file(data_dir).write(&last));
        }
        tokio::time::sleep(ASK_EVERY).await;
    }
    Ok(())
}

/// Describes a gap. The text continues a sentence that begins with "node 3".
fn describe(doubt: Doubt) -> String {
    let length = span(doubt.ahead_ms.unsigned_abs() / 1_000);
    let side = if doubt.ahead_ms > 0 { "ahead of" } else { "behind" };
    let held = if doubt.refuses_posts() {
        ", and refuses messages until a device confirms it"
    } else if doubt.is_held && !doubt.lacks_witness() {
        ", and dates new messages from that last time on"
    } else {
        ""
    };
    let end = doubt.ends_in_ms.map_or_else(
        || "Devices or other nodes disagree with it".to_owned(),
        |ms| format!("It accepts the clock in {}", span(ms / 1_000)),
    );
    format!(
        "doubts its clock, which is {length} {side} its last known time. It erases nothing by this clock{held}. \
         {end}. If the clock is wrong, set it. If it is right, run `rove-server cluster accept-time`"
    )
}

/// Describes a gap that the operator should look at, or a jump that will cause one.
fn problem(node: &Node) -> Option<String> {
    let jump_ms = node.clock().steady_ms().0?.abs_diff(node.clock().wall_ms());
    let doubt = node.clock().doubt().filter(|doubt| doubt.is_long() || doubt.ends_in_ms.is_none());
    doubt.map(describe).or_else(|| {
        let length = (jump_ms > AGREE_MS && !node.is_clock_far()).then(|| span(jump_ms / 1_000))?;
        Some(format!("doubts its clock, which has jumped by {length}. It keeps its own time for at least a minute"))
    })
}

/// Returns the problems for `cluster status`.
pub fn problems(node: &Node) -> Vec<String> {
    let ahead_s = Some(node.stats().log_ahead_seconds.get()).filter(|ahead_s| *ahead_s > AGREE_MS / 1_000);
    let ahead = ahead_s.map(|ahead_s| {
        format!(
            "has a log that is {} ahead of its time, and so are new messages: run `rove-server doctor`",
            span(ahead_s)
        )
    });
    problem(node).into_iter().chain(ahead).collect()
}

/// Compares the time of the partitions, which never goes back, with that of the node.
async fn measure_log(node: &Node) {
    let partitions = (1..=node.partitions()).map(PartitionId);
    let latest =
        node.read(|state| partitions.filter_map(|of| Some(read::partition(state, of).ok()??.last_time_ms)).max());
    if let Ok(Some(latest_ms)) = latest.await {
        let unconfirmed = node.clock().doubt().filter(Doubt::lacks_witness);
        let date_ms = node.now_ms().saturating_add_signed(unconfirmed.map_or(0, |doubt| doubt.ahead_ms));
        node.stats().log_ahead_seconds.set(latest_ms.saturating_sub(date_ms) / 1_000);
    }
}

/// Runs until `stop` is cancelled.
pub async fn watch(node: Node, stop: CancellationToken) {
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
        let is_due = saved.is_none_or(|(at, before)| at.elapsed() >= SAVE_EVERY || before != state);
        if is_due || node.stats().log_ahead_seconds.get() > 0 {
            measure_log(&node).await;
        }
        if is_due {
            saved = Some((Instant::now(), state));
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
