//! A data directory that is filled once through a real server, and copied for each measurement.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::future::try_join_all;
use rove_benches::Progress;
use rove_benches::load::error::io;
use rove_benches::load::{Credentials, Dialer, LoadError, Service};
use rove_protocol::ids::{AccountId, ConversationId};
use serde_json::{Value, json};

use crate::run::{self, Setup};

/// Messages of a conversation. They are posted in two passes, so they are not all in one file.
const HISTORY: u64 = 2 * VISIT;
/// Posts of one visit while the store is filled: fewer than a stream may have unanswered.
const VISIT: u64 = 50;
const MAX_ACCOUNTS: u64 = 100;
/// Conversations of an account on the empty store: several for each open stream.
const EMPTY_GROUPS: u64 = 32;
/// Waits of up to 30 s after the filling. On a busy machine, the compactions lag by minutes.
const RESTS: usize = 10;
const DATA: &str = "data";
/// The file with the shape and the accounts. It is written last, so it marks a complete store.
const CONTENTS: &str = "contents.json";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Shape {
    accounts: u64,
    /// Conversations of each account.
    groups: u64,
    /// Messages of each conversation.
    pub(super) history: u64,
}

impl Shape {
    pub(super) fn with_messages(messages: u64) -> Self {
        let conversations = messages.div_ceil(HISTORY);
        let accounts = (conversations / EMPTY_GROUPS).clamp(1, MAX_ACCOUNTS);
        Self { accounts, groups: conversations.div_ceil(accounts), history: HISTORY }
    }

    /// Returns the shape with the same sessions, but few conversations and no messages.
    pub(super) fn empty(self) -> Self {
        Self { groups: self.groups.min(EMPTY_GROUPS), history: 0, ..self }
    }

    pub(super) fn conversations(self) -> u64 {
        self.accounts * self.groups
    }

    pub(super) fn messages(self) -> u64 {
        self.conversations() * self.history
    }

    pub(super) fn groups(self, account: AccountId) -> impl Iterator<Item = ConversationId> {
        self.nonces().map(move |nonce| ConversationId::group(account, nonce))
    }

    fn nonces(self) -> impl Iterator<Item = [u8; 16]> {
        (1..=self.groups).map(run::name)
    }
}

pub(super) struct Store {
    dir: PathBuf,
    pub(super) shape: Shape,
    pub(super) accounts: Vec<Credentials>,
}

impl Store {
    /// Opens the store in `dir`. Fills it first if the directory is empty or missing.
    pub(super) async fn open(setup: &Setup, dir: &Path, shape: Shape) -> Result<Self, LoadError> {
        std::fs::create_dir_all(dir).map_err(io("creating the directory of the store"))?;
        if std::fs::read_dir(dir).map_err(io("reading the store"))?.next().is_none() {
            let accounts = usize::try_from(shape.accounts).unwrap_or(usize::MAX);
            setup.with_many(accounts, async |service, accounts| fill(service, &accounts, shape, dir).await).await?;
        }
        let contents: Value = std::fs::read(dir.join(CONTENTS))
            .ok()
            .and_then(|json| serde_json::from_slice(&json).ok())
            .unwrap_or_default();
        let accounts = if contents["messages"] == shape.messages() { contents["accounts"].as_array() } else { None };
        let Some(accounts) = accounts.and_then(|all| all.iter().map(Credentials::from_json).collect()) else {
            let dir = dir.display();
            let messages = shape.messages();
            let why = format!("{dir} has no complete store of {messages} messages; name an empty directory");
            return Err(io("reading the store")(io::Error::other(why)));
        };
        Ok(Self { dir: dir.to_owned(), shape, accounts })
    }

    /// Replaces the data of the stopped node in `home`.
    pub(super) fn copy_to(&self, home: &Path) -> io::Result<()> {
        std::fs::remove_dir_all(home.join(DATA))?;
        copy(&self.dir.join(DATA), &home.join(DATA))
    }

    /// Returns the size of the state.
    pub(super) fn bytes(&self) -> Result<u64, LoadError> {
        let sizes = |tables: Vec<PathBuf>| tables.iter().map(|table| Ok(table.metadata()?.len())).sum();
        tables(&self.dir).and_then(sizes).map_err(io("reading the store"))
    }
}

async fn fill(service: &mut Service, accounts: &[Credentials], shape: Shape, dir: &Path) -> Result<(), LoadError> {
    let dialer = Dialer::new(service.first())?;
    let posted = AtomicU64::new(0);
    let fill_account = async |account: &Credentials| {
        let mut session = dialer.session(account).await?;
        session.create_groups(shape.nonces()).await?;
        for pass in 0..shape.history / VISIT {
            for group in shape.groups(account.account) {
                session.visit(group, pass * VISIT + 1..(pass + 1) * VISIT + 1).await?;
                posted.fetch_add(VISIT, Ordering::Relaxed);
            }
        }
        Ok::<_, LoadError>(())
    };
    let mut filling = Box::pin(try_join_all(accounts.iter().map(fill_account)));
    let mut progress = Progress::new("filling the store");
    while tokio::time::timeout(Duration::from_secs(1), &mut filling).await.ok().transpose()?.is_none() {
        progress.at(posted.load(Ordering::Relaxed), shape.messages());
    }
    // Otherwise every measurement would repeat the last compactions.
    for _ in 0..RESTS {
        run::at_rest(service).await?;
    }
    let accounts: Vec<_> = accounts.iter().map(Credentials::to_json).collect();
    let contents = json!({ "messages": shape.messages(), "accounts": accounts }).to_string();
    let keep = |home: &Path| {
        copy(&home.join(DATA), &dir.join(DATA))?;
        std::fs::write(dir.join(CONTENTS), contents)
    };
    service.restart_after(keep).await
}

/// Copies a directory. RocksDB never changes its tables, so these are linked if possible.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    std::fs::create_dir(to)?;
    for entry in std::fs::read_dir(from)? {
        let from = entry?.path();
        let to = to.join(from.file_name().unwrap_or_default());
        if from.is_dir() {
            copy(&from, &to)?;
        } else if from.is_file() && !(is_table(&from) && std::fs::hard_link(&from, &to).is_ok()) {
            std::fs::copy(&from, &to)?;
            // A later write-back would slow the syncs of the measurement.
            std::fs::File::open(to)?.sync_all()?;
        }
    }
    Ok(())
}

fn is_table(file: &Path) -> bool {
    file.extension().is_some_and(|ending| ending == "sst")
}

fn tables(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(dir)? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(tables(&path)?);
        } else if is_table(&path) {
            found.push(path);
        }
    }
    Ok(found)
}

/// Removes the tables under `dir` from the system's cache, so that cold reads go to the disk.
pub(super) fn evict(dir: &Path) -> Result<(), LoadError> {
    // A compaction may have removed a table meanwhile.
    for table in tables(dir).map_err(io("reading the store"))?.iter().flat_map(std::fs::File::open) {
        #[cfg(target_os = "linux")]
        nix::fcntl::posix_fadvise(&table, 0, 0, nix::fcntl::PosixFadviseAdvice::POSIX_FADV_DONTNEED)
            .map_err(|error| io("emptying the system's cache")(error.into()))?;
        drop(table);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_store_has_at_least_the_messages_that_were_asked_for() {
        assert_eq!(Shape::with_messages(10_000_000), Shape { accounts: 100, groups: 1_000, history: 100 });
        for messages in [100, 101, 6_500, 1_234_567] {
            let shape = Shape::with_messages(messages);
            assert!(shape.messages() >= messages, "{shape:?}");
            assert_eq!((shape.empty().messages(), shape.empty().accounts), (0, shape.accounts));
        }
    }
}
