//! A cluster with chosen leaders, as its operator sees it.

use std::path::Path;
use std::time::Duration;

use rove_tests::faults::{self, Faults};
use rove_tests::{Cluster, http3, until};
use serde_json::Value;
use tempfile::TempDir;
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep};

/// How long a state must last to count as stable. A node may hand over a partition every 5 s.
const STABLE_FOR: Duration = Duration::from_secs(12);
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// The lines of each log that a failed test prints.
const LAST_LINES: usize = 25;

pub(super) struct Scene {
    pub(super) cluster: Cluster,
    /// The number of partitions for conversations.
    pub(super) partitions: u16,
    _dir: TempDir,
}

impl Scene {
    /// Starts `nodes` nodes, with a partition for each of `leaders`; the first is the directory.
    /// The leaders must be balanced, or they move. Returns `None` if the test is skipped.
    pub(super) async fn start(nodes: u16, leaders: &[u64]) -> Option<Self> {
        let scene = Self::start_after(nodes, u16::try_from(leaders.len() - 1).unwrap(), |_| {}).await?;
        scene.set_leaders(leaders).await;
        Some(scene)
    }

    /// Starts the nodes after `change` has been called with the directory of each.
    pub(super) async fn start_after(nodes: u16, partitions: u16, change: impl Fn(&Path)) -> Option<Self> {
        if !faults::are_possible(std::thread::current().name().unwrap_or("a lasting fault")) {
            return None;
        }
        let dir = tempfile::tempdir().unwrap();
        // With frequent flushes, the state meets the faults of the disk too.
        let keys = format!("partitions = {partitions}\nflush_s = 1\n");
        let cluster = block_in_place(|| {
            Cluster::start_after(dir.path(), nodes, &keys, |home| {
                Faults::of(home);
                change(home);
            })
        });
        let scene = Self { cluster, partitions, _dir: dir };
        scene.all_become_ready().await;
        Some(scene)
    }

    pub(super) async fn set_leaders(&self, leaders: &[u64]) {
        until("the leaders of the story", async || {
            let present = self.leaders(1);
            for (partition, leader) in leaders.iter().enumerate() {
                if present[partition] != Some(*leader) {
                    self.command(1, &["transfer-leader", &partition.to_string(), &leader.to_string()]);
                }
            }
            present.into_iter().eq(leaders.iter().copied().map(Some))
        })
        .await;
    }

    /// Runs `rove-server cluster …` on `node`. Returns its exit code, and all that it has printed.
    pub(super) fn command(&self, node: u64, arguments: &[&str]) -> (Option<i32>, String) {
        let (code, out, error) = block_in_place(|| self.cluster.command(node, arguments));
        (code, out + &error)
    }

    /// Returns the leader of each partition, as `node` knows them.
    pub(super) fn leaders(&self, node: u64) -> Vec<Option<u64>> {
        leaders(&block_in_place(|| self.cluster.status(node)))
    }

    /// Waits until `seen_by` knows a leader for each partition, and all of them are `wanted`.
    pub(super) async fn leaders_become(&self, seen_by: u64, what: &str, wanted: impl Fn(u64) -> bool) {
        let are_wanted = |status: &Value| leaders(status).into_iter().all(|leader| leader.is_some_and(&wanted));
        self.cluster.status_until(seen_by, what, are_wanted).await;
    }

    /// Returns the status of the answer of `node` to a GET request.
    pub(super) async fn get(&self, node: u64, path: &str) -> u16 {
        http3::get_text(self.cluster.node(node), path).await.0
    }

    pub(super) async fn is_ready(&self, node: u64) -> bool {
        self.get(node, "/readyz").await == 200
    }

    pub(super) async fn all_are_ready(&self) -> bool {
        futures::future::join_all(self.cluster.ids().map(|node| self.is_ready(node))).await.iter().all(|ready| *ready)
    }

    pub(super) async fn all_become_ready(&self) {
        eventually("all nodes being ready", async || self.all_are_ready().await).await;
    }

    /// Waits until one warning on `node` has all `words`. The check of the status must fail then.
    pub(super) async fn warns(&self, node: u64, words: &[&str]) {
        let has_words = |warning: &Value| words.iter().all(|word| warning.as_str().unwrap().contains(word));
        let warns = |status: &Value| status["warnings"].as_array().unwrap().iter().any(has_words);
        self.cluster.status_until(node, &format!("a warning with {words:?} on node {node}"), warns).await;
        let (code, printed) = self.command(node, &["status", "--check"]);
        assert_eq!(code, Some(1), "{printed}");
    }

    /// Waits until all nodes are ready, and none has a warning.
    pub(super) async fn recovers(&self) {
        self.all_become_ready().await;
        crate::nodes::health::healthy(&self.cluster).await;
    }
}

impl Drop for Scene {
    #[allow(clippy::print_stderr, reason = "the logs explain a failure")]
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }
        for node in self.cluster.ids() {
            let log = self.cluster.node(node).log();
            let lines: Vec<_> = log.lines().filter(|line| !line.is_empty()).collect();
            eprintln!("node {node}:\n{}", lines[lines.len().saturating_sub(LAST_LINES)..].join("\n"));
        }
    }
}

fn leaders(status: &Value) -> Vec<Option<u64>> {
    status["partitions"].as_array().unwrap().iter().map(|partition| partition["leader"].as_u64()).collect()
}

/// Like [`until`], for a condition that costs a handshake or a process.
pub(super) async fn eventually(what: &str, mut is_so: impl AsyncFnMut() -> bool) {
    until(what, async || {
        let is_so = is_so().await;
        if !is_so {
            sleep(LOOK_EVERY).await;
        }
        is_so
    })
    .await;
}

/// Fails unless `is_so` holds at each look for [`STABLE_FOR`].
pub(super) async fn stays(what: &str, mut is_so: impl AsyncFnMut() -> bool) {
    let start = Instant::now();
    while start.elapsed() < STABLE_FOR {
        assert!(is_so().await, "{what} ended after {:?}", start.elapsed());
        sleep(LOOK_EVERY).await;
    }
}
