//! Opens the admin interface before the node has joined its cluster. Until then, it serves a few
//! metrics, and answers every other request with what the node waits for.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use axum::Router;
use axum::extract::Request;
use axum::response::Response;
use http::{HeaderValue, Method, StatusCode, header};
use rove_core::directory::policy::ClusterPolicy;
use rove_server_services::cluster::Waiting;
use tower::ServiceExt as _;

use super::access::{KnownKeys, Operator};
use super::server::{failure, router, start};
use super::{Admin, AdminServer, Remote, SOCKET};

/// The admin interface of a node that starts.
pub struct Starting {
    data_dir: PathBuf,
    waiting: Arc<Waiting>,
    /// The routes of the running node.
    routes: Arc<OnceLock<Router>>,
    remote: Option<Remote>,
    keys: Arc<KnownKeys>,
    is_open: bool,
    server: Option<AdminServer>,
}

impl Starting {
    pub fn new(data_dir: PathBuf, remote: Option<Remote>, waiting: Arc<Waiting>) -> Self {
        Self { data_dir, waiting, routes: Arc::default(), remote, keys: Arc::default(), is_open: false, server: None }
    }

    pub fn waiting(&self) -> &Waiting {
        &self.waiting
    }

    /// Begins to answer, with the admin keys of the `stored` policy.
    pub fn open_with(&mut self, stored: ClusterPolicy) {
        self.keys.stored.get_or_init(|| stored.into());
        self.open();
    }

    /// Begins to answer. The caller must hold the lock of the data directory, because an existing
    /// socket is replaced. If this fails, the node still serves clients and peers.
    fn open(&mut self) {
        if std::mem::replace(&mut self.is_open, true) {
            return;
        }
        let routes = self.routes.clone();
        let waiting = self.waiting.clone();
        let router = Router::new().fallback(move |request| answer(routes, waiting, request));
        match start(&self.data_dir, router, self.remote.take(), self.keys.clone()) {
            Ok(server) => self.server = Some(server),
            Err(error) => tracing::error!(
                path = %self.data_dir.join(SOCKET).display(), %error,
                "the admin socket cannot be opened: `rove-server cluster` does not work on this \
                 node. If the path has more than 107 bytes, use a shorter data_dir"
            ),
        }
    }

    /// Passes all later requests to the running node.
    pub fn serve(mut self, admin: Admin) -> Option<AdminServer> {
        self.keys.running.get_or_init(|| (admin.api.node().clone(), admin.api.audit().clone()));
        // This cannot fail, because it takes `self`.
        let _ = self.routes.set(router(admin));
        self.open();
        self.server
    }
}

async fn answer(routes: Arc<OnceLock<Router>>, waiting: Arc<Waiting>, request: Request) -> Response {
    if let Some(routes) = routes.get() {
        return routes.clone().oneshot(request).await.unwrap_or_else(|never| match never {});
    }
    let operator = request.extensions().get::<Operator>();
    if let Some(refusal) = operator.and_then(|operator| operator.refusal(request.method(), request.uri().path())) {
        return refusal;
    }
    if request.method() == Method::GET && request.uri().path() == "/metrics" {
        return waiting.metrics();
    }
    let mut response = failure(StatusCode::SERVICE_UNAVAILABLE, waiting.reason());
    // This field tells the commands that the node has not looked at the request.
    response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
    response
}
