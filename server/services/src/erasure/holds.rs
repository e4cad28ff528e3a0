//! Gives each partition the legal holds of the policy, and erases the copies of released ones.

use std::collections::BTreeMap;

use rove_core::cluster::placement::DIRECTORY;
use rove_core::command::ConversationCommand;
use rove_core::command::hold::HoldChange;
use rove_core::conversation::{HoldsRow, held_copies, holds};
use rove_protocol::ids::PartitionId;
use rove_server_node::engine::Node;

use super::{Interrupted, LOOK_EVERY, applied};

/// Returns when a partition has the holds of the newest policy.
pub async fn bring_up_to_date(node: &Node, partition: PartitionId) -> Result<HoldsRow, Interrupted> {
    loop {
        node.catch_up(partition).await?;
        let row = node.read(move |state| holds(state, partition)).await??;
        // After the row, so that an older policy cannot replace the holds of a newer one.
        node.catch_up_directory().await?;
        let holds = node.policy().holds.clone();
        if row.holds == holds {
            return Ok(row);
        }
        let change = HoldChange::Set { after: row.version, holds };
        applied(&node.run_in(partition, &ConversationCommand::Hold { change }).await?)?;
    }
}

/// Completes a change that was interrupted, or that a restore has found in the journal.
pub(super) async fn follow(node: &Node) {
    let mut released = BTreeMap::new();
    let mut leaders = node.leaders();
    loop {
        for partition in node.led().into_iter().filter(|partition| *partition != DIRECTORY) {
            if let Err(error) = settle(node, partition, released.entry(partition).or_default()).await {
                tracing::info!(%partition, %error, "the legal holds are changed later");
            }
        }
        if let Ok(Err(_)) = tokio::time::timeout(LOOK_EVERY, leaders.changed()).await {
            return;
        }
    }
}

/// `released` is the version of the holds for which this node has examined all copies.
async fn settle(node: &Node, partition: PartitionId, released: &mut u64) -> Result<(), Interrupted> {
    let known = node.read(move |state| holds(state, partition)).await??;
    if known.holds == node.policy().holds && known.version == *released {
        return Ok(());
    }
    let HoldsRow { version, holds } = bring_up_to_date(node, partition).await?;
    let mut after = None;
    loop {
        let mut copies = node.read(move |state| held_copies(state, partition, after)).await??;
        let Some((id, last)) = copies.last() else { break };
        after = Some((*id, last.seq));
        copies.retain(|(id, event)| !holds.cover(*id, event.author));
        if !copies.is_empty() {
            let change = HoldChange::Release(copies.iter().map(|(id, event)| (*id, event.seq)).collect());
            applied(&node.run_in(partition, &ConversationCommand::Hold { change }).await?)?;
        }
    }
    *released = version;
    Ok(())
}
