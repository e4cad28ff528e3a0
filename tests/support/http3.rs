//! A plain HTTP/3 client, for requests that the client library does not offer.

use bytes::{Buf, Bytes};
use h3::client::SendRequest;
use h3_quinn::OpenStreams;
use http::Method;
use quinn::Endpoint;
use rove_kit::server::METRICS_TOKEN;
use rove_quic::client_tls;
use serde_json::Value;
use tokio::task::JoinSet;

use crate::{Server, within_timeout};

/// Sends a POST request. Returns the status and the JSON of the response.
pub async fn post(server: &Server, path: &str, body: &Value) -> (u16, Value) {
    let (status, bytes) = send(server, Method::POST, path, body.to_string().into()).await;
    (status, serde_json::from_slice(&bytes).unwrap_or(Value::Null))
}

/// Sends a GET request. Returns the status and the JSON of the response.
pub async fn get(server: &Server, path: &str) -> (u16, Value) {
    let (status, bytes) = send(server, Method::GET, path, Bytes::new()).await;
    (status, serde_json::from_slice(&bytes).unwrap_or(Value::Null))
}

/// Sends a request with a bearer token. Returns the status and the JSON of the response.
pub async fn call(server: &Server, method: Method, path: &str, token: &str, body: Option<&Value>) -> (u16, Value) {
    let body = body.map_or_else(Bytes::new, |body| body.to_string().into());
    let (status, bytes) = send_as(server, method, path, token, body).await;
    (status, serde_json::from_slice(&bytes).unwrap_or(Value::Null))
}

/// Sends a GET request. Returns the status and the text of the response.
pub async fn get_text(server: &Server, path: &str) -> (u16, String) {
    let (status, bytes) = send(server, Method::GET, path, Bytes::new()).await;
    (status, String::from_utf8(bytes).expect("text"))
}

/// Returns the token for `/metrics`. A server of an earlier release gets one first.
pub fn metrics_token(server: &Server) -> String {
    let file = server.dir().join("metrics-token");
    if !file.exists() {
        std::fs::write(&file, METRICS_TOKEN).expect("the token can be written");
    }
    std::fs::read_to_string(file).expect("the token can be read").trim().to_owned()
}

/// Returns all metrics.
pub async fn metrics(server: &Server) -> String {
    Metrics::connect(server).await.all().await
}

/// Returns the value of a metric. `name` includes the labels.
pub async fn metric(server: &Server, name: &str) -> u64 {
    Metrics::connect(server).await.get(name).await
}

/// A connection for repeated reads of the metrics. On a busy server this is faster than a new
/// handshake each time.
pub struct Metrics {
    // Dropping the endpoint would end the connection.
    _endpoint: Endpoint,
    sender: SendRequest<OpenStreams, Bytes>,
    token: String,
    _driver: JoinSet<()>,
}

impl Metrics {
    pub async fn connect(server: &Server) -> Self {
        within_timeout("the HTTP/3 connection", Self::connected(server)).await
    }

    async fn connected(server: &Server) -> Self {
        let (endpoint, connection) = connect(server).await;
        let (mut driver, sender) = h3::client::new(h3_quinn::Connection::new(connection)).await.expect("HTTP/3 starts");
        let mut tasks = JoinSet::new();
        // The task ends with the connection.
        tasks.spawn(async move { drop(std::future::poll_fn(|context| driver.poll_close(context)).await) });
        Self { _endpoint: endpoint, sender, token: metrics_token(server), _driver: tasks }
    }

    async fn all(&mut self) -> String {
        let request = exchange(&mut self.sender, Method::GET, "/metrics", &self.token, Bytes::new());
        let (status, bytes) = within_timeout("the metrics", request).await;
        let text = String::from_utf8(bytes).expect("metrics are text");
        assert_eq!(status, 200, "{text}");
        text
    }

    /// Returns the value of a metric. `name` includes the labels.
    pub async fn get(&mut self, name: &str) -> u64 {
        let text = self.all().await;
        let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        value.and_then(|value| value.parse().ok()).unwrap_or_else(|| panic!("no {name} in\n{text}"))
    }
}

/// Opens a QUIC connection for HTTP/3, without starting HTTP/3 on it.
pub async fn connect(server: &Server) -> (Endpoint, quinn::Connection) {
    let endpoint = Endpoint::client("0.0.0.0:0".parse().expect("an address")).expect("a socket");
    let config = client_tls(&server.address().trust, b"h3").expect("the pins are valid");
    let connecting = endpoint.connect_with(config, server.quic, "localhost").expect("a valid name");
    let connection = connecting.await.expect("the server accepts");
    (endpoint, connection)
}

async fn send(server: &Server, method: Method, path: &str, body: Bytes) -> (u16, Vec<u8>) {
    send_as(server, method, path, "", body).await
}

async fn send_as(server: &Server, method: Method, path: &str, token: &str, body: Bytes) -> (u16, Vec<u8>) {
    within_timeout("the HTTP/3 answer", request(server, method, path, token, body)).await
}

/// Makes a request without a time limit.
pub async fn request(server: &Server, method: Method, path: &str, token: &str, body: Bytes) -> (u16, Vec<u8>) {
    let (_endpoint, connection) = connect(server).await;
    let (mut driver, mut sender): (_, SendRequest<OpenStreams, Bytes>) =
        h3::client::new(h3_quinn::Connection::new(connection)).await.expect("HTTP/3 starts");
    tokio::select! {
        answer = exchange(&mut sender, method, path, token, body) => answer,
        closed = std::future::poll_fn(|context| driver.poll_close(context)) => panic!("closed early: {closed}"),
    }
}

pub(crate) async fn exchange(
    sender: &mut SendRequest<OpenStreams, Bytes>,
    method: Method,
    path: &str,
    token: &str,
    body: Bytes,
) -> (u16, Vec<u8>) {
    let mut request = http::Request::builder()
        .method(method)
        .uri(format!("https://localhost{path}"))
        .header("content-type", "application/json");
    if !token.is_empty() {
        request = request.header("authorization", format!("Bearer {token}"));
    }
    let request = request.body(()).expect("a valid request");
    let mut stream = sender.send_request(request).await.expect("the request is sent");
    if !body.is_empty() {
        stream.send_data(body).await.expect("the body is sent");
    }
    stream.finish().await.expect("the body ends");
    let response = stream.recv_response().await.expect("a response");
    let mut bytes = Vec::new();
    while let Some(chunk) = stream.recv_data().await.expect("the body comes") {
        bytes.extend_from_slice(chunk.chunk());
    }
    (response.status().as_u16(), bytes)
}
