//! Searches a partition for conversations with unsettled messages.

use rove_core::conversation::ReadError;
use rove_core::conversation::read::{self, Unsettled};
use rove_protocol::ids::{ConversationId, MessageId, PartitionId};
use rove_server_node::engine::CallError;

use super::RETRY;
use crate::push::Push;

/// Limit of conversations that a search reads at once: some milliseconds.
const PAGE: usize = 5_000;

type Settled = Vec<(u16, MessageId)>;

/// Reads the conversations with recent events if the node knows them, and otherwise all. `None` if
/// the state cannot be read.
pub(super) async fn search(push: &Push, partition: PartitionId, settled: Settled) -> Option<Vec<Unsettled>> {
    let Some(oldest) = settled.iter().map(|(_, up_to)| *up_to).min() else { return Some(Vec::new()) };
    let found = match push.news.since(partition, oldest) {
        Some(recent) => among(push, partition, settled, recent).await,
        None => everywhere(push, partition, settled).await,
    };
    if found.is_none() {
        tokio::time::sleep(RETRY).await;
    }
    found
}

async fn among(
    push: &Push,
    partition: PartitionId,
    settled: Settled,
    recent: Vec<ConversationId>,
) -> Option<Vec<Unsettled>> {
    let mut found = Vec::new();
    for ids in recent.chunks(PAGE) {
        let ids = ids.to_vec();
        let settled = settled.clone();
        let page = push.node.read(move |state| read::unsettled_among(state, partition, &settled, &ids)).await;
        found.extend(logged(partition, page)?);
    }
    Some(found)
}

async fn everywhere(push: &Push, partition: PartitionId, settled: Settled) -> Option<Vec<Unsettled>> {
    let mut found = Vec::new();
    let mut from = None;
    loop {
        let settled = settled.clone();
        let page = push.node.read(move |state| read::unsettled(state, partition, &settled, from, PAGE)).await;
        let page = logged(partition, page)?;
        found.extend(page.found);
        from = page.next;
        if from.is_none() {
            return Some(found);
        }
    }
}

/// Logs an error of the state. A node that is busy or stops is no reason to log.
fn logged<T>(partition: PartitionId, read: Result<Result<T, ReadError>, CallError>) -> Option<T> {
    let log = |error: &ReadError| {
        tracing::error!(%partition, %error, "the state cannot be searched for messages to push");
    };
    read.ok()?.inspect_err(log).ok()
}
