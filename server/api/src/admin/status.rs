//! The status of the cluster as one node sees it, as JSON and as a table.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use rove_core::cluster::membership::MemberMap;
use rove_core::cluster::room::Disks;
use rove_core::thin::Holding;
use rove_protocol::ids::{NodeId, PartitionId};
use rove_server_node::engine::Role;
use rove_server_services::backup::BackupStatus;
use rove_server_services::cluster::notes::{self, Notes};
use rove_server_services::cluster::report::ReplicaReport;
use rove_server_services::cluster::spread::{self, SpreadStatus};
use rove_server_services::cluster::status::{MemberStatus, MembersStatus};
use rove_server_services::cluster::{DrainPhase, DrainProgress, Why};
use rove_server_services::cluster::{Nodes, Seen};
use serde::{Deserialize, Serialize};

use super::links::{self, LinkStatus, milliseconds};

/// A replica may lag by this many entries without a warning: so many can be in flight at any
/// moment.
const NORMAL_LAG: u64 = 1_000;

/// The answer to `GET /v1/status`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Status {
    /// The queried node.
    pub node: u64,
    pub nodes: Vec<NodeStatus>,
    /// The links between the running nodes.
    #[serde(default)]
    pub links: Vec<LinkStatus>,
    /// All partitions; the first is the directory (0).
    pub partitions: Vec<PartitionStatus>,
    /// The progress of the queried node's drain.
    pub drain: DrainProgress,
    /// The cluster membership and the progress of a change. `None` on a single node.
    #[serde(default)]
    pub members: Option<MembersStatus>,
    /// Left out while every node has the whole history and should keep it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<SpreadStatus>,
    /// The apply version in force, as far as the queried node knows.
    pub apply_version: u16,
    /// `None` unless the queried node writes backups.
    #[serde(default)]
    pub backup: Option<BackupStatus>,
    /// The node that writes the backups, if it runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup_node: Option<u64>,
    /// Problems that need the operator's attention.
    pub warnings: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct NodeStatus {
    pub node: u64,
    /// The address for clients; empty if the node has not reported it.
    pub address: String,
    pub region: String,
    /// `ready`, `draining`, `not ready`, `silent` or `unreachable`.
    pub state: String,
    /// Why the node is `not ready` or `unreachable`, if that is known.
    #[serde(default)]
    pub reason: Option<String>,
    /// The version of the program; empty if the node has not reported it.
    pub version: String,
    /// The commit of the program; empty if the node has not reported it.
    #[serde(default)]
    pub commit: String,
    /// How many times the node was started with its data directory.
    pub boot: u64,
    pub sessions: u64,
    /// Sessions in thousandths of the limit (`max_connections`).
    pub load_permille: u16,
    /// Connections made with this node since the queried node started; 0 for the queried node
    /// itself.
    pub links: u64,
    /// The round-trip time to this node, in microseconds.
    pub rtt_us: Option<u64>,
    /// The time of a write to the node's Raft log, in microseconds. While a write hangs, its time
    /// so far.
    #[serde(default)]
    pub sync_us: Option<u64>,
    /// The age of the node's last report, in milliseconds.
    pub age_ms: Option<u64>,
    /// The reason why there is no connection to this node.
    pub last_error: Option<String>,
}

impl NodeStatus {
    /// Returns the sessions and the load as text, unless the node's last report is stale.
    fn usage(&self) -> Option<[String; 2]> {
        if matches!(self.state.as_str(), "silent" | "unreachable") {
            return None;
        }
        Some([self.sessions.to_string(), format!("{}.{} %", self.load_permille / 10, self.load_permille % 10)])
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct PartitionStatus {
    /// The number of the partition; 0 is the directory.
    pub partition: u16,
    /// The leader, if it is known.
    pub leader: Option<u64>,
    pub term: u64,
    /// The highest index known to be committed.
    pub committed: u64,
    pub replicas: Vec<ReplicaStatus>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ReplicaStatus {
    pub node: u64,
    /// `follower`, `learner`, `candidate`, `leader`, `restoring` (it votes, but its state is
    /// lost), or `halted` (it votes, but its program cannot apply an entry).
    pub role: String,
    pub applied: u64,
    /// The last index whose effects are durable in the state.
    pub durable: u64,
    /// Committed entries that the replica has not applied yet.
    pub lag: u64,
    /// `whole`, `thin` or `filling`.
    #[serde(default)]
    pub history: Holding,
    /// How much of the history a filling replica has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub filled_percent: Option<u8>,
}

impl Status {
    /// Builds the status from what this node knows now. `seen` has the state of each node.
    pub(super) fn new(
        nodes: &Nodes,
        seen: &[Seen],
        drain: DrainProgress,
        members: Option<MembersStatus>,
        map: Option<&MemberMap>,
    ) -> Self {
        let seen = &without_wrong_advice(seen, members.as_ref().map_or(&[], |members| &members.lost));
        let mut partitions = partitions(seen);
        let notes = nodes.notes();
        let disks = nodes.disks();
        for partition in &mut partitions {
            partition.add_history(&disks);
        }
        let mut warnings = warnings(seen, &notes, &partitions);
        let links = LinkStatus::all(&nodes.healths());
        warnings.extend(links.iter().filter_map(LinkStatus::warning));
        let without_disk = members.as_ref().map_or(&[][..], |members| &members.without_disk);
        warnings.extend(map.iter().flat_map(|map| spread::warnings(map, &disks, without_disk)));
        let history = map.map(|map| SpreadStatus::new(map, &disks)).filter(|now| now.spread || now.to_fill > 0);
        if nodes.leaving().why() == Some(Why::Minority) {
            // Another node may still reach the leader. Nothing is lost then.
            let lacks = nodes.node().unreachable();
            let is_led = |one: &PartitionStatus| one.leader.is_some() || !lacks.contains(&PartitionId(one.partition));
            let warning = if partitions.iter().all(is_led) && nodes.has_ready_peer() {
                "this node does not reach all leaders, and moves its sessions to other nodes"
            } else {
                "this node reaches no majority: it serves only history, and moves its sessions to \
                 other nodes. If the other nodes are lost with their disks, save its data with \
                 `rove-server backup run --alone`"
            };
            warnings.insert(0, warning.to_owned());
        }
        if nodes.node().stats().state_damaged.get() != 0 {
            let what = "files of the conversations or the directory are damaged, and no other node has a copy";
            warnings.insert(0, format!("{what}: check the disk, and restore a backup"));
        }
        if nodes.node().is_clock_far() {
            let ahead = nodes.node().stats().clock_ahead_milliseconds.get();
            let length = ahead.unsigned_abs();
            let side = if ahead > 0 { "ahead of" } else { "behind" };
            warnings.insert(0, format!("this node's clock is {length} ms {side} the others: it cannot lead"));
        }
        warnings.extend(members.iter().flat_map(MembersStatus::warnings));
        let nodes_seen = seen.iter().map(|seen| node(seen, &notes)).collect();
        let apply_version = nodes.node().apply_version();
        let node = nodes.node().id().0;
        Self {
            node,
            nodes: nodes_seen,
            links,
            partitions,
            drain,
            members,
            history,
            apply_version,
            backup: None,
            backup_node: None,
            warnings,
        }
    }
}

/// Changes the errors of the links to `lost` nodes. They recommend to replace the node, which needs
/// a majority.
fn without_wrong_advice(seen: &[Seen], lost: &[u64]) -> Vec<Seen> {
    let mut seen = seen.to_vec();
    for link in seen.iter_mut().filter(|seen| lost.contains(&seen.node.0)).filter_map(|seen| seen.link.as_mut()) {
        link.last_error = Some("it has lost its data directory".to_owned());
    }
    seen
}

/// Returns why a node is not ready or unreachable.
fn reason(seen: &Seen, notes: &BTreeMap<NodeId, Notes>) -> Option<String> {
    match seen.link.as_ref().filter(|link| !link.connected) {
        Some(link) => link.last_error.clone(),
        None if seen.healthy => None,
        None => notes.get(&seen.node)?.not_ready.clone(),
    }
}

fn node(seen: &Seen, notes: &BTreeMap<NodeId, Notes>) -> NodeStatus {
    let report = seen.report.as_ref();
    let link = seen.link.as_ref();
    let whole = |duration: Duration, unit: u128| u64::try_from(duration.as_micros() / unit).unwrap_or(u64::MAX);
    NodeStatus {
        node: seen.node.0,
        address: report.map(|report| report.address.clone()).unwrap_or_default(),
        region: report.map(|report| report.region.clone()).unwrap_or_default(),
        state: seen.state().to_owned(),
        reason: reason(seen, notes),
        version: report.map(|report| report.version.clone()).unwrap_or_default(),
        commit: notes.get(&seen.node).map(|notes| notes.commit.clone()).unwrap_or_default(),
        boot: report.map_or(0, |report| report.boot),
        sessions: report.map_or(0, |report| report.sessions),
        load_permille: report.map_or(0, |report| report.load_permille),
        links: link.map_or(0, |link| link.links),
        rtt_us: link.and_then(|link| link.rtt).map(|rtt| whole(rtt, 1)),
        sync_us: notes
            .get(&seen.node)
            .and_then(|notes| notes.health.as_ref())
            .map(|health| whole(health.sync_time(), 1)),
        age_ms: report.map(|_| whole(seen.age, 1_000)),
        last_error: link.filter(|link| !link.connected).and_then(|link| link.last_error.clone()),
    }
}

fn partitions(seen: &[Seen]) -> Vec<PartitionStatus> {
    let mut by_partition: BTreeMap<u16, Vec<(u64, ReplicaReport)>> = BTreeMap::new();
    for seen in seen {
        // The last report of a node that is no longer connected is stale.
        if seen.link.as_ref().is_some_and(|link| !link.connected) {
            continue;
        }
        for replica in seen.report.iter().flat_map(|report| &report.partitions) {
            by_partition.entry(replica.partition.0).or_default().push((seen.node.0, *replica));
        }
    }
    by_partition.into_iter().map(|(partition, replicas)| one_partition(partition, &replicas)).collect()
}

fn one_partition(partition: u16, replicas: &[(u64, ReplicaReport)]) -> PartitionStatus {
    let newest = replicas.iter().max_by_key(|(_, replica)| (replica.term, replica.leader.is_some()));
    // A learner of an older release never forgets a leader that has failed.
    let is_confirmed = |leader: &NodeId| {
        replicas.iter().any(|(_, replica)| replica.leader == Some(*leader) && replica.role() != Some(Role::Learner))
    };
    let committed = replicas.iter().map(|(_, replica)| replica.committed).max().unwrap_or(0);
    let replica = |(node, replica): &(u64, ReplicaReport)| ReplicaStatus {
        node: *node,
        role: replica.role().map_or("unknown", Role::name).to_owned(),
        applied: replica.applied,
        durable: replica.durable,
        lag: committed.saturating_sub(replica.applied),
        history: Holding::Whole,
        filled_percent: None,
    };
    PartitionStatus {
        partition,
        leader: newest.and_then(|(_, replica)| replica.leader).filter(is_confirmed).map(|leader| leader.0),
        term: newest.map_or(0, |(_, replica)| replica.term),
        committed,
        replicas: replicas.iter().map(replica).collect(),
    }
}

impl PartitionStatus {
    fn add_history(&mut self, disks: &Disks) {
        for replica in &mut self.replicas {
            let node = NodeId(replica.node);
            let partition = PartitionId(self.partition);
            replica.history = disks.holding(node, partition).unwrap_or_default();
            replica.filled_percent = disks.filled_percent(node, partition);
        }
    }
}

impl ReplicaStatus {
    fn cell(&self) -> String {
        let lag = if self.lag > 0 { format!(", -{}", self.lag) } else { String::new() };
        let history = match (self.history, self.filled_percent) {
            (Holding::Whole, _) => String::new(),
            (history, None) => format!(" {history}"),
            (history, Some(percent)) => format!(" {history} {percent} %"),
        };
        format!("{}: {}{lag}{history}", self.node, self.applied)
    }
}

fn warnings(seen: &[Seen], notes: &BTreeMap<NodeId, Notes>, partitions: &[PartitionStatus]) -> Vec<String> {
    let mut warnings = Vec::new();
    for seen in seen {
        warnings.extend(node(seen, notes).warning());
        // The warning of a node that is not ready has the exact reason.
        let is_explained = notes.get(&seen.node).is_some_and(|notes| notes.not_ready.is_some());
        if seen.link.is_some() && !is_explained && seen.report.as_ref().is_some_and(|report| !report.more.may_lead) {
            let why = "its clock is wrong, its disk is slow, or its state is damaged: see its log";
            warnings.push(format!("node {} cannot lead: {why}", seen.node));
        }
    }
    warnings.extend(notes::warnings(notes));
    warnings.extend(partition_warnings(partitions));
    if let Some(versions) = Seen::mixed_versions(seen) {
        warnings.push(format!("the nodes run different versions: {versions}"));
    }
    let mut pins: Vec<_> = seen.iter().filter_map(|seen| seen.report.as_ref()?.pins.first()).collect();
    pins.sort_unstable();
    pins.dedup();
    if pins.len() > 1 {
        warnings
            .push("the nodes have different certificates for clients: use one tls_cert and tls_key for all".to_owned());
    }
    warnings
}

pub(super) fn partition_warnings(partitions: &[PartitionStatus]) -> Vec<String> {
    let mut warnings = Vec::new();
    for partition in partitions {
        if partition.leader.is_none() {
            warnings.push(format!("partition {} has no leader: its messages wait", partition.partition));
        }
        let restoring = |replica: &&ReplicaStatus| replica.role == Role::Restoring.name();
        for replica in partition.replicas.iter().filter(|one| restoring(one) && one.history == Holding::Whole) {
            warnings.push(format!(
                "the state of partition {} on node {} was damaged: the node copies it from the leader. Check \
                 its disk",
                partition.partition, replica.node
            ));
        }
        for replica in partition.replicas.iter().filter(|replica| replica.role == Role::Halted.name()) {
            warnings.push(format!(
                "partition {} is halted on node {}: its program cannot apply an entry. Install a newer release",
                partition.partition, replica.node
            ));
        }
        for replica in partition.replicas.iter().filter(|one| one.lag > NORMAL_LAG && !restoring(one)) {
            warnings.push(format!(
                "partition {} on node {} lags by {} entries",
                partition.partition, replica.node, replica.lag
            ));
        }
    }
    warnings
}

impl NodeStatus {
    /// Returns a warning unless the node is ready or draining.
    pub(super) fn warning(&self) -> Option<String> {
        let reason = self.reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
        let works = ["ready", "draining"].contains(&self.state.as_str());
        (!works).then(|| format!("node {} is {}{reason}", self.node, self.state))
    }
}

impl Status {
    /// Returns all that keeps the cluster from being healthy: the warnings, and the draining nodes.
    pub fn problems(&self) -> Vec<String> {
        let draining = self.nodes.iter().filter(|node| node.state == "draining");
        self.warnings.iter().cloned().chain(draining.map(|node| format!("node {} is draining", node.node))).collect()
    }

    /// Formats the status as a table for people.
    pub fn table(&self) -> String {
        let mut text = String::new();
        let dash = || "-".to_owned();
        let mut rows = vec![
            ["node", "address", "state", "version", "boot", "links", "rtt", "sessions", "load", "commit", "sync"]
                .map(str::to_owned),
        ];
        for node in &self.nodes {
            let this = node.node == self.node;
            let [sessions, load] = node.usage().unwrap_or_else(|| [dash(), dash()]);
            rows.push([
                if this { format!("{}*", node.node) } else { node.node.to_string() },
                if node.address.is_empty() { dash() } else { node.address.clone() },
                node.state.clone(),
                if node.version.is_empty() { dash() } else { node.version.clone() },
                if node.boot == 0 { dash() } else { node.boot.to_string() },
                if this { dash() } else { node.links.to_string() },
                node.rtt_us.map_or_else(dash, milliseconds),
                sessions,
                load,
                if node.commit.is_empty() { dash() } else { node.commit.clone() },
                node.sync_us.map_or_else(dash, milliseconds),
            ]);
        }
        table(&mut text, &rows);
        text.push('\n');
        let mut rows = vec![
            ["partition", "nodes", "leader", "term", "committed", "applied (node: index, lag)"].map(str::to_owned),
        ];
        for partition in &self.partitions {
            let replicas = partition.replicas.iter().map(ReplicaStatus::cell);
            rows.push([
                if partition.partition == 0 { "0 directory".to_owned() } else { partition.partition.to_string() },
                self.placed(partition),
                partition.leader.map_or_else(dash, |leader| leader.to_string()),
                partition.term.to_string(),
                partition.committed.to_string(),
                replicas.collect::<Vec<_>>().join("  "),
            ]);
        }
        table(&mut text, &rows);
        text.push('\n');
        if let Some(members) = &self.members {
            let _ = writeln!(text, "{}", members.line());
        }
        if !self.links.is_empty() {
            let _ = writeln!(text, "{}", links::line(&self.links));
        }
        if let Some(history) = &self.history {
            let _ = writeln!(text, "{}", history.line());
        }
        let _ = writeln!(text, "apply version {}{}", self.apply_version, self.raising());
        let backup = self.backup.as_ref().map(BackupStatus::line);
        let _ = writeln!(
            text,
            "{}",
            backup.as_deref().unwrap_or("backup: none from this node; the node with [backup] shows its own")
        );
        if self.drain.phase != DrainPhase::Serving {
            let _ = write!(text, "\n{}\n", progress(&self.drain));
        }
        for warning in &self.warnings {
            let _ = write!(text, "\nwarning: {warning}");
        }
        if !self.warnings.is_empty() {
            text.push('\n');
        }
        text
    }
}

impl Status {
    /// Lists the nodes that vote in a partition according to the member map. Without a map, lists
    /// the nodes that have a replica.
    fn placed(&self, partition: &PartitionStatus) -> String {
        let group = self.members.as_ref().and_then(|members| members.groups.get(usize::from(partition.partition)));
        let nodes: Vec<_> = match group {
            Some(group) => group.nodes.iter().map(ToString::to_string).collect(),
            None => partition.replicas.iter().map(|replica| replica.node.to_string()).collect(),
        };
        nodes.join(" ")
    }

    /// Describes the next apply version and which nodes it waits for. Empty if no higher version is
    /// due.
    fn raising(&self) -> String {
        let members = self.members.as_ref().map_or(&[][..], |members| &members.nodes);
        let is_unreachable = |id| self.nodes.iter().any(|node| node.node == id && node.state == "unreachable");
        raising(self.apply_version, members, is_unreachable)
    }
}

fn raising(in_force: u16, members: &[MemberStatus], is_unreachable: impl Fn(u64) -> bool) -> String {
    let present = || members.iter().filter(|node| node.standing != "removed");
    let next = present().filter_map(|node| node.applies).map(|(_, highest)| highest).max();
    let Some(next) = next.filter(|next| *next > in_force) else { return String::new() };
    let waits = present().filter_map(|node| match node.applies {
        None => Some(format!("node {}, which has not connected since this node started", node.node)),
        Some((_, highest)) if highest < next => Some(format!("node {}, which has {highest}", node.node)),
        // The leader decides, and may not have heard from a node that has reported to this one.
        Some(_) if is_unreachable(node.node) => Some(format!("node {}, which is unreachable", node.node)),
        Some(_) => None,
    });
    let waits: Vec<_> = waits.collect();
    if waits.is_empty() {
        return format!(", {next} follows soon");
    }
    format!("; {next} waits for {}", waits.join("; "))
}

/// Describes the progress of a drain.
pub fn progress(drain: &DrainProgress) -> String {
    match drain.phase {
        DrainPhase::Serving => "not draining".to_owned(),
        DrainPhase::Leaders => format!("draining: {} leaders and {} sessions left", drain.leaders, drain.sessions),
        DrainPhase::Sessions => format!("draining: {} sessions left", drain.sessions),
        DrainPhase::Drained => match &drain.warning {
            Some(why) => format!("drained, but do not stop this node: {why}"),
            None => "drained: no leaders and no sessions left; this node can be stopped".to_owned(),
        },
    }
}

/// Writes rows with aligned columns.
fn table<const N: usize>(text: &mut String, rows: &[[String; N]]) {
    let mut widths = [0; N];
    for row in rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = (*width).max(cell.chars().count());
        }
    }
    for row in rows {
        let cells = row.iter().zip(widths).map(|(cell, width)| format!("{cell:width$}"));
        text.push_str(cells.collect::<Vec<_>>().join("  ").trim_end());
        text.push('\n');
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn replica(role: u8, leader: Option<u64>, term: u64, applied: u64) -> ReplicaReport {
        let committed = applied;
        let last = applied;
        let durable = 0;
        let leader = leader.map(NodeId);
        ReplicaReport { partition: PartitionId(1), role, leader, term, last, committed, applied, durable }
    }

    #[test]
    fn the_newest_term_names_the_leader_and_lag_counts_unapplied_entries() {
        let replicas =
            [(1, replica(2, Some(1), 3, 90)), (2, replica(2, Some(2), 4, 100)), (3, replica(0, None, 4, 95))];
        let status = one_partition(1, &replicas);
        assert_eq!((status.leader, status.term, status.committed), (Some(2), 4, 100));
        assert_eq!(status.replicas.iter().map(|replica| replica.lag).collect::<Vec<_>>(), [10, 0, 5]);
    }

    #[test]
    fn a_node_that_does_not_report_shows_no_sessions() {
        let usage = |state| {
            let node = serde_json::json!({
                "node": 1, "address": "", "region": "", "state": state, "version": "", "boot": 1, "sessions": 7,
                "load_permille": 12, "links": 1,
            });
            serde_json::from_value::<NodeStatus>(node).unwrap().usage()
        };
        assert_eq!(usage("draining").unwrap(), ["7", "1.2 %"]);
        assert_eq!(["silent", "unreachable"].map(usage), [None, None]);
    }

    #[test]
    fn a_raise_names_a_node_that_has_reported_and_is_gone() {
        let members = [1, 2, 3].map(|node| MemberStatus {
            node,
            standing: "member".to_owned(),
            rebuild: 0,
            store: String::new(),
            address: String::new(),
            applies: Some((1, 11)),
        });
        assert_eq!(raising(1, &members, |_| false), ", 11 follows soon");
        assert_eq!(raising(1, &members, |node| node == 3), "; 11 waits for node 3, which is unreachable");
        assert_eq!(raising(11, &members, |node| node == 3), "");
    }

    #[test]
    fn a_leader_that_only_learners_remember_is_none() {
        let learner = replica(3, Some(1), 3, 9);
        let candidate = replica(1, None, 3, 9);
        let follower = replica(0, Some(1), 3, 9);
        assert_eq!(one_partition(1, &[(3, candidate), (4, learner)]).leader, None);
        assert_eq!(one_partition(1, &[(3, follower), (4, learner)]).leader, Some(1));
    }

    #[test]
    fn warnings_name_a_missing_leader_and_a_replica_that_lags() {
        let replicas = [(1, replica(1, None, 3, 5_000)), (2, replica(1, None, 3, 10))];
        let warnings = warnings(&[], &BTreeMap::new(), &[one_partition(1, &replicas)]);
        assert_eq!(
            warnings,
            ["partition 1 has no leader: its messages wait", "partition 1 on node 2 lags by 4990 entries"]
        );
    }

    #[test]
    fn a_table_has_columns_as_wide_as_their_widest_cell() {
        let mut text = String::new();
        table(&mut text, &[["a", "b"].map(str::to_owned), ["long", "c"].map(str::to_owned)]);
        assert_eq!(text, "a     b\nlong  c\n");
    }
}
