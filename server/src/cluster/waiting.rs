//! What a node reports until it has joined its cluster.

use std::sync::{Arc, OnceLock};

use axum::response::{IntoResponse as _, Response};
use http::header;
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::MapKeeper;
use crate::metrics::OPEN_METRICS;

/// A node that starts. A node of a cluster may wait for the others for any length of time.
#[derive(Debug, Default)]
pub struct Waiting(OnceLock<Arc<MapKeeper>>);

impl Waiting {
    /// The name and the help of the two metrics that a running node has too.
    pub(crate) const NODE_READY: (&str, &str) = ("node_ready", "1 if the node has replayed its log and serves clients");
    pub(crate) const PEER_CONNECTED: (&str, &str) = ("peer_connected", "1 while this node is connected to the peer");

    /// Notes that the node has opened its data directory, and waits for the nodes of `keeper`.
    pub fn with_keeper(&self, keeper: Arc<MapKeeper>) {
        // Called once.
        let _ = self.0.set(keeper);
    }

    /// Returns the end of the sentence "the node waits …", if it waits for other nodes.
    pub fn waits_for(&self) -> Option<String> {
        self.0.get().and_then(|keeper| keeper.waits_for())
    }

    /// Returns what the node waits for, and what the operator can do.
    pub fn reason(&self) -> String {
        match self.waits_for() {
            Some(what) => format!("the node runs, but waits {what}"),
            None => "the node is starting; try again".to_owned(),
        }
    }

    /// Returns the metrics that exist before the replicas run. Their alerts then tell a node that
    /// waits from one that is down.
    pub fn metrics(&self) -> Response {
        let (mut registry, connected) = (Registry::with_prefix("rove"), Family::<_, Gauge>::default());
        for peer in self.0.get().map(|keeper| keeper.links()).unwrap_or_default() {
            connected.get_or_create(&[("peer", peer.node.0)]).set(peer.connected.into());
        }
        registry.register(Self::NODE_READY.0, Self::NODE_READY.1, Gauge::<i64>::default());
        registry.register(Self::PEER_CONNECTED.0, Self::PEER_CONNECTED.1, connected);
        let mut text = String::new();
        // Writing to a string cannot fail.
        let _ = encode(&mut text, &registry);
        ([(header::CONTENT_TYPE, OPEN_METRICS)], text).into_response()
    }
}
