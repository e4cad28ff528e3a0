//! Checks a whole database: its schema, its trees and indexes, and the checksums of its rows.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::thread;
use std::time::Duration;

use crossbeam_channel::{RecvTimeoutError, bounded};
use rove_core::directory::DirectoryError;
use rusqlite::Connection;

use super::checksums::{self, damaged};
use super::files::DirectoryFiles;
use super::{read_only, sql};

/// The time between two calls of `may_continue`: too short to delay a stop noticeably.
const ASK_EVERY: Duration = Duration::from_millis(50);
/// The position of the "write version" in SQLite's header, and its value in WAL mode.
const WRITE_VERSION: (u64, u8) = (18, 2);

impl DirectoryFiles {
    /// Reads the whole current database, and blocks checkpoints meanwhile. Calls `may_continue`
    /// regularly, and returns false if that has ended the check.
    ///
    /// # Errors
    /// The database cannot be read, or is damaged. [`DirectoryFiles::damage`] then has the reason.
    pub fn check(&self, may_continue: impl Fn() -> bool) -> Result<bool, DirectoryError> {
        // A new connection has nothing in its cache.
        let checked = read_only(&self.database(self.current())).and_then(|it| interruptibly(it, may_continue));
        if let Err(DirectoryError::Corrupt(reason)) = &checked {
            self.damage().found(reason);
        }
        checked
    }
}

/// Runs [`everything`] on another thread, because SQLite checks all indexes in one call.
pub(super) fn interruptibly(connection: Connection, may_continue: impl Fn() -> bool) -> Result<bool, DirectoryError> {
    let handle = connection.get_interrupt_handle();
    let (done, result) = bounded(1);
    let check = move || _ = done.send(connection.execute_batch("BEGIN").and_then(|()| everything(&connection)));
    thread::scope(|scope| {
        let thread = thread::Builder::new().name("rove-check".to_owned()).spawn_scoped(scope, check);
        thread.map_err(|error| DirectoryError::Store(format!("the check cannot start: {error}")))?;
        let mut is_stopped = false;
        loop {
            match result.recv_timeout(ASK_EVERY) {
                Ok(Err(_)) if is_stopped => return Ok(false),
                Ok(checked) => return checked.map(|()| true).map_err(sql::store),
                // The scope passes the panic on.
                Err(RecvTimeoutError::Disconnected) => return Ok(false),
                Err(RecvTimeoutError::Timeout) => is_stopped |= !may_continue(),
            }
            // SQLite forgets an interrupt between two statements, so it is repeated.
            if is_stopped {
                handle.interrupt();
            }
        }
    })
}

/// Checks a database that this release has opened before. Needs a transaction.
pub(super) fn everything(connection: &Connection) -> rusqlite::Result<()> {
    if !checksums::is_sealed(connection)? {
        return Err(damaged("the checksums are missing".to_owned()));
    }
    trees_and_indexes(connection)?;
    checksums::verify(connection)
}

/// Checks the pages, and that each index agrees with its table.
pub(super) fn trees_and_indexes(connection: &Connection) -> rusqlite::Result<()> {
    ask_sqlite(connection, "PRAGMA main.integrity_check(1)")
}

pub(super) fn trees(connection: &Connection) -> rusqlite::Result<()> {
    ask_sqlite(connection, "PRAGMA main.quick_check(1)")
}

fn ask_sqlite(connection: &Connection, pragma: &str) -> rusqlite::Result<()> {
    let found: String = connection.query_row(pragma, [], |row| row.get(0))?;
    if found == "ok" { Ok(()) } else { Err(damaged(found.replace('\n', " "))) }
}

/// Checks the one byte whose damage SQLite would report as a read-only database.
pub(super) fn header(file: &File) -> Result<(), DirectoryError> {
    let (position, highest) = WRITE_VERSION;
    let mut version = [0];
    // SQLite reports a file that cannot be read.
    if file.read_at(&mut version, position).is_ok() && version[0] > highest {
        return Err(DirectoryError::Corrupt("the header of the database is damaged".to_owned()));
    }
    Ok(())
}
