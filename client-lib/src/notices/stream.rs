//! One stream of notifications (server-sent events).

use std::time::{Duration, Instant};

use bytes::Bytes;
use http::{Request, Response, header};
use rove_client_core::connection::pins::decode;
use rove_client_core::requests::event_stream::{EventStream, ServerEvent};
use rove_client_core::requests::http::{invalid_answer, parse};
use rove_protocol::limits::KEY_PINS;
use rove_protocol::message::{KeyPin, Pins};
use serde::Deserialize;

use crate::Error;
use crate::net::{Body, Http, has_type};

/// Timeout for the start of the answer. A node that lags starts its answer before it has caught
/// up.
pub(super) const HEAD_MS: u64 = 10_000;
/// Timeout for the next bytes. A server sends at least every 15 s, so it is gone after three
/// missed intervals.
const SILENCE: Duration = Duration::from_secs(45);
const EVENT_STREAM: &str = "text/event-stream";

pub(super) struct Stream {
    http: Http,
    body: Body,
    events: EventStream,
    began: Instant,
}

/// The answer of `/v1/discovery`.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Discovery {
    nodes: Vec<Node>,
    pins: Vec<String>,
    spare_pin: Option<String>,
    retired_pins: Vec<String>,
}

impl Discovery {
    /// Returns the addresses of the cluster's nodes, best first.
    pub(super) fn nodes(&self) -> Vec<String> {
        self.nodes.iter().map(|node| node.address.clone()).collect()
    }

    pub(super) fn pins(&self) -> Option<Pins> {
        let list = |texts: &[String]| {
            texts.iter().filter_map(|text| decode(text)).take(KEY_PINS).map(|sha256| KeyPin { sha256 }).collect()
        };
        let (current, others) = self.pins.split_first()?;
        let spare = self.spare_pin.as_deref().and_then(decode);
        Some(Pins { current: decode(current)?, spare, others: list(others), retired: list(&self.retired_pins) })
    }
}

#[derive(Deserialize)]
struct Node {
    address: String,
}

async fn get(
    http: &mut Http,
    request: http::request::Builder,
    path: &str,
    limit: Duration,
) -> Result<Response<Body>, Error> {
    let answer = tokio::time::timeout(limit, http.send(request, path, Bytes::new().into())).await;
    answer.map_err(|_| http.silence("a request for notifications"))?
}

async fn discover(http: &mut Http, limit: Duration) -> Result<Discovery, Error> {
    let answer = get(http, Request::builder(), "/v1/discovery", limit).await?;
    parse(&http.json(answer, None).await?)
}

impl Stream {
    /// Requests the notifications after `last_id`. `limit` is the timeout
    /// for the start of each answer.
    pub(super) async fn open(
        mut http: Http,
        access: &str,
        last_id: Option<&str>,
        limit: Duration,
    ) -> Result<(Self, Discovery), Error> {
        let mut request = Request::builder()
            .header(header::ACCEPT, EVENT_STREAM)
            .header(header::AUTHORIZATION, format!("Bearer {access}"));
        if let Some(id) = last_id {
            request = request.header("last-event-id", id);
        }
        let discovery = match discover(&mut http, limit).await {
            // The list is optional: without it, the client uses the nodes that it knows.
            Err(Error::Server { .. }) => Discovery::default(),
            discovery => discovery?,
        };
        let answer = get(&mut http, request, "/v1/notifications", limit).await?;
        if !answer.status().is_success() || !has_type(&answer, EVENT_STREAM) {
            return Err(http.refusal(answer).await);
        }
        let body = answer.into_body();
        Ok((Self { http, body, events: EventStream::default(), began: now() }, discovery))
    }

    /// Waits for the next event. Returns `None` at the end of the stream. Cancel-safe.
    pub(super) async fn next(&mut self) -> Result<Option<ServerEvent>, Error> {
        loop {
            if let Some(event) = self.events.next_event().map_err(|_| invalid_answer("an oversized event"))? {
                return Ok(Some(event));
            }
            let received = tokio::time::timeout(SILENCE, self.http.read(&mut self.body)).await;
            let Some(bytes) = received.map_err(|_| Error::timeout("notifications"))?? else { return Ok(None) };
            self.events.push(&bytes).map_err(|_| invalid_answer("an oversized event"))?;
        }
    }

    /// Returns the reconnect delay that the server has requested, in milliseconds.
    pub(super) fn retry_ms(&self) -> Option<u64> {
        self.events.retry_ms()
    }

    pub(super) fn lived(&self) -> Duration {
        self.began.elapsed()
    }
}

#[allow(clippy::disallowed_methods, reason = "I/O code may read the clock")]
fn now() -> Instant {
    Instant::now()
}
