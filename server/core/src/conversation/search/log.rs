//! Reads the part of one conversation that an account may see, backwards and in chunks.

use std::collections::BTreeMap;

use bytes::Bytes;
use rove_protocol::ids::{ConversationId, MessageId, PartitionId, Seq};
use rove_protocol::message::{Event, Search};
use rove_protocol::registry::{ContentType, ConversationKind, EventKind, Standing};

use super::raw::RawEvent;
use super::sieve::Sieve;
use super::{Position, SEEK, Searcher, Work};
use crate::conversation::read::{self, StoredEvent};
use crate::conversation::rows::{EditedRow, Row as _};
use crate::conversation::{MemberRow, ReadError, View, keys};
use crate::store::StateRead;

/// The longest chunk. Its seeks are then a small part of its cost, and it holds at most 32 MB.
const LONGEST_CHUNK: u64 = 1_024;

pub(super) struct Log {
    partition: PartitionId,
    id: ConversationId,
    is_group: bool,
    member: MemberRow,
    /// The first and last seq of the visible ranges that are not read yet, ascending.
    unread: Vec<(Seq, Seq)>,
    /// All unread events of the search are before this position.
    pub(super) bound: Position,
    /// False while `unread` may have many events after `bound`.
    is_placed: bool,
    /// The length of the next chunk, and of the last one.
    chunk: u64,
    last_chunk: u64,
    /// The number of visible events.
    pub(super) total: u64,
    unindexed: Unindexed,
}

/// The edits and deletions of the first apply version. They have no index, and erased no text.
#[derive(Default)]
struct Unindexed {
    /// The log is read from this seq on.
    from: Option<Seq>,
    /// The last visible edit of each message, or `None` if the message is deleted.
    changes: BTreeMap<Seq, Option<Seq>>,
}

fn count(ranges: &[(Seq, Seq)]) -> u64 {
    ranges.iter().map(|(first, last)| last.0 - first.0 + 1).sum()
}

impl Log {
    /// Returns `None` if the search does not cover any event of the conversation.
    pub(super) fn open(
        store: &impl StateRead,
        searcher: Searcher<'_>,
        id: ConversationId,
        request: &Search,
        chunk: u64,
    ) -> Result<Option<Self>, ReadError> {
        let partition = searcher.shards.of_conversation(id);
        let Some(view) = View::read(store, partition, id, searcher.account)? else { return Ok(None) };
        let standing = view.standing(searcher.account);
        let is_unwanted = standing.is_some_and(|it| [Standing::Declined, Standing::Blocked].contains(&it.standing));
        let unread = read::visible(&view.member, view.end());
        if is_unwanted && request.conversation.is_none() {
            return Ok(None);
        }
        let Some(&(_, last)) = unread.last() else {
            return Ok(None);
        };
        // The response can contain the bound, so it must not come from an event that is hidden.
        let start = (request.before_ms, request.before_id);
        let after_head = (view.row.last_event_time_ms, MessageId(view.row.last_message_id.0 + 1));
        let sees_head = view.member.is_member() && last == view.row.head;
        let bound = if sees_head { after_head.min(start) } else { start };
        Ok((bound.0 >= request.from_ms).then(|| Self {
            partition,
            id,
            is_group: view.row.kind != ConversationKind::Direct,
            member: view.member,
            total: count(&unread),
            unread,
            bound,
            is_placed: sees_head && after_head <= start,
            chunk: chunk.max(1),
            last_chunk: 0,
            unindexed: Unindexed::default(),
        }))
    }

    pub(super) fn has_more(&self) -> bool {
        !self.unread.is_empty()
    }

    /// Estimates the visible events before `next`. Half of a chunk that reaches beyond it counts.
    pub(super) fn left(&self, next: Position) -> u64 {
        count(&self.unread) + if self.bound < next { self.last_chunk.div_ceil(2) } else { 0 }
    }

    /// Reads the next chunk, and gives its messages to the sieve.
    pub(super) fn read_chunk(&mut self, store: &impl StateRead, sieve: &mut Sieve<'_>) -> Result<Work, ReadError> {
        let mut work = Work { setup: self.locate(store)?, scan: 2 * SEEK };
        let Some((oldest, last)) = self.unread.pop() else { return Ok(work) };
        let first = Seq(last.0.saturating_sub(self.chunk - 1)).max(oldest);
        self.unread.extend((first > oldest).then(|| (oldest, Seq(first.0 - 1))));
        (self.last_chunk, self.chunk) = (last.0 - first.0 + 1, (self.chunk * 2).min(LONGEST_CHUNK));

        let edits = self.edits(store, first, last)?;
        let mut candidates = Vec::new();
        let mut bound = self.bound;
        let mut has_unindexed = false;
        self.visit(store, first, last.next(), &mut |event| {
            bound = bound.min(event.position);
            work.scan += sieve.cost(event);
            let may_be_changed = event.is_first_version || edits.contains_key(&event.seq);
            if sieve.admits(event) && (may_be_changed || sieve.may_match(event)) {
                has_unindexed |= event.is_first_version;
                let stored = StoredEvent { seq: event.seq, body: Bytes::copy_from_slice(event.encoded) };
                candidates.push((event.position, stored));
            }
            true
        })?;
        self.bound = bound;
        if bound.0 < sieve.oldest_ms() {
            self.unread.clear();
        }
        if has_unindexed {
            work.setup += self.read_unindexed(store, first)?;
        }
        for (position, stored) in candidates.into_iter().rev() {
            if sieve.is_full_before(position) {
                break;
            }
            let old = self.unindexed.changes.get(&stored.seq).copied();
            if old == Some(None) {
                continue;
            }
            let edit = edits.get(&stored.seq).copied().or(old.flatten());
            let edit = edit.map(|seq| self.event(store, seq)).transpose()?;
            work.scan += if edit.is_some() { SEEK } else { 1 };
            sieve.offer(store, (self.id, self.is_group), stored.decode()?, edit)?;
        }
        Ok(work)
    }

    /// Skips the events after the bound with a binary search, up to one chunk. Returns the cost.
    fn locate(&mut self, store: &impl StateRead) -> Result<u64, ReadError> {
        if self.is_placed {
            return Ok(0);
        }
        let Some(&(first, _)) = self.unread.first() else { return Ok(0) };
        let Some(&(_, last)) = self.unread.last() else { return Ok(0) };
        self.is_placed = true;
        let mut low = first.0;
        let mut high = last.0 + 1;
        let mut cost = 0;
        while high - low > self.chunk {
            let middle = low + (high - low) / 2;
            let mut is_before = false;
            self.visit(store, Seq(middle), Seq(middle + 1), &mut |event| {
                is_before = event.position < self.bound;
                false
            })?;
            *(if is_before { &mut low } else { &mut high }) = middle;
            cost += SEEK;
        }
        self.unread.retain_mut(|(first, last)| {
            *last = Seq(last.0.min(high - 1));
            first <= last
        });
        Ok(cost)
    }

    /// Returns the last edit of each message in `first..=last`, if the account may see that edit.
    fn edits(&self, store: &impl StateRead, first: Seq, last: Seq) -> Result<BTreeMap<Seq, Seq>, ReadError> {
        let [from, to] = [first, last.next()].map(|seq| keys::edited(self.partition, self.id, seq));
        let mut edits = BTreeMap::new();
        let mut result = Ok(());
        store.scan(&from, &to, false, &mut |key, value| {
            result = EditedRow::decode(value).map(|EditedRow { last }| {
                if self.member.may_see(last) {
                    edits.extend(keys::seq_of(key).map(|message| (message, last)));
                }
            });
            result.is_ok()
        })?;
        result.map(|()| edits)
    }

    /// Reads the events of the first apply version from `first` on. Returns the cost.
    fn read_unindexed(&mut self, store: &impl StateRead, first: Seq) -> Result<u64, ReadError> {
        let end = self.unindexed.from.replace(first).unwrap_or(Seq(u64::MAX));
        let mut changes = std::mem::take(&mut self.unindexed.changes);
        let mut cost = SEEK;
        self.visit(store, first, end, &mut |event| {
            cost += 1;
            if event.kind == EventKind::Deletion {
                changes.insert(event.refers_to, None);
            } else if event.kind == EventKind::Edit && event.is_first_version && self.member.may_see(event.seq) {
                let last = changes.entry(event.refers_to).or_insert(Some(event.seq));
                *last = last.map(|last| last.max(event.seq));
            }
            // An erasure writes an old event in the new format.
            event.is_first_version || event.content_type == ContentType::Erased
        })?;
        self.unindexed.changes = changes;
        Ok(cost)
    }

    fn event(&self, store: &impl StateRead, seq: Seq) -> Result<Event, ReadError> {
        let mut found = None;
        self.visit(store, seq, seq.next(), &mut |event| {
            found = Some(StoredEvent { seq, body: Bytes::copy_from_slice(event.encoded) });
            false
        })?;
        found.ok_or(ReadError::Inconsistent("an event is missing"))?.decode()
    }

    /// Visits the events in `from..to` until `visit` returns false. The order is ascending, because
    /// a store reads much faster in this direction.
    fn visit(
        &self,
        store: &impl StateRead,
        from: Seq,
        to: Seq,
        visit: &mut impl FnMut(&RawEvent<'_>) -> bool,
    ) -> Result<(), ReadError> {
        let [from, to] = [from, to].map(|seq| keys::event(self.partition, self.id, seq));
        let mut failed = None;
        store.scan(&from, &to, false, &mut |_, row| match RawEvent::of(row) {
            Ok(event) => visit(&event),
            Err(error) => {
                failed = Some(error);
                false
            }
        })?;
        failed.map_or(Ok(()), Err)
    }
}
