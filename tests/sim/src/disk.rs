//! The simulated disk of a node's Raft log.
//!
//! It replaces the server's `storage/raft_log.rs` and `storage/watermark.rs`, and gives the same
//! guarantees:
//!
//! - Writes happen in order. A record is on the disk completely or not at all.
//! - A torn record at the end counts as not written.
//! - Damage to data that was synced a while ago is detected at the next start.

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;

use rove_core::node::LogRound;
use rove_core::raft::{ConfState, HardState, LogEntry, Persist, Recovered, Truncated, Truncation};
use rove_protocol::ids::PartitionId;

use crate::bugs::Bug;
use crate::journal::Record;
use crate::rng::Rng;

/// The shortest time between two writes of the watermark file. It does not cover data that was
/// synced later.
const WATERMARK_EVERY_US: u64 = 1_000_000;

#[derive(Debug, Clone)]
#[allow(clippy::large_enum_variant, reason = "nearly all values are the large variant")]
enum Write {
    Persist(PartitionId, Persist),
    /// The new start of a log.
    Truncate(PartitionId, Truncation),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Crash {
    /// The process is killed. The operating system still has all written data.
    Kill,
    /// The machine loses power. Data that was not synced may be lost.
    Power,
}

/// The effect of a crash.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Loss {
    pub lost: usize,
    /// Whether a part of the first lost write remains.
    pub torn: bool,
}

/// The result of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Done {
    /// This number of rounds is written, and synced if they require it.
    Written(usize),
    /// The sync failed. All data that was not synced before may be lost.
    SyncFailed,
}

#[derive(Debug, Clone, Default)]
struct Kept {
    hard_state: HardState,
    /// The members, and the index of the entry that changed them last.
    conf_state: (ConfState, u64),
    truncated: Truncated,
    /// The start of the log after its last snapshot.
    reset_index: u64,
    /// Also has entries up to `truncated` that replicas may still need.
    entries: VecDeque<LogEntry>,
}

/// How far a log was synced when the watermark file was written.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Watermark {
    term: u64,
    vote: u64,
    last_term: u64,
    last: u64,
}

#[derive(Debug, Clone, Default)]
pub struct LogDisk {
    synced: BTreeMap<PartitionId, Kept>,
    /// Written, but not synced.
    written: VecDeque<Write>,
    /// The rounds that are being written.
    writing: Vec<Vec<Write>>,
    queue: Vec<Vec<Write>>,
    watermarks: BTreeMap<PartitionId, Watermark>,
    watermark_at_us: u64,
    /// The partition and index of a damaged entry.
    rotten: Option<(PartitionId, u64)>,
    /// The replica number of the node that uses the disk.
    pub replica: u64,
    /// The syncs that the journal does not have yet.
    pub records: Vec<Record>,
    bug: Option<Bug>,
}

impl Kept {
    fn last(&self) -> (u64, u64) {
        self.entries.back().map_or((self.truncated.term, self.truncated.index), |entry| (entry.term, entry.index))
    }

    fn watermark(&self) -> Watermark {
        let (last_term, last) = self.last();
        Watermark { term: self.hard_state.term, vote: self.hard_state.vote, last_term, last }
    }

    fn persist(&mut self, persist: Persist) {
        if let Some(truncated) = persist.reset {
            self.entries.clear();
            self.truncated = truncated;
            self.reset_index = truncated.index;
        }
        self.conf_state = persist.conf_state.unwrap_or_else(|| std::mem::take(&mut self.conf_state));
        self.hard_state = persist.hard_state.unwrap_or_else(|| std::mem::take(&mut self.hard_state));
        if let Some(first) = persist.entries.first().map(|entry| entry.index) {
            while self.entries.back().is_some_and(|entry| entry.index >= first) {
                self.entries.pop_back();
            }
            self.entries.extend(persist.entries);
        }
    }

    fn truncate(&mut self, truncation: Truncation) {
        // As in the server, a late truncation of the old log does not undo a reset.
        if truncation.begins.index >= self.reset_index {
            self.truncated = truncation.begins;
        }
        while self.entries.front().is_some_and(|entry| entry.index <= truncation.delete_to) {
            self.entries.pop_front();
        }
    }
}

impl LogDisk {
    pub fn new(bug: Option<Bug>) -> Self {
        Self { bug, ..Self::default() }
    }

    pub fn ask(&mut self, round: LogRound) {
        let persists = round.persists.into_iter().map(|(partition, persist)| Write::Persist(partition, persist));
        let truncations =
            round.truncations.into_iter().map(|(partition, truncation)| Write::Truncate(partition, truncation));
        self.queue.push(persists.chain(truncations).collect());
    }

    /// Starts to write all queued rounds, unless a write is in progress. Returns whether it
    /// started.
    pub fn begin(&mut self) -> bool {
        if !self.writing.is_empty() || self.queue.is_empty() {
            return false;
        }
        self.writing = std::mem::take(&mut self.queue);
        true
    }

    /// Completes the write in progress, and syncs if one of its rounds requires it.
    pub fn complete(&mut self, now_us: u64, sync_fails: bool) -> Done {
        let must_sync = self.is_syncing();
        let rounds = self.writing.len();
        self.written.extend(std::mem::take(&mut self.writing).into_iter().flatten());
        if must_sync && sync_fails {
            return Done::SyncFailed;
        }
        if must_sync && self.bug != Some(Bug::AckBeforeSync) {
            self.sync(now_us);
        }
        Done::Written(rounds)
    }

    fn is_syncing(&self) -> bool {
        self.writing.iter().flatten().any(|write| matches!(write, Write::Persist(_, persist) if persist.must_sync))
    }

    fn sync(&mut self, now_us: u64) {
        while let Some(write) = self.written.pop_front() {
            self.keep(write);
        }
        if now_us >= self.watermark_at_us + WATERMARK_EVERY_US {
            self.watermark_at_us = now_us;
            self.watermarks = self.synced.iter().map(|(partition, kept)| (*partition, kept.watermark())).collect();
        }
    }

    fn keep(&mut self, write: Write) {
        match write {
            Write::Persist(partition, persist) => {
                let kept = self.synced.entry(partition).or_default();
                self.records.push(Record::LogSynced {
                    replica: self.replica,
                    partition,
                    entries: persist.entries.iter().map(|entry| (entry.index, entry.term)).collect(),
                    voters: kept.conf_state.0.voters.clone(),
                    voters_since: kept.conf_state.1,
                });
                kept.persist(persist);
            }
            Write::Truncate(partition, truncation) => self.synced.entry(partition).or_default().truncate(truncation),
        }
    }

    /// Returns the first `most` of these entries. Empty if the log no longer has the first one.
    pub fn read(&self, partition: PartitionId, entries: &RangeInclusive<u64>, most: usize) -> Vec<LogEntry> {
        let kept = self.synced.get(&partition).into_iter().flat_map(|kept| &kept.entries);
        let found: Vec<LogEntry> = kept.filter(|entry| entries.contains(&entry.index)).take(most).cloned().collect();
        if found.first().is_some_and(|entry| entry.index == *entries.start()) { found } else { Vec::new() }
    }

    /// Loses what a crash loses. With `tear`, a part of the first lost write remains.
    pub fn crash(&mut self, crash: Crash, tear: bool, rng: &mut Rng) -> Loss {
        self.queue.clear();
        let writing = std::mem::take(&mut self.writing);
        let safe = match crash {
            Crash::Kill => self.written.len(),
            // In half of the cases nothing survives: this is the hardest case.
            Crash::Power if rng.chance(500) => 0,
            Crash::Power => usize::try_from(rng.below(self.written.len() as u64 + 1)).unwrap_or(0),
        };
        self.written.extend(writing.into_iter().flatten());
        let uncertain = (self.written.len() - safe) as u64;
        let survive = match crash {
            Crash::Kill => safe + usize::try_from(rng.below(uncertain + 1)).unwrap_or(0),
            Crash::Power => safe,
        };
        let lost = self.written.len() - survive;
        // A torn record fails its checksum and counts as not written.
        self.written.truncate(survive);
        Loss { lost, torn: tear && crash == Crash::Power && lost > 0 }
    }

    /// Damages an entry that the watermark file covers. Returns whether the disk has a damaged
    /// entry.
    pub fn rot(&mut self, rng: &mut Rng) -> bool {
        let covered: Vec<(PartitionId, u64)> = self
            .synced
            .iter()
            .flat_map(|(partition, kept)| {
                let watermark = self.watermarks.get(partition).copied().unwrap_or_default();
                let covered =
                    move |entry: &&LogEntry| (entry.term, entry.index) <= (watermark.last_term, watermark.last);
                kept.entries.iter().filter(covered).map(|entry| (*partition, entry.index))
            })
            .collect();
        self.rotten = rng.pick(&covered).or(self.rotten);
        self.rotten.is_some()
    }

    pub fn is_rotten(&self) -> bool {
        self.rotten.is_some()
    }

    /// Returns the data that a node finds at its start. The data is synced first, because the node
    /// relies on it.
    ///
    /// # Errors
    /// If synced data is missing. The node must not use this disk.
    pub fn recover(&mut self, now_us: u64) -> Result<BTreeMap<PartitionId, Recovered>, String> {
        self.sync(now_us);
        let mut found = BTreeMap::new();
        for (partition, kept) in &self.synced {
            let mut kept = kept.clone();
            if let Some((_, index)) = self.rotten.filter(|(rotten, _)| rotten == partition) {
                // The log ends at the first entry that cannot be read, as after a torn write.
                while kept.entries.back().is_some_and(|entry| entry.index >= index) {
                    kept.entries.pop_back();
                }
            }
            let has = kept.watermark();
            let had = self.watermarks.get(partition).copied().unwrap_or_default();
            let voted = has.term > had.term || (has.term == had.term && (had.vote == 0 || has.vote == had.vote));
            if !voted || (has.last_term, has.last) < (had.last_term, had.last) {
                return Err(format!(
                    "the log of partition {partition} has lost synced data: it had {had:?}, now \
                     it has {has:?}"
                ));
            }
            let read = |index| kept.entries.iter().find(|entry| entry.index == index).cloned();
            let first = kept.entries.front().map(|first| first.index);
            let recovered = Recovered {
                kept: first.and_then(|first| rove_core::raft::Kept::survey(first, kept.truncated, read)),
                hard_state: kept.hard_state,
                conf_state: kept.conf_state.0,
                conf_index: kept.conf_state.1,
                truncated: kept.truncated,
                entries: kept.entries.into_iter().filter(|entry| entry.index > kept.truncated.index).collect(),
                ..Recovered::default()
            };
            found.insert(*partition, recovered);
        }
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PARTITION: PartitionId = PartitionId(1);

    fn entry(index: u64) -> LogEntry {
        LogEntry { index, term: 1, ..LogEntry::default() }
    }

    fn write(disk: &mut LogDisk, ticket: u64, index: u64, must_sync: bool) {
        let hard_state = Some(HardState { term: 1, vote: 2, ..HardState::default() });
        let persist = Persist { ticket, hard_state, entries: vec![entry(index)], must_sync, ..Persist::default() };
        disk.ask(LogRound { persists: vec![(PARTITION, persist)], ..LogRound::default() });
    }

    fn last(disk: &mut LogDisk) -> u64 {
        disk.recover(0).unwrap().get(&PARTITION).map_or(0, Recovered::last)
    }

    #[test]
    fn a_power_failure_never_loses_synced_data() {
        let mut survivors = std::collections::BTreeSet::new();
        for seed in 0..20 {
            let mut disk = LogDisk::new(None);
            write(&mut disk, 1, 1, true);
            assert!(disk.begin() && !disk.begin());
            assert_eq!(disk.complete(0, false), Done::Written(1));
            write(&mut disk, 2, 2, false);
            disk.begin();
            disk.complete(0, false);
            let crash = if seed % 2 == 0 { Crash::Kill } else { Crash::Power };
            let loss = disk.crash(crash, true, &mut Rng::new(seed));
            let last = last(&mut disk);
            assert_eq!((loss.lost as u64, loss.torn), (2 - last, last == 1));
            assert!(last == 2 || (last == 1 && crash == Crash::Power));
            survivors.insert((crash == Crash::Power, last));
        }
        assert_eq!(survivors.len(), 3, "a power failure sometimes loses data, and sometimes not");
    }

    #[test]
    fn a_failed_sync_is_reported() {
        let mut disk = LogDisk::new(None);
        write(&mut disk, 1, 1, true);
        disk.begin();
        assert_eq!(disk.complete(0, true), Done::SyncFailed);
    }

    #[test]
    fn rot_below_the_watermark_is_found_at_start() {
        let mut disk = LogDisk::new(None);
        for index in 1..=3 {
            write(&mut disk, index, index, true);
            disk.begin();
            disk.complete(index * WATERMARK_EVERY_US, false);
        }
        assert_eq!(last(&mut disk), 3);
        assert!(disk.rot(&mut Rng::new(1)));
        assert!(disk.recover(0).unwrap_err().contains("has lost synced data"));
    }

    #[test]
    fn recovery_finds_the_truncated_log_and_the_replaced_end() {
        let mut disk = LogDisk::new(None);
        (1..=5).for_each(|index| write(&mut disk, index, index, true));
        let begins = Truncated { index: 2, term: 1 };
        let truncations = vec![(PARTITION, Truncation { begins, delete_to: 1 })];
        disk.ask(LogRound { truncations, ..LogRound::default() });
        write(&mut disk, 6, 4, true);
        disk.begin();
        disk.complete(0, false);
        let found = disk.recover(0).unwrap().remove(&PARTITION).unwrap();
        assert_eq!((found.truncated.index, found.entries.len(), found.last()), (2, 2, 4));
        let read = |range| disk.read(PARTITION, &range, 2).iter().map(|entry| entry.index).collect::<Vec<_>>();
        assert_eq!((read(2..=4), read(1..=4)), (vec![2, 3], vec![]), "a deleted entry cannot be read");
    }
}
