//! Describes tables and their indexes to the stores.

use super::columns::Column;

#[derive(Debug)]
pub struct Table {
    pub name: &'static str,
    pub columns: Vec<Column>,
    /// The first index is the primary key.
    pub indexes: &'static [Index],
}

impl Table {
    pub fn key(&self) -> &'static Index {
        &self.indexes[0]
    }

    /// Returns the position of a column in a row.
    ///
    /// # Panics
    /// The table has no such column.
    #[allow(clippy::expect_used, reason = "all names of columns are constants")]
    pub fn position(&self, column: &str) -> usize {
        self.columns.iter().position(|own| own.name == column).expect("the table has the column")
    }

    /// Returns the columns that order the rows of an index: its own, then those of the primary key.
    pub fn order(&self, index: &'static Index) -> impl Iterator<Item = &'static str> + use<> {
        let rest = self.key().columns.iter().filter(|column| !index.columns.contains(column));
        index.columns.iter().chain(rest).copied()
    }
}

/// An order in which a store finds the rows of a table.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Index {
    /// `None` for the primary key and for a unique column, which are part of their table.
    pub name: Option<&'static str>,
    pub columns: &'static [&'static str],
    pub is_unique: bool,
    /// The index has only the rows that meet this condition.
    pub condition: Option<Condition>,
    pub checksum: Option<Checksum>,
}

impl Index {
    pub(super) const fn key(columns: &'static [&'static str]) -> Self {
        Self { name: None, columns, is_unique: true, condition: None, checksum: None }
    }

    pub(super) const fn named(name: &'static str, columns: &'static [&'static str]) -> Self {
        Self { name: Some(name), is_unique: false, ..Self::key(columns) }
    }

    pub(super) const fn unique(self) -> Self {
        Self { is_unique: true, ..self }
    }

    pub(super) const fn only(self, condition: Condition) -> Self {
        Self { condition: Some(condition), ..self }
    }

    pub(super) const fn checksum(self, number: u8, columns: usize) -> Self {
        Self { checksum: Some(Checksum { number, columns }), ..self }
    }
}

/// Tells a store on disk to keep a checksum for each group of rows that agree in the first columns
/// of an index. A read of a whole group then also notices a missing row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Checksum {
    /// Identifies the checksums of this index on disk. Not 0.
    pub number: u8,
    /// How many of the index's columns make a group. With 0, the table is one group.
    pub columns: usize,
}

/// A condition on a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Condition {
    IsNull(&'static str),
    HasText(&'static str),
}
