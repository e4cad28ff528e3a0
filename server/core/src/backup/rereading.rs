//! Chooses the stored objects that a backup reads again, to find and replace damaged ones.
//!
//! The name of an object gives it a fixed moment in each period. A backup reads the objects whose
//! moments have passed since the previous backup. This needs no state, and no outage skips any.

use super::ChunkId;

/// Each object is read once in 30 days. Buckets bill the download, and disks rot slowly.
const PERIOD_MS: u64 = 30 * 24 * 3_600_000;

/// The share of the objects that one backup reads.
#[derive(Debug, Clone, Copy)]
pub struct Rereading {
    from_ms: u64,
    length_ms: u64,
}

impl Rereading {
    /// Returns the share of a backup at `now_ms` that follows one at `previous_ms`.
    pub fn between(previous_ms: u64, now_ms: u64) -> Self {
        Self { from_ms: previous_ms % PERIOD_MS, length_ms: now_ms.saturating_sub(previous_ms) }
    }

    pub fn includes(self, id: ChunkId) -> bool {
        let moment_ms = id.0.first_chunk().copied().map_or(0, u64::from_be_bytes) % PERIOD_MS;
        (moment_ms + PERIOD_MS - self.from_ms) % PERIOD_MS < self.length_ms
    }
}

#[cfg(test)]
mod tests {
    use xxhash_rust::xxh3::xxh3_128;

    use super::*;

    #[test]
    fn the_backups_of_one_period_read_each_object_once() {
        let start_ms = 1_800_000_000_123;
        // Hourly backups, with an outage of a week.
        let hours = (0..=720).filter(|hour| !(100..268).contains(hour));
        let times: Vec<u64> = hours.map(|hour| start_ms + hour * 3_600_000).collect();
        for number in 0..1_000_u32 {
            let id = ChunkId(xxh3_128(&number.to_be_bytes()).to_be_bytes());
            let reads = times.windows(2).filter(|pair| Rereading::between(pair[0], pair[1]).includes(id));
            assert_eq!(reads.count(), 1, "{number}");
        }
    }
}
