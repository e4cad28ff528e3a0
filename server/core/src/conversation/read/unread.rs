//! Counts the unread messages that a member can see.
//!
//! The rows of the conversation and the member give the number, unless a message after the read
//! position was erased, or the member blocks another one. Only then more rows are read. Beyond the
//! limits of these searches the number is too high, and never too low.

use rove_protocol::ids::{AccountId, ConversationId, PartitionId, Seq};
use rove_protocol::registry::{ContentType, ConversationKind};

use super::{EventPrefix, all, events, thread_of, visible};
use crate::conversation::rows::ErasedRow;
use crate::conversation::{ConversationRow, MemberRow, ReadError, keys};
use crate::store::StateRead;

/// Limit of rows that are read of the index of erased messages. They cover a million events.
const ERASED_ROWS: usize = 256;
/// Limit of the newest events that are searched for messages of blocked accounts: one page, which
/// takes less than a millisecond.
const SEARCHED_EVENTS: u64 = 512;
/// Limit of the bytes of these events: 1 KiB for each.
const SEARCHED_BYTES: usize = 512 * 1024;
/// Limit of blocked accounts that are looked up among the members to save the search. More
/// look-ups would take as long as the search.
const LOOKED_UP_ACCOUNTS: usize = 32;

/// Returns the number of unread messages, without erased and hidden ones. `blocked` has the
/// accounts that the member blocks, ascending.
pub fn unread(
    store: &impl StateRead,
    located: (PartitionId, ConversationId),
    conversation: &ConversationRow,
    (account, member): (AccountId, &MemberRow),
    blocked: &[AccountId],
) -> Result<u64, ReadError> {
    let mut unread = conversation.unread(account, member);
    if unread > 0 && conversation.last_erased() > member.read {
        unread = unread.saturating_sub(erased(store, located, member, conversation.last_erased())?);
    }
    // In a direct conversation, the row of the member has the hidden ranges.
    if unread > 0 && conversation.kind != ConversationKind::Direct && any_present(store, located, blocked, member.read)?
    {
        unread = unread.saturating_sub(written_by(store, located, blocked, (member.read, conversation.last_message))?);
    }
    Ok(unread)
}

/// Counts the erased messages up to `last` that the member may see and has not read.
fn erased(
    store: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    member: &MemberRow,
    last: Seq,
) -> Result<u64, ReadError> {
    let unread = member.read.next();
    let ranges = visible(member, last);
    let [from, to] = [ErasedRow::first(unread), last.next()].map(|seq| keys::erased(partition, id, seq));
    let mut erased = 0;
    let mut rows = 0;
    all::<ErasedRow>(store, (from, to), &mut |key, row| {
        let first = keys::seq_of(key).unwrap_or_default();
        erased += ranges.iter().map(|(from, to)| row.count(first, (unread.max(*from), *to))).sum::<u64>();
        rows += 1;
        rows < ERASED_ROWS
    })?;
    Ok(erased)
}

/// Returns whether one of the accounts may have been a member after the event at `after`.
fn any_present(
    store: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    accounts: &[AccountId],
    after: Seq,
) -> Result<bool, ReadError> {
    if accounts.len() > LOOKED_UP_ACCOUNTS {
        return Ok(true);
    }
    for account in accounts {
        if super::member(store, partition, id, *account)?.is_some_and(|row| row.left.is_none_or(|left| left > after)) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Counts the messages of these authors in `after + 1 ..= last` that have a text and are not
/// replies in a thread.
fn written_by(
    store: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    authors: &[AccountId],
    (after, last): (Seq, Seq),
) -> Result<u64, ReadError> {
    let from = Seq(after.0.max(last.0.saturating_sub(SEARCHED_EVENTS))).next();
    let mut written = 0;
    for stored in events(store, partition, id, from, last, SEARCHED_BYTES)? {
        let EventPrefix { kind, author, .. } = EventPrefix::of(&stored.body)?;
        if kind.counts_as_unread() && authors.binary_search(&author).is_ok() {
            let message = stored.decode()?;
            let has_text = message.content_type != ContentType::Erased;
            written += u64::from(has_text && thread_of(store, (partition, id), &message)?.is_none());
        }
    }
    Ok(written)
}
