//! One stream of notifications (server-sent events).

use std::time::{Duration, Instant};

use bytes::Bytes;
use http::{Request, header};
use rove_client_core::event_stream::{EventStream, ServerEvent};
use rove_client_core::http::{invalid_answer, parse};
use serde::Deserialize;

use crate::Error;
use crate::net::{Body, Http};

/// Time-out for the start of the answer. A node that lags starts its answer before it has caught
/// up.
const HEAD: Duration = Duration::from_secs(10);
/// Time-out for the next bytes. A server sends at least every 15 s, so it is gone after three
/// missed intervals.
const SILENCE: Duration = Duration::from_secs(45);

pub(super) struct Stream {
    http: Http,
    body: Body,
    events: EventStream,
    began: Instant,
}

#[derive(Deserialize)]
struct Discovery {
    nodes: Vec<Node>,
}

#[derive(Deserialize)]
struct Node {
    address: String,
}

async fn nodes(http: &mut Http) -> Result<Vec<String>, Error> {
    let mut body = http.ask(Request::builder(), "/v1/discovery", Bytes::new()).await?;
    let discovery: Discovery = parse(&http.read_all(&mut body).await?)?;
    Ok(discovery.nodes.into_iter().map(|node| node.address).collect())
}

impl Stream {
    /// Requests the notifications after `last_id`. Returns the stream and the addresses of the
    /// cluster's nodes, best first.
    pub(super) async fn open(
        mut http: Http,
        access: &str,
        last_id: Option<&str>,
    ) -> Result<(Self, Vec<String>), Error> {
        let mut request = Request::builder()
            .header(header::ACCEPT, "text/event-stream")
            .header(header::AUTHORIZATION, format!("Bearer {access}"));
        if let Some(id) = last_id {
            request = request.header("last-event-id", id);
        }
        let answered = tokio::time::timeout(HEAD, async {
            // The list is optional: without it, the client uses the nodes that it knows.
            let nodes = nodes(&mut http).await.unwrap_or_default();
            http.ask(request, "/v1/notifications", Bytes::new()).await.map(|body| (body, nodes))
        });
        let (body, nodes) = answered.await.map_err(|_| Error::Timeout("a request for notifications"))??;
        Ok((Self { http, body, events: EventStream::default(), began: now() }, nodes))
    }

    /// Waits for the next event. Returns `None` at the end of the stream. Cancel-safe.
    pub(super) async fn next(&mut self) -> Result<Option<ServerEvent>, Error> {
        loop {
            if let Some(event) = self.events.next_event().map_err(|_| invalid_answer("an oversized event"))? {
                return Ok(Some(event));
            }
            let received = tokio::time::timeout(SILENCE, self.http.read(&mut self.body)).await;
            let Some(bytes) = received.map_err(|_| Error::Timeout("notifications"))?? else { return Ok(None) };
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
