//! Opens the stores of a node's state. If one is damaged, the node copies it from the others.

use std::path::Path;
use std::time::{Duration, Instant};

use rove_core::conversation::ApplyError;
use rove_core::directory::DirectoryError;
use rove_core::raft::Install;
use rove_core::store::StoreError;
use rove_protocol::ids::PartitionId;

use super::config::NodeConfig;
use super::error::StartError;
use super::workers::machine::{Applier, SqlDirectory};
use crate::storage::damaged::{Store, StoreFiles};
use crate::storage::directory::{DirectoryDb, DirectoryFiles, DirectoryReader};
use crate::storage::raft_log::RaftLog;
use crate::storage::space::space_of;
use crate::storage::state::{StateDb, StateOptions};

/// How long a start copies partitions from damaged files. The node does not vote in this time, so
/// the rest comes from the other nodes. 10 s are enough for about a gigabyte.
const SALVAGE_FOR: Duration = Duration::from_secs(10);

/// The free bytes that this copy leaves: room for all memtables and for the log.
const SALVAGE_LEAVES: u64 = 512 << 20;

/// How long a start checks the directory. The node does not vote in this time. A larger directory
/// is checked while the node runs.
const CHECK_FOR: Duration = Duration::from_secs(1);

/// The reason why a store cannot be used.
pub(super) enum StoreFault {
    /// Files are damaged or missing.
    Damaged(String),
    Other(StartError),
}

/// Opens a store with `load`. If it is damaged and other nodes have copies of it, sets its files
/// aside and creates a new one.
pub(super) fn open_store<T>(
    config: &NodeConfig,
    log: &RaftLog,
    store: Store,
    load: impl Fn(&Path) -> Result<T, StoreFault>,
) -> Result<T, StartError> {
    let files = StoreFiles::of(&config.data_dir, store);
    let failed = |source| StartError::data_dir(&config.data_dir, source);
    let set_aside = || {
        if let Some(reason) = files.set_aside_if_marked().map_err(failed)? {
            tracing::error!(
                reason, damaged = %files.aside().display(),
                "the {store} is damaged: this node copies it from the other nodes, and serves no \
                 clients until then. It still votes. Check the disk (`dmesg`, `smartctl`)"
            );
            if store == Store::Conversations {
                salvage(config, &files).map_err(|error| StartError::State(error.to_string()))?;
            }
        }
        Ok::<_, StartError>(())
    };
    set_aside()?;
    match load(&files.path()) {
        Err(StoreFault::Damaged(reason)) if have_copies(config, log)? => {
            files.mark(&reason).map_err(failed)?;
            set_aside()?;
            load(&files.path())
        }
        loaded => loaded,
    }
    .map_err(|fault| match (fault, store) {
        (StoreFault::Damaged(reason), Store::Conversations) => StartError::State(reason),
        (StoreFault::Damaged(reason), Store::Directory) => StartError::Directory(reason),
        (StoreFault::Other(error), _) => error,
    })
}

/// Fills the new state with the partitions that the damage has spared.
fn salvage(config: &NodeConfig, files: &StoreFiles) -> Result<(), StoreError> {
    let deadline = Instant::now() + SALVAGE_FOR;
    let has_space = || space_of(&config.data_dir).is_ok_and(|space| space.free > SALVAGE_LEAVES);
    let goes_on = || Instant::now() < deadline && has_space();
    let Ok(damaged) = StateDb::open_read_only(&files.aside()) else { return Ok(()) };
    let state = StateDb::open(&files.path(), &StateOptions::default())?;
    for partition in (1..=config.partitions).map(PartitionId) {
        if state.salvage(&damaged, partition, goes_on)? {
            tracing::info!(%partition, "the state of the partition is not damaged, and is kept");
        }
    }
    Ok(())
}

pub(super) fn load_state(
    config: &NodeConfig,
    path: &Path,
    options: &StateOptions,
) -> Result<(StateDb, Vec<Applier>), StoreFault> {
    let state = StateDb::open(path, options).map_err(|error| match error {
        StoreError::Corrupt(reason) => StoreFault::Damaged(reason),
        StoreError::Failed(reason) | StoreError::Unavailable(reason) => StoreFault::Other(StartError::State(reason)),
    })?;
    let machines = (1..=config.partitions).map(|number| Applier::load(&state, PartitionId(number), config.applies));
    let machines = machines.collect::<Result<Vec<_>, _>>().map_err(|error| match error {
        ApplyError::ApplyVersion(why) => {
            StoreFault::Other(StartError::CannotApply { path: config.data_dir.clone(), why })
        }
        other if state.damage().reason().is_some() => StoreFault::Damaged(other.to_string()),
        other => StoreFault::Other(StartError::State(other.to_string())),
    })?;
    Ok((state, machines))
}

/// The directory as found on disk, with a reader for each thread of the read pool.
pub(super) struct LoadedDirectory {
    pub(super) directory: SqlDirectory,
    pub(super) files: DirectoryFiles,
    pub(super) readers: Vec<DirectoryReader>,
    pub(super) installed: Option<Install>,
}

pub(super) fn load_directory(
    config: &NodeConfig,
    log: &RaftLog,
    path: &Path,
    readers: usize,
) -> Result<LoadedDirectory, StoreFault> {
    let load = || -> Result<LoadedDirectory, DirectoryError> {
        let database = DirectoryDb::open(path)?;
        let readers = (0..readers).map(|_| database.reader()).collect::<Result<_, _>>()?;
        let files = database.files().clone();
        let installed = files.installed()?;
        let directory = SqlDirectory::load(database, config.applies)?;
        Ok(LoadedDirectory { directory, files, readers, installed })
    };
    let loaded = load().map_err(|error| match error {
        DirectoryError::Corrupt(reason) => StoreFault::Damaged(reason),
        DirectoryError::ApplyVersion(why) => {
            StoreFault::Other(StartError::CannotApply { path: config.data_dir.clone(), why })
        }
        other => StoreFault::Other(StartError::Directory(other.to_string())),
    })?;
    let deadline = Instant::now() + CHECK_FOR;
    // Without copies, the node serves what it can read.
    if let Err(DirectoryError::Corrupt(reason)) = loaded.files.check(|| Instant::now() < deadline)
        && have_copies(config, log).map_err(StoreFault::Other)?
    {
        return Err(StoreFault::Damaged(reason));
    }
    Ok(loaded)
}

/// Returns whether every partition has other voters, according to the log.
fn have_copies(config: &NodeConfig, log: &RaftLog) -> Result<bool, StartError> {
    for number in 0..=config.partitions {
        if log.load(PartitionId(number), 0)?.conf_state.voters.len() < 2 {
            return Ok(false);
        }
    }
    Ok(true)
}
