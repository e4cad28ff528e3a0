//! Manages the files in the directory's folder, and records which database is current.
//!
//! ```text
//! directory.db        database 0, created together with the folder
//! directory-7.db      database 7, received as a snapshot
//! current             the number of the current database, and its snapshot; without the file: 0
//! copy-9.db           a copy of the current database, to be sent to a peer
//! ```
//!
//! A snapshot is written to a database with a new number. Replacing `current` with one rename makes
//! it the current one. A file is never renamed to the name of a database, because SQLite would then
//! use the write-ahead log of the old database.
//!
//! All other databases are left over from a crash or were replaced. They are deleted when the
//! folder is opened.

use std::ffi::OsStr;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use rove_core::directory::DirectoryError;
use rove_core::raft::Install;
use xxhash_rust::xxh3::xxh3_64;

use crate::storage::access_changes::AccessChanges;
use crate::storage::damaged::Damage;
use crate::storage::installed;

const POINTER: &str = "current";
const NEW_POINTER: &str = "current.new";
/// The suffixes of the files that SQLite creates for a database.
const SUFFIXES: [&str; 4] = ["", "-wal", "-shm", "-journal"];

/// The folder. Cheap to clone.
#[derive(Clone, Debug)]
pub struct DirectoryFiles(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    dir: PathBuf,
    current: AtomicU32,
    used: AtomicU32,
    damage: Damage,
    access_changes: AccessChanges,
}

impl DirectoryFiles {
    /// Opens or creates the folder, and deletes databases that are not current. Only this user can
    /// read the folder, because it holds password hashes.
    pub(super) fn open(dir: &Path) -> Result<Self, DirectoryError> {
        let made = fs::DirBuilder::new().recursive(true).mode(0o700).create(dir);
        made.map_err(|error| failed(dir, &error))?;
        let number = read_pointer(dir)?.map_or(0, |(number, _)| number);
        let files = Self(Arc::new(Inner {
            dir: dir.to_owned(),
            current: AtomicU32::new(number),
            used: AtomicU32::new(number),
            damage: Damage::default(),
            access_changes: AccessChanges::default(),
        }));
        files.delete_leftovers().map_err(|error| failed(dir, &error))?;
        Ok(files)
    }

    /// Returns whether the database was found to be damaged.
    pub fn damage(&self) -> &Damage {
        &self.0.damage
    }

    pub fn access_changes(&self) -> &AccessChanges {
        &self.0.access_changes
    }

    pub(super) fn current(&self) -> u32 {
        self.0.current.load(Ordering::Acquire)
    }

    pub(super) fn database(&self, number: u32) -> PathBuf {
        self.0.dir.join(name(number))
    }

    pub(super) fn create_database(&self) -> Result<(u32, PathBuf, File), DirectoryError> {
        let number = self.next_number();
        let path = self.database(number);
        let file = create(&path).map_err(|error| failed(&path, &error))?;
        Ok((number, path, file))
    }

    pub(super) fn create_copy(&self) -> Result<(PathBuf, File), DirectoryError> {
        let path = self.0.dir.join(format!("copy-{}.db", self.next_number()));
        let file = create(&path).map_err(|error| failed(&path, &error))?;
        Ok((path, file))
    }

    fn next_number(&self) -> u32 {
        self.0.used.fetch_add(1, Ordering::AcqRel) + 1
    }

    /// Returns the snapshot that the current database came from, or `None` if there was none.
    pub fn installed(&self) -> Result<Option<Install>, DirectoryError> {
        Ok(read_pointer(&self.0.dir)?.map(|(_, install)| install))
    }

    /// Makes database `number` the current one, atomically and durably.
    pub(super) fn make_current(&self, number: u32, install: &Install) -> Result<(), DirectoryError> {
        let dir = &self.0.dir;
        let row = installed::encode(number, install)
            .ok_or_else(|| DirectoryError::Store("the members of a snapshot cannot be encoded".to_owned()))?;
        let replace = || -> io::Result<()> {
            let new = dir.join(NEW_POINTER);
            delete(&new)?;
            let mut file = create(&new)?;
            file.write_all(&xxh3_64(&row).to_be_bytes())?;
            file.write_all(&row)?;
            file.sync_all()?;
            fs::rename(&new, dir.join(POINTER))?;
            self.sync()
        };
        replace().map_err(|error| failed(dir, &error))?;
        self.0.current.store(number, Ordering::Release);
        Ok(())
    }

    pub(super) fn sync(&self) -> io::Result<()> {
        File::open(&self.0.dir)?.sync_all()
    }

    fn delete_leftovers(&self) -> io::Result<()> {
        let current = name(self.current());
        for entry in fs::read_dir(&self.0.dir)? {
            let entry = entry?;
            let file = entry.file_name();
            let ours = |file: &OsStr| {
                let file = file.to_str()?;
                let database = file.strip_suffix("-wal").or_else(|| file.strip_suffix("-shm")).unwrap_or(file);
                let database = database.strip_suffix("-journal").unwrap_or(database);
                let is_one = database == name(0) || numbered(database, "directory-") || numbered(database, "copy-");
                Some((is_one && database != current) || file == NEW_POINTER)
            };
            if ours(&file).unwrap_or(false) {
                fs::remove_file(entry.path())?;
            }
        }
        Ok(())
    }
}

/// Deletes a database with all files that SQLite has created for it. Open connections can still
/// read it.
pub(super) fn delete_database(path: &Path) -> io::Result<()> {
    SUFFIXES.iter().try_for_each(|suffix| {
        let mut path = path.as_os_str().to_owned();
        path.push(suffix);
        delete(Path::new(&path))
    })
}

/// Opens or creates a file that only this user can read. SQLite gives its other files the same
/// mode.
pub(super) fn create(path: &Path) -> io::Result<File> {
    OpenOptions::new().create(true).truncate(false).read(true).write(true).mode(0o600).open(path)
}

pub(super) fn failed(path: &Path, error: &io::Error) -> DirectoryError {
    DirectoryError::Store(format!("{}: {error}", path.display()))
}

fn name(number: u32) -> String {
    if number == 0 { "directory.db".to_owned() } else { format!("directory-{number}.db") }
}

fn numbered(file: &str, prefix: &str) -> bool {
    let number = file.strip_prefix(prefix).and_then(|rest| rest.strip_suffix(".db"));
    number.is_some_and(|number| number.parse::<u32>().is_ok())
}

fn delete(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Reads `checksum (8) | row`. See [`installed`] for the row.
fn read_pointer(dir: &Path) -> Result<Option<(u32, Install)>, DirectoryError> {
    let path = dir.join(POINTER);
    let bytes = match fs::read(&path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(failed(&path, &error)),
    };
    let row = bytes.split_first_chunk().filter(|(sum, row)| u64::from_be_bytes(**sum) == xxh3_64(row));
    let read = row.and_then(|(_, row)| installed::decode(row));
    read.map(Some).ok_or_else(|| DirectoryError::Corrupt(format!("{} is damaged", path.display())))
}
