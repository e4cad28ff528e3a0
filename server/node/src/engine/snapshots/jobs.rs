//! Connects the driver with the threads that send and stage snapshots.

use std::collections::{BTreeMap, HashMap};

use crossbeam_channel::Sender;
use rove_core::node::{Event, Verdict};
use rove_core::raft::{GroupMember, PeerMessage};
use rove_protocol::ids::PartitionId;
use tokio::sync::oneshot;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::outgoing::Job;
use super::{Judged, SnapshotEvent, Staged};

/// A snapshot that is being sent.
struct Sending {
    stop: CancellationToken,
    /// Set while the sender waits for Raft's message.
    message: Option<oneshot::Sender<Result<Box<PeerMessage>, String>>>,
}

/// Snapshots that are being sent, staged or installed.
pub(in crate::engine) struct SnapshotJobs {
    jobs: Sender<Job>,
    sending: HashMap<(PartitionId, GroupMember), Sending>,
    next_staged: u64,
    /// Staged snapshots that the core has not decided about.
    staged: HashMap<u64, (Staged, oneshot::Sender<Judged>)>,
    /// Staged snapshots that the core will install.
    taken: BTreeMap<PartitionId, Staged>,
    /// Stops all senders and the stager.
    stop: CancellationToken,
    _end: DropGuard,
}

impl SnapshotJobs {
    pub(in crate::engine) fn new(jobs: Sender<Job>, stop: CancellationToken, end: DropGuard) -> Self {
        Self {
            jobs,
            sending: HashMap::new(),
            next_staged: 0,
            staged: HashMap::new(),
            taken: BTreeMap::new(),
            stop,
            _end: end,
        }
    }

    /// Turns a message of a sender or the stager into an event for the core.
    pub(in crate::engine) fn event(&mut self, event: SnapshotEvent) -> Event {
        match event {
            SnapshotEvent::Captured { partition, to, index, reply } => {
                if let Some(sending) = self.sending.get_mut(&(partition, to)) {
                    sending.message = Some(reply);
                }
                Event::Captured { partition, to, index }
            }
            SnapshotEvent::Sent { partition, to, ok } => {
                self.sending.remove(&(partition, to));
                Event::SnapshotSent { partition, to, ok }
            }
            SnapshotEvent::Staged { from, message, staged, is_thin, reply } => {
                let id = self.next_staged;
                let partition = staged.partition();
                self.next_staged += 1;
                self.staged.insert(id, (staged, reply));
                Event::Staged { id, partition, from, message, is_thin }
            }
        }
    }

    /// Begins to send a snapshot.
    pub(in crate::engine) fn send(&mut self, partition: PartitionId, to: GroupMember, is_thin: bool) {
        let stop = self.stop.child_token();
        self.sending.insert((partition, to), Sending { stop: stop.clone(), message: None });
        // The channel has room for all snapshots that the core sends at once.
        let _ = self.jobs.try_send(Job { partition, to, is_thin, stop });
    }

    /// Stops sending a snapshot. Its sender reports the end.
    pub(in crate::engine) fn stop(&self, partition: PartitionId, to: GroupMember) {
        if let Some(sending) = self.sending.get(&(partition, to)) {
            sending.stop.cancel();
        }
    }

    /// Gives a sender Raft's message for the captured state.
    pub(in crate::engine) fn captured(
        &mut self,
        partition: PartitionId,
        to: GroupMember,
        message: Result<Box<PeerMessage>, String>,
    ) {
        let reply = self.sending.get_mut(&(partition, to)).and_then(|sending| sending.message.take());
        // A sender that has ended has reported it.
        let _ = reply.map(|reply| reply.send(message));
    }

    /// Gives the stager the core's decision.
    pub(in crate::engine) fn judged(&mut self, id: u64, verdict: Verdict) {
        let Some((staged, reply)) = self.staged.remove(&id) else { return };
        let mut back = Some(staged);
        if verdict == Verdict::Taken
            && let Some(staged) = back.take()
        {
            tracing::info!(partition = %staged.partition(), "a received snapshot will replace the partition's state");
            self.taken.insert(staged.partition(), staged);
        }
        // An accepted snapshot is installed even if the stager has ended.
        let _ = reply.send((verdict, back));
    }

    /// Removes and returns the staged snapshot to install.
    pub(in crate::engine) fn take(&mut self, partition: PartitionId) -> Option<Staged> {
        self.taken.remove(&partition)
    }
}
