//! The admin interface over HTTPS, for operators and monitoring on other machines.

use std::path::PathBuf;
use std::sync::Arc;

use axum::{Router, middleware};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::access::{KnownKeys, authenticate};
use crate::http::{TcpTls, TrustedProxies, serve_tcp};

/// Where and how other machines reach the admin interface.
pub struct Remote {
    pub listener: TcpListener,
    pub tls: Arc<rustls::ServerConfig>,
    pub token_file: Option<PathBuf>,
}

impl Remote {
    pub(super) fn serve(self, router: Router, keys: Arc<KnownKeys>, stop: CancellationToken) -> JoinHandle<()> {
        let router = router.layer(middleware::from_fn_with_state((keys, self.token_file), authenticate));
        // The limits for connections are those of clients, but with places of their own. So
        // refusals do not count as those of clients either.
        let tls = TcpTls { config: self.tls, optional_on_loopback: false };
        tokio::spawn(serve_tcp(self.listener, TrustedProxies::default(), tls, router, Arc::default(), stop))
    }
}
