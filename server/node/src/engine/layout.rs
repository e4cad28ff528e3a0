//! Decides how many threads of each kind a node has.
//!
//! Each kind gets enough threads for its share of the work in the load that needs it most
//! (docs/internals/costs.md). There is always one log writer and one directory writer: the disk
//! limits their work, which grows with the number of [rounds](rove_core::node), not of posts.

/// Cores for each thread that applies entries. Applying is almost half of the work for posts in a
/// cluster.
const CORES_PER_APPLIER: usize = 2;

/// Cores for each thread of the replicas and their connections, which are a fifth of that work.
const CORES_PER_REPLICA_THREAD: usize = 4;

/// The number of threads in the read pool. There are enough that reads which wait for the disk do
/// not delay the others, and not so many that they only compete for the disk.
const READERS: std::ops::RangeInclusive<usize> = 4..=16;

/// Cores for each thread that flushes or compacts the state, which is a third of the work while a
/// large store grows. There are at least two, so that a flush need not wait for a compaction.
const CORES_PER_BACKGROUND_JOB: usize = 2;

/// Returns the number of cores that this process may use.
pub fn available_cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Returns the number of tokio's threads for sessions and HTTP. One core stays for the writers,
/// which do almost half of the work: a further thread would wake often, and take their core.
pub fn session_threads(cores: usize) -> usize {
    cores.saturating_sub(1).max(1)
}

/// Returns the number of threads of a cluster node's [`DedicatedRuntime`](super::DedicatedRuntime).
pub fn replica_threads(cores: usize) -> usize {
    cores.div_ceil(CORES_PER_REPLICA_THREAD)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Layout {
    /// Threads that apply entries. Each has its own partitions.
    pub(super) appliers: usize,
    pub(super) readers: usize,
    /// Threads that RocksDB may use for flushes and compactions.
    pub(super) background_jobs: usize,
}

impl Layout {
    pub(super) fn of(cores: usize, partitions: u16) -> Self {
        let partitions = usize::from(partitions.max(1));
        // The thread with the most partitions is the limit, so all should have equally many.
        let partitions_each = (partitions / (cores / CORES_PER_APPLIER).max(1)).max(1);
        Self {
            appliers: partitions.div_ceil(partitions_each),
            readers: cores.clamp(*READERS.start(), *READERS.end()),
            background_jobs: (cores / CORES_PER_BACKGROUND_JOB).max(2),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn threads_grow_with_cores_up_to_a_limit() {
        let of = |cores| {
            let layout = Layout::of(cores, 6);
            (layout.appliers, layout.readers, layout.background_jobs)
        };
        assert_eq!(
            [1, 2, 4, 6, 8, 16, 64].map(of),
            [(1, 4, 2), (1, 4, 2), (2, 4, 2), (3, 6, 3), (6, 8, 4), (6, 16, 8), (6, 16, 32)]
        );
        assert_eq!(Layout::of(64, 1).appliers, 1, "one thread applies a partition");
        assert_eq!(Layout::of(16, 30).appliers, 10);
        assert_eq!([1, 2, 4, 16].map(session_threads), [1, 1, 3, 15]);
        assert_eq!([1, 4, 5, 16].map(replica_threads), [1, 1, 2, 4]);
    }
}
