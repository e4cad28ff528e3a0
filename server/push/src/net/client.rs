//! Sends HTTPS requests to push services.
//!
//! An HTTP/2 host has one shared connection, which is reopened when it closes. An HTTP/1.1 host
//! gets a connection for each request. Each host has its own pool, because a pool has no limit of
//! hosts, and users can name any number of them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, HeaderValue, Request, Response, Version, header};
use hyper::body::Incoming;
use parking_lot::Mutex;
use rustls::ClientConfig;
use tokio::time::{Instant, timeout};

use super::answer::Answer;
use super::https::{self, Https, Unanswered};
use super::{Connector, Failure, Reach, late};
use crate::endpoint::Endpoint;

/// Timeout for the response headers, including a new connection: 10 s. Push services respond
/// within 1 s.
const HEAD_TIME: Duration = Duration::from_secs(10);
/// Hosts in the pool: 256. There are about ten large push services; the others are self-hosted.
const HOSTS: usize = 256;
/// Idle time after which a connection is closed: 1 h. Apple asks providers to keep connections
/// open.
const IDLE: Duration = Duration::from_secs(3_600);
/// Interval of HTTP/2 pings: 60 s. They detect dead connections and keep NAT entries alive.
const PING: Duration = Duration::from_secs(60);
/// Maximum size of the response headers in HTTP/2: 16 KiB. Push services send less than 2 KiB. For
/// HTTP/1.1, hyper has a fixed limit of about 400 KiB.
const MAX_HEAD: u32 = 16 * 1_024;
/// HTTP/2 flow-control window of a stream: 16 KiB, twice the part of a body that is read. The
/// connection's window is four times that.
const WINDOW: u32 = 16 * 1_024;

/// Hosts by their origin, with the time of their last request.
type Hosts = BTreeMap<String, (Instant, Arc<Host>)>;

#[derive(Debug, Clone)]
pub(crate) struct Post {
    pub(crate) endpoint: Endpoint,
    /// All headers except `Host`, `Content-Length` and `Connection`.
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
}

/// An HTTPS client for the hosts of one push service.
pub(crate) struct Client {
    connector: Connector,
    /// Whether the hosts speak only HTTP/2, as those of APNs do.
    only_http2: bool,
    hosts: Mutex<Hosts>,
}

struct Host {
    http: Https,
    /// Whether the host has answered over HTTP/2, so that `http` probably has a connection.
    is_open: AtomicBool,
    /// Locked by a request that must be alone on its new connection.
    first: tokio::sync::Mutex<()>,
}

impl Client {
    pub(crate) fn new(tls: Arc<ClientConfig>, ca_key: &'static str, reach: Reach) -> Self {
        let only_http2 = tls.alpn_protocols == [b"h2"];
        Self { connector: Connector::new(tls, ca_key, reach), only_http2, hosts: Mutex::default() }
    }

    /// Closes all connections, each after its last request.
    pub(crate) fn close(&self) {
        self.hosts.lock().clear();
    }

    /// Makes the next request to a host open a new connection.
    pub(crate) fn reconnect(&self, endpoint: &Endpoint) {
        self.hosts.lock().remove(&endpoint.origin());
    }

    /// Sends a request and returns the response, with any status.
    pub(crate) async fn post(&self, post: &Post) -> Result<Answer, Failure> {
        let url = self.connector.url(&post.endpoint)?;
        let origin = post.endpoint.origin();
        let mut request = https::post(url, post.headers.clone(), post.body.clone());
        // HTTP/2 leaves `Connection` out.
        request.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
        let mut repeated = false;
        loop {
            let host = self.host(&origin);
            let was_open = host.is_open.load(Ordering::Relaxed);
            let result = timeout(HEAD_TIME, self.send(&host, &request)).await;
            if !matches!(result, Ok(Ok(_))) {
                // Later requests must not use a connection that failed. Those in flight continue.
                self.hosts.lock().retain(|_, (_, other)| !Arc::ptr_eq(other, &host));
            }
            match result {
                Ok(Ok(response)) => return Ok(Answer::read(response).await),
                // The host may have closed an old connection before it saw the request.
                Ok(Err(error)) if was_open && !repeated && error.is_broken => repeated = true,
                Ok(Err(error)) => return Err(error.failure),
                Err(_) => return Err(Failure::Later(late(request.uri(), "no answer in time"))),
            }
        }
    }

    async fn send(&self, host: &Host, request: &Request<Bytes>) -> Result<Response<Incoming>, Unanswered> {
        // APNs allows one stream on a new connection, until it has seen a valid token. If the pool
        // reconnects by itself, it repeats the streams that are refused.
        let is_new = || self.only_http2 && !host.is_open.load(Ordering::Relaxed);
        let _alone = if is_new() {
            let guard = host.first.lock().await;
            is_new().then_some(guard)
        } else {
            None
        };
        let response = host.http.send(request).await?;
        host.is_open.store(response.version() == Version::HTTP_2, Ordering::Relaxed);
        Ok(response)
    }

    fn host(&self, origin: &str) -> Arc<Host> {
        let mut hosts = self.hosts.lock();
        let host = match hosts.remove(origin) {
            Some((used, host)) if used.elapsed() < IDLE => host,
            _ => Arc::new(Host { http: self.build(), is_open: false.into(), first: tokio::sync::Mutex::default() }),
        };
        if hosts.len() >= HOSTS {
            let longest = hosts.iter().min_by_key(|(_, (used, _))| *used).map(|(origin, _)| origin.clone());
            longest.and_then(|origin| hosts.remove(&origin));
        }
        hosts.insert(origin.to_owned(), (Instant::now(), host.clone()));
        host
    }

    fn build(&self) -> Https {
        Https::new(&self.connector, |pool| {
            pool.pool_idle_timeout(IDLE)
                .pool_max_idle_per_host(1)
                .http2_max_header_list_size(MAX_HEAD)
                .http2_initial_stream_window_size(WINDOW)
                .http2_initial_connection_window_size(4 * WINDOW)
                .http2_keep_alive_interval(PING)
                .http2_keep_alive_while_idle(true)
                .http2_only(self.only_http2)
        })
    }
}

#[cfg(test)]
mod tests {
    use rove_push_fakes::Webhook;

    use super::*;
    use crate::net::{Http, Roots};

    #[tokio::test]
    async fn the_pool_keeps_a_limited_number_of_hosts() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), Webhook::start(rove_push_fakes::Http::Any).await.server.certificate()).unwrap();
        let client = Client::new(Roots::system().client(Some(file.path()), Http::Any).unwrap(), "", Reach::Anything);
        for number in 0..HOSTS + 10 {
            client.host(&format!("https://{number}.example"));
        }
        assert_eq!(client.hosts.lock().len(), HOSTS);
    }
}
