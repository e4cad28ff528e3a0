//! Finds the conversations with events whose push notifications are not settled.

use rove_protocol::ids::{ConversationId, MessageId, PartitionId, Seq};
use rove_protocol::registry::Anchor;

use super::{all, conversation, seq_at};
use crate::conversation::{ConversationRow, ReadError, Services, keys};
use crate::store::StateRead;

/// A conversation with events whose push notifications are not settled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Unsettled {
    pub conversation: ConversationId,
    /// The events after this seq are not settled.
    pub after: Seq,
    /// The events from this message id on are not settled.
    pub since: MessageId,
    pub services: Services,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UnsettledPage {
    pub found: Vec<Unsettled>,
    /// The last examined conversation, from which the search continues. `None` at the end.
    pub next: Option<ConversationId>,
}

/// Searches at most `limit` conversations after `from` for events that are not settled. `settled`
/// is the result of [`push_settled`](super::push_settled).
pub fn unsettled(
    store: &impl StateRead,
    partition: PartitionId,
    settled: &[(u16, MessageId)],
    from: Option<ConversationId>,
    limit: usize,
) -> Result<UnsettledPage, ReadError> {
    let mut rows = Vec::new();
    all::<ConversationRow>(store, keys::conversations(partition, from), &mut |key, row| {
        rows.push((keys::conversation_of(key), row.last_message_id));
        rows.len() < limit
    })?;
    let mut page = UnsettledPage::default();
    let is_full = rows.len() == limit;
    for (id, last) in rows {
        let id = id.ok_or(ReadError::Inconsistent("a conversation's key is too short"))?;
        page.found.extend(behind(store, (partition, id), last, settled)?);
        page.next = is_full.then_some(id);
    }
    Ok(page)
}

/// Like [`unsettled`], for these conversations only.
pub fn unsettled_among(
    store: &impl StateRead,
    partition: PartitionId,
    settled: &[(u16, MessageId)],
    ids: &[ConversationId],
) -> Result<Vec<Unsettled>, ReadError> {
    let mut found = Vec::new();
    for id in ids.iter().copied() {
        if let Some(row) = conversation(store, partition, id)? {
            found.extend(behind(store, (partition, id), row.last_message_id, settled)?);
        }
    }
    Ok(found)
}

/// Returns what is not settled in a conversation whose last event has the id `last`.
fn behind(
    store: &impl StateRead,
    (partition, conversation): (PartitionId, ConversationId),
    last: MessageId,
    settled: &[(u16, MessageId)],
) -> Result<Option<Unsettled>, ReadError> {
    let services = settled.iter().filter(|(_, up_to)| last > *up_to);
    let Some(oldest) = services.clone().map(|(_, up_to)| *up_to).min() else { return Ok(None) };
    let since = MessageId(oldest.0.saturating_add(1));
    let services = services.map(|(service, _)| *service).collect();
    let first = seq_at(store, partition, conversation, Anchor::MessageId, since.0)?;
    Ok(Some(Unsettled { conversation, after: Seq(first.0.saturating_sub(1)), since, services }))
}
