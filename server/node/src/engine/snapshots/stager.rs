//! Writes received snapshots beside the current state, at most one for each partition at a time.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;
use rove_core::node::Verdict;
use rove_core::raft::{PeerMessage, node_of};
use rove_protocol::ids::{NodeId, PartitionId};
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::incoming::{Begun, Request, Step, TransferId};
use super::{SnapshotEvent, Snapshots, Staged, VERSION};
use crate::interconnect::{SnapshotHeader, SnapshotProgress};

/// How long an interrupted snapshot is kept for its sender. The sender gives up earlier.
const KEPT: Duration = Duration::from_secs(60);

/// The answer to an offer while the disk is almost full. Raft requests the snapshot again.
const DISK_FULL: &str = "the disk of the receiver is almost full; free some space there";

/// A snapshot that is being received, or was interrupted.
struct Incoming {
    id: [u8; 16],
    ticket: u64,
    from: NodeId,
    message: Box<PeerMessage>,
    /// The last applied entry in the state, according to the Raft message.
    index: u64,
    staged: Staged,
    progress: SnapshotProgress,
    receiver: Weak<()>,
    touched: Instant,
}

/// Owns all staged snapshots that the core has not accepted yet.
pub(super) struct Stager {
    of: Snapshots,
    events: mpsc::Sender<SnapshotEvent>,
    /// Cancelled when the driver has ended.
    stop: CancellationToken,
    incoming: BTreeMap<PartitionId, Incoming>,
    tickets: u64,
}

impl Stager {
    pub(super) fn new(of: Snapshots, events: mpsc::Sender<SnapshotEvent>, stop: CancellationToken) -> Self {
        Self { of, events, stop, incoming: BTreeMap::new(), tickets: 0 }
    }

    /// Runs until the driver has ended.
    pub(super) async fn run(mut self, mut requests: mpsc::Receiver<Request>) {
        let stop = self.stop.clone();
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                request = requests.recv() => match request {
                    Some(request) => self.take(request.0).await,
                    // A node without a cluster has no transport.
                    None => return stop.cancelled().await,
                },
                () = tokio::time::sleep(KEPT), if !self.incoming.is_empty() => self.forget_old(),
            }
        }
    }

    async fn take(&mut self, step: Step) {
        // A reply fails if the receiver has gone.
        match step {
            Step::Offer { from, header, alive, reply } => {
                let begun = self.offer(from, &header, &alive);
                let _ = reply.send(begun);
            }
            Step::Restart { transfer, reply } => {
                let _ = reply.send(self.restart(transfer));
            }
            Step::Chunk { transfer, bytes, progress, reply } => {
                let _ = reply.send(self.chunk(transfer, &bytes, progress));
            }
            Step::Finish { transfer, reply } => {
                let finished = self.finish(transfer).await;
                let _ = reply.send(finished);
            }
        }
    }

    /// Returns an error if the disk is almost full, and deletes what was received for the
    /// partition.
    ///
    /// A snapshot needs space beside the current state, and its size is known only at the end. A
    /// completely full disk would stop the node.
    fn check_disk(&mut self, partition: PartitionId) -> Result<(), String> {
        if self.of.shared.stats.disk_low.get() == 0 {
            return Ok(());
        }
        if let Some(incoming) = self.incoming.remove(&partition) {
            self.of.discard(incoming.staged);
        }
        Err(DISK_FULL.to_owned())
    }

    fn offer(&mut self, from: NodeId, header: &SnapshotHeader, alive: &Arc<()>) -> Result<Begun, String> {
        self.check_disk(header.partition)?;
        let partition = header.partition;
        let (message, index) = self.read(from, header)?;
        self.tickets += 1;
        let ticket = self.tickets;
        let kept = match self.incoming.remove(&partition) {
            Some(other) if other.from != from && other.receiver.strong_count() > 0 => {
                let busy = format!("node {} already sends a snapshot of this partition", other.from);
                self.incoming.insert(partition, other);
                return Err(busy);
            }
            Some(other) if other.id == header.id => Some((other.staged, other.progress)),
            Some(other) => {
                self.of.discard(other.staged);
                None
            }
            None => None,
        };
        let (staged, progress) = match kept {
            Some(kept) => kept,
            None => (self.of.stage(partition)?, SnapshotProgress::default()),
        };
        tracing::info!(%partition, node = %from, index, chunks = progress.chunks, "receiving a snapshot");
        let receiver = Arc::downgrade(alive);
        let touched = Instant::now();
        let incoming = Incoming { id: header.id, ticket, from, message, index, staged, progress, receiver, touched };
        self.incoming.insert(partition, incoming);
        Ok(Begun { transfer: TransferId { partition, ticket }, have: progress })
    }

    /// Returns the Raft message of a snapshot, and the last index in it.
    fn read(&self, from: NodeId, header: &SnapshotHeader) -> Result<(Box<PeerMessage>, u64), String> {
        let partition = header.partition;
        if partition.0 > self.of.shared.partitions {
            return Err(format!("there is no partition {partition}"));
        }
        let Some((&VERSION, message)) = header.meta.split_first() else {
            return Err("the snapshot has an unknown version".to_owned());
        };
        let message = PeerMessage::decode(&header.meta.slice_ref(message)).map_err(|error| error.to_string())?;
        if node_of(message.from()) != from {
            return Err("the Raft message of the snapshot is from another node".to_owned());
        }
        let index = message.snapshot_index().ok_or("the Raft message of the snapshot has another type")?;
        Ok((Box::new(message), index))
    }

    fn at(&mut self, transfer: TransferId) -> Result<&mut Incoming, String> {
        let incoming = self.incoming.get_mut(&transfer.partition).filter(|incoming| incoming.ticket == transfer.ticket);
        incoming.ok_or_else(|| "another snapshot of the partition has replaced this one".to_owned())
    }

    fn restart(&mut self, transfer: TransferId) -> Result<(), String> {
        self.at(transfer)?;
        let fresh = self.of.stage(transfer.partition)?;
        let incoming = self.at(transfer)?;
        incoming.progress = SnapshotProgress::default();
        let old = std::mem::replace(&mut incoming.staged, fresh);
        self.of.discard(old);
        Ok(())
    }

    fn chunk(&mut self, transfer: TransferId, bytes: &Bytes, progress: SnapshotProgress) -> Result<(), String> {
        let of = self.of.clone();
        self.at(transfer)?;
        self.check_disk(transfer.partition)?;
        let incoming = self.at(transfer)?;
        if let Err(why) = of.write(&mut incoming.staged, bytes) {
            // It is unknown how much was written, so the next attempt begins again.
            self.incoming.remove(&transfer.partition).into_iter().for_each(|incoming| of.discard(incoming.staged));
            return Err(why);
        }
        incoming.progress = progress;
        incoming.touched = Instant::now();
        of.shared.stats.snapshots_received_bytes.inc_by(bytes.len() as u64);
        Ok(())
    }

    /// Checks a complete snapshot, and lets the core decide about it.
    async fn finish(&mut self, transfer: TransferId) -> Result<(), String> {
        self.at(transfer)?;
        let Some(incoming) = self.incoming.remove(&transfer.partition) else { return Ok(()) };
        let Incoming { from, message, index, staged, .. } = incoming;
        let is_thin = match self.of.check(&staged, index) {
            Ok(is_thin) => is_thin,
            Err(why) => {
                self.of.discard(staged);
                return Err(why);
            }
        };
        let (reply, verdict) = oneshot::channel();
        let stopped = || "the node is stopping".to_owned();
        let event = SnapshotEvent::Staged { from, message, staged, is_thin, reply };
        self.events.send(event).await.map_err(|_| stopped())?;
        let verdict = tokio::select! {
            verdict = verdict => verdict.map_err(|_| stopped())?,
            () = self.stop.cancelled() => return Err(stopped()),
        };
        let (verdict, staged) = verdict;
        if let Some(staged) = staged {
            self.of.discard(staged);
        }
        match verdict {
            Verdict::Taken => Ok(()),
            Verdict::Useless => {
                tracing::info!(partition = %transfer.partition, node = %from, "a received snapshot is no longer needed");
                Ok(())
            }
            Verdict::Refused(why) => Err(why),
        }
    }

    /// Deletes interrupted snapshots that were not resumed in time.
    fn forget_old(&mut self) {
        let old = |of: &Incoming| of.receiver.strong_count() == 0 && of.touched.elapsed() >= KEPT;
        for (partition, incoming) in std::mem::take(&mut self.incoming) {
            if old(&incoming) {
                tracing::warn!(
                    %partition, node = %incoming.from,
                    "an interrupted snapshot was not resumed in time, and is deleted"
                );
                self.of.discard(incoming.staged);
            } else {
                self.incoming.insert(partition, incoming);
            }
        }
    }
}
