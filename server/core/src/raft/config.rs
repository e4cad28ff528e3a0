//! The configuration of a replica, and replica numbers.

use std::ops::Range;

use raft::{Config, ReadOnlyOption};
use rove_protocol::ids::{NodeId, PartitionId};

/// A replica number: identifies a replica in its Raft group. It contains the node's id and how many
/// times the node was rebuilt, and is never used for another replica. See [`member_of`] and
/// [`membership`](crate::cluster::membership).
pub type GroupMember = u64;

/// Bits of a [`GroupMember`] for the node's id. Operators assign small ids. The other 32 bits count
/// rebuilds.
const NODE_BITS: u32 = 32;

/// Returns the number of the replica that `node` has after `rebuild` rebuilds. Only the lower 32
/// bits of the node's id count: the configuration rejects larger ids.
#[must_use]
pub fn member_of(node: NodeId, rebuild: u32) -> GroupMember {
    (node.0 & ((1 << NODE_BITS) - 1)) | (u64::from(rebuild) << NODE_BITS)
}

#[must_use]
pub fn node_of(member: GroupMember) -> NodeId {
    NodeId(member & ((1 << NODE_BITS) - 1))
}

/// Returns how many times the node was rebuilt before it created this replica.
#[must_use]
pub fn rebuild_of(member: GroupMember) -> u32 {
    // Cannot fail: 32 bits are left.
    u32::try_from(member >> NODE_BITS).unwrap_or(u32::MAX)
}

/// Ticks between two heartbeats: two heartbeats in the shortest election timeout. More would not
/// be safer, because the transport resends a lost packet within a round trip. Heartbeats are nearly
/// all the work of an idle node, which sends those of all groups in one packet.
pub(crate) const HEARTBEAT_TICKS: usize = 2;

/// The shortest election timeout on a LAN: two and a half missed heartbeats.
pub(crate) const ELECTION_TICKS: u32 = 5;

/// The most bytes of entries in one message to a peer. Holds a full batch, or many small entries
/// for a follower that lags. On a slow link, heartbeats still get through between two messages.
pub const MAX_MESSAGE_BYTES: u64 = 1024 * 1024;

/// The most unacknowledged messages with entries to one peer.
pub(super) const MAX_INFLIGHT: usize = 64;

/// The same for a peer whose backlog fills them. They are encoded at once, while no heartbeat
/// leaves, and the transport sends only one in each round trip.
pub(super) const MAX_FULL_INFLIGHT: usize = 4;

/// The most bytes of entries that are proposed and not committed. Over the limit, proposals are
/// rejected.
const MAX_UNCOMMITTED_BYTES: u64 = 16 * 1024 * 1024;

/// The most bytes of committed entries that are handed out at once. After a restart, the log is
/// applied in portions whose effects fit in memory.
pub(super) const MAX_COMMITTED_BYTES: u64 = 4 * 1024 * 1024;

/// The identity of a replica, its first group, and its settings.
#[derive(Clone, Debug)]
pub struct ReplicaConfig {
    pub partition: PartitionId,
    /// The replica number. Not 0.
    pub id: GroupMember,
    /// The first voters of a new group, the same on all its replicas. They are stored at the first
    /// start, and ignored later. Empty for a replica that joins an existing group: it waits until a
    /// leader sends it a snapshot.
    pub voters: Vec<GroupMember>,
    /// Ticks without a leader before the replica starts an election: a random number in this range.
    /// A simulation uses a range of one value.
    pub election_ticks: Range<usize>,
    /// Entries to keep for peers that lag, although the state has them durably. A group of one
    /// replica keeps none.
    pub keep_for_peers: u64,
    /// The most bytes of these entries, as counted by
    /// [`ReplicaStatus::log_bytes`](super::ReplicaStatus::log_bytes).
    pub keep_bytes_for_peers: u64,
    /// Whether older entries stay on disk while a member needs them. The node limits their size.
    pub keeps_for_absent: bool,
}

impl ReplicaConfig {
    pub fn new(partition: PartitionId, id: GroupMember, voters: Vec<GroupMember>) -> Self {
        Self {
            partition,
            id,
            voters,
            // The range is as wide again, so that two replicas rarely start an election at the same
            // time.
            election_ticks: ELECTION_TICKS as usize..2 * ELECTION_TICKS as usize,
            // A follower that was offline for a minute, at 100 entries a second, catches up from
            // the log.
            keep_for_peers: 6_000,
            // The log is in memory, and a node has several of them.
            keep_bytes_for_peers: 16 * 1024 * 1024,
            keeps_for_absent: false,
        }
    }

    pub(super) fn raft(&self, applied: u64) -> Config {
        Config {
            id: self.id,
            election_tick: self.election_ticks.start,
            min_election_tick: self.election_ticks.start,
            max_election_tick: self.election_ticks.end,
            heartbeat_tick: HEARTBEAT_TICKS,
            applied,
            max_size_per_msg: MAX_MESSAGE_BYTES,
            max_inflight_msgs: MAX_INFLIGHT,
            max_uncommitted_size: MAX_UNCOMMITTED_BYTES,
            max_committed_size_per_ready: MAX_COMMITTED_BYTES,
            // A leader that cannot reach a majority steps down, and a replica that was offline does
            // not unseat a working leader.
            check_quorum: true,
            pre_vote: true,
            // The other option assumes that all nodes' clocks run at the same speed.
            read_only_option: ReadOnlyOption::Safe,
            ..Config::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_id_contains_the_node_and_its_rebuild_count() {
        for (node, rebuild) in [(1, 0), (7, 3), (u64::from(u32::MAX), u32::MAX)] {
            assert_eq!(node_of(member_of(NodeId(node), rebuild)), NodeId(node));
            assert_eq!(rebuild_of(member_of(NodeId(node), rebuild)), rebuild);
        }
        assert_eq!(member_of(NodeId(3), 0), 3);
        assert!(member_of(NodeId(3), 1) > member_of(NodeId(u64::from(u32::MAX)), 0));
    }
}
