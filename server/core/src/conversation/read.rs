//! Reads the state of a partition, for the edge and its pool of readers. Each function sees a
//! single moment if its store is a snapshot.

pub mod access;
pub mod app;
mod backup;
mod encryption;
mod files;
mod groups;
mod journal;
mod links;
mod open_groups;
mod related;
mod threads;
mod unread;
mod unsettled;
mod withheld;

use bytes::Bytes;
use rove_protocol::error::DecodeError;
use rove_protocol::ids::{AccountId, ConversationId, MessageId, PartitionId, PostNo, Seq, WriterId};
use rove_protocol::message::{Body as _, Event};
use rove_protocol::registry::{Anchor, ErrorCode, EventKind};
use rove_protocol::wire::{Reader, Wire};

use super::rows::event::EventRow;
use super::rows::{BlockRow, PushRow, Row, WriterRow};
use super::{ConversationRow, MemberRow, PartitionRow, PrivacyRow, ReadError, ReportRow, keys};
use crate::command::LateCall;
use crate::store::StateRead;

pub(crate) use backup::{Age, age, events_first, gates};
pub(crate) use encryption::leaf_gates;
pub use encryption::{fetch_commit, fetch_welcome, find_welcome, roster};
pub use files::{HeldFile, file, files, may_upload, used, visible_file};
pub use groups::{GroupPage, groups};
pub use journal::erasures;
pub(crate) use journal::journal_head;
pub use links::link_preview;
pub use open_groups::{OPEN_GROUPS, OpenGroupSearch};
pub use related::{edited, expired, follows, last_edit, related, thread_of, wanted_mentions};
pub use threads::{ThreadCursor, ThreadSearch};
pub use unread::unread;
pub use unsettled::{Unsettled, UnsettledPage, unsettled, unsettled_among};
pub use withheld::is_withheld;
pub(crate) use withheld::{message_of, shown_to};

/// The most events that are looked up one by one. A look-up finds a new event in memory, but a scan
/// reads a block of older events in every level of the store. With more events, the look-ups
/// cost more than these blocks.
const LOOKED_UP_EVENTS: u64 = 16;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredEvent {
    pub seq: Seq,
    /// The body of the `Event` frame, verbatim.
    pub body: Bytes,
}

impl StoredEvent {
    pub fn decode(&self) -> Result<Event, ReadError> {
        Event::decode_body(self.body.clone()).map_err(|_| ReadError::Inconsistent("an event does not decode"))
    }
}

/// Returns the progress of the partition. `None` if no entry was ever applied to this store.
pub fn partition(store: &impl StateRead, partition: PartitionId) -> Result<Option<PartitionRow>, ReadError> {
    row(store, &keys::partition(partition))
}

/// Decodes the row under [`super::partition_key`].
pub fn partition_row(bytes: &[u8]) -> Result<PartitionRow, ReadError> {
    PartitionRow::decode(bytes)
}

pub fn conversation(
    store: &impl StateRead,
    partition: PartitionId,
    id: ConversationId,
) -> Result<Option<ConversationRow>, ReadError> {
    row(store, &keys::conversation(partition, id))
}

/// Returns the row of a present or former member.
pub fn member(
    store: &impl StateRead,
    partition: PartitionId,
    id: ConversationId,
    account: AccountId,
) -> Result<Option<MemberRow>, ReadError> {
    row(store, &keys::member(partition, id, account))
}

/// Returns the present members after the account `after`, ascending, at most `limit`.
pub fn members(
    store: &impl StateRead,
    partition: PartitionId,
    id: ConversationId,
    after: AccountId,
    limit: usize,
) -> Result<Vec<(AccountId, MemberRow)>, ReadError> {
    member_rows(store, (partition, id), after, limit, MemberRow::is_member)
}

/// Returns a page of the accounts whose invitations the member `account` may withdraw, ascending.
pub fn invitations(
    store: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    account: AccountId,
    after: AccountId,
) -> Result<Result<Vec<AccountId>, ErrorCode>, ReadError> {
    let Some(own) = member(store, partition, id, account)? else { return Ok(Err(ErrorCode::NotFound)) };
    if !own.is_member() {
        return Ok(Err(ErrorCode::Forbidden));
    }
    let is_listed = |row: &MemberRow| row.inviter().is_some_and(|by| by == account || own.role.may_manage());
    let rows = member_rows(store, (partition, id), after, rove_protocol::limits::ACCOUNTS_PER_REQUEST, is_listed)?;
    Ok(Ok(rows.into_iter().map(|(invited, _)| invited).collect()))
}

fn member_rows(
    store: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    after: AccountId,
    limit: usize,
    is_wanted: impl Fn(&MemberRow) -> bool,
) -> Result<Vec<(AccountId, MemberRow)>, ReadError> {
    let mut found = Vec::new();
    let mut failed = None;
    let from = keys::member(partition, id, AccountId(after.0.saturating_add(1)));
    let to = keys::members_end(partition, id);
    if limit == 0 {
        return Ok(found);
    }
    store.scan(&from, &to, false, &mut |key, value| {
        let decoded = keys::account_of_member(key)
            .ok_or(ReadError::Inconsistent("a member's key is too short"))
            .and_then(|account| MemberRow::decode(value).map(|row| (account, row)));
        match decoded {
            Ok((account, row)) => {
                if is_wanted(&row) {
                    found.push((account, row));
                }
                found.len() < limit
            }
            Err(error) => {
                failed = Some(error);
                false
            }
        }
    })?;
    failed.map_or(Ok(found), Err)
}

/// Visits the conversations of this partition that the account is or was in, until `visit` returns
/// false.
pub fn memberships(
    store: &impl StateRead,
    partition: PartitionId,
    account: AccountId,
    visit: &mut dyn FnMut(ConversationId) -> bool,
) -> Result<(), ReadError> {
    let (from, to) = keys::membership_range(partition, account);
    let mut failed = None;
    store.scan(&from, &to, false, &mut |key, _| {
        if let Some(id) = keys::conversation_of(key) {
            return visit(id);
        }
        failed = Some(ReadError::Inconsistent("a membership's key is too short"));
        false
    })?;
    failed.map_or(Ok(()), Err)
}

/// Returns a page of [`memberships`]: those after `after`, ascending, at most `limit` but at least
/// one.
pub fn memberships_after(
    store: &impl StateRead,
    partition: PartitionId,
    account: AccountId,
    after: Option<ConversationId>,
    limit: usize,
) -> Result<Vec<ConversationId>, ReadError> {
    let (first, to) = keys::membership_range(partition, account);
    let from = after.map_or(first, |after| [keys::membership(partition, account, after), vec![0]].concat());
    let mut ids = Vec::new();
    store.scan(&from, &to, false, &mut |key, _| {
        ids.push(keys::conversation_of(key));
        ids.len() < limit
    })?;
    ids.into_iter().collect::<Option<_>>().ok_or(ReadError::Inconsistent("a membership's key is too short"))
}

/// Returns the key of the import that has created a conversation.
pub fn import_key(
    store: &impl StateRead,
    partition: PartitionId,
    id: ConversationId,
) -> Result<Option<[u8; 16]>, ReadError> {
    Ok(row::<super::rows::ImportRow>(store, &keys::import(partition, id))?.map(|row| row.key))
}

/// Returns the last post number of a writer in a conversation, or 0.
pub fn last_post_no(
    store: &impl StateRead,
    partition: PartitionId,
    id: ConversationId,
    writer: WriterId,
) -> Result<PostNo, ReadError> {
    let row: Option<WriterRow> = row(store, &keys::writer(partition, id, writer))?;
    Ok(row.map_or(PostNo(0), |row| row.last))
}

/// Returns the message id up to which the push notifications of each service are settled, ascending
/// by service.
pub fn push_settled(store: &impl StateRead, partition: PartitionId) -> Result<Vec<(u16, MessageId)>, ReadError> {
    let row: Option<PushRow> = row(store, &keys::push(partition))?;
    Ok(row.unwrap_or_default().settled)
}

/// Returns at most `limit` conversations after one, ascending by id.
pub(crate) fn conversations_after(
    store: &impl StateRead,
    partition: PartitionId,
    after: Option<ConversationId>,
    limit: usize,
) -> Result<Vec<(ConversationId, ConversationRow)>, ReadError> {
    let mut found = Vec::new();
    all(store, keys::conversations(partition, after), &mut |key, row| {
        found.extend(keys::conversation_of(key).map(|id| (id, row)));
        found.len() < limit
    })?;
    Ok(found)
}

/// Returns at most `limit` late calls, by bot and message, from those of `bot` and `message` on.
pub fn late_calls(
    store: &impl StateRead,
    partition: PartitionId,
    (bot, message): (AccountId, MessageId),
    limit: usize,
) -> Result<Vec<LateCall>, ReadError> {
    let mut found = Vec::new();
    all(store, keys::late_calls(partition, bot, message), &mut |_, call| {
        found.push(call);
        found.len() < limit
    })?;
    Ok(found)
}

/// Visits all blocks that this partition decides about: the blocker, then the blocked account.
pub fn blocks(
    store: &impl StateRead,
    partition: PartitionId,
    visit: &mut dyn FnMut(AccountId, AccountId),
) -> Result<(), ReadError> {
    all::<BlockRow>(store, keys::blocks(partition), &mut |key, row| {
        if row.blocked
            && let Some((blocker, blocked)) = keys::accounts_of_block(key)
        {
            visit(blocker, blocked);
        }
        true
    })
}

/// Returns what an account shows of itself.
pub fn privacy(store: &impl StateRead, partition: PartitionId, account: AccountId) -> Result<PrivacyRow, ReadError> {
    Ok(row(store, &keys::privacy(partition, account))?.unwrap_or_default())
}

/// Visits the privacy settings in this partition.
pub fn privacies(
    store: &impl StateRead,
    partition: PartitionId,
    visit: &mut dyn FnMut(AccountId, PrivacyRow),
) -> Result<(), ReadError> {
    all::<PrivacyRow>(store, keys::privacies(partition), &mut |key, row| {
        if let Some(account) = keys::account_of_member(key) {
            visit(account, row);
        }
        true
    })
}

pub fn report(
    store: &impl StateRead,
    partition: PartitionId,
    number: MessageId,
) -> Result<Option<ReportRow>, ReadError> {
    row(store, &keys::report(partition, number))
}

/// Returns the reports that follow `after` and are `wanted`, ascending by number, at most `limit`.
pub fn reports(
    store: &impl StateRead,
    partition: PartitionId,
    after: MessageId,
    wanted: &dyn Fn(&ReportRow) -> bool,
    limit: usize,
) -> Result<Vec<(MessageId, ReportRow)>, ReadError> {
    let mut found = Vec::new();
    all::<ReportRow>(store, keys::reports(partition, after), &mut |key, row| {
        if let Some(number) = key.last_chunk::<8>()
            && wanted(&row)
        {
            found.push((MessageId(u64::from_be_bytes(*number)), row));
        }
        found.len() < limit
    })?;
    Ok(found)
}

/// Decodes and visits the rows in a range of keys, until `visit` returns false.
pub(super) fn all<R: Row>(
    store: &impl StateRead,
    (from, to): (Vec<u8>, Vec<u8>),
    visit: &mut dyn FnMut(&[u8], R) -> bool,
) -> Result<(), ReadError> {
    let mut failed = None;
    store.scan(&from, &to, false, &mut |key, value| match R::decode(value) {
        Ok(row) => visit(key, row),
        Err(error) => {
            failed = Some(error);
            false
        }
    })?;
    failed.map_or(Ok(()), Err)
}

pub fn event(
    store: &impl StateRead,
    partition: PartitionId,
    id: ConversationId,
    seq: Seq,
) -> Result<Option<StoredEvent>, ReadError> {
    let Some(value) = store.get(&keys::event(partition, id, seq))? else { return Ok(None) };
    Ok(Some(StoredEvent { seq, body: EventRow::read(value)?.body() }))
}

/// Returns the events from `from` to `to`, both included, ascending, until their size exceeds
/// `max_bytes`. The first event is always included, so that a reader makes progress.
///
/// # Errors
/// [`ReadError::Inconsistent`] if a seq between two others is missing.
pub fn events(
    store: &impl StateRead,
    partition: PartitionId,
    id: ConversationId,
    from: Seq,
    to: Seq,
    max_bytes: usize,
) -> Result<Vec<StoredEvent>, ReadError> {
    let from = Seq(from.0.max(1));
    // On a thin replica, each look-up could be a request to another node.
    if to.0.saturating_sub(from.0) >= LOOKED_UP_EVENTS || store.is_thin(partition) {
        return scan_events(store, (partition, id), from, to, max_bytes);
    }
    let mut found = Vec::new();
    let mut bytes = 0;
    for seq in (from.0..=to.0).map(Seq) {
        let Some(value) = store.get(&keys::event(partition, id, seq))? else {
            // Only a scan tells a hole from the end of the log.
            return scan_events(store, (partition, id), from, to, max_bytes);
        };
        bytes += value.len();
        if bytes > max_bytes && !found.is_empty() {
            break;
        }
        found.push(StoredEvent { seq, body: EventRow::read(value)?.body() });
    }
    Ok(found)
}

fn scan_events(
    store: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    from: Seq,
    to: Seq,
    max_bytes: usize,
) -> Result<Vec<StoredEvent>, ReadError> {
    let mut found: Vec<StoredEvent> = Vec::new();
    let mut failed = None;
    let mut bytes = 0;
    let end = keys::event(partition, id, to.next());
    store.scan(&keys::event(partition, id, from), &end, false, &mut |key, value| {
        let seq = Seq(from.0 + found.len() as u64);
        if key.last_chunk::<8>() != Some(&seq.0.to_be_bytes()) {
            failed = Some(ReadError::Inconsistent("an event is missing"));
            return false;
        }
        bytes += value.len();
        if bytes > max_bytes && !found.is_empty() {
            return false;
        }
        match EventRow::read(Bytes::copy_from_slice(value)) {
            Ok(row) => found.push(StoredEvent { seq, body: row.body() }),
            Err(error) => {
                failed = Some(error);
                return false;
            }
        }
        bytes < max_bytes
    })?;
    failed.map_or(Ok(found), Err)
}

/// Returns the seq of the first event at or after the anchor, or the seq after the head if there is
/// none.
///
/// Within a conversation, seqs, message ids and times rise together. So this is a binary search:
/// about 20 reads in a log of a million events.
pub fn seq_at(
    store: &impl StateRead,
    partition: PartitionId,
    id: ConversationId,
    anchor: Anchor,
    at: u64,
) -> Result<Seq, ReadError> {
    let head = conversation(store, partition, id)?.map_or(Seq(0), |row| row.head);
    let reached = |seq: u64| -> Result<bool, ReadError> {
        let stored = event(store, partition, id, Seq(seq))?.ok_or(ReadError::Inconsistent("an event is missing"))?;
        let prefix = EventPrefix::of(&stored.body)?;
        Ok(if anchor == Anchor::Time { prefix.time_ms >= at } else { prefix.message_id.0 >= at })
    };
    match anchor {
        Anchor::Seq => return Ok(Seq(at.clamp(1, head.0 + 1))),
        Anchor::Time | Anchor::MessageId => {}
        _ => return Ok(head.next()),
    }
    let mut low = 1;
    let mut high = head.0 + 1;
    while low < high {
        let middle = low + (high - low) / 2;
        if reached(middle)? {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    Ok(Seq(low))
}

/// The first fields of an event, decoded without the rest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EventPrefix {
    pub seq: Seq,
    pub message_id: MessageId,
    /// When the event was accepted, in milliseconds of the Unix epoch.
    pub time_ms: u64,
    pub kind: EventKind,
    pub author: AccountId,
}

impl EventPrefix {
    pub fn of(body: &Bytes) -> Result<Self, ReadError> {
        let mut reader = Reader::new(body.clone());
        let mut fields = || -> Result<Self, DecodeError> {
            Ok(Self {
                seq: Wire::take(&mut reader)?,
                message_id: Wire::take(&mut reader)?,
                time_ms: Wire::take(&mut reader)?,
                kind: Wire::take(&mut reader)?,
                author: Wire::take(&mut reader)?,
            })
        };
        fields().map_err(|_| ReadError::Inconsistent("an event does not decode"))
    }
}

/// Returns the seqs that a member may see in a log that ends at `head`: the first and last seq of
/// each range, ascending, without overlap.
///
/// All other seqs up to `head` are unavailable to the member. The events that added and removed the
/// member are visible, and so is the history that a group has shared with it. Events that are
/// hidden from the member are not.
#[must_use]
pub fn visible(member: &MemberRow, head: Seq) -> Vec<(Seq, Seq)> {
    let mut parts = member.shared();
    parts.extend(member.earlier.iter().copied().chain([(member.joined, member.left.unwrap_or(head))]));
    parts.sort_unstable();
    let mut ranges: Vec<(Seq, Seq)> = Vec::with_capacity(parts.len());
    for (first, last) in parts {
        let last = last.min(head);
        if first > last {
            continue;
        }
        match ranges.last_mut() {
            // Stays and shared history can touch or overlap.
            Some(before) if first.0 <= before.1.0 + 1 => before.1 = before.1.max(last),
            _ => ranges.push((first, last)),
        }
    }
    member.hidden.iter().fold(ranges, |ranges, hidden| without(&ranges, *hidden))
}

/// Removes the seqs of `hidden` from the ranges.
fn without(ranges: &[(Seq, Seq)], hidden: (Seq, Seq)) -> Vec<(Seq, Seq)> {
    let mut left = Vec::with_capacity(ranges.len() + 1);
    for (first, last) in ranges.iter().copied() {
        let before = (first, last.min(Seq(hidden.0.0.saturating_sub(1))));
        let after = (first.max(Seq(hidden.1.0.saturating_add(1))), last);
        left.extend([before, after].into_iter().filter(|(first, last)| first <= last));
    }
    left
}

pub(crate) fn row<R: Row>(store: &impl StateRead, key: &[u8]) -> Result<Option<R>, ReadError> {
    store.get(key)?.map(|value| R::decode(&value)).transpose()
}
