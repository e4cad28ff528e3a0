//! The disk of a simulated client: the data that is written, and the part that is synced.

use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

use bytes::Bytes;
use rove_client_core::client::{Query, Rows as Read};
use rove_client_core::outbox::{self, Item};
use rove_client_core::store::{AccountRow, Change, ConversationRow, Loaded, OutboxRow};
use rove_client_core::timeline::{LocalId, UnavailableRange};
use rove_client_core::unread::Unread;
use rove_protocol::ids::{AccountId, ConversationId, MessageId, PartitionId, PostNo, Seq, WriterId};
use rove_protocol::message::{Body as _, Event};
use rove_protocol::registry::ErrorCode;

use crate::bugs::Bug;
use crate::rng::Rng;

/// The number of copies that a disk keeps: the newest ones, some of which may be of a state that an
/// earlier restore has abandoned.
const COPIES: usize = 4;

/// The rows of a store whose user posts in one conversation. The logs are in [`Disk`].
#[derive(Debug, Clone)]
struct Rows {
    writer: WriterId,
    last_local: u64,
    conversations: BTreeMap<ConversationId, Rc<ConversationRow>>,
    outbox: BTreeMap<LocalId, (Item, Option<ErrorCode>)>,
    numbers: BTreeMap<WriterId, PostNo>,
    inbox: BTreeMap<PartitionId, MessageId>,
}

impl Rows {
    /// Applies a change. Returns the post that it removes, unless that was cancelled or rejected.
    fn apply(&mut self, change: &Change) -> Option<Item> {
        match change {
            Change::Writer(writer) => self.writer = *writer,
            Change::Conversation(row) => _ = self.conversations.insert(row.id, Rc::new((**row).clone())),
            Change::Inbox(partition, id) => _ = self.inbox.insert(*partition, *id),
            Change::Outbox { change: outbox::Change::Put(item), .. } => {
                self.last_local = self.last_local.max(item.local.0);
                if let Some(number) = item.number {
                    let last = self.numbers.entry(item.writer).or_default();
                    *last = number.max(*last);
                }
                self.outbox.insert(item.local, (item.clone(), None));
            }
            Change::Outbox { change: outbox::Change::Refused(local, code), .. } => {
                if let Some(row) = self.outbox.get_mut(local) {
                    row.1 = Some(*code);
                }
            }
            Change::Outbox { change: outbox::Change::Cancel(local), .. } => _ = self.outbox.remove(local),
            Change::Outbox { change: outbox::Change::Remove(local), .. } => {
                let removed = self.outbox.remove(local);
                return removed.filter(|(item, code)| item.void.is_none() && code.is_none()).map(|(item, _)| item);
            }
            Change::Account(_)
            | Change::Event { .. }
            | Change::Unavailable { .. }
            | Change::Erase { .. }
            | Change::EraseAuthor { .. }
            | Change::Expires { .. }
            | Change::Expired { .. }
            | Change::Forget(_)
            | Change::Remove { .. }
            | Change::Keys { .. }
            | Change::Name(_)
            | Change::ForgetNames
            | Change::Nodes(_)
            | Change::NetworksWithoutUdp(_) => {}
        }
        None
    }
}

#[derive(Debug)]
pub(super) struct Disk {
    /// The open conversation.
    conversation: ConversationId,
    written: Rows,
    /// The data that remains after a power failure.
    synced: Rows,
    copies: VecDeque<Rows>,
    /// The events with the seqs that they refer to. All states of the disk share the log, because
    /// it only grows: each has it up to its cursor.
    events: BTreeMap<Seq, (Seq, Bytes)>,
    unavailable: BTreeMap<Seq, UnavailableRange>,
    /// The events of the other conversations, shared in the same way.
    side_events: BTreeMap<(ConversationId, Seq), Bytes>,
}

impl Disk {
    pub(super) fn new(writer: WriterId, conversation: ConversationId) -> Self {
        let rows = Rows {
            writer,
            last_local: 0,
            conversations: BTreeMap::new(),
            outbox: BTreeMap::new(),
            numbers: BTreeMap::new(),
            inbox: BTreeMap::new(),
        };
        Self {
            conversation,
            written: rows.clone(),
            synced: rows,
            copies: VecDeque::new(),
            events: BTreeMap::new(),
            unavailable: BTreeMap::new(),
            side_events: BTreeMap::new(),
        }
    }

    /// Writes a transaction, and syncs if one of its changes must be durable. Returns the posts
    /// that left the store and were neither cancelled nor rejected.
    pub(super) fn write(&mut self, changes: &[Change]) -> Vec<Item> {
        for change in changes {
            match change {
                Change::Event { conversation, seq, encoded, .. } if *conversation != self.conversation => {
                    self.side_events.insert((*conversation, *seq), encoded.clone());
                }
                Change::Event { seq, refers_to, encoded, .. } => {
                    self.events.insert(*seq, (*refers_to, encoded.clone()));
                }
                Change::Unavailable { range, .. } => _ = self.unavailable.insert(range.from, *range),
                _ => {}
            }
        }
        let posted = changes.iter().filter_map(|change| self.written.apply(change)).collect();
        if changes.iter().any(Change::is_durable) {
            self.synced = self.written.clone();
        }
        posted
    }

    pub(super) fn read(&self, query: Query, bug: Option<Bug>) -> Read {
        let cursor = self.cursor();
        let from = |first: Seq| self.events.range(first..).take_while(|(seq, _)| **seq <= cursor);
        let row = |(seq, (_, encoded)): (&Seq, &(Seq, Bytes))| (*seq, encoded.clone());
        Read::Events(match query {
            Query::After(after, limit) => {
                let skipped = usize::from(bug == Some(Bug::ReadSkipsEvent) && limit > 1);
                from(after.next()).skip(skipped).take(limit).map(row).collect()
            }
            Query::Before(before, limit) => {
                let mut rows: Vec<_> =
                    self.events.range(..before.min(cursor.next())).rev().take(limit).map(row).collect();
                rows.reverse();
                rows
            }
            Query::Referring(first, last) => {
                from(first).filter(|(_, (to, _))| *to > Seq(0) && (first..=last).contains(to)).map(row).collect()
            }
            Query::Unavailable(first, last) => {
                let ranges = self.unavailable.range(first..).map(|(_, range)| *range);
                return Read::Unavailable(ranges.take_while(|range| range.from <= last.min(cursor)).collect());
            }
        })
    }

    /// Loses all data that is not synced.
    pub(super) fn power_failure(&mut self) {
        self.written = self.synced.clone();
    }

    /// Makes a copy of the store, as a backup does.
    pub(super) fn copy(&mut self) {
        if self.copies.len() == COPIES {
            self.copies.pop_front();
        }
        self.copies.push_back(self.written.clone());
    }

    /// Replaces the store with a random copy. Returns false if there is none.
    ///
    /// The client library recognises most copies when it opens them, and creates a writer then. So
    /// the copy gets `new_writer` if there is one. Otherwise it looks like the last store.
    pub(super) fn restore(&mut self, new_writer: Option<WriterId>, bug: Option<Bug>, rng: &mut Rng) -> bool {
        let at = usize::try_from(rng.below(self.copies.len() as u64)).unwrap_or(0);
        let Some(mut rows) = self.copies.get(at).cloned() else { return false };
        if bug == Some(Bug::TornCopy) {
            rows.conversations.clone_from(&self.written.conversations);
        }
        rows.writer = new_writer.unwrap_or(rows.writer);
        (self.written, self.synced) = (rows.clone(), rows);
        true
    }

    /// Returns the posts in the outbox.
    pub(super) fn queued(&self) -> impl Iterator<Item = &Item> {
        self.written.outbox.values().map(|(item, _)| item)
    }

    /// Returns whether the number of a post survives a power failure.
    pub(super) fn has_synced(&self, writer: WriterId, number: PostNo) -> bool {
        self.synced.numbers.get(&writer).is_some_and(|last| number <= *last)
    }

    pub(super) fn cursor(&self) -> Seq {
        self.written.conversations.get(&self.conversation).map_or(Seq(0), |row| row.held.cursor)
    }

    /// Returns the unread messages among the stored events of a conversation.
    fn unread(&self, row: &ConversationRow, me: AccountId) -> Unread {
        let stored = |seq| match self.events.get(&seq) {
            Some((_, encoded)) if row.id == self.conversation => Some(encoded),
            _ => self.side_events.get(&(row.id, seq)),
        };
        let mut unread = Unread::default();
        for encoded in (row.read.0 + 1..=row.held.cursor.0).map(Seq).filter_map(stored) {
            if let Ok(event) = Event::decode_body(encoded.clone()) {
                unread.newer(&event, me);
            }
        }
        unread
    }

    pub(super) fn load(&self, account: AccountRow) -> Loaded {
        let (rows, conversation) = (self.written.clone(), self.conversation);
        let unread = rows.conversations.values().map(|row| (row.id, self.unread(row, account.account))).collect();
        Loaded {
            account: Some(account),
            writer: rows.writer,
            outbox: rows
                .outbox
                .into_values()
                .map(|(item, refused)| OutboxRow { conversation, item, refused })
                .collect(),
            numbers: rows.numbers.into_iter().map(|(writer, last)| (conversation, writer, last)).collect(),
            inbox: rows.inbox.into_iter().collect(),
            conversations: rows.conversations.into_values().map(Rc::unwrap_or_clone).collect(),
            unread,
            last_local: rows.last_local,
            ..Loaded::default()
        }
    }
}
