//! Health checks between the nodes.
//!
//! Every node queries the status ([`Report`]) of every other node once a second, and keeps the last
//! report with its age. The reports decide:
//!
//! - which nodes clients are sent to (discovery, `Welcome`, `GoAway`);
//! - which nodes may take over leaderships;
//! - what operators see.
//!
//! They decide nothing about data. If a report is wrong for a second, a client makes one failed
//! attempt to connect.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::StreamExt as _;
use futures::future::{BoxFuture, join_all};
use futures::stream::FuturesUnordered;
use parking_lot::{Mutex, RwLock};
use rove_core::backup::Memory;
use rove_core::cluster::discovery::{NodeState, rank};
use rove_core::cluster::health::Health;
use rove_core::cluster::room::Disks;
use rove_core::cluster::steady_clock::Others;
use rove_core::partition::HandoverError;
use rove_protocol::ids::{NodeId, PartitionId};
use rove_server_node::engine::{MoveError, Node};
use rove_server_node::interconnect::{CallError, Interconnect, PeerStatus};
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

use super::health::OwnHealth;
use super::notes::{self, Notes};
use super::pins::PinAnnouncer;
use super::report::{self, HandOver, More, Question, ReplicaReport, Report};
use crate::cluster::Leaving;

/// The interval between two queries of a node. The reports that clients receive are at most this
/// old, and a query costs one packet in each direction.
const ASK_EVERY: Duration = Duration::from_secs(1);
/// The interval for a node that is not ready yet. Clients and leaderships can move there as soon as
/// it is.
const ASK_STARTING_EVERY: Duration = Duration::from_millis(100);
/// The age at which a report is stale, and its node unhealthy: two answers in a row were lost or
/// late.
const STALE: Duration = Duration::from_secs(3);
/// The longest round trip after which the clocks of a peer count. They are then known to half a
/// second, which [`SteadyClock`](rove_core::cluster::steady_clock::SteadyClock) tolerates.
const PROMPT: Duration = Duration::from_secs(1);

/// The part of a node's status that its operator configures.
#[derive(Debug, Clone, Default)]
pub struct About {
    /// `host:port` for clients.
    pub address: String,
    /// The operator's name for the location of the node. May be empty.
    pub region: String,
    /// Keys that clients may pin: the current one, and the next one if it is announced.
    pub pins: Vec<String>,
    /// The number of sessions at which the node reports full load.
    pub full_sessions: usize,
    pub version: &'static str,
    pub commit: &'static str,
}

#[derive(Debug, Clone)]
struct ReceivedReport {
    report: Report,
    notes: Notes,
    asked: Instant,
    at: Instant,
    /// Milliseconds by which the node's wall clock was ahead of this node's monotonic clock, with
    /// an error of at most half the round trip. This node's other clocks may change later.
    clock_ahead_ms: Option<i64>,
    /// The same for the time with which the node timestamps log entries.
    time_ahead_ms: Option<i64>,
}

/// A node, as this one sees it now.
#[derive(Debug, Clone)]
pub struct Seen {
    pub node: NodeId,
    /// The last report. `None` if there is none since this node started.
    pub report: Option<Report>,
    pub age: Duration,
    /// Whether clients should connect to the node.
    pub healthy: bool,
    /// The status of the connection. `None` for this node itself.
    pub link: Option<PeerStatus>,
}

impl Seen {
    /// Returns whether the node is connected, and its report is not stale.
    pub(super) fn is_recent(&self) -> bool {
        self.age <= STALE && self.link.as_ref().is_none_or(|link| link.connected)
    }

    /// Lists the versions of the nodes, if they differ.
    pub fn mixed_versions(nodes: &[Self]) -> Option<String> {
        let mut versions: Vec<_> =
            nodes.iter().filter_map(|seen| Some(seen.report.as_ref()?.version.as_str())).collect();
        versions.sort_unstable();
        versions.dedup();
        (versions.len() > 1).then(|| versions.join(", "))
    }

    /// Returns whether the node may take over leaderships.
    pub fn may_lead(&self) -> bool {
        let takes = |report: &Report| !report.draining && report.more.may_lead;
        let is_able = self.is_recent() && self.report.as_ref().is_some_and(|report| report.more.is_able_to_lead);
        (self.healthy || is_able) && self.report.as_ref().is_some_and(takes)
    }

    /// Returns whether the node is ready, and not draining.
    pub(crate) fn stays(&self) -> bool {
        self.healthy && self.report.as_ref().is_some_and(|report| !report.draining)
    }

    /// Returns the state of the node, as operators see it.
    pub fn state(&self) -> &'static str {
        let connected = self.link.as_ref().is_none_or(|link| link.connected);
        match &self.report {
            _ if !connected => "unreachable",
            Some(report) if report.draining => "draining",
            Some(_) if self.healthy => "ready",
            Some(report) if !report.ready => "not ready",
            _ => "silent",
        }
    }
}

/// The reason why a leadership was not handed over. The messages are for the operator.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TransferError {
    #[error("{0}")]
    UnknownPartition(String),
    #[error("there is no node {node}: the cluster has nodes {known}")]
    UnknownNode { node: NodeId, known: String },
    #[error("partition {0} has no leader; `rove-server cluster status` shows which nodes are down")]
    NoLeader(PartitionId),
    /// The leader has rejected the request, or could not be reached.
    #[error("{0}")]
    Refused(String),
}

pub type CountSessions = Arc<dyn Fn() -> usize + Send + Sync>;
type OtherNotes = Box<dyn Fn() -> Notes + Send + Sync>;
type StoreBackups = Box<dyn Fn(Vec<Memory>) -> BoxFuture<'static, ()> + Send + Sync>;

/// The nodes of the cluster.
pub struct Nodes {
    node: Node,
    about: RwLock<Arc<About>>,
    sessions: CountSessions,
    leaving: Arc<Leaving>,
    cluster: Option<Interconnect>,
    reports: Mutex<BTreeMap<NodeId, ReceivedReport>>,
    /// See [`More::about_to_drain`].
    pub(super) about_to_drain: AtomicBool,
    pub(super) health: Mutex<OwnHealth>,
    settings: Mutex<BTreeMap<String, String>>,
    pub announcer: PinAnnouncer,
    other_notes: OnceLock<OtherNotes>,
    store_backups: OnceLock<StoreBackups>,
}

impl fmt::Debug for Nodes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Nodes").field("node", &self.node.id()).field("about", &self.about()).finish_non_exhaustive()
    }
}

impl Nodes {
    /// Creates the view of `node`. `cluster` is `None` for a node without a cluster.
    pub fn new(
        node: Node,
        about: About,
        sessions: CountSessions,
        leaving: Arc<Leaving>,
        cluster: Option<Interconnect>,
    ) -> Arc<Self> {
        let about = RwLock::new(Arc::new(about));
        Arc::new(Self {
            node,
            about,
            sessions,
            leaving,
            cluster,
            reports: Mutex::default(),
            about_to_drain: AtomicBool::new(false),
            health: Mutex::default(),
            settings: Mutex::default(),
            announcer: PinAnnouncer::default(),
            other_notes: OnceLock::new(),
            store_backups: OnceLock::new(),
        })
    }

    pub fn node(&self) -> &Node {
        &self.node
    }

    pub fn about(&self) -> Arc<About> {
        self.about.read().clone()
    }

    /// Replaces the configured part of this node's status.
    pub fn set_about(&self, about: About) {
        *self.about.write() = Arc::new(about);
    }

    /// Sets the settings in force. The nodes compare those that the cluster's policy lacks.
    pub fn set_settings(&self, settings: &BTreeMap<String, toml::Value>) {
        let policy = self.node.policy();
        let mut compared = notes::shared(settings);
        compared.retain(|key, _| !policy.values.contains_key(key));
        *self.settings.lock() = compared;
    }

    /// Returns the compared settings that are known to be equal on all members.
    pub fn agreed_settings(&self) -> BTreeMap<String, String> {
        let notes = self.notes();
        let mut agreed = self.settings.lock().clone();
        for peer in self.links() {
            agreed.retain(|key, value| notes.get(&peer.node).and_then(|notes| notes.settings.get(key)) == Some(value));
        }
        agreed
    }

    /// Waits until all nodes follow the cluster's policy. Returns those that have not confirmed it.
    pub async fn spread_policy(&self) -> Vec<NodeId> {
        self.node.policy_in_force().await;
        let Some(cluster) = &self.cluster else { return Vec::new() };
        let if_absent = async |peer: PeerStatus| {
            let answer = tokio::time::timeout(STALE, cluster.call(peer.node, Question::Policy.encode())).await;
            let follows = matches!(answer, Ok(Ok(answer)) if report::decode_answer(&answer) == Some(true));
            (!follows).then_some(peer.node)
        };
        join_all(cluster.peers().into_iter().map(if_absent)).await.into_iter().flatten().collect()
    }

    /// Sets the source of [`Notes::problems`] and [`Notes::backups`]. Only the first call counts.
    pub fn set_notes(&self, notes: impl Fn() -> Notes + Send + Sync + 'static) {
        let _ = self.other_notes.set(Box::new(notes));
    }

    /// Sets what stores the peers' memory of the backups. Only the first call counts.
    pub(crate) fn set_store_backups(
        &self,
        store: impl Fn(Vec<Memory>) -> BoxFuture<'static, ()> + Send + Sync + 'static,
    ) {
        let _ = self.store_backups.set(Box::new(store));
    }

    pub fn leaving(&self) -> &Arc<Leaving> {
        &self.leaving
    }

    pub fn sessions(&self) -> usize {
        (self.sessions)()
    }

    pub fn transport(&self) -> Option<&Interconnect> {
        self.cluster.as_ref()
    }

    /// Returns whether this node has no peers.
    pub fn is_alone(&self) -> bool {
        self.cluster.as_ref().is_none_or(|cluster| cluster.peers().is_empty())
    }

    /// Returns the connections to all other nodes.
    pub(super) fn links(&self) -> Vec<PeerStatus> {
        self.cluster.as_ref().map(Interconnect::peers).unwrap_or_default()
    }

    /// Returns the health of the connected nodes whose reports are not stale.
    pub(super) fn reported_healths(&self) -> BTreeMap<NodeId, Health> {
        let connected = self.links().into_iter().filter(|link| link.connected);
        let reports = self.reports.lock();
        let health = |link: PeerStatus| {
            let last = reports.get(&link.node).filter(|last| last.at.elapsed() <= STALE)?;
            Some((link.node, last.notes.health.clone()?))
        };
        connected.filter_map(health).collect()
    }

    /// Queries the status of all peers until `stop` is cancelled.
    pub async fn watch(self: Arc<Self>, stop: CancellationToken) {
        let Some(cluster) = &self.cluster else { return };
        let mut every = tokio::time::interval(ASK_STARTING_EVERY);
        every.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut all_asked: Option<Instant> = None;
        // A slow peer does not delay the others, and has at most one query in progress.
        let mut asked = BTreeSet::new();
        let mut asking = FuturesUnordered::new();
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                Some((peer, _)) = asking.next(), if !asking.is_empty() => {
                    asked.remove(&peer);
                }
                _ = every.tick() => {
                    let is_time = all_asked.is_none_or(|asked| asked.elapsed() >= ASK_EVERY);
                    if is_time {
                        all_asked = Some(Instant::now());
                    }
                    let is_ready = |peer: &NodeId| self.reports.lock().get(peer).is_some_and(|received| received.report.ready);
                    let is_due = |peer: &NodeId| is_time || !is_ready(peer);
                    let peers = cluster.peers().into_iter().map(|peer| peer.node).filter(is_due);
                    for peer in peers.filter(|peer| asked.insert(*peer)) {
                        asking.push(self.ask(cluster, peer));
                    }
                }
            }
        }
    }

    /// Queries the status of a peer. Also returns whether it has answered.
    async fn ask(&self, cluster: &Interconnect, peer: NodeId) -> (NodeId, bool) {
        let asked = Instant::now();
        let answer = cluster.call(peer, Question::Report.encode()).await;
        self.node.stats().delays.note(rove_core::delays::Slow::RoundTrip(peer), asked.elapsed());
        match answer {
            Ok(answer) => {
                if let Some((report, notes)) = Report::decode(&answer) {
                    self.record(peer, report, notes, asked);
                    return (peer, true);
                }
                tracing::debug!(%peer, bytes = answer.len(), "the node's report cannot be decoded");
            }
            Err(CallError::Unlinked) => {}
            Err(error) => tracing::debug!(%peer, %error, "the node does not report its status"),
        }
        (peer, false)
    }

    fn record(&self, peer: NodeId, report: Report, mut notes: Notes, asked: Instant) {
        let took = asked.elapsed();
        let mut reports = self.reports.lock();
        // The query of an operator may overtake a regular one.
        if reports.get(&peer).is_some_and(|last| last.asked > asked) {
            return;
        }
        // The peer may have lost its disk before this node has stored its last news.
        if let Some((new, old)) =
            notes.backups.as_mut().zip(reports.get(&peer).and_then(|last| last.notes.backups.as_ref()))
        {
            new.merge(old);
        }
        if let Some(time_ms) = report.more.time_ms {
            self.node.clock().hear_votes(peer, time_ms, report.more.votes);
        }
        let pins = report.pins.clone();
        let run = report.run;
        // The peer has read its clocks after about half of the round trip. If that took long,
        // because one of the processes was suspended, nothing follows for the clocks.
        let prompt = took < PROMPT;
        let then =
            self.node.clock().monotonic_ms().saturating_sub(u64::try_from((took / 2).as_millis()).unwrap_or(u64::MAX));
        let [clock_ahead_ms, time_ahead_ms] = [report.more.clock_ms, report.more.time_ms]
            .map(|there| if prompt { there.map(|there| difference(there, then)) } else { None });
        let received = ReceivedReport { report, notes, asked, at: Instant::now(), clock_ahead_ms, time_ahead_ms };
        let before = reports.insert(peer, received);
        drop(reports);
        self.node.runs().heard(peer, run);
        let known_pins = before.is_some_and(|before| before.report.pins == pins);
        let about = self.about();
        if !known_pins && self.node.policy().keys.rotation.is_none() && !pins_agree(&about.pins, &pins) {
            tracing::warn!(
                %peer, here = ?about.pins, there = ?pins,
                "the node has another certificate for clients: clients that pin a key cannot move \
                 between the two nodes. Give all nodes the same tls_cert and tls_key; to change the \
                 key, use `rove-server cluster rotate tls`"
            );
        }
    }

    pub fn answer(self: Arc<Self>, question: &Bytes) -> BoxFuture<'static, Bytes> {
        match Question::decode(question) {
            Some(Question::Report) => Box::pin(std::future::ready(self.own().encode(&self.own_notes()))),
            Some(Question::HandOver(HandOver { partition, to })) => Box::pin(async move {
                let done = self.node.hand_over(partition, to).await.map_err(|error| error.to_string());
                report::answer(&done)
            }),
            Some(Question::Time) => Box::pin(std::future::ready(super::time::answer(&self.node))),
            Some(Question::Policy) => {
                Box::pin(async move { report::answer(&self.node.catch_up_policy().await.is_ok()) })
            }
            Some(Question::News(from)) => Box::pin(async move {
                join_all(self.cluster.iter().map(|cluster| self.ask(cluster, from))).await;
                if let Some(store) = self.store_backups.get() {
                    store(self.backups()).await;
                }
                report::answer(&())
            }),
            // `confirmation` answers this one, also before the replicas start.
            Some(Question::Confirm(_)) | None => Box::pin(std::future::ready(Bytes::new())),
        }
    }

    /// Returns when the connected peers have the report of this node, and its memory of the backups
    /// is on their disks. Waits for at most 2 s.
    pub async fn share_notes(&self) {
        let Some(cluster) = &self.cluster else { return };
        let news = Question::News(self.node.id()).encode();
        let told = join_all(cluster.peers().into_iter().map(|peer| cluster.call(peer.node, news.clone())));
        _ = tokio::time::timeout(2 * PROMPT, told).await;
    }

    fn own_notes(&self) -> Notes {
        let mut other = self.other_notes.get().map(|notes| notes()).unwrap_or_default();
        // The node stores the news of its peers only a moment later.
        for theirs in self.backups() {
            other.backups.iter_mut().for_each(|own| own.merge(&theirs));
        }
        other.problems.extend(self.hidden_slowness());
        Notes {
            not_ready: self.why_not_ready(),
            health: self.own_health(),
            peers_not_ready: self.peers_not_ready(),
            settings: self.settings.lock().clone(),
            disk: self.node.disk(),
            commit: self.about().commit.to_owned(),
            ..other
        }
    }

    fn peers_not_ready(&self) -> BTreeMap<NodeId, String> {
        let reports = self.reports.lock();
        let recent = reports.iter().filter(|(_, last)| last.at.elapsed() <= STALE);
        let reasons = recent.filter_map(|(node, last)| Some((*node, last.notes.not_ready.clone()?)));
        reasons.take(notes::RELAYED_PEERS).collect()
    }

    /// Returns what the peers remember of the backups. Stale reports count too.
    pub fn backups(&self) -> Vec<Memory> {
        self.reports.lock().values().filter_map(|last| last.notes.backups.clone()).collect()
    }

    /// Returns the notes of this node, and of the nodes whose reports are not stale.
    pub fn notes(&self) -> BTreeMap<NodeId, Notes> {
        let own = (self.node.id(), self.own_notes());
        let reports = self.reports.lock();
        let recent = reports.iter().filter(|(_, last)| last.at.elapsed() <= STALE);
        recent.map(|(node, last)| (*node, last.notes.clone())).chain([own]).collect()
    }

    /// Returns the disks of the nodes whose reports are not stale.
    pub fn disks(&self) -> Disks {
        Disks(self.notes().into_iter().map(|(node, notes)| (node, notes.disk)).collect())
    }

    pub fn own(&self) -> Report {
        // Before `draining`, which is set before this flag is cleared. So no report has neither.
        let about_to_drain = self.about_to_drain.load(Ordering::SeqCst);
        let (time_ms, doubts_time) = self.node.clock().steady_ms();
        let sessions = self.sessions();
        let about = self.about();
        let load = sessions.saturating_mul(1_000) / about.full_sessions.max(1);
        let replicas = self.node.partition_stats();
        let readiness = self.readiness();
        let stalled = readiness.degradation.is_some() || replicas.iter().any(|replica| replica.stalled);
        let replicas = replicas.into_iter().map(|replica| ReplicaReport {
            partition: replica.partition,
            role: ReplicaReport::number(replica.role),
            leader: replica.leader,
            term: replica.term,
            last: replica.last,
            committed: replica.committed,
            applied: replica.applied,
            durable: replica.durable,
        });
        Report {
            address: about.address.clone(),
            region: about.region.clone(),
            pins: about.pins.clone(),
            sessions: sessions as u64,
            load_permille: u16::try_from(load).unwrap_or(u16::MAX),
            ready: readiness.not_ready().is_none(),
            draining: self.leaving.is_draining(),
            version: about.version.to_owned(),
            boot: self.node.boot(),
            partitions: replicas.collect(),
            more: More {
                clock_ms: Some(self.node.clock().wall_ms()),
                may_lead: !self.node.is_clock_far() && !stalled && !self.node.is_restoring(),
                time_ms,
                doubts_time,
                votes: self.node.clock().votes(),
                about_to_drain,
                is_able_to_lead: readiness.is_able_to_lead(),
            },
            run: self.node.runs().present(),
        }
    }

    /// Compares the clocks of the other nodes with `wall_ms`, this node's wall clock. Stale reports
    /// and disconnected nodes are left out. Also returns the times that their nodes are sure of.
    pub fn clocks(&self, wall_ms: u64) -> (Others, Vec<i64>) {
        let own = difference(wall_ms, self.node.clock().monotonic_ms());
        let peers: Vec<_> = self.cluster.iter().flat_map(Interconnect::peers).collect();
        let received = self.reports.lock();
        let connected = peers.iter().filter(|peer| peer.connected).filter_map(|peer| received.get(&peer.node));
        let lately: Vec<_> = connected.filter(|received| received.at.elapsed() <= STALE).collect();
        let ahead = |clock: Option<i64>| Some(clock?.saturating_sub(own));
        let others = Others {
            nodes: peers.len() + 1,
            ahead_ms: lately.iter().filter_map(|received| ahead(received.clock_ahead_ms)).collect(),
            time_ahead_ms: lately.iter().filter_map(|received| ahead(received.time_ahead_ms)).max(),
        };
        let sure = lately.iter().filter(|received| !received.report.more.doubts_time);
        (others, sure.filter_map(|received| ahead(received.time_ahead_ms)).collect())
    }

    /// Returns all nodes, including this one, ordered by id.
    pub fn seen(&self) -> Vec<Seen> {
        let own = self.own();
        let healthy = own.ready;
        let mut all = vec![Seen { node: self.node.id(), report: Some(own), age: Duration::ZERO, healthy, link: None }];
        let received = self.reports.lock();
        for link in self.cluster.iter().flat_map(Interconnect::peers) {
            let last = received.get(&link.node);
            let age = last.map_or(Duration::MAX, |last| last.at.elapsed());
            all.push(Seen {
                node: link.node,
                healthy: link.connected && age <= STALE && last.is_some_and(|last| last.report.ready),
                report: last.map(|last| last.report.clone()),
                age,
                link: Some(link),
            });
        }
        drop(received);
        all.sort_by_key(|seen| seen.node);
        all
    }

    /// Like [`Nodes::seen`], but asks all peers first, because a report from a second ago may be
    /// wrong. A peer that does not answer is not healthy. Takes up to 5 s.
    pub async fn seen_afresh(&self) -> Vec<Seen> {
        let Some(cluster) = &self.cluster else { return self.seen() };
        let answers = join_all(cluster.peers().into_iter().map(|peer| self.ask(cluster, peer.node))).await;
        let mut all = self.seen();
        for seen in all.iter_mut().filter(|seen| seen.link.is_some()) {
            // A quick answer may be stale by now, if another peer was slow.
            seen.healthy = answers.contains(&(seen.node, true)) && seen.report.as_ref().is_some_and(|last| last.ready);
        }
        all
    }

    /// Returns the nodes that clients may connect to, the best one first. A node is left out until
    /// it has reported its address to this process.
    pub fn ranked(&self, region: &str) -> Vec<NodeState> {
        let state = |seen: Seen| {
            let report = seen.report?;
            Some(NodeState {
                node: seen.node,
                address: report.address,
                region: report.region,
                healthy: seen.healthy,
                draining: report.draining,
                load_permille: report.load_permille,
            })
        };
        rank(self.seen().into_iter().filter_map(state).collect(), region)
    }

    /// Returns the nodes for clients that have to leave this one, the best one first for its
    /// region.
    pub fn others(&self) -> Vec<NodeState> {
        let mut others = self.ranked(&self.about().region);
        others.retain(|state| state.node != self.node.id());
        others
    }

    /// Returns whether another node may take over leaderships.
    pub fn has_heir(&self) -> bool {
        self.seen().iter().any(|seen| seen.node != self.node.id() && seen.may_lead())
    }

    /// Returns whether another node is ready for clients, and not draining.
    pub fn has_ready_peer(&self) -> bool {
        self.others().iter().any(|other| other.healthy && !other.draining)
    }

    /// Hands over the leadership of a partition to node `to`. Any node may be the present leader.
    pub async fn hand_over(&self, partition: PartitionId, to: NodeId) -> Result<(), TransferError> {
        let seen = self.seen();
        let Some(heir) = seen.iter().find(|seen| seen.node == to) else {
            let known = seen.iter().map(|seen| seen.node.to_string()).collect::<Vec<_>>().join(", ");
            return Err(TransferError::UnknownNode { node: to, known });
        };
        if heir.report.as_ref().is_some_and(|report| !report.more.may_lead) {
            let why = format!(
                "node {to} cannot lead while its clock is wrong, its disk is slow, or its state is damaged: see its log"
            );
            return Err(TransferError::Refused(why));
        }
        let leader = match self.node.hand_over(partition, to).await {
            Ok(()) => return Ok(()),
            Err(MoveError::Refused(HandoverError::NotLeader { leader: Some(leader) })) => leader,
            Err(MoveError::Refused(HandoverError::NotLeader { leader: None })) => {
                return Err(TransferError::NoLeader(partition));
            }
            Err(error @ MoveError::UnknownPartition { .. }) => {
                return Err(TransferError::UnknownPartition(error.to_string()));
            }
            Err(error) => return Err(TransferError::Refused(error.to_string())),
        };
        if leader == to {
            return Err(TransferError::Refused(HandoverError::Leads(to).to_string()));
        }
        let refused = |why: String| TransferError::Refused(format!("node {leader} leads partition {partition}: {why}"));
        let Some(cluster) = &self.cluster else { return Err(TransferError::NoLeader(partition)) };
        let question = Question::HandOver(HandOver { partition, to }).encode();
        let answer = cluster.call(leader, question).await.map_err(|error| refused(error.to_string()))?;
        match report::decode_answer::<Result<(), String>>(&answer) {
            Some(done) => done.map_err(refused),
            None => Err(refused("it runs another version; run this command on that node".to_owned())),
        }
    }
}

/// Returns by how much `there` is later than `here`.
fn difference(there: u64, here: u64) -> i64 {
    let apart = i64::try_from(there.abs_diff(here)).unwrap_or(i64::MAX);
    if there >= here { apart } else { -apart }
}

/// Returns whether a client that pins the key of one node can connect to the other.
fn pins_agree(here: &[String], there: &[String]) -> bool {
    // The first pin is that of the certificate in use.
    let current = |pins: &[String]| pins.first().cloned();
    current(here) == current(there) || here.is_empty() || there.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pins_agree_if_the_current_keys_are_equal() {
        let pins = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        assert!(pins_agree(&pins(&["a"]), &pins(&["a", "b"])));
        assert!(!pins_agree(&pins(&["a", "b"]), &pins(&["b"])));
        assert!(!pins_agree(&pins(&["a"]), &pins(&["b"])));
    }
}
