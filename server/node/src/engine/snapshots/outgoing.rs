//! Sends the state of a partition to a peer that needs it.

use std::time::{Duration, Instant};

use bytes::Bytes;
use crossbeam_channel::{Receiver, Sender, bounded};
use futures::future::{BoxFuture, ready};
use rove_core::node::SENT_AT_ONCE;
use rove_core::raft::{GroupMember, node_of};
use rove_protocol::ids::PartitionId;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::states::Chunks;
use super::{SnapshotEvent, Snapshots, VERSION, runtime};
use crate::engine::error::StartError;
use crate::engine::stats::NodeStats;
use crate::engine::supervisor::{Stage, Supervisor};
use crate::interconnect::{SnapshotError, SnapshotHeader, SnapshotSource};

/// How many times an interrupted snapshot is resumed before another one is captured.
const TRIES: u32 = 40;

/// The pause between two attempts. Together, the attempts last longer than a reconnect or a restart
/// of the peer.
const PAUSE: Duration = Duration::from_millis(250);

pub(in crate::engine) struct Job {
    pub(super) partition: PartitionId,
    pub(super) to: GroupMember,
    pub(super) is_thin: bool,
    pub(super) stop: CancellationToken,
}

/// Starts the threads that send snapshots. They end with the driver.
pub(super) fn start(
    supervisor: &mut Supervisor,
    of: &Snapshots,
    events: &mpsc::Sender<SnapshotEvent>,
) -> Result<Sender<Job>, StartError> {
    let (jobs, queue) = bounded::<Job>(SENT_AT_ONCE);
    for _ in 0..SENT_AT_ONCE {
        let sender = Outgoing { of: of.clone(), events: events.clone() };
        let queue: Receiver<Job> = queue.clone();
        let runtime = runtime("snapshots-out")?;
        supervisor.spawn(Stage::Pipeline, "snapshots-out", move || {
            queue.into_iter().for_each(|job| runtime.block_on(sender.run(&job)));
            Ok(())
        })?;
    }
    Ok(jobs)
}

struct Outgoing {
    of: Snapshots,
    events: mpsc::Sender<SnapshotEvent>,
}

impl Outgoing {
    async fn run(&self, job: &Job) {
        let partition = job.partition;
        let to = job.to;
        let begun = Instant::now();
        let result = tokio::select! {
            result = self.send(job) => result,
            () = job.stop.cancelled() => Err("the snapshot is no longer needed".to_owned()),
        };
        match &result {
            Ok((index, bytes)) => {
                self.of.shared.stats.snapshots_sent.inc();
                let took = begun.elapsed();
                tracing::info!(%partition, node = %node_of(to), index, bytes, ?took, "a snapshot was sent");
            }
            // The core requests the snapshot again if it is still needed.
            Err(error) => {
                self.of.shared.stats.snapshots_failed.inc();
                tracing::warn!(%partition, node = %node_of(to), error, "a snapshot was not sent");
            }
        }
        // This fails only if the node has stopped.
        let _ = self.events.send(SnapshotEvent::Sent { partition, to, ok: result.is_ok() }).await;
    }

    /// Returns the index of the sent state, and the number of bytes read for it.
    async fn send(&self, job: &Job) -> Result<(u64, u64), String> {
        let partition = job.partition;
        let node = node_of(job.to);
        let capture = self.of.capture(partition, job.is_thin)?;
        let index = capture.applied();
        let (reply, message) = oneshot::channel();
        let captured = SnapshotEvent::Captured { partition, to: job.to, index, reply };
        let stopped = || "the node is stopping".to_owned();
        self.events.send(captured).await.map_err(|_| stopped())?;
        let message = message.await.map_err(|_| stopped())??;
        tracing::info!(
            %partition, %node, index, thin = job.is_thin,
            "sending a snapshot: the log no longer has the entries that the node needs"
        );
        let mut meta = vec![VERSION];
        meta.extend(message.encode().map_err(|error| error.to_string())?);
        let header = SnapshotHeader { partition, id: rand::random(), meta: meta.into() };
        let chunks = capture.chunks(&job.stop)?;
        let mut source = Source { chunks, stats: &self.of.shared.stats, bytes: 0 };
        let mut tries = TRIES;
        loop {
            match self.of.peers.send_snapshot(node, header.clone(), &mut source).await {
                Ok(()) => return Ok((index, source.bytes)),
                Err(error) => {
                    let is_temporary =
                        matches!(error, SnapshotError::Lost(_) | SnapshotError::Unlinked | SnapshotError::Busy);
                    if !is_temporary || tries == 0 {
                        return Err(error.to_string());
                    }
                    tracing::debug!(%partition, %node, %error, "an interrupted snapshot is resumed");
                    tries -= 1;
                    tokio::time::sleep(PAUSE).await;
                }
            }
        }
    }
}

/// Reads one chunk at a time, to save memory.
struct Source<'a> {
    chunks: Chunks<'a>,
    stats: &'a NodeStats,
    /// Bytes read so far, including chunks that were read again.
    bytes: u64,
}

impl SnapshotSource for Source<'_> {
    fn chunk(&mut self, number: u64) -> BoxFuture<'_, std::io::Result<Option<Bytes>>> {
        // May block: this runs on the sender's own thread.
        let chunk = self.chunks.chunk(number);
        if let Ok(Some(bytes)) = &chunk {
            self.bytes += bytes.len() as u64;
            self.stats.snapshots_sent_bytes.inc_by(bytes.len() as u64);
        }
        Box::pin(ready(chunk))
    }
}
