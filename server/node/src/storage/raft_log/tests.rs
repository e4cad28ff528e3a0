//! Tests of the log on disk, with restarts.

mod killed;
mod model;

use super::*;

const ONE: PartitionId = PartitionId(1);
const TWO: PartitionId = PartitionId(2);

fn entries(range: std::ops::RangeInclusive<u64>, term: u64) -> Vec<LogEntry> {
    range.map(|index| LogEntry { index, term, data: format!("{term}/{index}").into(), ..LogEntry::default() }).collect()
}

fn persist(entries: Vec<LogEntry>, term: u64, commit: u64) -> Persist {
    let hard_state = HardState { term, commit, vote: 1, ..HardState::default() };
    Persist { ticket: 1, hard_state: Some(hard_state), entries, must_sync: true, ..Persist::default() }
}

fn write(log: &RaftLog, partition: PartitionId, persist: &Persist) {
    let mut changes = LogWrite::default();
    changes.persist(partition, persist).unwrap();
    assert!(log.write(changes).unwrap().synced.is_some());
}

#[test]
fn a_write_of_several_partitions_is_read_back_by_each() {
    let dir = tempfile::tempdir().unwrap();
    let log = RaftLog::open(dir.path()).unwrap();
    let mut changes = LogWrite::default();
    let conf_state = ConfState { voters: vec![1, 2, 3], ..ConfState::default() };
    let with_members = Persist { conf_state: Some((conf_state.clone(), 2)), ..persist(entries(1..=3, 1), 1, 2) };
    changes.persist(ONE, &with_members).unwrap();
    changes.persist(TWO, &persist(entries(1..=1, 4), 4, 0)).unwrap();
    log.write(changes).unwrap();
    drop(log);

    let log = RaftLog::open(dir.path()).unwrap();
    let one = log.load(ONE, 2).unwrap();
    assert_eq!((one.entries, one.hard_state.commit, one.applied), (entries(1..=3, 1), 2, 2));
    assert_eq!((one.conf_state, one.conf_index), (conf_state, 2));
    let two = log.load(TWO, 0).unwrap();
    assert_eq!((two.entries, two.hard_state.term), (entries(1..=1, 4), 4));
    assert_eq!(log.load(PartitionId(0), 0).unwrap().last(), 0);
}

#[test]
fn new_entries_replace_conflicting_ones_even_within_one_write() {
    let dir = tempfile::tempdir().unwrap();
    let log = RaftLog::open(dir.path()).unwrap();
    write(&log, ONE, &persist(entries(1..=5, 1), 1, 2));
    let mut changes = LogWrite::default();
    changes.persist(ONE, &persist(entries(6..=7, 1), 1, 2)).unwrap();
    changes.persist(ONE, &persist(entries(3..=4, 2), 2, 2)).unwrap();
    log.write(changes).unwrap();
    let expected = [entries(1..=2, 1), entries(3..=4, 2)].concat();
    assert_eq!(log.load(ONE, 0).unwrap().entries, expected);
    drop(log);
    assert_eq!(RaftLog::open(dir.path()).unwrap().load(ONE, 0).unwrap().entries, expected);
}

#[test]
fn a_truncated_log_accepts_new_entries_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let log = RaftLog::open(dir.path()).unwrap();
    write(&log, ONE, &persist(entries(1..=5, 1), 1, 5));
    let mut changes = LogWrite::default();
    changes.truncate(ONE, truncation(5)).unwrap();
    log.write(changes).unwrap();
    write(&log, ONE, &persist(entries(6..=6, 2), 2, 5));
    drop(log);
    let found = RaftLog::open(dir.path()).unwrap().load(ONE, 5).unwrap();
    assert_eq!((found.truncated, found.entries), (Truncated { index: 5, term: 1 }, entries(6..=6, 2)));
}

#[test]
fn a_snapshot_replaces_the_whole_log_even_within_one_write() {
    for one_write in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let log = RaftLog::open(dir.path()).unwrap();
        write(&log, ONE, &persist(entries(1..=100, 1), 1, 40));
        write(&log, TWO, &persist(entries(1..=3, 1), 1, 3));
        let begins = Truncated { index: 80, term: 3 };
        let conf_state = ConfState { voters: vec![1, 4], learners: vec![5], ..ConfState::default() };
        let reset =
            Persist { reset: Some(begins), conf_state: Some((conf_state.clone(), 80)), ..persist(Vec::new(), 3, 80) };
        let mut changes = LogWrite::default();
        changes.persist(ONE, &persist(entries(101..=103, 1), 1, 40)).unwrap();
        if !one_write {
            log.write(changes).unwrap();
            changes = LogWrite::default();
        }
        changes.persist(ONE, &reset).unwrap();
        changes.persist(ONE, &persist(entries(81..=82, 3), 3, 81)).unwrap();
        // This truncation was decided before the snapshot arrived.
        changes.truncate(ONE, truncation(30)).unwrap();
        log.write(changes).unwrap();
        let check = |log: &RaftLog| {
            let found = log.load(ONE, 80).unwrap();
            assert_eq!((found.truncated, found.entries), (begins, entries(81..=82, 3)));
            assert_eq!((found.conf_state, found.conf_index), (conf_state.clone(), 80));
            assert_eq!((found.hard_state.term, found.hard_state.commit), (3, 81));
            assert_eq!(log.load(TWO, 3).unwrap().entries, entries(1..=3, 1), "the other partition is unchanged");
        };
        check(&log);
        drop(log);
        let log = RaftLog::open(dir.path()).unwrap();
        check(&log);
        write(&log, ONE, &persist(entries(83..=83, 3), 3, 82));
        drop(log);
        let found = RaftLog::open(dir.path()).unwrap().load(ONE, 80).unwrap();
        assert_eq!((found.last(), found.conf_index), (83, 80));
    }
}

#[test]
fn a_purge_frees_space_and_keeps_entries_that_are_not_truncated() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_small(dir.path());
    write(&log, TWO, &persist(entries(1..=3, 1), 1, 3));
    for byte in 1..=200u8 {
        let data = vec![byte; 4_096];
        let index = u64::from(byte);
        let entry = LogEntry { index, term: 1, data: data.into(), ..LogEntry::default() };
        write(&log, ONE, &persist(vec![entry], 1, index - 1));
        if index % 20 == 0 {
            let mut changes = LogWrite::default();
            changes.truncate(ONE, truncation(index - 5)).unwrap();
            log.write(changes).unwrap();
            log.purge().unwrap();
        }
    }
    assert!(log.used_bytes() < 300 * 1024, "{} bytes", log.used_bytes());
    let check = |log: &RaftLog| {
        let found = log.load(ONE, 195).unwrap();
        assert_eq!((found.truncated.index, found.entries.len(), found.last()), (195, 5, 200));
        assert_eq!(log.load(TWO, 0).unwrap().entries, entries(1..=3, 1));
    };
    check(&log);
    drop(log);
    let log = open_small(dir.path());
    check(&log);
    log.purge().unwrap();
    check(&log);
}

/// Deletes all entries up to `index`.
fn truncation(index: u64) -> Truncation {
    Truncation { begins: Truncated { index, term: 1 }, delete_to: index }
}

#[test]
fn entries_before_the_start_of_the_log_can_be_read_until_deleted() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_small(dir.path());
    for index in 1..=100 {
        let entry = LogEntry { index, term: 1, data: vec![7; 4_096].into(), ..LogEntry::default() };
        write(&log, ONE, &persist(vec![entry], 1, index - 1));
        let mut changes = LogWrite::default();
        changes.truncate(ONE, Truncation { delete_to: index.min(10), ..truncation(index) }).unwrap();
        log.write(changes).unwrap();
        log.purge().unwrap();
    }
    let read = |log: &RaftLog, range, bytes| {
        log.read(ONE, &range, bytes).map(|found| found.iter().map(|entry| entry.index).collect::<Vec<_>>())
    };
    assert_eq!(read(&log, 11..=100, 0).unwrap(), [11]);
    assert_eq!(read(&log, 50..=100, 3 * 4_200).unwrap(), [50, 51, 52]);
    assert_eq!(read(&log, 99..=100, usize::MAX).unwrap(), [99, 100]);
    assert!(read(&log, 5..=100, 0).is_err(), "it is deleted");
    drop(log);
    let log = open_small(dir.path());
    let found = log.load(ONE, 100).unwrap();
    assert_eq!((found.truncated.index, found.entries.len()), (100, 0), "a restart does not load them");
    assert_eq!(found.kept.unwrap().bytes(), 90 * 4_096);
    let mut changes = LogWrite::default();
    changes.truncate(ONE, truncation(100)).unwrap();
    log.write(changes).unwrap();
    log.purge().unwrap();
    assert!(log.used_bytes() < 200 * 1024, "{} bytes", log.used_bytes());
}

/// Opens a log with small files, so that purges soon delete some.
fn open_small(dir: &Path) -> RaftLog {
    RaftLog::open_with(dir, 16 * 1024, 64 * 1024).unwrap()
}

/// Writes 240 KiB of entries of `partition` after `last`, and truncates and purges as a node does.
/// Returns the new last index.
fn keep_busy(log: &RaftLog, partition: PartitionId, last: u64) -> u64 {
    for index in last + 1..=last + 64 {
        // A purge may copy the entry that a truncation keeps. Large ones would fill the engine's
        // file for old entries, and the engine would replace it by one without deleted entries.
        let bytes = if index % 16 == 0 { 1 } else { 4_096 };
        let entry = LogEntry { index, term: 1, data: vec![1; bytes].into(), ..LogEntry::default() };
        write(log, partition, &persist(vec![entry], 1, index - 1));
        if index % 16 == 0 {
            let mut changes = LogWrite::default();
            changes.truncate(partition, truncation(index)).unwrap();
            log.write(changes).unwrap();
            log.purge().unwrap();
        }
    }
    last + 64
}

/// Checks that a quiet partition can append after its log was fully truncated, purged and reopened.
/// `without_any_entry` truncates as earlier versions did.
fn truncate_completely(without_any_entry: bool) {
    let dir = tempfile::tempdir().unwrap();
    let log = open_small(dir.path());
    write(&log, ONE, &persist(entries(1..=3, 1), 1, 3));
    // A purge copies the three entries to the engine's file for old entries, where they stay.
    let busy = keep_busy(&log, TWO, 0);
    write(&log, ONE, &persist(entries(4..=9, 1), 1, 9));
    let begins = Truncated { index: 9, term: 1 };
    let mut changes = LogWrite::default();
    changes.truncate(ONE, truncation(9)).unwrap();
    if without_any_entry {
        changes.batch.add_command(region(ONE), Command::Compact { index: 10 });
    }
    log.write(changes).unwrap();
    // These purges delete the file that records the truncation.
    keep_busy(&log, TWO, busy);
    drop(log);

    let log = open_small(dir.path());
    let found = log.load(ONE, 9).unwrap();
    assert_eq!((found.truncated, found.entries), (begins, Vec::new()));
    write(&log, ONE, &persist(entries(10..=10, 2), 2, 9));
    drop(log);
    assert_eq!(open_small(dir.path()).load(ONE, 9).unwrap().entries, entries(10..=10, 2));
}

#[test]
fn a_quiet_partition_survives_full_truncation_purges_and_a_restart() {
    truncate_completely(false);
}

#[test]
fn a_log_that_an_earlier_version_truncated_to_nothing_accepts_entries() {
    truncate_completely(true);
}

/// Returns the last index of a log after a new leader has replaced its end by a shorter one, and
/// the log was fully truncated, purged and reopened.
fn last_after_a_replaced_end(without_any_entry: bool) -> u64 {
    let dir = tempfile::tempdir().unwrap();
    let log = open_small(dir.path());
    write(&log, ONE, &persist(entries(1..=12, 1), 1, 3));
    let busy = keep_busy(&log, TWO, 0);
    write(&log, ONE, &persist(entries(4..=9, 2), 2, 9));
    let mut changes = LogWrite::default();
    changes.truncate(ONE, Truncation { begins: Truncated { index: 9, term: 2 }, delete_to: 9 }).unwrap();
    if without_any_entry {
        changes.batch.add_command(region(ONE), Command::Compact { index: 10 });
    }
    log.write(changes).unwrap();
    keep_busy(&log, TWO, busy);
    drop(log);
    open_small(dir.path()).load(ONE, 9).unwrap().last()
}

#[test]
fn replaced_entries_do_not_return_after_a_full_truncation() {
    assert_eq!(last_after_a_replaced_end(false), 9);
    assert_eq!(last_after_a_replaced_end(true), 12, "only the entry that is kept prevents this");
}

#[test]
fn a_truncation_is_synced_before_a_purge_can_delete_its_entries() {
    let dir = tempfile::tempdir().unwrap();
    let log = RaftLog::open(dir.path()).unwrap();
    write(&log, ONE, &persist(entries(1..=5, 1), 1, 5));
    let mut changes = LogWrite::default();
    changes.truncate(ONE, truncation(3)).unwrap();
    assert!(log.write(changes).unwrap().synced.is_some());
}

#[test]
fn the_identity_is_kept_and_a_newer_layout_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let log = RaftLog::open(dir.path()).unwrap();
    assert_eq!(log.identity().unwrap(), None);
    let identity = Identity { node: NodeId(7), partitions: 6, incarnation: 3 };
    log.set_identity(identity).unwrap();
    log.sync().unwrap();
    drop(log);
    let log = RaftLog::open(dir.path()).unwrap();
    assert_eq!(log.identity().unwrap(), Some(identity));
    let mut changes = LogWrite::default();
    changes.batch.put(NODE_REGION, IDENTITY.to_vec(), vec![LAYOUT + 1]).unwrap();
    log.write(changes).unwrap();
    assert!(matches!(log.identity(), Err(RaftLogError::Layout { found: 2, known: 1 })));
}

#[test]
fn a_torn_write_loses_only_its_own_entries() {
    let dir = tempfile::tempdir().unwrap();
    let log = RaftLog::open(dir.path()).unwrap();
    write(&log, ONE, &persist(entries(1..=3, 1), 1, 3));
    let file = || {
        let mut files: Vec<_> = std::fs::read_dir(dir.path())
            .unwrap()
            .map(|entry| entry.unwrap().path())
            .filter(|path| path.extension().is_some_and(|extension| extension == "raftlog"))
            .collect();
        files.sort();
        files.pop().unwrap()
    };
    let whole = std::fs::read(file()).unwrap();
    write(&log, ONE, &persist(entries(4..=4, 1), 1, 3));
    drop(log);
    // Cuts the last write in the middle, as if its sync had not completed.
    let longer = std::fs::read(file()).unwrap();
    let end = whole.iter().zip(&longer).take_while(|(a, b)| a == b).count();
    std::fs::write(file(), &longer[..end + 20]).unwrap();
    let found = RaftLog::open(dir.path()).unwrap().load(ONE, 3).unwrap();
    assert_eq!(found.entries, entries(1..=3, 1));
}
