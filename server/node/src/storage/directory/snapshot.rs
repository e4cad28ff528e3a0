//! Copies the directory for a peer, and installs a database that was received from one.
//!
//! A copy is made with SQLite's backup in one read transaction, so it shows a single moment. Its
//! applied index is known before the copy begins, so that the Raft log after it can be kept.
//!
//! The backup copies damaged pages too. So both the sender and the receiver check a copy, because
//! either can have a release without checksums.

use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use rove_core::directory::{DirectoryError, DirectoryRead as _};
use rove_core::raft::Install;
use rusqlite::backup::{Backup, StepResult};
use rusqlite::{Connection, Transaction};

use super::files::{DirectoryFiles, delete_database, failed};
use super::sql::{self, DirectoryRows};
use super::{DirectoryDb, check, checksums, connect, read_only, schema};
use crate::storage::damaged::Damage;

/// The number of pages between two calls of `may_continue`: 4 MiB.
const PAGES: i32 = 1_024;

/// The directory at one moment, before it is copied. Blocks checkpoints while it exists.
pub struct DirectoryCapture {
    files: DirectoryFiles,
    connection: Connection,
    applied: u64,
}

impl DirectoryCapture {
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// Copies the directory to a separate file. Calls `may_continue` regularly, and returns `None`
    /// as soon as it returns false.
    pub fn copy(self, may_continue: impl Fn() -> bool) -> Result<Option<DirectoryCopy>, DirectoryError> {
        let (path, file) = self.files.create_copy()?;
        // Deletes the file if a later step fails.
        let copy = DirectoryCopy { path, file, original: self.files.clone() };
        let mut to = connect(&copy.path)?;
        // Syncs are unnecessary: after a crash the copy is deleted anyway.
        to.pragma_update(None, "synchronous", "OFF").map_err(sql::store)?;
        let failed = sql::noted(self.files.damage());
        let backup = Backup::new(&self.connection, &mut to).map_err(&failed)?;
        while may_continue() {
            match backup.step(PAGES).map_err(&failed)? {
                StepResult::Done => return Ok(Some(copy)),
                StepResult::More => {}
                other => return Err(DirectoryError::Store(format!("the copy cannot be made: {other:?}"))),
            }
        }
        Ok(None)
    }
}

/// A copy of the directory in a separate file. Dropping it deletes the file.
pub struct DirectoryCopy {
    path: PathBuf,
    file: File,
    original: DirectoryFiles,
}

impl DirectoryCopy {
    /// Checks the copy like [`DirectoryFiles::check`]. If it is damaged, checks the original too,
    /// so that the node learns whether it must replace that.
    pub fn check(&self, may_continue: impl Fn() -> bool) -> Result<bool, DirectoryError> {
        let checked = connect(&self.path).and_then(|connection| check::interruptibly(connection, &may_continue));
        if matches!(checked, Err(DirectoryError::Corrupt(_))) {
            self.original.check(may_continue)?;
        }
        checked
    }

    /// Reads or changes the copy in a transaction.
    pub fn change<T>(
        &self,
        work: impl FnOnce(&mut DirectoryRows<Transaction<'_>>) -> Result<T, DirectoryError>,
    ) -> Result<T, DirectoryError> {
        let mut connection = connect(&self.path)?;
        connection.pragma_update(None, "secure_delete", true).map_err(sql::store)?;
        // With a write-ahead log, the changes might not be in the file.
        connection.query_row("PRAGMA journal_mode = DELETE", [], |_| Ok(())).map_err(sql::store)?;
        checksums::watch_changes(&connection).map_err(sql::store)?;
        let mut rows = DirectoryRows::new(connection.transaction().map_err(sql::store)?, Damage::default());
        let result = work(&mut rows)?;
        rows.commit().map(|()| result)
    }

    /// Returns chunk `number`, counted from 0, or `None` after the last. Each has `limit` bytes,
    /// but the last may be shorter.
    pub fn chunk(&self, number: u64, limit: usize) -> std::io::Result<Option<Bytes>> {
        let mut chunk = vec![0; limit];
        let mut filled = 0;
        while filled < limit {
            let at = number.saturating_mul(limit as u64).saturating_add(filled as u64);
            match self.file.read_at(&mut chunk[filled..], at)? {
                0 => break,
                read => filled += read,
            }
        }
        chunk.truncate(filled);
        Ok((filled > 0).then(|| chunk.into()))
    }
}

impl Drop for DirectoryCopy {
    fn drop(&mut self) {
        delete_or_warn(&self.path);
    }
}

/// A database that is being received from a peer, invisible to readers.
///
/// If it is not installed, call [`StagedDirectory::discard`]. After a crash, the next start deletes
/// it.
#[derive(Debug)]
pub struct StagedDirectory {
    number: u32,
    path: PathBuf,
    file: File,
}

impl StagedDirectory {
    /// Appends a chunk. It is durable only after [`StagedDirectory::applied`].
    pub fn write(&mut self, chunk: &[u8]) -> Result<(), DirectoryError> {
        self.file.write_all(chunk).map_err(|error| failed(&self.path, &error))
    }

    /// Makes the database durable and checks it. Returns the index of the last applied entry. Reads
    /// the whole file. In a database of an earlier release, it does not check the indexes: a
    /// backup may be the only copy.
    ///
    /// # Errors
    /// The disk fails, the database is damaged or not a directory, or a newer program wrote it.
    pub fn applied(&self) -> Result<u64, DirectoryError> {
        self.finish(check::trees)
    }

    /// Like [`StagedDirectory::applied`], but always checks the indexes.
    pub fn applied_with_sound_indexes(&self) -> Result<u64, DirectoryError> {
        self.finish(check::trees_and_indexes)
    }

    fn finish(&self, check_without_sums: fn(&Connection) -> rusqlite::Result<()>) -> Result<u64, DirectoryError> {
        let sync = || self.file.sync_all();
        sync().map_err(|error| failed(&self.path, &error))?;
        let received = connect(&self.path)?;
        let is_sealed = checksums::is_sealed(&received).map_err(sql::store)?;
        if is_sealed { check::everything(&received) } else { check_without_sums(&received) }.map_err(sql::store)?;
        if schema::check(&received)? == 0 {
            return Err(DirectoryError::Corrupt("the database is not a directory".to_owned()));
        }
        drop(received);
        // This computes missing checksums, so that the install does not delay the writer.
        let connection = DirectoryDb::open_database(&self.path)?;
        let applied = DirectoryRows::new(&connection, Damage::default()).meta()?.applied;
        connection.close().map_err(|(_, error)| sql::store(error))?;
        sync().map_err(|error| failed(&self.path, &error))?;
        Ok(applied)
    }

    pub fn discard(self) {
        delete_or_warn(&self.path);
    }
}

impl DirectoryFiles {
    /// Captures the present state of the directory, to copy it for a peer.
    pub fn capture(&self) -> Result<DirectoryCapture, DirectoryError> {
        let connection = read_only(&self.database(self.current()))?;
        connection.execute_batch("BEGIN").map_err(sql::store)?;
        // The first read determines the moment.
        let applied = DirectoryRows::new(&connection, self.damage().clone()).meta()?.applied;
        Ok(DirectoryCapture { files: self.clone(), connection, applied })
    }

    pub fn stage(&self) -> Result<StagedDirectory, DirectoryError> {
        let (number, path, file) = self.create_database()?;
        Ok(StagedDirectory { number, path, file })
    }
}

impl DirectoryDb {
    /// Makes a staged database the current one, durably, and deletes the old one. Readers switch by
    /// themselves.
    ///
    /// A crash leaves either the old or the new database current. [`DirectoryFiles::installed`]
    /// tells which.
    ///
    /// # Errors
    /// The disk or the database fails. It is then unknown which database is current, and the node
    /// must stop.
    pub fn install(&mut self, staged: StagedDirectory, install: &Install) -> Result<(), DirectoryError> {
        let before = self.files.database(self.files.current());
        let StagedDirectory { number, path, file } = staged;
        drop(file);
        let connection = Self::open_database(&path)?;
        self.files.sync().map_err(|error| failed(&path, &error))?;
        self.files.make_current(number, install)?;
        // The connection must be closed before its files are deleted.
        drop(std::mem::replace(&mut self.connection, connection));
        self.is_watched = false;
        self.files.access_changes().of_everything();
        delete_or_warn(&before);
        Ok(())
    }
}

fn delete_or_warn(path: &Path) {
    if let Err(error) = delete_database(path) {
        // The next start deletes the remaining files.
        tracing::warn!(path = %path.display(), %error, "a copy of the directory could not be deleted");
    }
}
