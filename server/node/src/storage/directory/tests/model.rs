//! A model of the store: any puts, removals and scans give the same rows in SQLite as in memory.

use std::ops::Bound;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rove_core::directory::MemoryDirectory;
use rove_core::directory::tables::{self, Column, ColumnType, Condition, Scan, Table, Value};

use super::*;

/// Returns one of a few values, so that keys collide and scans find rows.
fn value(random: &mut StdRng, column: &Column) -> Value {
    let text = *["", "a", "ab", "B", "ä"].choose(random).unwrap();
    match column.kind {
        _ if column.name == "one" => Value::Integer(1),
        _ if column.may_be_null && random.random() => Value::Null,
        ColumnType::Integer => Value::Integer(*[i64::MIN, -1, 0, 1, 2, i64::MAX].choose(random).unwrap()),
        ColumnType::Text => Value::Text(text.to_owned()),
        ColumnType::Blob => Value::Blob(text.replace('b', "\0").into_bytes()),
    }
}

fn scan(random: &mut StdRng, table: &'static Table) -> Scan {
    let mut scan = Scan::of(table.indexes.choose(random).unwrap());
    let mut columns = scan.index.columns.iter().map(|name| &table.columns[table.position(name)]);
    let equal = random.random_range(0..=columns.len());
    scan.equal = columns.by_ref().take(equal).map(|column| value(random, column)).collect();
    if let Some(column) = columns.next() {
        for bound in [&mut scan.start, &mut scan.end] {
            *bound = match random.random_range(0..4) {
                0 => Bound::Included(value(random, column)),
                1 => Bound::Excluded(value(random, column)),
                _ => Bound::Unbounded,
            };
        }
    }
    if random.random_ratio(1, 4) {
        scan.condition = table.columns.iter().find(|column| column.may_be_null).map(|it| Condition::IsNull(it.name));
    }
    if random.random() {
        scan.limit = Some(random.random_range(0..4));
    }
    scan
}

/// Returns the rows that a scan visits if every second one counts for its limit.
fn visited(rows: &dyn DirectoryRead, table: &'static Table, scan: &Scan) -> Vec<Vec<Value>> {
    let mut visited = Vec::new();
    let visit = &mut |row| {
        visited.push(row);
        Ok(visited.len() % 2 == 0)
    };
    rows.scan(table, scan, visit).unwrap();
    visited
}

#[test]
fn sqlite_and_memory_agree_on_every_table_and_index() {
    let mut refused = 0;
    let mut found = 0;
    for seed in 0..4 {
        let random = &mut StdRng::seed_from_u64(seed);
        let dir = tempfile::tempdir().unwrap();
        let mut db = DirectoryDb::open(dir.path()).unwrap();
        let mut memory = MemoryDirectory::default();
        for table in tables::all() {
            let mut rows = db.begin().unwrap();
            // A new file has the version of the index of people.
            rows.remove(table, &Scan::of(table.key())).unwrap();
            for _ in 0..60 {
                if random.random_ratio(1, 6) {
                    let scan = scan(random, table);
                    rows.remove(table, &scan).unwrap();
                    memory.remove(table, &scan).unwrap();
                } else {
                    let row: Vec<_> = table.columns.iter().map(|column| value(random, column)).collect();
                    let is_refused = memory.put(table, row.clone()).is_err();
                    assert_eq!(rows.put(table, row).is_err(), is_refused, "seed {seed}, {}", table.name);
                    refused += usize::from(is_refused);
                }
                for scan in [scan(random, table), Scan::of(table.key())] {
                    let expected = visited(&memory, table, &scan);
                    assert_eq!(visited(&rows, table, &scan), expected, "seed {seed}, {}: {scan:?}", table.name);
                    found += expected.len();
                }
            }
            rows.commit().unwrap();
        }
        assert!(db.files().check(|| true).unwrap(), "seed {seed}");
    }
    assert!(refused > 20 && found > 10_000, "only {refused} puts were refused, and {found} rows found");
}
