//! At one index, all replicas have the same shared rows, and all whole ones the same history.

use std::collections::BTreeMap;

use rove_protocol::ids::PartitionId;

use super::Invariant;
use crate::journal::Record;

#[derive(Default)]
pub(super) struct SameRows {
    /// The checksums of the shared rows and of the history after each entry.
    sums: BTreeMap<(PartitionId, u64), (u64, u64)>,
}

impl Invariant for SameRows {
    fn name(&self) -> &'static str {
        "same index, same rows"
    }

    fn observe(&mut self, _at_us: u64, record: &Record) -> Result<(), String> {
        match *record {
            Record::Entry { partition, index, shared, history, .. } => {
                self.sums.insert((partition, index), (shared, history));
            }
            Record::Rows { node, partition, index, shared, history } => {
                // A state without entries has no rows.
                let due = self.sums.get(&(partition, index)).copied().unwrap_or_default();
                if shared != due.0 || history.is_some_and(|history| history != due.1) {
                    let tables = if shared == due.0 { "history" } else { "shared" };
                    return Err(format!(
                        "node {node} has other {tables} rows at entry {index} of partition {partition}"
                    ));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
