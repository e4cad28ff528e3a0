//! What a cluster remembers of its backups.
//!
//! Each node stores a copy, and the nodes exchange their copies with their reports. It is not in
//! the log, because a node without a majority, or a stopped one, writes backups too.
//!
//! A node that is cut off from its first backup until its end therefore leaves no memory.

use std::collections::BTreeMap;

use rove_protocol::ids::NodeId;
use serde::{Deserialize, Serialize};

/// The intervals without a backup after which backups count as stopped.
pub const MISSED: u64 = 3;
/// The time in which the operator should continue the backups after a restore.
const CONTINUE_WITHIN_S: u64 = 600;
/// The turns that a writer remembers. A write that has failed may arrive later.
const TURNS: usize = 8;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Memory {
    /// Identifies the data of the cluster, also after a restore. Random, or 0 for data that a
    /// release up to 0.1.0 has begun.
    pub data: u64,
    pub writers: BTreeMap<NodeId, Writer>,
}

/// A node that writes backups, or has written some.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Writer {
    /// Counts the changes. The copy with the higher number wins.
    pub serial: u64,
    pub standing: Standing,
    pub url: String,
    pub every_s: u64,
    /// When the backups were set up, or the cluster was restored.
    pub since_ms: u64,
    /// The time of the newest backup; 0 if there is none.
    pub newest_ms: u64,
    /// Random numbers that the node has written to the repository, one before each backup. A copy
    /// of the node does not know the later ones.
    pub turns: Vec<u64>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Standing {
    #[default]
    Writes,
    /// The cluster comes from these backups, and has not continued them yet.
    Restored,
    /// The configuration of the node has no backups any more.
    Ended,
    /// The operator wants no more backups.
    Off,
}

impl Memory {
    /// Adds what another node remembers.
    pub fn merge(&mut self, other: &Self) {
        // Each new data directory draws a number. It must not replace one that backups have.
        if (other.writers.is_empty(), other.data) < (self.writers.is_empty(), self.data) {
            self.data = other.data;
        }
        for (node, theirs) in &other.writers {
            if self.writers.get(node).is_none_or(|own| own < theirs) {
                self.writers.insert(*node, theirs.clone());
            }
        }
    }

    pub fn change(&mut self, node: NodeId, change: impl FnOnce(&mut Writer)) {
        let writer = self.writers.entry(node).or_default();
        let before = writer.clone();
        change(writer);
        writer.serial += u64::from(*writer != before);
    }

    pub fn has_turn(&self, turn: u64) -> bool {
        self.writers.values().any(|writer| writer.turns.contains(&turn))
    }

    /// Returns the writers whose backups have stopped. Backups that were set up afterwards, on
    /// another node, replace them.
    pub fn stopped(&self, now_ms: u64) -> impl Iterator<Item = (NodeId, &Writer)> {
        let has_stopped = move |writer: &Writer| {
            let most_s = if writer.standing == Standing::Restored { CONTINUE_WITHIN_S } else { u64::MAX };
            let is_late =
                now_ms.abs_diff(writer.last_ms()) / 1_000 >= MISSED.saturating_mul(writer.every_s).min(most_s);
            let is_replaced = self.writers.values().any(|other| other.since_ms > writer.last_ms());
            writer.standing != Standing::Off && (is_late || writer.standing == Standing::Ended) && !is_replaced
        };
        self.writers.iter().filter(move |(_, writer)| has_stopped(writer)).map(|(node, writer)| (*node, writer))
    }
}

impl Writer {
    fn last_ms(&self) -> u64 {
        self.since_ms.max(self.newest_ms)
    }

    /// Adds a turn. `present` is the one in the repository, which stays.
    pub fn add_turn(&mut self, turn: u64, present: Option<u64>) {
        self.turns.retain(|known| Some(*known) != present);
        self.turns.splice(..0, [turn].into_iter().chain(present));
        self.turns.truncate(TURNS);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(memory: &mut Memory, node: u64, since_ms: u64, newest_ms: u64) {
        memory.change(NodeId(node), |writer| *writer = Writer { since_ms, newest_ms, every_s: 1, ..writer.clone() });
    }

    #[test]
    fn a_new_node_learns_everything_and_changes_nothing() {
        let mut old = Memory { data: 7, ..Memory::default() };
        let mut new = Memory { data: 3, ..Memory::default() };
        write(&mut old, 1, 0, 5);
        let before = old.clone();
        old.merge(&new);
        new.merge(&old);
        assert_eq!((&old, &new), (&before, &before));
    }

    #[test]
    fn a_successor_ends_the_warning_but_a_second_writer_does_not() {
        for (since_ms, expected) in [(2_000, &[][..]), (500, &[NodeId(1)])] {
            let mut memory = Memory::default();
            write(&mut memory, 1, 0, 1_000);
            assert_eq!([3_999, 4_000].map(|now_ms| memory.stopped(now_ms).count()), [0, 1]);
            write(&mut memory, 2, since_ms, 4_000);
            assert_eq!(memory.stopped(5_000).map(|(node, _)| node).collect::<Vec<_>>(), expected);
        }
    }
}
