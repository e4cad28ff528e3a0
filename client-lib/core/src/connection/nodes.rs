//! Chooses the node to connect to next.
//!
//! Every node of a cluster can serve every client. After the loss of a session, the client connects
//! to the best other node at once. Later attempts go through all known nodes, with a backoff
//! ([`RetryWaits`]): a node that recovers must not meet all its clients at the same moment.
//!
//! A node is known by its `host:port`. The app names some, and nodes send others in `Welcome` and
//! `GoAway`. The latter are stored, so that a client finds its cluster even if the app's address no
//! longer works.
//!
//! A node that has sent the client away, or has made no progress, is *avoided*: it is the last
//! choice, whatever other nodes say of it.

use std::collections::BTreeSet;

use crate::requests::reconnect::{RetryWaits, STABLE_MS};
use crate::small;

/// Limit of stored nodes. A cluster has three to nine nodes, and each may name others.
pub const MAX_STORED: usize = 16;
/// How long a node is avoided. Other nodes may not know of its fault, and go on naming it first.
const AVOIDED_MS: u64 = 600_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attempt {
    /// `host:port`.
    pub node: String,
    pub wait_ms: u64,
}

/// The known nodes, and which of them were tried. See the [module](self).
#[derive(Debug, Clone)]
pub struct Nodes {
    backoff: RetryWaits,
    /// From the app; never empty.
    configured: Vec<String>,
    /// From nodes, best first.
    reported: Vec<String>,
    /// The node of the current session, or of the last one.
    home: Option<String>,
    /// Nodes that failed since the last session, or since all were tried.
    tried: BTreeSet<String>,
    at_once: bool,
    /// The avoided nodes and since when, oldest first. At most [`MAX_STORED`].
    avoided: Vec<(String, u64)>,
}

impl Nodes {
    /// Takes the nodes of the app (at least one), and those in the store. Waits are at most
    /// `cap_ms`.
    pub fn new(configured: Vec<String>, mut reported: Vec<String>, cap_ms: u64) -> Self {
        reported.truncate(MAX_STORED);
        let backoff = RetryWaits::new(cap_ms);
        Self { backoff, configured, reported, home: None, tried: BTreeSet::new(), at_once: true, avoided: Vec::new() }
    }

    /// Returns where to begin: at the app's node, which may be newer than the stored ones.
    pub fn first(&self) -> String {
        self.order().into_iter().next().unwrap_or_default()
    }

    pub fn count(&self) -> usize {
        self.order().len()
    }

    pub fn home(&self) -> Option<&str> {
        self.home.as_deref()
    }

    /// Returns the nodes other than that of the session, in the order in which they are tried.
    pub fn elsewhere(&self) -> Vec<String> {
        self.order().into_iter().filter(|node| self.home.as_ref() != Some(node)).collect()
    }

    /// Returns all nodes, that of the session first.
    pub fn home_first(&self) -> Vec<String> {
        self.home.clone().into_iter().chain(self.elsewhere()).collect()
    }

    /// Returns the node of the last session, unless it is avoided, and otherwise the first one.
    pub(crate) fn best(&self) -> String {
        let mut nodes = self.home_first();
        self.avoided_last(&mut nodes);
        nodes.into_iter().next().unwrap_or_default()
    }

    pub(crate) fn has_other_than(&self, node: &str) -> bool {
        self.reported.iter().chain(&self.configured).any(|other| other != node)
    }

    /// Makes a node the last choice for some time.
    pub(crate) fn avoid(&mut self, node: &str, now_ms: u64) {
        self.avoided.retain(|(other, _)| other != node);
        if self.avoided.len() == MAX_STORED {
            self.avoided.remove(0);
        }
        self.avoided.push((node.to_owned(), now_ms));
    }

    pub(crate) fn forget_avoided(&mut self, now_ms: u64) {
        self.avoided.retain(|(_, since_ms)| now_ms < since_ms + AVOIDED_MS);
    }

    /// Moves the avoided nodes to the end. The one that has failed last comes last.
    pub(crate) fn avoided_last(&self, nodes: &mut [String]) {
        small::sort_short(nodes, |node| self.avoided.iter().position(|(avoided, _)| avoided == node));
    }

    /// Handles a `Welcome` from `node`, with the other nodes, best first. Returns the nodes to
    /// store, if they have changed.
    pub fn welcomed(&mut self, node: &str, others: impl IntoIterator<Item = String>) -> Option<Vec<String>> {
        self.home = Some(node.to_owned());
        self.avoided.retain(|(avoided, _)| avoided != node);
        self.tried.clear();
        self.add_reported(others)
    }

    /// Adds the nodes that another one has named, best first. Returns the nodes to store, if they
    /// have changed.
    ///
    /// Known nodes that are missing in the new list stay at the end: they may recover.
    pub fn add_reported(&mut self, others: impl IntoIterator<Item = String>) -> Option<Vec<String>> {
        let mut reported: Vec<String> = Vec::new();
        let home = self.home.clone();
        for node in others.into_iter().take(MAX_STORED).chain(home).chain(self.reported.iter().cloned()) {
            if !node.is_empty() && !reported.contains(&node) {
                reported.push(node);
            }
        }
        reported.truncate(MAX_STORED);
        if reported == self.reported {
            return None;
        }
        self.reported = reported;
        Some(self.reported.clone())
    }

    /// Handles the end of a session that lasted `lived_ms` since `Welcome`. Other nodes are tried
    /// before its node.
    pub fn lost(&mut self, lived_ms: u64) {
        self.backoff.session_ended(lived_ms);
        if lived_ms >= STABLE_MS {
            self.at_once = true;
        }
        if let Some(home) = &self.home {
            self.tried.insert(home.clone());
        }
    }

    /// Returns an attempt at the same node, after `floor_ms` or more. The session ended for a
    /// reason that is the same on every node.
    pub fn stay(&mut self, lived_ms: u64, floor_ms: u64, random: u64) -> Attempt {
        self.backoff.session_ended(lived_ms);
        self.backoff.at_least(floor_ms);
        let node = self.home.clone().unwrap_or_else(|| self.first());
        Attempt { node, wait_ms: self.backoff.next_ms(random) }
    }

    pub fn failed(&mut self, node: &str) {
        self.tried.insert(node.to_owned());
    }

    /// Returns the next attempt. `random` is any uniformly distributed number.
    pub fn next(&mut self, random: u64) -> Attempt {
        let mut order = self.order();
        if let Some(node) = order.iter().find(|node| !self.tried.contains(*node)) {
            let node = node.clone();
            let free = std::mem::take(&mut self.at_once) && !self.tried.is_empty();
            let wait_ms = if free { 0 } else { self.backoff.next_ms(random) };
            return Attempt { node, wait_ms };
        }
        // All nodes were tried. The next pass begins.
        self.tried.clear();
        self.at_once = false;
        Attempt { node: order.swap_remove(0), wait_ms: self.backoff.next_ms(random) }
    }

    /// Notes that the wait of the last attempt was skipped. It then lengthens no later wait.
    pub(crate) fn skip_wait(&mut self) {
        self.backoff.skip();
    }

    /// Allows all nodes again and resets the backoff: the network has changed, or the app requests
    /// it.
    pub fn hurry(&mut self) {
        self.backoff.reset();
        self.tried.clear();
        self.at_once = true;
    }

    /// Returns all nodes in the order in which they are tried.
    ///
    /// - Before the first session: the app's first node, those from nodes, then the app's others.
    /// - After it: those from nodes, the node of the session, then those of the app.
    /// - Avoided nodes come after all others.
    fn order(&self) -> Vec<String> {
        let others = self.reported.iter().filter(|node| self.home.as_ref() != Some(*node));
        let all: Vec<&String> = if self.home.is_some() {
            others.chain(&self.home).chain(&self.configured).collect()
        } else {
            self.configured.iter().take(1).chain(others).chain(self.configured.iter().skip(1)).collect()
        };
        let mut seen = BTreeSet::new();
        let mut order: Vec<String> = all.into_iter().filter(|node| seen.insert(node.as_str())).cloned().collect();
        self.avoided_last(&mut order);
        order
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn nodes(configured: &[&str], reported: &[&str]) -> Nodes {
        let text = |nodes: &[&str]| nodes.iter().map(|node| (*node).to_owned()).collect();
        Nodes::new(text(configured), text(reported), 30_000)
    }

    fn reported(names: &[&str]) -> Vec<String> {
        names.iter().map(|name| (*name).to_owned()).collect()
    }

    #[test]
    fn the_first_alternative_is_tried_at_once_and_the_next_after_a_wait() {
        let mut nodes = nodes(&["a"], &[]);
        assert_eq!(nodes.first(), "a");
        nodes.welcomed("a", reported(&["b", "c"]));
        nodes.lost(STABLE_MS);
        assert_eq!(nodes.next(100), Attempt { node: "b".into(), wait_ms: 0 });
        nodes.failed("b");
        assert_eq!(nodes.next(100), Attempt { node: "c".into(), wait_ms: 100 });
        nodes.failed("c");
        // A new pass begins with the best node.
        assert_eq!(nodes.next(100), Attempt { node: "b".into(), wait_ms: 100 });
    }

    #[test]
    fn the_lost_node_is_tried_last_and_after_a_wait() {
        let mut nodes = nodes(&["a"], &[]);
        nodes.welcomed("a", reported(&["b"]));
        nodes.lost(STABLE_MS);
        assert_eq!(nodes.next(7).node, "b");
        nodes.failed("b");
        let next = nodes.next(7);
        assert_eq!((next.node.as_str(), next.wait_ms), ("b", 7), "a new round begins with the best place");
        nodes.failed("b");
        assert_eq!(nodes.next(7).node, "a");
    }

    #[test]
    fn a_client_with_one_node_waits_before_a_retry() {
        let mut nodes = nodes(&["a"], &[]);
        nodes.welcomed("a", reported(&[]));
        nodes.lost(STABLE_MS);
        assert_eq!(nodes.next(9), Attempt { node: "a".into(), wait_ms: 9 });
    }

    #[test]
    fn nodes_that_drop_sessions_are_tried_after_a_wait() {
        let mut nodes = nodes(&["a"], &[]);
        nodes.welcomed("a", reported(&["b", "c"]));
        nodes.lost(STABLE_MS);
        assert_eq!(nodes.next(50).wait_ms, 0);
        nodes.welcomed("b", reported(&["c", "a"]));
        nodes.lost(STABLE_MS - 1);
        let next = nodes.next(50);
        assert_eq!((next.node.as_str(), next.wait_ms), ("c", 50));
    }

    #[test]
    fn new_places_are_stored_before_known_ones() {
        let mut nodes = nodes(&["a"], &["x", "b"]);
        assert_eq!(nodes.welcomed("a", reported(&["c", "b"])), Some(reported(&["c", "b", "a", "x"])));
        assert_eq!(nodes.welcomed("a", reported(&["c", "b"])), None, "nothing new");
        let many = (0..100).map(|number| format!("n{number}"));
        assert_eq!(nodes.add_reported(many).map(|reported| reported.len()), Some(MAX_STORED));
    }

    #[test]
    fn the_apps_address_is_tried_before_stored_ones() {
        let mut nodes = nodes(&["gone", "too"], &["b", "c"]);
        let mut order = vec![nodes.first()];
        for _ in 0..4 {
            nodes.failed(order.last().unwrap());
            order.push(nodes.next(0).node);
        }
        assert_eq!(order, ["gone", "b", "c", "too", "gone"]);
    }

    #[test]
    fn a_replaced_session_reconnects_to_the_same_node() {
        let mut nodes = nodes(&["a"], &[]);
        nodes.welcomed("b", reported(&["c"]));
        let attempt = nodes.stay(0, 5_000, 1);
        assert_eq!((attempt.node.as_str(), attempt.wait_ms), ("b", 5_001));
    }

    #[test]
    fn a_network_change_allows_every_place_again() {
        let mut nodes = nodes(&["a"], &[]);
        nodes.welcomed("a", reported(&["b"]));
        nodes.lost(STABLE_MS);
        nodes.next(1);
        nodes.failed("b");
        nodes.hurry();
        assert_eq!(nodes.next(0).node, "b");
    }

    #[test]
    fn an_avoided_node_is_the_last_choice_for_ten_minutes() {
        let mut nodes = nodes(&["a"], &[]);
        nodes.avoid("b", 0);
        nodes.avoid("a", 1);
        nodes.welcomed("c", reported(&["a", "b", "d"]));
        assert_eq!(nodes.elsewhere(), ["d", "b", "a"]);
        nodes.forget_avoided(AVOIDED_MS);
        assert_eq!(nodes.elsewhere(), ["b", "d", "a"]);
    }

    proptest! {
        #[test]
        fn every_place_is_tried_once_in_every_round(reported_by_node in prop::collection::vec("[a-f]", 0..8), home in "[a-h]") {
            let mut nodes = nodes(&["a", "g"], &[]);
            nodes.welcomed(&home, reported_by_node);
            nodes.lost(STABLE_MS);
            let count = nodes.count();
            // The rest of the pass in which the session was lost.
            for _ in 1..count {
                let node = nodes.next(0).node;
                prop_assert_ne!(&node, &home);
                nodes.failed(&node);
            }
            let mut round = BTreeSet::new();
            for _ in 0..count {
                let node = nodes.next(0).node;
                nodes.failed(&node);
                round.insert(node);
            }
            prop_assert_eq!(round.len(), count);
        }
    }
}
