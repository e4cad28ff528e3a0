//! The watermark file (`raft-synced`), which records how much of each partition's Raft log is
//! synced, and for how long the node has run.
//!
//! After a crash, the last write to the log may be incomplete, and recovery drops it. A damaged
//! byte in *synced* data would have the same result: a log that is too short. With such a log, a
//! replica could vote for a leader that lacks entries which this replica has acknowledged, and the
//! entries would be lost. So a node refuses to start if a log has less than this file records
//! (faults F16 and F17 of `make faults`).
//!
//! The file has two slots, each with a checksum. They are written in turn, so one of them is always
//! valid. The file is written at most once a second. It does not cover entries that were synced
//! after the last write.
//!
//! Behind the synced lengths, a slot has the [runs](super::runs) of the node, with a checksum of
//! their own. Earlier releases ignore them.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use rove_core::cluster::formation::Boot;
use rove_core::raft::{Persist, Recovered};
use rove_protocol::ids::PartitionId;
use sha2::{Digest as _, Sha256};

use super::runs::{RecordedRuns, RunRecord};

/// The first bytes of a slot: the file type and its version.
const MAGIC: &[u8; 8] = b"rovesyn\x01";

/// The first bytes of the runs in a slot.
const RUNS_MAGIC: &[u8; 8] = b"roverun\x01";

/// Bytes before the content: the magic bytes, the generation, and the number of records or bytes.
const HEADER: usize = 8 * 3;

const RECORD: usize = 2 + 8 * 4;

/// The first bytes of a SHA-256. The checksum detects damage, not manipulation.
const CHECKSUM: usize = 8;

/// Bytes of a slot. It has room for more partitions than a node can have, and covers whole blocks,
/// so a torn write cannot damage the other slot.
const SLOT: u64 = 16 * 1024;

/// The synced part of one partition's log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Synced {
    /// The term in the hard state.
    pub term: u64,
    /// The vote in the hard state, for that term.
    pub vote: u64,
    /// The term of the last entry.
    pub last_term: u64,
    pub last: u64,
}

impl Synced {
    /// Returns the values of a recovered log.
    pub fn of(recovered: &Recovered) -> Self {
        Self {
            term: recovered.hard_state.term,
            vote: recovered.hard_state.vote,
            last_term: recovered.entries.last().map_or(recovered.truncated.term, |entry| entry.term),
            last: recovered.last(),
        }
    }

    /// Updates the values after `persist` was synced too.
    pub fn advance(&mut self, persist: &Persist) {
        if let Some(hard_state) = &persist.hard_state {
            (self.term, self.vote) = (hard_state.term, hard_state.vote);
        }
        if let Some(begins) = persist.reset {
            (self.last_term, self.last) = (begins.term, begins.index);
        }
        if let Some(entry) = persist.entries.last() {
            (self.last_term, self.last) = (entry.term, entry.index);
        }
    }

    /// Returns whether the log ends before `other`, in the order that the recovery checks.
    fn ends_before(&self, other: &Self) -> bool {
        (self.last_term, self.last) < (other.last_term, other.last)
    }

    /// Returns whether a log with the values `found` still has everything that is recorded here.
    fn is_in(&self, found: &Self) -> bool {
        let voted = found.term > self.term || (found.term == self.term && (self.vote == 0 || found.vote == self.vote));
        // A later leader may have replaced the end of the log by a shorter one with a higher term.
        voted && !found.ends_before(self)
    }
}

#[derive(Debug, thiserror::Error)]
pub enum WatermarkError {
    #[error("{path}: {source}")]
    Io { path: PathBuf, source: io::Error },
    #[error("{path} is damaged, so the raft log cannot be checked for losses; {}", super::REBUILD)]
    Damaged { path: PathBuf },
    /// The log has less than was synced.
    #[error(
        "the raft log of partition {partition} has lost synced data: expected {synced:?}, found \
         {found:?}; this replica must not vote: {}",
        super::REBUILD
    )]
    Lost { partition: PartitionId, synced: Synced, found: Synced },
}

pub struct Watermark {
    path: PathBuf,
    file: File,
    generation: u64,
    known: Vec<(PartitionId, Synced)>,
    /// The runs as they were last written.
    written: RecordedRuns,
    runs: Arc<RunRecord>,
}

/// The content of a slot.
struct Slot {
    generation: u64,
    synced: Vec<(PartitionId, Synced)>,
    /// `None` if an earlier release has written the slot.
    runs: Option<RecordedRuns>,
}

impl Watermark {
    pub fn open(path: &Path) -> Result<Self, WatermarkError> {
        let error = |source| WatermarkError::Io { path: path.to_owned(), source };
        let file = OpenOptions::new().create(true).truncate(false).read(true).write(true).open(path).map_err(error)?;
        let length = file.metadata().map_err(error)?.len();
        let mut slots: Vec<Slot> = (0..2).filter_map(|slot| read_slot(&file, slot)).collect();
        slots.sort_by_key(|slot| slot.generation);
        if slots.is_empty() && length > 0 {
            return Err(WatermarkError::Damaged { path: path.to_owned() });
        }
        let runs = slots.iter_mut().rev().find_map(|slot| slot.runs.take()).unwrap_or_default();
        let (generation, known) = slots.pop().map_or((0, Vec::new()), |newest| (newest.generation, newest.synced));
        let record = Arc::new(RunRecord::new(runs.clone()));
        Ok(Self { path: path.to_owned(), file, generation, known, written: runs, runs: record })
    }

    /// Records that a new run of the node begins, durably.
    pub fn begin_run(&mut self, boot: Boot) -> Result<(), WatermarkError> {
        let mut runs = self.written.clone();
        runs.own.begin(boot);
        self.write(&self.known.clone(), &runs)
    }

    /// Records that the replicas start, durably. Does nothing on a node without a cluster.
    pub fn start_replicas(&mut self) -> Result<(), WatermarkError> {
        let mut runs = self.written.clone();
        runs.own.start_replicas();
        if runs == self.written { Ok(()) } else { self.write(&self.known.clone(), &runs) }
    }

    pub fn runs(&self) -> &Arc<RunRecord> {
        &self.runs
    }

    /// Returns an error if the log has less than was synced.
    pub fn check(&self, partition: PartitionId, recovered: &Recovered) -> Result<(), WatermarkError> {
        let Some((_, synced)) = self.known.iter().find(|(of, _)| *of == partition) else { return Ok(()) };
        let found = Synced::of(recovered);
        if synced.is_in(&found) { Ok(()) } else { Err(WatermarkError::Lost { partition, synced: *synced, found }) }
    }

    /// Records the synced part of each log and the runs, durably.
    fn write(&mut self, synced: &[(PartitionId, Synced)], runs: &RecordedRuns) -> Result<(), WatermarkError> {
        let generation = self.generation + 1;
        let mut slot = MAGIC.to_vec();
        slot.extend(generation.to_be_bytes());
        slot.extend((synced.len() as u64).to_be_bytes());
        for (partition, synced) in synced {
            slot.extend(partition.0.to_be_bytes());
            for number in [synced.term, synced.vote, synced.last_term, synced.last] {
                slot.extend(number.to_be_bytes());
            }
        }
        add_checksum(&mut slot, 0);
        add_runs(&mut slot, generation, runs);
        self.file
            .write_all_at(&slot, SLOT * (generation % 2))
            .and_then(|()| self.file.sync_data())
            .map_err(|source| WatermarkError::Io { path: self.path.clone(), source })?;
        self.generation = generation;
        synced.clone_into(&mut self.known);
        runs.clone_into(&mut self.written);
        self.runs.written(&runs.own);
        Ok(())
    }
}

/// The synced part of all logs, and the file that records it. The log writer and the flusher share
/// it.
pub struct SyncedLogs {
    file: Mutex<Watermark>,
    /// By partition.
    synced: Mutex<Vec<Synced>>,
}

impl SyncedLogs {
    pub fn new(file: Watermark, synced: Vec<Synced>) -> Self {
        Self { file: Mutex::new(file), synced: Mutex::new(synced) }
    }

    pub fn get(&self) -> Vec<Synced> {
        self.synced.lock().clone()
    }

    /// Notes that the logs are synced up to here.
    pub fn set(&self, synced: &[Synced]) {
        self.synced.lock().copy_from_slice(synced);
    }

    /// Records the synced part of all logs and the runs in the file, if they have changed. Call it
    /// once a second, and with `stopped` when the node has stopped gracefully.
    pub fn record(&self, stopped: bool) -> Result<(), WatermarkError> {
        let mut file = self.file.lock();
        let synced = by_partition(&self.synced.lock());
        let mut runs = file.runs.next();
        if stopped {
            runs.own.stop();
        }
        if synced == file.known && runs == file.written { Ok(()) } else { file.write(&synced, &runs) }
    }

    /// Prepares a write after which the logs will end at `next`.
    ///
    /// A new leader may replace the end of a log by entries of a lower term, before it sends its
    /// own. The file must not record more than the log will have then. Otherwise, after a crash, a
    /// sound disk would count as one that has lost data.
    pub fn before_write(&self, next: &[Synced]) -> Result<(), WatermarkError> {
        if !next.iter().zip(self.synced.lock().iter()).any(|(next, synced)| next.ends_before(synced)) {
            return Ok(());
        }
        let mut file = self.file.lock();
        let mut synced = self.synced.lock();
        for (synced, next) in synced.iter_mut().zip(next).filter(|(synced, next)| next.ends_before(synced)) {
            (synced.last_term, synced.last) = (next.last_term, next.last);
        }
        let synced = by_partition(&synced);
        let runs = file.written.clone();
        file.write(&synced, &runs)
    }
}

fn by_partition(synced: &[Synced]) -> Vec<(PartitionId, Synced)> {
    (0..).map(PartitionId).zip(synced.iter().copied()).collect()
}

/// Appends the checksum of the bytes from `start` on.
fn add_checksum(slot: &mut Vec<u8>, start: usize) {
    let digest = Sha256::digest(&slot[start..]);
    slot.extend(&digest[..CHECKSUM]);
}

fn add_runs(slot: &mut Vec<u8>, generation: u64, runs: &RecordedRuns) {
    let start = slot.len();
    // This fails only for values that serde cannot describe. These are numbers.
    let content = postcard::to_allocvec(runs).unwrap_or_default();
    slot.extend(RUNS_MAGIC);
    slot.extend(generation.to_be_bytes());
    slot.extend((content.len() as u64).to_be_bytes());
    slot.extend(content);
    add_checksum(slot, start);
}

/// Returns the content of a slot, or `None` if it is damaged.
fn read_slot(file: &File, slot: u64) -> Option<Slot> {
    let mut bytes = vec![0; usize::try_from(SLOT).ok()?];
    let mut read = 0;
    while read < bytes.len() {
        match file.read_at(&mut bytes[read..], SLOT * slot + read as u64).ok()? {
            0 => break,
            more => read += more,
        }
    }
    let (generation, count, rest) = read_header(&bytes, *MAGIC)?;
    let length = HEADER + count.checked_mul(RECORD)?;
    let (content, rest) = checked(&bytes, rest, length)?;
    let synced = content.chunks_exact(RECORD).map(read_synced).collect::<Option<_>>()?;
    let runs = read_header(rest, *RUNS_MAGIC)
        .filter(|(of, ..)| *of == generation)
        .and_then(|(_, length, content)| checked(rest, content, HEADER.checked_add(length)?))
        .and_then(|(content, _)| postcard::from_bytes(content).ok());
    Some(Slot { generation, synced, runs })
}

/// Returns the generation, the number after it, and the bytes after the header.
fn read_header(bytes: &[u8], magic: [u8; 8]) -> Option<(u64, usize, &[u8])> {
    let (header, rest) = bytes.split_at_checked(HEADER)?;
    let number = |at: usize| header[at..at + 8].try_into().ok().map(u64::from_be_bytes);
    (header[..8] == magic).then_some(())?;
    Some((number(8)?, usize::try_from(number(16)?).ok()?, rest))
}

/// Checks the first `length` bytes of `all`, which include a header. Returns the content after the
/// header, and the bytes after the checksum.
fn checked<'a>(all: &[u8], content: &'a [u8], length: usize) -> Option<(&'a [u8], &'a [u8])> {
    let (content, rest) = content.split_at_checked(length.checked_sub(HEADER)?)?;
    let (checksum, rest) = rest.split_at_checked(CHECKSUM)?;
    (Sha256::digest(&all[..length])[..CHECKSUM] == *checksum).then_some((content, rest))
}

fn read_synced(record: &[u8]) -> Option<(PartitionId, Synced)> {
    let partition = PartitionId(u16::from_be_bytes(record[..2].try_into().ok()?));
    let field = |at: usize| record[2 + 8 * at..][..8].try_into().ok().map(u64::from_be_bytes);
    Some((partition, Synced { term: field(0)?, vote: field(1)?, last_term: field(2)?, last: field(3)? }))
}

#[cfg(test)]
mod tests {
    use rove_core::cluster::formation::StoreId;
    use rove_core::cluster::membership::NODES;
    use rove_core::cluster::runs::{Run, Testimony};
    use rove_core::raft::{HardState, LogEntry};
    use rove_protocol::ids::NodeId;

    use super::*;
    use crate::engine::MAX_PARTITIONS;

    const ONE: PartitionId = PartitionId(1);

    fn log(term: u64, vote: u64, last_term: u64, last: u64) -> Recovered {
        let entries = (1..=last).map(|index| LogEntry { index, term: last_term, ..LogEntry::default() }).collect();
        Recovered { hard_state: HardState { term, vote, ..HardState::default() }, entries, ..Recovered::default() }
    }

    fn synced(term: u64, vote: u64, last_term: u64, last: u64) -> Synced {
        Synced { term, vote, last_term, last }
    }

    #[test]
    fn only_a_log_with_less_than_was_synced_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("synced");
        let mut watermark = Watermark::open(&path).unwrap();
        assert!(watermark.check(ONE, &log(0, 0, 0, 0)).is_ok(), "a new watermark accepts any log");
        watermark.write(&[(ONE, synced(3, 1, 2, 5))], &RecordedRuns::default()).unwrap();
        let watermark = Watermark::open(&path).unwrap();
        for whole in [log(3, 1, 2, 5), log(3, 1, 2, 6), log(4, 2, 2, 5), log(3, 1, 3, 4)] {
            assert!(watermark.check(ONE, &whole).is_ok());
        }
        for short in [log(3, 1, 2, 4), log(2, 1, 2, 5), log(3, 0, 2, 5), log(3, 2, 2, 5), log(0, 0, 0, 0)] {
            assert!(matches!(watermark.check(ONE, &short), Err(WatermarkError::Lost { .. })), "{short:?}");
        }
        assert!(watermark.check(PartitionId(2), &log(0, 0, 0, 0)).is_ok());
    }

    #[test]
    fn entries_of_a_lower_term_can_replace_the_synced_end_of_a_log() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("synced");
        let before = synced(7, 1, 7, 80);
        let after = synced(8, 2, 6, 55);
        let logs = SyncedLogs::new(Watermark::open(&path).unwrap(), vec![before]);
        logs.record(false).unwrap();
        logs.before_write(&[after]).unwrap();
        // The node crashes before or after it has written the log.
        let file = Watermark::open(&path).unwrap();
        for found in [log(7, 1, 7, 80), log(8, 2, 6, 55)] {
            assert!(file.check(PartitionId(0), &found).is_ok());
        }
        assert!(file.check(PartitionId(0), &log(8, 2, 6, 54)).is_err());
        assert!(file.check(PartitionId(0), &log(6, 1, 7, 80)).is_err(), "a vote is never recorded lower");
    }

    #[test]
    fn runs_are_counted_with_contact_to_a_peer_and_reported_once_durable() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("synced");
        let boot = |number| Boot { store: StoreId([1; 16]), number, nonce: 10 + number };
        let run = |number, seconds| Run { boot: boot(number), seconds, stopped: false };
        let mut file = Watermark::open(&path).unwrap();
        file.begin_run(boot(1)).unwrap();
        let runs = file.runs().clone();
        let logs = SyncedLogs::new(file, vec![synced(1, 1, 1, 1)]);
        logs.record(false).unwrap();
        assert_eq!(runs.present(), Some(run(1, 0)), "there was no contact");
        runs.heard(NodeId(2), Some(run(7, 70)));
        assert_eq!(runs.present(), Some(run(1, 0)), "not durable yet");
        logs.record(false).unwrap();
        assert_eq!(runs.present(), Some(run(1, 1)));

        let mut again = Watermark::open(&path).unwrap();
        again.begin_run(boot(2)).unwrap();
        assert_eq!(again.runs().remembered(NodeId(2)), Some(run(7, 70)));
        assert_eq!(again.runs().own().compare(Some(run(1, 1))), Testimony::Confirmed);
        assert_eq!(again.runs().own().compare(Some(run(1, 2))), Testimony::WentBack);
        assert!(again.check(PartitionId(0), &log(1, 1, 1, 0)).is_err(), "the lengths of the logs are kept");
    }

    #[test]
    fn a_slot_without_runs_is_valid_and_the_largest_content_fits() {
        let mut slot = MAGIC.to_vec();
        slot.extend(5_u64.to_be_bytes());
        slot.extend(0_u64.to_be_bytes());
        add_checksum(&mut slot, 0);
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("synced");
        std::fs::write(&path, &slot).unwrap();
        let mut earlier = Watermark::open(&path).unwrap();
        assert_eq!((earlier.generation, &earlier.written), (5, &RecordedRuns::default()));

        let largest = u64::MAX;
        let boot = Boot { store: StoreId([255; 16]), number: largest, nonce: largest };
        let peers =
            (0..NODES as u64).map(|node| (NodeId(largest - node), Run { boot, seconds: largest, stopped: true }));
        let mut runs = RecordedRuns { peers: peers.collect(), ..RecordedRuns::default() };
        (0..100).for_each(|_| runs.own.begin(boot));
        let all = (0..=MAX_PARTITIONS).map(|partition| (PartitionId(partition), synced(largest, 1, 1, 1)));
        earlier.write(&all.collect::<Vec<_>>(), &runs).unwrap();
        assert_eq!(Watermark::open(&path).unwrap().written, runs);
    }

    #[test]
    fn one_damaged_slot_is_tolerated_and_two_are_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("synced");
        let mut watermark = Watermark::open(&path).unwrap();
        watermark.write(&[(ONE, synced(1, 1, 1, 1))], &RecordedRuns::default()).unwrap();
        watermark.write(&[(ONE, synced(1, 1, 1, 2))], &RecordedRuns::default()).unwrap();
        let damage = |slot: u64| {
            let file = OpenOptions::new().write(true).open(&path).unwrap();
            file.write_all_at(&[0xff], SLOT * slot + 30).unwrap();
        };
        damage(0);
        let known = Watermark::open(&path).unwrap();
        assert_eq!(known.known, [(ONE, synced(1, 1, 1, 1))]);
        damage(1);
        assert!(matches!(Watermark::open(&path), Err(WatermarkError::Damaged { .. })));
    }
}
