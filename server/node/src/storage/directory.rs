//! Stores the directory in SQLite.
//!
//! SQLite runs in WAL mode with `synchronous = NORMAL`, so a commit does not wait for the disk.
//! After a crash the Raft log replays what is missing. The applied index is a row that is written
//! in the same transaction as its changes, so after any crash the two agree.
//!
//! [`DirectoryDb::checkpoint`] moves SQLite's write-ahead log into the database file and makes it
//! durable. The Raft log may be truncated only up to the index that it returns
//! (decision "Separate log and state").
//!
//! Each read compares its rows with their checksums. [`DirectoryFiles::check`] finds the damage in
//! everything else.

mod check;
mod checksums;
mod files;
mod lookups;
mod reader;
mod schema;
mod snapshot;
mod sql;
mod statements;

use std::path::Path;
use std::time::Duration;

use rove_core::directory::{DirectoryError, DirectoryRead, DirectoryStore, DirectoryTx};
use rusqlite::{Connection, OpenFlags, Transaction, TransactionBehavior};

pub use files::DirectoryFiles;
pub use reader::DirectoryReader;
pub use snapshot::{DirectoryCapture, DirectoryCopy, StagedDirectory};
pub use sql::DirectoryRows;

/// How long a connection waits for a lock. The writer holds one for at most one transaction.
const BUSY_TIMEOUT: Duration = Duration::from_secs(5);
/// The limit of cached prepared statements for each connection. There are fewer than this.
const STATEMENTS: usize = 128;

/// The database of the directory, with its only writer.
#[derive(Debug)]
pub struct DirectoryDb {
    files: DirectoryFiles,
    connection: Connection,
    /// Whether the connection collects changes, for the checksums and the journal of the backups.
    is_watched: bool,
}

impl DirectoryDb {
    /// Opens the database in the folder `dir`, or creates both, readable only by this user. Updates
    /// the schema to the newest version, and computes the checksums if it has none.
    ///
    /// # Errors
    /// The folder or the file cannot be used, the file is not a database, or a newer program wrote
    /// it.
    pub fn open(dir: &Path) -> Result<Self, DirectoryError> {
        let files = DirectoryFiles::open(dir)?;
        let path = files.database(files.current());
        let failed = |error| files::failed(&path, &error);
        let file = files::create(&path).map_err(failed)?;
        // The name of a new file is durable only after a sync of its folder.
        file.sync_all().and_then(|()| files.sync()).map_err(failed)?;
        check::header(&file)?;
        // Closing the file later would release SQLite's locks on it.
        drop(file);
        let connection = Self::open_database(&path)?;
        Ok(Self { files, connection, is_watched: false })
    }

    fn open_database(path: &Path) -> Result<Connection, DirectoryError> {
        let mut connection = connect(path)?;
        // On macOS, `fsync` leaves the data in the disk's cache, which a power failure erases.
        connection.pragma_update(None, "fullfsync", true).map_err(sql::store)?;
        let mode: String =
            connection.query_row("PRAGMA journal_mode = WAL", [], |row| row.get(0)).map_err(sql::store)?;
        if mode != "wal" {
            return Err(DirectoryError::Store(format!(
                "{}: the file system does not support WAL mode ({mode})",
                path.display()
            )));
        }
        connection.pragma_update(None, "synchronous", "NORMAL").map_err(sql::store)?;
        // Neither the WAL nor free pages may keep the data of an erased account.
        connection.pragma_update(None, "journal_size_limit", 0).map_err(sql::store)?;
        connection.pragma_update(None, "secure_delete", true).map_err(sql::store)?;
        schema::migrate(&mut connection)?;
        Ok(connection)
    }

    pub fn files(&self) -> &DirectoryFiles {
        &self.files
    }

    /// Begins a transaction. Dropping it rolls it back.
    pub fn begin(&mut self) -> Result<DirectoryRows<Transaction<'_>>, DirectoryError> {
        if !self.is_watched {
            checksums::watch_changes(&self.connection).map_err(sql::noted(self.files.damage()))?;
            self.committed().watch_access()?;
            self.is_watched = true;
        }
        let transaction = self.connection.transaction_with_behavior(TransactionBehavior::Immediate);
        let damage = self.files.damage();
        Ok(DirectoryRows::new(transaction.map_err(sql::noted(damage))?, damage.clone()))
    }

    /// Returns the committed rows, read through the writer's connection.
    pub fn committed(&self) -> DirectoryRows<&Connection> {
        DirectoryRows::new(&self.connection, self.files.damage().clone())
    }

    pub fn reader(&self) -> Result<DirectoryReader, DirectoryError> {
        self.files.reader()
    }

    /// Makes committed transactions durable. Returns the durable applied index, or `None` if a
    /// reader blocked the checkpoint; then try again later. Does not wait for readers.
    ///
    /// # Errors
    /// The database fails. It is then unknown what is durable.
    pub fn checkpoint(&mut self) -> Result<Option<u64>, DirectoryError> {
        let (busy, frames, moved): (i64, i64, i64) = self
            .connection
            .query_row("PRAGMA wal_checkpoint(PASSIVE)", [], |row| Ok((row.get(0)?, row.get(1)?, row.get(2)?)))
            .map_err(sql::noted(self.files.damage()))?;
        if busy != 0 || frames != moved {
            return Ok(None);
        }
        // There is no other writer, so the checkpoint has moved everything that is committed now.
        Ok(Some(self.committed().meta()?.applied))
    }
}

impl DirectoryStore for DirectoryDb {
    fn transaction(
        &mut self,
        work: &mut dyn FnMut(&mut dyn DirectoryTx) -> Result<(), DirectoryError>,
    ) -> Result<(), DirectoryError> {
        let mut rows = self.begin()?;
        work(&mut rows)?;
        rows.commit()
    }

    fn read(
        &self,
        work: &mut dyn FnMut(&dyn DirectoryRead) -> Result<(), DirectoryError>,
    ) -> Result<(), DirectoryError> {
        work(self.reader()?.rows()?)
    }
}

fn connect(path: &Path) -> Result<Connection, DirectoryError> {
    open_with(path, OpenFlags::SQLITE_OPEN_READ_WRITE)
}

fn read_only(path: &Path) -> Result<Connection, DirectoryError> {
    open_with(path, OpenFlags::SQLITE_OPEN_READ_ONLY)
}

fn open_with(path: &Path, mode: OpenFlags) -> Result<Connection, DirectoryError> {
    let connection = Connection::open_with_flags(path, mode | OpenFlags::SQLITE_OPEN_NO_MUTEX).map_err(sql::store)?;
    connection.busy_timeout(BUSY_TIMEOUT).map_err(sql::store)?;
    connection.set_prepared_statement_cache_capacity(STATEMENTS);
    Ok(connection)
}

#[cfg(test)]
mod tests;
