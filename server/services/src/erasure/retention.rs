//! Erases the messages that are older than `keep_days`, in the partitions that a node leads.

use std::collections::BTreeMap;

use rove_core::cluster::placement::DIRECTORY;
use rove_core::conversation::retention_step;
use rove_core::directory::DAY_MS;
use rove_protocol::ids::{ConversationId, PartitionId};
use rove_server_node::engine::Node;

use super::{Interrupted, LOOK_EVERY, applied};

/// The steps in which the limit advances. An hour: each step reads a row of every conversation, and
/// adds a row to the journals that devices fetch.
const ADVANCES_BY_MS: u64 = 3_600_000;

/// One pass over the conversations of a partition.
#[derive(Default)]
struct RetentionPass {
    before_ms: u64,
    after: Option<ConversationId>,
    is_done: bool,
}

/// Returns the time before which messages are due, if the cluster has a retention period.
fn due_before_ms(node: &Node) -> Option<u64> {
    let keep_ms = node.policy().retention_days()?.saturating_mul(DAY_MS);
    Some(node.clock().earliest_ms().saturating_sub(keep_ms) / ADVANCES_BY_MS * ADVANCES_BY_MS)
}

pub(super) async fn sweep(node: &Node) {
    let mut passes = BTreeMap::<PartitionId, RetentionPass>::new();
    loop {
        let mut has_more = false;
        // The partitions take turns, so that a long backlog in one does not delay the others.
        for partition in node.led().into_iter().filter(|partition| *partition != DIRECTORY) {
            let Some(before_ms) = due_before_ms(node) else { break };
            let pass = passes.entry(partition).or_default();
            // A pass that takes longer than an hour must still reach the last conversation.
            if before_ms < pass.before_ms || (pass.is_done && before_ms > pass.before_ms) || pass.before_ms == 0 {
                *pass = RetentionPass { before_ms, after: None, is_done: before_ms == 0 };
            }
            if pass.is_done {
                continue;
            }
            match take_step(node, partition, pass).await {
                Ok(()) => has_more = true,
                Err(error) => tracing::info!(%partition, %error, "messages older than keep_days are erased later"),
            }
        }
        if !has_more {
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
}

async fn take_step(node: &Node, partition: PartitionId, pass: &mut RetentionPass) -> Result<(), Interrupted> {
    let RetentionPass { before_ms, after, .. } = *pass;
    if after.is_none() {
        node.catch_up(partition).await?;
    }
    let step = node.read(move |state| retention_step(state, partition, before_ms, after)).await??;
    if let Some(command) = &step.command {
        // A replica that lags may still have a shorter period.
        node.catch_up_directory().await?;
        if due_before_ms(node).is_none_or(|now_due| now_due < before_ms) {
            return Ok(());
        }
        applied(&node.run_in(partition, command).await?)?;
    }
    pass.after = step.after;
    pass.is_done = step.is_last;
    Ok(())
}
