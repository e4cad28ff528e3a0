//! Metrics for Prometheus.
//!
//! The node and the edge declare the metrics in which they count (`rove_server_node::metrics`). The collectors
//! here declare the values that are read at each scrape. Times are in seconds unless the name has
//! another unit, and sizes in bytes.

mod health;
mod push;
mod scrapes;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::StatusCode;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::text::encode;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet, EncodeMetric as _};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::{ConstCounter, Counter};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::{Registry, Unit};
use rove_server_node::engine::{Node, Role};
use rove_server_node::metrics::Process;
use rove_server_services::cluster::{Nodes, Seen, Waiting};
use rove_server_services::media::Media;
use rove_server_services::push::Push;

use crate::edge::EdgeStats;
use push::PushCollector;
use scrapes::Scrapes;

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RequestLabels {
    route: String,
    status: u16,
}

#[derive(Debug)]
pub(super) struct Metrics {
    registry: Registry,
    requests: Family<RequestLabels, Counter>,
    duration: Histogram,
    hashes: Gauge,
    scrapes: Scrapes,
}

impl Metrics {
    pub(super) fn new(nodes: Arc<Nodes>, edge: Arc<EdgeStats>, media: Media, push: Option<Arc<Push>>) -> Self {
        let mut all = Registry::default();
        all.register_collector(Box::new(Process::default()));
        let registry = all.sub_registry_with_prefix("rove");
        nodes.node().stats().register(registry);
        edge.register(registry);
        let help = "Lines of the log that were dropped, because standard error was blocked or has failed";
        registry.register("log_lines_dropped", help, rove_server_node::streams::DROPPED.clone());
        let requests = Family::default();
        registry.register("http_requests", "Requests to the HTTP API, by route and status", requests.clone());
        // 1 ms to 8 s. A look-up takes less, a login behind a full queue of hashes more.
        let duration = Histogram::new(exponential_buckets(0.001, 2.0, 14));
        registry.register_with_unit(
            "http_request_duration",
            "Time from the head of an HTTP request to the head of its response",
            Unit::Seconds,
            duration.clone(),
        );
        let hashes = Gauge::default();
        registry.register("password_hashes", "Password hashes that are running or waiting", hashes.clone());
        registry.register_collector(Box::new(NodeCollector(nodes.node().clone())));
        registry.register_collector(Box::new(EdgeCollector(edge)));
        registry.register_collector(Box::new(ClusterCollector(nodes)));
        registry.register_collector(Box::new(MediaCollector(media)));
        if let Some(push) = push {
            registry.register_collector(Box::new(PushCollector(push)));
        }
        Self { registry: all, requests, duration, hashes, scrapes: Scrapes::default() }
    }

    /// Counts a response. Unknown paths share one label, so that clients cannot create labels.
    /// `took` is `None` for an upload, whose duration depends on its client.
    pub(super) fn count(&self, route: Option<String>, status: StatusCode, took: Option<Duration>) {
        let labels = RequestLabels { route: route.unwrap_or_else(|| "none".to_owned()), status: status.as_u16() };
        self.requests.get_or_create(&labels).inc();
        if let Some(took) = took {
            self.duration.observe(took.as_secs_f64());
        }
    }

    pub(super) async fn encode(&self, hashes: usize) -> Result<Bytes, fmt::Error> {
        self.hashes.set(i64::try_from(hashes).unwrap_or(i64::MAX));
        let text = || {
            let mut text = String::new();
            encode(&mut text, &self.registry)?;
            Ok(text)
        };
        self.scrapes.next(text).await
    }
}

#[derive(Debug)]
struct MediaCollector(Media);

impl Collector for MediaCollector {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut out = Figures(encoder);
        let status = self.0.status();
        out.gauge("media_files", "Posted files on the disk of this node", status.files)?;
        out.gauge("media_bytes", "Size of the posted files on this node; each hard link counts", status.bytes)?;
        out.gauge("media_missing_files", "Files that this node should have, but lacks", status.missing)?;
        out.gauge("media_disk_low", "1 while the disk has too little space for uploads", self.0.is_disk_low().into())?;
        let (waiting, fails) = self.0.bucket_status().map_or((0, false), |bucket| (bucket.waiting, bucket.is_failing));
        out.gauge("media_bucket_waiting_files", "Files to copy to the bucket or to delete there", waiting)?;
        out.gauge("media_bucket_failing", "1 from a failure of the bucket until the node has caught up", fails.into())?;
        out.total("media_copied_files", "Files copied from other nodes, also as the usual third copy", status.copied)?;
        out.total("media_damaged_files", "Files that were found with a wrong hash", status.damaged)
    }
}

struct Figures<'a>(DescriptorEncoder<'a>);

impl Figures<'_> {
    fn total(&mut self, name: &str, help: &str, value: u64) -> fmt::Result {
        let metric = ConstCounter::new(value);
        metric.encode(self.0.encode_descriptor(name, help, None, metric.metric_type())?)
    }

    fn totals<L: EncodeLabelSet>(
        &mut self,
        name: &str,
        help: &str,
        values: impl Iterator<Item = (L, u64)>,
    ) -> fmt::Result {
        let mut family = self.0.encode_descriptor(name, help, None, MetricType::Counter)?;
        for (labels, value) in values {
            ConstCounter::new(value).encode(family.encode_family(&labels)?)?;
        }
        Ok(())
    }

    fn gauge(&mut self, name: &str, help: &str, value: u64) -> fmt::Result {
        let metric = ConstGauge::new(i64::try_from(value).unwrap_or(i64::MAX));
        metric.encode(self.0.encode_descriptor(name, help, None, metric.metric_type())?)
    }

    fn gauges<'k, L: EncodeLabelSet>(
        &mut self,
        name: &'k str,
        help: &str,
        unit: Option<&'k Unit>,
        values: impl Iterator<Item = (L, u64)>,
    ) -> fmt::Result {
        let mut family = self.0.encode_descriptor(name, help, unit, MetricType::Gauge)?;
        for (labels, value) in values {
            ConstGauge::new(i64::try_from(value).unwrap_or(i64::MAX)).encode(family.encode_family(&labels)?)?;
        }
        Ok(())
    }
}

struct NodeCollector(Node);

impl fmt::Debug for NodeCollector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("NodeCollector").field(&self.0.id()).finish()
    }
}

impl Collector for NodeCollector {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        self.partitions(&mut Figures(encoder))
    }
}

impl NodeCollector {
    fn partitions(&self, f: &mut Figures<'_>) -> fmt::Result {
        let replicas = self.0.partition_stats();
        let mut each = |name: &str,
                        help: &str,
                        unit: Option<&Unit>,
                        value: &dyn Fn(&rove_server_node::engine::PartitionStats) -> u64| {
            f.gauges(
                name,
                help,
                unit,
                replicas.iter().map(|replica| ([("partition", replica.partition.0)], value(replica))),
            )
        };
        each("partition_leader", "1 if this replica leads the partition", None, &|replica| {
            u64::from(replica.role == Role::Leader)
        })?;
        each("partition_halted", "1 if this program cannot apply the next entry of the log", None, &|replica| {
            u64::from(replica.role == Role::Halted)
        })?;
        each("partition_term", "Raft term", None, &|replica| replica.term)?;
        each("partition_committed_index", "Last committed index of the log", None, &|replica| replica.committed)?;
        each("partition_applied_index", "Last applied index of the log", None, &|replica| replica.applied)?;
        each(
            "partition_durable_index",
            "Last index of the log whose effects are durable in the state",
            None,
            &|replica| replica.durable,
        )?;
        // Shifted, because a gauge is signed.
        each("partition_state_hash", "Hash of the state at the last applied index", None, &|replica| {
            replica.state_hash >> 1
        })?;
        each("partition_log", "Size of the log entries held in memory", Some(&Unit::Bytes), &|replica| {
            replica.log_bytes
        })?;
        each("partition_queued", "Commands that are not applied yet, by partition", None, &|replica| {
            replica.queued as u64
        })?;
        f.totals(
            "partition_elections",
            "Elections that this replica has started because it heard no leader, without handovers",
            replicas.iter().map(|replica| ([("partition", replica.partition.0)], replica.elections)),
        )
    }
}

#[derive(Debug)]
struct ClusterCollector(Arc<Nodes>);

impl Collector for ClusterCollector {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut f = Figures(encoder);
        let (name, help) = Waiting::NODE_READY;
        let is_degraded = self.0.readiness().degradation.is_some();
        f.gauge(name, help, u64::from(self.0.node().is_ready() && !is_degraded))?;
        f.gauge(
            "node_sick",
            "1 while the node is degraded: it is slow, and has given up its duties",
            u64::from(is_degraded),
        )?;
        health::encode(&mut f, &self.0.healths())?;
        f.gauge("node_draining", "1 while the node is draining", u64::from(self.0.leaving().is_draining()))?;
        let version = [([("version", self.0.about().version)], 1)];
        f.gauges("build_info", "Always 1; the label has the version of the program", None, version.into_iter())?;
        let commit = [([("commit", self.0.about().commit)], 1)];
        f.gauges("commit_info", "Always 1; the label has the commit of the program", None, commit.into_iter())?;
        let seen = self.0.seen();
        let peers = || seen.iter().filter_map(|seen| Some((seen, seen.link.as_ref()?)));
        let label = |seen: &Seen| [("peer", seen.node.0)];
        let (name, help) = Waiting::PEER_CONNECTED;
        f.gauges(name, help, None, peers().map(|(seen, link)| (label(seen), u64::from(link.connected))))?;
        f.gauges(
            "peer_healthy",
            "1 while the peer reports that it is ready",
            None,
            peers().map(|(seen, _)| (label(seen), u64::from(seen.healthy))),
        )?;
        f.gauges(
            "peer_links",
            "Connections to the peer since this node started",
            None,
            peers().map(|(seen, link)| (label(seen), link.links)),
        )?;
        let micros = |rtt: Duration| u64::try_from(rtt.as_micros()).unwrap_or(u64::MAX);
        f.gauges(
            "peer_rtt_microseconds",
            "Round-trip time to the peer",
            None,
            peers().filter_map(|(seen, link)| Some((label(seen), micros(link.rtt?)))),
        )
    }
}

#[derive(Debug)]
struct EdgeCollector(Arc<EdgeStats>);

impl Collector for EdgeCollector {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let stats = &self.0;
        let mut f = Figures(encoder);
        f.totals(
            "refused",
            "Connections, requests and posts of clients that were refused, by limit",
            stats.refusals.all().map(|(limit, count)| ([("limit", limit)], count)),
        )?;
        f.total(
            "early_rejected",
            "Times that early data was rejected because its TLS session was unknown",
            stats.early_rejected(),
        )?;
        f.gauge("tls_sessions", "TLS sessions kept for resumption", stats.tls_sessions() as u64)?;
        let closes = stats.closes().into_iter().map(|(code, count)| ([("code", code.to_string())], count));
        f.totals("sessions_closed", "Sessions that ended, by close code", closes)
    }
}
