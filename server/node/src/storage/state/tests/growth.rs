//! Counts the bytes that look-ups and the scrubber cost, in a store and in one ten times as large.

use std::collections::BTreeMap;

use rocksdb::perf::{PerfContext, PerfMetric, PerfStatsLevel, set_perf_stats};
use rocksdb::{BlockBasedOptions, Cache, WaitForCompactOptions};

use super::*;

/// The bytes of a step of the scrubber, and of a file.
const STEP: usize = 64 << 10;

fn key(number: u32) -> Vec<u8> {
    [&PARTITION.0.to_be_bytes()[..], &[200], &number.to_be_bytes()].concat()
}

fn put(db: &StateDb, rows: impl IntoIterator<Item = (u32, Vec<u8>)>) {
    let mut batch = WriteBatch::default();
    rows.into_iter().for_each(|(number, value)| batch.put(key(number), value));
    db.write(&batch).unwrap();
    db.flush().unwrap();
}

/// Rewrites all files into the last level.
fn compact(db: &StateDb) {
    let mut options = rocksdb::CompactOptions::default();
    options.set_bottommost_level_compaction(rocksdb::BottommostLevelCompaction::Force);
    db.db.compact_range_opt(None::<&[u8]>, None::<&[u8]>, &options);
}

/// Returns the bytes that are read from files to look up missing keys.
fn bytes_to_miss(db: &StateDb, numbers: impl Iterator<Item = u32>) -> u64 {
    set_perf_stats(PerfStatsLevel::EnableCount);
    let mut counts = PerfContext::default();
    counts.reset();
    numbers.for_each(|number| assert_eq!(db.get(&key(number)).unwrap(), None));
    counts.metric(PerfMetric::BlockReadByte)
}

/// Opens a state as the release 5a9476a does: with one filter and one index for each file, and
/// no prefixes in the filter.
fn open_as_released(path: &Path, cache: usize) -> StateDb {
    let mut options = rocksdb::Options::default();
    let mut table = BlockBasedOptions::default();
    options.create_if_missing(true);
    table.set_block_cache(&Cache::new_lru_cache(cache));
    table.set_cache_index_and_filter_blocks(true);
    table.set_bloom_filter(10.0, false);
    table.set_block_size(16 << 10);
    table.set_format_version(5);
    options.set_block_based_table_factory(&table);
    let db = DB::open(&options, path).unwrap();
    let generations = Generations::open(&db, &unlogged()).unwrap();
    StateDb::new(db, generations, 1)
}

fn fill_even(db: &StateDb, rows: u32) {
    put(db, (0..rows).map(|number| (2 * number, vec![1])));
    compact(db);
}

#[test]
fn a_look_up_reads_a_piece_of_a_filter_that_is_larger_than_the_cache() {
    const CACHE: usize = 64 << 10;
    let bytes = [20_000, 200_000].map(|rows| {
        let [new, old] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let small = StateOptions { block_cache: CACHE, ..StateOptions::default() };
        [StateDb::open(new.path(), &small).unwrap(), open_as_released(old.path(), CACHE)].map(|db| {
            fill_even(&db, rows);
            bytes_to_miss(&db, (0..100).map(|number| number * 37 % 100 * (rows / 50) + 1)) / 100
        })
    });
    println!("bytes for a look-up, with filters in pieces and whole: {bytes:?}");
    assert!(bytes.iter().all(|[new, _]| *new < 8 << 10) && bytes[1][1] > 200_000, "{bytes:?}");
}

#[test]
fn head_rows_are_read_from_the_files_once_until_a_snapshot() {
    let directory = tempfile::tempdir().unwrap();
    let db = open(directory.path());
    let member = |account: u8| [&PARTITION.0.to_be_bytes()[..], &[3], &[7; 16], &[account]].concat();
    let join = |account: u8| {
        db.write(&WriteBatch { ops: vec![Op::Put(member(account).into(), vec![account].into())] }).unwrap();
        db.flush().unwrap();
    };
    set_perf_stats(PerfStatsLevel::EnableCount);
    // Returns the members, and whether RocksDB has searched for them.
    let members = || {
        let mut counts = PerfContext::default();
        let mut found = Vec::new();
        counts.reset();
        let mut add = |_: &[u8], value: &[u8]| {
            found.push(value[0]);
            true
        };
        db.scan(&member(0), &member(9), false, &mut add).unwrap();
        assert_eq!(db.get(&member(1)).unwrap().is_some(), found.contains(&1));
        (found, counts.metric(PerfMetric::UserKeyComparisonCount) > 0)
    };
    join(1);
    assert_eq!(members(), (vec![1], true));
    join(2);
    assert_eq!(members(), (vec![1, 2], false));
    db.install(&db.stage(PARTITION).unwrap(), &install(1)).unwrap();
    assert!(members().0.is_empty());
}

/// Returns the key of an event.
fn event(conversation: u8, seq: u8) -> Vec<u8> {
    [&PARTITION.0.to_be_bytes()[..], &[7], &[conversation; 16], &[seq]].concat()
}

/// Writes a file with one event of each of these conversations.
fn add_file(db: &StateDb, conversations: &[u8], seq: u8) {
    db.db.set_options(&[("disable_auto_compactions", "true")]).unwrap();
    let ops = conversations.iter().map(|conversation| Op::Put(event(*conversation, seq).into(), vec![seq].into()));
    db.write(&WriteBatch { ops: ops.collect() }).unwrap();
    db.flush().unwrap();
}

fn seqs(db: &impl StateRead, from: &[u8], to: &[u8], descending: bool) -> Vec<u8> {
    let mut found = Vec::new();
    let mut add = |_: &[u8], value: &[u8]| {
        found.push(value[0]);
        true
    };
    db.scan(from, to, descending, &mut add).unwrap();
    found
}

#[test]
fn a_scan_of_one_conversation_reads_only_its_files() {
    let directory = tempfile::tempdir().unwrap();
    let db = open(directory.path());
    add_file(&db, &[1, 5, 9], 1);
    (2..10).for_each(|seq| add_file(&db, &[1, 9], seq));
    set_perf_stats(PerfStatsLevel::EnableCount);
    let mut counts = PerfContext::default();
    counts.reset();
    assert_eq!(seqs(&db, &event(5, 0), &event(5, 99), false), [1]);
    assert_eq!(counts.metric(PerfMetric::BlockReadCount), 1);
}

#[test]
fn scans_find_all_rows_in_files_with_and_without_prefixes() {
    let directory = tempfile::tempdir().unwrap();
    add_file(&open_as_released(directory.path(), 8 << 20), &[1, 5], 1);
    add_file(&open(directory.path()), &[5, 9], 2);
    let check = |db: &dyn StateRead| {
        assert_eq!(seqs(&db, &event(5, 0), &event(5, 99), false), [1, 2]);
        assert_eq!(seqs(&db, &event(5, 0), &event(5, 99), true), [2, 1]);
        // The range begins with a prefix that no file has.
        assert_eq!(seqs(&db, &event(2, 0), &event(9, 99), false), [1, 2, 2]);
        assert_eq!(seqs(&db, &event(1, 0), &event(8, 99), true), [2, 1, 1]);
    };
    check(&open(directory.path()));
    check(&open(directory.path()).snapshot());
    check(&open_as_released(directory.path(), 8 << 20));
}

#[test]
fn files_with_whole_filters_and_with_pieces_are_read_both_ways() {
    let directory = tempfile::tempdir().unwrap();
    fill_even(&open_as_released(directory.path(), 8 << 20), 500_000);
    // RocksDB would divide this cache into shards of 512 KiB. The filter has 625 KB.
    let db = StateDb::open(directory.path(), &StateOptions { block_cache: 8 << 20, ..StateOptions::default() });
    let db = db.unwrap();
    let bytes = bytes_to_miss(&db, (0..100).map(|number| 2 * number + 1));
    assert!(bytes < 2 << 20, "the filter is not read again and again: {bytes} bytes");
    put(&db, [(1, vec![2])]);
    let both = |db: &StateDb| [0, 1].map(|number| db.get(&key(number)).unwrap().unwrap()[0]);
    assert_eq!(both(&db), [1, 2]);
    drop(db);
    assert_eq!(both(&open_as_released(directory.path(), 8 << 20)), [1, 2]);
}

#[test]
fn the_blocks_of_deleted_files_leave_the_cache() {
    let directory = tempfile::tempdir().unwrap();
    let (db, _) = with_texts(directory.path(), 2_000);
    let cached = || db.db.property_int_value("rocksdb.block-cache-usage").unwrap().unwrap();
    assert_eq!(all(&db).len(), 2_000);
    assert!(cached() > 2_000_000);
    compact(&db);
    db.db.wait_for_compact(&WaitForCompactOptions::default()).unwrap();
    assert!(cached() < 500_000, "{} bytes", cached());
}

/// Returns a state of small files, and its values. They are random, so the files contain them.
fn with_texts(path: &Path, rows: u32) -> (StateDb, Vec<Vec<u8>>) {
    let db = open(path);
    db.db.set_options(&[("target_file_size_base", &STEP.to_string())]).unwrap();
    let text = |_| (0..64).flat_map(|_| rand::random::<u128>().to_le_bytes()).collect();
    let texts: Vec<Vec<u8>> = (0..rows).map(text).collect();
    put(&db, (0..).zip(texts.iter().cloned()));
    compact(&db);
    (db, texts)
}

fn files(db: &StateDb) -> BTreeMap<String, usize> {
    db.db.live_files().unwrap().into_iter().map(|file| (file.name, file.size)).collect()
}

fn is_on_disk(db: &StateDb, text: &[u8]) -> bool {
    db.db.wait_for_compact(&WaitForCompactOptions::default()).unwrap();
    let files = std::fs::read_dir(db.db.path()).unwrap().filter_map(|file| std::fs::read(file.unwrap().path()).ok());
    files.into_iter().any(|bytes| bytes.windows(16).any(|part| part == &text[500..516]))
}

/// Scrubs the whole state. Returns the bytes of the files that were replaced.
fn rewritten(db: &StateDb) -> usize {
    let before = files(db);
    assert_eq!(db.scrub_in_steps(&[], STEP, |_| true), Ok(true));
    let after = files(db);
    before.into_iter().filter(|(name, _)| !after.contains_key(name)).map(|(_, size)| size).sum()
}

#[test]
fn the_scrubber_rewrites_only_the_files_with_old_values() {
    for rows in [500, 5_000] {
        let directory = tempfile::tempdir().unwrap();
        let (db, texts) = with_texts(directory.path(), rows);
        assert_eq!(rewritten(&db), 0);
        put(&db, [(300, vec![0])]);
        assert!(is_on_disk(&db, &texts[300]));
        let bytes = rewritten(&db);
        println!("rewritten: {bytes} of {} bytes", db.disk_bytes().unwrap());
        assert!(bytes < 4 * STEP, "{bytes} bytes");
        assert!(!is_on_disk(&db, &texts[300]) && is_on_disk(&db, &texts[301]));
    }
}

#[test]
fn the_scrubber_finds_old_values_at_every_place_of_a_step() {
    let directory = tempfile::tempdir().unwrap();
    let (db, texts) = with_texts(directory.path(), 200);
    // A step has 64 rows.
    for (number, is_deleted) in [(0, false), (64, false), (65, true), (128, true), (199, true), (198, false), (1, true)]
    {
        // A reader makes the compaction keep the old value in the file of the new one.
        let reader = db.snapshot();
        let mut batch = WriteBatch::default();
        if is_deleted {
            batch.delete(key(number));
        } else {
            batch.put(key(number), vec![0]);
        }
        db.db.set_options(&[("disable_auto_compactions", "true")]).unwrap();
        db.write(&batch).unwrap();
        if number % 2 == 0 {
            compact(&db);
        }
        drop(reader);
        assert!(is_on_disk(&db, &texts[number as usize]), "{number}");
        rewritten(&db);
        assert!(!is_on_disk(&db, &texts[number as usize]), "{number}");
    }
}

#[test]
fn the_scrubber_removes_a_replaced_generation() {
    let directory = tempfile::tempdir().unwrap();
    let (db, texts) = with_texts(directory.path(), 200);
    db.db.set_options(&[("disable_auto_compactions", "true")]).unwrap();
    db.install(&db.stage(PARTITION).unwrap(), &install(1)).unwrap();
    assert!(is_on_disk(&db, &texts[100]));
    rewritten(&db);
    assert!(!is_on_disk(&db, &texts[100]));
    assert_eq!(rewritten(&db), 0);
}

#[test]
fn the_scrubber_continues_at_its_position_after_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let (db, texts) = with_texts(directory.path(), 640);
    put(&db, [(600, vec![0])]);
    let mut positions = Vec::new();
    let stopped = db.scrub_in_steps(&[], STEP, |position| {
        positions.push(position.to_vec());
        positions.len() < 8
    });
    assert!(stopped == Ok(false) && is_on_disk(&db, &texts[600]));
    drop(db);
    let db = open(directory.path());
    let mut steps = 0;
    let finished = db.scrub_in_steps(&positions[7], STEP, |_| {
        steps += 1;
        true
    });
    assert!(finished == Ok(true) && steps <= 4 && !is_on_disk(&db, &texts[600]), "{steps} steps");
}

#[test]
fn the_scrubber_finds_damage_in_a_file_that_it_does_not_rewrite() {
    let directory = tempfile::tempdir().unwrap();
    let (db, texts) = with_texts(directory.path(), 200);
    let path = |name: &String| directory.path().join(name.trim_start_matches('/'));
    for path in files(&db).keys().map(path) {
        let mut bytes = std::fs::read(&path).unwrap();
        if let Some(at) = bytes.windows(16).position(|part| part == &texts[100][500..516]) {
            bytes[at] ^= 1;
            std::fs::write(path, bytes).unwrap();
        }
    }
    assert!(matches!(db.scrub(&[], |_| true), Err(StoreError::Corrupt(_))));
    assert!(db.damage().reason().is_some());
}
