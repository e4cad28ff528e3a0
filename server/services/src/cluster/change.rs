//! Adds, replaces and removes nodes for an operator.
//!
//! 1. The change is checked against the member map and the status of the nodes.
//! 2. The directory decides about the new map. Of two changes at the same time, it accepts one.
//! 3. Every node adopts the new map, and the Raft groups change their members step by step.
//!    [`MapKeeper::status`] reports the progress.

use std::time::{Duration, Instant};

use rove_core::cluster::formation::Stranger;
use rove_core::cluster::membership::{ChangeError, MemberMap};
use rove_core::directory::{DirectoryCommand, DirectoryOutcome};
use rove_protocol::ids::NodeId;
use rove_server_node::engine::{CallError, Node, ProposeError};
use serde::{Deserialize, Serialize};

use super::keeper::MapKeeper;
use super::status::MembersStatus;
use crate::cluster::{Nodes, Seen};

/// How long a change waits for a connection of the node that it names. A node that is not admitted
/// tries again at least every 5 s.
const HEARD_WITHIN: Duration = Duration::from_secs(6);
/// How long a change waits for a leader of the directory. An election takes less than a second, and
/// the command line waits 20 s for the answer.
const DECIDED_WITHIN: Duration = Duration::from_secs(10);
/// The pause between two attempts: about as long as an election.
const RETRY: Duration = Duration::from_millis(500);

/// A change of the members: the body of `POST /v1/members`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Change {
    pub what: What,
    pub node: u64,
    /// `host:port` of the node for the other nodes. By default, the address that the node reports
    /// or that is configured.
    #[serde(default)]
    pub address: Option<String>,
    /// Whether to skip the checks that protect a cluster in a bad state.
    #[serde(default)]
    pub force: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum What {
    Add,
    /// Rebuild a node that has lost its data directory, with the data of the others.
    Replace,
    Remove,
}

/// The reason why a change was rejected. Each message includes what to do.
#[derive(Debug, thiserror::Error)]
pub enum ChangeRefused {
    #[error(
        "this node has no cluster: add a [cluster] section to its configuration first, or add nodes \
         with `rove-server cluster invite`"
    )]
    Alone,
    #[error(transparent)]
    Map(#[from] ChangeError),
    #[error(
        "node {0} has not connected to this node with a new data directory. If you have replaced it \
         already, leave it running: the change continues by itself. Otherwise start it with an empty \
         data_dir, its certificate and all nodes in its cluster.peers, and wait until \
         `rove-server cluster status` shows it. If its cluster.peers lacks this node's current \
         address, run the command on another node"
    )]
    NotHeard(NodeId),
    #[error("the data directory of node {0} is not empty; start the node with an empty one")]
    NotEmpty(NodeId),
    #[error("another change is in progress ({0}); wait until it is done, or use --force")]
    UnderWay(String),
    #[error("the nodes run different versions ({0}): finish the upgrade first, or use --force")]
    Versions(String),
    #[error(
        "an upgrade is unfinished, and the version of node {0} is unknown. Without the last old node, the cluster \
         switches its apply version for good: finish the upgrade first, or use --force"
    )]
    UnknownVersion(NodeId),
    #[error(
        "without node {node}, {healthy} of {left} nodes would be ready, and {needed} are needed: \
         start or repair the others first, or use --force; see `rove-server cluster status`"
    )]
    NoMajority { node: NodeId, healthy: usize, left: usize, needed: usize },
    #[error("{0} must be ready first: see `rove-server cluster status`, or use --force")]
    NotReady(String),
    #[error(
        "node {node} would have to copy {needed} of history, and has room for {spare}: \
         give it a larger disk, purge old messages, or use --force"
    )]
    NoRoom { node: NodeId, needed: String, spare: String },
    #[error("{}", super::status::recovery(.0))]
    Lost(Vec<u64>),
    #[error(
        "node {0} writes the backups, and its disk may have the only backup.key: copy that file to another node, and \
         run `rove-server backup init` there with the old URL. Or use --force"
    )]
    WritesBackups(NodeId),
    #[error("node {0} cannot remove itself: run this command on another node")]
    Itself(NodeId),
    #[error("another change came first; check `rove-server cluster status`, and try again")]
    Overtaken,
    #[error("the directory has not accepted the change: {0}; see `rove-server cluster status`")]
    Directory(CallError),
}

impl MapKeeper {
    pub fn status(&self, node: &Node) -> MembersStatus {
        MembersStatus::new(self, node)
    }

    /// Makes a change, and returns when the directory has accepted it. The Raft groups follow
    /// later.
    pub async fn change(&self, change: &Change, nodes: &Nodes) -> Result<MembersStatus, ChangeRefused> {
        let lost = self.status(nodes.node()).lost;
        if !lost.is_empty() && !change.force {
            return Err(ChangeRefused::Lost(lost));
        }
        let deadline = Instant::now() + HEARD_WITHIN;
        let (map, next) = loop {
            let (map, stranger) = {
                let formation = self.formation.lock();
                let map = formation.map().cloned().ok_or(ChangeRefused::Alone)?;
                (map, formation.strangers().get(&NodeId(change.node)).cloned())
            };
            match self.next(change, &map, stranger) {
                // `cluster status` may already show the node, because it has refused this one.
                Err(ChangeRefused::NotHeard(_)) if Instant::now() < deadline => tokio::time::sleep(RETRY).await,
                next => break (map, next?),
            }
        };
        if !change.force {
            // Only a removal depends on the health of the other nodes.
            let seen = if change.what == What::Remove { nodes.seen_afresh().await } else { nodes.seen() };
            check(change, &map, &next, &self.status(nodes.node()), &seen)?;
            if change.what == What::Remove {
                check_upgrade_finished(nodes.node(), &seen)?;
                super::spread::check_room(&next, &nodes.disks())?;
            }
        }
        self.decide(nodes.node(), next).await?;
        Ok(self.status(nodes.node()))
    }

    /// Proposes a map until the directory has decided. While its leader changes, the outcome of an
    /// attempt is unknown: the map may be accepted all the same.
    pub(super) async fn decide(&self, node: &Node, next: MemberMap) -> Result<(), ChangeRefused> {
        let deadline = Instant::now() + DECIDED_WITHIN;
        let mut unknown = false;
        loop {
            match self.propose(node, next.clone()).await {
                Err(ChangeRefused::Directory(CallError::Unknown)) if Instant::now() < deadline => unknown = true,
                Err(ChangeRefused::Directory(CallError::NotProposed(ProposeError::NoLeader)))
                    if Instant::now() < deadline => {}
                Err(ChangeRefused::Overtaken) if unknown => {
                    let stored = node.read_directory(|directory| directory.members()).await;
                    let accepted = stored.is_ok_and(|map| map.is_ok_and(|map| map.as_ref() == Some(&next)));
                    if accepted {
                        self.adopt_within(&next, DECIDED_WITHIN).await;
                        return Ok(());
                    }
                    return Err(ChangeRefused::Overtaken);
                }
                decided => return decided,
            }
            tokio::time::sleep(RETRY).await;
        }
    }

    fn next(&self, change: &Change, map: &MemberMap, stranger: Option<Stranger>) -> Result<MemberMap, ChangeRefused> {
        let node = NodeId(change.node);
        let there = map.present(node).is_some();
        let address = change.address.as_deref();
        let next = match change.what {
            What::Add if there => Err(ChangeError::Member(node)),
            What::Add => {
                let stranger = empty(node, stranger)?;
                map.add(node, stranger.store, address.unwrap_or(&stranger.address))
            }
            What::Replace if !there => Err(map.not_member(node)),
            What::Replace => map.replace(node, empty(node, stranger)?.store, address),
            What::Remove if node == self.me => return Err(ChangeRefused::Itself(node)),
            What::Remove => map.leave(node),
        };
        Ok(next?)
    }

    pub(super) async fn propose(&self, node: &Node, map: MemberMap) -> Result<(), ChangeRefused> {
        let command = DirectoryCommand::ChangeMembers { map: map.clone() };
        match node.run(&command).await.map_err(ChangeRefused::Directory)? {
            DirectoryOutcome::Done => {
                // This node will also get the map from the directory, but the caller must see it
                // now.
                self.adopt_within(&map, DECIDED_WITHIN).await;
                Ok(())
            }
            _ => Err(ChangeRefused::Overtaken),
        }
    }
}

/// Checks what an operator may override with `force`.
pub(super) fn check(
    change: &Change,
    map: &MemberMap,
    next: &MemberMap,
    status: &MembersStatus,
    seen: &[Seen],
) -> Result<(), ChangeRefused> {
    let node = NodeId(change.node);
    // A node whose new disk is lost too may be replaced again, even while another change is in
    // progress.
    if !status.is_settled() && change.what != What::Replace {
        return Err(ChangeRefused::UnderWay(status.progress()));
    }
    // A lost machine cannot finish the upgrade.
    let is_replaced = |seen: &Seen| change.what == What::Replace && seen.node == node;
    check_versions(&seen.iter().filter(|seen| !is_replaced(seen)).cloned().collect::<Vec<_>>())?;
    if change.what == What::Remove && map.present(node).is_some() {
        let left: Vec<_> = next.members().collect();
        let healthy = seen.iter().filter(|seen| seen.stays() && left.contains(&seen.node)).count();
        let needed = left.len() / 2 + 1;
        let left = left.len();
        if healthy < needed {
            return Err(ChangeRefused::NoMajority { node, healthy, left, needed });
        }
    }
    Ok(())
}

pub(super) fn check_versions(seen: &[Seen]) -> Result<(), ChangeRefused> {
    match Seen::mixed_versions(seen) {
        Some(versions) => Err(ChangeRefused::Versions(versions)),
        None => Ok(()),
    }
}

/// Covers the nodes that have been down since this one started, so that no version can be compared.
fn check_upgrade_finished(own: &Node, seen: &[Seen]) -> Result<(), ChangeRefused> {
    match seen.iter().find(|seen| seen.report.is_none()) {
        Some(silent) if own.apply_version() < own.applies().highest => Err(ChangeRefused::UnknownVersion(silent.node)),
        _ => Ok(()),
    }
}

/// Returns the data directory with which `node` waits to be admitted, if it is empty.
fn empty(node: NodeId, stranger: Option<Stranger>) -> Result<Stranger, ChangeRefused> {
    match stranger {
        None => Err(ChangeRefused::NotHeard(node)),
        Some(stranger) if stranger.empty => Ok(stranger),
        Some(_) => Err(ChangeRefused::NotEmpty(node)),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;
    use std::time::Duration;

    use rove_core::apply_version::ApplyVersions;
    use rove_core::cluster::formation::{Boot, Formation, Identity, Record, StoreId};

    use super::*;
    use crate::cluster::About;
    use crate::cluster::report::Report;
    use crate::cluster::status::GroupStatus;
    use rove_server_node::engine::{NodeConfig, Sinks};
    use rove_server_node::storage::formation::FormationFile;

    const ME: NodeId = NodeId(1);

    fn store(node: u8) -> StoreId {
        StoreId([node; 16])
    }

    fn map() -> MemberMap {
        MemberMap::founded(&(1..=3).map(|node| (NodeId(u64::from(node)), store(node))).collect(), 2)
    }

    fn change(what: What, node: u64) -> Change {
        Change { what, node, address: None, force: false }
    }

    fn seen(node: u64, version: &str, healthy: bool) -> Seen {
        let report = Report {
            address: String::new(),
            region: String::new(),
            pins: Vec::new(),
            sessions: 0,
            load_permille: 0,
            ready: healthy,
            draining: false,
            version: version.to_owned(),
            boot: 1,
            partitions: Vec::new(),
            more: crate::cluster::report::More::default(),
            run: None,
        };
        Seen { node: NodeId(node), report: Some(report), age: Duration::ZERO, healthy, link: None }
    }

    fn status(settled: bool) -> MembersStatus {
        let group = |settled| GroupStatus { nodes: Vec::new(), voters: Vec::new(), learners: vec![3], settled };
        MembersStatus { groups: vec![group(true), group(settled)], ..MembersStatus::default() }
    }

    /// Checks a change while the other nodes are `seen`.
    fn checked(what: &Change, settled: bool, seen: &[Seen]) -> Result<(), String> {
        let next = match what.what {
            What::Add => map().add(NodeId(what.node), store(9), "there:1"),
            What::Replace => map().replace(NodeId(what.node), store(9), None),
            What::Remove => map().leave(NodeId(what.node)),
        };
        check(what, &map(), &next.unwrap(), &status(settled), seen).map_err(|error| error.to_string())
    }

    #[test]
    fn only_a_replacement_may_begin_during_another_change() {
        let all = [1, 2, 3].map(|node| seen(node, "1.0.0", true));
        for what in [change(What::Add, 4), change(What::Remove, 2)] {
            assert_eq!(checked(&what, true, &all), Ok(()));
            let error = checked(&what, false, &all).unwrap_err();
            let expected = "another change is in progress (1 of 2 partitions done; node 3 is \
                            catching up in 1 partition); wait until it is done, or use --force";
            assert_eq!(error, expected);
        }
        assert_eq!(checked(&change(What::Replace, 3), false, &all), Ok(()));
    }

    #[test]
    fn no_change_begins_while_the_nodes_run_different_versions() {
        let two = [seen(1, "1.1.0", true), seen(2, "1.0.0", true), seen(3, "1.1.0", true)];
        for what in [change(What::Add, 4), change(What::Replace, 3), change(What::Remove, 2)] {
            let error = checked(&what, true, &two).unwrap_err();
            let versions = "the nodes run different versions (1.0.0, 1.1.0)";
            assert_eq!(error, format!("{versions}: finish the upgrade first, or use --force"));
        }
        // A node without a report has no version.
        let silent = Seen { report: None, healthy: false, ..seen(3, "", true) };
        assert_eq!(checked(&change(What::Replace, 3), true, &[seen(1, "1", true), seen(2, "1", true), silent]), Ok(()));
    }

    #[test]
    fn a_removal_must_leave_a_ready_majority() {
        let one = seen(1, "1", true);
        let other = |healthy| seen(3, "1", healthy);
        let removal = change(What::Remove, 2);
        assert_eq!(checked(&removal, true, &[one.clone(), seen(2, "1", true), other(true)]), Ok(()));
        assert_eq!(
            checked(&removal, true, &[one.clone(), seen(2, "1", false), other(true)]),
            Ok(()),
            "only the removed node is down"
        );
        let error = checked(&removal, true, &[one, seen(2, "1", true), other(false)]).unwrap_err();
        assert!(error.contains("1 of 2 nodes would be ready, and 2 are needed"), "{error}");
        assert!(error.contains("use --force"), "{error}");
    }

    fn keeper(dir: &std::path::Path, map: Option<MemberMap>) -> Arc<MapKeeper> {
        let (file, _) = FormationFile::open(dir).unwrap();
        let boot = Boot { store: store(1), number: 1, nonce: 1 };
        let applies = ApplyVersions::THIS;
        let me = Identity { node: ME, boot, address: String::new(), partitions: 2, applies };
        let formation = Formation::new(me, vec![ME, NodeId(2)], Record { map, ..Record::default() });
        MapKeeper::new(ME, BTreeMap::new(), file, formation)
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_change_of_an_unknown_map_is_rejected_even_with_force() {
        let dir = tempfile::tempdir().unwrap();
        let config = NodeConfig { partitions: 2, ..NodeConfig::new(dir.path(), ME) };
        let (node, runner) = Node::start(config, Sinks::none()).unwrap();
        assert!(node.ready().await);
        let nodes = Nodes::new(node, About::default(), Arc::new(|| 0), Arc::default(), None);
        let forced = Change { force: true, ..change(What::Remove, 3) };
        // This node has the map of a later change, which the directory does not know.
        let later = map().leave(NodeId(2)).unwrap();
        let error = keeper(dir.path(), Some(later)).change(&forced, &nodes).await.unwrap_err();
        assert!(matches!(error, ChangeRefused::Overtaken), "{error}");
        assert!(error.to_string().contains("rove-server cluster status"), "{error}");

        let error = keeper(dir.path(), None).change(&forced, &nodes).await.unwrap_err();
        assert!(matches!(error, ChangeRefused::Alone), "{error}");
        runner.stop().await.unwrap();
    }
}
