//! Watches when the certificates in use expire: sets metrics, and warns in the log.

use std::sync::Arc;
use std::time::Duration;

use rove_server_node::engine::{Node, NodeStats};
use rove_server_node::interconnect::Interconnect;
use rove_server_node::tls::{Served, WARN_BEFORE, now};
use tokio_util::sync::CancellationToken;

const REPLACE: &str = "replace the file, then run `rove-server reload`";
/// The interval of warnings.
const WARN_EVERY: Duration = Duration::from_secs(12 * 3_600);
/// The interval of updates of the metrics. The node loads a renewed `cluster.certificate` without a
/// reload.
const UPDATE_EVERY: Duration = Duration::from_secs(60);

/// The certificates that new connections are served. The files may be newer.
pub struct Expiry {
    node: Node,
    clients: Arc<Served>,
    nodes: Option<Interconnect>,
}

impl Expiry {
    /// `clients` is the certificate for clients; `nodes` has the one for the other nodes, if the
    /// node is in a cluster. Sets the metrics.
    pub fn new(node: Node, clients: Arc<Served>, nodes: Option<Interconnect>) -> Arc<Self> {
        let expiry = Arc::new(Self { node, clients, nodes });
        expiry.update_metrics();
        expiry
    }

    /// Updates the metrics and warns, until `stop` is cancelled.
    pub async fn watch(self: Arc<Self>, stop: CancellationToken) {
        let mut updates = tokio::time::interval(UPDATE_EVERY);
        let mut warnings = tokio::time::interval(WARN_EVERY);
        loop {
            tokio::select! {
                _ = updates.tick() => self.update_metrics(),
                _ = warnings.tick() => self.warn_if_soon(),
                () = stop.cancelled() => return,
            }
        }
    }

    pub fn update_metrics(&self) {
        let NodeStats { certificate_begins, certificate_expires, node_certificate_expires, .. } = self.node.stats();
        let validity = self.clients.current().validity();
        certificate_begins.set(validity.from);
        certificate_expires.set(validity.until);
        if let Some(cluster) = &self.nodes {
            node_certificate_expires.set(cluster.certificate_expires());
        }
    }

    fn warn_if_soon(&self) {
        let clients = self.clients.current().validity();
        let now = now();
        if clients.ends_soon(now) {
            match self.clients.issued() {
                Some(_) => warn("acme", clients.left(now), "`rove-server cluster status` shows why it is not renewed"),
                None => warn("tls_cert", clients.left(now), REPLACE),
            }
        }
        let left = self.nodes.as_ref().map(|cluster| cluster.certificate_expires().saturating_sub(now));
        if let Some(left) = left.filter(|left| *left < WARN_BEFORE) {
            warn("cluster.certificate", left, REPLACE);
        }
    }
}

fn warn(key: &'static str, left: u64, advice: &str) {
    if left == 0 {
        tracing::error!(key, "the certificate has expired and new connections fail: {advice}");
    } else {
        tracing::warn!(key, days = left / (24 * 3_600), "the certificate expires soon: {advice}");
    }
}
