//! Calls of the HTTP API, on the same port as the chat protocol.

use std::time::Duration;

use bytes::Bytes;
use http::{Request, header};
use rove_client_core::requests::http::{Attempts, HttpFailure, HttpRequest, Route, is_fault_of_node};
use rove_client_core::types::Carrier;

use crate::net::{Http, Network};
use crate::system::random;
use crate::{Error, ServerAddress};

/// Timeout for the start of an answer. Hashing a password is slow on purpose, and slower on a
/// loaded server.
const ANSWER_MS: u64 = 30_000;
/// The further time for each byte of a request: half of a link with 16 kbit/s.
const BYTE_MS: u64 = 1;

/// Makes a call without a client. Repeats it with a backoff while the failure is temporary.
pub(crate) async fn call(network: &Network, server: &ServerAddress, request: &HttpRequest) -> Result<Bytes, Error> {
    let mut attempts = Attempts::default();
    let mut route = Route::new(request, server.nodes(), 0, random());
    loop {
        match once(network, server, request, Carrier::Quic, &mut route, &|_| {}).await {
            Ok(answer) => return Ok(answer),
            Err(failure) => match attempts.again_after_ms(&failure, random()) {
                Some(wait_ms) => tokio::time::sleep(Duration::from_millis(wait_ms)).await,
                None => return Err(failure.error),
            },
        }
    }
}

/// Makes one attempt at a call. The transport of `first` has a head start. `blame` gets each node
/// that hangs or answers with status 503.
pub(crate) async fn once(
    network: &Network,
    server: &ServerAddress,
    request: &HttpRequest,
    first: Carrier,
    route: &mut Route,
    blame: &(dyn Fn(&str) + Sync),
) -> Result<Bytes, HttpFailure> {
    let mut may_detour = true;
    loop {
        let connected = network.connect_http(server, route.nodes(), first).await;
        let mut http = connected.map_err(|error| HttpFailure { error, was_reached: false })?;
        let hang = route.hang_ms().map(|wait_ms| network.pace.allow(wait_ms));
        // Boxed, so that the caller's future is not as large as an HTTP/3 request.
        let answer = Box::pin(exchange(&mut http, request, hang)).await;
        let has_hung = matches!(answer, Err(Error::Timeout(_)));
        if has_hung || answer.as_ref().is_err_and(is_fault_of_node) {
            route.postpone(&http.at);
            blame(&http.at);
        }
        let tries_again = (has_hung && hang.is_some()) || (http.has_detour && std::mem::take(&mut may_detour));
        if !tries_again {
            return answer.map_err(|error| HttpFailure { error, was_reached: true });
        }
    }
}

/// `hang` replaces the timeouts for the start of the answer, and for each further part.
async fn exchange(http: &mut Http, call: &HttpRequest, hang: Option<Duration>) -> Result<Bytes, Error> {
    let mut request = Request::builder().method(call.method).header(header::CONTENT_TYPE, call.content_type());
    if call.method == "POST" {
        request = request.header("idempotency-key", &call.key);
    }
    if let Some(bearer) = &call.bearer {
        request = request.header(header::AUTHORIZATION, format!("Bearer {bearer}"));
    }
    let body = call.body.clone().unwrap_or_default();
    let limit = hang.unwrap_or(Duration::from_millis(ANSWER_MS)) + Duration::from_millis(BYTE_MS * body.len() as u64);
    let answer = tokio::time::timeout(limit, http.send(request, &call.path, body.into())).await;
    http.json(answer.map_err(|_| http.silence("a request to the HTTP API"))??, hang).await
}
