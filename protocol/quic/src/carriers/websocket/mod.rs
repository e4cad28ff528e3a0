//! QMux in an established [WebSocket](crate::websocket).

mod fair;
mod frame;
mod halves;
mod mux;
mod session;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod vectors;

use std::future::poll_fn;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{Sink, SinkExt as _, Stream, StreamExt as _};
use quinn::Side;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::{Error, Message};

use crate::config::CLOSE_LINGER;
pub(crate) use fair::Fair;
use frame::Fault;
use mux::Mux;
use session::Shared;
pub(crate) use session::{RecvStream, SendStream, Session};

/// Ends the connection when its driver is dropped.
struct Driven(Arc<Shared>);

impl Drop for Driven {
    fn drop(&mut self) {
        self.0.change(|mux| mux.lose(&"the socket was closed"));
    }
}

/// Returns a session, and the future that does its I/O.
pub(crate) fn start<S>(
    socket: WebSocketStream<S>,
    side: Side,
    remote: SocketAddr,
    upgrade: Option<Duration>,
) -> (Arc<Session>, BoxFuture<'static, ()>)
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let shared = Shared::new(Mux::new(side));
    let driven = Driven(shared.clone());
    let (sink, source) = socket.split();
    let driver = async move {
        let shared = &driven.0;
        let lingered = async {
            shared.closed().await;
            tokio::time::sleep(CLOSE_LINGER).await;
        };
        tokio::select! {
            _ = futures::future::join(receive(source, shared), send(sink, shared)) => {}
            () = lingered => {}
        }
    };
    (Arc::new(Session { shared, remote, upgrade }), Box::pin(driver))
}

/// Reads records until the socket ends. It continues after the end of the connection: closing a
/// socket with unread data resets it, and the peer could lose the close code.
async fn receive(mut source: impl Stream<Item = Result<Message, Error>> + Unpin, shared: &Shared) {
    loop {
        let idle = shared.mux.lock().idle_timeout();
        match tokio::time::timeout(idle, source.next()).await {
            Ok(Some(Ok(Message::Binary(record)))) => shared.receive(&record),
            Ok(Some(Ok(Message::Text(_)))) => shared.change(|mux| mux.abort(Fault::TEXT)),
            Ok(Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Frame(_)))) => {}
            Ok(Some(Ok(Message::Close(_))) | None) => return shared.change(|mux| mux.lose(&"the socket was closed")),
            Ok(Some(Err(Error::Capacity(_)))) => return shared.change(|mux| mux.abort(Fault::TOO_LARGE)),
            Ok(Some(Err(error))) => return shared.change(|mux| mux.lose(&error)),
            Err(_) => return shared.change(|mux| mux.lose(&"timed out")),
        }
    }
}

/// Writes records until the connection has ended. Each is built only when the socket has taken the
/// one before, so that an urgent frame waits for little.
async fn send(mut sink: impl Sink<Message, Error = Error> + Unpin, shared: &Shared) {
    let next_record = |context: &mut std::task::Context<'_>| {
        let mux = &mut *shared.mux.lock();
        match mux.next_record() {
            record if !record.is_empty() => Poll::Ready(Some(record)),
            _ if mux.end.is_some() => Poll::Ready(None),
            _ => mux.sender.wait(context),
        }
    };
    while let Some(record) = poll_fn(next_record).await {
        if let Err(error) = sink.send(Message::binary(record)).await {
            // The peer's close may still be unread. `receive` gets it, or fails too.
            tokio::time::sleep(CLOSE_LINGER).await;
            return shared.change(|mux| mux.lose(&error));
        }
    }
    // Ignored: the peer may be gone.
    let _ = sink.close().await;
}
