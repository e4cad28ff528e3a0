//! The HTTP API: accounts, devices, files, bots, backends, notifications, discovery, health and
//! metrics. Other paths are the files of the web chat (`web`).
//!
//! One [`router`] serves three transports:
//!
//! - HTTP/1.1 and HTTP/2 over TLS on TCP ([`serve_tcp`])
//! - HTTP/3 on the UDP port of `rove/1` ([`h3_server`]); the edge passes on connections with the
//!   ALPN `h3`
//!
//! TCP is served before the node has joined its cluster. Until then an [`ApiSlot`] answers.
//!
//! Handlers keep no state between requests: everything is in the directory, which every node has.
//! Only `/v1/notifications` and the transfers of `files` last long, and `/v1/session` gives its
//! connection to the edge.
//!
//! Secrets are generated and passwords are hashed here, so the directory gets only digests. Rate
//! limits and validation come before the hash, which is expensive. The proposal to the log comes
//! last.

mod api;
mod app;
mod auth;
pub(crate) mod codes;
mod error;
pub mod export;
mod extract;
mod files;
mod flow;
mod h3;
mod messages;
mod metrics;
mod metrics_access;
mod notifications;
pub mod openapi;
mod operation;
mod policy;
#[cfg(target_os = "linux")]
mod prompt;
mod proxied;
mod push;
mod request;
mod slot;
mod starting;
mod tcp;
mod web;
mod websocket;

#[cfg(test)]
mod tests;

use std::net::IpAddr;
use std::time::{Duration, Instant};

use axum::Router;
use axum::extract::{MatchedPath, Request, State};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use http::{HeaderValue, StatusCode, header};
use rove_protocol::registry::ErrorCode;
use rove_server_node::limits::Limit;
use rove_server_node::metrics::causes::Cause;

use crate::routing::{delete, get, post, put};
use api::Peer;
pub use api::{Api, ApiConfig};
use auth::{accounts, deletion, devices, failed_log_ins, identities, key_reset, linking, log_out, passwords, sign_on};
pub use error::ApiError;
pub use h3::h3_server;
pub use metrics_access::MetricsAccess;
pub use proxied::TrustedProxies;
pub use starting::ApiSlot;
pub use tcp::{TcpTls, serve_tcp};
pub use web::{EmbeddedPage, Files, LanguageError, Languages, Web};

/// Limit of a request body, in bytes, except for files. Only a message has more than about 1 KiB.
pub const BODY: usize = 16 * 1024;
/// Limit of the header fields of a request, in bytes.
pub const FIELDS: u32 = 16 * 1024;
/// Limit of the header fields that the transports read. They reject larger ones with an empty
/// response. Above [`FIELDS`], so that most clients get a proper error.
const FIELDS_READ: u32 = 4 * FIELDS;
/// How long the server keeps reading from a client that it has answered early. If it closed the
/// stream at once, the client would lose the response.
const LINGER: Duration = Duration::from_secs(1);
/// How long a connection may have no request. HTTP/1.1 has a shorter limit.
const IDLE: Duration = Duration::from_secs(60);
/// Time limit for the body of a request, without overtime.
const RECEIVE: Duration = Duration::from_secs(15);
/// Time limit for a request. Password hashes wait up to 10 s; proxies usually wait 60 s.
const DEADLINE: Duration = Duration::from_secs(30);

/// Returns a router with only `/metrics`, for the admin interface.
pub fn metrics_router(api: Api) -> Router {
    Router::new().route("/metrics", get(operation::metrics)).with_state(api)
}

pub fn router(api: Api) -> Router {
    Router::new()
        .route("/v1/sign-up", post(accounts::sign_up))
        .route("/v1/log-in", post(accounts::log_in))
        .route("/v1/log-in/oidc", post(identities::log_in_oidc))
        .route("/v1/sign-on", get(sign_on::sign_on_offer))
        .route("/v1/sign-on/provider", get(sign_on::sign_on_provider))
        .route("/v1/sign-on/token", post(sign_on::sign_on_token))
        .route("/v1/log-in-methods", get(linking::log_in_methods))
        .route("/v1/link-identity", post(linking::link_identity))
        .route("/v1/unlink-identity", post(linking::unlink_identity))
        .route("/v1/refresh", post(accounts::refresh))
        .route("/v1/log-out", post(log_out::log_out))
        .route("/v1/finish-log-out", post(log_out::finish_log_out))
        .route("/v1/password", put(passwords::change))
        .route("/v1/reset-password", post(passwords::reset))
        .route("/v1/recovery-codes", post(passwords::recovery_codes))
        .route("/v1/export", get(export::export))
        .route("/v1/delete-account", post(deletion::delete_account))
        .route("/v1/permit-key-reset", post(key_reset::permit_key_reset))
        .route("/v1/devices", get(devices::list))
        .route("/v1/devices/{id}", delete(devices::revoke))
        .route("/v1/push", get(push::info).merge(put(push::register)).merge(delete(push::unregister)))
        .route("/v1/notification", get(push::notification))
        .route(notifications::PATH, get(notifications::notifications))
        .route("/v1/conversations/{id}/messages", post(messages::post_message))
        .route("/j", get(web::join_page))
        .route(rove_quic::SESSION_PATH, get(websocket::session))
        .route("/v1/discovery", get(operation::discovery))
        .route("/healthz", get(operation::healthz))
        .route("/readyz", get(operation::readyz))
        .route("/metrics", get(operation::guarded_metrics))
        .route("/openapi.json", get(openapi::openapi))
        .merge(files::routes())
        .method_not_allowed_fallback(wrong_method)
        .fallback(web::file)
        .layer(middleware::from_fn_with_state(api.clone(), failed_log_ins::record))
        .layer(middleware::from_fn_with_state(api.clone(), admit))
        .layer(middleware::from_fn(request::receive))
        .merge(files::streamed_routes())
        .merge(app::routes(&api).method_not_allowed_fallback(wrong_method))
        .layer(web::cors(api.clone()))
        .layer(middleware::from_fn_with_state(api.clone(), count_and_finish))
        .with_state(api)
}

/// Keeps a response out of caches, unless it has its own rule. The cache of nginx ignores
/// `Authorization`, and would give the response for one user to everybody.
fn forbid_caching(mut response: Response) -> Response {
    response.headers_mut().entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}

async fn wrong_method(request: Request) -> Response {
    let error = ApiError::new(ErrorCode::Unsupported, "this path does not support the method; see /openapi.json");
    let (head, body) = request.into_parts();
    request::refuse(head, body, error).await
}

/// Counts requests, also those that are rejected before they reach a handler, and finishes their
/// responses. A layer for each of these would add to the memory of every waiting request.
async fn count_and_finish(
    State(api): State<Api>,
    api::Peer(from): api::Peer,
    request: Request,
    next: Next,
) -> Response {
    api.node().stats().load.count(Cause { address: Some(from), ..Cause::default() });
    let began = Instant::now();
    let route = request.extensions().get::<MatchedPath>().map(|path| path.as_str().to_owned());
    let response = next.run(request).await;
    let streams = route.as_deref() == Some(notifications::PATH);
    let lasts_long = |route: &str| files::is_streamed(route) || route == app::events::PATH;
    let took = (!route.as_deref().is_some_and(lasts_long)).then(|| began.elapsed());
    api.0.metrics.count(route, response.status(), took);
    // Only server errors are logged. Client errors are only counted.
    if response.status() == StatusCode::INTERNAL_SERVER_ERROR {
        tracing::warn!(took_ms = began.elapsed().as_millis(), "a request was answered with 500");
    }
    forbid_caching(if streams { notifications::retry_instead_of_error(response) } else { response })
}

/// The routes of the API that a node still serves if it is closed or its disk hangs. Both tell
/// clients of other nodes.
const WITHOUT_DISK: [&str; 2] = ["/v1/discovery", rove_quic::SESSION_PATH];

/// Admits requests that have arrived completely. Health checks are always answered.
async fn admit(State(api): State<Api>, Peer(from): Peer, request: Request, next: Next) -> Response {
    if ["/healthz", "/readyz"].contains(&request.uri().path()) {
        return next.run(request).await;
    }
    let path = request.uri().path();
    let needs_disk = path.starts_with("/v1/") && !WITHOUT_DISK.contains(&path);
    let work = async {
        if needs_disk {
            starting::opened(api.node()).await?;
        }
        Ok(next.run(request).await)
    };
    let answer = admitted_within(&api, from, DEADLINE, work);
    if needs_disk { unless_hanging(&api, answer).await } else { answer.await }.into_response()
}

/// Sends the client to another node as soon as the disk hangs, also in the middle of its request.
async fn unless_hanging<T>(api: &Api, work: impl Future<Output = Result<T, ApiError>>) -> Result<T, ApiError> {
    tokio::select! {
        biased;
        _ = api.0.nodes.until_hanging(Duration::ZERO) => {
            Err(ApiError::new(ErrorCode::Unavailable, "the disk of this node hangs; try another node"))
        }
        answer = work => answer,
    }
}

/// Does the work of a request in one of the places for requests, and within their deadline.
async fn admitted<T>(api: &Api, from: IpAddr, work: impl Future<Output = Result<T, ApiError>>) -> Result<T, ApiError> {
    starting::opened(api.node()).await?;
    unless_hanging(api, admitted_within(api, from, DEADLINE, work)).await
}

async fn admitted_within<T>(
    api: &Api,
    from: IpAddr,
    deadline: Duration,
    work: impl Future<Output = Result<T, ApiError>>,
) -> Result<T, ApiError> {
    let _place = api.0.requests.enter(from).map_err(|full| {
        api.0.hub.stats().refusals.count_full(full, Limit::RequestsOfNetwork, Limit::Requests);
        ApiError::new(ErrorCode::Busy, "too many requests are in progress; try again")
    })?;
    let late = |_| ApiError::new(ErrorCode::Timeout, "the request took too long; try again");
    tokio::time::timeout(deadline, work).await.map_err(late)?
}
