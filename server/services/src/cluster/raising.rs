//! Raises the apply version of the cluster, once the binary of every member has the newer one
//! (decision "Closed apply").

use std::sync::Arc;
use std::time::Duration;

use rove_core::apply_version;
use rove_core::directory::DirectoryCommand;
use rove_protocol::ids::PartitionId;
use rove_server_node::engine::Node;
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

use super::keeper::MapKeeper;
use super::opening;

/// The interval between two checks. An upgrade takes minutes, so a second more does not matter.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// Raises the version while this node leads the directory, until `stop` is cancelled. A node
/// without a cluster has no `keeper`.
pub async fn raise(node: Node, keeper: Option<Arc<MapKeeper>>, stop: CancellationToken) {
    let mut ticks = tokio::time::interval(CHECK_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut changes = node.apply_version_changes();
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            Ok(()) = changes.changed() => tracing::info!(version = *changes.borrow(), "the apply version is raised"),
            _ = ticks.tick() => {}
            // The clients of a closed node wait for the raise.
            () = tokio::time::sleep(opening::CHECK_EVERY), if !node.is_open() => {}
        }
        if let Some(keeper) = &keeper {
            keeper.announce_apply_version(*changes.borrow_and_update());
        }
        if node.leader(PartitionId(0)) == Some(node.id())
            && let Some((version, members)) = wanted(&node, keeper.as_deref())
        {
            // The command waits for a gate in every partition, which takes long if one of them has
            // no leader. If the leader of the directory changes, the new one delivers the gate.
            tokio::select! {
                () = stop.cancelled() => return,
                // The version is in force on this node. The next iteration sends it to the peers.
                Ok(()) = changes.changed() => changes.mark_changed(),
                () = propose(&node, version, members) => {}
            }
        }
    }
}

/// Returns the version to raise to, and the version of the member map that was checked.
fn wanted(node: &Node, keeper: Option<&MapKeeper>) -> Option<(u16, u64)> {
    if let Some(keeper) = keeper {
        return keeper.formation.lock().raised();
    }
    let members = node.member_map().borrow().as_ref().map_or(0, |map| map.version);
    apply_version::raised(node.apply_version(), [Some(node.applies())]).map(|version| (version, members))
}

async fn propose(node: &Node, version: u16, members: u64) {
    // The command has no effect if the version is in force already, or if the members have changed.
    // Then the next check decides again.
    if let Err(error) = node.run(&DirectoryCommand::RaiseApplyVersion { version, members }).await {
        tracing::debug!(%error, "raising the apply version has to wait");
    }
}
