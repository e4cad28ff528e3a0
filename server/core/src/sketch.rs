//! Counts in a fixed amount of memory. The counts of several nodes can be merged.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// The hashes that a [`Distinct`] keeps: 3 % of error above this number, and none below.
const HASHES: usize = 1_024;

/// Counts different ids by their smallest hashes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Distinct(BTreeSet<u64>);

impl Distinct {
    pub fn add(&mut self, id: u64) {
        // The finalizer of SplitMix64.
        let id = (id ^ (id >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let id = (id ^ (id >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        self.keep(id ^ (id >> 31));
    }

    fn keep(&mut self, hash: u64) {
        if self.0.insert(hash) && self.0.len() > HASHES {
            self.0.pop_last();
        }
    }

    pub fn merge(&mut self, other: &Self) {
        other.0.iter().for_each(|hash| self.keep(*hash));
    }

    pub fn count(&self) -> u64 {
        match self.0.last() {
            Some(largest) if self.0.len() == HASHES => {
                let count = u128::from(u64::MAX) * (HASHES as u128 - 1) / u128::from(*largest);
                u64::try_from(count).unwrap_or(u64::MAX)
            }
            _ => self.0.len() as u64,
        }
    }
}

/// The names that a [`Heaviest`] keeps at least. It never loses one with over 1/256 of the total.
const NAMES: usize = 256;

/// Finds the names with the highest counts (Misra and Gries). A count is too low by at most 1/256
/// of the total.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heaviest<K: Ord> {
    counts: BTreeMap<K, u64>,
    total: u64,
}

impl<K: Ord> Default for Heaviest<K> {
    fn default() -> Self {
        Self { counts: BTreeMap::new(), total: 0 }
    }
}

impl<K: Ord + Clone> Heaviest<K> {
    pub fn add(&mut self, name: K, count: u64) {
        self.total += count;
        *self.counts.entry(name).or_default() += count;
        if self.counts.len() > 2 * NAMES {
            let mut counts: Vec<_> = self.counts.values().copied().collect();
            let (_, cut, _) = counts.select_nth_unstable_by(NAMES, |one, other| other.cmp(one));
            self.counts.retain(|_, count| {
                *count = count.saturating_sub(*cut);
                *count > 0
            });
        }
    }

    pub fn merge(&mut self, other: &Self) {
        let total = self.total + other.total;
        other.counts.iter().for_each(|(name, count)| self.add(name.clone(), *count));
        self.total = total;
    }

    pub fn total(&self) -> u64 {
        self.total
    }

    /// Returns the `limit` highest counts, the highest first.
    pub fn top(&self, limit: usize) -> Vec<(K, u64)> {
        let mut all: Vec<_> = self.counts.iter().map(|(name, count)| (name.clone(), *count)).collect();
        all.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        all.truncate(limit);
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_that_two_nodes_have_seen_count_once() {
        for (each, error) in [(300, 0), (100_000, 15_000)] {
            let mut one = Distinct::default();
            let mut other = Distinct::default();
            for id in 0..each {
                one.add(id);
                other.add(id + each / 2);
            }
            one.merge(&other);
            assert!(one.count().abs_diff(each * 3 / 2) <= error, "{}", one.count());
        }
    }

    #[test]
    fn a_name_with_one_percent_stands_out_among_a_hundred_thousand() {
        let mut nodes = [Heaviest::default(), Heaviest::default()];
        for id in 1..=100_000_usize {
            nodes[id % 2].add(id, 1);
            nodes[id / 100 % 2].add(0, u64::from(id % 100 == 0));
        }
        let [mut all, other] = nodes;
        all.merge(&other);
        let (name, count) = all.top(1)[0];
        assert_eq!((name, all.total()), (0, 101_000));
        assert!((1_000 - 101_000 / 256..=1_000).contains(&count), "{count}");
        assert!(all.counts.len() <= 2 * NAMES);
    }
}
