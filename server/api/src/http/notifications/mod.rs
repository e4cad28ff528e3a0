//! `GET /v1/notifications`: streams the changes of an account's conversations as server-sent
//! events.
//!
//! [`Feed`] decides what to send. This module encodes it, and ends the stream when its token
//! expires, its device is revoked, its account is suspended or its node leaves. A stream does not
//! count as a request in progress, nor its TCP connection as one for requests ([`ConnectionSlot`]).
//! Both are limited by [`rove_server_services::config::NotificationLimits::streams`].
//!
//! A browser's `EventSource` reconnects after a stream that has ended, but never after a status
//! other than 200. So a node that cannot serve a stream now answers with 200, sends a delay for the
//! next attempt, and ends the response.

mod event;

use std::convert::Infallible;
use std::time::Duration;

use axum::body::Body;
use axum::extract::{Extension, State};
use axum::response::Response;
use bytes::Bytes;
use futures::{Stream, StreamExt as _};
use http::{HeaderMap, HeaderValue, Version, header};
use rand::Rng as _;
use rove_protocol::registry::ErrorCode;
use rove_server_services::cluster::{Wave, Why};
use tokio::sync::watch;
use tokio::time::Instant;

use super::api::Api;
use super::error::{ApiError, ErrorBody};
use super::extract::{Owner, authorise};
use super::slot::ConnectionSlot;
use crate::edge::{Cursors, Feed};

pub(super) use event::{ConversationNotice, NoticeAccount, Reason, StreamEnd};

pub(super) const PATH: &str = "/v1/notifications";
const LAST_EVENT_ID: &str = "last-event-id";
/// How long a stream may be silent. Proxies time out after 30 to 60 s.
const BEAT: Duration = Duration::from_secs(15);
/// How long streams may stay when the node leaves: half of the time that TCP and HTTP/3 give to
/// responses in progress.
const LEAVE: Duration = Duration::from_secs(5);

/// Streams the changes of the account's conversations, as server-sent events.
///
/// The stream begins with every conversation, or with those that changed since `Last-Event-ID`. It
/// ends when the access token expires. It has these events:
///
/// - `conversation`: the newest state of one conversation (`ConversationNotice`).
/// - `synced`: everything so far was sent. To continue from here, at any node, send the id of this
///   event as `Last-Event-ID`.
/// - `end`: the last event, with the reason (`StreamEnd`).
#[utoipa::path(get, path = "/v1/notifications", tag = "notifications", security(("bearer" = [])),
    params(("Last-Event-ID" = Option<String>, Header,
        description = "The id of the last `synced` event of an earlier stream")),
    responses((status = 200, content_type = "text/event-stream", body = ConversationNotice),
        (status = 401, body = ErrorBody), (status = 403, body = ErrorBody)))]
pub(super) async fn notifications(
    State(api): State<Api>,
    version: Version,
    headers: HeaderMap,
    slot: Option<Extension<ConnectionSlot>>,
) -> Result<Response, ApiError> {
    let Owner { actor, expires_ms, .. } = authorise(&api, &headers).await?;
    // The token of a bot does not expire. Its stream ends like others, to check the token again.
    let expires_ms = expires_ms.min(api.node().now_ms() + api.lifetimes().access_ms);
    let leaving = api.0.nodes.leaving();
    if leaving.is_draining() || leaving.why().is_some_and(Why::concerns_readers) {
        return Ok(later(Reason::GoingAway));
    }
    if !api.node().has_caught_up() {
        return Ok(later(Reason::Starting));
    }
    // An unknown id is ignored. The client gets every conversation, as it would after an error.
    let last = headers.get(LAST_EVENT_ID).and_then(|id| id.to_str().ok());
    let cursors = last.and_then(|id| Cursors::parse(id, actor.account, api.node().partitions()));
    let limits = api.notification_limits();
    let Ok(feed) = Feed::open(&api.0.hub, api.node(), actor, cursors, limits.previews, limits.streams) else {
        return Ok(later(Reason::Busy));
    };
    // The device may have been revoked before the feed existed, so check again.
    authorise(&api, &headers).await?;
    let stream = OpenStream {
        feed,
        wave: leaving.wave(),
        leave_at: None,
        expires: Instant::now() + Duration::from_millis(expires_ms.saturating_sub(api.node().now_ms())),
        beat: Instant::now() + BEAT,
        finished: false,
    };
    let events = stream.events();
    let mut response = match slot {
        Some(Extension(slot)) => answer(Body::from_stream(slot.stream(events))),
        None => answer(Body::from_stream(events)),
    };
    if version < Version::HTTP_2 {
        // The connection has given its slot to others.
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    Ok(response)
}

/// Asks the client to connect again later.
pub(super) fn later(reason: Reason) -> Response {
    answer(Body::from(event::end(reason, random())))
}

/// Replaces a server error, because a browser would never reconnect after it.
pub(super) fn retry_instead_of_error(response: Response) -> Response {
    if response.status().is_server_error() { later(Reason::Busy) } else { response }
}

fn answer(body: Body) -> Response {
    let mut response = Response::new(body);
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("text/event-stream"));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    // Otherwise nginx buffers the response.
    headers.insert("x-accel-buffering", HeaderValue::from_static("no"));
    response
}

fn random() -> u64 {
    rand::rng().next_u64()
}

struct OpenStream {
    feed: Feed,
    /// Notified when the node asks its clients to reconnect to another node.
    wave: watch::Receiver<Option<Wave>>,
    /// When this stream ends because the node leaves.
    leave_at: Option<Instant>,
    expires: Instant,
    beat: Instant,
    finished: bool,
}

impl OpenStream {
    fn events(self) -> impl Stream<Item = Result<Bytes, Infallible>> + Send + 'static {
        let beginning = futures::stream::iter([Ok(event::beginning(random()))]);
        beginning.chain(futures::stream::unfold(self, |mut stream| async move {
            let text = stream.next().await?;
            Some((Ok(text), stream))
        }))
    }

    /// Returns the next part of the stream, or `None` after its end.
    async fn next(&mut self) -> Option<Bytes> {
        if self.finished {
            return None;
        }
        let text = match self.next_text().await {
            Ok(text) => text,
            Err(reason) => {
                self.finished = true;
                event::end(reason, random())
            }
        };
        self.beat = Instant::now() + BEAT;
        Some(text)
    }

    /// Waits for the next part. Returns the reason if the stream must end.
    async fn next_text(&mut self) -> Result<Bytes, Reason> {
        loop {
            self.check_end()?;
            match self.feed.next().await {
                Ok(Some(item)) => return Ok(event::feed_item(item)),
                Ok(None) => {}
                Err(_) => return Err(Reason::Behind),
            }
            let until = self.leave_at.into_iter().fold(self.expires.min(self.beat), Instant::min);
            tokio::select! {
                () = self.feed.changed() => {}
                asked = self.wave.changed() => {
                    asked.map_err(|_| Reason::GoingAway)?;
                    let concerned = |wave: &&Wave| wave.why.concerns_readers();
                    let turn = self.wave.borrow_and_update().as_ref().filter(concerned).map(Wave::turn);
                    self.leave_at = turn.map(|turn| turn.at.min(Instant::now() + LEAVE));
                }
                () = tokio::time::sleep_until(until) => if until == self.beat {
                    return Ok(event::BEAT);
                },
            }
        }
    }

    fn check_end(&self) -> Result<(), Reason> {
        match self.feed.ended() {
            None => {}
            Some(ErrorCode::Revoked) => return Err(Reason::Revoked),
            Some(ErrorCode::Replaced) => return Err(Reason::TooManyStreams),
            Some(_) => return Err(Reason::Behind),
        }
        let now = Instant::now();
        if self.leave_at.is_some_and(|at| at <= now) {
            return Err(Reason::GoingAway);
        }
        if self.expires <= now { Err(Reason::TokenExpired) } else { Ok(()) }
    }
}
