//! The local store: the data that survives a restart of the app.
//!
//! The client core has its whole state in memory. It gives each change to the store, which writes
//! the changes in batches, in order, one transaction for each. A batch with a post is synced to the
//! disk before the post is sent and before the app learns that it is queued. A power failure may
//! lose other changes, because the server sends them again.

mod secrets;
mod sidecar;
mod sqlite;
pub(crate) mod users;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use rove_client_core::client::{Query, Rows};
use rove_client_core::messages::search::{Entry, Wanted};
use rove_client_core::storage::memory::MemoryStore;
use rove_client_core::storage::store::{AccountRow, Change, Loaded};
use rove_protocol::ids::{ConversationId, WriterId};

use crate::Error;
pub use secrets::SecretStore;
use secrets::Secrets;
pub(crate) use secrets::{failed as secrets_failed, is_failure as is_secrets_failure};
pub(crate) use sidecar::{locked_stores, open_private};
#[cfg(feature = "encryption")]
pub(crate) use sqlite::Peek;

/// The place of a client's store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StoreLocation {
    /// A SQLite database, which is created if it does not exist. Only its owner can read it. The
    /// files `FILE.writer` and `FILE.lock` are beside it. So is the folder `FILE.files`, which has
    /// encrypted attachments and does not belong in a backup. A logout without a network leaves the
    /// folder `FILE.logouts`. [`Client::log_in_as_user`](crate::Client::log_in_as_user) keeps a
    /// store for each user in the folder `FILE.users`.
    File(PathBuf),
    /// In memory, for tests and for replaying logs. All data is lost when the client ends.
    /// Encrypted attachments are in a temporary folder until then.
    Memory,
}

/// The part of a store that is loaded when it opens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Extent {
    Whole,
    /// Only if the store has one: see [`Loaded::is_first_page`].
    FirstPage,
}

/// The store of one client. Clones share the same store.
#[derive(Clone)]
pub(crate) enum Store {
    Sqlite(Arc<sqlite::SqliteStore>),
    Memory(Arc<Mutex<MemoryStore>>),
}

/// Returns the folder for the files of the database at `path`.
pub(crate) fn files_of(path: &Path) -> PathBuf {
    sidecar::beside(path, "files")
}

/// Returns the folder in which a phone notes the shown notifications of the database at `path`.
pub(crate) fn pushes_of(path: &Path) -> PathBuf {
    sidecar::beside(path, "pushes")
}

/// Returns the folder for the unfinished logouts of the database at `path`. The stores of a
/// backend's users share it, so that each user finishes the logouts of the others.
pub(crate) fn log_outs_of(path: &Path) -> PathBuf {
    sidecar::beside(&users::named_store(path), "logouts")
}

/// Adds the path of the database to an error of the disk, unless the text names it already.
fn in_file(path: &Path, error: Error) -> Error {
    let path = path.display().to_string();
    match error {
        Error::Store(mut failure) if !failure.text.contains(&path) => {
            failure.text = format!("{path}: {}", failure.text);
            Error::Store(failure)
        }
        error => error,
    }
}

impl Store {
    /// Opens or creates the store, locks it, and detects copies. `writer` is used if the store
    /// needs a new writer.
    ///
    /// With `secrets`, the account's secrets are stored there and not in the database.
    pub(crate) fn open(
        location: &StoreLocation,
        secrets: Option<Arc<dyn SecretStore>>,
        writer: WriterId,
        extent: Extent,
    ) -> Result<(Self, Loaded), Error> {
        match location {
            StoreLocation::Memory => {
                let loaded = Loaded { writer, ..Loaded::default() };
                Ok((Self::Memory(Arc::default()), loaded))
            }
            StoreLocation::File(path) => {
                let opened = sqlite::SqliteStore::open(path, secrets.map(Secrets), writer, extent);
                let (store, loaded) = opened.map_err(|error| in_file(path, error))?;
                Ok((Self::Sqlite(Arc::new(store)), loaded))
            }
        }
    }

    /// Loads all after a first page. Nothing may be written between the two.
    pub(crate) fn load_whole(&self, account: AccountRow) -> Result<Loaded, Error> {
        match self {
            Self::Sqlite(store) => store.load_whole(account).map_err(|error| self.named(error)),
            Self::Memory(_) => Err(Error::store("a store in memory has no first page")),
        }
    }

    /// Returns the absolute path of the database, if it is on disk.
    pub(crate) fn path(&self) -> Option<&Path> {
        match self {
            Self::Sqlite(store) => Some(store.path()),
            Self::Memory(_) => None,
        }
    }

    fn named(&self, error: Error) -> Error {
        match self {
            Self::Sqlite(store) => in_file(store.path(), error),
            Self::Memory(_) => error,
        }
    }

    /// Returns whether calls wait for a disk. Such calls must run on a thread for blocking work.
    pub(crate) fn is_blocking(&self) -> bool {
        matches!(self, Self::Sqlite(_))
    }

    /// Writes a batch. After an error, nothing of it was written.
    pub(crate) fn write(&self, changes: &[Change]) -> Result<(), Error> {
        match self {
            Self::Sqlite(store) => store.write(changes).map_err(|error| self.named(error)),
            // A store in memory is never opened again, so the client reads only its logs back.
            Self::Memory(store) => {
                let mut store = store.lock();
                changes.iter().filter(|change| change.is_of_log()).try_for_each(|change| store.write(change))
            }
        }
    }

    pub(crate) fn read(&self, id: ConversationId, query: Query) -> Result<Rows, Error> {
        match self {
            Self::Sqlite(store) => store.read(id, query).map_err(|error| self.named(error)),
            Self::Memory(store) => store.lock().read(id, query),
        }
    }

    /// Removes old values from the files. Returns false if the call has to be repeated.
    pub(crate) fn scrub(&self) -> Result<bool, Error> {
        match self {
            Self::Sqlite(store) => store.scrub().map_err(|error| self.named(error)),
            Self::Memory(_) => Ok(true),
        }
    }

    /// Returns whether another process has stopped the last [`Store::scrub`].
    pub(crate) fn needs_scrub(&self) -> bool {
        matches!(self, Self::Sqlite(store) if store.needs_scrub())
    }

    /// Closes the store's files until [`Store::resume`]. No other call may be in progress.
    pub(crate) fn pause(&self) {
        if let Self::Sqlite(store) = self {
            store.pause();
        }
    }

    pub(crate) fn resume(&self) -> Result<(), Error> {
        match self {
            Self::Sqlite(store) => store.resume().map_err(|error| self.named(error)),
            Self::Memory(_) => Ok(()),
        }
    }

    /// Returns the messages that match a search, newest first.
    pub(crate) fn search(&self, wanted: &Wanted) -> Result<Vec<Entry>, Error> {
        match self {
            Self::Sqlite(store) => store.search(wanted).map_err(|error| self.named(error)),
            Self::Memory(_) => Err(Error::InvalidArgument("a store in memory cannot be searched".to_owned())),
        }
    }

    /// Deletes all data, because the account is logged out.
    pub(crate) async fn wipe(&self) -> Result<(), Error> {
        match self {
            Self::Memory(store) => {
                store.lock().0.clear();
                Ok(())
            }
            Self::Sqlite(store) => {
                let store = store.clone();
                let wiped = tokio::task::spawn_blocking(move || store.wipe()).await;
                wiped.map_err(Error::store)?.map_err(|error| self.named(error))
            }
        }
    }
}
