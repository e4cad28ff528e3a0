//! Passes snapshots from the transport to the stager, step by step.

use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use rove_protocol::ids::{NodeId, PartitionId};
use tokio::sync::{mpsc, oneshot};

use crate::interconnect::{SnapshotHeader, SnapshotProgress, SnapshotReceiver};

/// The size of the stager's queue. Each peer has a few streams, and each stream waits for its
/// answer. If the queue is full, the streams wait.
const REQUESTS: usize = 64;

/// Identifies one transfer of a snapshot. The stager may have begun another one for the partition
/// since.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct TransferId {
    pub(super) partition: PartitionId,
    pub(super) ticket: u64,
}

/// The stager's answer to an offer.
pub(super) struct Begun {
    pub(super) transfer: TransferId,
    /// The chunks that an earlier attempt has received.
    pub(super) have: SnapshotProgress,
}

type Reply<T> = oneshot::Sender<Result<T, String>>;

pub(in crate::engine) struct Request(pub(super) Step);

pub(super) enum Step {
    /// A peer offers a snapshot. `alive` is dropped together with the receiver.
    Offer { from: NodeId, header: SnapshotHeader, alive: Arc<()>, reply: Reply<Begun> },
    /// Delete the received chunks, and begin again.
    Restart { transfer: TransferId, reply: Reply<()> },
    /// Stage a chunk. `progress` includes it.
    Chunk { transfer: TransferId, bytes: Bytes, progress: SnapshotProgress, reply: Reply<()> },
    /// All chunks are received.
    Finish { transfer: TransferId, reply: Reply<()> },
}

pub(in crate::engine) fn requests() -> (SnapshotInbox, mpsc::Receiver<Request>) {
    let (sender, receiver) = mpsc::channel(REQUESTS);
    (SnapshotInbox(sender), receiver)
}

/// Offers snapshots of peers to the stager. Cheap to clone.
#[derive(Clone)]
pub(in crate::engine) struct SnapshotInbox(mpsc::Sender<Request>);

impl SnapshotInbox {
    pub(in crate::engine) async fn offer(
        self,
        from: NodeId,
        header: SnapshotHeader,
    ) -> Result<Box<dyn SnapshotReceiver>, String> {
        let alive = Arc::new(());
        let of = Arc::clone(&alive);
        let Begun { transfer, have } = self.ask(|reply| Step::Offer { from, header, alive: of, reply }).await?;
        Ok(Box::new(Receiver { stager: self, transfer, have, _alive: alive }))
    }

    async fn ask<T>(&self, step: impl FnOnce(Reply<T>) -> Step) -> Result<T, String> {
        let stopped = || "the node is stopping".to_owned();
        let (reply, answer) = oneshot::channel();
        self.0.send(Request(step(reply))).await.map_err(|_| stopped())?;
        answer.await.map_err(|_| stopped())?
    }
}

struct Receiver {
    stager: SnapshotInbox,
    transfer: TransferId,
    have: SnapshotProgress,
    _alive: Arc<()>,
}

impl SnapshotReceiver for Receiver {
    fn have(&self) -> SnapshotProgress {
        self.have
    }

    fn restart(&mut self) -> BoxFuture<'_, Result<(), String>> {
        let transfer = self.transfer;
        Box::pin(self.stager.ask(move |reply| Step::Restart { transfer, reply }))
    }

    fn chunk(&mut self, bytes: Bytes, progress: SnapshotProgress) -> BoxFuture<'_, Result<(), String>> {
        let transfer = self.transfer;
        Box::pin(self.stager.ask(move |reply| Step::Chunk { transfer, bytes, progress, reply }))
    }

    fn finish(&mut self) -> BoxFuture<'_, Result<(), String>> {
        let transfer = self.transfer;
        Box::pin(self.stager.ask(move |reply| Step::Finish { transfer, reply }))
    }
}
