//! An HTTPS server on loopback that can misbehave.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use http::request::Parts;
use http::{Request, Response, header};
use http_body_util::combinators::BoxBody;
use http_body_util::{BodyExt as _, Collected, Full, Limited, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use parking_lot::Mutex;
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, watch};
use tokio::task::{JoinHandle, JoinSet};
use tokio_rustls::TlsAcceptor;

/// 16 MiB, far above the limits of all services and a batch of events.
const MAX_BODY: usize = 16 << 20;

type Body = BoxBody<Bytes, Infallible>;
type Answers = dyn Fn(&Parts, &[u8]) -> Response<String> + Send + Sync;

/// A fault for one request.
#[derive(Debug, Clone)]
pub enum Fault {
    /// Answers with this status, `Retry-After` and body.
    Status(u16, Option<String>, String),
    /// Never answers.
    Silence,
    /// Closes the connection without an answer.
    Hangup,
    /// Responds normally and closes the connection gracefully (GOAWAY).
    Goodbye,
    /// Answers 307 with this `Location`.
    Redirect(String),
    /// Answers 200 and a body without an end.
    EndlessBody,
}

/// The versions of HTTP that a server speaks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Http {
    Any,
    One,
    /// With one stream at a time, as APNs allows on a new connection.
    Two,
}

/// A running server. It ends when it is dropped.
pub struct Server {
    address: SocketAddr,
    certificate: String,
    shared: Arc<Shared>,
    accepting: JoinHandle<()>,
}

struct Shared {
    http: Http,
    faults: Mutex<VecDeque<Fault>>,
    /// The fault of all requests for which `faults` is empty.
    outage: Mutex<Option<Fault>>,
    held: watch::Sender<bool>,
    connections: AtomicUsize,
    requests: AtomicUsize,
    answers: Box<Answers>,
}

/// Signals from a request to its connection.
#[derive(Default)]
struct Ending {
    hangup: Notify,
    goodbye: Notify,
}

impl Server {
    /// Starts a server on a free port of 127.0.0.1, with its own certificate for that address and
    /// `localhost`.
    pub async fn start(
        http: Http,
        answers: impl Fn(&Parts, &[u8]) -> Response<String> + Send + Sync + 'static,
    ) -> Self {
        let names = ["localhost".to_owned(), "127.0.0.1".to_owned()];
        let made = rcgen::generate_simple_self_signed(names).expect("a certificate can be made");
        let key = PrivateKeyDer::Pkcs8(made.signing_key.serialize_der().into());
        let mut tls = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
            .with_safe_default_protocol_versions()
            .expect("ring speaks TLS")
            .with_no_client_auth()
            .with_single_cert(vec![made.cert.der().clone()], key)
            .expect("the key belongs to the certificate");
        tls.alpn_protocols = match http {
            Http::Any => vec![b"h2".to_vec(), b"http/1.1".to_vec()],
            Http::One => vec![b"http/1.1".to_vec()],
            Http::Two => vec![b"h2".to_vec()],
        };
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("there is a free port");
        let address = listener.local_addr().expect("a listener has an address");
        let shared = Arc::new(Shared {
            http,
            faults: Mutex::default(),
            outage: Mutex::default(),
            held: watch::Sender::new(false),
            connections: AtomicUsize::new(0),
            requests: AtomicUsize::new(0),
            answers: Box::new(answers),
        });
        let accepting = tokio::spawn(accept(listener, Arc::new(tls).into(), shared.clone()));
        Self { address, certificate: made.cert.pem(), shared, accepting }
    }

    /// Returns `https://127.0.0.1:PORT`.
    pub fn url(&self) -> String {
        format!("https://{}", self.address)
    }

    pub fn port(&self) -> u16 {
        self.address.port()
    }

    /// Returns the certificate to trust, in PEM.
    pub fn certificate(&self) -> &str {
        &self.certificate
    }

    /// Queues a fault. Each request takes one.
    pub fn next(&self, fault: Fault) {
        self.shared.faults.lock().push_back(fault);
    }

    /// Sets the fault of all further requests, until it is set again.
    pub fn always(&self, fault: Option<Fault>) {
        *self.shared.outage.lock() = fault;
    }

    /// Holds all requests that arrive, until [`Server::release`]. They are counted at once.
    pub fn hold(&self) {
        self.shared.held.send_replace(true);
    }

    /// Answers the held requests, and holds no more.
    pub fn release(&self) {
        self.shared.held.send_replace(false);
    }

    pub fn connections(&self) -> usize {
        self.shared.connections.load(Ordering::SeqCst)
    }

    /// Returns the number of requests so far, including those with a fault.
    pub fn requests(&self) -> usize {
        self.shared.requests.load(Ordering::SeqCst)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

async fn accept(listener: TcpListener, tls: TlsAcceptor, shared: Arc<Shared>) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            Ok((stream, _)) = listener.accept() => {
                connections.spawn(serve(stream, tls.clone(), shared.clone()));
            }
            Some(_) = connections.join_next() => {}
        }
    }
}

async fn serve(stream: TcpStream, tls: TlsAcceptor, shared: Arc<Shared>) {
    let Ok(stream) = tls.accept(stream).await else { return };
    shared.connections.fetch_add(1, Ordering::SeqCst);
    let mut builder = auto::Builder::new(TokioExecutor::new());
    if shared.http == Http::Two {
        builder.http2().max_concurrent_streams(1);
    }
    let ending = Arc::new(Ending::default());
    let service = service_fn({
        let ending = ending.clone();
        move |request| answer(request, shared.clone(), ending.clone())
    });
    let mut connection = std::pin::pin!(builder.serve_connection(TokioIo::new(stream), service));
    loop {
        tokio::select! {
            _ended = connection.as_mut() => return,
            () = ending.hangup.notified() => return,
            () = ending.goodbye.notified() => connection.as_mut().graceful_shutdown(),
        }
    }
}

async fn answer(
    request: Request<Incoming>,
    shared: Arc<Shared>,
    ending: Arc<Ending>,
) -> Result<Response<Body>, Infallible> {
    let (head, body) = request.into_parts();
    let body = Limited::new(body, MAX_BODY).collect().await.map(Collected::to_bytes).unwrap_or_default();
    shared.requests.fetch_add(1, Ordering::SeqCst);
    // The sender lives as long as `shared`.
    let _ = shared.held.subscribe().wait_for(|held| !held).await;
    let whole = |text: String| Full::new(Bytes::from(text)).boxed();
    let next = shared.faults.lock().pop_front();
    let fault = next.or_else(|| shared.outage.lock().clone());
    let mut response = Response::new(());
    let body = match fault {
        None => return Ok((shared.answers)(&head, &body).map(whole)),
        Some(Fault::Goodbye) => {
            let response = (shared.answers)(&head, &body).map(whole);
            ending.goodbye.notify_one();
            return Ok(response);
        }
        Some(Fault::Silence) => std::future::pending().await,
        Some(Fault::Hangup) => {
            ending.hangup.notify_one();
            std::future::pending().await
        }
        Some(Fault::Status(status, retry_after, body)) => {
            *response.status_mut() = status.try_into().expect("a valid status code");
            if let Some(value) = retry_after {
                response.headers_mut().insert(header::RETRY_AFTER, value.parse().expect("a valid header value"));
            }
            whole(body)
        }
        Some(Fault::Redirect(location)) => {
            *response.status_mut() = http::StatusCode::TEMPORARY_REDIRECT;
            response.headers_mut().insert(header::LOCATION, location.parse().expect("a valid header value"));
            whole(String::new())
        }
        Some(Fault::EndlessBody) => {
            let chunk = Frame::data(Bytes::from_static(&[b'x'; 4_096]));
            let chunks = futures::stream::repeat_with(move || {
                Ok(chunk.data_ref().map_or_else(|| Frame::data(Bytes::new()), |data| Frame::data(data.clone())))
            });
            StreamBody::new(chunks).boxed()
        }
    };
    Ok(response.map(|()| body))
}
