//! Passes the member map from the directory to the Raft groups.
//!
//! 1. The directory on this node applies a new map, and [`Node::member_map`] reports it.
//! 2. The keeper (`server/services/src/cluster/keeper/`) saves the map, and admits the nodes in it.
//! 3. The keeper calls [`Node::follow`]. The Raft groups that this node leads then change their
//!    members according to the map.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use rove_core::cluster::membership::MemberMap;
use rove_core::raft::{Group, GroupMember};
use rove_protocol::ids::PartitionId;
use tokio::sync::watch;

use super::handle::Node;

/// The membership state that the node's threads and its handles share.
pub(super) struct SharedMembers {
    /// The map in the directory of this node. `None` while the cluster has the nodes that it was
    /// formed with.
    pub(super) directory_map: watch::Sender<Option<Arc<MemberMap>>>,
    /// A new map for the Raft groups, until the driver takes it.
    followed: Mutex<Option<Arc<MemberMap>>>,
    /// The members of each Raft group, the directory's first, as of the last tick.
    groups: Mutex<Vec<Group>>,
    /// Whether another node needs a copy of a state, as of the last tick.
    pub(super) copied: AtomicBool,
}

impl SharedMembers {
    pub(super) fn new(directory_map: Option<MemberMap>) -> Self {
        Self {
            directory_map: watch::Sender::new(directory_map.map(Arc::new)),
            followed: Mutex::default(),
            groups: Mutex::default(),
            copied: AtomicBool::new(false),
        }
    }

    /// Removes and returns the new map for the Raft groups, if there is one.
    pub(super) fn take_followed(&self) -> Option<Arc<MemberMap>> {
        self.followed.lock().take()
    }

    /// Returns whether other nodes have copies of the state: every Raft group has other voters, and
    /// none of them waits for a copy from this node.
    pub(super) fn have_copies(&self) -> bool {
        let groups = self.groups.lock();
        let alone = self.copied.load(Ordering::Acquire);
        !alone && !groups.is_empty() && groups.iter().all(|group| group.voters.len() > 1)
    }

    /// Returns whether no Raft group has a second replica.
    pub(super) fn is_alone(&self) -> bool {
        self.groups.lock().iter().all(|group| group.voters.len() + group.learners.len() == 1)
    }

    /// Returns the size of the largest Raft group.
    pub(super) fn most_replicas(&self) -> usize {
        self.groups.lock().iter().map(|group| group.voters.len() + group.learners.len()).max().unwrap_or(0)
    }

    pub(super) fn voters(&self, partition: PartitionId) -> Vec<GroupMember> {
        self.groups.lock().get(usize::from(partition.0)).map(|group| group.voters.clone()).unwrap_or_default()
    }

    pub(super) fn set_groups(&self, groups: Vec<Group>) {
        *self.groups.lock() = groups;
    }
}

impl Node {
    /// Subscribes to the member map in the directory of this node.
    pub fn member_map(&self) -> watch::Receiver<Option<Arc<MemberMap>>> {
        self.0.shared.members.directory_map.subscribe()
    }

    /// Makes the Raft groups that this node leads change their members according to `map`. The map
    /// must be saved, and its nodes admitted, before this call.
    pub fn follow(&self, map: Arc<MemberMap>) {
        *self.0.shared.members.followed.lock() = Some(map);
    }

    /// Returns the members of each Raft group, the directory's first, as of the last entry applied
    /// here.
    pub fn groups(&self) -> Vec<Group> {
        self.0.shared.members.groups.lock().clone()
    }
}
