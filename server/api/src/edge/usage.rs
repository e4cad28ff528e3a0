//! Reports to the directory what accounts post and which devices they use, and reads which accounts
//! have reached their quota.

use std::sync::Arc;

use rove_core::directory::{DAY_MS, DirectoryCommand};
use rove_server_node::engine::Node;
use rove_server_node::limits::AccountLimits;
use rove_server_node::limits::table::POSTED_A_DAY;

use super::Shared;

/// Limit of accounts that are refused at once. Much more than can post 256 MiB in a day.
const OVER: usize = 65_536;

/// Repeats until the node stops.
pub(super) async fn watch(shared: Arc<Shared>) {
    let watching = async {
        loop {
            exchange(&shared.node, shared.hub.limits()).await;
            tokio::time::sleep(shared.config.report_every).await;
        }
    };
    tokio::select! {
        () = watching => {}
        () = shared.hub.record_connected(&shared.node) => {}
        () = shared.shutdown.cancelled() => {}
    }
}

async fn exchange(node: &Node, limits: &AccountLimits) {
    let posted = limits.take_posted();
    if !posted.is_empty() {
        // A report that fails is not repeated, because its outcome may be unknown. Then the
        // accounts may post a little more.
        if let Err(error) = node.run(&DirectoryCommand::CountPosted { posted }).await {
            tracing::debug!(%error, "the posted bytes were not reported");
        }
    }
    let day = node.now_ms() / DAY_MS;
    let over = node.read_directory(move |directory| directory.over_quota(day, POSTED_A_DAY, OVER));
    match over.await {
        Ok(Ok(over)) => limits.set_over_quota(day, over.into_iter().collect()),
        Ok(Err(error)) => tracing::error!(%error, "the quotas cannot be read"),
        Err(error) => tracing::debug!(%error, "the quotas were not read"),
    }
}
