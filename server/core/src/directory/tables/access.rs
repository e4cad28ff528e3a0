//! Gives typed access to the rows of a store.

use std::marker::PhantomData;
use std::ops::Bound;

use super::columns::{Stored, Value};
use super::layout::{Condition, Index, Table};
use crate::directory::error::DirectoryError;
use crate::directory::store::{DirectoryRead, DirectoryTx};

/// The type of the rows of a table.
pub trait Row: Stored {
    fn table() -> &'static Table;

    /// Writes the row to its table.
    fn put(self, tx: &mut (impl DirectoryTx + ?Sized)) -> Result<(), DirectoryError> {
        let mut values = Vec::with_capacity(Self::table().columns.len());
        self.write(&mut values);
        tx.put(Self::table(), values)
    }

    fn decode(values: Vec<Value>) -> Result<Self, DirectoryError> {
        let invalid = || DirectoryError::Corrupt(format!("a row of the table {} is invalid", Self::table().name));
        Self::read(&mut values.into_iter()).ok_or_else(invalid)
    }
}

/// A range of an index, as a store gets it.
#[derive(Debug, Clone)]
pub struct Scan {
    pub index: &'static Index,
    /// The values of the first columns of the index.
    pub equal: Vec<Value>,
    /// The bounds of the next column.
    pub start: Bound<Value>,
    pub end: Bound<Value>,
    /// Rows that do not meet this condition are skipped.
    pub condition: Option<Condition>,
    pub limit: Option<usize>,
}

impl Scan {
    /// Selects all rows of an index.
    pub const fn of(index: &'static Index) -> Self {
        Self { index, equal: Vec::new(), start: Bound::Unbounded, end: Bound::Unbounded, condition: None, limit: None }
    }

    /// Returns whether the scan selects every row of the index that has the values `equal`.
    pub fn is_whole(&self) -> bool {
        matches!(self, Self { start: Bound::Unbounded, end: Bound::Unbounded, condition: None, limit: None, .. })
    }
}

/// Rows of type `R`, in the order of an index. `A` and `B` are the types of the index's next two
/// columns.
#[derive(Debug)]
#[must_use]
pub struct Selection<R, A, B = ()> {
    scan: Scan,
    types: PhantomData<(R, A, B)>,
}

fn value_of(key: impl Stored) -> Value {
    let mut values = Vec::with_capacity(1);
    key.write(&mut values);
    values.pop().unwrap_or(Value::Null)
}

/// These functions narrow the selection by the next column.
impl<R, A: Stored, B> Selection<R, A, B> {
    pub fn at(mut self, key: A) -> Selection<R, B> {
        key.write(&mut self.scan.equal);
        Selection { scan: self.scan, types: PhantomData }
    }

    pub fn after(mut self, key: A) -> Self {
        self.scan.start = Bound::Excluded(value_of(key));
        self
    }

    pub fn at_least(mut self, key: A) -> Self {
        self.scan.start = Bound::Included(value_of(key));
        self
    }

    pub fn before(mut self, key: A) -> Self {
        self.scan.end = Bound::Excluded(value_of(key));
        self
    }

    pub fn at_most(mut self, key: A) -> Self {
        self.scan.end = Bound::Included(value_of(key));
        self
    }
}

impl<R: Row, A, B> Selection<R, A, B> {
    pub(super) const fn new(index: &'static Index) -> Self {
        Self { scan: Scan::of(index), types: PhantomData }
    }

    pub fn only(mut self, condition: Condition) -> Self {
        self.scan.condition = Some(condition);
        self
    }

    pub fn limit(mut self, rows: usize) -> Self {
        self.scan.limit = Some(rows);
        self
    }

    /// Returns the row of a selection that has at most one.
    pub fn get(self, store: &(impl DirectoryRead + ?Sized)) -> Result<Option<R>, DirectoryError> {
        Ok(self.list(store)?.pop())
    }

    pub fn list(self, store: &(impl DirectoryRead + ?Sized)) -> Result<Vec<R>, DirectoryError> {
        self.map(store, |row| row)
    }

    pub fn map<T>(
        self,
        store: &(impl DirectoryRead + ?Sized),
        convert: impl Fn(R) -> T,
    ) -> Result<Vec<T>, DirectoryError> {
        self.filter_map(store, |row| Ok(Some(convert(row))))
    }

    /// Returns what `pick` makes of the rows. A row that it skips does not count for the limit.
    pub fn filter_map<T>(
        self,
        store: &(impl DirectoryRead + ?Sized),
        pick: impl Fn(R) -> Result<Option<T>, DirectoryError>,
    ) -> Result<Vec<T>, DirectoryError> {
        let mut found = Vec::new();
        store.scan(R::table(), &self.scan, &mut |values| {
            let Some(picked) = pick(R::decode(values)?)? else { return Ok(false) };
            found.push(picked);
            Ok(true)
        })?;
        Ok(found)
    }

    pub fn remove(self, tx: &mut (impl DirectoryTx + ?Sized)) -> Result<(), DirectoryError> {
        tx.remove(R::table(), &self.scan)
    }
}
