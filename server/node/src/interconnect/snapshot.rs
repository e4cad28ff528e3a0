//! Transfers snapshots of partitions, each on its own stream.
//!
//! ```text
//! sender    SnapshotHeader                SnapshotChunk … SnapshotChunk  SnapshotEnd
//! receiver                 SnapshotBegin                                             SnapshotDone
//! ```
//!
//! Snapshots have the lowest priority, and the receiver sets the pace. An interrupted transfer
//! resumes where it ended.
//!
//! Each chunk has a checksum. A running digest covers all chunks so far, so a receiver can report
//! with one number what it has. If the sender's chunks have another digest, the transfer starts
//! again with the first chunk.

use bytes::Bytes;
use futures::future::BoxFuture;
use quinn::{SendStream, VarInt};
use rove_protocol::ids::{NodeId, PartitionId};
use tokio::sync::Semaphore;
use tokio::time::timeout;
use xxhash_rust::xxh3::xxh3_64;

use super::PeerSink;
use super::frame::{Begin, Body as _, Chunk, Done, End, FrameError, Header, Refused, within};
use super::io::{FrameReader, LinkError, begin, skip};
use super::link::Link;
use super::registry::{self, CloseCode, FrameType, StreamType};

/// Below all other streams.
const PRIORITY: i32 = -1;
/// Timeout of each step, for both sides. 60 s: a slow disk may need that long to flush a large
/// store.
const STEP: std::time::Duration = std::time::Duration::from_secs(60);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SnapshotHeader {
    pub partition: PartitionId,
    /// Identifies the content: snapshots with equal ids have equal chunks.
    pub id: [u8; 16],
    /// Data for the receiver, at most 64 KiB. The transport does not read it.
    pub meta: Bytes,
}

/// The part of a snapshot that the receiver has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SnapshotProgress {
    /// The number of chunks, counted from the first.
    pub chunks: u64,
    pub digest: u64,
}

impl SnapshotProgress {
    /// Returns the progress after one more chunk.
    #[must_use]
    pub fn with(self, chunk: &[u8]) -> Self {
        let mut joined = [0; 16];
        joined[..8].copy_from_slice(&self.digest.to_le_bytes());
        joined[8..].copy_from_slice(&xxh3_64(chunk).to_le_bytes());
        Self { chunks: self.chunks + 1, digest: xxh3_64(&joined) }
    }
}

/// Provides the chunks of a snapshot.
pub trait SnapshotSource: Send {
    /// Returns chunk `number`, counted from 0, or `None` after the last. A chunk has at most 256
    /// KiB, and is always the same for the same snapshot id. Chunks are read in order, but reading
    /// may start again from the first.
    fn chunk(&mut self, number: u64) -> BoxFuture<'_, std::io::Result<Option<Bytes>>>;
}

/// Stores the chunks of a snapshot. After a drop, the chunks stay available to the next attempt.
pub trait SnapshotReceiver: Send {
    /// Returns the progress of earlier attempts.
    fn have(&self) -> SnapshotProgress;

    /// Deletes all stored chunks. The sender starts again with the first.
    fn restart(&mut self) -> BoxFuture<'_, Result<(), String>>;

    /// Stores the next chunk, together with `progress` for [`SnapshotReceiver::have`]. The next
    /// chunk is read after this one is stored, so a slow disk slows down only this transfer.
    fn chunk(&mut self, bytes: Bytes, progress: SnapshotProgress) -> BoxFuture<'_, Result<(), String>>;

    /// Accepts the complete snapshot. Its digest has been checked.
    fn finish(&mut self) -> BoxFuture<'_, Result<(), String>>;
}

/// A snapshot did not arrive. The receiver keeps the chunks that it has, and the next attempt
/// resumes there.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    #[error("there is no connection to the node")]
    Unlinked,
    #[error("{} snapshots are already being sent to the node", registry::SNAPSHOTS_AT_ONCE)]
    Busy,
    #[error("the receiver rejected the snapshot: {0}")]
    Refused(String),
    /// The sender could not read its own snapshot.
    #[error("the snapshot cannot be read: {0}")]
    Source(String),
    /// The connection ended, or the receiver violated the protocol.
    #[error("the transfer was interrupted: {0}")]
    Lost(String),
}

impl From<LinkError> for SnapshotError {
    fn from(error: LinkError) -> Self {
        Self::Lost(error.to_string())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SnapshotSent {
    /// The first chunk that was sent; the receiver had all earlier ones.
    pub from: u64,
    pub chunks: u64,
}

pub(super) async fn send(
    link: &Link,
    header: SnapshotHeader,
    source: &mut dyn SnapshotSource,
) -> Result<SnapshotSent, SnapshotError> {
    let _permit = link.snapshots.try_acquire().map_err(|_| SnapshotError::Busy)?;
    let (mut send, recv) = link.connection.open_bi().await.map_err(LinkError::from)?;
    let mut answers = FrameReader::new(recv, registry::REASON_BYTES + registry::FRAME_OVERHEAD);
    begin(&mut send, StreamType::SNAPSHOT, PRIORITY).await?;
    let SnapshotHeader { partition, id, meta } = header;
    send.write_chunk(Header { partition, id, meta }.to_frame()).await.map_err(LinkError::from)?;
    let Begin { next, digest } = answer(&mut answers).await?;
    let mut progress = catch_up(source, SnapshotProgress { chunks: next, digest }).await?;
    let from = progress.chunks;
    while let Some(bytes) = read(source, progress.chunks).await? {
        let chunk = Chunk { number: progress.chunks, checksum: xxh3_64(&bytes), bytes: bytes.clone() };
        write(&mut send, chunk.to_frame(), &mut answers).await?;
        progress = progress.with(&bytes);
    }
    let end = End { chunks: progress.chunks, digest: progress.digest };
    write(&mut send, end.to_frame(), &mut answers).await?;
    // Fails only if the stream was reset, which reading the answer reports.
    let _ = send.finish();
    let Done {} = answer(&mut answers).await?;
    Ok(SnapshotSent { from, chunks: progress.chunks })
}

async fn read(source: &mut dyn SnapshotSource, number: u64) -> Result<Option<Bytes>, SnapshotError> {
    let chunk = source.chunk(number).await.map_err(|error| SnapshotError::Source(error.to_string()))?;
    match chunk {
        Some(bytes) if bytes.len() > registry::CHUNK_BYTES => {
            Err(SnapshotError::Source(format!("chunk {number} has {} bytes", bytes.len())))
        }
        chunk => Ok(chunk),
    }
}

/// Compares the receiver's chunks with those of the sender. Returns the progress to continue from,
/// which is zero if the digests differ.
async fn catch_up(source: &mut dyn SnapshotSource, have: SnapshotProgress) -> Result<SnapshotProgress, SnapshotError> {
    let mut progress = SnapshotProgress::default();
    while progress.chunks < have.chunks {
        let Some(bytes) = read(source, progress.chunks).await? else { return Ok(SnapshotProgress::default()) };
        progress = progress.with(&bytes);
    }
    Ok(if progress == have { progress } else { SnapshotProgress::default() })
}

/// Writes a frame, unless the receiver rejects the snapshot first.
async fn write(send: &mut SendStream, frame: Bytes, answers: &mut FrameReader) -> Result<(), SnapshotError> {
    tokio::select! {
        written = timeout(STEP, send.write_chunk(frame)) => match written {
            Ok(Ok(())) => Ok(()),
            // The receiver sends the reason before it stops the stream.
            Ok(Err(quinn::WriteError::Stopped(_))) => Err(refusal(answers).await),
            Ok(Err(error)) => Err(LinkError::from(error).into()),
            Err(_) => Err(LinkError::Timeout("a chunk to be sent").into()),
        },
        refused = refusal(answers) => Err(refused),
    }
}

/// Waits for a rejection by the receiver; any other answer is an error. Cancel-safe.
async fn refusal(answers: &mut FrameReader) -> SnapshotError {
    loop {
        let error = match answers.next().await {
            Ok(Some((FrameType::SNAPSHOT_REFUSED, body))) => match Refused::from_body(body) {
                Ok(refused) => return SnapshotError::Refused(refused.reason),
                Err(error) => error.into(),
            },
            Ok(Some((other, _))) => match skip(other) {
                Ok(()) => continue,
                Err(error) => error.into(),
            },
            Ok(None) => LinkError::Ended(StreamType::SNAPSHOT),
            Err(error) => error,
        };
        return error.into();
    }
}

async fn answer<B: super::frame::Body>(answers: &mut FrameReader) -> Result<B, SnapshotError> {
    let waiting = async {
        loop {
            match answers.next().await? {
                Some((frame_type, body)) if frame_type == B::TYPE => {
                    return Ok(B::from_body(body).map_err(LinkError::from)?);
                }
                Some((FrameType::SNAPSHOT_REFUSED, body)) => {
                    return Err(SnapshotError::Refused(Refused::from_body(body).map_err(LinkError::from)?.reason));
                }
                Some((other, _)) => skip(other).map_err(LinkError::from)?,
                None => return Err(LinkError::Ended(StreamType::SNAPSHOT).into()),
            }
        }
    };
    timeout(STEP, waiting).await.unwrap_or(Err(LinkError::Timeout("the receiver's answer").into()))
}

enum ReceiveError {
    Link(LinkError),
    /// The receiver rejects the snapshot, or its content is wrong.
    Refused(String),
}

impl From<LinkError> for ReceiveError {
    fn from(error: LinkError) -> Self {
        Self::Link(error)
    }
}

impl From<FrameError> for ReceiveError {
    fn from(error: FrameError) -> Self {
        Self::Link(error.into())
    }
}

/// Receives a snapshot. The type of the stream has been read already.
pub(super) async fn receive(
    from: NodeId,
    sink: &dyn PeerSink,
    mut send: SendStream,
    mut recv: FrameReader,
    slots: &Semaphore,
) -> Result<(), LinkError> {
    // Fails only on a closed stream, which writing reports.
    let _ = send.set_priority(PRIORITY);
    recv.set_limit(registry::CHUNK_BYTES + registry::FRAME_OVERHEAD);
    let taken = match slots.try_acquire() {
        Ok(_slot) => take(from, sink, &mut send, &mut recv).await,
        Err(_) => Err(ReceiveError::Refused("too many snapshots at the same time".to_owned())),
    };
    match taken {
        Ok(()) => send.write_chunk(Done {}.to_frame()).await?,
        Err(ReceiveError::Refused(mut reason)) => {
            tracing::warn!(node = %from, reason, "a snapshot was rejected");
            let end = (0..=registry::REASON_BYTES.min(reason.len())).rev().find(|end| reason.is_char_boundary(*end));
            reason.truncate(end.unwrap_or(0));
            send.write_chunk(Refused { reason }.to_frame()).await?;
            recv.stop(CloseCode::NOT_ALLOWED);
        }
        Err(ReceiveError::Link(error)) => {
            // Fails only if the stream is closed already.
            let _ = send.reset(VarInt::from_u32(error.close_code().0));
            return Err(error);
        }
    }
    // Fails only if the stream was reset; then no answer is needed.
    let _ = send.finish();
    Ok(())
}

async fn take(
    from: NodeId,
    sink: &dyn PeerSink,
    send: &mut SendStream,
    recv: &mut FrameReader,
) -> Result<(), ReceiveError> {
    let (frame_type, body) = next(recv).await?;
    if frame_type != FrameType::SNAPSHOT_HEADER {
        return Err(FrameError::Unexpected(frame_type).into());
    }
    let Header { partition, id, meta } = Header::from_body(body)?;
    within(FrameType::SNAPSHOT_HEADER, meta.len(), registry::SNAPSHOT_META_BYTES, "bytes of snapshot metadata")?;
    let mut receiver =
        sink.snapshot(from, SnapshotHeader { partition, id, meta }).await.map_err(ReceiveError::Refused)?;
    let mut progress = receiver.have();
    let begin = Begin { next: progress.chunks, digest: progress.digest };
    send.write_chunk(begin.to_frame()).await.map_err(LinkError::from)?;
    loop {
        match next(recv).await? {
            (FrameType::SNAPSHOT_CHUNK, body) => {
                let Chunk { number, checksum, bytes } = Chunk::from_body(body)?;
                within(FrameType::SNAPSHOT_CHUNK, bytes.len(), registry::CHUNK_BYTES, "bytes of a chunk")?;
                if number == 0 && progress.chunks > 0 {
                    receiver.restart().await.map_err(ReceiveError::Refused)?;
                    progress = SnapshotProgress::default();
                }
                if number != progress.chunks {
                    return Err(ReceiveError::Refused(format!(
                        "received chunk {number} instead of chunk {}",
                        progress.chunks
                    )));
                }
                if xxh3_64(&bytes) != checksum {
                    return Err(ReceiveError::Refused(format!("the checksum of chunk {number} is wrong")));
                }
                progress = progress.with(&bytes);
                receiver.chunk(bytes, progress).await.map_err(ReceiveError::Refused)?;
            }
            (FrameType::SNAPSHOT_END, body) => {
                let End { chunks, digest } = End::from_body(body)?;
                if (SnapshotProgress { chunks, digest }) != progress {
                    return Err(ReceiveError::Refused("the digest of all chunks is wrong".to_owned()));
                }
                return receiver.finish().await.map_err(ReceiveError::Refused);
            }
            (other, _) => skip(other)?,
        }
    }
}

async fn next(recv: &mut FrameReader) -> Result<(FrameType, Bytes), LinkError> {
    let frame = timeout(STEP, recv.next()).await.map_err(|_| LinkError::Timeout("the next part of a snapshot"))?;
    frame?.ok_or(LinkError::Ended(StreamType::SNAPSHOT))
}
