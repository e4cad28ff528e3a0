//! The errors of the engine.
//!
//! A client sees [`ProposeError`] and [`CallError`] as error codes. The operator sees
//! [`StartError`] and [`FatalError`] as messages.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use rove_core::apply_version::{CannotApply, TooEarly};
use rove_core::raft::ReplicaError;
use rove_protocol::ids::{NodeId, PartitionId};
use rove_protocol::registry::ErrorCode;

use crate::storage::damaged::Store;
use crate::storage::raft_log::RaftLogError;
use crate::storage::watermark::WatermarkError;

/// The reason why a command was rejected. It has had no effect, and may be proposed again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// The partition's queue or the ticket table is full.
    #[error("the queue of the partition is full; retry later")]
    Busy,
    /// No leader of the partition was reachable from this node for a while. The node is without a
    /// majority.
    #[error("no leader of the partition can be reached")]
    NoLeader,
    #[error("the disk is almost full")]
    DiskLow,
    #[error("the clock is weeks ahead of the last known time; check it, and run `rove-server cluster accept-time`")]
    ClockUnconfirmed,
    #[error("the node is stopping")]
    Stopping,
    #[error("there is no partition {0}")]
    UnknownPartition(PartitionId),
    #[error("the command names no partition")]
    NoPartition,
    #[error("the command has {size} bytes; the limit is {limit}")]
    TooLarge { size: usize, limit: usize },
    #[error(transparent)]
    TooEarly(#[from] TooEarly),
}

impl ProposeError {
    pub const fn code(self) -> ErrorCode {
        match self {
            Self::Busy | Self::DiskLow => ErrorCode::Busy,
            Self::NoLeader | Self::TooEarly(_) | Self::ClockUnconfirmed => ErrorCode::Unavailable,
            Self::Stopping => ErrorCode::GoingAway,
            Self::UnknownPartition(_) | Self::NoPartition => ErrorCode::Internal,
            Self::TooLarge { .. } => ErrorCode::BodyTooLarge,
        }
    }
}

/// The reason why a call ended without an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The command was rejected. It has had no effect.
    #[error(transparent)]
    NotProposed(#[from] ProposeError),
    #[error("the queue of the read pool is full; retry later")]
    ReadsBusy,
    /// A linearizable read has got no answer from a leader.
    #[error("this node reaches no leader of partition {0}")]
    Unconfirmed(PartitionId),
    /// The command was accepted, but its outcome is unknown, because the leader has changed, the
    /// node is stopping, or the time limit has passed. The command may or may not take effect.
    #[error("the outcome of the command is unknown")]
    Unknown,
}

impl CallError {
    pub const fn code(self) -> ErrorCode {
        match self {
            Self::NotProposed(refused) => refused.code(),
            Self::ReadsBusy => ErrorCode::Busy,
            Self::Unconfirmed(_) | Self::Unknown => ErrorCode::Unavailable,
        }
    }
}

/// The reason why the node did not start. Each message includes what to do.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("configuration: {0}")]
    Config(String),
    #[error(
        "data directory {path}: {source}; \
         check that it exists, is a directory, and can be written by this user"
    )]
    DataDir { path: PathBuf, source: std::io::Error },
    #[error(
        "data directory {path} is on a file system that is read-only; mount it writable. If the \
         system has made it read-only, the disk has failed: see `dmesg`, and rebuild the node on \
         another disk"
    )]
    ReadOnly { path: PathBuf },
    #[error(
        "data directory {path}: the disk is full: {free_mib} MiB are free, and a start needs \
         {needed_mib} MiB; free some space and start again. Nothing is damaged: do not delete files \
         of the data directory"
    )]
    DiskFull { path: PathBuf, free_mib: u64, needed_mib: u64 },
    #[error(
        "data directory {path} is in use by another process; \
         stop that process first, or give this node its own directory"
    )]
    InUse { path: PathBuf },
    #[error(
        "data directory {path} belongs to node {found}, but this is node {expected}; \
         configure the node's own directory, and never copy one"
    )]
    OtherNode { path: PathBuf, found: NodeId, expected: NodeId },
    #[error(
        "the data directory has {found} conversation partitions, but the configuration has \
         {expected}; the number cannot be changed"
    )]
    OtherPartitions { found: u16, expected: u16 },
    #[error(
        "data directory {path} belonged to a cluster, but its cluster.json no longer names that \
         cluster; restore the last version of this file, or, if that is lost, start with an empty \
         data directory, and run on another node: rove-server cluster replace {node} --config \
         rove.toml"
    )]
    Forgotten { path: PathBuf, node: NodeId },
    #[error(
        "data directory {path} belongs to a cluster, but the configuration has no [cluster]; name \
         the node's file with --config, put that section back, or give this node another data_dir. \
         Nothing is damaged"
    )]
    InCluster { path: PathBuf },
    #[error(transparent)]
    RaftLog(#[from] RaftLogError),
    /// The Raft log lacks entries that were synced, or the watermark file cannot be read.
    #[error(transparent)]
    Watermark(#[from] WatermarkError),
    /// A replica must not vote with the data on its disk.
    #[error(
        "partition {partition} is quarantined: {reason}; \
         this copy of the partition cannot be trusted: {}",
        crate::storage::REBUILD
    )]
    Quarantined { partition: PartitionId, reason: ReplicaError },
    /// An earlier process has noticed that the data directory lacks acknowledged data.
    #[error(
        "data directory {path} is quarantined: {reason}; \
         it cannot be trusted, even if it looks intact now: {}",
        crate::storage::REBUILD
    )]
    Distrusted { path: PathBuf, reason: String },
    #[error("data directory {path}: {why}. Nothing is damaged: do not delete anything")]
    CannotApply { path: PathBuf, why: CannotApply },
    #[error(
        "conversation state: {0}; if its files are damaged or missing, check the disk; {rebuild}",
        rebuild = crate::storage::REBUILD
    )]
    State(String),
    #[error(
        "directory: {0}; if its files are damaged or missing, check the disk; {rebuild}",
        rebuild = crate::storage::REBUILD
    )]
    Directory(String),
    #[error("thread {name}: {source}; the system is out of threads or memory")]
    Thread { name: &'static str, source: std::io::Error },
}

impl StartError {
    /// Returns the error for a data directory that cannot be used. A file system that the system
    /// has made read-only may report this only at the first write.
    pub fn data_dir(path: &Path, source: std::io::Error) -> Self {
        let path = path.to_owned();
        if source.kind() == ErrorKind::ReadOnlyFilesystem {
            Self::ReadOnly { path }
        } else {
            Self::DataDir { path, source }
        }
    }
}

/// The reason why a running node cannot continue. The process must end; the next start replays what
/// is durable. The message contains the problem, and [`FatalError::advice`] the solution.
#[derive(Debug, thiserror::Error)]
pub enum FatalError {
    /// A write or a sync of the Raft log failed. It is unknown what reached the disk, so nothing
    /// more may be acknowledged.
    #[error("raft log: {0}")]
    RaftLog(#[from] RaftLogError),
    #[error("watermark: {0}")]
    Watermark(#[from] WatermarkError),
    #[error("partition {partition}: {reason}")]
    Replica { partition: PartitionId, reason: ReplicaError },
    #[error("apply of partition {partition}: {message}")]
    Apply { partition: PartitionId, message: String },
    #[error("flush: {0}")]
    Flush(String),
    /// Files of a store are damaged. The other nodes have copies of it, so the
    /// process starts again without it.
    #[error("the {0} is damaged: {1}")]
    StateDamaged(Store, String),
    /// An entry of the log needs damaged rows, and no other node is known to have a copy.
    #[error("the directory is damaged: {0}; check the disk (`dmesg`, `smartctl`)")]
    DirectoryDamaged(String),
    #[error("thread {name} panicked: {message}")]
    Panicked { name: &'static str, message: String },
}

/// The advice after a failed write. The next start repeats the interrupted work.
const START_AGAIN: &str = "check the disk (`dmesg`, free space), then start the node again: \
                           its log has everything that it acknowledged";

impl FatalError {
    pub fn advice(&self) -> &'static str {
        match self {
            Self::RaftLog(_) | Self::Watermark(_) | Self::Apply { .. } | Self::Flush(_) => START_AGAIN,
            Self::StateDamaged(..) => {
                "the process starts again and copies the data from the other nodes, without any \
                 action of yours; check the disk (`dmesg`, `smartctl`), because more may be damaged"
            }
            Self::DirectoryDamaged(_) => {
                "a node of a cluster repairs itself at its next start; without a cluster, keep this data \
                 directory, and restore a backup with `rove-server restore`"
            }
            Self::Replica { reason, .. } if reason.is_disk_fault() => crate::storage::REBUILD,
            Self::Replica { .. } => {
                "check the logs of the other nodes: one of them may have lost data; keep this data \
                 directory until the cause is known"
            }
            Self::Panicked { .. } => {
                "this is a bug, or a write to the disk has failed (`dmesg`); start the node again: \
                 its log has everything that it acknowledged"
            }
        }
    }
}
