//! A connection for the HTTP API: HTTP/3, or HTTP/1.1 over TCP where UDP does not work.
//!
//! The two kinds race only until one is connected. So a request is sent once, on the winner.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf as _, Bytes};
use futures::FutureExt as _;
use futures::future::{BoxFuture, Either, Fuse, select};
use http::{Request, Response, header};
use http_body_util::BodyExt as _;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use rove_client_core::error::Outage;
use rove_client_core::requests::http::{answer, refused};
use rove_client_core::types::Carrier;
use tokio::time::{Instant, timeout};

use super::causes::{is_refusal, lost, timed_out};
use super::race::{Attempt, HEAD_START, REACH_MS, Race};
use super::tcp::{Opened, Target, Tcp, Way};
use super::tunnel::MAX_HEADER;
use super::{Network, Payload, Quic, QuicConfig, resolve};
use crate::address::authority;
use crate::{Error, ServerAddress};

/// The round trip from which a handshake begins with the measured value. On a faster link, early
/// retransmissions cost little.
const SLOW: Duration = Duration::from_secs(1);
/// Timeout for the next bytes of an answer. A TLS record of 16 KiB takes 8 s at 16 kbit/s, and
/// other connections share the link.
const SILENCE: Duration = Duration::from_secs(30);
/// Pause before the next attempt if the server refuses connections: a restart takes about a second.
const REFUSED_PAUSE: Duration = Duration::from_millis(250);
/// Limit for the size of an answer that is read at once: a list of a few hundred devices.
const MAX_ANSWER: usize = 256 * 1024;

pub(crate) struct Http {
    requests: Requests,
    /// Does the I/O of the connection. It runs while a request or a body is awaited. The mutex
    /// is never locked: it only makes the type `Sync`.
    driver: Mutex<Fuse<BoxFuture<'static, ()>>>,
    /// The server's name and port, whichever node receives the requests.
    authority: String,
    /// The node, as `host:port`.
    pub(crate) at: String,
    way: Option<Way>,
    /// True if a web page has answered, and the next connection prefers another way to the server.
    pub(crate) has_detour: bool,
}

enum Requests {
    Quic { requests: h3::client::SendRequest<h3_quinn::OpenStreams, Bytes>, _closing: Closing },
    Tcp(http1::SendRequest<Payload>),
}

/// The body of an answer.
pub(crate) enum Body {
    Quic(Box<h3::client::RequestStream<h3_quinn::BidiStream<Bytes>, Bytes>>),
    Tcp(hyper::body::Incoming),
}

/// Closes an HTTP/3 connection on drop.
struct Closing(quinn::Connection);

impl Drop for Closing {
    fn drop(&mut self) {
        // H3_NO_ERROR.
        self.0.close(quinn::VarInt::from_u32(0x100), b"");
    }
}

impl Network {
    /// Connects to the first of `nodes` that answers. Each node has a head start over the next one,
    /// and the transport of `first` over the other one.
    pub(crate) async fn connect_http(
        &self,
        server: &ServerAddress,
        nodes: &[String],
        first: Carrier,
    ) -> Result<Http, Error> {
        let race = Race::new(&self.pace, None);
        let quic = nodes.iter().map(|at| self.connect_h3(server, at, &race).boxed()).collect();
        let tcp = nodes.iter().map(|at| Http::over_tcp(&self.tcp, server, Target::new(at), &race)).collect();
        let mut carriers = vec![race.first_of(quic).boxed(), race.first_of(tcp).boxed()];
        if first == Carrier::WebSocket {
            carriers.reverse();
        }
        race.staggered(HEAD_START, carriers).await.inspect_err(|error| race.lose(error))
    }

    async fn connect_h3(&self, server: &ServerAddress, at: &str, race: &Race<'_>) -> Result<Http, Error> {
        let addresses = race.within(REACH_MS, at, resolve(at).boxed()).await?;
        let began = Instant::now();
        let mut transport = (self.transport)();
        if self.pace.round_trip() >= SLOW {
            // The first retransmission follows after three times this value.
            transport.initial_rtt(self.pace.round_trip() / 2);
        }
        let config = QuicConfig { tls: &self.h3, transport: Arc::new(transport) };
        let quic = Quic { network: self, server, at, config: &config, race, confirms: true };
        let closing = loop {
            match quic.connect(addresses.clone(), None).await {
                // The server is stopping or full. It may accept connections again before the
                // timeout.
                Err(error) if is_refusal(&error) => {}
                connected => break Closing(connected?.0),
            }
            if began.elapsed() >= Duration::from_millis(REACH_MS) {
                return Err(timed_out(&Outage::no_answer(at, "it accepts no new connections at present")));
            }
            tokio::time::sleep(REFUSED_PAUSE).await;
        };
        let quic = h3_quinn::Connection::new(closing.0.clone());
        let mut builder = h3::client::builder();
        let build = async { builder.max_field_section_size(MAX_HEADER as u64).build(quic).await.map_err(lost) };
        let (mut driver, requests) = race.within(REACH_MS, at, build.boxed()).await?;
        let driver = async move { _ = std::future::poll_fn(|context| driver.poll_close(context)).await };
        Ok(Http::new(Requests::Quic { requests, _closing: closing }, driver.boxed(), server, at))
    }
}

/// Returns whether the body of an answer has this media type.
pub(crate) fn has_type(answer: &Response<Body>, media_type: &str) -> bool {
    let value = answer.headers().get(header::CONTENT_TYPE);
    value.is_some_and(|value| value.as_bytes().to_ascii_lowercase().starts_with(media_type.as_bytes()))
}

/// Runs the driver until `work` is complete. `work` fails by itself if the connection ends.
async fn drive<T>(driver: &mut Fuse<BoxFuture<'static, ()>>, work: impl Future<Output = T>) -> T {
    match select(std::pin::pin!(work), driver).await {
        Either::Left((done, _)) => done,
        Either::Right(((), work)) => work.await,
    }
}

impl Http {
    fn new(requests: Requests, driver: BoxFuture<'static, ()>, server: &ServerAddress, at: &str) -> Self {
        let driver = Mutex::new(driver.fuse());
        let authority = authority(&server.host, server.port);
        Self { requests, driver, authority, at: at.to_owned(), way: None, has_detour: false }
    }

    pub(super) fn over_tcp<'a>(
        tcp: &'a Tcp,
        server: &'a ServerAddress,
        target: Target<'a>,
        race: &'a Race<'a>,
    ) -> Attempt<'a, Self> {
        let at = target.at;
        Box::pin(async move {
            tcp.connect(&server.host, target, race, &|opened| Self::start(opened, server, at).boxed()).await
        })
    }

    async fn start(opened: Opened, server: &ServerAddress, at: &str) -> Result<Self, Error> {
        let handshake = http1::Builder::new().max_buf_size(MAX_HEADER).handshake(TokioIo::new(opened.stream));
        let (requests, driver) = handshake.await.map_err(lost)?;
        Ok(Self { way: opened.way, ..Self::new(Requests::Tcp(requests), driver.map(drop).boxed(), server, at) })
    }

    /// Connects to a web site at `addresses`, which the caller has checked. A proxy gets one of
    /// them, and not the name, which it might resolve to a private address.
    #[cfg(feature = "previews")]
    pub(crate) async fn to_site(
        site: &ServerAddress,
        addresses: Vec<std::net::SocketAddr>,
        proxy: Option<Arc<crate::proxy::Proxy>>,
    ) -> Result<Self, Error> {
        // Many proxies have no IPv6.
        let at = addresses.iter().min_by_key(|address| address.is_ipv6()).map(ToString::to_string).unwrap_or_default();
        let addresses = super::addresses::interleaved(addresses);
        let target = Target { addresses: std::future::ready(Ok(addresses)).boxed(), proxy, ..Target::new(&at) };
        let tcp = Tcp::new(&(&site.trust).into())?;
        let pace = super::Pace::default();
        Self::over_tcp(&tcp, site, target, &Race::new(&pace, None)).await
    }

    /// Returns the error for a request that the node has not answered in time.
    pub(crate) fn silence(&self, request: &'static str) -> Error {
        Error::timeout(request).during(Some(&Outage::no_answer(&self.at, "")))
    }

    /// Returns the body of an answer of the JSON API, if it reports success. `silence` replaces
    /// the timeout for each part of it.
    pub(crate) async fn json(
        &mut self,
        mut response: Response<Body>,
        silence: Option<Duration>,
    ) -> Result<Bytes, Error> {
        if !response.status().is_success() || has_type(&response, "text/html") {
            return Err(self.refusal(response).await);
        }
        answer(
            response.status().as_u16(),
            self.read_until_silent(response.body_mut(), silence.unwrap_or(SILENCE)).await?,
        )
    }

    /// Returns the error for an unexpected answer. A web page is not read: it may be long.
    pub(crate) async fn refusal(&mut self, mut response: Response<Body>) -> Error {
        let status = response.status().as_u16();
        if has_type(&response, "text/html") {
            return refused(status, b"");
        }
        refused(status, &self.read_all(response.body_mut()).await.unwrap_or_default())
    }

    /// Sends a request for `path`. Returns the answer, whatever its status is.
    pub(crate) async fn send(
        &mut self,
        request: http::request::Builder,
        path: &str,
        body: Payload,
    ) -> Result<Response<Body>, Error> {
        let has_host = request.headers_ref().is_some_and(|headers| headers.contains_key(header::HOST));
        let request = match self.requests {
            Requests::Quic { .. } => request.uri(format!("https://{}{path}", self.authority)),
            Requests::Tcp(_) if has_host => request.uri(path),
            Requests::Tcp(_) => request.uri(path).header(header::HOST, &self.authority),
        };
        let request = request.body(()).map_err(|error| Error::InvalidArgument(error.to_string()))?;
        let answer = drive(self.driver.get_mut(), self.requests.send(request, body)).await?;
        // A company's filter may have a trusted certificate, and still block the server.
        if let Some(way) = &self.way
            && (answer.status().is_redirection() || has_type(&answer, "text/html"))
        {
            way.works(false);
            self.has_detour = true;
        }
        Ok(answer)
    }

    /// Returns the next bytes of a body, or `None` at its end. Cancel-safe.
    pub(crate) async fn read(&mut self, body: &mut Body) -> Result<Option<Bytes>, Error> {
        drive(self.driver.get_mut(), body.read()).await
    }

    pub(crate) async fn read_all(&mut self, body: &mut Body) -> Result<Bytes, Error> {
        self.read_until_silent(body, SILENCE).await
    }

    async fn read_until_silent(&mut self, body: &mut Body, silence: Duration) -> Result<Bytes, Error> {
        let mut answer = Vec::new();
        while let Some(bytes) =
            timeout(silence, self.read(body)).await.map_err(|_| self.silence("reading an answer"))??
        {
            if answer.len() + bytes.len() > MAX_ANSWER {
                return Err(Outage::foreign_answer("it is too long").into());
            }
            answer.extend_from_slice(&bytes);
        }
        Ok(answer.into())
    }
}

impl Requests {
    async fn send(&mut self, request: Request<()>, body: Payload) -> Result<Response<Body>, Error> {
        match self {
            Self::Quic { requests, .. } => {
                let mut stream = requests.send_request(request).await.map_err(lost)?;
                // A server may answer without reading the whole request (RFC 9114, section 4.1).
                // Its answer counts, not a failure to send.
                if !body.bytes.is_empty() {
                    let _ = stream.send_data(body.bytes).await;
                }
                let _ = stream.finish().await;
                let response = stream.recv_response().await.map_err(lost)?;
                Ok(response.map(|()| Body::Quic(Box::new(stream))))
            }
            Self::Tcp(requests) => {
                requests.ready().await.map_err(lost)?;
                Ok(requests.send_request(request.map(|()| body)).await.map_err(lost)?.map(Body::Tcp))
            }
        }
    }
}

impl Body {
    async fn read(&mut self) -> Result<Option<Bytes>, Error> {
        match self {
            Self::Quic(stream) => {
                let chunk = stream.recv_data().await.map_err(lost)?;
                Ok(chunk.map(|mut chunk| chunk.copy_to_bytes(chunk.remaining())))
            }
            Self::Tcp(body) => {
                let frame = body.frame().await.transpose().map_err(lost)?;
                // Only trailers are not data, and they end the body.
                Ok(frame.and_then(|frame| frame.into_data().ok()))
            }
        }
    }
}
