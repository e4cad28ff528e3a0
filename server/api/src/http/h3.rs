//! Serves HTTP/3 on connections that the edge has accepted.

mod bounded;
mod frames;
#[cfg(test)]
mod tests;
mod webtransport;

use std::sync::Arc;
use std::time::Duration;

use ::h3::error::Code;
use ::h3::quic::RecvStream;
use ::h3::server::RequestStream;
use axum::Router;
use axum::body::Body;
use axum::extract::ConnectInfo;
use bytes::{Buf as _, Bytes};
use http::{Request, Response, StatusCode};
use http_body_util::BodyExt as _;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::edge::{Carried, ServeHttp};
use rove_server_node::limits::overtime;
use rove_server_node::limits::table::SLOWEST;
use tower::ServiceExt as _;

use self::bounded::Bounded;
use super::flow::while_sending;
use super::{FIELDS_READ, IDLE, LINGER, RECEIVE};

/// Limit of concurrent requests on one connection. A client that opens and resets streams frees
/// them at once, but its requests count until their work has stopped.
const REQUESTS: usize = 32;
/// Limit of requests without a valid head during a whole connection. h3 0.0.8 never forgets their
/// ids, which then take about 150 KiB.
const HEADLESS: usize = 8_192;
/// Time limit for the client to read the next part of a response. There is no limit for the whole
/// response, because a notification stream or a file is long.
const SEND: Duration = SLOWEST.within;
/// Number of empty reads in a row that mean the end of a body. See [`next_part`].
const PAUSES: usize = 3;

type Stream = RequestStream<bounded::BidiStream, Bytes>;
type Sending = RequestStream<h3_quinn::SendStream<Bytes>, Bytes>;
type Http = ::h3::server::Connection<Bounded, Bytes>;

/// How the task of a request has ended.
enum Outcome {
    /// No valid head has arrived.
    Headless,
    Ended,
    /// The request asks for a session over WebTransport.
    Session(Box<Stream>),
}

/// Serves HTTP/3 connections until their clients close them. After a shutdown, clients get GOAWAY,
/// and connections end when their requests are answered.
pub fn h3_server(router: Router) -> ServeHttp {
    Arc::new(move |connection, shutdown| Box::pin(serve_with_timeout(connection, router.clone(), shutdown, SEND)))
}

async fn serve_with_timeout(
    connection: quinn::Connection,
    router: Router,
    shutdown: CancellationToken,
    unread: Duration,
) -> Option<Carried> {
    let peer = connection.remote_address();
    serve(connection, router, shutdown, unread).await.unwrap_or_else(|error| {
        if !error.is_h3_no_error() {
            tracing::debug!(%peer, %error, "HTTP/3 connection ended");
        }
        None
    })
}

async fn serve(
    connection: quinn::Connection,
    router: Router,
    shutdown: CancellationToken,
    unread: Duration,
) -> Result<Option<Carried>, ::h3::error::ConnectionError> {
    // A client can withhold the credit for SETTINGS and GOAWAY. That must not delay a shutdown.
    let control = unread.min(crate::edge::HTTP_DRAIN);
    let Ok(started) = tokio::time::timeout(control, start(connection.clone())).await else { return Ok(None) };
    let mut h3 = started?;
    let room = Arc::new(Semaphore::new(REQUESTS));
    let mut requests = JoinSet::new();
    let mut headless = 0;
    while headless < HEADLESS {
        // Take a slot before accepting a request. Other requests wait in the transport.
        let permit = tokio::select! {
            () = shutdown.cancelled() => break,
            permit = room.clone().acquire_owned() => permit,
        };
        let idle = async {
            loop {
                // The end of a response may still wait in QUIC's buffer.
                while_sending(&connection, IDLE, std::future::pending::<()>()).await;
                // One permit is for the next request.
                if room.available_permits() + 1 == REQUESTS {
                    return;
                }
            }
        };
        let accepted = tokio::select! {
            () = shutdown.cancelled() => break,
            () = idle => break,
            accepted = h3.accept() => accepted?,
            Some(done) = requests.join_next() => {
                match done.unwrap_or(Outcome::Ended) {
                    Outcome::Session(connect) => {
                        return Ok(Some(webtransport::begin(connection, connect, (h3, requests))));
                    }
                    Outcome::Headless => headless += 1,
                    Outcome::Ended => {}
                }
                continue;
            }
        };
        let Some(resolver) = accepted else { break };
        let Ok(permit) = permit else { break };
        let router = router.clone();
        let connection = connection.clone();
        requests.spawn(async move {
            let _permit = permit;
            let head =
                overtime::within(RECEIVE, connection.remote_address().ip(), Box::pin(resolver.resolve_request()));
            let Some(Ok((request, stream))) = head.await else {
                return Outcome::Headless;
            };
            answer(request, stream, router, connection, unread).await.map_or(Outcome::Ended, Outcome::Session)
        });
    }
    if let Ok(sent) = tokio::time::timeout(control, h3.shutdown(0)).await {
        sent?;
        drain(&mut h3, &mut requests, &connection).await;
    }
    requests.shutdown().await;
    Ok(None)
}

/// Sends the server's SETTINGS.
async fn start(connection: quinn::Connection) -> Result<Http, ::h3::error::ConnectionError> {
    ::h3::server::builder()
        .max_field_section_size(u64::from(FIELDS_READ))
        .enable_extended_connect(true)
        .enable_datagram(true)
        .enable_webtransport(true)
        .max_webtransport_sessions(1)
        // h3 would send a frame of grease after the capsule that closes a session.
        .send_grease(false)
        .build(Bounded::new(h3_quinn::Connection::new(connection)))
        .await
}

/// Waits a limited time for the requests in progress, after GOAWAY.
async fn drain(h3: &mut Http, requests: &mut JoinSet<Outcome>, connection: &quinn::Connection) {
    let drained = async {
        loop {
            tokio::select! {
                done = requests.join_next() => if done.is_none() { break },
                // Drives the connection, and rejects requests that were sent before GOAWAY arrived.
                more = h3.accept() => match more {
                    Ok(Some(_)) => {}
                    _ => break,
                },
            }
        }
    };
    if tokio::time::timeout(crate::edge::HTTP_DRAIN, drained).await.is_ok() {
        // Closing now would discard data in flight.
        let _ = tokio::time::timeout(LINGER, connection.closed()).await;
    }
}

/// Answers one request. Returns its stream instead if it asks for a session over WebTransport.
/// Errors are the client's: it is gone, or it violated HTTP/3.
async fn answer(
    request: Request<()>,
    stream: Stream,
    router: Router,
    connection: quinn::Connection,
    unread: Duration,
) -> Option<Box<Stream>> {
    let is_connect = webtransport::is_requested(&request);
    if is_connect && request.uri().path() == rove_quic::SESSION_PATH {
        return Some(Box::new(stream));
    }
    let (mut sending, receiving) = stream.split();
    let receiving = Receiving(receiving);
    // The body of a CONNECT request has no end. The router refuses the request.
    let body = if is_connect { Body::empty() } else { receiving.into_body() };
    let response = respond(request.map(|()| body), router, &connection).await?;
    let sent = tokio::select! {
        sent = send(&mut sending, response, &connection, unread) => sent,
        _ = connection.closed() => None,
    };
    if sent.is_none() {
        // Otherwise the drop would end the stream as if the response were complete.
        sending.stop_stream(Code::H3_REQUEST_CANCELLED);
    }
    None
}

/// The half of a stream with the request. Its drop asks the client to send no more.
struct Receiving(RequestStream<bounded::RecvStream, Bytes>);

impl Receiving {
    fn into_body(self) -> Body {
        Body::from_stream(futures::stream::try_unfold(self, |mut receiving| async move {
            next_part(&mut receiving.0).await.map(|part| Some((part?, receiving)))
        }))
    }
}

impl Drop for Receiving {
    fn drop(&mut self) {
        self.0.stop_sending(Code::H3_NO_ERROR);
    }
}

/// Returns the next part of a request's body, or `None` at its end.
///
/// h3 0.0.8 reports an empty DATA frame as the end of the body. So the body has ended only if the
/// next reads return nothing either.
async fn next_part<S: RecvStream>(
    stream: &mut RequestStream<S, Bytes>,
) -> Result<Option<Bytes>, ::h3::error::StreamError> {
    for _ in 0..PAUSES {
        if let Some(mut part) = stream.recv_data().await? {
            return Ok(Some(part.copy_to_bytes(part.remaining())));
        }
    }
    Ok(None)
}

/// Passes the request to the router. Returns `None` and stops the work if the client disconnects.
async fn respond(mut request: Request<Body>, router: Router, connection: &quinn::Connection) -> Option<Response<Body>> {
    request.extensions_mut().insert(ConnectInfo(connection.remote_address()));
    tokio::select! {
        response = router.oneshot(request) => Some(response.unwrap_or_else(|never| match never {})),
        _ = connection.closed() => None,
    }
}

/// Sends a response. Returns `None` if its body fails, or if the client does not read a part of it
/// within `unread`, and little else.
async fn send(
    stream: &mut Sending,
    response: Response<Body>,
    connection: &quinn::Connection,
    unread: Duration,
) -> Option<()> {
    let (parts, mut body) = response.into_parts();
    let head = Response::from_parts(parts, ());
    let empty = head.status() == StatusCode::NO_CONTENT;
    while_sending(connection, unread, stream.send_response(head)).await?.ok()?;
    while let Some(frame) = body.frame().await {
        if let Ok(data) = frame.ok()?.into_data()
            && !data.is_empty()
            && !empty
        {
            while_sending(connection, unread, stream.send_data(data)).await?.ok()?;
        }
    }
    while_sending(connection, unread, stream.finish()).await?.ok()
}
