//! The keys of a partition's state.
//!
//! A key is `partition (2 bytes) | table (1 byte) | …`. All parts are big endian and of fixed
//! length, so keys have the same order as the ids and numbers in them.

pub mod history;

use rove_protocol::file::FileHash;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, PartitionId, Seq, WriterId};

use crate::command::{Expiry, Gate};

/// The tables, in the order of their keys. The numbers are on disk and never change.
pub(super) mod table {
    pub(super) const PARTITION: u8 = 1;
    pub(super) const CONVERSATION: u8 = 2;
    pub(super) const MEMBER: u8 = 3;
    pub(super) const MEMBERSHIP: u8 = 4;
    pub(super) const WRITER: u8 = 5;
    pub(super) const WRITER_PAGE: u8 = 6;
    pub(super) const EVENT: u8 = 7;
    pub(super) const GATE: u8 = 8;
    pub(super) const REFERENCE: u8 = 9;
    pub(super) const PUSH: u8 = 10;
    pub(super) const EDITED: u8 = 11;
    pub(in crate::conversation) const BLOCK: u8 = 12;
    pub(in crate::conversation) const PRIVACY: u8 = 13;
    pub(super) const REPORT: u8 = 14;
    pub(super) const THREAD: u8 = 15;
    pub(super) const EXPIRY: u8 = 16;
    pub(super) const IMPORT: u8 = 17;
    pub(super) const FILE: u8 = 18;
    pub(super) const USED: u8 = 19;
    pub(super) const FREED: u8 = 20;
    pub(super) const ERASED: u8 = 21;
    pub(super) const GUESTS: u8 = 22;
    pub(super) const LEAVES: u8 = 23;
    pub(super) const ROSTER: u8 = 24;
    pub(super) const COMMIT: u8 = 25;
    pub(super) const COMMIT_PART: u8 = 26;
    pub(super) const WELCOME: u8 = 27;
    pub(in crate::conversation) const VAULT: u8 = 28;
    pub(super) const VAULT_END: u8 = 29;
    pub(super) const ARCHIVE: u8 = 30;
    pub(super) const VERIFICATIONS: u8 = 31;
    pub(super) const JOURNAL: u8 = 32;
    pub(super) const OF_BACKEND: u8 = 33;
    pub(super) const EVENT_TABLE: u8 = 35;
    pub(super) const EVENT_POINTER: u8 = 36;
    pub(in crate::conversation) const DELETING: u8 = 38;
    pub(in crate::conversation) const AUDIT: u8 = 39;
    pub(super) const BACKLOG: u8 = 40;
    pub(super) const TAGGED: u8 = 41;
    pub(super) const OPEN_GROUP: u8 = 42;
    pub(super) const LATE_CALL: u8 = 43;
    pub(super) const HOLDS: u8 = 44;
    pub(super) const HELD: u8 = 45;
    /// Describes one replica, so apply never writes it.
    pub(super) const MARK: u8 = 250;
}

pub(super) fn key(partition: PartitionId, table: u8, parts: &[&[u8]]) -> Vec<u8> {
    let mut key = Vec::with_capacity(3 + parts.iter().map(|part| part.len()).sum::<usize>());
    key.extend_from_slice(&partition.0.to_be_bytes());
    key.push(table);
    for part in parts {
        key.extend_from_slice(part);
    }
    key
}

/// Returns the range `[from, to)` of all keys of a partition. Partition 65,535 does not exist, so
/// there is always a next one.
pub fn partition_range(partition: PartitionId) -> (Vec<u8>, Vec<u8>) {
    (partition.0.to_be_bytes().to_vec(), partition.0.saturating_add(1).to_be_bytes().to_vec())
}

/// Returns the key of the row about the partition itself. A store reads this row from flushed data
/// to find out which index is durable.
pub fn partition(partition: PartitionId) -> Vec<u8> {
    key(partition, table::PARTITION, &[])
}

pub(crate) fn conversation(partition: PartitionId, id: ConversationId) -> Vec<u8> {
    key(partition, table::CONVERSATION, &[&id.0])
}

/// Returns the range `[from, to)` of a partition's conversations, or of those after the
/// conversation `from`.
pub(crate) fn conversations(partition: PartitionId, from: Option<ConversationId>) -> (Vec<u8>, Vec<u8>) {
    let mut first = match from {
        Some(from) => conversation(partition, from),
        None => key(partition, table::CONVERSATION, &[]),
    };
    if from.is_some() {
        // This is the next possible key.
        first.push(0);
    }
    (first, key(partition, table::CONVERSATION + 1, &[]))
}

/// Returns the conversation from its own key or from the key of a membership: the last 16 bytes.
pub(crate) fn conversation_of(key: &[u8]) -> Option<ConversationId> {
    key.last_chunk::<16>().map(|bytes| ConversationId(*bytes))
}

pub(crate) fn member(partition: PartitionId, id: ConversationId, account: AccountId) -> Vec<u8> {
    key(partition, table::MEMBER, &[&id.0, &account.0.to_be_bytes()])
}

/// Returns the end of the range of a conversation's members. No account has the number `u64::MAX`.
pub(crate) fn members_end(partition: PartitionId, id: ConversationId) -> Vec<u8> {
    key(partition, table::MEMBER, &[&id.0, &u64::MAX.to_be_bytes()])
}

/// Returns whether a key is that of a member's row.
pub(crate) fn is_member(key: &[u8]) -> bool {
    key.get(2) == Some(&table::MEMBER)
}

pub(crate) fn membership(partition: PartitionId, account: AccountId, id: ConversationId) -> Vec<u8> {
    key(partition, table::MEMBERSHIP, &[&account.0.to_be_bytes(), &id.0])
}

pub(crate) fn membership_range(partition: PartitionId, account: AccountId) -> (Vec<u8>, Vec<u8>) {
    let from = key(partition, table::MEMBERSHIP, &[&account.0.to_be_bytes()]);
    let to = match account.0.checked_add(1) {
        Some(next) => key(partition, table::MEMBERSHIP, &[&next.to_be_bytes()]),
        None => key(partition, table::MEMBERSHIP + 1, &[]),
    };
    (from, to)
}

/// Returns the key which records that a conversation belongs to a backend.
pub(crate) fn of_backend(partition: PartitionId, backend: AccountId, id: ConversationId) -> Vec<u8> {
    key(partition, table::OF_BACKEND, &[&backend.0.to_be_bytes(), &id.0])
}

/// Returns the key which records that a conversation of a backend has a tag. The keys of a tag are
/// in the order of the last messages.
pub(crate) fn tagged(
    partition: PartitionId,
    backend: AccountId,
    tag: &str,
    (time_ms, id): (u64, ConversationId),
) -> Vec<u8> {
    let digest = ring::digest::digest(&ring::digest::SHA256, tag.as_bytes());
    key(partition, table::TAGGED, &[&backend.0.to_be_bytes(), &digest.as_ref()[..16], &time_ms.to_be_bytes(), &id.0])
}

/// Returns the time and the conversation from the key of a tag.
pub(crate) fn position_of_tagged(key: &[u8]) -> Option<(u64, ConversationId)> {
    let (rest, id) = key.split_last_chunk()?;
    Some((u64::from_be_bytes(*rest.last_chunk()?), ConversationId(*id)))
}

pub(crate) fn late_call(partition: PartitionId, bot: AccountId, message: MessageId) -> Vec<u8> {
    key(partition, table::LATE_CALL, &[&bot.0.to_be_bytes(), &message.0.to_be_bytes()])
}

/// Returns the range `[from, to)` of the late calls from one on.
pub(crate) fn late_calls(partition: PartitionId, bot: AccountId, message: MessageId) -> (Vec<u8>, Vec<u8>) {
    (late_call(partition, bot, message), key(partition, table::LATE_CALL + 1, &[]))
}

pub(crate) fn open_group(partition: PartitionId, id: ConversationId) -> Vec<u8> {
    key(partition, table::OPEN_GROUP, &[&id.0])
}

/// Returns the range `[from, to)` of the index of open groups.
pub(crate) fn open_groups(partition: PartitionId) -> (Vec<u8>, Vec<u8>) {
    (key(partition, table::OPEN_GROUP, &[]), key(partition, table::OPEN_GROUP + 1, &[]))
}

pub(crate) fn writer(partition: PartitionId, id: ConversationId, writer: WriterId) -> Vec<u8> {
    key(partition, table::WRITER, &[&id.0, &writer.0])
}

pub(crate) fn writer_page(partition: PartitionId, id: ConversationId, writer: WriterId, page: u64) -> Vec<u8> {
    key(partition, table::WRITER_PAGE, &[&id.0, &writer.0, &page.to_be_bytes()])
}

pub(crate) fn event(partition: PartitionId, id: ConversationId, seq: Seq) -> Vec<u8> {
    key(partition, table::EVENT, &[&id.0, &seq.0.to_be_bytes()])
}

/// Returns the range `[from, to)` of a partition's events, or of those after an event.
pub(crate) fn events(partition: PartitionId, after: Option<(ConversationId, Seq)>) -> (Vec<u8>, Vec<u8>) {
    let from = match after {
        Some((id, seq)) => key(partition, table::EVENT, &[&id.0, &seq.0.to_be_bytes(), &[0]]),
        None => key(partition, table::EVENT, &[]),
    };
    (from, key(partition, table::EVENT + 1, &[]))
}

pub(crate) fn event_of(key: &[u8]) -> Option<(ConversationId, Seq)> {
    Some((conversation_of(key.split_last_chunk::<8>()?.0)?, seq_of(key)?))
}

/// Returns `None` for the key of another table.
pub(crate) fn conversation_of_event(key: &[u8]) -> Option<ConversationId> {
    first_conversation(key, table::EVENT)
}

/// Returns `None` for the key of another table.
pub(crate) fn conversation_of_writer_page(key: &[u8]) -> Option<ConversationId> {
    first_conversation(key, table::WRITER_PAGE)
}

/// Returns the conversation if a key is that of its own row, of a member or of a writer. Each post
/// reads these rows several times.
pub fn conversation_of_head_row(key: &[u8]) -> Option<ConversationId> {
    [table::CONVERSATION, table::MEMBER, table::WRITER].into_iter().find_map(|table| first_conversation(key, table))
}

/// Returns the result of [`conversation_of_head_row`] if it is the same for all keys of a range.
pub fn conversation_of_head_rows(from: &[u8], to: &[u8]) -> Option<ConversationId> {
    let id = conversation_of_head_row(from)?;
    (from.get(..3) == to.get(..3) && conversation_of_head_row(to) == Some(id)).then_some(id)
}

fn first_conversation(key: &[u8], table: u8) -> Option<ConversationId> {
    let ([_, _, found], rest) = key.split_first_chunk()?;
    if *found == table { rest.first_chunk().map(|bytes| ConversationId(*bytes)) } else { None }
}

/// Returns the key which records that the event at `seq` belongs to the event at `target`.
pub(crate) fn reference(partition: PartitionId, id: ConversationId, target: Seq, seq: Seq) -> Vec<u8> {
    key(partition, table::REFERENCE, &[&id.0, &target.0.to_be_bytes(), &seq.0.to_be_bytes()])
}

/// Returns the seq at the end of a key.
pub(crate) fn seq_of(key: &[u8]) -> Option<Seq> {
    key.last_chunk::<8>().map(|bytes| Seq(u64::from_be_bytes(*bytes)))
}

pub(crate) fn thread(partition: PartitionId, id: ConversationId, root: Seq) -> Vec<u8> {
    key(partition, table::THREAD, &[&id.0, &root.0.to_be_bytes()])
}

pub(crate) fn guests(partition: PartitionId, id: ConversationId, root: Seq) -> Vec<u8> {
    key(partition, table::GUESTS, &[&id.0, &root.0.to_be_bytes()])
}

/// Returns the key of the page of erased messages that begins at `first`.
pub(crate) fn erased(partition: PartitionId, id: ConversationId, first: Seq) -> Vec<u8> {
    key(partition, table::ERASED, &[&id.0, &first.0.to_be_bytes()])
}

/// Returns the key of the erasures of the change with this message id.
pub(crate) fn journal(partition: PartitionId, id: ConversationId, change: MessageId) -> Vec<u8> {
    key(partition, table::JOURNAL, &[&id.0, &change.0.to_be_bytes()])
}

/// Returns the key of the row with the progress of the sweep for old texts.
pub(crate) fn backlog(partition: PartitionId) -> Vec<u8> {
    key(partition, table::BACKLOG, &[])
}

pub(crate) fn expiry(partition: PartitionId, Expiry { time_ms, conversation, seq }: Expiry) -> Vec<u8> {
    key(partition, table::EXPIRY, &[&time_ms.to_be_bytes(), &conversation.0, &seq.0.to_be_bytes()])
}

/// Returns the range `[from, to)` of the expiries up to a time.
pub(crate) fn expiries(partition: PartitionId, until_ms: u64) -> (Vec<u8>, Vec<u8>) {
    (key(partition, table::EXPIRY, &[]), key(partition, table::EXPIRY, &[&until_ms.saturating_add(1).to_be_bytes()]))
}

pub(crate) fn expiry_of(key: &[u8]) -> Option<Expiry> {
    let (rest, conversation) = key.split_last_chunk::<8>()?.0.split_last_chunk()?;
    let time_ms = u64::from_be_bytes(*rest.last_chunk()?);
    Some(Expiry { time_ms, conversation: ConversationId(*conversation), seq: seq_of(key)? })
}

/// Returns the key of the row with the last edit of the message at `target`.
pub(crate) fn edited(partition: PartitionId, id: ConversationId, target: Seq) -> Vec<u8> {
    key(partition, table::EDITED, &[&id.0, &target.0.to_be_bytes()])
}

/// Returns the key of the row with the state of the partition's push notifications.
pub(crate) fn push(partition: PartitionId) -> Vec<u8> {
    key(partition, table::PUSH, &[])
}

pub(crate) fn import(partition: PartitionId, id: ConversationId) -> Vec<u8> {
    key(partition, table::IMPORT, &[&id.0])
}

pub(crate) fn file(partition: PartitionId, id: ConversationId, sha256: FileHash) -> Vec<u8> {
    key(partition, table::FILE, &[&id.0, &sha256.0])
}

/// Returns the range `[from, to)` of a partition's files, or of those after a file.
pub(crate) fn files(partition: PartitionId, after: Option<(ConversationId, FileHash)>) -> (Vec<u8>, Vec<u8>) {
    let from = match after {
        Some((id, sha256)) => key(partition, table::FILE, &[&id.0, &sha256.0, &[0]]),
        None => key(partition, table::FILE, &[]),
    };
    (from, key(partition, table::FILE + 1, &[]))
}

pub(crate) fn file_of(key: &[u8]) -> Option<(ConversationId, FileHash)> {
    let (rest, sha256) = key.split_last_chunk()?;
    Some((conversation_of(rest)?, FileHash(*sha256)))
}

pub(crate) fn used(partition: PartitionId, account: AccountId) -> Vec<u8> {
    key(partition, table::USED, &[&account.0.to_be_bytes()])
}

pub(crate) fn freed(partition: PartitionId, id: ConversationId) -> Vec<u8> {
    key(partition, table::FREED, &[&id.0])
}

pub(crate) fn block(partition: PartitionId, blocker: AccountId, blocked: AccountId) -> Vec<u8> {
    key(partition, table::BLOCK, &[&blocker.0.to_be_bytes(), &blocked.0.to_be_bytes()])
}

pub(crate) fn blocks(partition: PartitionId) -> (Vec<u8>, Vec<u8>) {
    (key(partition, table::BLOCK, &[]), key(partition, table::BLOCK + 1, &[]))
}

/// Returns the blocker and the blocked account from the key of a block.
pub(crate) fn accounts_of_block(key: &[u8]) -> Option<(AccountId, AccountId)> {
    let (rest, blocked) = key.split_last_chunk::<8>()?;
    Some((account_of_member(rest)?, AccountId(u64::from_be_bytes(*blocked))))
}

pub(crate) fn privacy(partition: PartitionId, account: AccountId) -> Vec<u8> {
    key(partition, table::PRIVACY, &[&account.0.to_be_bytes()])
}

pub(crate) fn privacies(partition: PartitionId) -> (Vec<u8>, Vec<u8>) {
    (key(partition, table::PRIVACY, &[]), key(partition, table::PRIVACY + 1, &[]))
}

pub(crate) fn report(partition: PartitionId, number: MessageId) -> Vec<u8> {
    key(partition, table::REPORT, &[&number.0.to_be_bytes()])
}

/// Returns the range `[from, to)` of the reports after a number.
pub(crate) fn reports(partition: PartitionId, after: MessageId) -> (Vec<u8>, Vec<u8>) {
    (report(partition, MessageId(after.0.saturating_add(1))), key(partition, table::REPORT + 1, &[]))
}

pub(crate) fn holds(partition: PartitionId) -> Vec<u8> {
    key(partition, table::HOLDS, &[])
}

/// Returns the key of the copy that a legal hold has kept of an event. It ends like that of the event.
pub(crate) fn held(partition: PartitionId, id: ConversationId, seq: Seq) -> Vec<u8> {
    key(partition, table::HELD, &[&id.0, &seq.0.to_be_bytes()])
}

/// Returns the range `[from, to)` of the copies, or of those after one.
pub(crate) fn held_after(partition: PartitionId, after: Option<(ConversationId, Seq)>) -> (Vec<u8>, Vec<u8>) {
    let next = |(id, seq): (ConversationId, Seq)| held(partition, id, Seq(seq.0.saturating_add(1)));
    (after.map_or_else(|| key(partition, table::HELD, &[]), next), key(partition, table::HELD + 1, &[]))
}

pub(crate) fn leaves(partition: PartitionId, account: AccountId) -> Vec<u8> {
    key(partition, table::LEAVES, &[&account.0.to_be_bytes()])
}

pub(crate) fn all_leaves(partition: PartitionId) -> (Vec<u8>, Vec<u8>) {
    (key(partition, table::LEAVES, &[]), key(partition, table::LEAVES + 1, &[]))
}

pub(crate) fn roster(partition: PartitionId, id: ConversationId) -> Vec<u8> {
    key(partition, table::ROSTER, &[&id.0])
}

pub(crate) fn commit(partition: PartitionId, id: ConversationId, seq: Seq) -> Vec<u8> {
    key(partition, table::COMMIT, &[&id.0, &seq.0.to_be_bytes()])
}

/// Returns the key of a part of a commit's record for welcomed devices, or of that for the others.
pub(crate) fn commit_part(partition: PartitionId, id: ConversationId, seq: Seq, welcome: bool, part: usize) -> Vec<u8> {
    let position = [u8::from(welcome), u8::try_from(part).unwrap_or(u8::MAX)];
    key(partition, table::COMMIT_PART, &[&id.0, &seq.0.to_be_bytes(), &position])
}

pub(crate) fn welcome(partition: PartitionId, id: ConversationId, device: DeviceId, seq: Seq) -> Vec<u8> {
    key(partition, table::WELCOME, &[&id.0, &device.0.to_be_bytes(), &seq.0.to_be_bytes()])
}

pub(crate) fn vaults(partition: PartitionId, account: AccountId) -> Vec<u8> {
    key(partition, table::VAULT, &[&account.0.to_be_bytes()])
}

pub(crate) fn sealed_vault(partition: PartitionId, account: AccountId, is_lasting: bool) -> Vec<u8> {
    key(partition, table::VAULT, &[&account.0.to_be_bytes(), &[u8::from(is_lasting)]])
}

/// Returns the key which records when a vault or an upload of the account expires.
pub(crate) fn vault_end(partition: PartitionId, time_ms: u64, account: AccountId) -> Vec<u8> {
    key(partition, table::VAULT_END, &[&time_ms.to_be_bytes(), &account.0.to_be_bytes()])
}

pub(crate) fn verifications(partition: PartitionId, account: AccountId) -> Vec<u8> {
    key(partition, table::VERIFICATIONS, &[&account.0.to_be_bytes()])
}

pub(crate) fn archive_part(partition: PartitionId, account: AccountId, archive: u64, index: u32) -> Vec<u8> {
    key(partition, table::ARCHIVE, &[&account.0.to_be_bytes(), &archive.to_be_bytes(), &index.to_be_bytes()])
}

pub(crate) fn event_table(partition: PartitionId, backend: AccountId) -> Vec<u8> {
    key(partition, table::EVENT_TABLE, &[&backend.0.to_be_bytes()])
}

pub(crate) fn event_tables(partition: PartitionId) -> (Vec<u8>, Vec<u8>) {
    (key(partition, table::EVENT_TABLE, &[]), key(partition, table::EVENT_TABLE + 1, &[]))
}

pub(crate) fn event_pointer(partition: PartitionId, backend: AccountId, number: u64) -> Vec<u8> {
    key(partition, table::EVENT_POINTER, &[&backend.0.to_be_bytes(), &number.to_be_bytes()])
}

/// The subject of a gate: [`GATE_DEVICE`], [`GATE_ACCOUNT`] or [`GATE_CHECK`], and the id.
pub(crate) type GateSubject = (u8, u64);

pub(crate) fn gate(partition: PartitionId, (kind, number): GateSubject) -> Vec<u8> {
    key(partition, table::GATE, &[&[kind], &number.to_be_bytes()])
}

pub(crate) fn gates(partition: PartitionId) -> (Vec<u8>, Vec<u8>) {
    (key(partition, table::GATE, &[]), key(partition, table::GATE + 1, &[]))
}

pub(crate) fn subject_of_gate(key: &[u8]) -> Option<GateSubject> {
    let (rest, number) = key.split_last_chunk()?;
    Some((*rest.last()?, u64::from_be_bytes(*number)))
}

/// Returns the subject of a gate, and whether the gate blocks it. `None` for the kinds of
/// gates that block nothing.
pub(crate) fn gate_subject(gate: &Gate) -> Option<(GateSubject, bool)> {
    match gate {
        Gate::DeviceRevoked(device) => Some(((GATE_DEVICE, device.0), true)),
        Gate::AccountSuspended(account) => Some(((GATE_ACCOUNT, account.0), true)),
        Gate::AccountRestored(account) => Some(((GATE_ACCOUNT, account.0), false)),
        Gate::Check { backend, is_on } => Some(((GATE_CHECK, backend.0), *is_on)),
        Gate::ApplyVersion(_) | Gate::Leaves { .. } => None,
    }
}

/// The kinds of gate subjects. On disk: the numbers never change.
pub(crate) const GATE_DEVICE: u8 = 1;
pub(crate) const GATE_ACCOUNT: u8 = 2;
pub(crate) const GATE_CHECK: u8 = 3;

/// Returns the account from the key of a member: the last eight bytes.
pub(crate) fn account_of_member(key: &[u8]) -> Option<AccountId> {
    key.last_chunk::<8>().map(|bytes| AccountId(u64::from_be_bytes(*bytes)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_sort_by_conversation_then_seq() {
        let key = |id, seq| event(PartitionId(1), ConversationId([id; 16]), Seq(seq));
        assert!(key(1, 9) < key(1, 10) && key(1, 256) < key(2, 1));
        assert_eq!(key(1, 9).len(), 27);
    }

    #[test]
    fn a_partition_is_one_range_of_keys() {
        let (from, to) = partition_range(PartitionId(0x00ff));
        for key in [
            partition(PartitionId(0x00ff)),
            gate(PartitionId(0x00ff), (GATE_ACCOUNT, u64::MAX)),
            event(PartitionId(0x00ff), ConversationId([0xff; 16]), Seq(u64::MAX)),
        ] {
            assert!(from <= key && key < to);
        }
        assert!(partition(PartitionId(0x0100)) >= to && partition(PartitionId(0x00fe)) < from);
    }

    #[test]
    fn ids_read_back_from_keys() {
        let id = ConversationId([7; 16]);
        let account = AccountId(300);
        assert_eq!(account_of_member(&member(PartitionId(1), id, account)), Some(account));
        assert_eq!(conversation_of(&membership(PartitionId(1), account, id)), Some(id));
        assert_eq!(account_of_member(&[1, 2]), None);
        let (from, to) = membership_range(PartitionId(1), AccountId(u64::MAX));
        let key = membership(PartitionId(1), AccountId(u64::MAX), ConversationId([0xff; 16]));
        assert!(from <= key && key < to);
    }
}
