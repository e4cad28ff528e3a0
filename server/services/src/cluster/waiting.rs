//! What a node reports until it has joined its cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::response::{IntoResponse as _, Response};
use http::header;
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use rove_core::cluster::membership::MemberMap;
use rove_protocol::ids::NodeId;
use rove_server_node::metrics::OPEN_METRICS;

use super::MapKeeper;
use super::notes::listed;

/// The interval of log messages while this node waits for others.
pub(super) const LOG_EVERY: Duration = Duration::from_secs(5);

/// A node that starts. A node of a cluster may wait for the others for any length of time.
#[derive(Debug, Default)]
pub struct Waiting(OnceLock<Arc<MapKeeper>>);

impl Waiting {
    /// The name and the help of the two metrics that a running node has too.
    pub const NODE_READY: (&str, &str) = ("node_ready", "1 if the node has replayed its log and serves clients");
    pub const PEER_CONNECTED: (&str, &str) = ("peer_connected", "1 while this node is connected to the peer");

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
        let mut registry = Registry::with_prefix("rove");
        let connected = Family::<_, Gauge>::default();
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

impl MapKeeper {
    /// Waits until this node belongs to a cluster. Meanwhile, logs which nodes are missing.
    pub async fn formed(&self) -> MemberMap {
        let mut rebuild = self.rebuild.subscribe();
        loop {
            tokio::select! {
                // This cannot fail, because `self` has the sender.
                Ok(_) = rebuild.wait_for(Option::is_some) => if let Some(map) = self.formation.lock().map() {
                    return map.clone();
                },
                () = tokio::time::sleep(LOG_EVERY) => self.log_missing_nodes(),
            }
        }
    }

    fn log_missing_nodes(&self) {
        if let Some(why) = self.excluded() {
            tracing::warn!("waiting to be admitted to the cluster: {why}");
        } else if !self.formation.lock().may_found() {
            tracing::info!("waiting {}", self.waits_for().unwrap_or_default());
        } else {
            let (missing, why) = self.missing();
            tracing::info!(?missing, ?why, "waiting for the other nodes, to form the cluster");
        }
    }

    /// Returns the nodes without which the cluster cannot be formed, and the errors of the attempts
    /// to connect to them.
    fn missing(&self) -> (BTreeSet<u64>, BTreeMap<u64, String>) {
        let missing: BTreeSet<u64> = self.formation.lock().missing().iter().map(|node| node.0).collect();
        let failed = self.links().into_iter().filter(|peer| missing.contains(&peer.node.0) && !peer.connected);
        let why = failed.filter_map(|peer| Some((peer.node.0, peer.last_error?))).collect();
        (missing, why)
    }

    /// Returns why the cluster does not admit this node, as the node has found itself, or as one of
    /// the `awaited` nodes says. A node that has lost its disk knows nothing about that.
    pub(super) fn why_not_admitted(&self, awaited: &[NodeId]) -> Option<String> {
        if let Some(why) = self.excluded() {
            return Some(why.to_string());
        }
        let mut peers = self.links();
        peers.retain(|peer| awaited.contains(&peer.node) && !self.is_without_disk(peer.node));
        peers.into_iter().find_map(|peer| Some(format!("node {} refuses it, and {}", peer.node, peer.refusal?)))
    }

    /// Continues the sentence "the node waits", if its replicas cannot start yet.
    fn waits_for(&self) -> Option<String> {
        let (missing, why) = self.missing();
        let could_confirm = self.could_confirm.lock().clone();
        let errors = why.iter().map(|(node, error)| format!("node {node}: {error}"));
        if let Some(why) = self.why_not_admitted(&could_confirm) {
            Some(format!("to be admitted to the cluster: {why}"))
        } else if self.map().is_none() && !self.formation.lock().may_found() {
            let first = format!(
                "to be added to its cluster, because its data directory is empty. For a new cluster, run \
                 `rove-server cluster init` on one node. The cluster adds a node from `rove-server join` by itself. If \
                 the disk of data_dir is not mounted, mount it and restart. If all nodes have lost their data, restore \
                 a backup, or delete rove.founded to start over. If this node has lost its data, run on another node: \
                 rove-server cluster replace {}",
                self.me
            );
            Some(std::iter::once(first).chain(errors).collect::<Vec<_>>().join("\n  "))
        } else if !missing.is_empty() {
            let first = format!("for {} to form the cluster", listed("node", &missing));
            Some(std::iter::once(first).chain(errors).collect::<Vec<_>>().join("\n  "))
        } else if !could_confirm.is_empty() {
            Some(format!(
                "for a confirmation that its data directory is not an old copy, from {}. If such a node has \
                 moved, put its address into cluster.peers, and restart. If no such node can be started, \
                 run: rove-server cluster trust --config rove.toml",
                listed("node", &could_confirm)
            ))
        } else {
            None
        }
    }
}
