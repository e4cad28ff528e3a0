//! The streams, datagrams and capsules of a [WebTransport](crate::webtransport) session.

use std::sync::Arc;

use bytes::{Buf as _, BufMut as _, Bytes};
use parking_lot::Mutex;
use quinn::{ConnectionError, VarInt};
use rove_protocol::registry::ErrorCode;
use rove_protocol::transport::TransportError;
use tokio::sync::watch;

use crate::errors::{Codes, closed_by_peer, closed_here, from_wire, shortened, stream_has_ended};
use crate::varint;

/// The first integer of a bidirectional stream. The id of the session follows.
const STREAM_SIGNAL: u64 = 0x41;
const CLOSE_CAPSULE: u64 = 0x2843;
/// Limit of a capsule, in bytes. The largest one that is defined, a close, has 1,032.
const CAPSULE: usize = 2_048;
/// The code of HTTP/3 for the code 0 of a stream.
const FIRST_CODE: u64 = 0x52e4_a40f_a8db;
const H3_REQUEST_REJECTED: VarInt = VarInt::from_u32(0x10b);

/// Connects a session with its CONNECT stream. The owner of that stream passes on what it reads,
/// and closes the QUIC connection some time after [`Capsules::last`] has returned.
#[derive(Debug)]
pub struct Capsules {
    session: Arc<Session>,
    /// The beginning of a capsule.
    unread: Vec<u8>,
}

impl Capsules {
    /// Takes a part of the body that the peer sends. Unknown capsules are skipped.
    pub fn received(&mut self, bytes: &[u8]) {
        self.unread.extend_from_slice(bytes);
        let mut rest = self.unread.as_slice();
        while let Some((kind, mut body)) = take_capsule(&mut rest) {
            if kind == CLOSE_CAPSULE {
                let code = body.try_get_u32().unwrap_or(ErrorCode::Malformed.0);
                self.session.end(closed_by_peer(code.into(), body), None);
            }
        }
        if rest.len() > CAPSULE {
            self.session.close(ErrorCode::FrameTooLarge, "a capsule is too large");
            rest = &[];
        }
        self.unread = rest.to_vec();
    }

    /// Reports the end of the peer's body. Without a capsule before it, the close code is 0.
    pub fn finished(&self) {
        self.session.end(closed_by_peer(0, b""), None);
    }

    /// Reports that the CONNECT stream or the connection has failed.
    pub fn failed(&self, error: &dyn std::fmt::Display) {
        self.session.end(TransportError::Lost(error.to_string()), None);
    }

    /// Waits for the end of the session. Returns the capsule to send if this end has closed it.
    pub async fn last(&self) -> Option<Bytes> {
        self.session.ended().await.capsule
    }
}

impl Drop for Capsules {
    fn drop(&mut self) {
        self.session.end(closed_here(), None);
    }
}

fn take_capsule<'a>(bytes: &mut &'a [u8]) -> Option<(u64, &'a [u8])> {
    let mut rest = *bytes;
    let capsule = (varint::take(&mut rest)?, varint::take_bytes(&mut rest)?);
    *bytes = rest;
    Some(capsule)
}

#[derive(Debug, Clone)]
struct End {
    error: TransportError,
    capsule: Option<Bytes>,
}

#[derive(Debug)]
pub(crate) struct Session {
    pub(crate) quic: quinn::Connection,
    id: u64,
    end: watch::Sender<Option<End>>,
    /// Streams that were dropped after the end of the session. If they ended now, the peer could
    /// see that before the capsule with the code. QUIC limits their number.
    parked: Mutex<(Vec<quinn::SendStream>, Vec<quinn::RecvStream>)>,
}

impl Session {
    pub(crate) fn start(quic: quinn::Connection, id: u64) -> (Arc<Self>, Capsules) {
        let session = Arc::new(Self { quic, id, end: watch::Sender::new(None), parked: Mutex::default() });
        (session.clone(), Capsules { session, unread: Vec::new() })
    }

    pub(crate) async fn open(self: &Arc<Self>) -> Result<(SendStream, RecvStream), TransportError> {
        let (mut send, recv) = self.unless_ended(self.quic.open_bi()).await?;
        let mut prefix = Vec::new();
        varint::put(&mut prefix, &[STREAM_SIGNAL, self.id]);
        send.write_all(&prefix).await.map_err(|error| self.write_error(error))?;
        Ok(self.streams(send, recv, None))
    }

    /// The first read takes the prefix, so that a stream without one blocks only itself.
    pub(crate) async fn accept(self: &Arc<Self>) -> Result<(SendStream, RecvStream), TransportError> {
        let (send, recv) = self.unless_ended(self.quic.accept_bi()).await?;
        Ok(self.streams(send, recv, Some(Vec::new())))
    }

    fn streams(
        self: &Arc<Self>,
        send: quinn::SendStream,
        recv: quinn::RecvStream,
        prefix: Option<Vec<u8>>,
    ) -> (SendStream, RecvStream) {
        let send = SendStream { session: self.clone(), stream: Some(send) };
        (send, RecvStream { session: self.clone(), stream: Some(recv), prefix })
    }

    pub(crate) fn send_datagram(&self, datagram: &[u8]) {
        let mut prefixed = Vec::with_capacity(8 + datagram.len());
        varint::put(&mut prefixed, &[self.id / 4]);
        prefixed.extend_from_slice(datagram);
        let _ = self.quic.send_datagram(prefixed.into());
    }

    /// Skips datagrams of other sessions.
    pub(crate) async fn read_datagram(&self) -> Result<Bytes, TransportError> {
        loop {
            let datagram = self.unless_ended(self.quic.read_datagram()).await?;
            let mut rest = datagram.as_ref();
            if varint::take(&mut rest) == Some(self.id / 4) {
                return Ok(datagram.slice_ref(rest));
            }
        }
    }

    pub(crate) fn max_datagram(&self) -> usize {
        let mut prefix = Vec::new();
        varint::put(&mut prefix, &[self.id / 4]);
        self.quic.max_datagram_size().map_or(0, |size| size.saturating_sub(prefix.len()))
    }

    pub(crate) fn close(&self, code: ErrorCode, reason: &str) {
        let reason = shortened(reason);
        let mut capsule = Vec::new();
        varint::put(&mut capsule, &[CLOSE_CAPSULE, 4 + reason.len() as u64]);
        capsule.put_u32(code.0);
        capsule.extend_from_slice(reason);
        self.end(closed_here(), Some(capsule.into()));
    }

    pub(crate) async fn closed(&self) -> TransportError {
        self.ended().await.error
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.end.borrow().is_some()
    }

    /// Ends the session. Only the first call counts.
    fn end(&self, error: TransportError, capsule: Option<Bytes>) {
        self.end.send_if_modified(|end| {
            let is_first = end.is_none();
            end.get_or_insert(End { error, capsule });
            is_first
        });
    }

    async fn ended(&self) -> End {
        let mut end = self.end.subscribe();
        let end = end.wait_for(Option::is_some).await.ok().and_then(|end| end.clone());
        // The channel cannot close: `self` has the sender.
        end.unwrap_or_else(|| End { error: closed_here(), capsule: None })
    }

    fn check_open(&self) -> Result<(), TransportError> {
        self.end.borrow().as_ref().map_or(Ok(()), |end| Err(end.error.clone()))
    }

    async fn unless_ended<T>(
        &self,
        operation: impl Future<Output = Result<T, ConnectionError>>,
    ) -> Result<T, TransportError> {
        tokio::select! {
            biased;
            end = self.ended() => Err(end.error),
            done = operation => done.map_err(|error| self.lost(error)),
        }
    }
}

impl Codes for Session {
    /// A code of HTTP/3 itself means that the browser has ended the stream, and becomes
    /// [`ErrorCode::None`].
    fn stream_code(&self, code: VarInt) -> ErrorCode {
        from_http3(code)
    }

    /// The close code of the QUIC connection belongs to HTTP/3, not to the session.
    fn lost(&self, error: ConnectionError) -> TransportError {
        self.check_open().err().unwrap_or_else(|| TransportError::Lost(error.to_string()))
    }
}

/// Every 31st code of HTTP/3 is reserved, and skipped.
fn to_http3(code: ErrorCode) -> VarInt {
    let code = u64::from(code.0);
    VarInt::from_u64(FIRST_CODE + code + code / 0x1e).unwrap_or(VarInt::MAX)
}

fn from_http3(code: VarInt) -> ErrorCode {
    code.into_inner().checked_sub(FIRST_CODE).map_or(ErrorCode::None, |code| from_wire(code - code / 0x1f))
}

#[derive(Debug)]
pub(crate) struct SendStream {
    session: Arc<Session>,
    /// `None` only during the drop.
    stream: Option<quinn::SendStream>,
}

impl SendStream {
    /// Returns quinn's stream while the session lasts.
    pub(crate) fn quinn(&mut self) -> Option<&mut quinn::SendStream> {
        if self.session.has_ended() { None } else { self.stream.as_mut() }
    }

    pub(crate) async fn write_chunks(&mut self, chunks: &mut [Bytes]) -> Result<usize, TransportError> {
        self.session.check_open()?;
        let written = self.stream.as_mut().ok_or_else(stream_has_ended)?.write_chunks(chunks).await;
        written.map(|written| written.chunks).map_err(|error| self.session.write_error(error))
    }

    pub(crate) fn reset(&mut self, code: ErrorCode) {
        self.quinn().map(|stream| stream.reset(to_http3(code)));
    }

    pub(crate) async fn stopped(&mut self) -> TransportError {
        let Some(stream) = &mut self.stream else { return stream_has_ended() };
        self.session.stopped(stream.stopped().await)
    }
}

impl Drop for SendStream {
    fn drop(&mut self) {
        if self.session.has_ended() {
            self.session.parked.lock().0.extend(self.stream.take());
        }
    }
}

#[derive(Debug)]
pub(crate) struct RecvStream {
    session: Arc<Session>,
    /// `None` only during the drop.
    stream: Option<quinn::RecvStream>,
    /// The received part of the prefix. `None` once it is complete.
    prefix: Option<Vec<u8>>,
}

impl RecvStream {
    pub(crate) async fn read(&mut self) -> Result<Option<Bytes>, TransportError> {
        let stream = self.stream.as_mut().ok_or_else(stream_has_ended)?;
        loop {
            self.session.check_open()?;
            let Some(chunk) = self.session.read(stream.read_chunk(usize::MAX, true).await)? else { return Ok(None) };
            let Some(prefix) = &mut self.prefix else { return Ok(Some(chunk)) };
            prefix.extend_from_slice(&chunk);
            let mut rest = prefix.as_slice();
            let Some(found) = varint::take(&mut rest).zip(varint::take(&mut rest)) else { continue };
            if found != (STREAM_SIGNAL, self.session.id) {
                // A request, or a stream of another session.
                let _ = stream.stop(H3_REQUEST_REJECTED);
                return Err(TransportError::Reset(ErrorCode::Unsupported));
            }
            let data = chunk.slice(chunk.len().saturating_sub(rest.len())..);
            self.prefix = None;
            if !data.is_empty() {
                return Ok(Some(data));
            }
        }
    }

    pub(crate) fn stop(&mut self, code: ErrorCode) {
        if !self.session.has_ended()
            && let Some(stream) = self.stream.as_mut()
        {
            let _ = stream.stop(to_http3(code));
        }
    }
}

impl Drop for RecvStream {
    fn drop(&mut self) {
        if self.session.has_ended() {
            self.session.parked.lock().1.extend(self.stream.take());
        } else {
            self.stop(ErrorCode::None);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_skip_the_reserved_values_of_http_3() {
        assert_eq!(to_http3(ErrorCode(u32::MAX)).into_inner(), 0x52e5_ac98_3162, "the last code of the draft");
        for code in (0..100).chain([u32::MAX]).map(ErrorCode) {
            assert_ne!((to_http3(code).into_inner() - 0x21) % 0x1f, 0, "{code}");
            assert_eq!(from_http3(to_http3(code)), code);
        }
        assert_eq!(from_http3(H3_REQUEST_REJECTED), ErrorCode::None);
    }
}
