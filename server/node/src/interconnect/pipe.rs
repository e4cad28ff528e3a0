//! A stream on which two nodes talk for as long as a backup takes. `rove_server_services::backup` defines the
//! messages.
//!
//! Both ends take turns, so a large message is only sent to a node that reads. Dropping one end
//! makes the calls of the other end fail.

use bytes::Bytes;
use quinn::SendStream;

use super::CallError;
use super::frame::{Backup, Body as _};
use super::io::{FrameReader, LinkError, begin};
use super::link::Link;
use super::registry::{self, StreamType};

/// Below everything else: nobody waits for a backup.
const PRIORITY: i32 = -3;
const FRAME_LIMIT: usize = registry::BACKUP_BYTES + registry::FRAME_OVERHEAD;

#[derive(Debug)]
pub struct Pipe {
    send: SendStream,
    recv: FrameReader,
}

fn lost(error: impl Into<LinkError>) -> CallError {
    CallError::Lost(error.into().to_string())
}

impl Pipe {
    pub(super) async fn open(link: &Link) -> Result<Self, CallError> {
        let (mut send, recv) = link.connection.open_bi().await.map_err(lost)?;
        begin(&mut send, StreamType::BACKUP, PRIORITY).await.map_err(lost)?;
        Ok(Self { send, recv: FrameReader::new(recv, FRAME_LIMIT) })
    }

    /// The type of the stream has been read already.
    pub(super) fn accept(send: SendStream, mut recv: FrameReader) -> Self {
        // Fails only on a closed stream, which writing reports.
        let _ = send.set_priority(PRIORITY);
        recv.set_limit(FRAME_LIMIT);
        Self { send, recv }
    }

    pub async fn send(&mut self, message: Bytes) -> Result<(), CallError> {
        if message.len() > registry::BACKUP_BYTES {
            return Err(CallError::TooLarge);
        }
        self.send.write_chunk(Backup { message }.to_frame()).await.map_err(lost)
    }

    pub async fn next(&mut self) -> Result<Bytes, CallError> {
        let frame: Option<Backup> = self.recv.expect().await.map_err(lost)?;
        frame.map(|frame| frame.message).ok_or(CallError::Unanswered)
    }
}
