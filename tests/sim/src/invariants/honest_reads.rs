//! A read of a thin replica's history misses no row up to the reader's index, and shows no text
//! that was erased up to it. Each row may be newer.

use std::collections::BTreeMap;

use super::Invariant;
use crate::journal::Record;

#[derive(Default)]
pub(super) struct HonestReads {
    /// The digests that each history row has had, each from its index on. `None` while deleted.
    rows: BTreeMap<Vec<u8>, Vec<(u64, Option<u64>)>>,
}

/// Returns whether a row has this digest at `index` or later.
fn is_current(versions: &[(u64, Option<u64>)], index: u64, found: Option<u64>) -> bool {
    let (old, new) = versions.split_at(versions.partition_point(|(from, _)| *from <= index));
    old.last().and_then(|(_, digest)| *digest) == found || new.iter().any(|(_, digest)| *digest == found)
}

impl HonestReads {
    fn judge(&self, index: u64, (from, to): (&Vec<u8>, &Vec<u8>), rows: &[(Vec<u8>, u64)]) -> Result<(), String> {
        let mut rows = rows.iter().peekable();
        for (key, versions) in self.rows.range::<Vec<u8>, _>(from..to) {
            let found = rows.next_if(|(found, _)| found == key).map(|(_, digest)| *digest);
            if !is_current(versions, index, found) {
                return Err(format!("{} row {key:02x?}", if found.is_some() { "shows an old" } else { "misses the" }));
            }
        }
        rows.next().map_or(Ok(()), |(key, _)| Err(format!("has the row {key:02x?} out of place")))
    }
}

impl Invariant for HonestReads {
    fn name(&self) -> &'static str {
        "honest reads"
    }

    fn observe(&mut self, _at_us: u64, record: &Record) -> Result<(), String> {
        match record {
            Record::Entry { index, changed, .. } => {
                for (key, digest) in changed {
                    self.rows.entry(key.clone()).or_default().push((*index, *digest));
                }
                Ok(())
            }
            Record::HistoryRead { node, partition, index, from, to, rows } => self
                .judge(*index, (from, to), rows)
                .map_err(|what| format!("on node {node}, a read at entry {index} of partition {partition} {what}")),
            _ => Ok(()),
        }
    }
}
