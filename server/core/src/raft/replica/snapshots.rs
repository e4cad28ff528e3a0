//! Snapshots, for replicas that need entries which the log no longer has.
//!
//! Raft handles only a message about each snapshot. The state itself is captured, sent and stored
//! by the node:
//!
//! 1. The leader reports a replica in
//!    [`Outputs::snapshots_wanted`](super::Outputs::snapshots_wanted).
//! 2. The node captures the state at some applied entry. [`Replica::snapshot_message`] returns the
//!    message for it: the entry, and the group's membership.
//! 3. State and message travel on a stream of their own.
//! 4. The receiver stages the state, and then gives the message to [`Replica::step_snapshot`].
//! 5. If the replica needs the snapshot, [`Outputs::install`](super::Outputs::install) follows.

use raft::eraftpb::{Message, MessageType, Snapshot};
use raft::{Ready, SnapshotStatus, Storage as _};

use super::paused::Paused;
use super::{Replica, members};
use crate::raft::config::GroupMember;
use crate::raft::error::{MessageError, ReplicaError, SnapshotError, StepError};
use crate::raft::memory_log::Truncated;
use crate::raft::message::PeerMessage;
use crate::raft::outputs::{Install, Membership};

impl Replica {
    /// Returns the message for a state that has applied everything up to `index`, an entry of
    /// `term`. From then on, `to` receives no entries, and the log keeps them for it, unless `to`
    /// needs only a copy of the state. The caller must end this with [`Replica::snapshot_done`],
    /// even after a failure.
    ///
    /// # Errors
    /// The state cannot be used, for the reason in [`SnapshotError`]. Capture a new one if `to`
    /// still needs it.
    pub fn snapshot_message(&mut self, to: GroupMember, index: u64, term: u64) -> Result<PeerMessage, SnapshotError> {
        if !self.leads() {
            return Err(SnapshotError::NotLeader { leader: self.leader() });
        }
        if index == 0 {
            return Err(SnapshotError::Empty);
        }
        let begins = self.raw.store().truncated().index;
        if index < begins {
            return Err(SnapshotError::Old { index, begins });
        }
        if index > self.handed_out || self.raw.store().term(index) != Ok(term) {
            return Err(SnapshotError::NotCommitted { index, term });
        }
        if self.members.index > index {
            return Err(SnapshotError::MembersChanged { index, changed: self.members.index });
        }
        let is_copy = self.is_copy_for(to);
        let progress = if to == self.config.id { None } else { self.raw.raft.mut_prs().get_mut(to) };
        let Some(progress) = progress else { return Err(SnapshotError::NotMember(to)) };
        if !is_copy {
            if progress.matched >= index {
                return Err(SnapshotError::NotNeeded { index, has: progress.matched });
            }
            progress.become_snapshot(index);
            // The snapshot answers this request. Raft would remember the request if the
            // acknowledgement arrived before the report.
            progress.pending_request_snapshot = raft::INVALID_INDEX;
            self.receivers.insert(to, index);
        }
        let mut message = Message { from: self.config.id, to, term: self.raw.raft.term, ..Message::default() };
        message.set_msg_type(MessageType::MsgSnapshot);
        let metadata = message.mut_snapshot().mut_metadata();
        metadata.set_conf_state(self.members.state.clone());
        metadata.index = index;
        metadata.term = term;
        Ok(PeerMessage(message))
    }

    /// Returns the term of the entry at `index`, or `None` if the log no longer has it.
    pub fn term_at(&self, index: u64) -> Option<u64> {
        self.raw.store().term(index).ok()
    }

    /// Reports that the snapshot for `to` was accepted (`ok`), or that it was rejected or lost.
    /// `to` receives entries again.
    pub fn snapshot_done(&mut self, to: GroupMember, ok: bool) {
        self.copy_ended(to, ok);
        if !ok {
            self.receivers.remove(&to);
        }
        let status = if ok { SnapshotStatus::Finish } else { SnapshotStatus::Failure };
        self.raw.report_snapshot(to, status);
    }

    /// Handles the message of a staged snapshot. Returns true if the snapshot is needed;
    /// [`Outputs::install`](super::Outputs::install) or [`Outputs::copy`](super::Outputs::copy)
    /// follows. Returns false if this replica already has its entries, or if its leader is
    /// outdated. The staged state is then useless.
    ///
    /// # Errors
    /// [`StepError::Message`] if the snapshot is rejected; nothing has changed.
    /// [`StepError::Quarantine`] if it contradicts a committed entry of this replica.
    pub fn step_snapshot(&mut self, message: PeerMessage) -> Result<bool, StepError> {
        let message = message.0;
        check(&message, self.config.id)?;
        if self.installing.is_some() {
            return Err(MessageError::Installing.into());
        }
        let metadata = message.get_snapshot().get_metadata();
        let index = metadata.index;
        let term = metadata.term;
        let log = &self.raw.raft.raft_log;
        if index == log.committed && !log.match_term(index, term) {
            return Err(ReplicaError::Contradicted { index }.into());
        }
        if message.term < self.raw.raft.term {
            return Ok(false);
        }
        let snapshot = message.get_snapshot().clone();
        self.raw.step(message).map_err(|error| ReplicaError::Raft(error.to_string()))?;
        let installs = self.raw.snap().is_some_and(|snapshot| snapshot.get_metadata().index == index);
        Ok(installs || self.stage_copy(&snapshot))
    }

    /// Returns the snapshot that Raft has accepted, if any. The log in memory now begins after it.
    pub(super) fn take_install(&mut self, ready: &Ready) -> Option<Install> {
        if ready.snapshot() == &Snapshot::default() {
            return None;
        }
        let metadata = ready.snapshot().get_metadata();
        let install =
            Install { index: metadata.index, term: metadata.term, conf_state: metadata.get_conf_state().clone() };
        self.raw.mut_store().restart(Truncated { index: install.index, term: install.term });
        self.members.set(install.conf_state.clone(), install.index);
        self.installing = Some(install.index);
        Some(install)
    }

    /// Completes an install: the new state and the reset log are on disk.
    pub(super) fn installed(&mut self, index: u64) {
        if self.installing == Some(index) {
            self.installing = None;
            self.paused = self.is_thin.then_some(Paused::Thin);
            self.withheld.clear();
            self.handed_out = index;
            self.advance_applied(index);
        }
    }

    /// Requests a snapshot if this replica knows no members yet. It joined after the group began,
    /// and cannot use entries. Returns whether it did so.
    pub(super) fn asks_for_snapshot(&mut self, append: &Message) -> bool {
        if self.membership() != Membership::Joining || append.term < self.raw.raft.term {
            return false;
        }
        let mut answer = Message { from: self.config.id, to: append.from, term: append.term, ..Message::default() };
        answer.set_msg_type(MessageType::MsgAppendResponse);
        answer.index = append.index;
        answer.reject = true;
        // The lowest index: any snapshot will do.
        answer.request_snapshot = 1;
        self.sendable.push(PeerMessage(answer));
        true
    }
}

/// Checks everything in a snapshot message that does not depend on the log.
fn check(message: &Message, me: GroupMember) -> Result<(), MessageError> {
    if message.to != me {
        return Err(MessageError::NotForUs { to: message.to });
    }
    if message.get_msg_type() != MessageType::MsgSnapshot {
        return Err(MessageError::Kind);
    }
    let snapshot = message.get_snapshot();
    let metadata = snapshot.get_metadata();
    // Raft would drop the whole log for such a snapshot.
    if metadata.index == 0 || metadata.term == 0 {
        return Err(MessageError::EmptySnapshot);
    }
    if metadata.term > message.term || !snapshot.data.is_empty() || !message.entries.is_empty() {
        return Err(MessageError::Snapshot("it contains entries, data or a future term"));
    }
    members::check(metadata.get_conf_state()).map_err(MessageError::Snapshot)?;
    if !members::contains(metadata.get_conf_state(), me) {
        return Err(MessageError::Snapshot("its group does not contain this replica"));
    }
    Ok(())
}
