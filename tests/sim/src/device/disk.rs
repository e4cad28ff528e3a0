//! The store of a device, with all its conversations and its keys.

use std::collections::BTreeMap;

use bytes::Bytes;
use rove_client_core::client::{Query, Rows as Read};
use rove_client_core::messages::timeline::{LocalId, UnavailableRange};
use rove_client_core::outbox;
use rove_client_core::storage::store::{AccountRow, Change, ConversationRow, Expiring, Loaded, OutboxRow};
use rove_core::command::Actor;
use rove_protocol::ids::{ConversationId, MessageId, PartitionId, PostNo, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Event};

const END: Seq = Seq(u64::MAX);

/// The content of a store.
#[derive(Debug, Clone, Default)]
pub(crate) struct Rows {
    pub(crate) account: AccountRow,
    pub(crate) writer: WriterId,
    last_local: u64,
    decisions: Bytes,
    pub(crate) conversations: BTreeMap<ConversationId, ConversationRow>,
    /// Each event with the seq that it refers to.
    pub(crate) events: BTreeMap<(ConversationId, Seq), (Seq, Bytes)>,
    unavailable: BTreeMap<(ConversationId, Seq), UnavailableRange>,
    expiring: Expiring,
    pub(crate) outbox: BTreeMap<LocalId, OutboxRow>,
    numbers: BTreeMap<(ConversationId, WriterId), PostNo>,
    pub(crate) inbox: BTreeMap<PartitionId, MessageId>,
    pub(crate) keys: BTreeMap<Bytes, Bytes>,
}

impl Rows {
    fn apply(&mut self, change: &Change) {
        match *change {
            Change::Account(ref row) => self.account = (**row).clone(),
            Change::Decisions(ref record) => self.decisions = record.clone(),
            Change::Writer(writer) => self.writer = writer,
            Change::Conversation(ref row) => _ = self.conversations.insert(row.id, (**row).clone()),
            Change::Event { conversation, seq, refers_to, ref encoded } => {
                self.events.insert((conversation, seq), (refers_to, encoded.clone()));
            }
            Change::Unavailable { conversation, range } => {
                self.unavailable.insert((conversation, range.from), range);
            }
            Change::Erase { conversation, ref erasure } => {
                for (_, (_, event)) in self.events.range_mut((conversation, Seq(0))..=(conversation, END)) {
                    if let Some(erased) = erasure.apply_to_row(event) {
                        *event = erased;
                    }
                }
            }
            Change::Expires { conversation, seq, at_ms } => _ = self.expiring.insert((at_ms, conversation, seq)),
            Change::Expired { conversation, seq } => {
                self.expiring.retain(|(_, of, at)| (*of, *at) != (conversation, seq));
            }
            Change::Forget(id) => self.remove(id, Seq(0), END),
            Change::Remove { conversation, from, to } => self.remove(conversation, from, to),
            Change::Keys { ref rows, .. } => {
                for (key, value) in rows {
                    match value {
                        Some(value) => _ = self.keys.insert(key.clone(), value.clone()),
                        None => _ = self.keys.remove(key),
                    }
                }
            }
            Change::Outbox { conversation, ref change } => self.change_outbox(conversation, change),
            Change::Inbox(partition, id) => _ = self.inbox.insert(partition, id),
            Change::Name(_) | Change::ForgetNames | Change::Nodes(_) | Change::NetworksWithoutUdp(_) => {}
        }
    }

    fn remove(&mut self, id: ConversationId, from: Seq, to: Seq) {
        let stays = |of: ConversationId, seq: Seq| of != id || seq < from || seq > to;
        self.events.retain(|(of, seq), _| stays(*of, *seq));
        self.unavailable.retain(|(of, seq), _| stays(*of, *seq));
        self.expiring.retain(|(_, of, seq)| stays(*of, *seq));
    }

    fn change_outbox(&mut self, conversation: ConversationId, change: &outbox::Change) {
        match change {
            outbox::Change::Put(item) => {
                self.last_local = self.last_local.max(item.local.0);
                if let Some(number) = item.number {
                    let last = self.numbers.entry((conversation, item.writer)).or_default();
                    *last = number.max(*last);
                }
                self.outbox.insert(item.local, OutboxRow { conversation, item: item.clone(), refused: None });
            }
            outbox::Change::Refused(local, code) => {
                if let Some(row) = self.outbox.get_mut(local) {
                    row.refused = Some(*code);
                }
            }
            outbox::Change::Cancel(local) | outbox::Change::Remove(local) => _ = self.outbox.remove(local),
        }
    }

    pub(crate) fn event(&self, id: ConversationId, seq: Seq) -> Option<Event> {
        Event::decode_body(self.events.get(&(id, seq))?.1.clone()).ok()
    }

    pub(crate) fn cursor(&self, id: ConversationId) -> Seq {
        self.conversations.get(&id).map_or(Seq(0), |row| row.held.cursor)
    }

    pub(crate) fn read(&self, id: ConversationId, query: Query) -> Read {
        let from = |first| self.events.range((id, first)..=(id, END)).map(|((_, seq), (to, event))| (*seq, *to, event));
        let row = |(seq, _, event): (Seq, Seq, &Bytes)| (seq, event.clone());
        Read::Events(match query {
            Query::After(after, limit) => from(after.next()).take(limit).map(row).collect(),
            Query::Before(before, limit) => {
                let mut rows: Vec<_> =
                    from(Seq(0)).rev().filter(|(seq, ..)| *seq < before).take(limit).map(row).collect();
                rows.reverse();
                rows
            }
            Query::Referring(first, last) => {
                from(first).filter(|(_, to, _)| *to > Seq(0) && (first..=last).contains(to)).map(row).collect()
            }
            Query::Unavailable(first, last) => {
                let ranges = self.unavailable.range((id, first)..=(id, END)).map(|(_, range)| *range);
                return Read::Unavailable(ranges.filter(|range| range.from <= last).collect());
            }
        })
    }

    pub(crate) fn key_rows(&self) -> Vec<(Bytes, Bytes)> {
        self.keys.iter().map(|(key, value)| (key.clone(), value.clone())).collect()
    }

    pub(crate) fn load(&self) -> Loaded {
        let unread = |row: &ConversationRow| {
            let (mut unread, until) = row.counted();
            for event in (until.0 + 1..=row.held.cursor.0).filter_map(|seq| self.event(row.id, Seq(seq))) {
                unread.newer(&event, self.account.account);
            }
            (row.id, unread)
        };
        Loaded {
            account: Some(self.account.clone()),
            writer: self.writer,
            conversations: self.conversations.values().cloned().collect(),
            unread: self.conversations.values().map(unread).collect(),
            outbox: self.outbox.values().cloned().collect(),
            numbers: self.numbers.iter().map(|((id, writer), last)| (*id, *writer, *last)).collect(),
            inbox: self.inbox.iter().map(|(partition, id)| (*partition, *id)).collect(),
            last_local: self.last_local,
            decisions: self.decisions.clone(),
            expiring: self.expiring.clone(),
            keys: self.key_rows(),
            ..Loaded::default()
        }
    }
}

#[derive(Debug)]
pub(crate) struct Disk {
    pub(crate) written: Rows,
    /// The content that remains after a power failure.
    synced: Rows,
    /// The changes that `synced` lacks.
    unsynced: Vec<Change>,
}

impl Disk {
    pub(crate) fn new(actor: Actor, writer: WriterId) -> Self {
        let account = AccountRow {
            account: actor.account,
            device: actor.device,
            secret: vec![0; limits::SECRET].into(),
            refresh_token: "refresh".to_owned(),
            ..AccountRow::default()
        };
        let rows = Rows { account, writer, ..Rows::default() };
        Self { written: rows.clone(), synced: rows, unsynced: Vec::new() }
    }

    /// Writes a transaction, and syncs if one of its changes must be durable.
    pub(crate) fn write(&mut self, changes: &[Change]) {
        for change in changes {
            self.apply(change);
        }
        if changes.iter().any(Change::is_durable) {
            self.sync();
        }
    }

    /// Writes one change of a transaction.
    pub(crate) fn apply(&mut self, change: &Change) {
        self.written.apply(change);
        self.unsynced.push(change.clone());
    }

    /// Makes all writes durable, as the operating system does after some seconds.
    pub(crate) fn sync(&mut self) {
        for change in self.unsynced.drain(..) {
            self.synced.apply(&change);
        }
    }

    /// Returns whether the number of a post survives a power failure.
    pub(crate) fn has_synced(&self, id: ConversationId, writer: WriterId, number: PostNo) -> bool {
        self.synced.numbers.get(&(id, writer)).is_some_and(|last| number <= *last)
    }

    /// Loses the writes that are not durable.
    pub(crate) fn power_failure(&mut self) {
        self.written = self.synced.clone();
        self.unsynced.clear();
    }

    pub(crate) fn replace(&mut self, rows: Rows) {
        (self.written, self.synced, self.unsynced) = (rows.clone(), rows, Vec::new());
    }
}
