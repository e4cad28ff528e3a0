//! Decides how many threads of each kind a node has.
//!
//! The number follows from the CPU cores. There is always one replica thread, one log writer and
//! one directory writer: disks and packets limit their work, which grows with the number of
//! [rounds](rove_core::node), not of posts.

/// Cores for each thread that applies entries. Applying is a third of a node's work at full load
/// (docs/internals/costs.md).
const CORES_PER_APPLIER: usize = 3;

/// The number of threads in the read pool. There are enough that reads which wait for the disk do
/// not delay the others, and not so many that they only compete for the disk.
const READERS: std::ops::RangeInclusive<usize> = 4..=16;

/// Cores for each thread that flushes or compacts the state, which is 7 % of the work at full load.
/// There are at least two threads, so that a flush need not wait for a compaction.
const CORES_PER_BACKGROUND_JOB: usize = 8;

/// Returns the number of tokio's threads for sessions and HTTP. One core stays for the writers,
/// which do almost half of the work: a further thread would wake often, and take their core.
pub(crate) fn session_threads(cores: usize) -> usize {
    cores.saturating_sub(1).max(1)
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
        Self {
            appliers: (cores / CORES_PER_APPLIER).clamp(1, usize::from(partitions.max(1))),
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
            [1, 2, 4, 8, 16, 32, 64].map(of),
            [(1, 4, 2), (1, 4, 2), (1, 4, 2), (2, 8, 2), (5, 16, 2), (6, 16, 4), (6, 16, 8)]
        );
        assert_eq!(Layout::of(64, 1).appliers, 1, "one thread applies a partition");
        assert_eq!([1, 2, 4, 16].map(session_threads), [1, 1, 3, 15]);
    }
}
