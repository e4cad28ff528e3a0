//! The state machines of a cluster. Each command is an entry of its own, and commits at once.

use rove_core::apply_version::ApplyVersions;
use rove_core::backup::{Blocked, reconcile};
use rove_core::cluster::placement::ShardMap;
use rove_core::command::{Actor, Batch, ConversationCommand, ConversationOutcome, Effect, Envelope, Origin};
use rove_core::conversation::{PartitionMachine, View};
use rove_core::directory::{
    Credentials, Digest, DirectoryCommand, DirectoryEffect, DirectoryMachine, DirectoryOutcome, DirectoryRead as _,
    DirectoryTx as _, MemoryDirectory, NewDevice, NewToken, RestoreRow,
};
use rove_core::store::{MemoryStore, StateStore as _, WriteBatch};
use rove_protocol::ids::{AccountId, ConversationId, NodeId, PartitionId};

use super::{Broken, Checked, DAY_MS};

pub(super) const PARTITIONS: [PartitionId; 2] = [PartitionId(1), PartitionId(2)];
const COUNT: u16 = 2;

pub(super) fn partition_of(id: ConversationId) -> PartitionId {
    ShardMap::even(COUNT).of_conversation(id)
}

fn index(partition: PartitionId) -> usize {
    usize::from(partition.0 - 1)
}

fn entry(time_ms: u64, command: Vec<u8>) -> Vec<u8> {
    let envelope = Envelope { origin: Origin { node: NodeId(1), ticket: 1 }, command: command.into() };
    Batch { time_ms, commands: vec![envelope] }.encode()
}

fn no_answer() -> Broken {
    Broken("sound", "a command has no outcome".to_owned())
}

#[derive(Debug)]
pub(super) struct Backup {
    pub(super) state: WriteBatch,
    /// It is captured a moment after the partitions.
    pub(super) directory: MemoryDirectory,
    pub(super) time_ms: u64,
}

pub(super) struct Cluster {
    pub(super) store: MemoryStore,
    pub(super) directory: MemoryDirectory,
    machines: Vec<PartitionMachine>,
    directory_machine: DirectoryMachine,
    /// The last gate that each partition has applied.
    delivered: [u64; 2],
}

impl Cluster {
    fn load(store: MemoryStore, directory: MemoryDirectory) -> Checked<Self> {
        let machines = PARTITIONS.iter().map(|partition| PartitionMachine::load(&store, *partition));
        let (machines, directory_machine) = (machines.collect::<Result<_, _>>()?, DirectoryMachine::load(&directory)?);
        Ok(Self { store, directory, machines, directory_machine, delivered: [0; 2] })
    }

    /// Creates a cluster with these accounts, at the newest apply version.
    pub(super) fn new(accounts: &[AccountId], now_ms: u64) -> Checked<Self> {
        let directory = crate::node::founded(&accounts.iter().copied().collect());
        let mut cluster = Self::load(MemoryStore::new(), directory.map_err(|error| Broken("sound", error))?)?;
        let raise = DirectoryCommand::RaiseApplyVersion { version: ApplyVersions::THIS.highest, members: 0 };
        cluster.direct(&raise, now_ms)?;
        for partition in PARTITIONS {
            cluster.deliver_gate(partition, now_ms)?;
        }
        Ok(cluster)
    }

    pub(super) fn state(&self) -> WriteBatch {
        let mut batch = WriteBatch::default();
        for (key, value) in self.store.rows() {
            batch.put(key, value);
        }
        batch
    }

    /// Restores a backup, as `rove-server restore` does.
    pub(super) fn restored(backup: Backup, devices: &[Actor], now_ms: u64) -> Checked<Self> {
        let (store, mut directory, mut blocked) = (MemoryStore::new(), backup.directory, Blocked::default());
        store.write(&backup.state)?;
        for actor in devices {
            let revoked = directory.device(actor.device)?.filter(|row| row.revoked_ms.is_some());
            blocked.devices.extend(revoked.map(|row| row.id));
        }
        reconcile(&mut directory, &blocked, &store, COUNT)?;
        directory.put_restore(&RestoreRow { restored_ms: now_ms, backup_ms: backup.time_ms })?;
        Self::load(store, directory)
    }

    pub(super) fn apply(
        &mut self,
        partition: PartitionId,
        command: &ConversationCommand,
        now_ms: u64,
    ) -> Checked<(ConversationOutcome, Vec<Effect>)> {
        let (machine, mut effects) = (&mut self.machines[index(partition)], Vec::new());
        machine.apply(&self.store, machine.applied() + 1, &entry(now_ms, command.encode()), &mut effects)?;
        self.store.write(&machine.take_batch())?;
        let outcome = effects.iter().find_map(|effect| match effect {
            Effect::Answer { outcome, .. } => Some(outcome.clone()),
            _ => None,
        });
        Ok((outcome.ok_or_else(no_answer)?, effects))
    }

    /// Applies a command of the directory.
    pub(super) fn direct(&mut self, command: &DirectoryCommand, now_ms: u64) -> Checked<DirectoryOutcome> {
        let (machine, mut effects) = (&mut self.directory_machine, Vec::new());
        machine.apply(&mut self.directory, machine.applied() + 1, &entry(now_ms, command.encode()), &mut effects)?;
        let outcome = effects.into_iter().find_map(|effect| match effect {
            DirectoryEffect::Answer { outcome, .. } => Some(outcome),
            _ => None,
        });
        outcome.ok_or_else(no_answer)
    }

    /// Applies the next gate in a partition. Returns false if it has all of them.
    pub(super) fn deliver_gate(&mut self, partition: PartitionId, now_ms: u64) -> Checked<bool> {
        let (outbox, last) = (self.directory.outbox(usize::MAX)?, self.delivered[index(partition)]);
        let Some(row) = outbox.into_iter().find(|row| row.number > last) else { return Ok(false) };
        self.apply(partition, &ConversationCommand::Gate { number: row.number, gate: row.gate }, now_ms)?;
        self.delivered[index(partition)] = row.number;
        if self.delivered.iter().all(|last| *last >= row.number) {
            self.direct(&DirectoryCommand::GateDone { number: row.number }, now_ms)?;
        }
        Ok(true)
    }

    /// Returns the number of the oldest gate that a partition still lacks.
    pub(super) fn pending_gate(&self) -> Checked<Option<u64>> {
        Ok(self.directory.outbox(1)?.first().map(|row| row.number))
    }

    /// Logs a device in. `name` makes its secrets unique.
    pub(super) fn add_device(&mut self, account: AccountId, name: usize, now_ms: u64) -> Checked<Actor> {
        let digest = |kind: &str| Digest::of(format!("{kind} {name}").as_bytes());
        let token = |kind| NewToken { token: digest(kind), lifetime_ms: DAY_MS };
        let credentials = Credentials { secret: digest("secret"), access: token("access"), refresh: token("refresh") };
        let device = NewDevice { name: String::new(), credentials };
        let add = DirectoryCommand::AddDevice { account, verified: String::new(), device, idempotency: None };
        match self.direct(&add, now_ms)? {
            DirectoryOutcome::SignedIn { account, device } => Ok(Actor { account, device }),
            other => Err(Broken("sound", format!("a log-in has the outcome {other:?}"))),
        }
    }

    pub(super) fn view(&self, id: ConversationId, account: AccountId) -> Checked<Option<View>> {
        Ok(View::read(&self.store, partition_of(id), id, account)?)
    }
}
