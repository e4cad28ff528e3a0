//! The log that voters keep on disk for a member that is absent or lags.
//!
//! 1. The leader knows how much of the log each member has. Its heartbeats name the lowest index,
//!    in a field that Raft does not use there. Older releases ignore it, and send 0.
//! 2. Each voter keeps the entries after that index, so they outlast an election. After a start,
//!    a voter keeps what it has until it hears the index.
//! 3. A member that returns gets the entries as [after a snapshot](super::receivers).
//! 4. If the entries are too many or too old, the voter deletes all of them: the newer ones alone
//!    are useless. The member then gets a snapshot.

use raft::eraftpb::{Message, MessageType};

use super::Replica;
use crate::raft::memory_log::Truncation;
use crate::raft::outputs::Membership;

impl Replica {
    /// Returns the entry after which another member needs this log, if the log still has it.
    fn needed_after(&self) -> Option<u64> {
        let is_kept = |index: &u64| *index >= self.raw.store().truncated().index;
        if !self.leads() {
            return self.all_have.filter(is_kept);
        }
        let others = self.raw.raft.prs().iter().filter(|(id, _)| **id != self.config.id);
        // A new leader knows nothing about a member until that member answers.
        others.filter_map(|(_, of)| if of.matched > 0 { Some(of.matched) } else { self.all_have }).filter(is_kept).min()
    }

    /// Returns the entry after which the disk keeps the log for other members.
    pub(super) fn kept_for_absent(&self) -> Option<u64> {
        if self.config.keeps_for_absent && self.membership() == Membership::Voter { self.needed_after() } else { None }
    }

    /// Remembers what this leader knows, for the time after its term.
    pub(super) fn note_progress(&mut self) {
        if self.leads() && self.raw.raft.prs().iter().all(|(_, of)| of.matched > 0) {
            self.all_have = self.needed_after();
        }
    }

    pub(super) fn announce_need(&self, message: &mut Message) {
        if message.get_msg_type() == MessageType::MsgHeartbeat {
            message.index = self.needed_after().map_or(0, |index| index + 1);
        }
    }

    pub(super) fn hear_need(&mut self, heartbeat: &mut Message) {
        self.all_have = std::mem::take(&mut heartbeat.index).checked_sub(1);
    }

    /// Returns the size of the entries that are only on disk.
    pub fn kept_bytes(&self) -> u64 {
        self.raw.store().kept().bytes()
    }

    /// Deletes the entries on disk that only absent members need.
    pub fn forget_absent(&mut self) -> Option<Truncation> {
        self.truncate_keeping(0, self.keep_after())
    }

    /// Stops keeping the entries from before a time for other members, as far as the state is
    /// durable. A member that still needs them gets a snapshot.
    pub fn expire(&mut self, before_ms: u64) -> Option<Truncation> {
        let store = self.raw.store();
        let on_disk = store.kept().oldest_ms().is_some_and(|oldest_ms| oldest_ms < before_ms);
        let up_to = store.last_before(before_ms).or(on_disk.then_some(0))?;
        self.truncate_keeping(up_to.min(self.durable), self.keep_after())
    }
}
