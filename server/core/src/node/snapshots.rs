//! Decides which replicas are sent a snapshot, and which staged snapshots are installed.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::{NodeId, PartitionId};

use super::rounds::Unapplied;
use super::{Action, Node, Verdict};
use crate::raft::{GroupMember, PeerMessage, Persist, StepError, node_of};
use crate::thin::Holding;

/// The most snapshots sent at once. The disk is the bottleneck, and a large partition must not
/// delay small ones.
pub const SENT_AT_ONCE: usize = 2;

/// A snapshot that is being sent.
#[derive(Debug)]
struct Sending {
    partition: PartitionId,
    to: GroupMember,
    /// Whether Raft knows about this snapshot. If so, it needs a report of the result.
    begun: bool,
    stopped: bool,
}

/// The snapshots of all partitions.
#[derive(Debug, Default)]
pub(super) struct Snapshots {
    sending: Vec<Sending>,
    /// Partitions with a staged snapshot that Raft has accepted and that is not being installed
    /// yet.
    taken: BTreeSet<PartitionId>,
    /// Partitions whose snapshot is being installed, with the writes to the log that follow.
    installing: BTreeMap<PartitionId, Vec<(PartitionId, Persist)>>,
}

impl Snapshots {
    /// Returns whether a snapshot is replacing the state of a partition. Such a partition is not
    /// asked for work.
    pub(super) fn is_installing(&self, partition: PartitionId) -> bool {
        self.installing.contains_key(&partition)
    }

    /// Returns whether a snapshot of a partition is accepted or being installed.
    pub(super) fn replaces(&self, partition: PartitionId) -> bool {
        self.taken.contains(&partition) || self.is_installing(partition)
    }

    /// Returns whether any snapshot is accepted or being installed.
    pub(super) fn are_installing(&self) -> bool {
        !(self.installing.is_empty() && self.taken.is_empty())
    }

    /// Begins the install of a partition's snapshot. `persists` is written after it.
    pub(super) fn install(&mut self, partition: PartitionId, persists: Vec<(PartitionId, Persist)>) {
        self.taken.remove(&partition);
        self.installing.insert(partition, persists);
    }

    fn find(&mut self, partition: PartitionId, to: GroupMember) -> Option<usize> {
        self.sending.iter().position(|other| (other.partition, other.to) == (partition, to))
    }
}

impl Node {
    /// Begins to send a snapshot to a replica. Does nothing if too many are being sent: Raft
    /// reports the replica again.
    pub(super) fn want_snapshot(&mut self, partition: PartitionId, to: GroupMember) {
        // A thin leader hands over soon.
        if self.partitions.get(&partition).is_some_and(|one| one.history.holding != Holding::Whole) {
            return;
        }
        let is_thin = self.sends_thin(partition, to);
        let sending = &mut self.snapshots.sending;
        let busy = sending.iter().any(|other| node_of(other.to) == node_of(to));
        if !busy && sending.len() < SENT_AT_ONCE {
            sending.push(Sending { partition, to, begun: false, stopped: false });
            self.actions.push_back(Action::SendSnapshot { partition, to, is_thin });
        }
    }

    /// Creates the Raft message for a state that was captured at `index`.
    pub(super) fn captured(&mut self, partition: PartitionId, to: GroupMember, index: u64) {
        let Some(one) = self.partitions.get_mut(&partition) else { return };
        let replica = one.partition.replica();
        let message = match replica.term_at(index) {
            Some(term) => replica.snapshot_message(to, index, term).map_err(|error| error.to_string()),
            None => Err("the log no longer has the last entry of the captured state".to_owned()),
        };
        if let Some(position) = self.snapshots.find(partition, to) {
            self.snapshots.sending[position].begun = message.is_ok();
        }
        self.actions.push_back(Action::SnapshotMessage { partition, to, message: message.map(Box::new) });
    }

    pub(super) fn snapshot_sent(&mut self, partition: PartitionId, to: GroupMember, ok: bool) {
        let ended = self.snapshots.find(partition, to).map(|position| self.snapshots.sending.swap_remove(position));
        if ended.is_some_and(|ended| ended.begun) {
            self.with(partition, |one| one.replica().snapshot_done(to, ok));
        }
    }

    /// Stops a snapshot if another node leads the partition, or if the log behind it would fill the
    /// disk.
    pub(super) fn stop_useless_snapshots(&mut self) {
        for Sending { partition, to, stopped, .. } in &mut self.snapshots.sending {
            let useful = self.partitions.get_mut(partition).is_some_and(|one| {
                one.partition.leads() && !(self.disk_low && one.partition.replica().has_log_on_disk())
            });
            if !useful && !std::mem::replace(stopped, true) {
                self.actions.push_back(Action::StopSnapshot { partition: *partition, to: *to });
            }
        }
    }

    /// Frees the disk space of log entries that wait for other replicas: when these have caught up,
    /// or when the space is needed.
    pub(super) fn release_logs(&mut self) {
        for (partition, one) in &mut self.partitions {
            let replica = one.partition.replica();
            let truncation = replica.release_log(self.disk_low && replica.has_log_on_disk());
            self.log.truncations.extend(truncation.map(|truncation| (*partition, truncation)));
        }
        // To remove deleted texts, the store copies its entries. The copy needs room too.
        let mut room = self.config.keep_log_bytes.min(self.disk_spare / 2);
        for (partition, one) in &mut self.partitions {
            let replica = one.partition.replica();
            if replica.kept_bytes() > room {
                self.log.truncations.extend(replica.forget_absent().map(|truncation| (*partition, truncation)));
            }
            room = room.saturating_sub(replica.kept_bytes());
        }
    }

    /// Lets Raft decide about a staged snapshot from node `from`.
    pub(super) fn staged(
        &mut self,
        id: u64,
        partition: PartitionId,
        from: NodeId,
        message: PeerMessage,
        is_thin: bool,
    ) {
        let Some(one) = self.partitions.get_mut(&partition) else { return };
        // The writer may have the last chunk of the history.
        let has_history =
            (one.history.holding == Holding::Whole || one.history.may_be_whole()) && one.partition.status().applied > 0;
        let verdict = if self.snapshots.taken.contains(&partition) {
            Verdict::Refused("another snapshot of the partition is about to be installed".to_owned())
        } else if is_thin && has_history {
            Verdict::Refused("the snapshot lacks the history, which this replica has".to_owned())
        } else if is_thin && one.partition.replica().votes_in(&message) {
            Verdict::Refused("the snapshot lacks the history, which a voter needs".to_owned())
        } else {
            match one.partition.step_snapshot(from, message) {
                Ok(true) => {
                    self.snapshots.taken.insert(partition);
                    Verdict::Taken
                }
                Ok(false) => Verdict::Useless,
                Err(StepError::Message(error)) => Verdict::Refused(error.to_string()),
                Err(StepError::Quarantine(reason)) => return self.fail(partition, reason),
            }
        };
        self.actions.push_back(Action::Staged { id, verdict });
    }

    /// Removes old entries from memory, for partitions that wait for a copy of their state. They
    /// stay on disk.
    pub(super) fn spill_logs(&mut self) {
        for (partition, one) in &mut self.partitions {
            if one.partition.is_restoring() && one.partition.status().log_bytes > self.config.flush_log_bytes {
                let truncation = one.partition.replica().spill();
                self.log.truncations.extend(truncation.map(|truncation| (*partition, truncation)));
            }
        }
    }

    /// Ends the install of a snapshot. The writes that reset the log may follow now. If the
    /// snapshot was a copy of a lost state, the log stays, and its entries after the copy follow.
    pub(super) fn installed(&mut self, partition: PartitionId, state_hash: u64, holding: Holding) {
        self.forget_results(partition);
        if let Some(one) = self.partitions.get_mut(&partition) {
            one.state_hash = state_hash;
            // The snapshot contains all entries that were collected before.
            one.unapplied = Unapplied::default();
            one.hold(holding);
            one.partition.restored();
        }
        self.snapshots.taken.remove(&partition);
        self.log.persists.extend(self.snapshots.installing.remove(&partition).unwrap_or_default());
    }
}
