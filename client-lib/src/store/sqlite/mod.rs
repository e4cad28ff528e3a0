//! The store on disk: an SQLite database in WAL mode.

mod checkpoints;
mod first_page;
mod keys;
mod load;
mod map;
#[cfg(test)]
#[cfg(unix)]
mod migration_tests;
#[cfg(feature = "encryption")]
mod peek;
#[cfg(test)]
mod reader_tests;
mod released;
mod schema;
mod search;
mod values;

use std::path::{Path, PathBuf};

use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use rove_client_core::outbox::Change as OutboxChange;
use rove_client_core::storage::map::{Query, Rows, at_once};
use rove_client_core::storage::store::{AccountRow, Change, Loaded};
use rove_protocol::ids::{ConversationId, WriterId};
use rove_protocol::registry::ErrorCode;
use rusqlite::{Connection, OptionalExtension, params};

use super::Extent;
use super::secrets::Secrets;
use super::sidecar::{Sidecar, StoreLock, check_not_moved};
use crate::Error;
use crate::system::disk_error;
use checkpoints::Checkpoints;
use map::{Tables, Writing};
#[cfg(feature = "encryption")]
pub(crate) use peek::Peek;
use values::{failed, int, uint};

struct Inner {
    connection: Connection,
    /// After the connection, which must close first.
    checkpoints: Checkpoints,
    sidecar: Sidecar,
    /// The number of commits that assigned post numbers, as in the database and in the writer file.
    commits: u64,
    writer: WriterId,
    synchronous: Option<bool>,
    _lock: StoreLock,
}

pub(crate) struct SqliteStore {
    path: PathBuf,
    secrets: Option<Secrets>,
    state: Mutex<State>,
}

enum State {
    Open(Box<Inner>),
    /// Closed by [`SqliteStore::pause`], with the writer and the number of commits at that time.
    Paused(WriterId, u64),
}

impl State {
    fn open(&mut self) -> Option<&mut Inner> {
        match self {
            Self::Open(inner) => Some(inner),
            Self::Paused(..) => None,
        }
    }
}

fn connect(path: &Path) -> Result<(StoreLock, Checkpoints, Connection), Error> {
    let lock = StoreLock::take(path)?;
    let checkpoints = Checkpoints::open(path)?;
    let mut connection = Connection::open(path).map_err(failed)?;
    connection.set_prepared_statement_cache_capacity(40);
    connection.pragma_update(None, "journal_mode", "WAL").map_err(failed)?;
    // On Apple's systems, `fsync()` leaves data in the disk's cache, which a power failure erases.
    // No effect on other systems.
    connection.pragma_update(None, "fullfsync", true).map_err(failed)?;
    connection.pragma_update(None, "foreign_keys", false).map_err(failed)?;
    // Overwrites deleted secrets and messages with zeros.
    connection.pragma_update(None, "secure_delete", true).map_err(failed)?;
    Checkpoints::take_over(&connection).map_err(failed)?;
    schema::migrate(&mut connection)?;
    Ok((lock, checkpoints, connection))
}

/// Returns the store's writer and the number of commits that assigned post numbers.
fn numbers(connection: &Connection) -> Result<Option<(WriterId, u64)>, Error> {
    let read = |row: &rusqlite::Row<'_>| Ok((WriterId(row.get(0)?), uint(row, 1)?));
    connection.query_row("SELECT writer, commits FROM writer", [], read).optional().map_err(failed)
}

impl SqliteStore {
    pub(in crate::store) fn open(
        path: &Path,
        secrets: Option<Secrets>,
        new_writer: WriterId,
        extent: Extent,
    ) -> Result<(Self, Loaded), Error> {
        // The app may change its working directory before the store is opened again.
        let path = &std::path::absolute(path).map_err(|error| disk_error(path.display(), &error))?;
        check_not_moved(path)?;
        if let Some(folder) = path.parent().filter(|folder| !folder.as_os_str().is_empty()) {
            std::fs::create_dir_all(folder).map_err(|error| disk_error(folder.display(), &error))?;
        }
        let (lock, checkpoints, connection) = connect(path)?;
        let (mut sidecar, beside) = Sidecar::open(path)?;
        let stored = numbers(&connection)?;
        let page = if extent == Extent::FirstPage && stored == beside { first_page::load(&connection)? } else { None };
        let mut loaded = page.map_or_else(|| load::load(&connection), Ok)?;
        let (writer, commits) = match (stored, beside) {
            (Some(stored), Some(beside)) if stored == beside => stored,
            (stored, _) => {
                loaded.was_copy = stored.is_some();
                let writer = (new_writer, stored.map_or(0, |(_, commits)| commits));
                sidecar.write(writer.0, writer.1)?;
                connection
                    .execute(
                        "INSERT INTO writer VALUES (1, ?1, ?2) ON CONFLICT DO UPDATE SET writer = ?1, commits = ?2",
                        params![writer.0.0, int(writer.1)],
                    )
                    .map_err(failed)?;
                writer
            }
        };
        loaded.writer = writer;
        let has_old_pages = loaded.account.is_some() && checkpoints.wal_bytes() > 0;
        let inner = Inner { connection, checkpoints, sidecar, commits, writer, synchronous: None, _lock: lock };
        let store = Self { path: path.to_owned(), secrets, state: Mutex::new(State::Open(Box::new(inner))) };
        store.load_secrets(&mut loaded)?;
        if has_old_pages || !loaded.keys.is_empty() || store.needs_scrub() {
            // A crash leaves the WAL behind. A full disk must not keep the store from opening.
            _ = store.scrub();
        }
        Ok((store, loaded))
    }

    /// Loads all after a first page, which has brought the `account` with its secrets.
    pub(in crate::store) fn load_whole(&self, account: AccountRow) -> Result<Loaded, Error> {
        let inner = self.inner()?;
        Ok(Loaded { account: Some(account), writer: inner.writer, ..load::load(&inner.connection)? })
    }

    /// Adds the account's secrets from the app's store. If they are still in the database, moves
    /// them to the app's store.
    fn load_secrets(&self, loaded: &mut Loaded) -> Result<(), Error> {
        let Some(row) = &mut loaded.account else {
            // Check the app's store before an account exists: without its secrets, the account
            // would be lost.
            return self.secrets.as_ref().map_or(Ok(()), Secrets::try_out);
        };
        match &self.secrets {
            Some(_) if !row.secret.is_empty() => {
                self.write(&[Change::Account(Box::new(row.clone()))])?;
                let inner = self.inner()?;
                vacuum(&inner.connection, &inner.checkpoints)
            }
            Some(secrets) => secrets.fill_in(row),
            None if row.secret.is_empty() => {
                Err(Error::store("the device's secrets are in the app's secret store: add it to the options"))
            }
            None => Ok(()),
        }
    }

    pub(in crate::store) fn path(&self) -> &Path {
        &self.path
    }

    fn inner(&self) -> Result<MappedMutexGuard<'_, Inner>, Error> {
        MutexGuard::try_map(self.state.lock(), State::open).map_err(|_| Error::Closed(ErrorCode::None))
    }

    /// Closes the database and releases its lock until [`SqliteStore::resume`].
    pub(in crate::store) fn pause(&self) {
        let mut state = self.state.lock();
        if let State::Open(inner) = &*state {
            *state = State::Paused(inner.writer, inner.commits);
        }
    }

    /// Opens the database again. Fails if another program has changed it, because the client's
    /// state in memory would be stale.
    pub(in crate::store) fn resume(&self) -> Result<(), Error> {
        let mut state = self.state.lock();
        let State::Paused(writer, commits) = *state else { return Ok(()) };
        let (lock, checkpoints, connection) = connect(&self.path)?;
        let (sidecar, beside) = Sidecar::open(&self.path)?;
        if [numbers(&connection)?, beside] != [Some((writer, commits)); 2] {
            let changed =
                "another program has changed it while the client was paused: close the client and open it again";
            return Err(Error::store(changed));
        }
        let inner = Inner { connection, checkpoints, sidecar, commits, writer, synchronous: None, _lock: lock };
        *state = State::Open(Box::new(inner));
        Ok(())
    }

    pub(in crate::store) fn write(&self, changes: &[Change]) -> Result<(), Error> {
        if changes.is_empty() {
            return Ok(());
        }
        let (Some(secrets), [Change::Account(row)]) = (&self.secrets, changes) else {
            return self.inner()?.write(changes);
        };
        let earlier = load::account(&self.inner()?.connection)?;
        // The store is not locked during this call, because the key chain may ask the user.
        let without = Change::Account(Box::new(secrets.take_out(row)?));
        let written = self.inner()?.write(&[without]);
        match (&written, earlier) {
            (_, Some(earlier)) if (&earlier.server, earlier.device) == (&row.server, row.device) => {}
            (Err(_), _) => secrets.forget(row)?,
            // The login has succeeded even if the old entry stays.
            (Ok(()), Some(earlier)) => _ = secrets.forget(&earlier),
            (Ok(()), None) => {}
        }
        written
    }

    pub(in crate::store) fn read(&self, id: ConversationId, query: Query) -> Result<Rows, Error> {
        at_once(query.read(&Tables(&self.inner()?.connection), id))
    }

    /// Empties the WAL, which has old versions of the pages. Returns false if another process
    /// still reads them.
    pub(in crate::store) fn scrub(&self) -> Result<bool, Error> {
        let Ok(inner) = self.inner() else { return Ok(true) };
        inner.checkpoints.scrub(&inner.connection)
    }

    pub(in crate::store) fn needs_scrub(&self) -> bool {
        self.inner().is_ok_and(|inner| Checkpoints::is_interrupted(&inner.connection))
    }

    /// Deletes all data and leaves the store closed, so that remaining handles of the client cannot
    /// write to it.
    pub(in crate::store) fn wipe(&self) -> Result<(), Error> {
        self.pause();
        let (_lock, checkpoints, mut connection) = connect(&self.path)?;
        let account = load::account(&connection)?;
        // A failure must stop neither a logout nor the login of the next account.
        if let (Some(secrets), Some(row)) = (&self.secrets, account)
            && let Err(error) = secrets.forget(&row)
        {
            tracing::warn!(%error, "the secret of the earlier device stays in the app's secret store");
        }
        schema::empty(&mut connection)?;
        vacuum(&connection, &checkpoints)?;
        match std::fs::remove_dir_all(super::files_of(&self.path)) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(Error::store(error)),
            _ => Ok(()),
        }
    }
}

/// Removes deleted data from the files.
fn vacuum(connection: &Connection, checkpoints: &Checkpoints) -> Result<(), Error> {
    connection.execute_batch("VACUUM").map_err(failed)?;
    checkpoints.scrub(connection).map(drop)
}

impl Drop for Inner {
    fn drop(&mut self) {
        // SQLite would run its own checkpoint when it closes, or leave the WAL to another process.
        if self.checkpoints.wal_bytes() > 0 {
            _ = self.checkpoints.scrub(&self.connection);
        }
    }
}

impl Inner {
    /// Sets how a commit is synced. FULL syncs it to the disk. NORMAL leaves that to the next
    /// checkpoint: the commit survives a crash of the program, but not a power failure. The store
    /// is then slightly older, and the server sends the missing data again.
    fn set_synchronous(&mut self, full: bool) -> Result<(), Error> {
        if self.synchronous != Some(full) {
            let mode = if full { "FULL" } else { "NORMAL" };
            self.connection.pragma_update(None, "synchronous", mode).map_err(failed)?;
            self.synchronous = Some(full);
        }
        Ok(())
    }

    fn write(&mut self, changes: &[Change]) -> Result<(), Error> {
        self.set_synchronous(changes.iter().any(Change::is_durable))?;
        let gives_numbers = changes.iter().any(
            |change| matches!(change, Change::Outbox { change: OutboxChange::Put(item), .. } if item.number.is_some()),
        );
        let mut writer = self.writer;
        for change in changes {
            if let Change::Writer(minted) = change {
                writer = *minted;
            }
        }
        let commits = self.commits + u64::from(gives_numbers);
        if (writer, commits) != (self.writer, self.commits) {
            self.sidecar.write(writer, commits)?;
        }
        let result = self.transact(changes, writer, commits);
        match result {
            Ok(()) => (self.writer, self.commits) = (writer, commits),
            // If this fails as well, the next opening takes a new writer without need.
            Err(_) => _ = self.sidecar.write(self.writer, self.commits),
        }
        self.checkpoints.after_write(&self.connection);
        result
    }

    fn transact(&mut self, changes: &[Change], writer: WriterId, commits: u64) -> Result<(), Error> {
        let transaction = self.connection.transaction().map_err(failed)?;
        if (writer, commits) != (self.writer, self.commits) {
            let update = transaction.prepare_cached("UPDATE writer SET writer = ?1, commits = ?2");
            update.and_then(|mut update| update.execute(params![writer.0, int(commits)])).map_err(failed)?;
        }
        Writing::new(&transaction).apply(changes)?;
        transaction.commit().map_err(failed)
    }
}
