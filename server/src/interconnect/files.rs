//! Requests about files, each on its own stream. `crate::media` defines their content.
//!
//! They are like calls, with three differences. A caller waits for a free place instead of failing.
//! An answer may have a chunk of a file, which has the lowest priority. A node stops working on a
//! request when its caller stops waiting.

use bytes::Bytes;
use quinn::SendStream;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::frame::{Body as _, Call, CallReply};
use super::io::{FrameReader, LinkError};
use super::link::{CALL_PRIORITY, Link};
use super::registry::{self, StreamType};
use super::{CallError, PeerSink};

/// Below snapshots: a partition needs its state more urgently than its files.
const BULK_PRIORITY: i32 = -2;
/// An answer of up to 256 bytes is not bulk data. A post may wait for it.
const SMALL_ANSWER: usize = 256;

/// The kinds of requests. Each has its own places, so that a query does not wait behind transfers,
/// and copies in both directions cannot take the places of the reads that they wait for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileLane {
    /// Answered at once, with a few bytes.
    Query,
    /// Answered after the peer has copied for a while.
    Copy,
    /// Answered with a chunk.
    Read,
}

/// The places for requests to one peer, by lane.
#[derive(Debug)]
pub(super) struct Lanes([Semaphore; 3]);

impl Default for Lanes {
    fn default() -> Self {
        Self([(); 3].map(|()| Semaphore::new(registry::FILE_CALLS_AT_ONCE)))
    }
}

pub(super) async fn call(link: &Link, lane: FileLane, question: Bytes) -> Result<Bytes, CallError> {
    let _place = link.lanes.0[lane as usize].acquire().await.map_err(|_| CallError::Unlinked)?;
    link.exchange(StreamType::FILES, question, registry::FILE_CHUNK_BYTES).await
}

/// Answers a request. The type of the stream has been read already.
pub(super) async fn serve(sink: &dyn PeerSink, mut send: SendStream, mut reader: FrameReader) -> Result<(), LinkError> {
    let serving = async {
        let Some(Call { question }) = reader.expect().await? else { return Err(LinkError::Ended(StreamType::FILES)) };
        let answer = tokio::select! {
            answer = sink.files(question) => answer,
            _ = send.stopped() => return Ok(()),
        };
        // Fails only on a closed stream, which writing reports.
        let _ = send.set_priority(if answer.len() > SMALL_ANSWER { BULK_PRIORITY } else { CALL_PRIORITY });
        send.write_chunk(CallReply { answer }.to_frame()).await?;
        // Fails only if the stream was reset; then no answer is needed.
        let _ = send.finish();
        Ok(())
    };
    timeout(registry::CALL_TIMEOUT, serving).await.unwrap_or(Err(LinkError::Timeout("a request about files")))
}
