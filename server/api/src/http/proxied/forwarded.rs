//! Gives each request of a proxy that ends TLS the address of its client.
//!
//! Only requests over TCP pass here. The same machine may relay QUIC, and then the client writes
//! all fields.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use axum::Router;
use axum::extract::{ConnectInfo, Request, State};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse as _, Response};
use http::HeaderMap;
use rove_protocol::registry::ErrorCode;
use rove_server_node::limits::table::REQUESTS;
use rove_server_node::limits::{Limit, Places, Share};

use super::TrustedProxies;
use super::chain::{FORWARDED_FOR, from_the_right, sender};
use crate::edge::EdgeStats;
use crate::http::api::Peer;
use crate::http::error::ApiError;
use crate::http::{notifications, request};

/// Forwarded requests in a row that show a proxy with a public address: about one load of the web
/// chat. Single ones come from scanners, and from the proxies of the users' companies.
const IN_A_ROW: u64 = 16;

struct Forwarding {
    proxies: TrustedProxies,
    /// Counts requests from their head on, so that slow bodies of one network cannot occupy all
    /// connections of the proxy.
    requests: Arc<Places>,
    in_a_row: AtomicU64,
    stats: Arc<EdgeStats>,
}

impl TrustedProxies {
    /// Returns a router for TCP, whose handlers see the forwarded addresses.
    pub fn before(self, router: Router, stats: Arc<EdgeStats>) -> Router {
        let requests = Places::new(Share { total: usize::MAX, ..REQUESTS });
        let state = Forwarding { proxies: self, requests, in_a_row: AtomicU64::new(0), stats };
        router.layer(middleware::from_fn_with_state(Arc::new(state), forward))
    }
}

async fn forward(State(state): State<Arc<Forwarding>>, Peer(peer): Peer, mut request: Request, next: Next) -> Response {
    if !state.proxies.forwards(peer) {
        state.look_for_proxy(peer.to_canonical(), request.headers());
        return next.run(request).await;
    }
    let sender = sender(peer, request.headers(), |address| state.proxies.forwards(address));
    request.extensions_mut().insert(ConnectInfo(SocketAddr::new(sender.address, 0)));
    request.extensions_mut().insert(Peer(sender.counted_as));
    if let Ok(_place) = state.requests.enter(sender.counted_as) {
        return next.run(request).await;
    }
    state.stats.refusals.count(Limit::RequestsOfNetwork);
    let (head, body) = request.into_parts();
    let mut response = ApiError::new(ErrorCode::Busy, "too many requests are in progress; try again").into_response();
    if head.uri.path() == notifications::PATH {
        response = notifications::retry_instead_of_error(response);
    }
    request::answer_early(head.version, response, body)
}

impl Forwarding {
    /// Counts a request that seems to come from a proxy that the operator has not named.
    fn look_for_proxy(&self, peer: IpAddr, fields: &HeaderMap) {
        let is_forwarded = [FORWARDED_FOR, "forwarded", "x-real-ip"].into_iter().any(|name| fields.contains_key(name));
        // The PROXY protocol has already named this client.
        if !is_forwarded || (!peer.is_loopback() && from_the_right(fields).next() == Some(peer)) {
            return self.in_a_row.store(0, Ordering::Relaxed);
        }
        let is_near = match peer {
            IpAddr::V4(v4) => v4.is_loopback() || v4.is_private(),
            IpAddr::V6(v6) => v6.is_loopback() || v6.is_unique_local(),
        };
        let is_proxy = is_near || self.in_a_row.fetch_add(1, Ordering::Relaxed) >= IN_A_ROW;
        // The warning becomes rarer, and so cannot fill the log.
        if is_proxy && (self.stats.unnamed_proxy_requests.inc() + 1).is_power_of_two() {
            tracing::warn!(%peer, "a forwarded address is ignored; if this is your proxy, add it to forwarding_proxies");
        }
    }
}

#[cfg(test)]
mod tests {
    use axum::body::Body;
    use axum::routing::get;
    use futures::FutureExt as _;
    use tower::ServiceExt as _;

    use super::*;

    /// Returns a router whose requests never end.
    fn router(stats: &Arc<EdgeStats>) -> Router {
        let router = Router::new().route("/", get(std::future::pending::<()>));
        TrustedProxies::default().with_forwarding(vec!["127.0.0.1/32".parse().unwrap()]).before(router, stats.clone())
    }

    fn from(peer: [u8; 4], client: &str) -> Request {
        let request = Request::builder().extension(ConnectInfo(SocketAddr::from((peer, 1))));
        request.header(FORWARDED_FOR, client).body(Body::empty()).unwrap()
    }

    #[test]
    fn each_network_behind_a_proxy_has_its_own_places() {
        let router = router(&Arc::default());
        let mut open = Vec::new();
        for client in ["192.0.2.1", "198.51.100.1", "unknown"] {
            for count in 0..=REQUESTS.per_network {
                let mut answer = Box::pin(router.clone().oneshot(from([127, 0, 0, 1], client)));
                let status = answer.as_mut().now_or_never().map(|it| it.unwrap().status().as_u16());
                assert_eq!(status, (count == REQUESTS.per_network).then_some(503), "{client}: {count}");
                open.push(answer);
            }
        }
    }

    #[test]
    fn a_near_proxy_is_noticed_at_once_and_a_far_one_after_many_requests() {
        for (peer, noticed) in
            [([127, 0, 0, 1], 0), ([10, 0, 0, 9], IN_A_ROW + 1), ([192, 0, 2, 9], 1), ([192, 0, 2, 1], 0)]
        {
            let stats = Arc::default();
            let router = router(&stats);
            for _ in 0..=IN_A_ROW {
                assert!(router.clone().oneshot(from(peer, "192.0.2.1")).now_or_never().is_none());
            }
            assert_eq!(stats.unnamed_proxy_requests.get(), noticed, "{peer:?}");
        }
    }
}
