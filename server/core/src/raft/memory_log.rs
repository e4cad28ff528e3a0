//! The log as the `raft` crate reads it.
//!
//! The newest entries are in memory. How many there are depends on how far the durable state lags
//! behind the log, and the node limits that by flushing the state. Older entries are only on disk,
//! if a replica needs them later: one that is absent, or that gets a snapshot.

use std::cell::RefCell;
use std::collections::{BTreeSet, VecDeque};

use raft::eraftpb::{ConfState, Entry, EntryType, HardState, Snapshot};
use raft::{Error, GetEntriesContext, RaftState, Result, Storage, StorageError};

use super::config::GroupMember;
use super::error::ReplicaError;
use super::kept::Kept;
use super::outputs::{Committed, Install};
use crate::command::Batch;

/// Bytes counted for an entry in addition to its data: the struct and its headers.
const ENTRY_OVERHEAD: u64 = 64;

/// The start of a log: the last entry that is no longer in it. (0, 0) if no entry was removed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Truncated {
    pub index: u64,
    /// The term of that entry, needed to match a follower's log there.
    pub term: u64,
}

/// A write that truncates a log on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Truncation {
    /// Where the log in memory begins after a restart.
    pub begins: Truncated,
    /// The last entry to delete. Replicas may still need the entries between this one and `begins`.
    pub delete_to: u64,
}

/// The log and the state of a replica, as found on disk at start.
#[derive(Clone, Debug, Default)]
pub struct Recovered {
    pub hard_state: HardState,
    /// The stored membership of the group. Empty for a new replica.
    pub conf_state: ConfState,
    /// The entry of the last change in `conf_state`. Later changes are taken from the log.
    pub conf_index: u64,
    pub truncated: Truncated,
    /// The entries up to `truncated` that are still on disk.
    pub kept: Option<Kept>,
    /// The entries after `truncated`, without gaps.
    pub entries: Vec<Entry>,
    /// The last index whose effects are durable in the state.
    pub applied: u64,
    /// The last snapshot that was installed, as recorded in the state itself.
    pub installed: Option<Install>,
}

impl Recovered {
    pub fn last(&self) -> u64 {
        self.entries.last().map_or(self.truncated.index, |entry| entry.index)
    }

    /// Returns the term and the index of the last entry.
    pub fn end(mut self) -> (u64, u64) {
        self.restart_if_installed();
        self.entries.last().map_or((self.truncated.term, self.truncated.index), |entry| (entry.term, entry.index))
    }

    /// Returns all entries after the applied one, also those that may not be committed. `None` if
    /// the log no longer has them, because the state was lost.
    pub fn unapplied(mut self) -> Option<Vec<Committed>> {
        self.restart_if_installed();
        let later = self.entries.iter().filter(|entry| entry.index > self.applied);
        (self.truncated.index <= self.applied).then(|| later.map(Committed::of).collect())
    }

    /// Completes a snapshot install that was interrupted by a crash: the state was replaced, but
    /// not the log. The log then begins after the snapshot. Returns whether this was necessary.
    ///
    /// The old log ends below the snapshot, or has an entry in its place that was never committed.
    /// If the state has applied later entries, or more is known to be committed, then other data
    /// was lost, and [`Recovered::check`] reports it.
    pub(super) fn restart_if_installed(&mut self) -> bool {
        let Some(install) = self.installed.clone() else { return false };
        if install.index != self.applied || self.hard_state.commit > install.index {
            return false;
        }
        if self.term_at(install.index) == Some(install.term) || self.truncated.index > install.index {
            return false;
        }
        self.truncated = Truncated { index: install.index, term: install.term };
        self.kept = None;
        self.entries.clear();
        (self.conf_state, self.conf_index) = (install.conf_state, install.index);
        if self.hard_state.term < install.term {
            // The term of the snapshot was not written, so this replica has given no vote in it.
            self.hard_state = HardState { term: install.term, ..HardState::default() };
        }
        self.hard_state.commit = install.index;
        true
    }

    fn term_at(&self, index: u64) -> Option<u64> {
        if index == self.truncated.index {
            return Some(self.truncated.term);
        }
        self.entries.iter().find(|entry| entry.index == index).map(|entry| entry.term)
    }

    /// Returns the applied membership changes that are not in the stored membership.
    pub(super) fn changes_not_stored(&self) -> Vec<Entry> {
        let lacking = |entry: &&Entry| {
            entry.get_entry_type() == EntryType::EntryConfChangeV2
                && entry.index > self.conf_index
                && entry.index <= self.applied
        };
        self.entries.iter().filter(lacking).cloned().collect()
    }

    /// Rejects data that would make the `raft` crate panic. Raises the commit index to the applied
    /// index, because every applied entry is committed.
    pub(super) fn check(&mut self) -> std::result::Result<(), ReplicaError> {
        let mut due = self.truncated.index;
        let mut term = self.truncated.term;
        for entry in &self.entries {
            due += 1;
            if entry.index != due {
                return Err(ReplicaError::Gap { expected: due, found: entry.index });
            }
            if entry.term < term {
                return Err(ReplicaError::TermWentBack { index: entry.index, term: entry.term, previous: term });
            }
            term = entry.term;
        }
        let last = self.last();
        if self.hard_state.term < term {
            return Err(ReplicaError::StaleHardState { term: self.hard_state.term, last_term: term });
        }
        let needed = self.hard_state.commit.max(self.applied).max(self.conf_index);
        if needed > last {
            return Err(ReplicaError::LogLost { last, needed });
        }
        self.hard_state.commit = needed;
        Ok(())
    }

    /// Returns whether the state lacks entries that the log no longer has. The log itself is sound
    /// then, and the state counts as empty.
    ///
    /// # Errors
    /// The only voter is `me`, so no other replica has the state.
    pub(super) fn lost_state(&mut self, me: GroupMember) -> std::result::Result<bool, ReplicaError> {
        let applied = self.applied;
        let truncated = self.truncated.index;
        if applied >= truncated {
            return Ok(false);
        }
        if self.conf_state.voters == [me] {
            return Err(ReplicaError::StateLost { applied, truncated });
        }
        self.applied = truncated;
        self.hard_state.commit = self.hard_state.commit.max(truncated);
        Ok(true)
    }
}

pub(super) struct MemoryLog {
    hard_state: HardState,
    conf_state: ConfState,
    /// `entries` follow these.
    kept: Kept,
    entries: VecDeque<Entry>,
    bytes: u64,
    /// Entries that were read from the disk, while they are being sent.
    fetched: Vec<Entry>,
    /// Peers that need a snapshot. In a cell, because the `raft` crate requests snapshots through
    /// `&self`.
    wanted: RefCell<BTreeSet<GroupMember>>,
}

impl MemoryLog {
    pub(super) fn new(recovered: Recovered) -> Self {
        let bytes = recovered.entries.iter().map(size).sum();
        Self {
            hard_state: recovered.hard_state,
            conf_state: recovered.conf_state,
            kept: recovered.kept.unwrap_or_else(|| Kept::none(recovered.truncated)),
            entries: recovered.entries.into(),
            bytes,
            fetched: Vec::new(),
            wanted: RefCell::default(),
        }
    }

    /// Appends entries, after removing those that conflict with them.
    pub(super) fn append(&mut self, entries: &[Entry]) -> std::result::Result<(), ReplicaError> {
        let Some(first) = entries.first() else { return Ok(()) };
        let last = self.last();
        if first.index <= self.memory_begins().index || first.index > last + 1 {
            return Err(ReplicaError::Gap { expected: last + 1, found: first.index });
        }
        while self.entries.back().is_some_and(|entry| entry.index >= first.index) {
            if let Some(entry) = self.entries.pop_back() {
                self.bytes -= size(&entry);
            }
        }
        self.bytes += entries.iter().map(size).sum::<u64>();
        self.entries.extend(entries.iter().cloned());
        Ok(())
    }

    /// Removes all entries up to `index`, which must be in the log. Those after `keep_after` leave
    /// only the memory, and stay on disk. Returns the write for the disk, or `None` if nothing has
    /// changed.
    pub(super) fn truncate(&mut self, index: u64, keep_after: Option<u64>) -> Option<Truncation> {
        if index > self.last() {
            return None;
        }
        let before = (self.truncated(), self.memory_begins());
        while self.entries.front().is_some_and(|entry| entry.index <= index) {
            let Some(entry) = self.entries.pop_front() else { break };
            self.bytes -= size(&entry);
            self.kept.push(&entry, 1);
        }
        let begins = self.memory_begins();
        self.kept.delete_to(keep_after.unwrap_or(begins.index));
        (before != (self.truncated(), begins)).then_some(Truncation { begins, delete_to: self.truncated().index })
    }

    /// Returns the index to truncate at, so that at most `entries` entries and `bytes` bytes are
    /// left.
    pub(super) fn truncation_index(&self, entries: u64, bytes: u64) -> u64 {
        let begins = self.memory_begins().index;
        let mut index = self.last().saturating_sub(entries).max(begins);
        let gone = usize::try_from(index - begins).unwrap_or(usize::MAX);
        let mut left = self.bytes - self.entries.iter().take(gone).map(size).sum::<u64>();
        for entry in self.entries.iter().skip(gone) {
            if left <= bytes {
                break;
            }
            left -= size(entry);
            index = entry.index;
        }
        index
    }

    /// Returns whether the entries in memory after `index` have more than `bytes` bytes.
    pub(super) fn has_more_after(&self, index: u64, bytes: u64) -> bool {
        let before = usize::try_from(index.saturating_sub(self.memory_begins().index)).unwrap_or(usize::MAX);
        let mut total = 0;
        self.entries.iter().skip(before).any(|entry| {
            total += size(entry);
            total > bytes
        })
    }

    /// Returns the last of the entries at the front of the memory that are from before a time.
    pub(super) fn last_before(&self, before_ms: u64) -> Option<u64> {
        let dated = self.entries.iter().filter_map(|entry| Some((entry.index, Batch::time_of(&entry.data)?)));
        dated.take_while(|(_, time_ms)| *time_ms < before_ms).last().map(|(index, _)| index)
    }

    /// Removes all entries. The log continues after `begins`.
    pub(super) fn restart(&mut self, begins: Truncated) {
        self.entries.clear();
        self.kept = Kept::none(begins);
        self.bytes = 0;
    }

    /// Returns the last entry that is not in memory.
    pub(super) fn memory_begins(&self) -> Truncated {
        self.kept.last()
    }

    /// Returns whether the entry at `index` is only on disk.
    pub(super) fn is_on_disk(&self, index: u64) -> bool {
        self.truncated().index < index && index <= self.memory_begins().index
    }

    /// Makes entries that were read from the disk available, until the next call.
    pub(super) fn lend(&mut self, fetched: Vec<Entry>) {
        self.fetched = fetched;
    }

    /// Returns the peers that have needed a snapshot since the last call.
    pub(super) fn take_wanted(&self) -> Vec<GroupMember> {
        self.wanted.take().into_iter().collect()
    }

    /// Notes that a peer needs a snapshot.
    pub(super) fn want(&self, peer: GroupMember) {
        self.wanted.borrow_mut().insert(peer);
    }

    pub(super) fn truncated(&self) -> Truncated {
        self.kept.begins()
    }

    pub(super) fn kept(&self) -> &Kept {
        &self.kept
    }

    pub(super) fn last(&self) -> u64 {
        self.memory_begins().index + self.entries.len() as u64
    }

    /// Returns the number of entries in memory.
    pub(super) fn len(&self) -> u64 {
        self.entries.len() as u64
    }

    /// Returns the bytes of the entries in memory.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    fn get(&self, index: u64) -> Option<&Entry> {
        let offset = index.checked_sub(self.memory_begins().index + 1)?;
        self.entries.get(usize::try_from(offset).ok()?)
    }
}

impl Storage for MemoryLog {
    fn initial_state(&self) -> Result<RaftState> {
        Ok(RaftState::new(self.hard_state.clone(), self.conf_state.clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _context: GetEntriesContext,
    ) -> Result<Vec<Entry>> {
        if low <= self.truncated().index {
            return Err(Error::Store(StorageError::Compacted));
        }
        if high > self.last() + 1 {
            return Err(Error::Store(StorageError::Unavailable));
        }
        if self.is_on_disk(low) {
            // Only the sending of entries to a follower gets here: everything that is not applied
            // is in memory. `Replica::fetched` continues it.
            return match self.fetched.first() {
                Some(first) if first.index == low => {
                    Ok(self.fetched.iter().take_while(|entry| entry.index < high).cloned().collect())
                }
                _ => Err(Error::Store(StorageError::LogTemporarilyUnavailable)),
            };
        }
        let limit = max_size.into().unwrap_or(u64::MAX);
        let mut total = 0;
        let mut found = Vec::new();
        for index in low..high {
            let entry = self.get(index).ok_or(Error::Store(StorageError::Unavailable))?;
            total += size(entry);
            // Returns at least one entry, however large, so that there is progress.
            if total > limit && !found.is_empty() {
                break;
            }
            found.push(entry.clone());
        }
        Ok(found)
    }

    fn term(&self, index: u64) -> Result<u64> {
        if index <= self.memory_begins().index {
            return self.kept.term(index).ok_or(Error::Store(StorageError::Compacted));
        }
        self.get(index).map(|entry| entry.term).ok_or(Error::Store(StorageError::Unavailable))
    }

    fn first_index(&self) -> Result<u64> {
        Ok(self.truncated().index + 1)
    }

    fn last_index(&self) -> Result<u64> {
        Ok(self.last())
    }

    fn snapshot(&self, _request_index: u64, to: u64) -> Result<Snapshot> {
        // The node captures and sends the state itself.
        self.want(to);
        Err(Error::Store(StorageError::SnapshotTemporarilyUnavailable))
    }
}

fn size(entry: &Entry) -> u64 {
    entry.data.len() as u64 + ENTRY_OVERHEAD
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(index: u64, term: u64) -> Entry {
        Entry { index, term, data: vec![0; 10].into(), ..Entry::default() }
    }

    fn log(entries: &[(u64, u64)]) -> MemoryLog {
        MemoryLog::new(Recovered {
            entries: entries.iter().map(|(index, term)| entry(*index, *term)).collect(),
            ..Recovered::default()
        })
    }

    #[test]
    fn append_replaces_conflicting_entries() {
        let mut log = log(&[(1, 1), (2, 1), (3, 1)]);
        log.append(&[entry(2, 2)]).unwrap();
        assert_eq!((log.last(), log.term(2).unwrap()), (2, 2));
        assert_eq!(log.bytes(), 2 * 74);
        assert_eq!(log.append(&[entry(5, 2)]), Err(ReplicaError::Gap { expected: 3, found: 5 }));
    }

    #[test]
    fn truncate_keeps_the_term_of_the_last_removed_entry() {
        let mut log = log(&[(1, 1), (2, 1), (3, 2), (4, 2)]);
        let begins = Truncated { index: 3, term: 2 };
        assert_eq!(log.truncate(3, None), Some(Truncation { begins, delete_to: 3 }));
        assert_eq!(log.truncate(3, None), None);
        assert_eq!((log.first_index().unwrap(), log.last(), log.term(3).unwrap()), (4, 4, 2));
        assert_eq!(log.term(2), Err(Error::Store(StorageError::Compacted)));
        assert_eq!(log.truncate(9, None), None, "it is not in the log");
        assert_eq!(log.append(&[entry(3, 3)]), Err(ReplicaError::Gap { expected: 5, found: 3 }));
    }

    #[test]
    fn entries_that_a_peer_needs_leave_only_the_memory() {
        let mut log = log(&[(1, 1), (2, 1), (3, 2), (4, 2), (5, 4), (6, 4)]);
        let begins = Truncated { index: 5, term: 4 };
        assert_eq!(log.truncate(5, Some(1)), Some(Truncation { begins, delete_to: 1 }));
        assert_eq!((log.len(), log.bytes(), log.last(), log.first_index().unwrap()), (1, 74, 6, 2));
        let terms: Vec<u64> = (1..=6).map(|index| log.term(index).unwrap()).collect();
        assert_eq!(terms, [1, 1, 2, 2, 4, 4]);
        let read = |log: &MemoryLog, low| log.entries(low, 7, 0, GetEntriesContext::empty(true));
        assert_eq!(read(&log, 3), Err(Error::Store(StorageError::LogTemporarilyUnavailable)));
        log.lend(vec![entry(3, 2), entry(4, 2)]);
        assert_eq!(read(&log, 3), Ok(vec![entry(3, 2), entry(4, 2)]));
        assert_eq!(read(&log, 4), Err(Error::Store(StorageError::LogTemporarilyUnavailable)));
        assert_eq!(read(&log, 6), Ok(vec![entry(6, 4)]));
        assert_eq!(log.truncate(0, Some(3)), Some(Truncation { begins, delete_to: 3 }));
        assert_eq!((log.term(3).unwrap(), log.term(4).unwrap()), (2, 2));
        assert_eq!(log.truncate(0, None), Some(Truncation { begins, delete_to: 5 }));
        assert_eq!((log.truncated(), read(&log, 5)), (begins, Err(Error::Store(StorageError::Compacted))));
        log.append(&[entry(7, 4)]).unwrap();
        assert_eq!(log.last(), 7);
    }

    #[test]
    fn the_kept_log_is_limited_in_entries_and_in_bytes() {
        let mut log = log(&[(1, 1), (2, 1), (3, 1), (4, 1)]);
        for (entries, bytes, index) in
            [(9, 999, 0), (2, 999, 2), (9, 3 * 74, 1), (3, 2 * 74 + 1, 2), (9, 0, 4), (0, 9, 4)]
        {
            assert_eq!(log.truncation_index(entries, bytes), index, "{entries} entries, {bytes} bytes");
        }
        log.truncate(3, None);
        assert_eq!((log.truncation_index(9, 999), log.truncation_index(9, 73)), (3, 4));
    }

    #[test]
    fn a_read_stops_at_the_size_limit_but_returns_at_least_one_entry() {
        let log = log(&[(1, 1), (2, 1), (3, 1)]);
        let read = |max: u64| log.entries(1, 4, max, GetEntriesContext::empty(false)).unwrap().len();
        assert_eq!((read(0), read(148), read(u64::MAX)), (1, 2, 3));
    }
}
