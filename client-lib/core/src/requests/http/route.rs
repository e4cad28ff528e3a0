//! Chooses the node for a call of the HTTP API, and decides when to give it up for another one.

use rove_protocol::registry::ErrorCode;

use super::HttpRequest;
use crate::error::Error;

/// The least wait before a call goes to another node: twice a login at a cluster in three regions.
const HANG_MS: u64 = 4_000;
/// The calls that change something, and whose repeat has the same result.
const REPEATABLE: [&str; 5] = ["/v1/sign-up", "/v1/log-in", "/v1/log-in/oidc", "/v1/refresh", "/v1/transfer-token"];

/// Returns how many of `nodes` a request may leave early: as many as may be degraded. The next one
/// gets the full timeout, so an overloaded cluster receives few repeats.
pub(crate) fn early_moves(nodes: usize) -> usize {
    if nodes > 1 { ((nodes - 1) / 2).clamp(1, 2) } else { 0 }
}

/// Returns whether the node has answered with status 503, so that another node may do better.
pub fn is_fault_of_node(error: &Error) -> bool {
    let codes = [ErrorCode::Busy, ErrorCode::Unavailable, ErrorCode::GoingAway, ErrorCode::Timeout];
    matches!(error, Error::Server { code, .. } if codes.contains(code))
}

/// The nodes for one call, best first.
///
/// The shell must close a request before it sends the next one. A login that is still open may
/// replace the secrets of its repeat (ROVE-7.1-4).
#[derive(Debug, Clone)]
pub struct Route {
    nodes: Vec<String>,
    wait_ms: u64,
    early_moves: usize,
}

impl Route {
    /// `answer_ms` is how long the cluster's slow answers take, or 0. `random` is any uniformly
    /// distributed number.
    pub fn new(request: &HttpRequest, nodes: Vec<String>, answer_ms: u64, random: u64) -> Self {
        let may_repeat = request.method == "GET" || REPEATABLE.contains(&request.path.as_str());
        let wait_ms = HANG_MS.max(2 * answer_ms);
        let early_moves = if may_repeat { early_moves(nodes.len()) } else { 0 };
        Self { nodes, wait_ms: wait_ms + random % (wait_ms / 4), early_moves }
    }

    pub fn nodes(&self) -> &[String] {
        &self.nodes
    }

    /// Returns how long to wait for an answer on a good link, before the call goes to another node.
    /// `None` if the request gets its full timeout.
    pub fn hang_ms(&self) -> Option<u64> {
        (self.early_moves > 0 && self.nodes.len() > 1).then_some(self.wait_ms)
    }

    /// Makes a node that has hung or failed the last choice.
    pub fn postpone(&mut self, node: &str) {
        self.early_moves = self.early_moves.saturating_sub(1);
        self.remove(node);
        self.nodes.push(node.to_owned());
    }

    /// Drops a node that cannot be reached.
    pub fn remove(&mut self, node: &str) {
        self.nodes.retain(|other| other != node);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the nodes that get a call if all hang, each with its wait.
    fn visits(method: &'static str, path: &str, nodes: &str, answer_ms: u64) -> Vec<(String, Option<u64>)> {
        let request = HttpRequest { method, path: path.to_owned(), bearer: None, key: String::new(), body: None };
        let mut route = Route::new(&request, nodes.chars().map(String::from).collect(), answer_ms, 7);
        let mut visits = vec![(route.nodes()[0].clone(), route.hang_ms())];
        while let Some((node, Some(_))) = visits.last() {
            route.postpone(node);
            visits.push((route.nodes()[0].clone(), route.hang_ms()));
        }
        visits
    }

    #[test]
    fn a_call_leaves_only_as_many_nodes_early_as_may_be_degraded() {
        let counts = ["a", "ab", "abc", "abcde", "abcdefghi"].map(|nodes| visits("POST", "/v1/log-in", nodes, 0).len());
        assert_eq!(counts, [1, 2, 2, 3, 3]);
        for path in ["/v1/devices", "/v1/export?after=a"] {
            assert_eq!(visits("GET", path, "abc", 5_000), [("a".into(), Some(10_007)), ("b".into(), None)]);
        }
    }

    #[test]
    fn a_call_whose_repeat_has_another_result_gets_its_full_time() {
        for (method, path) in [("PUT", "/v1/password"), ("POST", "/v1/recovery-codes")] {
            assert_eq!(visits(method, path, "abc", 0), [("a".into(), None)]);
        }
    }
}
