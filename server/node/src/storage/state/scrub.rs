//! Removes the old values of rows from the files, and verifies the rest.
//!
//! An iterator reads all values of a row that the files still have, and counts those that it skips.
//! So one scan verifies the checksums of a range and finds its old values. Only the keys from the
//! first to the last of these values are compacted. This needs no record of erasures, so it also
//! works for the files of earlier releases, and for every table.
//!
//! The scan does not verify filters, or blocks that are in the cache. A read finds such damage
//! later.

use rocksdb::perf::{PerfContext, PerfMetric, PerfStatsLevel, set_perf_stats};
use rocksdb::{BottommostLevelCompaction, CompactOptions, ReadOptions};
use rove_core::store::StoreError;

use super::StateDb;

/// Bytes of rows in one step: about one file. A step delays a stop by a few seconds at most.
const STEP_BYTES: usize = 64 << 20;

/// The result of scanning one step.
#[derive(Default)]
struct Scanned {
    /// A key at or before the first old value.
    first_old: Option<Vec<u8>>,
    /// A key at or after the last old value. `None` stands for the end of all keys.
    last_old: Option<Vec<u8>>,
    /// The first key of the next step.
    next: Option<Vec<u8>>,
}

impl StateDb {
    /// Scrubs all keys from the position `from` on; the first position is empty. Before each step,
    /// `goes_on` gets the position at which a later call can continue, and can stop this one.
    /// Returns whether it has finished. Other threads can read and write.
    pub fn scrub(&self, from: &[u8], goes_on: impl FnMut(&[u8]) -> bool) -> Result<bool, StoreError> {
        self.scrub_in_steps(from, STEP_BYTES, goes_on)
    }

    pub(super) fn scrub_in_steps(
        &self,
        from: &[u8],
        bytes: usize,
        mut goes_on: impl FnMut(&[u8]) -> bool,
    ) -> Result<bool, StoreError> {
        if !self.scrub_pass(from, bytes, false, &mut goes_on)? {
            return Ok(false);
        }
        // An iterator does not count the rows of a deleted generation.
        if self.has_deleted_ranges()? { self.scrub_pass(&[], bytes, true, &mut goes_on) } else { Ok(true) }
    }

    fn scrub_pass(
        &self,
        from: &[u8],
        bytes: usize,
        rewrites_all: bool,
        goes_on: &mut impl FnMut(&[u8]) -> bool,
    ) -> Result<bool, StoreError> {
        let mut options = CompactOptions::default();
        options.set_exclusive_manual_compaction(false);
        options.set_bottommost_level_compaction(BottommostLevelCompaction::ForceOptimized);
        let mut position = Some(from.to_vec());
        while let Some(from) = position {
            if !goes_on(&from) {
                return Ok(false);
            }
            let Scanned { first_old, last_old, next } = self.scan_step(&from, bytes)?;
            let old = if rewrites_all { Some((from, next.clone())) } else { first_old.map(|first| (first, last_old)) };
            if let Some((first, last)) = old {
                self.db.compact_range_opt(Some(first).filter(|first| !first.is_empty()), last, &options);
                // A compaction returns no error, but the next flush does. No position may pass it.
                self.flush()?;
            }
            position = next;
        }
        self.flush().map(|()| true)
    }

    fn scan_step(&self, from: &[u8], mut bytes: usize) -> Result<Scanned, StoreError> {
        let mut options = ReadOptions::default();
        options.fill_cache(false);
        let mut rows = self.db.raw_iterator_opt(options);
        set_perf_stats(PerfStatsLevel::EnableCount);
        let counts = PerfContext::default();
        let skipped = || counts.metric(PerfMetric::InternalKeySkippedCount);
        let mut scanned = Scanned::default();
        let mut before = from.to_vec();
        let mut expected = skipped();
        rows.seek(from);
        loop {
            let row = rows.item();
            // If RocksDB did not count, every row would seem to have old values: the safe side.
            if skipped() != expected {
                scanned.first_old.get_or_insert_with(|| before.clone());
                scanned.last_old = row.map(|(key, _)| key.to_vec());
            }
            let Some((key, value)) = row else { break };
            if bytes == 0 {
                scanned.next = Some(key.to_vec());
                break;
            }
            bytes = bytes.saturating_sub(key.len() + value.len());
            key.clone_into(&mut before);
            // The iterator also counts the value that it leaves.
            expected = skipped() + 1;
            rows.next();
        }
        rows.status().map(|()| scanned).map_err(|source| self.db.error(source))
    }

    /// Returns whether the files may have rows of a deleted generation.
    fn has_deleted_ranges(&self) -> Result<bool, StoreError> {
        let totals = self.db.property_value("rocksdb.aggregated-table-properties");
        let totals = totals.map_err(|source| self.db.error(source))?;
        Ok(!totals.is_some_and(|totals| totals.contains("# range deletions=0;")))
    }
}
