//! An entry is on the disks of a majority of the voters before any node applies it. Only an applied
//! post is acknowledged or delivered.
//!
//! A leader changes its voters a little after the change is committed. So the majority may also be
//! one of earlier voters, but of none older than those with which a replica has stored the entry.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::PartitionId;

use super::Invariant;
use crate::journal::Record;

#[derive(Default)]
pub(super) struct OnAMajority {
    partitions: BTreeMap<PartitionId, Disks>,
}

#[derive(Default)]
struct Disks {
    /// By the index and the term of an entry that is not committed yet: the replicas that have
    /// synced it, each with the index of the last change of the members on its disk.
    synced: BTreeMap<(u64, u64), BTreeMap<u64, u64>>,
    /// The voters, by the index of their change.
    voters: BTreeMap<u64, Vec<u64>>,
    committed: u64,
}

impl Invariant for OnAMajority {
    fn name(&self) -> &'static str {
        "acknowledged entries are on a majority"
    }

    fn observe(&mut self, _at_us: u64, record: &Record) -> Result<(), String> {
        match record {
            Record::LogSynced { replica, partition, entries, voters, voters_since } => {
                let disks = self.partitions.entry(*partition).or_default();
                if !voters.is_empty() {
                    disks.voters.insert(*voters_since, voters.clone());
                }
                for entry in entries.iter().filter(|(index, _)| *index > disks.committed) {
                    disks.synced.entry(*entry).or_default().insert(*replica, *voters_since);
                }
            }
            Record::FirstApplied { partition, index, term, voters } => {
                let disks = self.partitions.entry(*partition).or_default();
                let holders = disks.synced.remove(&(*index, *term)).unwrap_or_default();
                disks.committed = *index;
                let oldest = holders.values().min().copied().unwrap_or(u64::MAX);
                let holders: BTreeSet<u64> = holders.into_keys().collect();
                let is_majority = |voters: &Vec<u64>| {
                    2 * voters.iter().filter(|voter| holders.contains(voter)).count() > voters.len()
                };
                if !is_majority(voters) && !disks.voters.range(oldest..).any(|(_, voters)| is_majority(voters)) {
                    return Err(format!(
                        "entry {index} of partition {partition} is applied, but of the voters {voters:?} only \
                         {holders:?} have synced it"
                    ));
                }
            }
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::example::verdict;

    fn synced(replica: u64, term: u64, voters: &[u64], voters_since: u64) -> Record {
        let entries = vec![(9, term)];
        Record::LogSynced { replica, partition: PartitionId(1), entries, voters: voters.to_vec(), voters_since }
    }

    fn judge(mut records: Vec<Record>, voters: &[u64]) -> Result<(), String> {
        records.push(Record::FirstApplied { partition: PartitionId(1), index: 9, term: 2, voters: voters.to_vec() });
        verdict(OnAMajority::default(), &records)
    }

    #[test]
    fn only_voters_with_the_same_entry_count() {
        let three = [1, 2, 3];
        assert_eq!(judge(vec![synced(1, 2, &three, 0), synced(3, 2, &three, 0)], &three), Ok(()));
        assert!(judge(vec![synced(1, 2, &three, 0), synced(3, 1, &three, 0)], &three).is_err());
        assert!(judge(vec![synced(1, 2, &three, 0), synced(4, 2, &three, 0)], &three).is_err());
    }

    #[test]
    fn earlier_voters_count_only_until_the_change_is_stored() {
        let three = [1, 2, 3];
        let four = [1, 2, 3, 4];
        assert_eq!(judge(vec![synced(1, 2, &three, 0), synced(2, 2, &three, 0)], &four), Ok(()));
        assert!(judge(vec![synced(3, 1, &three, 0), synced(1, 2, &four, 5), synced(2, 2, &four, 5)], &four).is_err());
    }
}
