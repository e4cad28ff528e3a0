//! The state machine of one partition.

mod dispatch;

use crate::apply_version::{WITH_MESSAGE_COUNTS, WITH_THREADS};
use std::collections::BTreeMap;

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, MessageId, PartitionId, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::Event;
use rove_protocol::registry::ErrorCode;
use xxhash_rust::xxh3::Xxh3;

use super::encryption::rosters::Rosters;
use super::keys::{self, GateSubject};
use super::rows::event::EventRow;
use super::rows::event_table::EventPointerRow;
use super::rows::{GateRow, Row};
use super::state::cache::Cache;
use super::state::gates::Gates;
use super::{ApplyError, ConversationRow, PartitionRow, ReadError, read};
use crate::apply_version::{self, ApplyVersions};
use crate::command::{Actor, BatchRef, ConversationCommand, ConversationOutcome, Effect, Gate, PostCheck};
use crate::store::{StateRead, WriteBatch};

/// The latest time of an entry: 41 bits of milliseconds (September 2039). Later times are cut to
/// it, so that message ids stay positive in an `i64` even if a leader's clock is wrong.
const LAST_TIME_MS: u64 = (1 << 41) - 1;

/// The largest body of an `Event` frame: the frame limit minus one byte for the type.
const EVENT_BODY: usize = limits::FRAME - 1;

/// Applies the log of one partition.
///
/// For each round of its writer (see [`node`](crate::node)):
///
/// 1. Apply entries in order with [`PartitionMachine::apply`].
/// 2. Write the batch from [`PartitionMachine::take_batch`]. This must happen before the next entry
///    is applied, because the machine does not keep all rows of the batch.
/// 3. Publish the effects.
///
/// After an error the machine rejects further entries and returns empty batches, so that a partly
/// applied entry is never written.
#[derive(Debug)]
pub struct PartitionMachine {
    versions: ApplyVersions,
    row: PartitionRow,
    changed: bool,
    failed: bool,
    rows: Rows,
}

#[derive(Debug)]
pub(super) struct Rows {
    pub(super) partition: PartitionId,
    pub(super) conversations: Cache<ConversationId>,
    pub(super) members: Cache<(ConversationId, AccountId)>,
    pub(super) writers: Cache<(ConversationId, WriterId)>,
    pub(super) event_tables: Cache<AccountId>,
    pub(super) gates: Gates,
    pub(super) rosters: Rosters,
    /// Rows of this round without a cache, such as events and memberships. An empty value deletes
    /// the row.
    pub(super) appended: BTreeMap<Bytes, Bytes>,
}

impl PartitionMachine {
    /// Loads the machine of `partition` from `store`. With an empty store, it starts at entry 0.
    ///
    /// # Errors
    /// [`ApplyError::ApplyVersion`] if this binary does not support the apply version of the state.
    pub fn load(store: &impl StateRead, partition: PartitionId) -> Result<Self, ApplyError> {
        Self::load_with(store, partition, ApplyVersions::THIS)
    }

    /// Like [`PartitionMachine::load`], for a binary that supports `versions`.
    pub fn load_with(
        store: &impl StateRead,
        partition: PartitionId,
        versions: ApplyVersions,
    ) -> Result<Self, ApplyError> {
        let row = read::partition(store, partition)?
            .unwrap_or_else(|| PartitionRow { apply_version: apply_version::FIRST, ..PartitionRow::default() });
        versions.check(row.apply_version)?;
        let rows = Rows {
            partition,
            conversations: Cache::default(),
            members: Cache::default(),
            writers: Cache::default(),
            event_tables: Cache::default(),
            gates: Gates::default(),
            rosters: Rosters::default(),
            appended: BTreeMap::new(),
        };
        Ok(Self { versions, row, changed: false, failed: false, rows })
    }

    /// Lets the caches keep `scale` times as many rows. Each step takes about 16 MB if they are
    /// full. The results of entries do not depend on it.
    pub fn set_cache_scale(&mut self, scale: usize) {
        self.rows.conversations.set_scale(scale);
        self.rows.members.set_scale(scale);
        self.rows.writers.set_scale(scale);
        self.rows.gates.set_scale(scale);
    }

    /// Returns the index of the last applied entry.
    pub fn applied(&self) -> u64 {
        self.row.applied
    }

    /// Returns the apply version in force (D8).
    pub fn apply_version(&self) -> u16 {
        self.row.apply_version
    }

    /// Returns the chained hash of all changes up to [`PartitionMachine::applied`]. It is equal on
    /// all replicas at the same index.
    pub fn state_hash(&self) -> u64 {
        self.row.state_hash
    }

    /// Returns the number of rows in the next batch. Callers use it to limit a round.
    pub fn pending_rows(&self) -> usize {
        let rows = &self.rows;
        rows.appended.len()
            + rows.conversations.dirty()
            + rows.members.dirty()
            + rows.writers.dirty()
            + rows.event_tables.dirty()
            + rows.gates.dirty()
    }

    /// Applies the committed entry at `index`, and appends its effects to `effects`.
    ///
    /// Entries must come in order and without gaps. An entry that is already applied is skipped:
    /// after a restart, the log is replayed from an earlier index. Empty data only advances the
    /// index. The first entry of a new leader and changes of the Raft group have empty data here.
    ///
    /// # Errors
    /// The replica must stop. `effects` contains nothing of the failed entry.
    pub fn apply(
        &mut self,
        store: &impl StateRead,
        index: u64,
        data: &[u8],
        effects: &mut Vec<Effect>,
    ) -> Result<(), ApplyError> {
        if self.failed {
            return Err(ApplyError::Failed);
        }
        if index <= self.row.applied {
            return Ok(());
        }
        let before = effects.len();
        let result = self.apply_next(store, index, data, effects);
        if result.is_err() {
            self.failed = true;
            effects.truncate(before);
        }
        result
    }

    fn apply_next(
        &mut self,
        store: &impl StateRead,
        index: u64,
        data: &[u8],
        effects: &mut Vec<Effect>,
    ) -> Result<(), ApplyError> {
        let expected = self.row.applied + 1;
        if index != expected {
            return Err(ApplyError::Hole { expected, got: index });
        }
        let mut hash = ChangeHash::new(self.row.state_hash, index);
        if !data.is_empty() {
            let unreadable = |error| ApplyError::Entry { index, error };
            let batch = BatchRef::decode(data).map_err(unreadable)?;
            self.row.last_time_ms = self.row.last_time_ms.max(batch.time_ms.min(LAST_TIME_MS));
            hash.time(self.row.last_time_ms);
            let (versions, rows, row, entry_ms) = (self.versions, &mut self.rows, &mut self.row, batch.time_ms);
            let mut applier = Applier {
                store,
                versions,
                rows,
                row,
                hash: &mut hash,
                effects,
                entry_ms,
                creates_for: None,
                keep_s: None,
                checked: None,
            };
            for envelope in batch.commands {
                let command = ConversationCommand::decode(envelope.command).map_err(unreadable)?;
                applier.command(envelope.origin, command)?;
            }
        }
        self.row.state_hash = hash.finish();
        self.row.applied = index;
        self.changed = true;
        Ok(())
    }

    /// Returns all changes since the last call as one batch. It contains each changed row once, and
    /// the applied index, the state hash and the last message id.
    pub fn take_batch(&mut self) -> WriteBatch {
        let mut batch = WriteBatch::default();
        if self.failed || !std::mem::take(&mut self.changed) {
            return batch;
        }
        let (rows, apply) = (&mut self.rows, self.row.apply_version);
        batch.ops.reserve(rows.appended.len() + 8);
        for (key, value) in std::mem::take(&mut rows.appended) {
            if value.is_empty() {
                batch.delete(key);
            } else {
                batch.put(key, value);
            }
        }
        rows.conversations.take(rows.partition, apply, &mut batch);
        rows.members.take(rows.partition, apply, &mut batch);
        rows.writers.take(rows.partition, apply, &mut batch);
        rows.event_tables.take(rows.partition, apply, &mut batch);
        rows.gates.take(rows.partition, apply, &mut batch);
        batch.put(keys::partition(rows.partition), self.row.encode(apply));
        batch
    }
}

/// Applies the commands of one entry.
pub(super) struct Applier<'a, S> {
    pub(super) store: &'a S,
    pub(super) versions: ApplyVersions,
    pub(super) rows: &'a mut Rows,
    pub(super) row: &'a mut PartitionRow,
    pub(super) hash: &'a mut ChangeHash,
    pub(super) effects: &'a mut Vec<Effect>,
    /// The time of the entry. Unlike the partition's time, it recovers from a clock that was ahead.
    pub(super) entry_ms: u64,
    /// The limit of the present command for the life of its messages.
    pub(super) keep_s: Option<u64>,
    /// The back end of the user whose present command may create a conversation.
    pub(super) creates_for: Option<AccountId>,
    /// The verdict about the post of the present command.
    pub(super) checked: Option<PostCheck>,
}

/// An event that is encoded but not in the log yet.
pub(super) struct Draft {
    seq: Seq,
    message_id: MessageId,
    hi: u64,
    row: EventRow,
    /// The author, if the event counts as a message.
    message_of: Option<AccountId>,
}

impl Draft {
    pub(super) fn fits(&self) -> bool {
        self.row.body().len() <= EVENT_BODY
    }
}

/// The end of a conversation's log, which the next event follows.
#[derive(Clone, Copy)]
pub(super) struct End {
    pub(super) head: Seq,
    pub(super) messages: u64,
}

impl End {
    pub(super) const EMPTY: Self = Self { head: Seq(0), messages: 0 };

    pub(super) fn of(row: &ConversationRow) -> Self {
        Self { head: row.head, messages: row.messages }
    }
}

impl<S: StateRead> Applier<'_, S> {
    /// Applies all later commands with `version`. The version is never lowered, so a repeat changes
    /// nothing.
    fn raise(&mut self, version: u16) -> Result<ConversationOutcome, ApplyError> {
        if version > self.row.apply_version {
            self.versions.check(version)?;
            self.row.apply_version = version;
            self.hash.row(&keys::partition(self.rows.partition), &version.to_be_bytes());
        }
        Ok(ConversationOutcome::Done)
    }

    fn gate(&mut self, number: u64, gate: &Gate) -> Result<ConversationOutcome, ReadError> {
        let Some((subject, shut)) = keys::gate_subject(gate) else { return Ok(ConversationOutcome::Done) };
        let newest = self.rows.gates.get(self.store, self.rows.partition, subject)?.map_or(0, |row| row.number);
        if number > newest {
            let row = GateRow { number, shut };
            self.hash.row(&keys::gate(self.rows.partition, subject), &row.encode(self.row.apply_version));
            self.rows.gates.put(subject, row);
        }
        Ok(ConversationOutcome::Done)
    }

    pub(super) fn shut(&mut self, subject: GateSubject) -> Result<bool, ReadError> {
        Ok(self.rows.gates.get(self.store, self.rows.partition, subject)?.is_some_and(|row| row.shut))
    }

    /// Returns whether the account is suspended.
    pub(super) fn is_account_suspended(&mut self, account: AccountId) -> Result<bool, ReadError> {
        self.shut((keys::GATE_ACCOUNT, account.0))
    }

    /// Returns whether the account is suspended or the device revoked.
    pub(super) fn is_actor_blocked(&mut self, actor: Actor) -> Result<bool, ReadError> {
        Ok(self.is_account_suspended(actor.account)? || self.shut((keys::GATE_DEVICE, actor.device.0))?)
    }

    /// Returns whether message counts, mentions and preferences are stored.
    pub(super) fn counts(&self) -> bool {
        self.row.apply_version >= WITH_MESSAGE_COUNTS
    }

    /// Returns the next message id of the partition, for a change of `conversation`, and the id's
    /// time part (D10).
    pub(super) fn mint(&self, conversation: ConversationId) -> (MessageId, u64) {
        MessageId::mint(self.row.last_hi, self.row.last_time_ms, conversation.shard())
    }

    /// Encodes the event that follows `end`. Sets its seq, message id and time.
    pub(super) fn draft(&self, conversation: ConversationId, end: End, mut event: Event) -> Draft {
        let (message_id, hi) = self.mint(conversation);
        event.seq = end.head.next();
        event.message_id = message_id;
        event.time_ms = self.row.last_time_ms;
        let is_reply = self.row.apply_version >= WITH_THREADS && event.extensions.thread().is_some();
        let message_of = (event.kind.counts_as_unread() && !is_reply).then_some(event.author);
        let messages = end.messages + u64::from(message_of.is_some());
        let row = EventRow::new(&event, messages, self.row.apply_version);
        Draft { seq: event.seq, message_id, hi, row, message_of }
    }

    /// Appends an event to the log. The caller must also update the conversation's row with
    /// [`advance`].
    pub(super) fn append(&mut self, conversation: ConversationId, draft: Draft) -> Result<(), ReadError> {
        let row = self.conversation(conversation)?;
        let peers = row.peers;
        if let Some(backend) = row.backend() {
            self.list_event(backend, EventPointerRow { id: draft.message_id, conversation, seq: draft.seq })?;
        }
        self.row.last_hi = draft.hi;
        let key = Bytes::from(keys::event(self.rows.partition, conversation, draft.seq));
        let body = draft.row.body();
        self.hash.row(&key, &draft.row.bytes);
        self.effects.push(Effect::Event { conversation, seq: draft.seq, message_id: draft.message_id, body, peers });
        self.rows.appended.insert(key, draft.row.bytes);
        Ok(())
    }

    pub(super) fn append_row(&mut self, key: Vec<u8>, value: Vec<u8>) {
        self.hash.row(&key, &value);
        self.rows.appended.insert(key.into(), value.into());
    }

    pub(super) fn delete_row(&mut self, key: Vec<u8>) {
        self.append_row(key, Vec::new());
    }

    /// Returns a row without a cache of its own, from this round or from the store.
    pub(super) fn appended_row(&self, key: &[u8]) -> Result<Option<Bytes>, ReadError> {
        match self.rows.appended.get(key) {
            Some(value) => Ok((!value.is_empty()).then(|| value.clone())),
            None => Ok(self.store.get(key)?),
        }
    }

    pub(super) fn conversation(&mut self, id: ConversationId) -> Result<&ConversationRow, ReadError> {
        let row = self.rows.conversations.get(self.store, self.rows.partition, id)?;
        row.ok_or(ReadError::Inconsistent("a conversation's row is missing"))
    }

    /// Changes the row of a conversation, and hashes it as a whole.
    pub(super) fn change_conversation(
        &mut self,
        id: ConversationId,
        change: impl FnOnce(&mut ConversationRow),
    ) -> Result<(), ReadError> {
        let row = self.rows.conversations.get_mut(self.store, self.rows.partition, id)?;
        let row = row.ok_or(ReadError::Inconsistent("a conversation's row is missing"))?;
        change(row);
        self.hash.row(&id.0, &row.encode(self.row.apply_version));
        Ok(())
    }

    /// Changes the row of a conversation without an event, and tells the devices of its members.
    pub(super) fn shared_change(
        &mut self,
        id: ConversationId,
        change: impl FnOnce(&mut ConversationRow),
    ) -> Result<(), ReadError> {
        let changed = self.change(id);
        self.effects.push(Effect::Shared { conversation: id, changed });
        self.change_conversation(id, |row| {
            change(row);
            row.changed = changed;
        })
    }

    pub(super) fn event(&self, conversation: ConversationId, seq: Seq) -> Result<EventRow, ReadError> {
        self.find_event(conversation, seq)?.ok_or(ReadError::Inconsistent("an event is missing"))
    }

    pub(super) fn find_event(&self, conversation: ConversationId, seq: Seq) -> Result<Option<EventRow>, ReadError> {
        self.appended_row(&keys::event(self.rows.partition, conversation, seq))?.map(EventRow::read).transpose()
    }
}

/// Updates a conversation's row for a new event. `counts` is the result of [`Applier::counts`].
pub(super) fn advance(row: &mut ConversationRow, draft: &Draft, time_ms: u64, counts: bool) {
    row.head = draft.seq;
    row.last_message_id = draft.message_id;
    row.last_event_time_ms = time_ms;
    if !counts {
        // A row of the first version is decoded to the same values.
        (row.messages, row.last_message) = (row.head.0, row.head);
    } else if let Some(author) = draft.message_of {
        row.messages += 1;
        row.last_message = draft.seq;
        row.last_author = author;
    }
}

pub(super) fn failed(code: ErrorCode) -> ConversationOutcome {
    ConversationOutcome::Failed(code)
}

/// Hashes the changes of an entry, chained to the previous hash.
///
/// The hashed bytes of a change determine the row that it makes. Events, members, gates and
/// memberships are hashed as whole rows. For rows that every post changes, only the change is
/// hashed. So equal hashes mean equal rows, and no row is encoded just for its hash.
pub(super) struct ChangeHash(Xxh3);

impl ChangeHash {
    fn new(before: u64, index: u64) -> Self {
        let mut hash = Xxh3::new();
        hash.update(&before.to_le_bytes());
        hash.update(&index.to_le_bytes());
        Self(hash)
    }

    fn time(&mut self, time_ms: u64) {
        self.0.update(&time_ms.to_le_bytes());
    }

    /// Adds a row or a change of a row.
    pub(super) fn row(&mut self, key: &[u8], value: &[u8]) {
        self.0.update(&(key.len() as u64).to_le_bytes());
        self.0.update(key);
        self.0.update(&(value.len() as u64).to_le_bytes());
        self.0.update(value);
    }

    fn finish(self) -> u64 {
        self.0.digest()
    }
}
