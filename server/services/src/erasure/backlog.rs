//! Drives the sweep for texts that earlier releases have left, in the partitions that a node leads.

use std::time::Instant;

use rove_core::command::ConversationCommand;
use rove_core::conversation::{Backlog, backlog, backlog_step};
use rove_protocol::ids::PartitionId;
use rove_server_node::engine::Node;

use super::{Interrupted, LOOK_EVERY, applied};

enum SweepTurn {
    Stepped,
    /// The partition waits for the apply version, or has another leader.
    Waiting,
    Done,
}

/// Returns when all partitions are swept.
pub(super) async fn sweep(node: &Node) {
    let mut partitions: Vec<_> = (1..=node.partitions()).map(PartitionId).collect();
    let mut pause = LOOK_EVERY;
    loop {
        node.stats().old_texts_partitions.set(partitions.len() as u64);
        if partitions.is_empty() {
            return;
        }
        tokio::time::sleep(pause).await;
        pause = LOOK_EVERY;
        let began = Instant::now();
        for partition in std::mem::take(&mut partitions) {
            match take_turn(node, partition).await {
                // The sweep takes about half of the time, and leaves the rest to posts.
                Ok(SweepTurn::Stepped) => pause = began.elapsed().min(LOOK_EVERY),
                Ok(SweepTurn::Waiting) => {}
                Ok(SweepTurn::Done) => continue,
                Err(error) => tracing::info!(%partition, %error, "the sweep for old texts continues later"),
            }
            partitions.push(partition);
        }
    }
}

async fn take_turn(node: &Node, partition: PartitionId) -> Result<SweepTurn, Interrupted> {
    let read_backlog = || node.read(move |state| backlog(state, partition));
    let after = match read_backlog().await?? {
        Backlog::Sweeping(after) if node.leader(partition) == Some(node.id()) => after,
        Backlog::Sweeping(_) | Backlog::Waiting => return Ok(SweepTurn::Waiting),
        Backlog::Done => return Ok(SweepTurn::Done),
    };
    let step = node.read(move |state| backlog_step(state, partition, after)).await??;
    applied(&node.run_in(partition, &ConversationCommand::SweepBacklog { step }).await?)?;
    node.stats().old_texts_steps.inc();
    if read_backlog().await?? == Backlog::Done {
        tracing::info!(%partition, "the sweep for old texts has ended");
    } else if after.is_none() {
        tracing::info!(%partition, "the sweep for old texts has begun");
    }
    Ok(SweepTurn::Stepped)
}
