//! Token buckets: how often something may happen.

use std::collections::HashMap;
use std::hash::Hash;

use rove_core::streams::Refusal;
use rove_protocol::registry::ErrorCode;

/// Limit of entries in each table. An entry takes about 100 bytes.
const ENTRIES: usize = 65_536;

#[derive(Debug, Clone, Copy)]
pub struct Rate {
    pub burst: u32,
    /// Milliseconds until one more attempt is allowed.
    pub every_ms: u64,
}

/// The limit is reached. Contains the time to wait, in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TooOften(pub u64);

impl From<TooOften> for Refusal {
    fn from(TooOften(wait_ms): TooOften) -> Self {
        Self { code: ErrorCode::RateLimited, retry_after_ms: u32::try_from(wait_ms).unwrap_or(u32::MAX) }
    }
}

/// Token buckets in a table of bounded size. When the young generation is half the table, it
/// replaces the old one. Buckets in use move to the young generation.
#[derive(Debug)]
pub struct Buckets<K> {
    rate: Rate,
    young: HashMap<K, Bucket>,
    old: HashMap<K, Bucket>,
}

/// A token bucket. Its only state is the time when it is full again, in milliseconds.
#[derive(Debug, Clone, Copy)]
struct Bucket {
    full_at_ms: u64,
}

impl<K: Eq + Hash + Clone> Buckets<K> {
    pub fn new(rate: Rate) -> Self {
        Self { rate, young: HashMap::new(), old: HashMap::new() }
    }

    /// Returns the time until a token is available, in milliseconds; 0 if there is one.
    pub fn wait(&mut self, key: &K, now_ms: u64) -> u64 {
        self.wait_for(key, 1, now_ms)
    }

    /// Returns the time until `tokens` are available. They must not be more than the burst.
    pub fn wait_for(&mut self, key: &K, tokens: u64, now_ms: u64) -> u64 {
        let full_at_ms = self.full_at(key).max(now_ms);
        let depth = u64::from(self.rate.burst) * self.rate.every_ms;
        (full_at_ms + tokens * self.rate.every_ms).saturating_sub(now_ms + depth)
    }

    /// Takes a token, even if there is none.
    pub fn take(&mut self, key: K, now_ms: u64) {
        self.take_many(key, 1, now_ms);
    }

    /// Takes several tokens, even if there are fewer. The next caller waits for those that were
    /// missing.
    pub(crate) fn take_many(&mut self, key: K, tokens: u64, now_ms: u64) {
        let depth = u64::from(self.rate.burst) * self.rate.every_ms;
        let cost_ms = tokens.max(1).saturating_mul(self.rate.every_ms);
        let full_at_ms =
            self.full_at(&key).max(now_ms).saturating_add(cost_ms).min(now_ms + depth + cost_ms - self.rate.every_ms);
        self.old.remove(&key);
        self.young.insert(key, Bucket { full_at_ms });
        if self.young.len() >= ENTRIES / 2 {
            self.old = std::mem::take(&mut self.young);
        }
    }

    pub fn give_back(&mut self, key: &K) {
        if let Some(bucket) = self.young.get_mut(key).or_else(|| self.old.get_mut(key)) {
            bucket.full_at_ms = bucket.full_at_ms.saturating_sub(self.rate.every_ms);
        }
    }

    pub fn full_at(&self, key: &K) -> u64 {
        self.young.get(key).or_else(|| self.old.get(key)).map_or(0, |bucket| bucket.full_at_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_000_000_000;
    const PAIR: Rate = Rate { burst: 8, every_ms: 60_000 };

    #[test]
    fn the_tables_are_bounded_and_keep_what_is_in_use() {
        let mut buckets = Buckets::new(PAIR);
        for _ in 0..PAIR.burst {
            buckets.take(u32::MAX, NOW);
        }
        for key in 0..4 * u32::try_from(ENTRIES).unwrap() {
            if key % 1_000 == 0 {
                buckets.take(u32::MAX, NOW);
            }
            buckets.take(key, NOW);
        }
        assert!(buckets.young.len() + buckets.old.len() <= ENTRIES);
        assert!(buckets.wait(&u32::MAX, NOW) > 0);
    }
}
