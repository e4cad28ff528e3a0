//! The work that a replica hands out, and its status.

use std::ops::RangeInclusive;

use bytes::Bytes;
use raft::eraftpb::{ConfState, Entry, EntryType, HardState};

use super::config::GroupMember;
use super::memory_log::Truncated;
use super::message::PeerMessage;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicaRole {
    /// Follows a leader, or waits for one.
    Follower,
    /// Has started an election, or asks its peers whether it could win one (pre-vote).
    Candidate,
    Leader,
}

/// Whether a replica is a member of its group, as far as it knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Membership {
    Voter,
    /// Receives the log, but does not vote.
    Learner,
    /// Knows no members yet. It waits for a snapshot from a leader that has added it to the group.
    Joining,
    /// Was removed from the group. It never starts an election, and may be deleted.
    Removed,
}

/// The membership of a Raft group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Group {
    pub voters: Vec<GroupMember>,
    /// Replicas that receive the log, but do not vote.
    pub learners: Vec<GroupMember>,
    /// Whether a joint configuration is in force. It ends by itself.
    pub joint: bool,
}

/// The progress of a replica, as seen by its leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The last index that the replica is known to have.
    pub matched: u64,
    /// Whether the replica responds and can be sent entries.
    pub active: bool,
    /// Whether the replica lags so little that it may become a voter.
    pub caught_up: bool,
}

/// A snapshot that replaces this replica's state. See [`Outputs::install`].
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Install {
    /// The last index applied in it.
    pub index: u64,
    /// The term of that entry.
    pub term: u64,
    /// The group's membership at that index.
    pub conf_state: ConfState,
}

/// A write to the log. Writes keep the order of their tickets. Several may be written and synced
/// together.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Persist {
    /// Pass it to [`Replica::persisted`](super::Replica::persisted) when this write and all earlier
    /// ones are done.
    pub ticket: u64,
    /// If set, delete the whole log before the rest of this write. The log then begins here. The
    /// write also contains the hard state and the membership.
    pub reset: Option<Truncated>,
    /// Replaces the hard state.
    pub hard_state: Option<HardState>,
    /// Replaces the membership and the index of its last change. See
    /// [`Recovered::conf_index`](super::Recovered::conf_index).
    pub conf_state: Option<(ConfState, u64)>,
    /// Replaces the log from the first of these entries on.
    pub entries: Vec<Entry>,
    /// Whether the write counts only when it is synced. Any other write may wait for the next sync:
    /// losing it does no harm.
    pub must_sync: bool,
}

/// An entry to apply. It is committed, and on the disk of this replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Committed {
    /// One more than the index of the previous entry.
    pub index: u64,
    /// The term in which it was proposed. An entry of an earlier term that did not come before this
    /// one will never come.
    pub term: u64,
    /// An encoded batch. Empty for a new leader's first entry and for a membership change.
    pub data: Bytes,
}

impl Committed {
    pub(super) fn of(entry: &Entry) -> Self {
        let is_change = entry.get_entry_type() != EntryType::EntryNormal;
        let data = if is_change { Bytes::new() } else { entry.data.clone() };
        Self { index: entry.index, term: entry.term, data }
    }
}

/// Work to do. The items of each field keep their order. The fields are independent of each other,
/// except for [`Outputs::install`].
#[derive(Debug, Default, PartialEq)]
pub struct Outputs {
    /// Replace the state of this replica with the one that was staged for
    /// [`Replica::step_snapshot`](super::Replica::step_snapshot):
    ///
    /// 1. Apply or abandon everything that was handed out before.
    /// 2. Make the staged state current and durable.
    /// 3. Write [`Outputs::persist`] to the log.
    ///
    /// When that is [`persisted`](super::Replica::persisted), the snapshot's index counts as
    /// applied, and later entries are handed out.
    pub install: Option<Install>,
    /// Replace the lost state of this replica with the one that was staged for
    /// [`Replica::step_snapshot`](super::Replica::step_snapshot), and make it durable. Then call
    /// [`Replica::restored`](super::Replica::restored). The log stays as it is, and the replica
    /// continues to vote and to acknowledge entries.
    pub copy: Option<Install>,
    pub persist: Option<Persist>,
    pub messages: Vec<PeerMessage>,
    pub committed: Vec<Committed>,
    /// Answers to [`Replica::read_index`](super::Replica::read_index): its context, and the index
    /// that must be applied before the read.
    pub reads: Vec<(u64, u64)>,
    /// Peers that need a snapshot, because the log no longer has their next entries. See
    /// [`Replica::snapshot_message`](super::Replica::snapshot_message). They are reported again
    /// from time to time until they have one.
    pub snapshots_wanted: Vec<GroupMember>,
    /// Read these entries from the log on disk, as many as fit into
    /// [`MAX_MESSAGE_BYTES`](super::MAX_MESSAGE_BYTES) and at least one. Then call
    /// [`Replica::fetched`](super::Replica::fetched).
    pub fetch: Option<RangeInclusive<u64>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaStatus {
    pub role: ReplicaRole,
    pub membership: Membership,
    pub leader: Option<GroupMember>,
    pub term: u64,
    /// Terms that this replica has begun because a majority heard no leader. Handovers are not
    /// among them.
    pub elections: u64,
    /// The last index of the log.
    pub last: u64,
    /// The last index known to be committed.
    pub committed: u64,
    /// The last index reported as applied, or 0 while the replica has no usable state.
    pub applied: u64,
    /// Where the log on disk begins.
    pub truncated: Truncated,
    /// Entries of the log in memory.
    pub log_entries: u64,
    /// Bytes of these entries.
    pub log_bytes: u64,
    /// Bytes of the entries that are only on disk.
    pub kept_bytes: u64,
}
