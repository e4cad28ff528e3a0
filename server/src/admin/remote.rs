//! The admin interface over HTTPS, for operators and monitoring on other machines. Each request
//! must name the token of the node.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use axum::Router;
use axum::extract::{Request, State};
use axum::middleware::{self, Next};
use axum::response::Response;
use http::{StatusCode, header};
use subtle::ConstantTimeEq as _;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::server::failure;
use crate::audit::{Audit, AuditKind};
use crate::config::read_token;
use crate::http::{TcpTls, TrustedProxies, serve_tcp};

/// Where and how other machines reach the admin interface.
pub struct Remote {
    pub listener: TcpListener,
    pub tls: Arc<rustls::ServerConfig>,
    pub token_file: PathBuf,
}

/// The audit log, once the node runs.
pub(super) type AuditSlot = Arc<OnceLock<Arc<Audit>>>;

impl Remote {
    pub(super) fn serve(self, router: Router, audit: AuditSlot, stop: CancellationToken) -> JoinHandle<()> {
        let router = router.layer(middleware::from_fn_with_state((Arc::new(self.token_file), audit), authenticate));
        // The limits for connections are those of clients, but with places of their own. So
        // refusals do not count as those of clients either.
        let tls = TcpTls { config: self.tls, optional_on_loopback: false };
        tokio::spawn(serve_tcp(self.listener, TrustedProxies::default(), tls, router, Arc::default(), stop))
    }
}

async fn authenticate(
    State((file, audit)): State<(Arc<PathBuf>, AuditSlot)>,
    request: Request,
    next: Next,
) -> Response {
    let read = tokio::task::spawn_blocking(move || read_token(&file)).await;
    let token = match read.map_err(|error| error.to_string()).flatten() {
        Ok(token) => token,
        Err(error) => {
            tracing::error!(%error, "admin.token_file cannot be used: requests from other machines are refused");
            return failure(StatusCode::INTERNAL_SERVER_ERROR, "the node cannot read its token; see its log");
        }
    };
    let given = request.headers().get(header::AUTHORIZATION).map(http::HeaderValue::as_bytes);
    let given = given.and_then(|value| value.strip_prefix(b"Bearer ")).unwrap_or_default();
    if given.ct_eq(token.as_bytes()).into() {
        return next.run(request).await;
    }
    if let Some(audit) = audit.get() {
        let trace = audit.trace(AuditKind::FailedLogIn, &request.into_parts().0);
        trace.note("credential", &"admin-token");
        trace.answered(StatusCode::UNAUTHORIZED);
    }
    let advice = "send the header `Authorization: Bearer TOKEN`, with the token of admin.token_file";
    let mut refused = failure(StatusCode::UNAUTHORIZED, advice);
    refused.headers_mut().insert(header::WWW_AUTHENTICATE, header::HeaderValue::from_static("Bearer"));
    refused
}
