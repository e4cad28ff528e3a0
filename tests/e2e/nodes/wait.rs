//! `rove-server cluster wait`.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use rove_tests::server::binary;
use rove_tests::{Cluster, Server, until, within_timeout};
use serde_json::{Value, json};
use tokio::process::{Child, Command};
use tokio::task::block_in_place;

/// The command, while it waits.
struct Wait {
    process: Child,
    progress: PathBuf,
}

impl Wait {
    fn start(home: &Path, arguments: &[&str]) -> Self {
        let mut command = Command::new(binary("rove-server"));
        let progress = home.join("wait.log");
        command.arg("cluster").args(arguments).arg("--config").arg(home.join("rove.toml")).kill_on_drop(true);
        let process = command.stdout(Stdio::piped()).stderr(File::create(&progress).unwrap()).spawn().unwrap();
        Self { process, progress }
    }

    async fn says(&mut self, words: &str) {
        until(words, async || {
            let progress = fs::read_to_string(&self.progress).unwrap();
            assert!(self.process.try_wait().unwrap().is_none(), "the command has ended: {progress}");
            progress.contains(words)
        })
        .await;
    }

    async fn succeeds(self) -> String {
        let output = within_timeout("the end of the wait", self.process.wait_with_output()).await.unwrap();
        assert!(output.status.success(), "{}", fs::read_to_string(&self.progress).unwrap());
        String::from_utf8(output.stdout).unwrap()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn wait_outlasts_the_start_of_a_node_and_a_drain() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    assert_eq!(Wait::start(cluster.node(1).dir(), &["wait"]).succeeds().await, "ready: nodes 1, 2, 3\n");

    // The last report of node 3 is still fresh, and must not count.
    cluster.node_mut(3).kill();
    let (code, out, error) = block_in_place(|| cluster.command(1, &["wait", "--timeout", "0", "--json"]));
    assert!(code == Some(1) && error.contains("not ready after 0 s"), "{code:?}: {error}");
    assert_eq!(serde_json::from_str::<Value>(&out).unwrap()["ready"], false);

    let [mut other, mut own] = [1, 3].map(|node| Wait::start(cluster.node(node).dir(), &["wait"]));
    other.says("node 3 is ").await;
    own.says("no node runs with data directory").await;
    let starting = cluster.node(3).begin();
    tokio::join!(other.succeeds(), own.succeeds());
    cluster.wait_for_node(3, starting);

    let drain = async || block_in_place(|| cluster.command(2, &["drain", "--force"])).0 == Some(0);
    until("the drain", drain).await;
    let mut wait = Wait::start(cluster.node(1).dir(), &["wait"]);
    wait.says("node 2 is draining").await;
    assert_eq!(cluster.command(2, &["drain", "--undo"]).0, Some(0));
    wait.succeeds().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn wait_for_more_nodes_ends_when_the_new_one_votes() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_with(dir.path(), 2, "");
    let mut wait = Wait::start(cluster.node(1).dir(), &["wait", "--nodes", "3"]);
    wait.says("the cluster has 2 of 3 nodes").await;
    let starting = cluster.start_new_node();
    let mut own = Wait::start(&dir.path().join("node-3"), &["wait"]);
    own.says("the node runs, but waits").await;
    // `add` itself waits for the votes, so the test must not wait for it.
    let add = async {
        let add = async || Wait::start(cluster.node(2).dir(), &["add", "3"]).process.wait().await.unwrap().success();
        until("the admission of node 3", add).await;
        std::future::pending().await
    };
    let voters = async {
        assert_eq!(wait.succeeds().await, "ready: nodes 1, 2, 3\n");
        cluster.status(1)["members"]["groups"].take()
    };
    let groups = tokio::select! {
        groups = voters => groups,
        never = add => never,
    };
    assert!(groups.as_array().unwrap().iter().all(|it| it["voters"].as_array().unwrap().len() == 3), "{groups}");
    own.succeeds().await;
    cluster.joined(starting);
}

#[tokio::test(flavor = "multi_thread")]
async fn wait_accepts_a_single_node_and_gives_up_on_one_that_hangs() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let out = Wait::start(server.dir(), &["wait", "--json"]).succeeds().await;
    assert_eq!(serde_json::from_str::<Value>(&out).unwrap(), json!({ "ready": true, "nodes": [1], "waiting_for": [] }));
    server.pause();
    let wait =
        |config| block_in_place(|| rove_tests::cluster::command(&dir.path().join(config), &["wait", "--timeout", "1"]));
    let (code, _, error) = wait("rove.toml");
    assert!(code == Some(1) && error.contains("not ready after 1 s"), "{code:?}: {error}");
    assert_eq!(wait("misspelt.toml").0, Some(2));
}
