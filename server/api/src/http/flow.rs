//! Notices that a connection still sends.
//!
//! The web chat takes minutes at 16 kbit/s, buffers hold more than a minute of data, and responses
//! share their connection. So a connection that sends at the [`SLOWEST`] pace is not idle, and its
//! responses do not count as unread.

use std::io::{self, IoSlice};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use parking_lot::Mutex;
use rove_server_node::limits::table::SLOWEST;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::Instant;

/// Waits for `work`. Returns `None` after a `period` in which the connection has sent too little.
pub(super) async fn while_sending<T>(
    connection: &quinn::Connection,
    period: Duration,
    work: impl Future<Output = T>,
) -> Option<T> {
    let mut work = pin!(work);
    // Most writes do not wait, and need no statistics.
    if let Poll::Ready(done) = std::future::poll_fn(|context| Poll::Ready(work.as_mut().poll(context))).await {
        return Some(done);
    }
    loop {
        let before = connection.stats().udp_tx.bytes;
        let done = tokio::time::timeout(period, &mut work).await.ok();
        if done.is_some() || connection.stats().udp_tx.bytes - before < SLOWEST.bytes as u64 {
            return done;
        }
    }
}

/// When a TCP connection last completed [`SLOWEST`]'s bytes, and its bytes since. Clones share it.
#[derive(Debug, Clone)]
pub(super) struct Flow(Arc<Mutex<(Instant, usize)>>);

impl Flow {
    pub(super) fn new() -> Self {
        Self(Arc::new(Mutex::new((Instant::now(), 0))))
    }

    pub(super) fn advanced_at(&self) -> Instant {
        self.0.lock().0
    }

    pub(super) fn count(&self, written: usize) -> usize {
        let (advanced_at, bytes) = &mut *self.0.lock();
        *bytes += written;
        if *bytes >= SLOWEST.bytes {
            (*advanced_at, *bytes) = (Instant::now(), *bytes % SLOWEST.bytes);
        }
        written
    }
}

/// A socket that counts its writes.
pub(super) struct Metered {
    pub(super) socket: TcpStream,
    /// `None` for a WebSocket, whose session has its own time limits.
    flow: Option<Flow>,
}

impl Metered {
    pub(super) fn new(socket: TcpStream, flow: Flow) -> Self {
        Self { socket, flow: Some(flow) }
    }

    /// Prepares the socket for a WebSocket.
    pub(super) fn upgrade(&mut self) {
        self.flow = None;
        #[cfg(target_os = "linux")]
        super::prompt::tune(&self.socket);
    }
}

impl AsyncRead for Metered {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_read(context, into)
    }
}

impl AsyncWrite for Metered {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        #[cfg(target_os = "linux")]
        if self.flow.is_none() {
            return super::prompt::poll_write(&self.socket, context, parts);
        }
        let result = Pin::new(&mut self.socket).poll_write_vectored(context, parts);
        result.map_ok(|written| self.flow.as_ref().map_or(written, |flow| flow.count(written)))
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(context)
    }
}
