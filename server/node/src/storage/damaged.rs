//! Replaces damaged parts of a node's state.
//!
//! The conversations of all partitions are in one RocksDB, which stops all writes when it meets a
//! damaged block. The directory is in SQLite. Each of the two gets new files:
//!
//! 1. The node marks the store as damaged, and its process starts again.
//! 2. The start moves the damaged files aside and creates an empty store. The Raft log shares no
//!    file with them, so the replicas continue to vote.
//!    Partitions of conversations that can still be read are copied into the new store.
//! 3. The node gets copies of the other partitions from the leaders, and continues with its log.
//! 4. When all partitions have caught up, the damaged files are deleted. Until then they are the
//!    best copy that is left if the other nodes fail too.

use std::fmt;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use super::quarantine::Quarantine;

/// A part of a node's state with files of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Store {
    Conversations,
    Directory,
}

impl Store {
    /// Returns the name of its folder in the data directory.
    fn folder(self) -> &'static str {
        match self {
            Self::Conversations => "state",
            Self::Directory => "directory",
        }
    }
}

impl fmt::Display for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Conversations => "conversation state",
            Self::Directory => "directory",
        })
    }
}

/// The first error that shows damaged files of a store. Shared by all clones.
#[derive(Clone, Debug, Default)]
pub struct Damage(Arc<OnceLock<String>>);

impl Damage {
    pub fn reason(&self) -> Option<&str> {
        self.0.get().map(String::as_str)
    }

    pub(super) fn found(&self, reason: &str) {
        self.0.get_or_init(|| reason.to_owned());
    }
}

/// The files of a store, and the damaged ones beside them.
#[derive(Debug, Clone)]
pub struct StoreFiles {
    data_dir: PathBuf,
    store: Store,
}

impl StoreFiles {
    pub fn of(data_dir: &Path, store: Store) -> Self {
        Self { data_dir: data_dir.to_owned(), store }
    }

    pub fn store(&self) -> Store {
        self.store
    }

    /// Returns the folder of the current files.
    pub fn path(&self) -> PathBuf {
        self.data_dir.join(self.store.folder())
    }

    /// Returns the folder of the damaged files.
    pub fn aside(&self) -> PathBuf {
        self.data_dir.join(format!("{}-old", self.store.folder()))
    }

    fn marker(&self) -> Quarantine {
        Quarantine::of_store(&self.data_dir, self.store.folder())
    }

    /// Marks the store as damaged, durably. The next start sets its files aside.
    pub fn mark(&self, reason: &str) -> io::Result<()> {
        self.marker().mark(reason)
    }

    /// Sets the files aside if the store is marked. Returns the reason.
    pub fn set_aside_if_marked(&self) -> io::Result<Option<String>> {
        let Some(reason) = self.marker().reason()? else { return Ok(None) };
        // If damaged files are aside already, these are only copies, or nothing.
        if self.aside().exists() {
            remove(&self.path())?;
        } else if self.path().exists() {
            fs::rename(self.path(), self.aside())?;
        }
        File::open(&self.data_dir)?.sync_all()?;
        self.marker().remove()?;
        Ok(Some(reason))
    }

    /// Deletes the damaged files, if there are any.
    pub fn delete_aside(&self) -> io::Result<()> {
        remove(&self.aside())
    }
}

fn remove(dir: &Path) -> io::Result<()> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_damaged_files_are_kept_until_they_are_deleted() {
        let dir = tempfile::tempdir().unwrap();
        let files = StoreFiles::of(dir.path(), Store::Conversations);
        assert_eq!(files.set_aside_if_marked().unwrap(), None);
        for round in ["first", "second"] {
            fs::create_dir(files.path()).unwrap();
            fs::write(files.path().join("file"), round).unwrap();
            files.mark(round).unwrap();
            assert_eq!(files.set_aside_if_marked().unwrap().as_deref(), Some(round));
            assert!(!files.path().exists());
            assert_eq!(fs::read_to_string(files.aside().join("file")).unwrap(), "first");
        }
        assert_eq!(files.set_aside_if_marked().unwrap(), None, "the mark is gone");
        files.delete_aside().unwrap();
        files.delete_aside().unwrap();
        assert!(!files.aside().exists());
    }
}
