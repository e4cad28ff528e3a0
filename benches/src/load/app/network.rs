//! The QUIC connections and streams of an app. The app's own task polls all of them.

use std::collections::VecDeque;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use rove_client_core::client::{Action, ConnectionId, Event, StreamId};
use rove_protocol::registry::ErrorCode;
use rove_protocol::transport::{Connection as _, RecvStream as _, SendStream as _, TransportError};
use rove_quic::{Connection, RecvStream, SendStream};

use crate::load::session::Dialer;

/// An operation on a half of a stream. It returns the half with its result.
type Operation<Half, T> = Option<BoxFuture<'static, (Half, Result<T, TransportError>)>>;

pub(super) struct Network {
    dialer: Arc<Dialer>,
    links: Vec<Link>,
    /// In the order in which the core has opened them.
    streams: Vec<Stream>,
    stream_bytes: u64,
}

struct Link {
    id: ConnectionId,
    connection: Option<Connection>,
    next: BoxFuture<'static, News>,
}

enum News {
    Connected(Connection),
    Datagram(Connection, Bytes),
    /// With the code, if the server has closed the connection.
    Lost(Option<ErrorCode>),
}

struct Stream {
    id: StreamId,
    connection: ConnectionId,
    opening: Option<BoxFuture<'static, Result<(SendStream, RecvStream), TransportError>>>,
    send: Option<SendStream>,
    queued: Option<Bytes>,
    writing: Operation<SendStream, ()>,
    reading: Operation<RecvStream, Option<Bytes>>,
    is_listening: bool,
    end: Option<End>,
}

#[derive(Clone, Copy)]
enum End {
    Finish,
    Reset,
}

impl Network {
    pub(super) fn new(dialer: Arc<Dialer>) -> Self {
        Self { dialer, links: Vec::new(), streams: Vec::new(), stream_bytes: 0 }
    }

    pub(super) fn stream_bytes(&self) -> u64 {
        self.stream_bytes
    }

    /// Begins an action. Ignores those that are not for the network.
    pub(super) fn carry_out(&mut self, action: Action) {
        match action {
            // A device stays at its node, whichever place the core names: no node fails in a load.
            Action::Connect { connection: id, .. } => {
                let dialer = self.dialer.clone();
                let next = async move { dialer.connect().await.map_or(News::Lost(None), News::Connected) };
                self.links.push(Link { id, connection: None, next: next.boxed() });
            }
            Action::Disconnect { connection: id, code } => {
                if let Some(connection) = self.connection(id) {
                    connection.close(code, "");
                }
                self.links.retain(|link| link.id != id);
                self.streams.retain(|stream| stream.connection != id);
            }
            Action::Open { connection: id, stream, priority } => {
                if let Some(connection) = self.connection(id).cloned() {
                    self.streams.push(Stream::open(stream, id, connection, priority));
                }
            }
            Action::Transmit { stream, bytes } => {
                self.stream_bytes += bytes.len() as u64;
                self.change(stream, |stream| stream.queued = Some(bytes));
            }
            Action::Finish(stream) => self.change(stream, |stream| stream.end = Some(End::Finish)),
            Action::Reset(stream) => self.change(stream, |stream| stream.end = Some(End::Reset)),
            Action::Listen { stream, on } => self.change(stream, |stream| stream.is_listening = on),
            Action::SendDatagram { connection, bytes } => {
                if let Some(connection) = self.connection(connection) {
                    connection.send_datagram(bytes);
                }
            }
            _ => {}
        }
    }

    /// Advances all operations, and adds their results to `events`. If it adds none, the task is
    /// woken for the next one.
    pub(super) fn poll(&mut self, context: &mut Context<'_>, events: &mut VecDeque<Event>) {
        let Self { links, streams, stream_bytes, .. } = self;
        streams.retain_mut(|stream| stream.poll(context, events, stream_bytes));
        links.retain_mut(|link| {
            let is_alive = link.poll(context, events);
            if !is_alive {
                streams.retain(|stream| stream.connection != link.id);
            }
            is_alive
        });
    }

    fn connection(&self, id: ConnectionId) -> Option<&Connection> {
        self.links.iter().find(|link| link.id == id)?.connection.as_ref()
    }

    fn change(&mut self, id: StreamId, change: impl FnOnce(&mut Stream)) {
        if let Some(stream) = self.streams.iter_mut().find(|stream| stream.id == id) {
            change(stream);
        }
    }
}

impl Link {
    /// Returns whether the connection still exists.
    fn poll(&mut self, context: &mut Context<'_>, events: &mut VecDeque<Event>) -> bool {
        let Poll::Ready(news) = self.next.poll_unpin(context) else { return true };
        let connection = match news {
            News::Connected(connection) => {
                self.connection = Some(connection.clone());
                events.push_back(Event::Connected { connection: self.id, early: None });
                connection
            }
            News::Datagram(connection, bytes) => {
                events.push_back(Event::Datagram { connection: self.id, bytes });
                connection
            }
            News::Lost(closed) => {
                let code = closed.unwrap_or(ErrorCode::Unavailable);
                events.push_back(Event::ConnectionLost { connection: self.id, code, by_peer: closed.is_some() });
                return false;
            }
        };
        self.next = next_datagram(connection).boxed();
        true
    }
}

async fn next_datagram(connection: Connection) -> News {
    if let Ok(bytes) = connection.read_datagram().await {
        return News::Datagram(connection, bytes);
    }
    match connection.closed().await {
        TransportError::Closed { code, .. } => News::Lost(Some(code)),
        _ => News::Lost(None),
    }
}

impl Stream {
    fn open(id: StreamId, of: ConnectionId, connection: Connection, priority: i32) -> Self {
        let opening = async move {
            let (mut send, recv) = connection.open().await?;
            send.set_priority(priority);
            Ok((send, recv))
        };
        Self {
            id,
            connection: of,
            opening: Some(opening.boxed()),
            send: None,
            queued: None,
            writing: None,
            reading: None,
            is_listening: true,
            end: None,
        }
    }

    /// Returns whether the stream is still needed. Errors of the connection are left to its link.
    fn poll(&mut self, context: &mut Context<'_>, events: &mut VecDeque<Event>, received: &mut u64) -> bool {
        match take_ready(&mut self.opening, context) {
            Some(Ok((send, recv))) => (self.send, self.reading) = (Some(send), Some(read(recv))),
            Some(Err(_)) => return false,
            None => {}
        }
        let stream = self.id;
        if let Some(mut send) = self.send.take_if(|_| self.queued.is_some()) {
            let bytes = self.queued.take().unwrap_or_default();
            self.writing = Some(Box::pin(async move {
                let written = send.write(bytes).await;
                (send, written)
            }));
        }
        if let Some((send, written)) = take_ready(&mut self.writing, context) {
            self.send = Some(send);
            match written {
                Ok(()) => events.push_back(Event::Sent { stream }),
                Err(TransportError::Stopped(code)) => events.push_back(Event::StreamEnded { stream, code: Some(code) }),
                Err(_) => {}
            }
        }
        if let Some(end) = self.end {
            if self.queued.is_some() {
                return true;
            }
            let Some(send) = self.send.as_mut() else { return true };
            match end {
                End::Finish => send.finish(),
                End::Reset => send.reset(ErrorCode::None),
            }
            return false;
        }
        if self.is_listening
            && let Some((recv, result)) = take_ready(&mut self.reading, context)
        {
            match result {
                Ok(Some(bytes)) => {
                    *received += bytes.len() as u64;
                    self.reading = Some(read(recv));
                    events.push_back(Event::Received { stream, bytes });
                }
                Ok(None) => events.push_back(Event::StreamEnded { stream, code: None }),
                Err(TransportError::Reset(code)) => events.push_back(Event::StreamEnded { stream, code: Some(code) }),
                Err(_) => {}
            }
        }
        true
    }
}

fn read(mut recv: RecvStream) -> BoxFuture<'static, (RecvStream, Result<Option<Bytes>, TransportError>)> {
    Box::pin(async move {
        let result = recv.read().await;
        (recv, result)
    })
}

/// Polls the future, if there is one, and removes it when it is done.
fn take_ready<T>(future: &mut Option<BoxFuture<'static, T>>, context: &mut Context<'_>) -> Option<T> {
    let Poll::Ready(done) = future.as_mut()?.poll_unpin(context) else { return None };
    *future = None;
    Some(done)
}
