//! Carries out the requests of downloads.
//!
//! If a connection breaks or the network changes, a range request continues at the byte where the
//! last one ended.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf as _, Bytes};
use http::{Request, header};
use ring::digest::{SHA256, digest};
use rove_client_core::api::Api;
use rove_client_core::error::Outage;
use rove_client_core::files::AvatarId;
use rove_client_core::requests::download::{Next, Retries, body_start, silence_ms, slow_range};
use rove_client_core::requests::http::refused;
use rove_protocol::limits;
use rove_protocol::registry::ErrorCode;
use tokio::time::{sleep, timeout};

use super::{Inner, Native};
use crate::net::{Body, LINES, Line, Payload};
use crate::{ConnectionState, Error};

const TIMED_OUT: Error = Error::timeout("a download");

/// Receives the number of bytes that have arrived.
pub(super) type Progress<'a> = &'a mut (dyn FnMut(u64) + Send);

pub(super) enum Wanted {
    Range(Range<u64>),
    Avatar(AvatarId),
}

pub(super) fn is_avatar(id: AvatarId, jpeg: &[u8]) -> bool {
    digest(&SHA256, jpeg).as_ref().starts_with(&id.0)
}

fn is_paused(state: &ConnectionState) -> bool {
    *state == ConnectionState::Paused
}

/// Gets the ranges of one file.
#[derive(Default)]
pub(super) struct Fetcher {
    /// The bytes of the last request, and its time in milliseconds.
    last: (u64, u64),
    time_outs: u32,
    /// An answer with the whole file, from a proxy that drops `Range`. The next range reads on.
    open: Option<Box<Answer>>,
}

/// An answer whose body has bytes of the file.
struct Answer {
    line: Line,
    body: Body,
    is_whole: bool,
    /// The unused bytes of the last chunk, and their place in the file.
    chunk: Bytes,
    at: u64,
}

impl Fetcher {
    /// Gets bytes from the nodes, across failures and changes of network.
    pub(super) async fn fetch(
        &mut self,
        inner: &Arc<Inner>,
        path: &str,
        wanted: Wanted,
        progress: Progress<'_>,
    ) -> Result<Vec<u8>, Error> {
        let mut bytes = Vec::new();
        let mut retries = Retries::new(inner.now_ms());
        let mut clearest = TIMED_OUT;
        loop {
            let queued_ms = inner.now_ms();
            let is_slow = self.limit(inner).is_some();
            let permits = u32::try_from(if is_slow { LINES } else { 1 }).unwrap_or(1);
            let permit = inner.network.lines.downloads.acquire_many(permits).await;
            // The time behind other downloads does not count, unless they wait for a session too.
            if matches!(*inner.connection.borrow(), ConnectionState::Connected { .. }) {
                retries.extend(inner.now_ms() - queued_ms);
            }
            // A session means that the network works, and that the app has not paused the client.
            let left = Duration::from_millis(retries.left_ms(inner.now_ms()));
            let mut state = inner.connection.subscribe();
            let waited = tokio::select! {
                biased;
                _ = state.wait_for(is_paused) => None,
                waited = timeout(left, inner.wait_connected()) => Some(waited),
            };
            let Some(waited) = waited else {
                // A pause tells nothing about the server, however long it lasts.
                drop(permit);
                _ = state.wait_for(|state| !is_paused(state)).await;
                retries.advanced(inner.now_ms());
                continue;
            };
            waited.map_err(|_| TIMED_OUT.during(inner.client().outage()))??;
            if !is_slow && self.limit(inner).is_some() {
                continue;
            }
            let (nodes, token, link_delay) = {
                let core = inner.client();
                (core.nodes().home_first(), core.account().access_token.clone(), core.link_delay())
            };
            let silence = Duration::from_millis(silence_ms(link_delay, self.time_outs));
            let hang = retries.hang_ms(link_delay, nodes.len()).map(Duration::from_millis);
            let attempt = Attempt { inner, node: retries.node(&nodes), path, token: &token, silence, hang };
            let had = bytes.len();
            let dropped = inner.network.lines.dropped();
            let ended = dropped.run_until_cancelled(Box::pin(self.get(&attempt, &wanted, &mut bytes, progress))).await;
            drop(permit);
            if bytes.len() > had {
                retries.advanced(inner.now_ms());
                clearest = TIMED_OUT;
            }
            let error = match ended {
                Some(Ok(true)) => return Ok(bytes),
                None if inner.stop.is_cancelled() => return Err(Error::Closed(ErrorCode::None)),
                None | Some(Ok(false)) => continue,
                Some(Err(error)) => error,
            };
            self.time_outs += u32::from(matches!(error, Error::Timeout(_)));
            clearest = error.clone().or_clearer(clearest);
            match retries.failed(&error, inner.now_ms()) {
                Next::Renew => _ = Api(Native(inner.clone())).renew(token).await?,
                Next::Pause(ms) => _ = dropped.run_until_cancelled(sleep(Duration::from_millis(ms))).await,
                Next::GiveUp => return Err(if matches!(error, Error::Server { .. }) { error } else { clearest }),
            }
        }
    }

    fn limit(&self, inner: &Inner) -> Option<u64> {
        slow_range(inner.client_now().link_delay(), self.last.0, self.last.1)
    }

    /// Appends the bytes of one request to `bytes`. Returns whether they are complete.
    async fn get(
        &mut self,
        attempt: &Attempt<'_>,
        wanted: &Wanted,
        bytes: &mut Vec<u8>,
        progress: Progress<'_>,
    ) -> Result<bool, Error> {
        let range = match wanted {
            Wanted::Range(range) => range,
            Wanted::Avatar(id) => {
                *bytes = attempt.avatar(*id).await?;
                return Ok(true);
            }
        };
        let start = range.start + bytes.len() as u64;
        let began_ms = attempt.inner.now_ms();
        let limit = self.limit(attempt.inner);
        let end = range.end.min(start.saturating_add(limit.unwrap_or(u64::MAX)));
        if start == end {
            return Ok(true);
        }
        self.last = (0, 0);
        let mut answer = match self.open.take().filter(|open| open.at <= start) {
            Some(open) => open,
            None => attempt.send(Some(start..end)).await?,
        };
        while answer.at < end {
            if answer.chunk.is_empty() {
                answer.chunk =
                    attempt.read(&mut answer).await?.ok_or_else(|| Outage::foreign_answer("it ends too early"))?;
            }
            let within =
                |to: u64| usize::try_from(to.saturating_sub(answer.at)).unwrap_or(usize::MAX).min(answer.chunk.len());
            let skipped = within(start);
            let used = within(end);
            bytes.extend_from_slice(&answer.chunk[skipped..used]);
            answer.chunk.advance(used);
            answer.at += used as u64;
            progress(bytes.len() as u64);
        }
        // A range on a good link says nothing about a slow one that follows.
        (self.last, self.time_outs) = ((limit.map_or(0, |_| end - start), attempt.inner.now_ms() - began_ms), 0);
        if answer.is_whole {
            self.open = Some(answer);
        } else if matches!(attempt.read(&mut answer).await, Ok(None)) {
            attempt.inner.network.lines.keep(answer.line);
        }
        Ok(end == range.end)
    }
}

/// One request to one node.
struct Attempt<'a> {
    inner: &'a Inner,
    node: &'a str,
    path: &'a str,
    token: &'a str,
    silence: Duration,
    /// The wait for the connection and the head of the answer, if another node should follow early.
    hang: Option<Duration>,
}

impl Attempt<'_> {
    async fn send(&self, range: Option<Range<u64>>) -> Result<Box<Answer>, Error> {
        timeout(self.hang.unwrap_or(Duration::MAX), Box::pin(self.exchange(range)))
            .await
            .map_err(|_| self.timed_out())?
    }

    async fn exchange(&self, range: Option<Range<u64>>) -> Result<Box<Answer>, Error> {
        let mut request = Request::builder().header(header::AUTHORIZATION, format!("Bearer {}", self.token));
        if let Some(range) = &range {
            request = request.header(header::RANGE, format!("bytes={}-{}", range.start, range.end - 1));
        }
        let mut line = self.inner.network.line(&self.inner.server, self.node).await?;
        let (head, mut body) =
            self.in_time(line.http.send(request, self.path, Payload::from(Bytes::new()))).await?.into_parts();
        let field = |name: &str| head.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
        let status = head.status.as_u16();
        let at = match range {
            Some(range) => body_start(self.path, range.start, status, field("content-range"), field("etag")),
            None => (status == 200).then_some(0),
        };
        match at {
            Some(at) => Ok(Box::new(Answer { line, body, is_whole: status == 200, chunk: Bytes::new(), at })),
            None => Err(refused(status, &self.in_time(line.http.read_all(&mut body)).await.unwrap_or_default())),
        }
    }

    async fn avatar(&self, id: AvatarId) -> Result<Vec<u8>, Error> {
        let mut answer = self.send(None).await?;
        let mut jpeg = Vec::new();
        while jpeg.len() <= limits::AVATAR
            && let Some(chunk) = self.read(&mut answer).await?
        {
            jpeg.extend_from_slice(&chunk);
        }
        if !is_avatar(id, &jpeg) {
            return Err(refused(200, b""));
        }
        self.inner.network.lines.keep(answer.line);
        Ok(jpeg)
    }

    async fn read(&self, answer: &mut Answer) -> Result<Option<Bytes>, Error> {
        self.in_time(answer.line.http.read(&mut answer.body)).await
    }

    async fn in_time<T>(&self, work: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        timeout(self.silence, work).await.map_err(|_| self.timed_out())?
    }

    fn timed_out(&self) -> Error {
        TIMED_OUT.during(Some(&Outage::no_answer(self.node, "")))
    }
}
