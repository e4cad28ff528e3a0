//! Endpoints for operators, for load balancers, and for clients that look for a node.

use std::borrow::Cow;

use axum::Json;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::{HeaderMap, StatusCode, header};
use rove_core::cluster::readiness::NotReady;
use rove_protocol::ids::NodeId;
use rove_server_node::metrics::OPEN_METRICS;
use rove_server_services::cluster::opening::why_closed;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::api::Api;
use super::error::{ApiError, ErrorBody};
use super::extract::Parameters;
use super::files::FileLimits;

/// The response of `/healthz` while the process is alive.
pub(super) const ALIVE: &str = "ok\n";
/// The response of `/readyz` until the node has replayed its log.
pub(super) const STARTING: &str = "starting\n";

/// The nodes of the cluster, and the pins of their TLS keys.
#[derive(Serialize, ToSchema)]
pub(super) struct Discovery {
    /// The nodes, best first. Clients try them in this order.
    nodes: Vec<DiscoveredNode>,
    /// The ids of all nodes, also of those that this node has not heard from since its start.
    members: Vec<u64>,
    /// The keys that clients may pin: the SHA-256 of each SubjectPublicKeyInfo, in base64url.
    pins: Vec<String>,
    /// The pin of the key that replaces a stolen one. No node has that key.
    #[serde(skip_serializing_if = "Option::is_none")]
    spare_pin: Option<String>,
    /// The pins of keys that the cluster has given up.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    retired_pins: Vec<String>,
    /// The SHA-256 of the certificate of this node's UDP port, in base64url. Present only if
    /// browsers accept the certificate by its hash.
    #[serde(skip_serializing_if = "Option::is_none")]
    certificate_sha256: Option<String>,
    /// The limits for files, so that a client can refuse a file before it encrypts the file.
    files: FileLimits,
}

/// A node of the cluster.
#[derive(Serialize, ToSchema)]
pub(super) struct DiscoveredNode {
    /// The id of the node.
    #[schema(value_type = u64)]
    node: NodeId,
    /// The address of its QUIC endpoint, as `host:port`.
    address: String,
    /// The region of the node; may be empty.
    region: String,
    /// The number of its sessions, in thousandths of its capacity.
    load: u16,
    /// Whether the node is ready and answers the other nodes.
    healthy: bool,
    /// Whether the node is draining. Clients should connect to another one.
    draining: bool,
}

#[derive(Deserialize)]
pub(super) struct DiscoveryQuery {
    #[serde(default)]
    region: String,
}

/// Lists the nodes of the cluster, best first.
#[utoipa::path(get, path = "/v1/discovery", tag = "operation",
    params(("region" = Option<String>, Query,
        description = "The region of the client. It decides between nodes with similar load")),
    responses((status = 200, body = Discovery), (status = 400, body = ErrorBody)))]
pub(super) async fn discovery(
    State(api): State<Api>,
    Parameters(query): Parameters<DiscoveryQuery>,
) -> Json<Discovery> {
    let known = &api.0.nodes;
    let nodes = known.ranked(&query.region).into_iter().map(|node| DiscoveredNode {
        node: node.node,
        address: node.address,
        region: node.region,
        load: node.load_permille,
        healthy: node.healthy,
        draining: node.draining,
    });
    let certificate_sha256 = api.0.web.certificate.as_ref().and_then(|served| served.hash_for_browsers());
    let pins = known.about().pins.clone();
    let files = api.0.files.limits();
    let announced = known.announcer.current();
    let text = |pin| rove_server_node::tls::pin_text(rove_core::directory::Digest(pin));
    let spare_pin = announced.as_ref().and_then(|pins| pins.spare).map(text);
    let retired_pins = announced.iter().flat_map(|pins| pins.retired.iter()).map(|pin| text(pin.sha256)).collect();
    let members = known.seen().iter().map(|seen| seen.node.0).collect();
    Json(Discovery { nodes: nodes.collect(), members, pins, spare_pin, retired_pins, certificate_sha256, files })
}

/// Returns 200 while the process is alive, and 503 with the reason if a thread is stuck.
///
/// Use it as a liveness probe. A long start and a slow disk do not fail it.
#[utoipa::path(get, path = "/healthz", tag = "operation",
    responses((status = 200, body = String), (status = 503, body = String)))]
pub(super) async fn healthz(State(api): State<Api>) -> (StatusCode, Cow<'static, str>) {
    match api.0.nodes.why_not_alive() {
        None => (StatusCode::OK, ALIVE.into()),
        Some(why) => (StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n").into()),
    }
}

/// Returns 200 if the node can serve clients, and 503 with the reason if it cannot.
///
/// A node is ready when it has replayed its log, reaches a leader of every partition, has enough
/// free disk space, is not much slower than the other nodes, and is not draining.
#[utoipa::path(get, path = "/readyz", tag = "operation",
    responses((status = 200, body = String), (status = 503, body = String)))]
pub(super) async fn readyz(State(api): State<Api>) -> (StatusCode, Cow<'static, str>) {
    let nodes = &api.0.nodes;
    let why = match nodes.readiness().not_ready() {
        _ if nodes.leaving().is_draining() => "draining\n".into(),
        None => return (StatusCode::OK, "ready\n".into()),
        Some(NotReady::Restoring) => "damaged data is being copied from the other nodes\n".into(),
        Some(NotReady::DiskLow) => "the disk is almost full; messages are rejected\n".into(),
        Some(NotReady::Starting) if api.node().has_caught_up() && api.node().unreachable().is_empty() => {
            format!("starting: {}\n", why_closed(api.node())).into()
        }
        Some(NotReady::Starting) => STARTING.into(),
        Some(NotReady::Degraded(degradation)) => format!("the node is sick: {}\n", nodes.describe(degradation)).into(),
        Some(NotReady::NoLeader) => {
            let partitions: Vec<_> = api.node().unreachable().iter().map(ToString::to_string).collect();
            format!("no leader can be reached for partitions {}\n", partitions.join(", ")).into()
        }
    };
    (StatusCode::SERVICE_UNAVAILABLE, why)
}

/// Returns the metrics for Prometheus, in the OpenMetrics text format.
#[utoipa::path(get, path = "/metrics", tag = "operation", security(("metrics" = [])),
    responses((status = 200, body = String), (status = 401, body = ErrorBody)))]
pub(super) async fn guarded_metrics(State(api): State<Api>, headers: HeaderMap) -> Result<Response, ApiError> {
    api.metrics_access().check(&headers).await?;
    metrics(State(api)).await
}

pub(super) async fn metrics(State(api): State<Api>) -> Result<Response, ApiError> {
    let hashing = api.0.passwords.load();
    let text = api.0.metrics.encode(hashing).await.map_err(|error| ApiError::internal(&error))?;
    Ok(([(header::CONTENT_TYPE, OPEN_METRICS)], text).into_response())
}
