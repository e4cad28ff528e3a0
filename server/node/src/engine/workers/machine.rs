//! Combines each state machine with its store, for the writers of the state.

use std::panic::{AssertUnwindSafe, catch_unwind};

use rove_core::apply_version::ApplyVersions;
use rove_core::command::Effect;
use rove_core::conversation::{ApplyError, PartitionMachine, ReadError};
use rove_core::directory::{DirectoryEffect, DirectoryError, DirectoryMachine, DirectoryRead};
use rove_core::node::Applied;
use rove_core::raft::{Committed, Install};
use rove_core::store::{StateRead as _, WriteBatch};
use rove_core::thin::{Copier, Holding, Written};
use rove_protocol::ids::PartitionId;

use crate::panics::panic_text;
use crate::storage::directory::{DirectoryDb, StagedDirectory};
use crate::storage::state::StateDb;

/// The directory's state machine and its SQLite database.
pub(in crate::engine) struct SqlDirectory {
    db: DirectoryDb,
    versions: ApplyVersions,
    machine: DirectoryMachine,
}

impl SqlDirectory {
    /// Loads the state machine from its database. `versions` are the apply versions of this binary.
    pub(in crate::engine) fn load(db: DirectoryDb, versions: ApplyVersions) -> Result<Self, DirectoryError> {
        let machine = DirectoryMachine::load_with(&db.committed(), versions)?;
        Ok(Self { db, versions, machine })
    }

    pub(in crate::engine) fn apply_version(&self) -> u16 {
        self.machine.apply_version()
    }

    pub(in crate::engine) fn applied(&self) -> u64 {
        self.machine.applied()
    }

    /// Returns the hash of the state after the last applied entry (I8).
    pub(in crate::engine) fn state_hash(&self) -> u64 {
        self.machine.state_hash()
    }

    /// Applies entries in one transaction, which also stores their last index.
    fn apply_all(&mut self, entries: &[Committed], effects: &mut Vec<DirectoryEffect>) -> Result<(), DirectoryError> {
        let mut rows = self.db.begin()?;
        for entry in entries {
            self.machine.apply(&mut rows, entry.index, &entry.data, effects)?;
        }
        let changed = rows.take_changed_access()?;
        rows.commit()?;
        self.db.files().access_changes().of_directory(changed);
        Ok(())
    }

    /// Applies the entries before the first one that this program cannot apply. Returns why it
    /// cannot, if there is such an entry.
    pub(in crate::engine) fn apply(
        &mut self,
        entries: &[Committed],
        effects: &mut Vec<DirectoryEffect>,
    ) -> Result<Option<String>, DirectoryError> {
        match self.apply_all(entries, effects) {
            Ok(()) => return Ok(None),
            Err(DirectoryError::Entry { .. } | DirectoryError::ApplyVersion(_)) => {}
            Err(error) => return Err(error),
        }
        // The transaction was rolled back.
        effects.clear();
        self.machine = DirectoryMachine::load_with(&self.db.committed(), self.versions)?;
        let mut each = entries.iter().map(|entry| self.apply_all(std::slice::from_ref(entry), effects));
        Ok(each.find_map(Result::err).map(|error| error.to_string()))
    }

    /// Makes the applied state durable. Returns its last index, or `None` if a reader prevented the
    /// checkpoint.
    pub(super) fn checkpoint(&mut self) -> Result<Option<u64>, DirectoryError> {
        self.db.checkpoint()
    }

    /// Replaces the directory with a staged one, durably.
    pub(in crate::engine) fn install(
        &mut self,
        staged: StagedDirectory,
        install: &Install,
    ) -> Result<(), DirectoryError> {
        self.db.install(staged, install)?;
        self.machine = DirectoryMachine::load_with(&self.db.committed(), self.versions)?;
        Ok(())
    }

    pub(in crate::engine) fn rows(&self) -> impl DirectoryRead {
        self.db.committed()
    }
}

/// The state machine of one partition, with the effects of entries that are not written yet.
pub(in crate::engine) struct Applier {
    pub(in crate::engine) partition: PartitionId,
    pub(in crate::engine) machine: PartitionMachine,
    /// Takes the place of the machine while the replica is not whole.
    pub(in crate::engine) copier: Option<Copier>,
    /// The rows of the copier that are not written yet.
    pub(in crate::engine) copied: WriteBatch,
    /// A holding that is not reported yet.
    pub(in crate::engine) held: Option<Holding>,
    /// Whether to encode the result of the next write, and the results that are not reported yet.
    pub(in crate::engine) keeps_result: bool,
    results: Vec<Written>,
    /// For each entry since the last write, the number of effects up to its last one.
    ends: Vec<usize>,
    /// The term of the last entry applied since the start, or 0 before the first.
    pub(in crate::engine) term: u64,
    /// The last index reported to the core. That of an installed snapshot needs no report: the
    /// replica learns it from its log.
    reported: u64,
    pub(in crate::engine) effects: Vec<Effect>,
    /// Tickets of this node's commands that are written but not reported yet.
    pub(in crate::engine) answered: Vec<u64>,
    /// The entries since the last write.
    unwritten: Vec<Committed>,
    /// Whether this program cannot apply the next entry. Later ones are ignored.
    pub(in crate::engine) halted: bool,
}

impl Applier {
    pub(in crate::engine) fn load(
        state: &StateDb,
        partition: PartitionId,
        versions: ApplyVersions,
    ) -> Result<Self, ApplyError> {
        let mut machine = PartitionMachine::load_with(state, partition, versions)?;
        machine.set_cache_scale(state.cache_scale());
        let reported = machine.applied();
        let copier = state.is_thin(partition).then(|| Copier::load(state, partition, versions)).transpose()?;
        Ok(Self {
            partition,
            machine,
            copier,
            copied: WriteBatch::default(),
            held: None,
            keeps_result: false,
            results: Vec::new(),
            ends: Vec::new(),
            term: 0,
            reported,
            effects: Vec::new(),
            answered: Vec::new(),
            unwritten: Vec::new(),
            halted: false,
        })
    }

    /// Continues with the machine, when the history is complete and all rows are written.
    pub(super) fn resume(&mut self, state: &StateDb, versions: ApplyVersions) -> Result<(), ApplyError> {
        self.machine = Self::load(state, self.partition, versions)?.machine;
        self.copier = None;
        Ok(())
    }

    pub(in crate::engine) fn applied(&self) -> u64 {
        self.copier.as_ref().map_or_else(|| self.machine.applied(), Copier::applied)
    }

    pub(in crate::engine) fn state_hash(&self) -> u64 {
        self.copier.as_ref().map_or_else(|| self.machine.state_hash(), Copier::state_hash)
    }

    pub(in crate::engine) fn holding(&self) -> Holding {
        self.copier.as_ref().map_or(Holding::Whole, Copier::holding)
    }

    /// Returns whether the state has changed since the last report.
    pub(super) fn has_news(&self) -> bool {
        self.applied() != self.reported || self.held.is_some()
    }

    /// Applies an entry. Returns why this program cannot apply it, if so. The state is then that of
    /// the entry before.
    ///
    /// # Errors
    /// The store failed.
    pub(in crate::engine) fn apply(
        &mut self,
        state: &StateDb,
        versions: ApplyVersions,
        entry: &Committed,
    ) -> Result<Option<String>, ApplyError> {
        // A panic is a bug that would happen again after a restart, and on every node.
        let applying = || self.machine.apply(state, entry.index, &entry.data, &mut self.effects);
        let reason = match catch_unwind(AssertUnwindSafe(applying)) {
            Ok(Ok(())) => {
                self.term = entry.term;
                self.unwritten.push(entry.clone());
                self.ends.push(self.effects.len());
                return Ok(None);
            }
            Ok(Err(error @ ApplyError::Read(ReadError::Store(_)))) => return Err(error),
            Ok(Err(error)) => error.to_string(),
            Err(panic) => panic_text(panic.as_ref()),
        };
        // The machine may have a part of the entry. The store has nothing since the last write.
        self.machine = PartitionMachine::load_with(state, self.partition, versions)?;
        self.effects.clear();
        for entry in std::mem::take(&mut self.unwritten) {
            self.machine.apply(state, entry.index, &entry.data, &mut self.effects)?;
        }
        self.halted = true;
        Ok(Some(reason))
    }

    pub(in crate::engine) fn report(&mut self) -> Applied {
        self.reported = self.applied();
        Applied {
            index: self.reported,
            term: self.term,
            state_hash: self.state_hash(),
            answered: std::mem::take(&mut self.answered),
            results: std::mem::take(&mut self.results),
            holding: self.held.take(),
        }
    }

    pub(in crate::engine) fn take(&mut self, batch: &mut WriteBatch) {
        if self.copier.is_some() {
            return batch.ops.append(&mut self.copied.ops);
        }
        let mut own = self.machine.take_batch();
        if std::mem::take(&mut self.keeps_result) && !own.is_empty() {
            self.results.push(Written::new(self.machine.applied(), &own, &self.effects, &self.ends));
        }
        self.unwritten.clear();
        self.ends.clear();
        batch.ops.append(&mut own.ops);
    }
}
