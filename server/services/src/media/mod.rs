//! Keeps the files of messages and avatars on the disks of the voters.
//!
//! [`rove_core::media`] has the rules. The life of a file:
//!
//! 1. Any node takes an upload (`uploads`), and the voters copy it from that node while it grows
//!    (`copying`).
//! 2. Before a post is proposed, a majority of the voters holds its files ([`Media::hold`]).
//! 3. When the post is applied, the upload ends, and a voter that lacks the file copies it. When
//!    the last row of a file is deleted, so is the file (`changes`, `repair`).
//! 4. Any node serves a download, from its own disk or from another node (`reading`).
//!
//! In the background, a node compares all rows with its disk (`repair`) and hashes its files
//! (`upkeep`). `disk` has the layout of the directory, and `peers` the requests between nodes.
//! With an object store, the disks have only the newest files (`bucket`).

mod bucket;
mod changes;
pub mod cipher;
mod copying;
mod disk;
mod peers;
mod reading;
mod repair;
mod rows;
mod stored;
#[cfg(test)]
mod tests;
mod upkeep;
mod uploads;
mod work;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::{fmt, io};

use parking_lot::Mutex;
use rove_core::media::kept_from_uploads;
use rove_core::raft::node_of;
use rove_protocol::ids::{NodeId, PartitionId};
use rove_server_node::engine::{CallError, Node};
use rove_server_node::interconnect::Interconnect;
use rove_server_node::interconnect::registry::FILE_CHUNK_BYTES;
use serde::{Deserialize, Serialize};
use tokio::sync::{Notify, Semaphore};

use self::disk::Disk;
use self::work::{Locks, Pace};
use crate::config::{Config, MediaSection};

pub use bucket::connect as connect_to_bucket;
pub use bucket::{BucketStatus, Buckets};
pub use changes::Changes;
pub use rove_core::media::{Scope, Upload};
pub use stored::StoredFiles;

/// The size of one read or write, and so the memory that a transfer needs.
const CHUNK: usize = FILE_CHUNK_BYTES;

/// The part of an upload that a majority of the voters has synced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Progress {
    pub offset: u64,
    pub size: u64,
    /// Whether the file has all bytes and the right hash, so that it can be posted.
    pub complete: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum MediaError {
    #[error("the upload continues at byte {0}")]
    WrongOffset(u64),
    #[error("the bytes do not have the hash that the upload names; upload the file again")]
    WrongHash,
    #[error("the file is too large, or the body is longer than the file")]
    TooLarge,
    #[error("the account has too many uploads that are not posted; post or cancel some")]
    TooManyUnposted,
    #[error("the disk of the server has no room for files; try again later")]
    DiskFull,
    #[error("the upload was interrupted; ask for its offset, and continue there")]
    Interrupted,
    #[error("no node has the file")]
    NotFound,
    #[error("too few nodes can store or read the file now; try again")]
    Unavailable,
}

impl From<CallError> for MediaError {
    fn from(_: CallError) -> Self {
        Self::Unavailable
    }
}

/// The state of the files of one node, for the operator.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MediaStatus {
    /// Posted files on the disk.
    pub files: u64,
    pub bytes: u64,
    /// Files that the node should have, but has not.
    pub missing: u64,
    /// Posted files that were copied from other nodes since the start.
    pub copied: u64,
    /// Files with a wrong hash that were found since the start.
    pub damaged: u64,
    /// Whether a check of the operator is running.
    pub checking: bool,
}

/// The files of this node, and through it those of the cluster. Cheap to clone. All futures are
/// cancel-safe.
#[derive(Clone)]
pub struct Media(Arc<Shared>);

struct Shared {
    node: Node,
    /// `None` on a single node.
    transport: Option<Interconnect>,
    config: MediaSection,
    /// `disk_reserve` in bytes. A reload changes it.
    reserve: Arc<AtomicU64>,
    changes: Arc<Changes>,
    disk: Disk,
    buckets: Buckets,
    disk_threads: Arc<Semaphore>,
    pace: Pace,
    /// Held during each change of a file on the disk.
    writing: Locks,
    /// Held while a file is copied, so that its bytes are not fetched twice.
    copying: Locks,
    /// Held from the check that a posted file is missing until its copy has the file's name.
    replacing: Locks,
    /// Held while posted uploads are ended.
    ending: tokio::sync::Mutex<()>,
    /// Held during a repair of all files.
    repairing: tokio::sync::Mutex<()>,
    /// The voters of all partitions at the beginning of the last repair that left nothing to copy.
    settled: Mutex<Option<Vec<Vec<NodeId>>>>,
    /// The free bytes on the disk of the files, while they are too few for uploads.
    too_little_free: Mutex<Option<u64>>,
    check_wanted: Notify,
    checking: AtomicBool,
    missing: AtomicU64,
    copied: AtomicU64,
    damaged: AtomicU64,
}

impl fmt::Debug for Media {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Media").finish_non_exhaustive()
    }
}

impl Media {
    /// Creates the service. `changes` must receive the effects of `node`. [`Media::watch`] does the
    /// background work.
    pub fn new(
        node: Node,
        transport: Option<Interconnect>,
        changes: Arc<Changes>,
        config: &Config,
        reserve: Arc<AtomicU64>,
        buckets: Buckets,
    ) -> Self {
        Self(Arc::new(Shared {
            node,
            transport,
            reserve,
            changes,
            buckets,
            disk: Disk::new(config.media.directory(&config.data_dir)),
            disk_threads: Arc::new(Semaphore::new(work::DISK_THREADS)),
            pace: Pace::new(config.media.write_mb_per_s),
            config: config.media.clone(),
            writing: Locks::default(),
            copying: Locks::default(),
            replacing: Locks::default(),
            ending: tokio::sync::Mutex::default(),
            repairing: tokio::sync::Mutex::default(),
            settled: Mutex::default(),
            too_little_free: Mutex::default(),
            check_wanted: Notify::new(),
            checking: AtomicBool::new(false),
            missing: AtomicU64::new(0),
            copied: AtomicU64::new(0),
            damaged: AtomicU64::new(0),
        }))
    }

    /// Creates the service of a single node with the default settings and no reserve, for tests.
    pub fn alone(node: Node, data_dir: &Path) -> Self {
        let config = Config { data_dir: data_dir.to_owned(), ..Config::default() };
        Self::new(node, None, Arc::default(), &config, Arc::default(), Buckets::default())
    }

    pub fn config(&self) -> &MediaSection {
        &self.0.config
    }

    pub fn status(&self) -> MediaStatus {
        let (files, bytes) = self.0.disk.usage();
        MediaStatus {
            files,
            bytes,
            checking: self.0.checking.load(Ordering::Acquire),
            missing: self.0.missing.load(Ordering::Relaxed),
            copied: self.0.copied.load(Ordering::Relaxed),
            damaged: self.0.damaged.load(Ordering::Relaxed),
        }
    }

    /// Returns whether the disk of the files has too little space for uploads.
    pub fn is_disk_low(&self) -> bool {
        self.0.too_little_free.lock().is_some()
    }

    /// Returns the problems for `cluster status`. Each continues the sentence "node 3 …".
    pub fn problems(&self) -> Vec<String> {
        let needed_mib = kept_from_uploads(self.0.reserve.load(Ordering::Relaxed)) >> 20;
        let disk = self.0.too_little_free.lock().map(|free| {
            let free_mib = free >> 20;
            format!(
                "takes no uploads: the disk of its files has {free_mib} MiB free, and they need more than {needed_mib}"
            )
        });
        let bucket = self.bucket_status().filter(|bucket| bucket.is_failing);
        disk.into_iter().chain(bucket.map(|_| "gets errors from the object store: see its log".to_owned())).collect()
    }

    fn me(&self) -> NodeId {
        self.0.node.id()
    }

    fn partition(&self, scope: Scope) -> PartitionId {
        scope.partition(self.0.node.shards())
    }

    /// Returns the voters of each partition, the directory first. Empty right after the start.
    fn all_voters(&self) -> Vec<Vec<NodeId>> {
        let groups = self.0.node.groups().into_iter();
        groups.map(|group| group.voters.into_iter().map(node_of).collect()).collect()
    }

    /// Returns the nodes that keep the files of a scope. Empty right after the start.
    fn voters(&self, scope: Scope) -> Vec<NodeId> {
        if !self.0.transport.as_ref().is_some_and(Interconnect::has_peers) {
            return vec![self.me()];
        }
        self.all_voters().into_iter().nth(self.partition(scope).0.into()).unwrap_or_default()
    }

    fn votes(&self, scope: Scope) -> bool {
        self.voters(scope).contains(&self.me())
    }
}

/// Logs an error of the disk. A client learns only that it should try again.
fn disk_failed(disk: &Disk, error: &io::Error) -> MediaError {
    if error.kind() == io::ErrorKind::StorageFull {
        return MediaError::DiskFull;
    }
    tracing::error!(dir = %disk.root().display(), %error, "a file cannot be read or written; check the disk");
    MediaError::Unavailable
}
