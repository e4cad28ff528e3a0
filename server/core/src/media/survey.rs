//! Derives the state of a file in the cluster from the answers of the nodes.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::NodeId;
use serde::{Deserialize, Serialize};

/// How much of a file a node has synced. A later variant is more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Holding {
    Nothing,
    /// This many bytes from the beginning. Their hash has not been checked.
    Part(u64),
    /// All bytes, with the right hash.
    Complete,
}

impl Holding {
    /// Returns the number of bytes, for a file of this size.
    pub fn offset(self, size: u64) -> u64 {
        match self {
            Self::Nothing => 0,
            Self::Part(length) => length,
            Self::Complete => size,
        }
    }

    /// Returns what a node has after it has copied this much. A node that has all bytes checks
    /// them.
    #[must_use]
    pub fn checked(self, size: u64) -> Self {
        if self == Self::Part(size) { Self::Complete } else { self }
    }
}

/// The answers of nodes about one file.
#[derive(Clone, Debug)]
pub struct Survey {
    voters: BTreeSet<NodeId>,
    answers: BTreeMap<NodeId, Holding>,
}

impl Survey {
    pub fn new(voters: impl IntoIterator<Item = NodeId>) -> Self {
        Self { voters: voters.into_iter().collect(), answers: BTreeMap::new() }
    }

    /// Notes an answer. A node without a vote is a source of copies, but is part of no majority.
    pub fn note(&mut self, node: NodeId, holding: Holding) {
        self.answers.insert(node, holding);
    }

    /// Returns what a majority of the voters has. `None` until a majority has answered.
    pub fn stored(&self) -> Option<Holding> {
        let mut holdings: Vec<Holding> =
            self.voters.iter().filter_map(|node| self.answers.get(node).copied()).collect();
        holdings.sort_unstable_by(|one, other| other.cmp(one));
        holdings.get(self.voters.len() / 2).copied()
    }

    pub fn is_stored(&self) -> bool {
        self.stored() == Some(Holding::Complete)
    }

    /// Returns the node that has most, and how much. `None` until a majority has answered.
    ///
    /// Two majorities have a node in common, so this is at least what was ever stored. A node
    /// copies it to a majority before it tells a client the offset. So the offset never falls.
    pub fn furthest(&self) -> Option<(NodeId, Holding)> {
        self.stored()?;
        self.answers.iter().map(|(node, holding)| (*node, *holding)).max_by_key(|(_, holding)| *holding)
    }

    /// Returns the nodes that have the complete file.
    pub fn sources(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.answers.iter().filter(|(_, holding)| **holding == Holding::Complete).map(|(node, _)| *node)
    }

    /// Returns whether all voters have the complete file. Other nodes may delete it then.
    pub fn is_on_all_voters(&self) -> bool {
        self.all_voters_have(Holding::Complete)
    }

    /// Returns whether all voters have answered, and no node has the file.
    pub fn is_nowhere(&self) -> bool {
        self.all_voters_have(Holding::Nothing) && self.sources().next().is_none()
    }

    fn all_voters_have(&self, holding: Holding) -> bool {
        !self.voters.is_empty() && self.voters.iter().all(|node| self.answers.get(node) == Some(&holding))
    }
}
