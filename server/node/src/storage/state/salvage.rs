//! Copies the partitions that can still be read from a damaged database into a new one.
//!
//! Every block has a checksum. So a partition whose rows can all be read is the state after some
//! complete batch, with its applied index. Its replica continues from there, as after a crash. Each
//! partition is installed like a snapshot: a crash leaves all of it or nothing.

use std::path::Path;

use rocksdb::DB;
use rove_core::store::StoreError;
use rove_protocol::ids::PartitionId;

use super::database::error;
use super::generation::Generations;
use super::{Staging, StateDb, StateOptions};

/// Bytes that are copied in one step: far more than the largest row.
const CHUNK: usize = 4 << 20;

impl StateDb {
    /// Opens a state that may be damaged. Nothing is written or compacted.
    ///
    /// # Errors
    /// The damage affects files or rows that all partitions need.
    pub fn open_read_only(path: &Path) -> Result<Self, StoreError> {
        let mut options = StateOptions::default().database().map_err(error)?;
        options.create_if_missing(false);
        let db = DB::open_for_read_only(&options, path, false).map_err(error)?;
        let generations = Generations::read(&db)?;
        Ok(Self::new(db, generations, 1))
    }

    /// Copies a partition from `damaged` as long as `goes_on` returns true. Returns whether the
    /// partition was readable and is copied completely. Otherwise this state is unchanged.
    ///
    /// # Errors
    /// This state cannot be written.
    pub fn salvage(
        &self,
        damaged: &Self,
        partition: PartitionId,
        goes_on: impl Fn() -> bool,
    ) -> Result<bool, StoreError> {
        let Ok(installed) = damaged.installed(partition) else { return Ok(false) };
        let staging = self.stage(partition)?;
        if !self.stage_all(damaged, &staging, goes_on)? {
            return self.discard(&staging).map(|()| false);
        }
        self.install(&staging, &installed.unwrap_or_default()).map(|()| true)
    }

    fn stage_all(&self, damaged: &Self, staging: &Staging, goes_on: impl Fn() -> bool) -> Result<bool, StoreError> {
        let Ok(mut capture) = damaged.capture(staging.partition()) else { return Ok(false) };
        for number in (0..).take_while(|_| goes_on()) {
            match capture.chunk(number, CHUNK) {
                Ok(Some(chunk)) => self.stage_chunk(staging, &chunk)?,
                Ok(None) => return Ok(true),
                Err(_) => break,
            }
        }
        Ok(false)
    }
}
