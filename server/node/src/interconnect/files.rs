//! Requests about files and reads of history, each on its own stream. `rove_server_services::media` and
//! `crate::engine` define their content.
//!
//! They are like calls, with three differences. A caller waits for a free place instead of failing.
//! An answer may be large, and then has a low priority. A node stops working on a request when its
//! caller stops waiting.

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
const FILE_PRIORITY: i32 = -2;
/// As for entries: a user waits for a page of history.
const HISTORY_PRIORITY: i32 = 0;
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
pub(super) struct Lanes {
    files: [Semaphore; 3],
    history: Semaphore,
}

impl Default for Lanes {
    fn default() -> Self {
        let files = [(); 3].map(|()| Semaphore::new(registry::FILE_CALLS_AT_ONCE));
        Self { files, history: Semaphore::new(registry::HISTORY_CALLS_AT_ONCE) }
    }
}

pub(super) async fn call(link: &Link, lane: FileLane, question: Bytes) -> Result<Bytes, CallError> {
    let _place = link.lanes.files[lane as usize].acquire().await.map_err(|_| CallError::Unlinked)?;
    link.exchange(StreamType::FILES, question, registry::FILE_CHUNK_BYTES).await
}

pub(super) async fn ask_history(link: &Link, question: Bytes) -> Result<Bytes, CallError> {
    // A thread waits for this read, so the wait for a place is limited too.
    let place = timeout(registry::CALL_TIMEOUT, link.lanes.history.acquire()).await;
    let _place = place.map_err(|_| CallError::Timeout)?.map_err(|_| CallError::Unlinked)?;
    link.exchange(StreamType::HISTORY, question, registry::HISTORY_BYTES).await
}

/// Answers a request. The type of the stream has been read already.
pub(super) async fn serve(
    sink: &dyn PeerSink,
    stream: StreamType,
    mut send: SendStream,
    mut reader: FrameReader,
) -> Result<(), LinkError> {
    let serving = async {
        let Some(Call { question }) = reader.expect().await? else { return Err(LinkError::Ended(stream)) };
        let (answer, bulk) = match stream {
            StreamType::HISTORY => (sink.history(question), HISTORY_PRIORITY),
            _ => (sink.files(question), FILE_PRIORITY),
        };
        let answer = tokio::select! {
            answer = answer => answer,
            _ = send.stopped() => return Ok(()),
        };
        // Fails only on a closed stream, which writing reports.
        let _ = send.set_priority(if answer.len() > SMALL_ANSWER { bulk } else { CALL_PRIORITY });
        send.write_chunk(CallReply { answer }.to_frame()).await?;
        // Fails only if the stream was reset; then no answer is needed.
        let _ = send.finish();
        Ok(())
    };
    timeout(registry::CALL_TIMEOUT, serving)
        .await
        .unwrap_or(Err(LinkError::Timeout("a request about files or history")))
}
