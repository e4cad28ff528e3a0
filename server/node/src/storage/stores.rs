//! The three stores of a node together, for backups.

use std::fs::{File, TryLockError};
use std::path::Path;
use std::sync::Arc;

use rove_core::backup::LogEnd;
use rove_core::cluster::placement::DIRECTORY;
use rove_core::conversation::read;
use rove_core::raft::{Committed, Recovered};
use rove_protocol::ids::PartitionId;

use super::access_changes::AccessChanges;
use super::damaged::{Store, StoreFiles};
use super::directory::{DirectoryDb, DirectoryFiles};
use super::raft_log::RaftLog;
use super::state::StateDb;

/// The errors of its functions are texts for the operator.
pub struct Stores {
    pub log: Arc<RaftLog>,
    pub state: Arc<StateDb>,
    pub directory: DirectoryFiles,
    pub partitions: u16,
}

impl Stores {
    /// Opens the data directory of a node that does not run. The returned file holds its lock.
    ///
    /// Unlike a start, this counts no boot, needs no other node, and sets no damaged files aside.
    pub fn open(data_dir: &Path) -> Result<(Self, File), String> {
        let [state, directory] = [Store::Conversations, Store::Directory].map(|of| StoreFiles::of(data_dir, of).path());
        let log = data_dir.join("raft");
        let lock = data_dir.join("lock");
        if let Some(missing) = [&log, &state, &directory].into_iter().find(|path| !path.exists()) {
            return Err(format!("{} does not exist; check data_dir", missing.display()));
        }
        let failed = |error: &dyn std::fmt::Display| format!("{}: {error}", data_dir.display());
        let lock =
            File::options().create(true).truncate(false).write(true).open(lock).map_err(|error| failed(&error))?;
        lock.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => failed(&"a node uses this directory, but does not serve yet; stop it"),
            TryLockError::Error(error) => failed(&error),
        })?;
        let log = RaftLog::open(&log).map_err(|error| failed(&error))?;
        let identity = log.identity().map_err(|error| failed(&error))?.ok_or_else(|| failed(&"the log is empty"))?;
        let state = StateDb::open_read_only(&state).map_err(|error| failed(&error))?;
        let directory = DirectoryDb::open(&directory).map_err(|error| failed(&error))?.files().clone();
        Ok((Self { log: Arc::new(log), state: Arc::new(state), directory, partitions: identity.partitions }, lock))
    }

    /// Returns the changes for the journal of the backups.
    pub fn access_changes(&self) -> [&AccessChanges; 2] {
        [self.directory.access_changes(), self.state.access_changes()]
    }

    /// Returns the entries of a partition's log after `applied`, committed or not.
    pub fn unapplied(&self, partition: PartitionId, applied: u64) -> Result<Vec<Committed>, String> {
        let entries = self.log_after(partition, applied)?.unapplied();
        entries.ok_or_else(|| format!("the state of partition {partition} is older than its log"))
    }

    /// Returns the partitions whose history this node has dropped, or still copies.
    pub fn thin(&self) -> Result<Vec<PartitionId>, String> {
        let rows = self.state.snapshot();
        let mut thin = Vec::new();
        for partition in (1..=self.partitions).map(PartitionId) {
            thin.extend((!rows.is_whole(partition).map_err(|error| error.to_string())?).then_some(partition));
        }
        Ok(thin)
    }

    /// Returns the partitions whose history this node has. The ends of their logs are zero, unless
    /// they are wanted.
    ///
    /// A replica that waits for its first snapshot has no mark, but no history either.
    pub fn whole(&self, with_ends: bool) -> Result<Vec<(PartitionId, LogEnd)>, String> {
        let thin = self.thin()?;
        let mut whole = Vec::new();
        for partition in (1..=self.partitions).map(PartitionId).filter(|partition| !thin.contains(partition)) {
            if let Some(row) = read::partition(&*self.state, partition).map_err(|error| error.to_string())? {
                whole.push((partition, if with_ends { self.log_after(partition, row.applied)?.end() } else { (0, 0) }));
            }
        }
        Ok(whole)
    }

    fn log_after(&self, partition: PartitionId, applied: u64) -> Result<Recovered, String> {
        let mut recovered = self.log.load(partition, applied).map_err(|error| error.to_string())?;
        recovered.installed = if partition == DIRECTORY {
            self.directory.installed().map_err(|error| error.to_string())?
        } else {
            self.state.installed(partition).map_err(|error| error.to_string())?
        };
        Ok(recovered)
    }
}

#[cfg(test)]
mod tests {
    use rove_core::conversation::PartitionMachine;
    use rove_core::store::{StateStore as _, WriteBatch};
    use rove_core::thin::thin_mark;

    use super::*;
    use crate::storage::state::StateOptions;

    #[test]
    fn neither_an_empty_nor_a_marked_replica_offers_its_history() {
        let dir = tempfile::tempdir().unwrap();
        let state = Arc::new(StateDb::open(&dir.path().join("state"), &StateOptions::default()).unwrap());
        for partition in [1, 2].map(PartitionId) {
            let mut machine = PartitionMachine::load(&*state, partition).unwrap();
            machine.apply(&*state, 1, &bytes::Bytes::new(), &mut Vec::new()).unwrap();
            state.write(&machine.take_batch()).unwrap();
        }
        let (key, value) = thin_mark(PartitionId(2));
        let mut mark = WriteBatch::default();
        mark.put(key, value);
        state.write(&mark).unwrap();
        let log = Arc::new(RaftLog::open(&dir.path().join("raft")).unwrap());
        let directory = DirectoryDb::open(&dir.path().join("directory")).unwrap().files().clone();
        let stores = Stores { log, state, directory, partitions: 3 };
        assert_eq!(stores.thin().unwrap(), [PartitionId(2)]);
        assert_eq!(stores.whole(false).unwrap(), [(PartitionId(1), (0, 0))]);
    }
}
