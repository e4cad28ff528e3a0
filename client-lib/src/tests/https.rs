//! A server that answers every HTTP/3 request with the same JSON. `examples/notification.rs`
//! includes this file by its path.
#![allow(unreachable_pub, reason = "two programs use it")]

use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use h3::server::RequestResolver;
use tokio::task::JoinSet;

/// The answer of the server, and the requests that it received.
#[derive(Default)]
pub struct State {
    pub answer: String,
    pub status: http::StatusCode,
    /// While true, requests get no answer.
    pub hangs: bool,
    /// While true, answers get no body.
    pub hangs_after_head: bool,
    /// The path with its query, and the header `Authorization`.
    pub requests: Vec<(String, String)>,
}

/// The server. It stops on drop.
pub struct Https {
    pub state: Arc<Mutex<State>>,
    pub port: u16,
    pub pin: [u8; 32],
    _tasks: JoinSet<()>,
}

impl Https {
    pub fn start(answer: &str) -> Self {
        let certificate = rcgen::generate_simple_self_signed(vec!["127.0.0.1".to_owned()]).unwrap();
        let key = rustls::pki_types::PrivateKeyDer::try_from(certificate.signing_key.serialize_der()).unwrap();
        let der = certificate.cert.der().clone();
        let pin = rove_quic::spki_pin(&der).unwrap();
        let mut tls = rustls::ServerConfig::builder_with_provider(rove_quic::provider())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![der], key)
            .unwrap();
        tls.alpn_protocols = vec![b"h3".to_vec()];
        let config = rove_quic::server_config(tls).unwrap();
        let endpoint = quinn::Endpoint::server(config, (Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        let port = endpoint.local_addr().unwrap().port();
        let state = Arc::new(Mutex::new(State { answer: answer.to_owned(), ..State::default() }));
        let mut tasks = JoinSet::new();
        tasks.spawn(serve(endpoint, state.clone()));
        Self { state, port, pin, _tasks: tasks }
    }
}

async fn serve(endpoint: quinn::Endpoint, state: Arc<Mutex<State>>) {
    let mut connections = JoinSet::new();
    while let Some(incoming) = endpoint.accept().await {
        let state = state.clone();
        connections.spawn(async move {
            let Ok(connection) = incoming.await else { return };
            let connection = h3_quinn::Connection::new(connection);
            let Ok(mut requests) = h3::server::Connection::<_, Bytes>::new(connection).await else { return };
            while let Ok(Some(request)) = requests.accept().await {
                answer(request, &state).await;
            }
        });
    }
}

async fn answer(request: RequestResolver<h3_quinn::Connection, Bytes>, state: &Mutex<State>) {
    let Ok((request, mut stream)) = request.resolve_request().await else { return };
    let (body, status, hangs, hangs_after_head) = {
        let mut state = state.lock().unwrap_or_else(PoisonError::into_inner);
        let path = request.uri().path_and_query().map(ToString::to_string).unwrap_or_default();
        let bearer = request.headers().get(http::header::AUTHORIZATION).and_then(|value| value.to_str().ok());
        state.requests.push((path, bearer.unwrap_or_default().to_owned()));
        (Bytes::from(state.answer.clone()), state.status, state.hangs, state.hangs_after_head)
    };
    if hangs {
        return std::future::pending().await;
    }
    let mut response = http::Response::new(());
    *response.status_mut() = status;
    // The client may have disconnected.
    let _ = stream.send_response(response).await;
    if hangs_after_head {
        return std::future::pending().await;
    }
    let _ = stream.send_data(body).await;
    let _ = stream.finish().await;
}
