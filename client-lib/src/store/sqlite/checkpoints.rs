//! Moves pages from the WAL to the database, and clears their unused middles.
//!
//! When SQLite moves a row to another page, a copy can stay between the cell pointers and the cells
//! of the old page, in spite of `secure_delete`. That copy would outlive the row. `VACUUM` removes
//! it, but rewrites the whole store. So the store runs each checkpoint itself, and then writes
//! zeros into the gaps of the pages that the WAL names. SQLite never reads a gap, and the store's
//! lock keeps other writers away.
//!
//! No checkpoint waits for a reader in another process. The store notes that old data is left, and
//! tries again later, at the latest at its next start.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rusqlite::Connection;

use super::values::failed;
use crate::Error;
use crate::store::sidecar::open_private;
use crate::system::disk_error;

/// The size of the WAL above which a checkpoint is due: about SQLite's 1,000 pages.
const WAL_BYTES: u32 = 4 << 20;
const WAL_HEADER: u64 = 32;
const FRAME_HEADER: u64 = 24;
/// Other pages begin with a page number. Below this one, none looks like a page of a tree.
const PAGES: u64 = 2 << 24;
/// The `application_id` of a store in which the pages of earlier releases are cleared too.
const CLEARED: u32 = u32::from_be_bytes(*b"Rove");
/// The `application_id` after a reader has stopped a scrub. If that reader closes the file last,
/// it moves the pages without clearing them. So the next start clears all pages.
const INTERRUPTED: u32 = u32::from_be_bytes(*b"Rov?");
/// How long other statements wait for a lock: rusqlite's default. Readers do not delay them.
const BUSY_TIMEOUT: Duration = Duration::from_secs(5);

/// Must outlive the connection: closing any handle of a file ends all POSIX locks on it.
pub(super) struct Checkpoints {
    database: File,
    wal: PathBuf,
    /// The size of the WAL when a reader last stopped a checkpoint, or 0.
    blocked_bytes: Cell<u64>,
    /// The WAL names all pages that are not cleared, whatever the `application_id` says.
    is_wal_enough: Cell<bool>,
}

/// Returns the unused middle of a page, if the page belongs to a tree.
fn gap(page: &[u8]) -> Option<Range<usize>> {
    let &[kind, _, _, cells_high, cells_low, start_high, start_low] = page.first_chunk()?;
    let header = match kind {
        2 | 5 => 12,
        10 | 13 => 8,
        _ => return None,
    };
    let cells = usize::from(u16::from_be_bytes([cells_high, cells_low]));
    Some(header + 2 * cells..usize::from(u16::from_be_bytes([start_high, start_low])))
}

fn read_at(mut file: &File, offset: u64, bytes: &mut [u8]) -> io::Result<()> {
    file.seek(SeekFrom::Start(offset))?;
    file.read_exact(bytes)
}

/// Runs a checkpoint without waiting. Returns false if a reader has stopped it.
fn checkpoint(connection: &Connection, mode: &str) -> Result<bool, Error> {
    connection.busy_timeout(Duration::ZERO).map_err(failed)?;
    let is_complete = connection.query_row(&format!("PRAGMA wal_checkpoint({mode})"), [], |row| {
        let (is_busy, frames, moved): (bool, i64, i64) = row.try_into()?;
        Ok(!is_busy && frames == moved)
    });
    connection.busy_timeout(BUSY_TIMEOUT).and(is_complete).map_err(failed)
}

fn number(connection: &Connection, pragma: &str) -> Result<u32, Error> {
    connection.pragma_query_value(None, pragma, |row| row.get(0)).map_err(failed)
}

impl Checkpoints {
    /// Creates the database's file before SQLite does, to restrict access: it contains the device's
    /// secret. SQLite's other files inherit the permissions.
    pub(super) fn open(path: &Path) -> Result<Self, Error> {
        let database = open_private(path)?;
        // SQLite follows a symbolic link.
        let mut wal = path.canonicalize().unwrap_or_else(|_| path.to_owned()).into_os_string();
        wal.push("-wal");
        Ok(Self { database, wal: wal.into(), blocked_bytes: Cell::new(0), is_wal_enough: Cell::new(false) })
    }

    /// Turns off the checkpoints that SQLite would run by itself.
    pub(super) fn take_over(connection: &Connection) -> rusqlite::Result<()> {
        connection.pragma_update(None, "wal_autocheckpoint", 0)?;
        connection.pragma_update(None, "journal_size_limit", WAL_BYTES)
    }

    pub(super) fn wal_bytes(&self) -> u64 {
        std::fs::metadata(&self.wal).map_or(0, |file| file.len())
    }

    /// Keeps the WAL small. After an error, the next write tries again. After a reader, a much
    /// later one does, because each attempt sorts the whole WAL.
    pub(super) fn after_write(&self, connection: &Connection) {
        if self.wal_bytes() > self.blocked_bytes.get() + u64::from(WAL_BYTES) {
            _ = self.run(connection);
        }
    }

    /// Returns whether a reader has stopped the last scrub, also in an earlier run.
    pub(super) fn is_interrupted(connection: &Connection) -> bool {
        number(connection, "application_id").is_ok_and(|id| id == INTERRUPTED)
    }

    /// Empties the WAL. Returns false if another process still reads it.
    pub(super) fn scrub(&self, connection: &Connection) -> Result<bool, Error> {
        if self.run(connection)? {
            // The cached pages would bring their gaps back into the WAL.
            connection.execute_batch("PRAGMA shrink_memory").map_err(failed)?;
            if checkpoint(connection, "TRUNCATE")? {
                return Ok(true);
            }
        }
        let id = number(connection, "application_id")?;
        if id != INTERRUPTED {
            self.is_wal_enough.set(id == CLEARED);
            connection.pragma_update(None, "application_id", INTERRUPTED).map_err(failed)?;
        }
        Ok(false)
    }

    /// Runs a checkpoint, and clears the pages if it is complete. Until then, the WAL keeps them.
    fn run(&self, connection: &Connection) -> Result<bool, Error> {
        if !checkpoint(connection, "PASSIVE")? {
            self.blocked_bytes.set(self.wal_bytes());
            return Ok(false);
        }
        self.blocked_bytes.set(0);
        let was_cleared = number(connection, "application_id")? == CLEARED;
        // The store never has this setting, whose pages can look like those of trees.
        if number(connection, "auto_vacuum")? == 0 {
            let all = !was_cleared && !self.is_wal_enough.get();
            self.clear(number(connection, "page_size")?, all)
                .map_err(|error| disk_error(self.wal.display(), &error))?;
        }
        if !was_cleared {
            connection.pragma_update(None, "application_id", CLEARED).map_err(failed)?;
        }
        Ok(true)
    }

    fn clear(&self, page_bytes: u32, all: bool) -> io::Result<()> {
        let mut file = &self.database;
        let size = u64::from(page_bytes);
        let mut page = vec![0; page_bytes as usize];
        let count = file.metadata()?.len() / size;
        let numbers = if all { (1..=count).collect() } else { self.pages_in_wal(size)? };
        let mut has_written = false;
        // The first page has only the schema.
        for number in numbers.into_iter().filter(|number| (2..=count).contains(number) && count < PAGES) {
            let offset = (number - 1) * size;
            read_at(file, offset, &mut page)?;
            if let Some(gap) = gap(&page)
                && let Some(unused) = page.get_mut(gap.clone()).filter(|unused| unused.iter().any(|byte| *byte != 0))
            {
                unused.fill(0);
                file.seek(SeekFrom::Start(offset + gap.start as u64))?;
                file.write_all(unused)?;
                has_written = true;
            }
        }
        if has_written { file.sync_data() } else { Ok(()) }
    }

    fn pages_in_wal(&self, page_bytes: u64) -> io::Result<BTreeSet<u64>> {
        let frame_bytes = FRAME_HEADER + page_bytes;
        let mut numbers = BTreeSet::new();
        let frames = self.wal_bytes().saturating_sub(WAL_HEADER) / frame_bytes;
        if frames > 0 {
            let wal = File::open(&self.wal)?;
            let mut number = [0; 4];
            for frame in 0..frames {
                read_at(&wal, WAL_HEADER + frame * frame_bytes, &mut number)?;
                numbers.insert(u32::from_be_bytes(number).into());
            }
        }
        Ok(numbers)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Changes rows of many sizes, and then erases all. Returns whether the file still has a text.
    fn leaves_texts(clears: bool) -> bool {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a.db");
        let (_lock, checkpoints, connection) = super::super::connect(&path).unwrap();
        connection.execute_batch("PRAGMA synchronous = OFF; CREATE TABLE t (a PRIMARY KEY, b) WITHOUT ROWID").unwrap();
        assert!(checkpoints.scrub(&connection).unwrap());
        for step in 0..3_000_u32 {
            let text = "kumquat ".repeat([1, 5, 40, 90, 600][step as usize % 5]);
            connection.execute("REPLACE INTO t VALUES (?1, ?2)", (step * 7_919 % 1_201, text)).unwrap();
            if clears {
                checkpoints.after_write(&connection);
                assert!(checkpoints.wal_bytes() < 2 * u64::from(WAL_BYTES));
            }
        }
        connection.execute("UPDATE t SET b = replace(b, 'kumquat', '-------')", []).unwrap();
        assert!(if clears { checkpoints.scrub(&connection) } else { checkpoint(&connection, "TRUNCATE") }.unwrap());
        let whole = "SELECT count(*), (SELECT * FROM pragma_integrity_check) FROM t WHERE trim(b, '- ') = ''";
        assert_eq!(connection.query_row(whole, [], |row| Ok((row.get(0)?, row.get(1)?))), Ok((1_201, "ok".to_owned())));
        std::fs::read(&path).unwrap().windows(7).any(|bytes| bytes == b"kumquat")
    }

    #[test]
    fn moved_rows_leave_no_copy_in_the_file() {
        assert_eq!([false, true].map(leaves_texts), [true, false]);
    }
}
