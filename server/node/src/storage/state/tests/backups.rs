//! Backups read only the written rows, and miss none.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use rove_core::backup::{ChunkId, Cut, Previous};

use super::*;

/// With 4 KiB in each, the rows fill about 30 chunks.
const ROWS: u64 = 500;
const OTHER: PartitionId = PartitionId(4);

fn key(row: u64) -> Vec<u8> {
    in_partition(&[&[100][..], &(row << 8).to_be_bytes()].concat())
}

fn put(db: &StateDb, row: u64, version: u64) {
    let mut batch = WriteBatch::default();
    batch.put(key(row), version.to_be_bytes().repeat(512));
    db.write(&batch).unwrap();
}

#[derive(Default)]
struct Repository {
    objects: BTreeMap<ChunkId, Vec<u8>>,
    previous: Previous,
}

impl Repository {
    /// Returns a state with rows, and its first backup.
    fn of_new(path: &Path) -> (StateDb, Self) {
        let db = open(path);
        let mut repository = Self::default();
        (0..ROWS).for_each(|row| put(&db, row, 0));
        assert!(repository.back_up(&db).is_full);
        (db, repository)
    }

    fn back_up(&mut self, db: &StateDb) -> Cut {
        self.cut(&db.snapshot_for_backup(&[PARTITION]))
    }

    /// Cuts the partition, and checks that the chunks have the rows of the snapshot.
    fn cut(&mut self, snapshot: &BackupSnapshot<'_>) -> Cut {
        let mut emit = |chunk: &[u8]| {
            let id = ChunkId(xxhash_rust::xxh3::xxh3_128(chunk).to_be_bytes());
            self.objects.insert(id, chunk.to_vec());
            Some(id)
        };
        let cut = snapshot.cut(PARTITION, &self.previous, 0, &mut emit).unwrap().unwrap();
        self.previous = Previous { layers: cut.layers.clone(), chunks: [&cut.kept[..], &cut.read].concat() };
        self.objects.retain(|id, _| self.previous.chunks.contains(id));
        let mut rows = Vec::new();
        for mut chunk in self.previous.chunks.iter().map(|id| &self.objects[id][..]) {
            while let Some((key, value, rest)) = snapshot::split_row(chunk) {
                rows.push((in_partition(key), value.to_vec()));
                chunk = rest;
            }
        }
        rows.sort();
        assert!(rows == all(snapshot.rows()), "the rows differ");
        cut
    }
}

#[test]
fn a_backup_has_the_writes_that_race_with_its_snapshot() {
    let dir = tempfile::tempdir().unwrap();
    let ends = AtomicBool::new(false);
    let (db, mut repository) = Repository::of_new(dir.path());
    let (permit, permits) = std::sync::mpsc::sync_channel(0);
    std::thread::scope(|scope| {
        let db = &db;
        let ends = &ends;
        scope.spawn(move || {
            // Short bursts: with many writes, each chunk would be read anyway.
            for (burst, ()) in (1..).zip(permits) {
                let rows = (0..8).take_while(|_| !ends.load(Ordering::Relaxed));
                rows.for_each(|step| put(db, (burst * 7 + step * 61) % ROWS, burst));
            }
        });
        let permit = permit;
        for _ in 0..100 {
            permit.send(()).unwrap();
            std::thread::yield_now();
            let snapshot = db.snapshot_for_backup(&[PARTITION]);
            ends.store(true, Ordering::Relaxed);
            assert!(!repository.cut(&snapshot).is_full);
            ends.store(false, Ordering::Relaxed);
        }
    });
}

#[test]
fn abandoned_and_overlapping_backups_lose_no_write() {
    let dir = tempfile::tempdir().unwrap();
    let (db, mut repository) = Repository::of_new(dir.path());
    put(&db, 10, 1);
    drop(db.snapshot_for_backup(&[PARTITION]));
    put(&db, 200, 1);
    drop(db.snapshot_for_backup(&[OTHER]));
    db.flush().unwrap();
    assert!(db.scrub(&[], |_| true).unwrap());
    let cut = repository.back_up(&db);
    assert_eq!((cut.is_full, cut.read.len()), (false, 2));

    let older = db.snapshot_for_backup(&[PARTITION]);
    put(&db, 300, 1);
    assert!(!repository.back_up(&db).is_full);
    assert!(repository.cut(&older).is_full);
    assert!(!repository.back_up(&db).is_full);
}

#[test]
fn a_change_that_was_not_recorded_causes_a_full_backup() {
    let dir = tempfile::tempdir().unwrap();
    let (db, mut repository) = Repository::of_new(dir.path());
    let physical = |row| db.generations.with(|table| table.physical(&key(row))).unwrap();
    let mut batch = rocksdb::WriteBatch::default();
    batch.delete_range(physical(5), physical(9));
    let earlier = db.snapshot_for_backup(&[PARTITION]);
    db.db.write_opt(batch, &db.unlogged).unwrap();
    // The backup of another partition is the first to notice it.
    drop(db.snapshot_for_backup(&[OTHER]));
    repository.cut(&earlier);
    assert_eq!([(); 2].map(|()| repository.back_up(&db).is_full), [true, false]);

    // A backup comes between all steps of an install.
    let staging = db.stage(PARTITION).unwrap();
    db.stage_chunk(&staging, &db.capture(PARTITION).unwrap().chunk(0, 1 << 20).unwrap().unwrap()).unwrap();
    db.write_installed(&staging, &Install::default()).unwrap();
    assert_eq!([(); 2].map(|()| repository.back_up(&db).is_full), [true, false]);
    db.generations.flip(PARTITION, 1, false);
    assert_eq!([(); 2].map(|()| repository.back_up(&db).is_full), [true, false]);
}

#[test]
fn a_replica_that_is_or_was_thin_keeps_no_chunk() {
    let dir = tempfile::tempdir().unwrap();
    let (db, mut repository) = Repository::of_new(dir.path());
    db.drop_history(PARTITION, &WriteBatch::default()).unwrap();
    db.use_history(PARTITION).unwrap();
    assert_eq!([(); 2].map(|()| repository.back_up(&db).is_full), [true, false]);
    // A cut without a basis asks for the history, which no other node gives.
    db.generations.set_thin(PARTITION, true);
    let cut = db.snapshot_for_backup(&[PARTITION]).cut(PARTITION, &repository.previous, 0, &mut |_| None);
    assert!(cut.is_err());
}
