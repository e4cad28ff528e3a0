//! Every statement finds its rows through the index that its scan names.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Bound;

use rove_core::directory::tables::{self, Scan, Table, Value};
use rove_core::directory::{MemoryDirectory, Visitor};

use super::*;
use crate::storage::directory::statements::Statement;

type Scans = RefCell<BTreeMap<String, (&'static Table, Scan)>>;

/// A store that collects the statements for all scans.
#[derive(Clone)]
struct Spy<'a> {
    rows: MemoryDirectory,
    scans: &'a Scans,
}

impl DirectoryRead for Spy<'_> {
    fn scan(&self, table: &'static Table, scan: &Scan, visit: &mut Visitor<'_>) -> Result<(), DirectoryError> {
        self.scans.borrow_mut().insert(Statement::select(table, scan).text, (table, scan.clone()));
        self.rows.scan(table, scan, visit)
    }
}

impl DirectoryTx for Spy<'_> {
    fn put(&mut self, table: &'static Table, row: Vec<Value>) -> Result<(), DirectoryError> {
        self.rows.put(table, row)
    }

    fn remove(&mut self, table: &'static Table, scan: &Scan) -> Result<(), DirectoryError> {
        let statement = Statement::delete(table, scan, scan.limit.and(Some(&Value::Null)));
        self.scans.borrow_mut().insert(statement.text, (table, scan.clone()));
        self.rows.remove(table, scan)
    }
}

impl DirectoryStore for Spy<'_> {
    fn transaction(
        &mut self,
        work: &mut dyn FnMut(&mut dyn DirectoryTx) -> Result<(), DirectoryError>,
    ) -> Result<(), DirectoryError> {
        let mut copy = self.clone();
        work(&mut copy).map(|()| *self = copy)
    }

    fn read(
        &self,
        work: &mut dyn FnMut(&dyn DirectoryRead) -> Result<(), DirectoryError>,
    ) -> Result<(), DirectoryError> {
        work(self)
    }
}

/// Returns the statements of the contract suite, which calls all queries and changes.
fn statements_of_the_contract() -> BTreeMap<String, (&'static Table, Scan)> {
    let scans = Scans::default();
    contract::suite(|| Spy { rows: MemoryDirectory::default(), scans: &scans });
    scans.into_inner()
}

fn check_plan(connection: &Connection, text: &str, table: &Table, scan: &Scan) {
    let mut statement = connection.prepare(&format!("EXPLAIN QUERY PLAN {text}")).unwrap();
    let steps: Vec<String> = statement.raw_query().mapped(|row| row.get(3)).map(Result::unwrap).collect();
    let plan = format!("{} ", steps.join(" ; "));
    let is_narrowed = !scan.equal.is_empty() || scan.start != Bound::Unbounded || scan.end != Bound::Unbounded;
    assert!(!plan.contains("TEMP B-TREE"), "{text} sorts: {plan}");
    assert!(!is_narrowed || !plan.contains("SCAN"), "{text} reads the whole table: {plan}");
    match scan.index.name {
        Some(name) => assert!(plan.contains(&format!("INDEX {name} ")), "{text}: {plan}"),
        None if scan.index == table.key() => assert!(!plan.contains("INDEX"), "{text}: {plan}"),
        None => assert!(plan.contains("INDEX sqlite_autoindex"), "{text}: {plan}"),
    }
}

#[test]
fn every_query_uses_its_index_and_every_index_has_a_query() {
    let dir = tempfile::tempdir().unwrap();
    let db = DirectoryDb::open(dir.path()).unwrap();
    let statements = statements_of_the_contract();
    for (text, (table, scan)) in &statements {
        check_plan(&db.connection, text, table, scan);
    }
    for table in tables::all() {
        for index in table.indexes {
            let is_used = statements.values().any(|(used, scan)| used.name == table.name && scan.index == index);
            assert!(is_used, "{}: {index:?}", table.name);
            let scan = Scan { equal: vec![Value::Null], ..Scan::of(index) };
            check_plan(&db.connection, &Statement::select(table, &scan).text, table, &scan);
        }
    }
}

#[test]
fn the_cache_has_room_for_all_statements() {
    // The statements of the checksums, the journal and a restore.
    const OTHERS: usize = 20;
    let inserts = tables::all().count();
    let all = statements_of_the_contract().len() + inserts + OTHERS;
    assert!(all <= STATEMENTS, "{all}");
}
