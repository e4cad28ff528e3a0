//! The node that is backed up: a running one, or the data directory of a stopped one.

use std::ops::Range;
use std::time::{Duration, Instant};

use futures::TryStreamExt as _;
use rove_core::cluster::placement::DIRECTORY;
use rove_core::media::Scope;
use rove_protocol::file::FileRef;
use rove_protocol::ids::PartitionId;
use rove_server_node::engine::Node;
use rove_server_node::interconnect::Interconnect;
use rove_server_node::storage::notes::last_time;
use rove_server_node::storage::stores::Stores;
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use super::prune::Time;
use super::repository::Repository;
use super::write::{Request, back_up};
use super::{BackupError, Remembered, Report, RetryPolicy, Summary, now_ms};
use crate::config::{BackupSection, Config};
use crate::media::{Media, MediaError, StoredFiles};

/// How long a backup waits for a leader: ten elections.
const LEADER_WITHIN: Duration = Duration::from_secs(5);
/// How long a replica may take to apply what its leader has committed.
const CATCH_UP_WITHIN: Duration = Duration::from_secs(120);
/// The pause before a request to other nodes is repeated: about one election.
const RETRY_AFTER: Duration = Duration::from_millis(500);
/// Attempts to read a file. A damaged copy is replaced after the first.
const READ_ATTEMPTS: usize = 3;

pub(super) enum Source<'a> {
    Running {
        node: &'a Node,
        media: &'a Media,
        transport: Option<&'a Interconnect>,
        runtime: Handle,
        stop: &'a CancellationToken,
    },
    Stopped {
        files: StoredFiles,
        runtime: Handle,
        time: Time,
    },
}

/// The reason why a file cannot be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Absent {
    /// Its message was deleted after the backup began.
    Deleted,
    /// No node has an intact copy.
    Lost,
    /// A node or the bucket does not answer.
    Unavailable,
}

/// Backs up the data directory of a node that does not run.
pub fn back_up_stopped(
    config: &Config,
    section: &BackupSection,
    (request, retry_policy): (Request, RetryPolicy),
    report: Report<'_>,
) -> Result<Summary, BackupError> {
    let repository = Repository::of(section, retry_policy)?;
    let (stores, _lock) = Stores::open(&config.data_dir).map_err(BackupError::Source)?;
    let files = StoredFiles::open(&config.media, &config.data_dir).map_err(BackupError::Source)?;
    let runtime = tokio::runtime::Runtime::new().map_err(BackupError::unreadable)?;
    let time = Time::alone(last_time(&config.data_dir), now_ms());
    let source = Source::Stopped { files, runtime: runtime.handle().clone(), time };
    back_up(&repository, (config, section, &Remembered::read(&config.data_dir)), (&source, &stores), request, report)
}

impl Source<'_> {
    pub(super) fn time(&self) -> Time {
        match self {
            Self::Running { node, .. } => {
                Time { now_ms: node.now_ms(), is_sure: node.clock().doubt().is_none() && !node.is_clock_far() }
            }
            Self::Stopped { time, .. } => *time,
        }
    }

    /// Waits until the conversations have everything that the cluster has acknowledged by now.
    pub(super) fn catch_up_conversations(&self, partitions: &[PartitionId]) -> Result<(), BackupError> {
        partitions.iter().try_for_each(|partition| self.catch_up(*partition))
    }

    pub(super) fn catch_up_directory(&self) -> Result<(), BackupError> {
        self.catch_up(DIRECTORY)
    }

    fn catch_up(&self, partition: PartitionId) -> Result<(), BackupError> {
        let Self::Running { node, .. } = self else { return Ok(()) };
        let began = Instant::now();
        let caught_up = async {
            loop {
                match tokio::time::timeout(CATCH_UP_WITHIN, node.catch_up(partition)).await {
                    Ok(Ok(())) => return Ok(()),
                    Ok(Err(_)) if began.elapsed() < LEADER_WITHIN => tokio::time::sleep(RETRY_AFTER).await,
                    Ok(Err(_)) => return Err(BackupError::NoMajority),
                    Err(_) => return Err(BackupError::Source(format!("partition {partition} lags behind its leader"))),
                }
            }
        };
        self.block_on(caught_up)?
    }

    /// Waits for `work`, unless the node stops.
    pub(super) fn block_on<T>(&self, work: impl Future<Output = T>) -> Result<T, BackupError> {
        match self {
            Self::Running { runtime, stop, .. } => runtime.block_on(stop.run_until_cancelled(work)),
            Self::Stopped { runtime, .. } => Some(runtime.block_on(work)),
        }
        .ok_or(BackupError::Stopped)
    }

    /// Returns the error of a node that stops.
    pub(super) fn stopped(&self) -> Option<BackupError> {
        matches!(self, Self::Running { stop, .. } if stop.is_cancelled()).then_some(BackupError::Stopped)
    }

    /// Returns an error if the backup must end for the sake of the node.
    pub(super) fn check(&self, alone: bool) -> Result<(), BackupError> {
        match self {
            Self::Running { stop, .. } if stop.is_cancelled() => Err(BackupError::Stopped),
            Self::Running { node, .. } if node.is_damaged() => {
                Err(BackupError::unreadable("its state was damaged, and is being copied from the other nodes"))
            }
            // A backup keeps old rows on the disk, and the repository may be on the same one.
            Self::Running { node, .. } if node.is_disk_low() && !alone => Err(BackupError::DiskLow),
            _ => Ok(()),
        }
    }

    /// Reads a part of a file, from this node, another one or the bucket.
    pub(super) fn read(
        &self,
        scope: Scope,
        file: FileRef,
        range: Range<u64>,
        alone: bool,
    ) -> Result<Result<Vec<u8>, Absent>, BackupError> {
        let media = match self {
            Self::Running { media, .. } => media,
            Self::Stopped { files, runtime, .. } => {
                return Ok(runtime
                    .block_on(files.read(scope, file, range))
                    .map_err(BackupError::Source)?
                    .ok_or(Absent::Lost));
            }
        };
        let read = async {
            for attempt in 1.. {
                let chunks = async { media.read(scope, file, range.clone()).await?.try_collect::<Vec<_>>().await };
                match chunks.await {
                    Ok(chunks) => return Ok(chunks),
                    // The row of the file may be in an entry that the node has not applied.
                    Err(_) if alone => return Err(Absent::Lost),
                    Err(_) if media.is_posted(scope, file).await == Ok(false) => return Err(Absent::Deleted),
                    Err(MediaError::NotFound) => return Err(Absent::Lost),
                    Err(_) if attempt < READ_ATTEMPTS => tokio::time::sleep(RETRY_AFTER).await,
                    Err(_) => break,
                }
            }
            Err(Absent::Unavailable)
        };
        Ok(self.block_on(read)?.map(|chunks| chunks.concat()))
    }
}
