//! The files beside the database: `FILE.lock`, `FILE.moved` and `FILE.writer`.
//!
//! **The folder `FILE.moved`** says that the store is somewhere else now, so that no empty store
//! takes its place. Its entries name the places. The adapter for iOS creates it.
//!
//! **The lock** keeps two clients from using one store.
//!
//! **The writer file** detects copies of the database (decision "Writers"). It contains the store's
//! writer and the number of commits that assigned post numbers. The database contains the same
//! values, updated in the same transactions. They differ in two cases:
//!
//! - The database was restored from an older copy: its count is lower, or its writer is another
//!   one.
//! - The database was moved to another place: there is no writer file.
//!
//! In both cases, the post numbers after the copy may be used already, so the store takes a new
//! writer. That is why the writer file must not be in a backup with the database.
//!
//! The writer file is written before the commit and is not synced. After a crash or a power
//! failure, the values may differ without a copy. The store then takes a new writer without need,
//! which does no harm.

use std::collections::BTreeSet;
use std::fs::{File, OpenOptions};
use std::io::{Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use rove_protocol::ids::WriterId;
use tokio::sync::watch;

use crate::system::{disk_error, try_lock, unlock};
use crate::{DeviceFailure, Error, Obstacle};

/// The format: a tag, the writer, and the count.
const MAGIC: &[u8; 8] = b"rovewri1";
const LENGTH: usize = 8 + 16 + 8;

static LOCKED: LazyLock<watch::Sender<BTreeSet<PathBuf>>> = LazyLock::new(watch::Sender::default);

/// Returns a receiver for the absolute paths of the stores that this process has locked.
pub(crate) fn locked_stores() -> watch::Receiver<BTreeSet<PathBuf>> {
    LOCKED.subscribe()
}

/// Fails if the store at `path` was moved away.
pub(super) fn check_not_moved(path: &Path) -> Result<(), Error> {
    let Ok(entries) = beside(path, "moved").read_dir() else { return Ok(()) };
    let mut text = "the store was moved, and this program cannot reach its new place".to_owned();
    for entry in entries.flatten() {
        text.extend([" ", &entry.file_name().to_string_lossy()]);
    }
    Err(Error::Store(DeviceFailure::new(text, Some(Obstacle::NoPermission))))
}

/// Appends `.extension` to the whole file name of `path`.
pub(super) fn beside(path: &Path, extension: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".");
    name.push(extension);
    name.into()
}

/// Opens or creates a file that only its owner can access.
pub(crate) fn open_private(path: &Path) -> Result<File, Error> {
    let mut options = OpenOptions::new();
    options.read(true).write(true).create(true).truncate(false);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let file = options.open(path).map_err(|error| disk_error(path.display(), &error))?;
    #[cfg(unix)]
    make_private(&file);
    Ok(file)
}

/// Removes the access of other users from an existing file, such as a restored copy.
#[cfg(unix)]
fn make_private(file: &File) {
    use std::os::unix::fs::PermissionsExt as _;
    let Ok(metadata) = file.metadata() else { return };
    let mode = metadata.permissions().mode();
    if mode & 0o077 != 0 {
        // This fails for a file of another user, who has then given access to this user on purpose.
        let _ = file.set_permissions(std::fs::Permissions::from_mode(mode & !0o077));
    }
}

#[derive(Debug)]
pub(super) struct StoreLock {
    file: File,
    store: PathBuf,
    process: u32,
}

/// A forked process shares the open file and would keep the lock after the file is closed here. So
/// the lock is released explicitly, and only by the process that took it.
impl Drop for StoreLock {
    fn drop(&mut self) {
        if self.process == std::process::id() {
            // In one step, so that neither a watcher nor the next owner of the lock comes between.
            LOCKED.send_modify(|locked| {
                unlock(&self.file);
                locked.remove(&self.store);
            });
        }
    }
}

impl StoreLock {
    /// Takes the lock. Fails at once if another client has it.
    pub(super) fn take(path: &Path) -> Result<Self, Error> {
        let file = open_private(&beside(path, "lock"))?;
        if !try_lock(&file).map_err(|error| disk_error("the lock", &error))? {
            return Err(Error::StoreLocked);
        }
        LOCKED.send_modify(|locked| _ = locked.insert(path.to_owned()));
        Ok(Self { file, store: path.to_owned(), process: std::process::id() })
    }
}

#[derive(Debug)]
pub(super) struct Sidecar {
    file: File,
}

impl Sidecar {
    /// Opens the file and returns its contents. `None` if it is empty or damaged.
    pub(super) fn open(path: &Path) -> Result<(Self, Option<(WriterId, u64)>), Error> {
        let mut file = open_private(&beside(path, "writer"))?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).map_err(|error| disk_error("the writer file", &error))?;
        Ok((Self { file }, parse(&bytes)))
    }

    pub(super) fn write(&mut self, writer: WriterId, count: u64) -> Result<(), Error> {
        let mut bytes = Vec::with_capacity(LENGTH);
        bytes.extend_from_slice(MAGIC);
        bytes.extend_from_slice(&writer.0);
        bytes.extend_from_slice(&count.to_be_bytes());
        self.file
            .seek(SeekFrom::Start(0))
            .and_then(|_| self.file.write_all(&bytes))
            .map_err(|error| disk_error("the writer file", &error))
    }
}

fn parse(bytes: &[u8]) -> Option<(WriterId, u64)> {
    if bytes.len() != LENGTH || !bytes.starts_with(MAGIC) {
        return None;
    }
    let writer = bytes[8..24].try_into().ok()?;
    let count = bytes[24..].try_into().ok()?;
    Some((WriterId(writer), u64::from_be_bytes(count)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_damaged_writer_file_is_ignored() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("store.db");
        let (mut sidecar, found) = Sidecar::open(&path).unwrap();
        assert_eq!(found, None);
        sidecar.write(WriterId([7; 16]), 1).unwrap();
        sidecar.write(WriterId([7; 16]), 2).unwrap();
        assert_eq!(Sidecar::open(&path).unwrap().1, Some((WriterId([7; 16]), 2)));
        std::fs::write(beside(&path, "writer"), b"half").unwrap();
        assert_eq!(Sidecar::open(&path).unwrap().1, None);
    }

    #[test]
    fn a_second_lock_on_the_same_store_is_refused_until_the_first_is_gone() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("store.db");
        let first = StoreLock::take(&path).unwrap();
        assert!(matches!(StoreLock::take(&path), Err(Error::StoreLocked)));
        assert!(locked_stores().borrow().contains(&path));
        drop(first);
        assert!(!locked_stores().borrow().contains(&path));
        assert!(StoreLock::take(&path).is_ok());
    }
}
