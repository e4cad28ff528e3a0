//! Keeps a node of a new cluster closed for clients until [`decide`] opens it.

use std::sync::Arc;
use std::time::Duration;

use rove_core::apply_version::FIRST;
use rove_core::cluster::opening::{Opening, View, decide};
use rove_core::conversation::read;
use rove_protocol::ids::PartitionId;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::keeper::MapKeeper;
use crate::engine::Node;

/// The interval between two checks while the node is closed. Each first start waits for a few.
pub(super) const CHECK_EVERY: Duration = Duration::from_millis(10);

/// Closes the node if its cluster may be new. Must be called before the node serves.
pub(crate) async fn close_if_new(node: &Node, keeper: Option<&MapKeeper>) {
    let meta = node.read_directory(|directory| directory.meta().map(|meta| meta.last_account)).await;
    let had_accounts = matches!(meta, Ok(Ok(1..)));
    node.set_open(decide(&view(node, keeper, had_accounts, Duration::ZERO)) != Opening::Wait);
}

/// Opens a closed node when that is due. Ends early if `stop` is cancelled.
pub(crate) async fn open(node: Node, keeper: Option<Arc<MapKeeper>>, stop: CancellationToken) {
    if node.is_open() || stop.run_until_cancelled(node.ready()).await != Some(true) {
        return;
    }
    let mut working_since = Instant::now();
    while !stop.is_cancelled() {
        if !node.unreachable().is_empty() {
            working_since = Instant::now();
        }
        match decide(&view(&node, keeper.as_deref(), false, working_since.elapsed())) {
            Opening::Wait => sleep(CHECK_EVERY).await,
            Opening::Open => return node.set_open(true),
            Opening::Overdue => {
                tracing::warn!(
                    "the new cluster serves with the first apply version, which has no consent, files or \
                     encryption; start or remove the node that `rove-server cluster status` names"
                );
                return node.set_open(true);
            }
        }
    }
}

fn view(node: &Node, keeper: Option<&MapKeeper>, had_accounts: bool, working_for: Duration) -> View {
    let rows = (1..=node.partitions()).map(|partition| read::partition(node.state(), PartitionId(partition)));
    let versions = rows.map(|row| row.ok().flatten().map_or(FIRST, |row| row.apply_version));
    let supported = keeper.map_or_else(|| vec![node.applies()], |keeper| keeper.formation.lock().reported());
    View { had_accounts, in_force: versions.fold(node.apply_version(), u16::min), supported, working_for }
}
