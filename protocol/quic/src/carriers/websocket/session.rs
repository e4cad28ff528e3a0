//! The handles of a QMux connection and of its streams. They share one [`Mux`] with the driver.

use std::future::poll_fn;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::task::Poll;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use rove_protocol::registry::ErrorCode;
use rove_protocol::transport::TransportError;
use tokio::sync::Notify;

use super::halves::{Waiting, Window};
use super::mux::{Mux, Stream};
use crate::errors::stream_has_ended;

#[derive(Debug)]
pub(super) struct Shared {
    pub(super) mux: Mutex<Mux>,
    /// Wakes the tasks that wait for [`Mux::has_news`].
    news: Notify,
    began: Instant,
    rtt: OnceLock<Duration>,
}

impl Shared {
    pub(super) fn new(mux: Mux) -> Arc<Self> {
        Arc::new(Self { mux: Mutex::new(mux), news: Notify::new(), began: Instant::now(), rtt: OnceLock::new() })
    }

    /// Takes a record of the peer. The first one of a client answers the upgrade.
    pub(super) fn receive(&self, record: &[u8]) {
        self.rtt.get_or_init(|| self.began.elapsed());
        self.change(|mux| mux.receive(record));
    }

    /// Changes the connection, and wakes the tasks that may wait for the change.
    pub(super) fn change(&self, change: impl FnOnce(&mut Mux)) {
        let mux = &mut *self.mux.lock();
        change(mux);
        mux.sender.wake();
        if std::mem::take(&mut mux.has_news) {
            self.news.notify_waiters();
        }
    }

    /// Waits until `find` returns a value, or the connection has ended.
    async fn wait<T>(&self, find: fn(&mut Mux) -> Option<T>) -> Result<T, TransportError> {
        loop {
            let news = self.news.notified();
            let found = {
                let mux = &mut *self.mux.lock();
                mux.end.clone().map(Err).or_else(|| find(mux).map(Ok))
            };
            match found {
                Some(found) => return found,
                None => news.await,
            }
        }
    }

    pub(super) async fn closed(&self) -> TransportError {
        let Err(error) = self.wait(|_| None::<std::convert::Infallible>).await;
        error
    }
}

/// A connection. It closes when the application has dropped it and all its streams.
#[derive(Debug)]
pub(crate) struct Session {
    pub(super) shared: Arc<Shared>,
    pub(crate) remote: SocketAddr,
    /// The duration of the upgrade, which only a client knows.
    pub(super) upgrade: Option<Duration>,
}

impl Session {
    /// Returns the round trip. For a server that has no record yet, it is the time of its wait.
    pub(crate) fn rtt(&self) -> Duration {
        self.upgrade.or(self.shared.rtt.get().copied()).unwrap_or_else(|| self.shared.began.elapsed())
    }

    pub(crate) async fn open(self: &Arc<Self>) -> Result<(SendStream, RecvStream), TransportError> {
        self.shared.wait(Mux::open).await.map(|id| self.streams(id))
    }

    pub(crate) async fn accept(self: &Arc<Self>) -> Result<(SendStream, RecvStream), TransportError> {
        self.shared.wait(Mux::accept).await.map(|id| self.streams(id))
    }

    fn streams(self: &Arc<Self>, id: u64) -> (SendStream, RecvStream) {
        let half = || Half { session: self.clone(), id };
        (SendStream(half()), RecvStream(half()))
    }

    pub(crate) fn send_datagram(&self, datagram: Bytes) {
        self.shared.change(|mux| mux.send_datagram(datagram));
    }

    pub(crate) async fn read_datagram(&self) -> Result<Bytes, TransportError> {
        self.shared.wait(|mux| mux.unread_datagrams.pop()).await
    }

    pub(crate) fn max_datagram(&self) -> usize {
        self.shared.mux.lock().max_datagram()
    }

    pub(crate) fn set_receive_window(&self, bytes: u32) {
        self.shared.change(|mux| mux.window.size = bytes.into());
    }

    pub(crate) fn close(&self, code: ErrorCode, reason: &str) {
        self.shared.change(|mux| mux.close(code, reason));
    }

    pub(crate) async fn closed(&self) -> TransportError {
        self.shared.closed().await
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.shared.mux.lock().end.is_some()
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.close(ErrorCode::None, "");
    }
}

/// One direction of a stream. The [`Mux`] keeps the stream while one of its halves exists.
#[derive(Debug)]
struct Half {
    session: Arc<Session>,
    id: u64,
}

impl Half {
    fn change(&self, change: impl FnOnce(&mut Stream, &mut Window)) {
        self.session.shared.change(|mux| {
            if let Some(stream) = mux.streams.get_mut(&self.id) {
                change(stream, &mut mux.window);
            }
        });
    }

    /// Waits until `attempt` has a result, or the connection has ended. The second argument of
    /// `attempt` is the window of the connection. Cancel safe.
    fn wait<T>(
        &self,
        waiting: fn(&mut Stream) -> &mut Waiting,
        mut attempt: impl FnMut(&mut Stream, &mut Window) -> Option<Result<T, TransportError>>,
    ) -> impl Future<Output = Result<T, TransportError>> {
        poll_fn(move |context| {
            let mux = &mut *self.session.shared.mux.lock();
            let Some(stream) = mux.streams.get_mut(&self.id) else { return Poll::Ready(Err(stream_has_ended())) };
            let Some(result) = attempt(stream, &mut mux.window).or_else(|| mux.end.clone().map(Err)) else {
                return waiting(stream).wait(context);
            };
            mux.sender.wake();
            Poll::Ready(result)
        })
    }
}

impl Drop for Half {
    fn drop(&mut self) {
        self.change(|stream, _| stream.handles -= 1);
    }
}

#[derive(Debug)]
pub(crate) struct SendStream(Half);

impl SendStream {
    pub(crate) async fn write_chunks(&mut self, chunks: &mut [Bytes]) -> Result<usize, TransportError> {
        if let Some(end) = self.0.session.shared.mux.lock().end.clone() {
            return Err(end);
        }
        self.0.wait(|stream| &mut stream.outgoing.writer, |stream, _| stream.outgoing.write(chunks)).await
    }

    pub(crate) fn finish(&mut self) {
        self.0.change(|stream, _| stream.outgoing.finish());
    }

    pub(crate) fn reset(&mut self, code: ErrorCode) {
        self.0.change(|stream, _| stream.outgoing.reset(code));
    }

    pub(crate) fn set_priority(&mut self, priority: i32) {
        self.0.change(|stream, _| stream.outgoing.priority = priority);
    }

    pub(crate) async fn stopped(&mut self) -> TransportError {
        let stopped = self.0.wait(|stream| &mut stream.outgoing.writer, |stream, _| stream.outgoing.stopped().map(Ok));
        stopped.await.map_or_else(|error| error, TransportError::Stopped)
    }
}

impl Drop for SendStream {
    fn drop(&mut self) {
        self.finish();
    }
}

#[derive(Debug)]
pub(crate) struct RecvStream(Half);

impl RecvStream {
    /// Data that arrived before the end of the connection can still be read, as in QUIC.
    pub(crate) async fn read(&mut self) -> Result<Option<Bytes>, TransportError> {
        self.0.wait(|stream| &mut stream.incoming.reader, |stream, window| stream.incoming.read(window)).await
    }

    pub(crate) fn stop(&mut self, code: ErrorCode) {
        self.0.change(|stream, window| stream.incoming.stop(code, window));
    }
}

impl Drop for RecvStream {
    fn drop(&mut self) {
        self.stop(ErrorCode::None);
    }
}
