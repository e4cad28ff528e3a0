//! The newest state of the cluster, for the checker and for backups. No device reads it.
//!
//! It follows the committed entries with state machines of its own, one command at a time. So the
//! ledger sees the state directly after each event, also if an entry has several.

use rove_core::backup::{Blocked, reconcile};
use rove_core::cluster::placement::{DIRECTORY, ShardMap};
use rove_core::command::{Actor, Batch, ConversationCommand, ConversationOutcome, Effect};
use rove_core::conversation::{PartitionMachine, View};
use rove_core::directory::{
    DirectoryEffect, DirectoryMachine, DirectoryOutcome, DirectoryRead as _, DirectoryTx as _, MemoryDirectory,
    RestoreRow,
};
use rove_core::store::{MemoryStore, StateStore as _};
use rove_protocol::ids::{AccountId, ConversationId, PartitionId};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Commit};
use rove_protocol::registry::ErrorCode;

use super::world::World;
use super::{Case, Checked};

pub(super) const PARTITIONS: [PartitionId; 2] = [PartitionId(1), PartitionId(2)];
pub(super) const COUNT: u16 = 2;

pub(super) fn partition_of(id: ConversationId) -> PartitionId {
    ShardMap::even(COUNT).of_conversation(id)
}

#[derive(Debug)]
pub(super) struct Backup {
    pub(super) state: MemoryStore,
    /// It is captured a moment after the partitions.
    pub(super) directory: MemoryDirectory,
    pub(super) time_ms: u64,
}

pub(super) struct Truth {
    pub(super) store: MemoryStore,
    pub(super) directory: MemoryDirectory,
    machines: Vec<PartitionMachine>,
    directory_machine: DirectoryMachine,
    /// The device of the last login.
    pub(super) signed_in: Option<Actor>,
}

impl Truth {
    fn load(store: MemoryStore, directory: MemoryDirectory) -> Checked<Self> {
        let machines = PARTITIONS.iter().map(|partition| PartitionMachine::load(&store, *partition));
        let machines = machines.collect::<Result<_, _>>()?;
        let directory_machine = DirectoryMachine::load(&directory)?;
        Ok(Self { store, directory, machines, directory_machine, signed_in: None })
    }

    /// Returns the state of a new cluster with these accounts.
    pub(super) fn new(accounts: &[AccountId]) -> Checked<Self> {
        Self::load(MemoryStore::new(), crate::node::founded(&accounts.iter().copied().collect())?)
    }

    /// Restores a backup, as `rove-server restore` does.
    pub(super) fn restored(backup: Backup, devices: &[Actor], now_ms: u64) -> Checked<Self> {
        let store = backup.state;
        let mut directory = backup.directory;
        let mut blocked = Blocked::default();
        for actor in devices {
            let revoked = directory.device(actor.device)?.filter(|row| row.revoked_ms.is_some());
            blocked.devices.extend(revoked.map(|row| row.id));
        }
        reconcile(&mut directory, &blocked, &store, COUNT)?;
        directory.put_restore(&RestoreRow { restored_ms: now_ms, backup_ms: backup.time_ms })?;
        Self::load(store, directory)
    }

    /// Returns the last entry of each partition.
    pub(super) fn applied(&self) -> Vec<(PartitionId, u64)> {
        let conversations = PARTITIONS.into_iter().zip(self.machines.iter().map(PartitionMachine::applied));
        conversations.chain([(DIRECTORY, self.directory_machine.applied())]).collect()
    }

    fn apply(&mut self, partition: PartitionId, entry: &[u8]) -> Checked<Vec<Effect>> {
        let machine = &mut self.machines[usize::from(partition.0 - 1)];
        let mut effects = Vec::new();
        machine.apply(&self.store, machine.applied() + 1, entry, &mut effects)?;
        self.store.write(&machine.take_batch())?;
        Ok(effects)
    }

    fn apply_to_directory(&mut self, entry: &[u8]) -> Checked {
        let machine = &mut self.directory_machine;
        let mut effects = Vec::new();
        machine.apply(&mut self.directory, machine.applied() + 1, entry, &mut effects)?;
        for effect in effects {
            if let DirectoryEffect::Answer { outcome: DirectoryOutcome::SignedIn { account, device }, .. } = effect {
                self.signed_in = Some(Actor { account, device });
            }
        }
        Ok(())
    }

    /// Returns the number of the oldest gate that a partition still lacks.
    pub(super) fn pending_gate(&self) -> Checked<Option<u64>> {
        Ok(self.directory.outbox(1)?.first().map(|row| row.number))
    }

    pub(super) fn view(&self, id: ConversationId, account: AccountId) -> Checked<Option<View>> {
        Ok(View::read(&self.store, partition_of(id), id, account)?)
    }
}

impl World {
    /// Applies an entry to the truth, and tells the ledger.
    pub(super) fn entry_committed(&mut self, partition: PartitionId, entry: &[u8]) -> Checked {
        if entry.is_empty() {
            return Ok(());
        }
        let Batch { time_ms, commands } = Batch::decode(entry)?;
        for envelope in commands {
            let command = envelope.command.clone();
            let entry = Batch { time_ms, commands: vec![envelope] }.encode();
            if partition == DIRECTORY {
                self.truth.apply_to_directory(&entry)?;
                self.note_leaves()?;
            } else {
                let effects = self.truth.apply(partition, &entry)?;
                self.command_applied(&ConversationCommand::decode(&command)?, effects)?;
            }
        }
        Ok(())
    }

    fn command_applied(&mut self, command: &ConversationCommand, effects: Vec<Effect>) -> Checked {
        for effect in effects {
            match (effect, command) {
                (Effect::Event { conversation, body, .. }, _) => self.appended(conversation, body, command)?,
                (Effect::Answer { .. }, ConversationCommand::Gate { number, .. }) => {
                    self.note(format_args!("a partition applies gate {number}"));
                }
                (
                    Effect::Answer { outcome: ConversationOutcome::Failed(ErrorCode::WrongEpoch), .. },
                    ConversationCommand::Commit { commit, .. },
                ) => {
                    let claimed_ms = Commit::decode_body(commit.clone())?.claimed_ms;
                    let is_old = claimed_ms > 0 && claimed_ms + limits::CLAIM_MS < self.now_ms();
                    self.count(if is_old { Case::StaleClaim } else { Case::StaleCommit });
                }
                _ => {}
            }
        }
        command.conversation().map_or(Ok(()), |id| self.note_barred(id))
    }
}
