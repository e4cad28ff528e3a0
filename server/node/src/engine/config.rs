//! The configuration of a node.

use std::path::PathBuf;
use std::time::Duration;

use rove_core::apply_version::ApplyVersions;
use rove_core::thin::KEPT_RESULT_BYTES;
use rove_protocol::ids::NodeId;

use crate::storage::memory::SMALLEST_CACHE;

/// The default number of conversation partitions: each of three nodes leads two.
pub const DEFAULT_PARTITIONS: u16 = 6;

/// The most conversation partitions. Each replica costs memory for its log and a share of every
/// round.
pub const MAX_PARTITIONS: u16 = 256;

/// The default of [`NodeConfig::keep_for_peers`]. At 100 entries a second, a peer that was offline
/// for a minute catches up from the log. The bytes of these entries are limited too.
pub const KEPT_FOR_PEERS: u64 = 6_000;

/// The default of [`NodeConfig::keep_log_bytes`], in MiB: 8 million short posts, which a million
/// accounts write in ten hours.
pub const KEPT_LOG_MIB: u64 = 4_096;

#[derive(Clone, Debug)]
pub struct NodeConfig {
    /// Contains `raft/` (the log), `raft-synced` (how far the log is synced), `state/` (RocksDB),
    /// `directory/` (SQLite) and `lock`.
    pub data_dir: PathBuf,
    /// From 1 to 2³² - 1.
    pub node_id: NodeId,
    /// The nodes that form the cluster, including this one. The same on every node. Used only while
    /// the data directory is new.
    pub members: Vec<NodeId>,
    /// The number of conversation partitions of the cluster. It is fixed when the data directory is
    /// created.
    pub partitions: u16,
    /// The unit of Raft's timers: a leader sends a heartbeat every 2 ticks, and an election starts
    /// after 5 to 10 ticks without one, or later if the nodes are far apart.
    pub tick: Duration,
    /// The number of CPU cores, from which the number of threads follows.
    pub cores: usize,
    /// Bytes for the cached blocks of the state. The caches of decoded rows grow with it.
    pub cache_bytes: usize,
    /// The most queued commands of a partition, and fewer while it is overloaded. Further commands
    /// are rejected with `Busy`.
    pub queue_commands: usize,
    pub queue_bytes: usize,
    /// The longest time between two flushes of the state. A restart replays the log from the last
    /// one.
    pub flush_every: Duration,
    /// Bytes of log above the durable state that start a flush earlier.
    pub flush_log_bytes: u64,
    /// Log entries kept in memory for lagging peers, after the state has them durably.
    pub keep_for_peers: u64,
    /// Bytes of older entries that stay on disk while a peer needs them.
    pub keep_log_bytes: u64,
    /// Bytes of results that stay in memory for thin replicas.
    pub keep_result_bytes: usize,
    /// Whether the node accepts any time that its clock shows at the start.
    pub trusts_clock: bool,
    /// The time after which a deleted text is in no file.
    pub erase_within: EraseWithin,
    /// How long a graceful stop waits for accepted commands.
    pub drain: Duration,
    /// The apply versions of this binary (decision "Closed apply"). Only tests set other ones.
    pub applies: ApplyVersions,
}

impl NodeConfig {
    /// Returns the default configuration. The reason for each value stands beside it.
    pub fn new(data_dir: impl Into<PathBuf>, node_id: NodeId) -> Self {
        Self {
            data_dir: data_dir.into(),
            node_id,
            members: vec![node_id],
            partitions: DEFAULT_PARTITIONS,
            // An election starts 250 to 500 ms after the last heartbeat: long enough for a late
            // heartbeat, too short for users to notice.
            tick: Duration::from_millis(50),
            cores: super::layout::available_cores(),
            cache_bytes: SMALLEST_CACHE,
            // At 100,000 posts a second, this is 160 ms of work: about what an election at full
            // load delays. A longer queue would only add latency.
            queue_commands: 16_384,
            // A thousand bodies of the largest size.
            queue_bytes: 16 * 1024 * 1024,
            // A restart replays at most the traffic of this time. A small flush costs a few
            // milliseconds of a background thread.
            flush_every: Duration::from_secs(30),
            // The log above the durable state is also held in memory.
            flush_log_bytes: 64 * 1024 * 1024,
            keep_for_peers: KEPT_FOR_PEERS,
            keep_log_bytes: KEPT_LOG_MIB << 20,
            keep_result_bytes: KEPT_RESULT_BYTES,
            trusts_clock: false,
            erase_within: EraseWithin::default(),
            // Long enough to finish any queue on a working disk, and short enough for the timeout
            // of a service manager.
            drain: Duration::from_secs(5),
            applies: ApplyVersions::THIS,
        }
    }
}

/// The time after which a deleted text is in no file. The three steps in `scrubber.rs` take 7/8
/// of it at most, which leaves time for the rewriting itself.
#[derive(Clone, Copy, Debug)]
pub struct EraseWithin(pub Duration);

impl Default for EraseWithin {
    /// A week: each time, the node reads all files and rewrites many of them.
    fn default() -> Self {
        Self(Duration::from_secs(7 * 24 * 3_600))
    }
}

impl EraseWithin {
    /// The interval of step 1. It counts twice: step 2 follows a flush, which needs a new entry.
    pub fn append_every(self) -> Duration {
        self.0 / 16
    }

    pub(super) fn keep_log_for(self) -> Duration {
        self.0 / 8
    }

    pub(super) fn scrub_every(self) -> Duration {
        self.0 * 5 / 8
    }
}
