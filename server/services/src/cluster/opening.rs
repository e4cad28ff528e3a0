//! Keeps a node closed for clients until its cluster has the [`awaited_version`].

use std::time::Duration;

use rove_core::cluster::opening::awaited_version;
use rove_core::conversation::read;
use rove_protocol::ids::PartitionId;
use rove_server_node::engine::Node;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

/// The interval between two checks while the node is closed. Each first start waits for a few.
pub(super) const CHECK_EVERY: Duration = Duration::from_millis(10);
/// How long the node waits before it warns: about 100 times the two commits of the raise.
const WARN_AFTER: Duration = Duration::from_secs(10);

/// Closes the node if its directory has not applied the raise. Must be called before the node
/// serves.
///
/// The partitions do not count here. A damaged one has lost its version, and a node without a
/// majority must still serve history.
pub fn close_until_raised(node: &Node) {
    node.set_open(node.apply_version() >= awaited_version(node.applies()));
}

/// Opens a closed node after the raise. Ends early if `stop` is cancelled.
pub async fn open(node: Node, stop: CancellationToken) {
    stop.run_until_cancelled(async {
        if node.is_open() || !node.ready().await {
            return;
        }
        if timeout(WARN_AFTER, raised(&node)).await.is_err() {
            tracing::warn!("this node is not ready: {}", why_closed(&node));
            raised(&node).await;
        }
        node.policy_in_force().await;
        node.set_open(true);
    })
    .await;
}

/// Tells the operator why a node is closed, and what to do.
pub fn why_closed(node: &Node) -> String {
    format!(
        "it serves no clients until the cluster has apply version {}: start all nodes, upgrade old ones, and \
         replace or remove a lost one; see `rove-server cluster status`",
        awaited_version(node.applies())
    )
}

/// Waits until the directory and all partitions of this node have applied the raise.
async fn raised(node: &Node) {
    let awaited = awaited_version(node.applies());
    let is_raised = |partition| {
        let row = read::partition(node.state(), PartitionId(partition));
        row.ok().flatten().is_some_and(|row| row.apply_version >= awaited)
    };
    while node.apply_version() < awaited || !(1..=node.partitions()).all(is_raised) {
        sleep(CHECK_EVERY).await;
    }
}
