//! Between two starts or snapshots, a node publishes each effect once, in order.

use std::collections::BTreeMap;

use rove_protocol::ids::{NodeId, PartitionId};

use super::Invariant;
use crate::journal::Record;

#[derive(Default)]
pub(super) struct EffectsOnce {
    effects: BTreeMap<(PartitionId, u64), Vec<u64>>,
    /// The last entry whose effects each replica has published.
    published: BTreeMap<(NodeId, PartitionId), u64>,
}

impl Invariant for EffectsOnce {
    fn name(&self) -> &'static str {
        "effects once"
    }

    fn observe(&mut self, _at_us: u64, record: &Record) -> Result<(), String> {
        match *record {
            Record::Entry { partition, index, ref effects, .. } => {
                self.effects.insert((partition, index), effects.clone());
            }
            Record::Down { node } => self.published.retain(|(of, _), _| *of != node),
            Record::Installed { node, partition, index, .. } => _ = self.published.insert((node, partition), index),
            Record::Published { node, partition, after, last, ref effects } => {
                let before = self.published.insert((node, partition), last).unwrap_or(after);
                let due = (before + 1..=last).filter_map(|index| self.effects.get(&(partition, index))).flatten();
                if before != after || !due.eq(effects) {
                    return Err(format!(
                        "node {node} has published the effects of partition {partition} up to entry {before}, and \
                         now others than those up to entry {last}"
                    ));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
