//! The settings of RocksDB.

use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, Cache, DBCompressionType, LruCacheOptions, Options, SliceTransform,
};

use super::generation::PREFIX;
use crate::storage::memory::SMALLEST_CACHE;

/// The usual memory of a partition's full caches of decoded rows, for each step of their scale.
const ROWS_PER_SCALE: usize = 16 << 20;
/// The largest scale: 65,536 busy conversations in a partition. Dropping more rows at once would
/// delay posts.
const LARGEST_SCALE: usize = 16;
/// The smallest shard of the block cache. A block that is larger than a shard is never kept, and
/// the files of earlier releases have filters of several MB in one block.
const SHARD: usize = 16 << 20;

/// The length of a key on disk up to the end of a conversation's id, which follows the table. The
/// filters also have these beginnings, so a scan within one conversation skips files without it.
pub(super) const CONVERSATION_PREFIX: usize = PREFIX + 1 + 16;

/// Settings that the library has no function for. The blocks of a file leave the cache when the
/// file is deleted. Otherwise each compaction would add to a large cache until it is full.
pub(super) const AFTER_OPENING: [(&str, &str); 1] = [("uncache_aggressiveness", "10000")];

/// Memory and threads for the state. All other settings of RocksDB are fixed in this file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateOptions {
    /// Bytes for cached blocks: data, indexes and filters.
    pub block_cache: usize,
    /// The factor for the caches of decoded rows: those of apply, and the members in the edge.
    pub cache_scale: usize,
    /// Bytes of a memtable. A full memtable is flushed, and up to three can wait for that.
    pub write_buffer: usize,
    pub background_jobs: usize,
}

impl Default for StateOptions {
    /// The caches are those of a small machine. A memtable of 32 MiB holds about 60,000 posts, so
    /// it is flushed once a second at full load. Two threads suit the cores of a small server: one
    /// flushes, one compacts.
    fn default() -> Self {
        Self { block_cache: SMALLEST_CACHE, cache_scale: 1, write_buffer: 32 << 20, background_jobs: 2 }
    }
}

impl StateOptions {
    /// Returns the options with a block cache of `bytes`. The decoded rows of all partitions get a
    /// quarter of that in addition.
    pub fn with_cache(bytes: usize, partitions: u16) -> Self {
        let scale = bytes / 4 / usize::from(partitions.max(1)) / ROWS_PER_SCALE;
        Self { block_cache: bytes, cache_scale: scale.clamp(1, LARGEST_SCALE), ..Self::default() }
    }

    fn table(&self) -> BlockBasedOptions {
        let mut table = BlockBasedOptions::default();
        let mut cache = LruCacheOptions::default();
        cache.set_capacity(self.block_cache);
        cache.set_num_shard_bits((self.block_cache / SHARD).clamp(4, 64).ilog2().cast_signed());
        table.set_block_cache(&Cache::new_lru_cache_opts(&cache));
        // Indexes and filters count against the cache, so that memory does not grow with the state.
        // Those of the newest level stay cached, because every read needs them.
        table.set_cache_index_and_filter_blocks(true);
        table.set_pin_l0_filter_and_index_blocks_in_cache(true);
        // Both are stored in pieces of 4 KiB, so that a read loads only the piece with its key. The
        // pieces for old events, which are nearly all, then stay on the disk.
        table.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
        table.set_partition_filters(true);
        table.set_metadata_block_size(4 << 10);
        table.set_pin_top_level_index_and_filter(true);
        // Ten bits: a look-up of a missing key, such as a new writer, reads the disk in one of a
        // hundred cases.
        table.set_bloom_filter(10.0, false);
        // Reads of history are sequential. Blocks of 16 KiB compress better than those of 4 KiB,
        // and need fewer reads.
        table.set_block_size(16 << 10);
        table.set_format_version(5);
        table
    }

    pub(super) fn database(&self) -> Result<Options, rocksdb::Error> {
        // Without this, every iterator could skip rows beyond the prefix of its first key.
        let mut options = Options::default().get_options_from_string("prefix_seek_opt_in_only=true")?;
        options.set_prefix_extractor(SliceTransform::create_fixed_prefix(CONVERSATION_PREFIX));
        options.create_if_missing(true);
        options.set_block_based_table_factory(&self.table());
        options.set_compression_type(DBCompressionType::Lz4);
        options.set_write_buffer_size(self.write_buffer);
        options.set_max_write_buffer_number(4);
        // A filter of 2 % saves the search of the memtable for a row that has not changed lately.
        options.set_memtable_prefix_bloom_ratio(0.02);
        options.set_memtable_whole_key_filtering(true);
        options.set_level_compaction_dynamic_level_bytes(true);
        options.set_max_background_jobs(self.background_jobs.try_into().unwrap_or(i32::MAX));
        // New files overlap all older ones, so their compaction is one job unless it is divided.
        options.set_max_subcompactions((self.background_jobs / 2).try_into().unwrap_or(u32::MAX));
        // Syncs files while they are written, so that one large sync does not delay those of the
        // Raft log.
        options.set_bytes_per_sync(1 << 20);
        // Only one column family has data. If there is ever a second one, both must be flushed
        // together.
        options.set_atomic_flush(true);
        // After a disk error or a wrong checksum, RocksDB rejects all writes, and the node stops.
        options.set_paranoid_checks(true);
        options.set_max_open_files(1_024);
        options.set_keep_log_file_num(4);
        options.set_max_log_file_size(4 << 20);
        Ok(options)
    }
}
