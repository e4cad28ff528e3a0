//! Moves pages from the WAL to the database, and clears their unused middles.
//!
//! When SQLite moves a row to another page, a copy can stay between the cell pointers and the cells
//! of the old page, in spite of `secure_delete`. That copy would outlive the row. `VACUUM` removes
//! it, but rewrites the whole store. So the store runs each checkpoint itself, and then writes
//! zeros into the gaps of the pages that the WAL names. SQLite never reads a gap, and the store's
//! lock keeps other writers away.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::ops::Range;
use std::path::{Path, PathBuf};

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

/// Must outlive the connection: closing any handle of a file ends all POSIX locks on it.
pub(super) struct Checkpoints {
    database: File,
    wal: PathBuf,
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

/// Runs a checkpoint. Returns false if a reader has stopped it.
fn checkpoint(connection: &Connection, mode: &str) -> Result<bool, Error> {
    let is_busy = connection.query_row(&format!("PRAGMA wal_checkpoint({mode})"), [], |row| row.get::<_, bool>(0));
    is_busy.map(|is_busy| !is_busy).map_err(failed)
}

impl Checkpoints {
    /// Creates the database's file before SQLite does, to restrict access: it contains the device's
    /// secret. SQLite's other files inherit the permissions.
    pub(super) fn open(path: &Path) -> Result<Self, Error> {
        let database = open_private(path)?;
        // SQLite follows a symbolic link.
        let mut wal = path.canonicalize().unwrap_or_else(|_| path.to_owned()).into_os_string();
        wal.push("-wal");
        Ok(Self { database, wal: wal.into() })
    }

    /// Turns off the checkpoints that SQLite would run by itself.
    pub(super) fn take_over(connection: &Connection) -> rusqlite::Result<()> {
        connection.pragma_update(None, "wal_autocheckpoint", 0)?;
        connection.pragma_update(None, "journal_size_limit", WAL_BYTES)
    }

    pub(super) fn wal_bytes(&self) -> u64 {
        std::fs::metadata(&self.wal).map_or(0, |file| file.len())
    }

    /// Keeps the WAL small. After an error, the next write tries again.
    pub(super) fn after_write(&self, connection: &Connection) {
        if self.wal_bytes() > u64::from(WAL_BYTES) {
            _ = self.run(connection, "PASSIVE");
        }
    }

    /// Empties the WAL. Returns false if another process still reads it.
    pub(super) fn scrub(&self, connection: &Connection) -> Result<bool, Error> {
        if !self.run(connection, "FULL")? {
            return Ok(false);
        }
        // The cached pages would bring their gaps back into the WAL.
        connection.execute_batch("PRAGMA shrink_memory").map_err(failed)?;
        checkpoint(connection, "TRUNCATE")
    }

    /// Runs a checkpoint, and clears the pages that it has written.
    pub(super) fn run(&self, connection: &Connection, mode: &str) -> Result<bool, Error> {
        let number = |name| connection.pragma_query_value(None, name, |row| row.get::<_, u32>(0)).map_err(failed);
        let (is_complete, is_first) = (checkpoint(connection, mode)?, number("application_id")? != CLEARED);
        // The store never has this setting, whose pages can look like those of trees.
        if number("auto_vacuum")? == 0 {
            self.clear(number("page_size")?, is_first).map_err(|error| disk_error(self.wal.display(), &error))?;
        }
        if is_first {
            connection.pragma_update(None, "application_id", CLEARED).map_err(failed)?;
        }
        Ok(is_complete)
    }

    fn clear(&self, page_bytes: u32, all: bool) -> io::Result<()> {
        let (mut file, size, mut page) = (&self.database, u64::from(page_bytes), vec![0; page_bytes as usize]);
        let count = file.metadata()?.len() / size;
        let (numbers, mut has_written) = (if all { (1..=count).collect() } else { self.pages_in_wal(size)? }, false);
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
        let (frame_bytes, mut numbers) = (FRAME_HEADER + page_bytes, BTreeSet::new());
        let frames = self.wal_bytes().saturating_sub(WAL_HEADER) / frame_bytes;
        if frames > 0 {
            let (wal, mut number) = (File::open(&self.wal)?, [0; 4]);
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
