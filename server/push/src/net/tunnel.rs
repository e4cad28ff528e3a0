//! Opens tunnels through a proxy with CONNECT. Errors are texts that name the proxy.

use std::fmt;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::try_join;
use http::{HeaderMap, HeaderValue, Request, StatusCode, Uri, header};
use hyper::body::Body;
use hyper::client::conn::http1;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tower::Service as _;

use super::failure::{AnyError, cause};

/// Timeout of each step of a check: 4 s. The proxy is near, and a lost SYN is repeated twice.
const CHECK_TIME: Duration = Duration::from_secs(4);

pub(super) type Tcp = TokioIo<TcpStream>;

/// The proxy on the way to one host. Its text has no credentials.
#[derive(Debug, Clone)]
pub struct Hop {
    pub(super) address: Uri,
    authorization: Option<HeaderValue>,
    /// The setting or the variable that names the proxy.
    source: &'static str,
}

impl Hop {
    pub(super) const SETTING: &str = "proxy.url";

    pub(super) fn new(address: Uri, authorization: Option<HeaderValue>, source: &'static str) -> Self {
        Self { address, authorization, source }
    }

    pub(super) fn is_setting(&self) -> bool {
        self.source == Self::SETTING
    }

    /// Returns whether this module can talk to the proxy. A variable may name other kinds.
    pub(super) fn is_plain(&self) -> bool {
        self.address.scheme_str() == Some("http")
    }

    /// Describes an answer of the proxy to a request for `target`.
    pub fn refusal(&self, status: StatusCode, target: &str) -> String {
        let advice = match status.as_u16() {
            // Tinyproxy answers a wrong password with 401.
            401 | 407 if self.is_setting() => "; check the user in proxy.url, and the password in proxy.password_file",
            401 | 407 => "; check its user and its password",
            _ => "",
        };
        format!("{self} answers {status} for {target}{advice}")
    }

    /// Checks that the proxy opens a tunnel to the host of `target`. Sends nothing through it.
    pub async fn check(&self, target: &Uri) -> Result<(), String> {
        self.open(target).await.map(drop)
    }

    /// Describes a failed connection of reqwest, whose errors lack the status of a refused tunnel.
    pub async fn explain(&self, target: &Uri, error: String) -> String {
        let is_tunnel = self.is_plain() && target.scheme_str() == Some("https");
        let refusal = if is_tunnel { self.check(target).await.err() } else { None };
        refusal.unwrap_or_else(|| format!("{error}, through {self}"))
    }

    /// Sends a request for an `http://` URL through a tunnel, where only the server can answer.
    pub async fn status_of<B>(&self, mut request: Request<B>) -> Option<StatusCode>
    where
        B: Body<Data: Send, Error: Into<AnyError>> + Send + 'static,
    {
        let target = request.uri().clone();
        *request.uri_mut() = target.path_and_query()?.clone().into();
        request.headers_mut().insert(header::HOST, target.authority()?.as_str().parse().ok()?);
        let (mut sender, connection) = http1::handshake(self.open(&target).await.ok()?).await.ok()?;
        tokio::select! {
            response = timeout(CHECK_TIME, sender.send_request(request)) => Some(response.ok()?.ok()?.status()),
            Err(_) = connection => None,
        }
    }

    pub(super) async fn connect(&self) -> Result<Tcp, String> {
        let connecting = HttpConnector::new().call(self.address.clone());
        let connected = timeout(CHECK_TIME, connecting).await.map_err(|_| self.unreachable("no answer in time"))?;
        connected.map_err(|error| self.unreachable(cause(&error)))
    }

    pub(super) fn unreachable(&self, why: impl fmt::Display) -> String {
        format!("{self} cannot be reached: {why}")
    }

    async fn open(&self, target: &Uri) -> Result<Tcp, String> {
        self.tunnel(self.connect().await?, &authority(target), CHECK_TIME).await
    }

    /// Turns a connection to the proxy into one to `target`, which is `host:port`.
    pub(super) async fn tunnel(&self, stream: Tcp, target: &str, within: Duration) -> Result<Tcp, String> {
        let broken = |error: hyper::Error| format!("{self} opens no tunnel to {target}: {}", cause(&error));
        let request = Request::connect(target).header(header::HOST, target).header(header::USER_AGENT, "rove");
        let mut request = request.body(String::new()).map_err(|error| format!("{target}: {error}"))?;
        request.headers_mut().extend(self.authorization.clone().map(|value| (header::PROXY_AUTHORIZATION, value)));
        let (mut sender, connection) =
            http1::Builder::new().title_case_headers(true).handshake(stream).await.map_err(broken)?;
        let exchange = async {
            let response = sender.send_request(request).await.map_err(broken)?;
            if !response.status().is_success() {
                return Err(self.refusal(response.status(), target));
            }
            hyper::upgrade::on(response).await.map_err(broken)
        };
        let opened = timeout(within, try_join(exchange, connection.with_upgrades().map(|_| Ok(())))).await;
        let (upgraded, ()) = opened.map_err(|_| format!("{self} opens no tunnel to {target} in time"))??;
        // The client speaks first, so bytes after the head are not from the target.
        let parts = upgraded.downcast::<Tcp>().ok().filter(|parts| parts.read_buf.is_empty());
        parts.map(|parts| parts.io).ok_or_else(|| format!("{self} sends a page in place of a tunnel to {target}"))
    }
}

impl fmt::Display for Hop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the proxy {} ({})", authority(&self.address), self.source)
    }
}

pub(super) fn port_of(url: &Uri) -> u16 {
    url.port_u16().unwrap_or(if url.scheme_str() == Some("https") { 443 } else { 80 })
}

/// Returns `host:port`.
pub(super) fn authority(url: &Uri) -> String {
    format!("{}:{}", url.host().unwrap_or_default(), port_of(url))
}

/// Returns whether a response is marked as the error of a proxy (RFC 9209). A proxy that inspects
/// TLS sends these inside of the tunnel.
pub fn is_proxy_page(status: StatusCode, headers: &HeaderMap) -> bool {
    let has_error = |value: &HeaderValue| value.to_str().is_ok_and(|value| value.contains("error="));
    let is_marked = headers.contains_key("x-squid-error") || headers.get_all("proxy-status").iter().any(has_error);
    matches!(status.as_u16(), 407 | 511) || (is_marked && !status.is_success())
}
