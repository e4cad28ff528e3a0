//! A plain client for all three versions of HTTP, with streamed bodies. Each request has a
//! connection of its own.

use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::{Buf as _, Bytes};
use futures::stream::BoxStream;
use futures::{StreamExt as _, TryStreamExt as _};
use http::{HeaderMap, Method, Request, Version};
use hyper::body::{Body, Frame, Incoming};
use hyper::client::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use rove_quic::Trust;
use rove_tests::{Server, answered, within_timeout};
use serde_json::Value;
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio_rustls::TlsConnector;

pub(crate) const VERSIONS: [Version; 3] = [Version::HTTP_11, Version::HTTP_2, Version::HTTP_3];

/// The connection or the stream has failed.
pub(crate) type Broken = Box<dyn std::error::Error + Send + Sync>;
pub(crate) type Fields<'a> = &'a [(&'a str, &'a str)];

/// A node, a bearer token, and a version of HTTP.
#[derive(Clone)]
pub(crate) struct Http {
    tcp: SocketAddr,
    udp: SocketAddr,
    trust: Trust,
    token: String,
    version: Version,
}

/// A response whose body is not read yet. Its drop closes the connection.
pub(crate) struct Streamed {
    pub(crate) status: u16,
    fields: HeaderMap,
    pub(crate) body: BoxStream<'static, Result<Bytes, Broken>>,
    _tasks: JoinSet<()>,
}

pub(crate) struct Answer {
    pub(crate) status: u16,
    fields: HeaderMap,
    pub(crate) body: Bytes,
}

impl Http {
    /// Uses HTTP/2. An empty token is not sent.
    pub(crate) fn new(server: &Server, token: &str) -> Self {
        let trust = server.address().trust;
        Self { tcp: server.https, udp: server.quic, trust, token: token.to_owned(), version: Version::HTTP_2 }
    }

    pub(crate) fn over(&self, version: Version) -> Self {
        Self { version, ..self.clone() }
    }

    /// Repeats a request while the node is not reachable or answers with 503.
    pub(crate) async fn call(&self, method: Method, path: &str, fields: Fields<'_>, body: Bytes) -> Answer {
        answered(&format!("an answer to {method} {path}"), async || {
            let answer = self.try_call(method.clone(), path, fields, body.clone()).await;
            answer.inspect_err(|error| eprintln!("{method} {path}: {error}")).ok().filter(|answer| answer.status != 503)
        })
        .await
    }

    /// Sends a request once.
    pub(crate) async fn try_call(
        &self,
        method: Method,
        path: &str,
        fields: Fields<'_>,
        body: Bytes,
    ) -> Result<Answer, Broken> {
        let length = body.len().to_string();
        let fields = [fields, &[("content-length", &length)]].concat();
        let body = futures::stream::iter(Some(body).filter(|body| !body.is_empty())).boxed();
        within_timeout("a response", async { self.send(method, path, &fields, body).await?.whole().await }).await
    }

    /// Sends a request, and returns when the head of the response has arrived.
    pub(crate) async fn send(
        &self,
        method: Method,
        path: &str,
        fields: Fields<'_>,
        body: BoxStream<'static, Bytes>,
    ) -> Result<Streamed, Broken> {
        let mut request = match self.version {
            Version::HTTP_11 => Request::builder().uri(path).header("host", "localhost"),
            _ => Request::builder().uri(format!("https://localhost{path}")),
        };
        if !self.token.is_empty() {
            request = request.header("authorization", format!("Bearer {}", self.token));
        }
        let request = fields.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        let request = request.method(method).body(Parts(body))?;
        match self.version {
            Version::HTTP_3 => Box::pin(self.over_udp(request)).await,
            _ => Box::pin(self.over_tcp(request)).await,
        }
    }

    async fn over_tcp(&self, request: Request<Parts>) -> Result<Streamed, Broken> {
        let alpn: &[u8] = if self.version == Version::HTTP_2 { b"h2" } else { b"http/1.1" };
        let tls = TlsConnector::from(Arc::new(rove_quic::rustls_config(&self.trust, alpn)?));
        let tcp = TcpStream::connect(self.tcp).await?;
        tcp.set_nodelay(true)?;
        let stream = TokioIo::new(tls.connect("localhost".try_into()?, tcp).await?);
        let mut tasks = JoinSet::new();
        let response = if self.version == Version::HTTP_2 {
            let (mut sender, connection) = http2::handshake(TokioExecutor::new(), stream).await?;
            tasks.spawn(async { drop(connection.await) });
            sender.send_request(request).await?
        } else {
            let (mut sender, connection) = http1::handshake(stream).await?;
            tasks.spawn(async { drop(connection.await) });
            sender.send_request(request).await?
        };
        let (head, mut body) = response.into_parts();
        let frames = futures::stream::poll_fn(move |context| Incoming::poll_frame(Pin::new(&mut body), context));
        let body = frames.map_ok(|frame| frame.into_data().unwrap_or_default()).err_into().boxed();
        Ok(Streamed { status: head.status.as_u16(), fields: head.headers, body, _tasks: tasks })
    }

    async fn over_udp(&self, request: Request<Parts>) -> Result<Streamed, Broken> {
        let endpoint = quinn::Endpoint::client(([0; 4], 0).into())?;
        let connecting = endpoint.connect_with(rove_quic::client_tls(&self.trust, b"h3")?, self.udp, "localhost")?;
        let (mut driver, mut sender) = h3::client::new(h3_quinn::Connection::new(connecting.await?)).await?;
        let (head, Parts(mut parts)) = request.into_parts();
        let (mut sending, mut receiving) = sender.send_request(Request::from_parts(head, ())).await?.split();
        let mut tasks = JoinSet::new();
        tasks.spawn(async move {
            let _kept = (endpoint, sender);
            drop(std::future::poll_fn(|context| driver.poll_close(context)).await);
        });
        tasks.spawn(async move {
            // The server may answer without reading everything.
            while let Some(part) = parts.next().await {
                if sending.send_data(part).await.is_err() {
                    return;
                }
            }
            let _ = sending.finish().await;
        });
        let (head, ()) = receiving.recv_response().await?.into_parts();
        let body = futures::stream::try_unfold(receiving, |mut receiving| async move {
            let part = receiving.recv_data().await?.map(|mut part| part.copy_to_bytes(part.remaining()));
            Ok(part.map(|part| (part, receiving)))
        });
        Ok(Streamed { status: head.status.as_u16(), fields: head.headers, body: body.boxed(), _tasks: tasks })
    }
}

struct Parts(BoxStream<'static, Bytes>);

impl Body for Parts {
    type Data = Bytes;
    type Error = Broken;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Broken>>> {
        self.0.poll_next_unpin(context).map(|part| part.map(|part| Ok(Frame::data(part))))
    }
}

impl Streamed {
    pub(crate) async fn whole(mut self) -> Result<Answer, Broken> {
        let mut body = Vec::new();
        while let Some(part) = self.body.try_next().await? {
            body.extend_from_slice(&part);
        }
        Ok(Answer { status: self.status, fields: self.fields, body: body.into() })
    }
}

impl Answer {
    /// Returns a field, or an empty text.
    pub(crate) fn field(&self, name: &str) -> &str {
        self.fields.get(name).map_or("", |value| value.to_str().expect("a field is text"))
    }

    pub(crate) fn offset(&self) -> Option<usize> {
        self.field("upload-offset").parse().ok()
    }

    pub(crate) fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }

    /// Returns the status, and the name of the error code if there is one: `404 NotFound`.
    pub(crate) fn outcome(&self) -> String {
        format!("{} {}", self.status, self.json()["error"]["code"].as_str().unwrap_or("")).trim_end().to_owned()
    }
}
