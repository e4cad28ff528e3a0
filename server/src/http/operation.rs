//! Endpoints for operators, for load balancers, and for clients that look for a node.

use std::borrow::Cow;

use axum::Json;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::{StatusCode, header};
use rove_protocol::ids::NodeId;
use rove_protocol::registry::ErrorCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::api::Api;
use super::error::{ApiError, ErrorBody};
use super::extract::Parameters;
use super::files::FileLimits;
use crate::metrics::OPEN_METRICS;

/// The response of `/readyz` until the node has replayed its log.
pub(super) const STARTING: &str = "starting\n";

/// The nodes of the cluster, and the pins of their TLS keys.
#[derive(Serialize, ToSchema)]
pub(super) struct Discovery {
    /// The nodes, best first. Clients try them in this order.
    nodes: Vec<DiscoveredNode>,
    /// The keys that clients may pin: the SHA-256 of each SubjectPublicKeyInfo, in base64url.
    pins: Vec<String>,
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
    let (pins, files) = (known.about().pins.clone(), api.0.files.limits());
    Json(Discovery { nodes: nodes.collect(), pins, certificate_sha256, files })
}

/// Returns 200 while the process is alive.
#[utoipa::path(get, path = "/healthz", tag = "operation", responses((status = 200, body = String)))]
pub(super) async fn healthz() -> &'static str {
    "ok\n"
}

/// Returns 200 if the node can serve clients, and 503 with the reason if it cannot.
///
/// A node is ready when it has replayed its log, reaches a leader of every partition, has enough
/// free disk space and is not draining.
#[utoipa::path(get, path = "/readyz", tag = "operation",
    responses((status = 200, body = String), (status = 503, body = String)))]
pub(super) async fn readyz(State(api): State<Api>) -> (StatusCode, Cow<'static, str>) {
    let not = StatusCode::SERVICE_UNAVAILABLE;
    let unreachable = api.node().unreachable();
    if api.0.nodes.leaving().is_draining() {
        (not, "draining\n".into())
    } else if api.node().is_restoring() {
        (not, "damaged data is being copied from the other nodes\n".into())
    } else if !api.node().has_started() {
        (not, STARTING.into())
    } else if api.node().is_disk_low() {
        (not, "the disk is almost full; messages are rejected\n".into())
    } else if unreachable.is_empty() {
        (StatusCode::OK, "ready\n".into())
    } else {
        let partitions: Vec<_> = unreachable.iter().map(ToString::to_string).collect();
        (not, format!("no leader can be reached for partitions {}\n", partitions.join(", ")).into())
    }
}

/// Returns the metrics for Prometheus, in the OpenMetrics text format.
///
/// An operator can remove them from this address.
#[utoipa::path(get, path = "/metrics", tag = "operation",
    responses((status = 200, body = String), (status = 404, body = ErrorBody)))]
pub(super) async fn public_metrics(State(api): State<Api>) -> Result<Response, ApiError> {
    if !api.public_metrics() {
        return Err(ApiError::new(ErrorCode::NotFound, "metrics are only at the address of the admin interface"));
    }
    metrics(State(api)).await
}

pub(super) async fn metrics(State(api): State<Api>) -> Result<Response, ApiError> {
    let hashing = api.0.passwords.load();
    let text = api.0.metrics.encode(hashing).await.map_err(|error| ApiError::internal(&error))?;
    Ok(([(header::CONTENT_TYPE, OPEN_METRICS)], text).into_response())
}
