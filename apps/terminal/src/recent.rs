//! Finds the last events of a conversation, also beyond ranges that the account may not see.

use std::ops::Range;

use rove_client::ids::Seq;
use rove_client::{Conversation, Error, StoredEvent};
use rove_protocol::limits::PAGE_EVENTS;

/// The result of [`last`].
#[derive(Debug, Default)]
pub struct Recent {
    /// Ascending.
    pub events: Vec<StoredEvent>,
    /// Why only the events on this device were read.
    pub failure: Option<Error>,
}

/// Returns the last `limit` wanted events among `seqs`. Loads older ones as far as it needs them.
pub async fn last(
    conversation: &Conversation,
    seqs: Range<Seq>,
    limit: usize,
    is_wanted: impl Fn(&StoredEvent) -> bool,
) -> Result<Recent, Error> {
    let mut found = Recent::default();
    let mut before = seqs.end;
    let page = PAGE_EVENTS as usize;
    // Most logs have no gap, so the first step asks for no more than the result has.
    let mut step = limit.min(page);
    while found.events.len() < limit && before > seqs.start {
        let first = Seq(before.0.saturating_sub(step as u64)).max(seqs.start);
        if found.failure.is_none() {
            found.failure = load_from(conversation, first).await.err();
        }
        let events = conversation.events_after(Seq(first.0.saturating_sub(1)), step).await?;
        found.events.extend(events.into_iter().rev().filter(|event| event.seq < before && is_wanted(event)));
        before = first;
        step = page;
        // The server reports a long gap at once. If it reaches the start, no step finds more.
        let is_loaded =
            found.failure.is_some() || conversation.fetch_older(first, 0).await.is_ok_and(|at| at <= Seq(1));
        if is_loaded && conversation.events_after(Seq(0), 1).await?.first().is_none_or(|oldest| oldest.seq >= before) {
            break;
        }
    }
    found.events.truncate(limit);
    found.events.reverse();
    Ok(found)
}

/// Loads the events from `first` to the newest, as far as the account may see them.
pub async fn load_from(conversation: &Conversation, first: Seq) -> Result<(), Error> {
    let mut before = conversation.cursor().next();
    while before > first {
        let want = u32::try_from(before.0 - first.0).unwrap_or(u32::MAX).min(PAGE_EVENTS);
        let held = conversation.fetch_older(before, want).await?;
        if held >= before {
            // This is the first event that the account may see.
            break;
        }
        before = held;
    }
    Ok(())
}
