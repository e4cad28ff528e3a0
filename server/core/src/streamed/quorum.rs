//! Counts the nodes that have confirmed the text of a streamed message.

use std::collections::BTreeMap;

use rove_protocol::ids::NodeId;

use super::note::StreamedNote;
use super::table::StreamedTable;
use super::{Extent, StreamedKey};

/// The replies to one round of this node.
#[derive(Debug)]
pub struct Confirmations {
    key: StreamedKey,
    /// The extent on this node when the round began.
    wanted: Extent,
    other_nodes: usize,
    /// For each node that has the text, whether it has followed the message live.
    confirmed: BTreeMap<NodeId, bool>,
}

impl Confirmations {
    pub fn new(table: &StreamedTable, key: StreamedKey, other_nodes: usize) -> Self {
        Self { key, wanted: table.extent(key), other_nodes, confirmed: BTreeMap::new() }
    }

    /// Counts a reply, unless its sender lacks a part of the text.
    pub fn count(&mut self, from: NodeId, reply: &StreamedNote) {
        if reply.extent() >= self.wanted {
            self.confirmed.insert(from, reply.has_followed_live());
        }
    }

    fn is_majority(&self, nodes: usize) -> bool {
        2 * nodes > self.other_nodes + 1
    }

    pub fn has_majority(&self) -> bool {
        self.is_majority(self.confirmed.len() + 1)
    }

    pub fn has_all_nodes(&self) -> bool {
        self.confirmed.len() >= self.other_nodes
    }

    /// Returns whether this node is sure to have every acknowledged piece. Each was on a majority,
    /// and so on one node of any majority that has followed the message live.
    pub fn has_all_pieces(&self, table: &StreamedTable) -> bool {
        let others = self.confirmed.values().filter(|has_followed| **has_followed).count();
        self.is_majority(others + usize::from(table.has_followed_live(self.key)))
    }
}
