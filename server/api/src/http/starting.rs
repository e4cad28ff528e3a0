//! Answers HTTP while the node starts: it opens its data directory and, in a new cluster, waits for
//! the other nodes.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use http::{Method, StatusCode};
use rove_protocol::registry::ErrorCode;
use rove_server_node::engine::Node;
use rove_server_services::cluster::Waiting;
use tower::ServiceExt as _;

use super::error::ApiError;
use super::metrics_access::MetricsAccess;
use super::notifications::{self, Reason};
use super::operation::{ALIVE, STARTING};
use super::request::answer_early;

/// How long a request waits for the node to open: enough for several elections.
const OPENS_WITHIN: Duration = Duration::from_secs(5);

/// A slot for the API's router, which is created when the node has joined its cluster.
#[derive(Debug, Clone, Default)]
pub struct ApiSlot {
    api: Arc<OnceLock<Router>>,
    /// The source of `/metrics` until then.
    metrics: Option<(Arc<Waiting>, MetricsAccess)>,
}

impl ApiSlot {
    pub fn new(waiting: Arc<Waiting>, access: MetricsAccess) -> Self {
        Self { api: Arc::default(), metrics: Some((waiting, access)) }
    }

    /// Passes all later requests to `api`, also on open connections. Only the first call counts.
    pub fn fill(&self, api: Router) {
        let _ = self.api.set(api);
    }

    /// Returns a router for the API. Until [`ApiSlot::fill`] is called, it answers health checks
    /// itself and rejects everything else.
    pub fn router(&self) -> Router {
        Router::new().fallback(answer).with_state(self.clone())
    }
}

async fn answer(State(slot): State<ApiSlot>, request: Request) -> Response {
    if let Some(api) = slot.api.get() {
        return api.clone().oneshot(request).await.unwrap_or_else(|never| match never {});
    }
    let (head, body) = request.into_parts();
    let asks = head.method == Method::GET || head.method == Method::HEAD;
    let response = match (head.uri.path(), &slot.metrics) {
        ("/healthz", _) if asks => ALIVE.into_response(),
        ("/metrics", Some((waiting, access))) if asks => {
            access.clone().check(&head.headers).await.map(|()| waiting.metrics()).into_response()
        }
        (notifications::PATH, _) if asks => notifications::later(Reason::Starting),
        ("/readyz", _) if asks => (StatusCode::SERVICE_UNAVAILABLE, STARTING).into_response(),
        _ => unavailable().into_response(),
    };
    // Bodies are not read: only the number of connections limits the requests yet.
    answer_early(head.version, response, body)
}

/// Holds a request until the node [is open](Node::is_open).
pub(super) async fn opened(node: &Node) -> Result<(), ApiError> {
    tokio::time::timeout(OPENS_WITHIN, node.opened()).await.map_err(|_| unavailable())
}

fn unavailable() -> ApiError {
    ApiError::new(ErrorCode::Unavailable, "this node is starting; try again, or use another node")
}

#[cfg(test)]
mod tests {
    use axum::body::Body;
    use axum::extract::Path;
    use axum::routing::get;
    use http_body_util::BodyExt as _;

    use super::*;

    async fn ask(router: &Router, method: Method, path: &str) -> (u16, String) {
        let request = Request::builder().method(method).uri(path).body(Body::empty()).unwrap();
        let response = router.clone().oneshot(request).await.unwrap();
        let status = response.status().as_u16();
        let body = response.into_body().collect().await.unwrap().to_bytes();
        (status, String::from_utf8(body.to_vec()).unwrap())
    }

    #[tokio::test]
    async fn health_checks_are_answered_before_the_api_exists() {
        let slot = ApiSlot::default();
        let router = slot.router();
        assert_eq!(ask(&router, Method::GET, "/healthz").await, (200, "ok\n".to_owned()));
        assert_eq!(ask(&router, Method::GET, "/readyz").await, (503, "starting\n".to_owned()));
        for (method, path) in [(Method::GET, "/v1/devices/7"), (Method::POST, "/healthz"), (Method::GET, "/metrics")] {
            let (status, body) = ask(&router, method, path).await;
            assert!(status == 503 && body.contains(r#""code":"Unavailable""#), "{path}: {status} {body}");
        }
        let (status, events) = ask(&router, Method::GET, "/v1/notifications").await;
        assert!(status == 200 && events.starts_with("retry: ") && events.contains("\"starting\""), "{events}");
        let device = get(|Path(id): Path<u32>| async move { format!("device {id}") });
        slot.fill(Router::new().route("/v1/devices/{id}", device));
        assert_eq!(ask(&router, Method::GET, "/v1/devices/7").await, (200, "device 7".to_owned()));
        assert_eq!(ask(&router, Method::GET, "/healthz").await.0, 404, "this API has no health check");
    }
}
