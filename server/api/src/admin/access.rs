//! Checks the key and the scope of each admin request over HTTPS. `admin.sock` needs no key.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use axum::extract::{MatchedPath, Request, State};
use axum::middleware::Next;
use axum::response::Response;
use http::{Method, StatusCode, header};
use rove_core::directory::Digest;
use rove_core::directory::backends::{AppKeyRow, Scope, Scopes};
use rove_core::directory::policy::ClusterPolicy;
use rove_server_node::engine::Node;
use rove_server_services::audit::{Audit, AuditKind};
use rove_server_services::config::read_token;
use rove_server_services::secrets::{KEY_PREFIX, digest_of};

use super::server::failure;

/// The routes of each scope. All others need [`Scope::Cluster`], which opens every route.
const ROUTES: [(Scope, &[&str]); 3] = [
    (Scope::Metrics, &["/metrics"]),
    (
        Scope::Moderate,
        &[
            "/v1/accounts",
            "/v1/accounts/{handle}",
            "/v1/accounts/{handle}/quota",
            "/v1/accounts/{handle}/restore",
            "/v1/accounts/{handle}/suspend",
            "/v1/groups",
            "/v1/groups/{group}",
            "/v1/groups/{group}/explain/{seq}",
            "/v1/invitations",
            "/v1/reports",
            "/v1/reports/{report}/close",
            "/v1/reports/{report}/files/{sha256}/{index}",
            "/v1/reports/{report}/remove-message",
            "/v1/top",
        ],
    ),
    (Scope::Settings, &["/v1/reload", "/v1/settings", "/v1/settings/{key}"]),
];

/// An extension of a request from another machine: the key that it has named.
#[derive(Debug, Clone)]
pub(super) struct Operator {
    pub(super) id: String,
    pub(super) name: String,
    scopes: Scopes,
}

impl Operator {
    /// Returns the refusal of a request that the key does not allow. A deletion cannot be undone.
    pub(super) fn refusal(&self, method: &Method, route: &str) -> Option<Response> {
        let listed = ROUTES.iter().find(|(_, routes)| routes.contains(&route) && method != Method::DELETE);
        let needed = listed.map_or(Scope::Cluster, |(scope, _)| *scope);
        let is_allowed = self.scopes.has(needed) || self.scopes.has(Scope::Cluster);
        (!is_allowed)
            .then(|| failure(StatusCode::FORBIDDEN, format!("this needs a key with the scope {}", needed.name())))
    }
}

/// The admin keys that this node knows.
#[derive(Default)]
pub(super) struct KnownKeys {
    /// The policy on the disk, while the node waits for its cluster.
    pub(super) stored: OnceLock<Arc<ClusterPolicy>>,
    pub(super) running: OnceLock<(Node, Arc<Audit>)>,
}

impl KnownKeys {
    fn find(&self, bearer: &str) -> Option<Operator> {
        let digest = digest_of(bearer.strip_prefix(KEY_PREFIX)?)?;
        let (policy, now_ms) = match self.running.get() {
            Some((node, _)) => (node.policy(), node.now_ms()),
            None => (self.stored.get()?.clone(), rove_server_node::tls::now() * 1_000),
        };
        let row = policy.admin_keys.iter().find(|row| row.key == digest && !row.has_expired(now_ms))?;
        Some(Operator { id: row.id(), name: row.name.clone(), scopes: row.scopes })
    }
}

/// Returns the operator of `admin.token_file`, if `bearer` is its token.
async fn of_file(file: Option<PathBuf>, bearer: &str) -> Option<Operator> {
    let file = file?;
    let token = tokio::task::spawn_blocking(move || read_token(&file)).await.ok()?;
    let token = token.inspect_err(|error| tracing::error!(%error, "admin.token_file cannot be used")).ok()?;
    // A comparison of digests reveals nothing by its time.
    let digest = Digest::of(token.as_bytes());
    let operator = Operator {
        id: AppKeyRow::id_of(&digest),
        name: "admin.token_file".to_owned(),
        scopes: Scopes::of(&Scope::ADMIN),
    };
    (digest == Digest::of(bearer.as_bytes())).then_some(operator)
}

pub(super) async fn authenticate(
    State((keys, token_file)): State<(Arc<KnownKeys>, Option<PathBuf>)>,
    mut request: Request,
    next: Next,
) -> Response {
    let given = request.headers().get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
    let bearer = given.and_then(|value| value.strip_prefix("Bearer ")).unwrap_or_default().to_owned();
    let operator = match keys.find(&bearer) {
        Some(operator) => Some(operator),
        None => of_file(token_file, &bearer).await,
    };
    if let Some(operator) = operator {
        request.extensions_mut().insert(operator);
        return next.run(request).await;
    }
    if let Some((_, audit)) = keys.running.get() {
        let trace = audit.trace(AuditKind::FailedLogIn, &request.into_parts().0);
        trace.note("credential", &"admin-token");
        trace.answered(StatusCode::UNAUTHORIZED);
    }
    let advice = "send the header `Authorization: Bearer KEY`, with a key that `rove-server admin key list` shows as \
                  valid, or the token of admin.token_file";
    let mut refused = failure(StatusCode::UNAUTHORIZED, advice);
    refused.headers_mut().insert(header::WWW_AUTHENTICATE, header::HeaderValue::from_static("Bearer"));
    refused
}

pub(super) async fn authorize(request: Request, next: Next) -> Response {
    let route = request.extensions().get::<MatchedPath>().map_or("", MatchedPath::as_str);
    match request.extensions().get::<Operator>().and_then(|operator| operator.refusal(request.method(), route)) {
        Some(refusal) => refusal,
        None => next.run(request).await,
    }
}
