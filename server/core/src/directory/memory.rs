//! An in-memory directory for tests and the simulator.

use std::collections::BTreeMap;
use std::ops::{Bound, RangeBounds as _};
use std::sync::Arc;

use super::error::DirectoryError;
use super::store::{DirectoryRead, DirectoryStore, DirectoryTx, Visitor};
use super::tables::{Condition, Index, Scan, Table, Value};

/// A row or a key. It is shared, because the simulator copies the directory often.
type Shared = Arc<[Value]>;

/// A directory in memory. Only changes through [`DirectoryStore::transaction`] can be rolled back.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MemoryDirectory {
    /// For each index of each table, the rows by their [keys](key_of). No inner map is empty.
    indexes: BTreeMap<(&'static str, &'static Index), BTreeMap<Shared, Shared>>,
}

fn meets(table: &Table, condition: Option<Condition>, row: &[Value]) -> bool {
    condition.is_none_or(|condition| match condition {
        Condition::IsNull(column) => row[table.position(column)] == Value::Null,
        Condition::HasText(column) => matches!(&row[table.position(column)], Value::Text(text) if !text.is_empty()),
    })
}

/// Returns the values that order a row in an index.
fn key_of(table: &Table, index: &'static Index, row: &[Value]) -> Vec<Value> {
    table.order(index).map(|column| row[table.position(column)].clone()).collect()
}

impl MemoryDirectory {
    /// Returns the rows of a scan, without its limit.
    fn selected(&self, table: &'static Table, scan: &Scan) -> impl Iterator<Item = &Shared> {
        let mut first = scan.equal.clone();
        if let Bound::Included(value) | Bound::Excluded(value) = &scan.start {
            first.push(value.clone());
        }
        let is_within = |key: &[Value], bounds: (Bound<&Value>, Bound<&Value>)| {
            key.starts_with(&scan.equal) && key.get(scan.equal.len()).is_none_or(|next| bounds.contains(next))
        };
        let rows = self.indexes.get(&(table.name, scan.index));
        let later = rows.map(|rows| rows.range::<[Value], _>((Bound::Included(&first[..]), Bound::Unbounded)));
        later
            .into_iter()
            .flatten()
            .take_while(move |(key, _)| is_within(key, (Bound::Unbounded, scan.end.as_ref())))
            .filter(move |(key, _)| is_within(key, (scan.start.as_ref(), Bound::Unbounded)))
            .map(|(_, row)| row)
            .filter(move |row| meets(table, scan.condition, row))
    }

    /// Returns the row that has the same values as `row` in a unique index.
    fn same_in(&self, table: &'static Table, index: &'static Index, row: &[Value]) -> Option<Shared> {
        let mut equal = key_of(table, index, row);
        equal.truncate(index.columns.len());
        self.selected(table, &Scan { equal, ..Scan::of(index) }).next().cloned()
    }

    fn remove_row(&mut self, table: &'static Table, row: &[Value]) {
        for index in table.indexes {
            let rows = self.indexes.entry((table.name, index)).or_default();
            rows.remove(&key_of(table, index, row)[..]);
            if rows.is_empty() {
                self.indexes.remove(&(table.name, index));
            }
        }
    }
}

impl DirectoryRead for MemoryDirectory {
    fn scan(&self, table: &'static Table, scan: &Scan, visit: &mut Visitor<'_>) -> Result<(), DirectoryError> {
        let mut rows = self.selected(table, scan);
        let mut left = scan.limit.unwrap_or(usize::MAX);
        while left > 0 {
            let Some(row) = rows.next() else { break };
            left -= usize::from(visit(row.to_vec())?);
        }
        Ok(())
    }
}

impl DirectoryTx for MemoryDirectory {
    fn put(&mut self, table: &'static Table, row: Vec<Value>) -> Result<(), DirectoryError> {
        let old = self.same_in(table, table.key(), &row);
        for index in table.indexes[1..].iter().filter(|index| index.is_unique) {
            if self.same_in(table, index, &row).is_some_and(|same| Some(same) != old) {
                return Err(DirectoryError::Store(format!("another {} has the same {:?}", table.name, index.columns)));
            }
        }
        if let Some(old) = old {
            self.remove_row(table, &old);
        }
        let row = Shared::from(row);
        for index in table.indexes.iter().filter(|index| meets(table, index.condition, &row)) {
            self.indexes.entry((table.name, index)).or_default().insert(key_of(table, index, &row).into(), row.clone());
        }
        Ok(())
    }

    fn remove(&mut self, table: &'static Table, scan: &Scan) -> Result<(), DirectoryError> {
        let rows: Vec<_> = self.selected(table, scan).take(scan.limit.unwrap_or(usize::MAX)).cloned().collect();
        for row in rows {
            self.remove_row(table, &row);
        }
        Ok(())
    }
}

impl DirectoryStore for MemoryDirectory {
    fn transaction(
        &mut self,
        work: &mut dyn FnMut(&mut dyn DirectoryTx) -> Result<(), DirectoryError>,
    ) -> Result<(), DirectoryError> {
        let mut copy = self.clone();
        work(&mut copy)?;
        *self = copy;
        Ok(())
    }
    fn read(
        &self,
        work: &mut dyn FnMut(&dyn DirectoryRead) -> Result<(), DirectoryError>,
    ) -> Result<(), DirectoryError> {
        work(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_memory_directory_passes_the_contract() {
        crate::directory::contract::suite(MemoryDirectory::default);
    }
}
