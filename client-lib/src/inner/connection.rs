//! The tasks of a connection: one for the connection itself, and one for each of its streams.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use rove_client_core::client::{ConnectionId, Early as EarlyStart, Event, StreamId};
use rove_client_core::types::Carrier;
use rove_protocol::registry::ErrorCode;
use rove_protocol::transport::{Connection as _, RecvStream as _, SendStream as _, TransportError};
use rove_quic::{Connection, RecvStream, SendStream};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use super::Inner;
use super::portions::Portion;
use crate::net::{Dialled, Early, EarlyData, Step};
use crate::{ConnectionFailure, Error, Outage};

/// Limit of streams that wait to be opened: more than a session has.
const MAX_OPENING: usize = 256;
/// Capacity of a stream's queue. The core sends at most some bytes and the end of the stream before
/// the next [`Event::Sent`].
const MAX_OUTGOING: usize = 4;

pub(crate) struct ConnectionHandle {
    /// `None` until the connection is made.
    pub(crate) connection: Option<Connection>,
    opening: mpsc::Sender<Opening>,
    stop: CancellationToken,
}

pub(crate) struct StreamHandle {
    pub(crate) connection: ConnectionId,
    pub(crate) outgoing: mpsc::Sender<Outgoing>,
    pub(crate) listen: watch::Sender<bool>,
}

pub(crate) enum Outgoing {
    Bytes(Bytes),
    Finish,
    Reset,
}

struct Opening {
    stream: StreamId,
    priority: i32,
    outgoing: mpsc::Receiver<Outgoing>,
    listen: watch::Receiver<bool>,
}

impl ConnectionHandle {
    pub(crate) fn connect(inner: &Arc<Inner>, id: ConnectionId, node: String, carrier: Carrier, resume: bool) -> Self {
        let (opening, openings) = mpsc::channel(MAX_OPENING);
        let stop = CancellationToken::new();
        let task = run(inner.clone(), id, node, carrier, resume, openings);
        let stopped = stop.clone();
        inner.spawn(async move {
            tokio::select! {
                () = task => {}
                () = stopped.cancelled() => {}
            }
        });
        Self { connection: None, opening, stop }
    }

    /// Closes the connection, or cancels the attempt.
    pub(crate) fn close(self, code: ErrorCode) {
        if let Some(connection) = self.connection {
            connection.close(code, "");
        }
        self.stop.cancel();
    }

    /// Opens a stream. Streams are opened in the order of these calls.
    pub(crate) fn open(&self, connection: ConnectionId, stream: StreamId, priority: i32) -> StreamHandle {
        let (outgoing, receiver) = mpsc::channel(MAX_OUTGOING);
        let (listen, listening) = watch::channel(true);
        // This fails only if the connection has ended, which its task reports.
        let _ = self.opening.try_send(Opening { stream, priority, outgoing: receiver, listen: listening });
        StreamHandle { connection, outgoing, listen }
    }
}

/// Reports the end of a connection whose peer has proved to be the server.
fn lost(inner: &Arc<Inner>, connection: ConnectionId, error: &Error) {
    let by_peer = matches!(error, Error::Transport(ConnectionFailure::Ended(TransportError::Closed { .. })));
    inner.lost(connection, Event::ConnectionLost { connection, code: error.code(), by_peer });
}

/// Reports an attempt that has ended before that proof.
fn failed(inner: &Arc<Inner>, connection: ConnectionId, node: &str, error: &Error) {
    if is_refusal(error) {
        return lost(inner, connection, error);
    }
    let outage = error.outage().unwrap_or_else(|| match error {
        Error::Transport(ConnectionFailure::Ended(TransportError::Closed { .. })) => {
            Outage::foreign_answer("it has ended the handshake")
        }
        Error::Transport(ConnectionFailure::Ended(TransportError::Lost(why))) => Outage::no_answer(node, why),
        error => Outage::no_answer(node, &error.to_string()),
    });
    inner.handle(Event::Outage { connection, outage });
    inner.lost(connection, Event::ConnectionLost { connection, code: ErrorCode::Unavailable, by_peer: false });
}

/// Returns whether a close only tells the client to try again later. Any host on the path can close
/// a handshake of QUIC, so no other code counts there.
fn is_refusal(error: &Error) -> bool {
    let later =
        [ErrorCode::None, ErrorCode::Unavailable, ErrorCode::GoingAway, ErrorCode::Busy, ErrorCode::RateLimited];
    matches!(error, Error::Transport(ConnectionFailure::Ended(TransportError::Closed { code, .. })) if later.contains(code))
}

/// Returns false for a connection with early data whose handshake never completed. TLS exports keys
/// only after the server has proved a key that the client has verified.
fn is_authenticated(connection: &Connection) -> bool {
    connection.quinn().is_none_or(|quic| quic.export_keying_material(&mut [0], b"EXPERIMENTAL rove", b"").is_ok())
}

async fn dial(
    inner: &Arc<Inner>,
    id: ConnectionId,
    node: &str,
    carrier: Carrier,
    resume: bool,
) -> Result<Dialled, Error> {
    let report = |step| {
        inner.handle(match step {
            Step::Reached => Event::Reached { connection: id },
            Step::Failed(outage) => Event::Outage { connection: id, outage },
        });
    };
    match carrier {
        Carrier::Quic => Box::pin(inner.network.connect(&inner.server, node, resume, &report)).await,
        Carrier::WebSocket => {
            let (connection, driver) = Box::pin(inner.network.websocket(&inner.server, node, &report)).await?;
            inner.spawn(driver);
            Ok(Dialled { connection, early: None })
        }
    }
}

async fn run(
    inner: Arc<Inner>,
    id: ConnectionId,
    node: String,
    carrier: Carrier,
    resume: bool,
    openings: mpsc::Receiver<Opening>,
) {
    let Dialled { connection, mut early } = match dial(&inner, id, &node, carrier, resume).await {
        Ok(dialled) => dialled,
        Err(error) => {
            tracing::debug!(%error, node, %carrier, "no connection");
            return failed(&inner, id, &node, &error);
        }
    };
    let start = early.as_ref().map(|early| EarlyStart { has_other_addresses: early.has_other_addresses });
    if !inner.connected(id, &connection, Event::Connected { connection: id, early: start }) {
        return connection.close(ErrorCode::None, "");
    }
    let is_verifying = AtomicBool::new(false);
    tokio::select! {
        error = connection.closed() => {
            if is_authenticated(&connection) {
                lost(&inner, id, &error.into());
            } else {
                let retry = early.as_ref().and_then(Early::retry_for_certificate);
                failed(&inner, id, &node, &retry.unwrap_or_else(|| error.into()));
            }
        }
        Err(error) = decided(&inner, id, &node, &mut early, &is_verifying) => {
            connection.close(ErrorCode::None, "");
            failed(&inner, id, &node, &error);
        }
        () = open_streams(&inner, &connection, openings, &is_verifying) => {}
        () = read_datagrams(&inner, id, &connection) => {}
    }
}

/// Reports whether the server accepted the early data. Fails if it is no longer trusted.
async fn decided(
    inner: &Arc<Inner>,
    id: ConnectionId,
    node: &str,
    early: &mut Option<Early>,
    is_verifying: &AtomicBool,
) -> Result<(), Error> {
    if let Some(early) = early {
        let decided = early.decided().await;
        // This waits only after a rejection.
        is_verifying.store(true, Ordering::Relaxed);
        early.verify(node).await?;
        is_verifying.store(false, Ordering::Relaxed);
        inner.network.decided(decided);
        inner.handle(Event::HandshakeDone { connection: id, early_accepted: decided == EarlyData::Accepted });
    }
    Ok(())
}

async fn read_datagrams(inner: &Arc<Inner>, id: ConnectionId, connection: &Connection) {
    let mut challenges = 0;
    while let Ok(bytes) = connection.read_datagram().await {
        // A server challenges each new address of a client. quinn has only a counter for this.
        let counted = connection.quinn().map_or(0, |quic| quic.stats().frame_rx.path_challenge);
        if std::mem::replace(&mut challenges, counted) < counted {
            inner.handle(Event::Rebound { connection: id });
        }
        inner.handle(Event::Datagram { connection: id, bytes });
    }
    // `connection.closed()` reports the reason.
    std::future::pending::<()>().await;
}

/// Opens streams one after the other, so that the control stream is the first.
async fn open_streams(
    inner: &Arc<Inner>,
    connection: &Connection,
    mut openings: mpsc::Receiver<Opening>,
    is_verifying: &AtomicBool,
) {
    while let Some(opening) = openings.recv().await {
        // The early data is rejected, but the core learns that only after the certificate check.
        if is_verifying.load(Ordering::Relaxed) {
            continue;
        }
        match connection.open().await {
            Ok((send, recv)) => inner.spawn(stream(inner.clone(), opening, send, recv)),
            // The core opens these streams again after the rejection.
            Err(TransportError::EarlyDataRejected) => {}
            Err(_) => break,
        }
    }
    std::future::pending::<()>().await;
}

async fn stream(inner: Arc<Inner>, opening: Opening, mut send: SendStream, mut recv: RecvStream) {
    let Opening { stream: id, priority, mut outgoing, mut listen } = opening;
    send.set_priority(priority);
    let write = async {
        while let Some(next) = outgoing.recv().await {
            let result = match next {
                Outgoing::Bytes(bytes) => send.write(bytes).await,
                Outgoing::Finish => return send.finish(),
                Outgoing::Reset => return send.reset(ErrorCode::None),
            };
            match result {
                Ok(()) => inner.handle(Event::Sent { stream: id }),
                Err(TransportError::Stopped(code)) => {
                    inner.handle(Event::StreamEnded { stream: id, code: Some(code) });
                }
                // `connection.closed()` reports the reason.
                Err(_) => {}
            }
        }
    };
    let read = async {
        let mut portion = Portion::default();
        while listen.wait_for(|on| *on).await.is_ok() {
            match recv.read().await {
                Ok(Some(bytes)) => {
                    let length = bytes.len();
                    inner.handle(Event::Received { stream: id, bytes });
                    portion.add(length, &inner.transactions).await;
                }
                Ok(None) => {
                    inner.handle(Event::StreamEnded { stream: id, code: None });
                    break;
                }
                Err(TransportError::Reset(code)) => {
                    inner.handle(Event::StreamEnded { stream: id, code: Some(code) });
                    break;
                }
                Err(_) => break,
            }
        }
        std::future::pending::<()>().await;
    };
    // Runs until the core ends the stream or closes the connection.
    tokio::select! {
        () = write => {}
        () = read => {}
    }
}
