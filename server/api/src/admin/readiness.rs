//! Decides from the status whether a cluster is ready.

use super::links::LinkStatus;
use super::status::{Status, partition_warnings};

impl Status {
    /// Returns the ids of the members. A single node is its own cluster.
    pub fn member_ids(&self) -> Vec<u64> {
        let Some(members) = &self.members else { return vec![self.node] };
        members.nodes.iter().filter(|node| node.standing != "removed").map(|node| node.node).collect()
    }

    /// Returns the members, links and partitions that do not work. A draining node works.
    pub fn outages(&self) -> Vec<String> {
        let of_node = |id| match self.nodes.iter().find(|node| node.node == id) {
            Some(node) => node.warning(),
            None => Some(format!("node {id} has not connected")),
        };
        let links = self.links.iter().filter_map(LinkStatus::outage);
        let nodes = self.member_ids().into_iter().filter_map(of_node);
        nodes.chain(links).chain(partition_warnings(&self.partitions)).collect()
    }

    /// Returns what must change until the cluster is ready and has at least `nodes` members.
    ///
    /// Other warnings do not count. In a rolling upgrade, the versions differ until the end.
    pub fn awaited(&self, nodes: usize) -> Vec<String> {
        let ids = self.member_ids();
        let mut awaited = self.outages();
        if ids.len() < nodes {
            awaited.push(format!("the cluster has {} of {nodes} nodes", ids.len()));
            let waiting = self.members.iter().flat_map(|members| &members.waiting);
            awaited.extend(waiting.map(|stranger| stranger.advice.clone()));
        }
        let draining = self.nodes.iter().filter(|node| node.state == "draining" && ids.contains(&node.node));
        awaited.extend(draining.map(|node| format!("node {} is draining", node.node)));
        let Some(members) = &self.members else { return awaited };
        if !members.is_settled() {
            awaited.push(format!("a change of the members is in progress: {}", members.progress()));
        }
        // Until the switch, the cluster refuses the functions of the newer version.
        let present = members.nodes.iter().filter(|node| ids.contains(&node.node));
        let common = present.map(|node| node.applies.map_or(0, |(_, highest)| highest)).min();
        if let Some(next) = common.filter(|next| *next > self.apply_version) {
            awaited.push(format!("the cluster switches to apply version {next}"));
        }
        awaited
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// Returns what two ready nodes of different releases wait for after `change`.
    fn awaited(nodes: usize, change: impl FnOnce(&mut Value)) -> Vec<String> {
        let node = |node| {
            json!({ "node": node, "address": "", "region": "", "state": "ready", "version": "", "boot": 1,
                "sessions": 0, "load_permille": 0, "links": 0 })
        };
        let member = |node, highest| {
            json!({ "node": node, "standing": "member", "rebuild": 0, "store": "", "address": "",
                "applies": [1, highest] })
        };
        let mut status = json!({
            "node": 1, "nodes": [node(1), node(2)], "apply_version": 8,
            "partitions": [{ "partition": 0, "leader": 1, "term": 1, "committed": 1, "replicas": [] }],
            "members": { "version": 0, "nodes": [member(1, 9), member(2, 8)], "waiting": [],
                "groups": [{ "voters": [1, 2], "learners": [], "settled": true }] },
            "warnings": ["the nodes run different versions"],
        });
        status["drain"] = json!(rove_server_services::cluster::DrainProgress {
            phase: rove_server_services::cluster::DrainPhase::Serving,
            leaders: 0,
            sessions: 0,
            warning: None,
        });
        change(&mut status);
        serde_json::from_value::<Status>(status).unwrap().awaited(nodes)
    }

    #[test]
    fn each_reason_to_wait_is_named_and_other_warnings_are_none() {
        assert_eq!(awaited(2, |_| {}), [""; 0]);
        assert_eq!(awaited(3, |_| {}), ["the cluster has 2 of 3 nodes"]);
        for (path, value, reason) in [
            ("/nodes/1/state", json!("silent"), "node 2 is silent"),
            ("/nodes/1/state", json!("draining"), "node 2 is draining"),
            ("/nodes/1/node", json!(7), "node 2 has not connected"),
            ("/partitions/0/leader", Value::Null, "partition 0 has no leader"),
            ("/members/groups/0/settled", json!(false), "a change of the members"),
            ("/members/nodes/1/applies/1", json!(9), "the cluster switches to apply version 9"),
        ] {
            let found = awaited(1, |status| *status.pointer_mut(path).unwrap() = value);
            assert!(found.len() == 1 && found[0].starts_with(reason), "{found:?}");
        }
    }
}
