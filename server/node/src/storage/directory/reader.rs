//! Reads the directory, and follows when a snapshot replaces the database.

use rove_core::directory::DirectoryError;
use rusqlite::Connection;

use super::files::DirectoryFiles;
use super::read_only;
use super::sql::DirectoryRows;

/// A read-only connection to the committed data. Each thread of the read pool has one.
#[derive(Debug)]
pub struct DirectoryReader {
    files: DirectoryFiles,
    number: u32,
    rows: DirectoryRows<Box<Connection>>,
}

impl DirectoryFiles {
    pub fn reader(&self) -> Result<DirectoryReader, DirectoryError> {
        DirectoryReader::open(self.clone())
    }
}

impl DirectoryReader {
    pub(super) fn open(files: DirectoryFiles) -> Result<Self, DirectoryError> {
        let number = files.current();
        let rows = DirectoryRows::new(Box::new(read_only(&files.database(number))?), files.damage().clone());
        Ok(Self { files, number, rows })
    }

    /// Opens another reader of the same directory.
    pub fn another(&self) -> Result<Self, DirectoryError> {
        Self::open(self.files.clone())
    }

    /// Returns the rows of the current database.
    pub fn rows(&mut self) -> Result<&DirectoryRows<Box<Connection>>, DirectoryError> {
        while self.number != self.files.current() {
            *self = Self::open(self.files.clone())?;
        }
        Ok(&self.rows)
    }
}
