//! The store of a device, with all its conversations and its keys.

use bytes::Bytes;
use rove_client_core::client::{Query, Rows as Read};
use rove_client_core::messages::timeline::LocalId;
use rove_client_core::storage::key::{Key, Keys};
use rove_client_core::storage::memory::MemoryStore;
use rove_client_core::storage::store::{AccountRow, Change, ConversationRow, Loaded, OutboxRow};
use rove_core::command::Actor;
use rove_protocol::ids::{ConversationId, PostNo, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Event};

/// Unwraps a result of the core's store in memory.
#[allow(clippy::expect_used, reason = "a row that the core has written and cannot read is a bug of the run")]
fn decoded<T>(result: Result<T, rove_client_core::error::Error>) -> T {
    result.expect("the core reads its own rows")
}

/// The content of a store.
#[derive(Debug, Clone, Default)]
pub(crate) struct Rows(MemoryStore);

impl Rows {
    pub(crate) fn apply(&mut self, change: &Change) {
        decoded(self.0.write(change));
    }

    /// Loads the rows of some ranges.
    fn part(&self, ranges: impl IntoIterator<Item = Keys>) -> Loaded {
        let rows = ranges.into_iter().flat_map(|keys| self.0.0.range(keys));
        let mut loaded = Loaded::default();
        decoded(loaded.add(rows.map(|(key, value)| (key.clone(), value.clone())).collect()));
        loaded
    }

    pub(crate) fn account(&self) -> AccountRow {
        self.part([Key::Account.alone()]).account.unwrap_or_default()
    }

    pub(crate) fn conversation(&self, id: ConversationId) -> Option<ConversationRow> {
        self.part([Key::Conversation(id).alone()]).conversations.pop()
    }

    pub(crate) fn conversation_ids(&self) -> Vec<ConversationId> {
        let rows = self.0.0.range(Key::Conversation(ConversationId([0; 16]))..);
        rows.map_while(|(key, _)| if let Key::Conversation(id) = key { Some(*id) } else { None }).collect()
    }

    pub(crate) fn outbox(&self) -> Vec<OutboxRow> {
        self.part([Key::Outbox(LocalId(0))..=Key::Refused(LocalId(u64::MAX))]).outbox
    }

    pub(crate) fn post(&self, local: LocalId) -> Option<OutboxRow> {
        self.part([Key::Outbox(local).alone(), Key::Refused(local).alone()]).outbox.pop()
    }

    pub(crate) fn restored_ms(&self) -> u64 {
        self.part([Key::Fact(0)..=Key::Fact(u8::MAX)]).restored_ms
    }

    pub(crate) fn event(&self, id: ConversationId, seq: Seq) -> Option<Event> {
        Event::decode_body(self.0.0.get(&Key::Event(id, seq))?.clone()).ok()
    }

    pub(crate) fn cursor(&self, id: ConversationId) -> Seq {
        self.conversation(id).map_or(Seq(0), |row| row.held.cursor)
    }

    pub(crate) fn read(&self, id: ConversationId, query: Query) -> Read {
        decoded(self.0.read(id, query))
    }

    pub(crate) fn key_rows(&self) -> Vec<(Bytes, Bytes)> {
        self.part([Key::Encryption(Bytes::new())..=Key::Fact(0)]).keys
    }

    /// Returns the events, the last events of the conversations, and the rows of the keys.
    pub(crate) fn posted(&self) -> impl Iterator<Item = Bytes> {
        self.0.0.iter().filter_map(|(key, value)| match key {
            Key::Event(..) | Key::Reference(..) | Key::Encryption(_) => Some(value.clone()),
            Key::Conversation(id) => self.conversation(*id).map(|row| row.last_event),
            _ => None,
        })
    }

    /// Takes the conversations and the events from another store, as a copy without a lock would.
    pub(crate) fn tear(&mut self, other: &Self) {
        let is_torn = |key: &Key| matches!(key, Key::Conversation(_) | Key::Event(..) | Key::Reference(..));
        self.0.0.retain(|key, _| !is_torn(key));
        self.0.0.extend(other.0.0.clone().into_iter().filter(|(key, _)| is_torn(key)));
    }

    /// Leaves out the nodes and the names: the world chooses the first node, and each start asks
    /// for the names.
    pub(crate) fn load(&self) -> Loaded {
        Loaded { nodes: Vec::new(), names: Vec::new(), ..decoded(self.0.load()) }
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
        let mut rows = Rows::default();
        rows.apply(&Change::Account(Box::new(account)));
        rows.apply(&Change::Writer(writer));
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
        let mut from_number =
            self.synced.0.0.range(Key::LastNumber(id, writer, number)..=Key::LastNumber(id, writer, PostNo(u64::MAX)));
        from_number.next().is_some()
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
