//! No thinning and no snapshot reduces the whole replicas of a partition below three.
//!
//! A disk can be lost at any time, also after its node has said that it is whole. So a copy that
//! was lost after a replica's last question still counts for that replica.

use std::collections::{BTreeMap, BTreeSet};

use rove_core::cluster::membership::REPLICAS;
use rove_protocol::ids::{NodeId, PartitionId};

use super::Invariant;
use crate::journal::Record;

#[derive(Default)]
pub(super) struct ThreeCopies {
    whole: BTreeMap<PartitionId, BTreeSet<NodeId>>,
    /// For each replica that has asked the voters, the copies that were lost since.
    lost: BTreeMap<(PartitionId, NodeId), BTreeSet<NodeId>>,
}

impl ThreeCopies {
    fn lose(&mut self, partition: PartitionId, node: NodeId) {
        if self.whole.entry(partition).or_default().remove(&node) {
            self.lost.iter_mut().filter(|((of, _), _)| *of == partition).for_each(|(_, lost)| _ = lost.insert(node));
        }
    }
}

impl Invariant for ThreeCopies {
    fn name(&self) -> &'static str {
        "three copies"
    }

    fn observe(&mut self, _at_us: u64, record: &Record) -> Result<(), String> {
        match *record {
            Record::AsksWhole { node, partition } => _ = self.lost.insert((partition, node), BTreeSet::new()),
            Record::Down { node } => self.lost.retain(|(_, asker), _| *asker != node),
            Record::CopyLost { node, partition } => self.lose(partition, node),
            Record::Quarantined { node, .. } => {
                for partition in self.whole.keys().copied().collect::<Vec<_>>() {
                    self.lose(partition, node);
                }
            }
            Record::Rows { node, partition, index: 1.., history: Some(_), .. } => {
                self.whole.entry(partition).or_default().insert(node);
            }
            Record::Rows { node, partition, history: None, .. } => {
                let whole = self.whole.entry(partition).or_default();
                let lost = self.lost.remove(&(partition, node)).unwrap_or_default();
                if whole.remove(&node) && whole.union(&lost).count() < usize::from(REPLICAS) {
                    return Err(format!(
                        "node {node} drops the history of partition {partition}, which only {whole:?} have"
                    ));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
