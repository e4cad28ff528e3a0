//! A group of replicas whose disks and network are controlled by the test. Everything is
//! deterministic.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use raft::eraftpb::{ConfState, Entry, HardState};
use rove_protocol::ids::PartitionId;
use slog::{Discard, Logger, o};

use crate::raft::{
    GroupMember, Install, PeerMessage, Persist, ProposeError, Recovered, Replica, ReplicaConfig, ReplicaError,
    ReplicaRole, SnapshotError, StepError, Truncated, Truncation, node_of,
};

/// The data that survives a power loss, and the writes that are still pending.
#[derive(Default)]
pub(super) struct Disk {
    pub(super) hard_state: HardState,
    pub(super) conf_state: (ConfState, u64),
    pub(super) truncated: Truncated,
    pub(super) entries: Vec<Entry>,
    /// The entry before `entries`, which the real store keeps too.
    pub(super) deleted: Entry,
    pub(super) pending: VecDeque<Persist>,
    /// Whether writes stay pending until the test syncs them.
    pub(super) slow: bool,
    /// The disk returns no entries until the next start.
    pub(super) unreadable: bool,
}

impl Disk {
    /// Makes the oldest pending write durable.
    fn sync_one(&mut self) -> Option<u64> {
        let write = self.pending.pop_front()?;
        if let Some(begins) = write.reset {
            assert!(write.hard_state.is_some() && write.conf_state.is_some() && write.must_sync);
            self.truncated = begins;
            self.entries.clear();
        }
        if let Some(conf_state) = write.conf_state {
            self.conf_state = conf_state;
        }
        if let Some(hard_state) = write.hard_state {
            self.hard_state = hard_state;
        }
        if let Some(first) = write.entries.first() {
            self.entries.retain(|entry| entry.index < first.index);
            self.entries.extend(write.entries);
        }
        Some(write.ticket)
    }

    pub(super) fn truncate(&mut self, truncation: Truncation) {
        self.truncated = truncation.begins;
        self.deleted = self.entry(truncation.delete_to).unwrap_or_default();
        self.entries.retain(|entry| entry.index > truncation.delete_to);
    }

    fn entry(&self, index: u64) -> Option<Entry> {
        self.entries.iter().chain([&self.deleted]).find(|entry| entry.index == index).cloned()
    }
}

/// An applied entry: index, term, data.
pub(super) type Applied = (u64, u64, Vec<u8>);

/// A state machine that records all applied entries. The first `durable` ones survive a crash.
#[derive(Default, Clone)]
pub(super) struct Machine {
    pub(super) log: Vec<Applied>,
    pub(super) durable: usize,
    /// The last snapshot that was installed.
    pub(super) installed: Option<Install>,
}

impl Machine {
    pub(super) fn applied(&self) -> u64 {
        self.log.last().map_or(0, |(index, ..)| *index)
    }

    pub(super) fn applied_term(&self) -> u64 {
        self.log.last().map_or(0, |(_, term, _)| *term)
    }

    /// Returns the proposed values, without the empty entries of new leaders.
    pub(super) fn values(&self) -> Vec<String> {
        self.log
            .iter()
            .filter(|(_, _, data)| !data.is_empty())
            .map(|(_, _, data)| String::from_utf8_lossy(data).into_owned())
            .collect()
    }
}

#[derive(Default)]
pub(super) struct Member {
    pub(super) replica: Option<Replica>,
    pub(super) disk: Disk,
    pub(super) machine: Machine,
    /// Answers to reads: context and index.
    pub(super) reads: Vec<(u64, u64)>,
    /// A snapshot that has arrived and is not installed yet.
    pub(super) staged: Option<Vec<Applied>>,
    /// Whether power is lost when the snapshot's state is durable and the log is not reset yet.
    pub(super) dies_when_installed: bool,
    pub(super) installs: usize,
    /// How often a copy has replaced a lost state.
    pub(super) copies: usize,
    /// How often entries were read from the disk for a follower.
    pub(super) fetched: usize,
}

impl Member {
    fn die(&mut self) {
        self.replica = None;
        self.staged = None;
        self.disk.pending.clear();
        self.machine.log.truncate(self.machine.durable);
    }
}

pub(super) struct Cluster {
    pub(super) members: BTreeMap<GroupMember, Member>,
    /// Replicas 1 to `founders` begin the group. Others join later.
    founders: u64,
    network: VecDeque<PeerMessage>,
    /// Wanted snapshots, as (leader, receiver).
    pub(super) wanted: BTreeSet<(GroupMember, GroupMember)>,
    /// Whether wanted snapshots are sent at once.
    pub(super) ships: bool,
    /// For replicas that start from now on.
    pub(super) keeps_for_absent: bool,
    /// How many messages are still delivered. The others wait and are not lost.
    pub(super) deliveries: Option<usize>,
    /// Ordered pairs of replicas that cannot communicate.
    cut: BTreeSet<(GroupMember, GroupMember)>,
    /// The percentage of messages that are lost, by a fixed pseudo-random sequence.
    pub(super) loss_percent: u64,
    /// Whether messages arrive in random order.
    pub(super) shuffles: bool,
    seed: u64,
    pub(super) lost: u64,
}

pub(super) fn logger() -> Logger {
    Logger::root(Discard, o!())
}

pub(super) fn config(id: GroupMember, size: u64) -> ReplicaConfig {
    // A replica that joins later does not know the first members.
    let voters = if id <= size { (1..=size).collect() } else { Vec::new() };
    let mut config = ReplicaConfig::new(PartitionId(1), id, voters);
    // Different for each replica and not random, so that a test is always the same.
    let ticks = 10 + 3 * usize::try_from(node_of(id).0).unwrap();
    config.election_ticks = ticks..ticks + 1;
    config.keep_for_peers = 0;
    config
}

impl Cluster {
    pub(super) fn new(size: u64) -> Self {
        let mut cluster = Self {
            members: BTreeMap::new(),
            founders: size,
            wanted: BTreeSet::new(),
            ships: false,
            keeps_for_absent: false,
            deliveries: None,
            network: VecDeque::new(),
            cut: BTreeSet::new(),
            loss_percent: 0,
            shuffles: false,
            seed: 42,
            lost: 0,
        };
        for id in 1..=size {
            cluster.join(id);
        }
        cluster
    }

    /// Starts a replica with an empty disk.
    pub(super) fn join(&mut self, id: GroupMember) {
        self.members.insert(id, Member::default());
        self.restart(id).unwrap();
    }

    /// Starts a replica from its disk and its durable state.
    pub(super) fn restart(&mut self, id: GroupMember) -> Result<(), ReplicaError> {
        let founders = self.founders;
        let member = self.members.get_mut(&id).unwrap();
        member.machine.log.truncate(member.machine.durable);
        let begins = member.disk.truncated.index;
        let recovered = Recovered {
            hard_state: member.disk.hard_state.clone(),
            truncated: member.disk.truncated,
            kept: crate::raft::Kept::survey(member.disk.deleted.index, member.disk.truncated, |at| {
                member.disk.entry(at)
            }),
            entries: member.disk.entries.iter().filter(|entry| entry.index > begins).cloned().collect(),
            conf_state: member.disk.conf_state.0.clone(),
            conf_index: member.disk.conf_state.1,
            applied: member.machine.applied(),
            installed: member.machine.installed.clone(),
        };
        let config = ReplicaConfig { keeps_for_absent: self.keeps_for_absent, ..config(id, founders) };
        member.replica = Some(Replica::recover(config, recovered, &logger())?);
        Ok(())
    }

    /// Simulates a power loss: unsynced writes and unflushed state are lost.
    pub(super) fn crash(&mut self, id: GroupMember) {
        self.members.get_mut(&id).unwrap().die();
        self.network.retain(|message| message.to() != id);
    }

    /// Simulates the loss of the state. The log is intact.
    pub(super) fn lose_state(&mut self, id: GroupMember) {
        self.crash(id);
        self.members.get_mut(&id).unwrap().machine = Machine::default();
        self.restart(id).unwrap();
    }

    /// Drops all messages in flight from `id`.
    pub(super) fn silence(&mut self, id: GroupMember) {
        self.network.retain(|message| message.from() != id);
    }

    pub(super) fn replica(&mut self, id: GroupMember) -> &mut Replica {
        self.members.get_mut(&id).unwrap().replica.as_mut().unwrap()
    }

    pub(super) fn isolate(&mut self, id: GroupMember) {
        for other in self.members.keys().copied().filter(|other| *other != id).collect::<Vec<_>>() {
            self.cut.insert((id, other));
            self.cut.insert((other, id));
        }
    }

    /// Drops the messages in one direction.
    pub(super) fn cut(&mut self, from: GroupMember, to: GroupMember) {
        self.cut.insert((from, to));
    }

    pub(super) fn heal(&mut self) {
        self.cut.clear();
        self.loss_percent = 0;
    }

    pub(super) fn slow_disk(&mut self, id: GroupMember, slow: bool) {
        self.members.get_mut(&id).unwrap().disk.slow = slow;
    }

    /// Makes all disks slow: only the test syncs them.
    pub(super) fn slow_disks(&mut self) {
        for member in self.members.values_mut() {
            member.disk.slow = true;
        }
    }

    /// Returns the next pseudo-random number below `bound`.
    pub(super) fn random(&mut self, bound: u64) -> u64 {
        self.seed = self.seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.seed >> 33) % bound
    }

    pub(super) fn seed(&mut self, seed: u64) {
        self.seed = seed;
    }

    /// Removes the next message to deliver.
    fn arriving(&mut self) -> Option<PeerMessage> {
        if self.network.is_empty() || self.deliveries == Some(0) {
            return None;
        }
        self.deliveries = self.deliveries.map(|left| left - 1);
        let waiting = self.network.len() as u64;
        if waiting > 1 && self.shuffles {
            let chosen = usize::try_from(self.random(waiting)).unwrap();
            return self.network.remove(chosen);
        }
        self.network.pop_front()
    }

    fn loses(&mut self) -> bool {
        let lost = self.random(100) < self.loss_percent;
        self.lost += u64::from(lost);
        lost
    }

    /// Carries out all outputs and delivers all messages, until there are none left.
    pub(super) fn settle(&mut self) {
        loop {
            let mut busy = false;
            let ids: Vec<GroupMember> = self.members.keys().copied().collect();
            for id in ids {
                busy |= self.work(id);
            }
            if self.ships {
                for (from, to) in std::mem::take(&mut self.wanted) {
                    busy |= self.ship(from, to).is_ok();
                }
            }
            while let Some(message) = self.arriving() {
                busy = true;
                if self.cut.contains(&(message.from(), message.to())) || self.loses() {
                    continue;
                }
                // Every message is encoded and decoded.
                let message = PeerMessage::decode(&message.encode().unwrap()).unwrap();
                let to = message.to();
                if let Some(replica) = self.members.get_mut(&to).and_then(|member| member.replica.as_mut()) {
                    match replica.step(message) {
                        Ok(()) | Err(StepError::Message(_)) => {}
                        Err(StepError::Quarantine(reason)) => panic!("replica {to}: {reason}"),
                    }
                }
            }
            if !busy {
                return;
            }
        }
    }

    /// Carries out the outputs of one replica, and syncs its disk. Returns whether there was any
    /// work.
    fn work(&mut self, id: GroupMember) -> bool {
        let member = self.members.get_mut(&id).unwrap();
        let Some(replica) = member.replica.as_mut() else { return false };
        let mut busy = false;
        while let Some(outputs) = replica.outputs().unwrap() {
            busy = true;
            self.wanted.extend(outputs.snapshots_wanted.into_iter().map(|to| (id, to)));
            if let Some(install) = outputs.install {
                member.machine.log = member.staged.take().expect("the state was staged before");
                member.machine.durable = member.machine.log.len();
                assert_eq!((install.index, install.term), (member.machine.applied(), member.machine.applied_term()));
                member.machine.installed = Some(install);
                member.installs += 1;
                if std::mem::take(&mut member.dies_when_installed) {
                    member.die();
                    return true;
                }
                member.disk.pending.extend(outputs.persist);
                self.network.extend(outputs.messages);
                assert!(outputs.committed.is_empty());
                continue;
            }
            if let Some(copy) = outputs.copy {
                member.machine.log = member.staged.take().expect("the state was staged before");
                member.machine.durable = member.machine.log.len();
                assert_eq!((copy.index, copy.term), (member.machine.applied(), member.machine.applied_term()));
                member.machine.installed = Some(copy);
                member.copies += 1;
                replica.restored().unwrap();
            }
            member.disk.pending.extend(outputs.persist);
            self.network.extend(outputs.messages);
            member.reads.extend(outputs.reads);
            if let Some(range) = outputs.fetch {
                // Two at a time, so that several reads follow each other.
                let entries = member.disk.entries.iter().filter(|entry| range.contains(&entry.index)).take(2);
                member.fetched += 1;
                let entries = if member.disk.unreadable { Vec::new() } else { entries.cloned().collect() };
                replica.fetched(entries).into_iter().for_each(|truncation| member.disk.truncate(truncation));
            }
            for entry in outputs.committed {
                assert_eq!(entry.index, member.machine.applied() + 1, "entries are handed out without holes");
                member.machine.log.push((entry.index, entry.term, entry.data.to_vec()));
                replica.applied(entry.index).unwrap();
            }
        }
        if !member.disk.slow {
            while let Some(ticket) = member.disk.sync_one() {
                busy = true;
                replica.persisted(ticket);
            }
        }
        busy
    }

    /// Sends the state of `from` to `to` as a snapshot. Returns whether `to` installs it.
    pub(super) fn ship(&mut self, from: GroupMember, to: GroupMember) -> Result<bool, SnapshotError> {
        let taken = self.ship_unreported(from, to)?;
        self.replica(from).snapshot_done(to, taken.is_some());
        Ok(taken == Some(true))
    }

    /// Like `ship`, but `from` does not learn the result.
    pub(super) fn ship_unreported(
        &mut self,
        from: GroupMember,
        to: GroupMember,
    ) -> Result<Option<bool>, SnapshotError> {
        if self.members[&from].replica.is_none() {
            return Ok(None);
        }
        let machine = &self.members[&from].machine;
        let index = machine.applied();
        let term = machine.applied_term();
        let state = machine.log.clone();
        let message = self.replica(from).snapshot_message(to, index, term)?;
        let message = PeerMessage::decode(&message.encode().unwrap()).unwrap();
        let reachable = !self.cut.contains(&(from, to)) && self.random(100) >= self.loss_percent;
        let taken = match self.members.get_mut(&to) {
            Some(Member { replica: Some(replica), staged, .. }) if reachable => match replica.step_snapshot(message) {
                Ok(wanted) => {
                    *staged = wanted.then_some(state).or_else(|| staged.take());
                    Some(wanted)
                }
                Err(StepError::Message(_)) => None,
                Err(StepError::Quarantine(reason)) => panic!("replica {to}: {reason}"),
            },
            _ => None,
        };
        Ok(taken)
    }

    /// Completes the oldest write of a slow disk.
    pub(super) fn sync_one(&mut self, id: GroupMember) -> bool {
        let member = self.members.get_mut(&id).unwrap();
        let Some(ticket) = member.disk.sync_one() else { return false };
        if let Some(replica) = member.replica.as_mut() {
            replica.persisted(ticket);
        }
        true
    }

    /// Flushes the state, and truncates the log below it.
    pub(super) fn flush(&mut self, id: GroupMember) -> Option<Truncated> {
        let member = self.members.get_mut(&id).unwrap();
        member.machine.durable = member.machine.log.len();
        let truncation = member.replica.as_mut()?.state_durable(member.machine.applied())?;
        member.disk.truncate(truncation);
        Some(truncation.begins)
    }

    /// Removes committed entries from the memory of a replica without a state.
    pub(super) fn spill(&mut self, id: GroupMember) {
        let member = self.members.get_mut(&id).unwrap();
        if let Some(truncation) = member.replica.as_mut().unwrap().spill() {
            member.disk.truncate(truncation);
        }
    }

    pub(super) fn tick(&mut self, times: usize) {
        for _ in 0..times {
            for member in self.members.values_mut() {
                let Some(replica) = member.replica.as_mut() else { continue };
                replica.tick();
                replica.release_log(false).into_iter().for_each(|truncation| member.disk.truncate(truncation));
            }
            self.settle();
        }
    }

    /// Ticks until one of `among` leads and has committed an entry of its own term.
    pub(super) fn elect(&mut self, among: &[GroupMember]) -> GroupMember {
        for _ in 0..200 {
            self.tick(1);
            for id in among {
                let leads = self.members[id].replica.as_ref().is_some_and(Replica::leads_with_authority);
                if leads {
                    return *id;
                }
            }
        }
        panic!("no leader among {among:?} after 200 ticks");
    }

    pub(super) fn propose(&mut self, id: GroupMember, value: &str) -> Result<(), ProposeError> {
        self.replica(id).propose(value.as_bytes().to_vec())
    }

    /// Proposes `value` to the current leader until `witness` has applied it, as a client would.
    pub(super) fn post(&mut self, value: &str, witness: GroupMember) {
        for _ in 0..500 {
            if self.members[&witness].machine.values().iter().any(|applied| applied == value) {
                return;
            }
            let leader = self
                .members
                .iter()
                .find(|(_, member)| {
                    member.replica.as_ref().is_some_and(|replica| replica.status().role == ReplicaRole::Leader)
                })
                .map(|(id, _)| *id);
            if let Some(leader) = leader {
                let replica = self.replica(leader);
                if replica.uncommitted() == 0 {
                    let _ = replica.propose(value.as_bytes().to_vec());
                }
            }
            self.tick(1);
        }
        panic!("{value} was never applied");
    }

    /// Returns the answer to a read, if there is one.
    pub(super) fn read(&self, id: GroupMember, context: u64) -> Option<u64> {
        self.members[&id].reads.iter().find(|(asked, _)| *asked == context).map(|(_, index)| *index)
    }

    pub(super) fn values(&self, id: GroupMember) -> Vec<String> {
        self.members[&id].machine.values()
    }
}
