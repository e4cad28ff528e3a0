//! The keys by which rows are read: the indexes that have [checksums](super::checksums).

use rove_core::directory::tables::{self, Condition, Index, Table};

/// A way to find rows: by the values of the first columns of an index.
#[derive(Debug, Clone, Copy)]
pub(super) struct Lookup {
    /// The first byte of its keys. The seal has 0.
    pub(super) number: u8,
    pub(super) table: &'static Table,
    pub(super) index: &'static Index,
    /// The columns of the key. Without any, the lookup returns the whole table.
    pub(super) columns: &'static [&'static str],
}

impl Lookup {
    pub(super) fn of(table: &'static Table, index: &'static Index) -> Option<Self> {
        let checksum = index.checksum?;
        Some(Self { number: checksum.number, table, index, columns: &index.columns[..checksum.columns] })
    }

    /// Returns the lookup whose checksums each belong to one row, if the table has one.
    pub(super) fn of_single_rows(table: &'static Table) -> Option<Self> {
        Self::of(table, table.key()).filter(|lookup| lookup.columns == table.key().columns)
    }

    /// Returns the positions of the columns of the key.
    pub(super) fn positions(self) -> impl Iterator<Item = usize> {
        self.columns.iter().map(|column| self.table.position(column))
    }

    /// Returns the description of the lookup in the seal. Other releases must compute the same.
    pub(super) fn layout(self) -> String {
        let Self { number, table, index, .. } = self;
        let key: Vec<_> = self.positions().collect();
        let condition =
            index.condition.map(|(Condition::IsNull(column) | Condition::HasText(column))| table.position(column));
        format!("{number} {} {} {key:?} {condition:?};", table.name, table.columns.len())
    }
}

pub(super) fn of_table(table: &'static Table) -> impl Iterator<Item = Lookup> {
    table.indexes.iter().filter_map(move |index| Lookup::of(table, index))
}

/// Returns the lookups of all tables, by ascending number.
pub(super) fn all() -> Vec<Lookup> {
    let mut all: Vec<_> = tables::all().flat_map(of_table).collect();
    all.sort_by_key(|lookup| lookup.number);
    all
}
