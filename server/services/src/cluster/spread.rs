//! Turns [thin replicas](rove_core::thin) on and off for an operator, and reports the progress.

use std::fmt::Write as _;

use rove_core::cluster::membership::MemberMap;
use rove_core::cluster::room::{Disks, Shortage};
use rove_core::thin::Holding;
use rove_protocol::ids::PartitionId;
use serde::{Deserialize, Serialize};

use super::change::{ChangeRefused, check_versions};
use super::notes::listed;
use super::{MapKeeper, Nodes};

/// The body of `POST /v1/spread`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Spread {
    /// Gives every node the whole history again.
    #[serde(default)]
    pub undo: bool,
    /// Skips the checks of the nodes and of their room.
    #[serde(default)]
    pub force: bool,
}

/// The answer to `/v1/spread`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpreadStatus {
    /// Whether only the voters of a partition should keep its history.
    pub spread: bool,
    /// The members of the cluster.
    pub nodes: usize,
    /// The partitions of conversations.
    pub partitions: u16,
    /// The replicas that still have to drop their history.
    pub to_thin: usize,
    /// The replicas that still have to copy the history.
    pub to_fill: usize,
    /// An estimate of the bytes that these lack.
    pub missing_bytes: u64,
    /// The members that do not report.
    pub silent: Vec<u64>,
    /// The members without room for the history that they lack.
    pub full: Vec<u64>,
}

impl SpreadStatus {
    pub fn new(map: &MemberMap, disks: &Disks) -> Self {
        let pending = disks.pending(map);
        let count = |wanted| pending.iter().filter(|(.., goal)| *goal == wanted).count();
        let is_short = |node: &_| disks.0.get(node).is_some_and(|disk| disks.missing_bytes(map, *node) > disk.spare);
        Self {
            spread: map.spread,
            nodes: map.members().count(),
            partitions: map.shards.partitions(),
            to_thin: count(Holding::Thin),
            to_fill: count(Holding::Whole),
            missing_bytes: map.members().map(|node| disks.missing_bytes(map, node)).sum(),
            silent: map.members().filter(|node| !disks.0.contains_key(node)).map(|node| node.0).collect(),
            full: map.members().filter(is_short).map(|node| node.0).collect(),
        }
    }

    pub fn is_done(&self) -> bool {
        self.to_thin == 0 && self.to_fill == 0 && self.silent.is_empty()
    }

    /// Describes what is left to do.
    pub fn progress(&self) -> String {
        let replicas = |count| if count == 1 { "1 replica has".to_owned() } else { format!("{count} replicas have") };
        let mut parts = Vec::new();
        if self.to_thin > 0 {
            parts.push(format!("{} still to drop the history", replicas(self.to_thin)));
        }
        if self.to_fill > 0 {
            parts.push(format!("{} still to copy the history ({})", replicas(self.to_fill), mib(self.missing_bytes)));
        }
        if !self.silent.is_empty() {
            parts.push(format!("waiting for {}", listed("node", &self.silent)));
        }
        if !self.full.is_empty() {
            parts.push(format!("too little free disk space on {}", listed("node", &self.full)));
        }
        parts.join("; ")
    }

    /// Describes where the history is, or will be.
    pub fn line(&self) -> String {
        match self.nodes {
            _ if !self.spread && self.to_fill > 0 => "history: returning to every node".to_owned(),
            _ if !self.spread => "history: whole on every node".to_owned(),
            _ if self.to_thin > 0 => format!("history: spreading; {}", self.progress()),
            ..=3 => "history: spread, which has an effect from the fourth node on".to_owned(),
            nodes => format!("history: spread, with each partition on 3 of {nodes} nodes"),
        }
    }
}

fn mib(bytes: u64) -> String {
    format!("{} MiB", bytes.div_ceil(1 << 20))
}

/// Returns a warning for each partition whose history is on too few of the nodes that report.
pub fn warnings(map: &MemberMap, disks: &Disks, without_disk: &[u64]) -> Vec<String> {
    let mut warnings = Vec::new();
    let lacks = |node, partition| disks.holding(node, partition).is_some_and(|holding| holding != Holding::Whole);
    let is_thinned = |partition| map.members().any(|node| lacks(node, partition));
    for partition in (1..=map.shards.partitions()).map(PartitionId).filter(|partition| is_thinned(*partition)) {
        let whole: Vec<_> = disks.whole(partition).map(|(node, _)| node).collect();
        let mut warning = format!("the history of partition {partition} ");
        let (lost, down): (Vec<_>, Vec<_>) =
            map.placement.of(partition).partition(|node| without_disk.contains(&node.0));
        let _ = match whole.len() {
            0 if down.is_empty() => write!(
                warning,
                "cannot be read: {} have lost their data directories. Put one back. If that is impossible, \
                 restore an earlier backup: `backup run --alone` cannot save this history",
                listed("node", lost)
            ),
            0 if down.len() == 1 => write!(warning, "cannot be read: start {}", listed("node", down)),
            0 => write!(warning, "cannot be read: start one of {}", listed("node", down)),
            1 | 2 => write!(warning, "is only on {}", listed("node", whole)),
            _ => continue,
        };
        warnings.push(warning);
    }
    let status = SpreadStatus::new(map, disks);
    if status.to_fill > 0 {
        warnings.push(format!("the history is moving: {}", status.progress()));
    }
    warnings
}

/// Checks that all nodes have room for the history that they would have under `next`.
pub(super) fn check_room(next: &MemberMap, disks: &Disks) -> Result<(), ChangeRefused> {
    disks.shortage(next).map_or(Ok(()), |Shortage { node, needed, spare }| {
        Err(ChangeRefused::NoRoom { node, needed: mib(needed), spare: format!("{} MiB", spare >> 20) })
    })
}

impl MapKeeper {
    pub fn spread_status(&self, nodes: &Nodes) -> Result<SpreadStatus, ChangeRefused> {
        Ok(SpreadStatus::new(&self.map().ok_or(ChangeRefused::Alone)?, &nodes.disks()))
    }

    /// Returns when the directory has accepted the change. The replicas follow later.
    pub async fn spread(&self, Spread { undo, force }: Spread, nodes: &Nodes) -> Result<SpreadStatus, ChangeRefused> {
        let map = self.map().ok_or(ChangeRefused::Alone)?;
        let node = nodes.node();
        let seen = nodes.seen_afresh().await;
        if map.spread != undo {
            return self.spread_status(nodes);
        }
        let next = map.with_spread(!undo)?;
        if !force {
            let members = self.status(node);
            if !members.is_settled() {
                return Err(ChangeRefused::UnderWay(members.progress()));
            }
            check_versions(&seen)?;
            let is_ready = |member: &_| seen.iter().any(|seen| seen.node == *member && seen.healthy);
            let missing: Vec<_> = map.members().filter(|member| !is_ready(member)).collect();
            if !missing.is_empty() {
                return Err(ChangeRefused::NotReady(listed("node", missing)));
            }
            check_room(&next, &nodes.disks())?;
        }
        self.decide(node, next).await?;
        self.spread_status(nodes)
    }
}

#[cfg(test)]
mod tests {
    use rove_core::cluster::formation::StoreId;
    use rove_core::cluster::room::Disk;
    use rove_protocol::ids::NodeId;

    use super::*;

    #[test]
    fn warnings_count_the_nodes_that_have_the_history() {
        let stores = (1..=4).map(|node| (NodeId(node.into()), StoreId([node; 16]))).collect();
        let map = MemberMap::founded(&stores, 1).with_spread(true).unwrap();
        let disk = |node| (node, Disk { spare: 0, histories: vec![(map.holding(node, PartitionId(1)).unwrap(), 0)] });
        let mut disks = Disks(map.members().map(disk).collect());
        let voters = map.placement.of(PartitionId(1)).collect::<Vec<_>>();
        assert_eq!(warnings(&map, &disks, &[]), [""; 0]);
        let undone = warnings(&map.with_spread(false).unwrap(), &disks, &[]);
        assert_eq!(undone, ["the history is moving: 1 replica has still to copy the history (0 MiB)"]);
        disks.0.remove(&voters[0]);
        let expected = format!("the history of partition 1 is only on nodes {}, {}", voters[1], voters[2]);
        assert_eq!(warnings(&map, &disks, &[]), [expected]);
        disks.0.retain(|node, _| !voters.contains(node));
        assert!(
            warnings(&map, &disks, &[])[0].starts_with("the history of partition 1 cannot be read: start one of nodes")
        );
        let lost: Vec<_> = voters.iter().map(|node| node.0).collect();
        assert!(warnings(&map, &disks, &lost[..2])[0].ends_with(&format!("cannot be read: start node {}", lost[2])));
        assert!(warnings(&map, &disks, &lost)[0].contains("restore an earlier backup"));
    }

    #[test]
    fn the_history_is_not_called_spread_before_the_replicas_drop_it() {
        let stores = (1..=5).map(|node| (NodeId(node.into()), StoreId([node; 16]))).collect();
        let map = MemberMap::founded(&stores, 1).with_spread(true).unwrap();
        let running = map.members().filter(|node| node.0 != 1);
        let status = SpreadStatus::new(&map, &Disks(running.map(|node| (node, Disk::default())).collect()));
        let line = status.line();
        assert!(line.starts_with("history: spreading; ") && line.ends_with("waiting for node 1"), "{line}");
    }
}
