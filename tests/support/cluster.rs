//! A cluster of real nodes on this machine. Each node has its own directory, certificate and
//! process.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use rove_client::ServerAddress;
use rove_kit::server::{FixedCluster, NodeSetup, edit_config};

use crate::ports::reserve;
use crate::server::{ServerBuilder, allow_released_programs, binary, this_release};
use crate::{Server, Starting, TIMEOUT};

/// The ports of a node: for clients, for other nodes, and one to move to.
const NODE_PORTS: u16 = 3;
/// The highest number of a node. The ports of all fit into one block.
const NODES: u16 = 10;

/// The nodes of a cluster, 1 to n. Dropping them kills each process by its id.
#[derive(Debug)]
pub struct Cluster {
    dir: PathBuf,
    address: SocketAddr,
    nodes: Vec<Server>,
}

/// Returns the addresses of a node for clients and for other nodes.
fn ports(cluster: SocketAddr, node: u16) -> (SocketAddr, SocketAddr) {
    assert!((1..=NODES).contains(&node), "node {node} has no ports");
    let port = cluster.port() + NODE_PORTS * (node - 1);
    (SocketAddr::new(cluster.ip(), port), SocketAddr::new(cluster.ip(), port + 1))
}

/// Creates the directory of node `node`. Its configuration lists the nodes 1 to `nodes`.
fn prepare(dir: &Path, address: SocketAddr, node: u16, nodes: u16, keys: &str) {
    let cluster = FixedCluster { program: this_release(), dir, name: "test" };
    let peers: Vec<_> = (1..=nodes).map(|peer| ports(address, peer).1).collect();
    let (clients, listen) = ports(address, node);
    // Tests that need push notifications configure them.
    let setup = NodeSetup { cluster_listen: Some(listen), web_push: false, keys, ..NodeSetup::at(clients) };
    cluster.prepare(node.into(), &peers, setup).expect("the files of a node");
    allow_released_programs(&cluster.home(node.into()));
}

/// Starts nodes at the same time, because each waits for the others.
fn start_all(nodes: impl Iterator<Item = ServerBuilder>) -> Vec<Server> {
    let starting: Vec<_> = nodes.map(|node| node.in_cluster().begin()).collect();
    starting.into_iter().map(Starting::listening).collect()
}

impl Cluster {
    /// Creates and starts three nodes in `dir`. Returns when all of them serve.
    pub fn start(dir: &Path) -> Self {
        Self::start_with(dir, 3, "")
    }

    /// Like [`Cluster::start`], with `nodes` nodes. `keys` are lines of TOML outside of any table,
    /// which are added to their configurations.
    pub fn start_with(dir: &Path, nodes: u16, keys: &str) -> Self {
        Self::start_after(dir, nodes, keys, |_| {})
    }

    /// Like [`Cluster::start_with`]. Calls `change` with the directory of each node before the
    /// nodes start.
    pub fn start_after(dir: &Path, nodes: u16, keys: &str, change: impl Fn(&Path)) -> Self {
        Self::start_as(dir, nodes, keys, |node| node, change)
    }

    /// Like [`Cluster::start_after`]. `describe` gives the first start of each node another program
    /// or variables.
    pub fn start_as(
        dir: &Path,
        nodes: u16,
        keys: &str,
        describe: impl Fn(ServerBuilder) -> ServerBuilder,
        change: impl Fn(&Path),
    ) -> Self {
        let address = reserve(NODES * NODE_PORTS);
        let home = |node: u16| dir.join(format!("node-{node}"));
        for node in 1..=nodes {
            prepare(dir, address, node, nodes, keys);
            change(&home(node));
        }
        if nodes > 1 {
            FixedCluster { program: this_release(), dir, name: "test" }.found().expect("a new cluster");
        }
        let nodes = start_all((1..=nodes).map(|node| describe(Server::builder(&home(node)))));
        Self { dir: dir.to_owned(), address, nodes }
    }

    /// Starts the cluster of one that `init` prepares. `keys` and `tables` are added to its
    /// configuration.
    pub fn found(dir: &Path, keys: &str, tables: &str) -> Self {
        let address = reserve(NODES * NODE_PORTS);
        let home = dir.join("node-1");
        let (clients, peers) = ports(address, 1);
        let setup = NodeSetup { cluster_listen: Some(peers), keys, tables, ..NodeSetup::at(clients) };
        this_release().init(&home, setup).expect("a new configuration");
        Self { dir: dir.to_owned(), address, nodes: vec![Server::builder(&home).in_cluster().start()] }
    }

    /// Returns the tokens that `cluster invite` prints on `node`.
    pub fn invite(&self, node: u64, arguments: &[&str]) -> Vec<String> {
        let (code, out, error) = tokio::task::block_in_place(|| self.command(node, &[&["invite"], arguments].concat()));
        assert_eq!(code, Some(0), "{error}");
        out.lines().map(str::to_owned).collect()
    }

    /// Returns the command that prepares a node with the directory and the ports of node `place`.
    pub fn join(&self, token: &str, place: u16) -> Command {
        let (clients, peers) = ports(self.address, place);
        let mut command = Command::new(binary("rove-server"));
        command.args(["join", token, "--listen", &clients.to_string(), "--cluster-listen", &peers.to_string()]);
        command.arg("--dir").arg(self.home(place.into()));
        command
    }

    /// Waits until every node knows that the newest apply version is in force, after an upgrade.
    pub async fn raised(&self) {
        let newest = rove_core::apply_version::ApplyVersions::THIS.highest;
        for node in self.ids() {
            self.status_until(node, "the newest apply version", |status| status["apply_version"] == newest).await;
        }
    }

    pub fn ids(&self) -> std::ops::RangeInclusive<u64> {
        1..=self.nodes.len() as u64
    }

    /// Returns node `node`, counted from 1.
    ///
    /// # Panics
    /// If there is no such node.
    pub fn node(&self, node: u64) -> &Server {
        &self.nodes[index(node)]
    }

    /// Returns node `node`, to kill, stop or restart it.
    ///
    /// # Panics
    /// If there is no such node.
    pub fn node_mut(&mut self, node: u64) -> &mut Server {
        &mut self.nodes[index(node)]
    }

    /// Kills a node and starts it with an empty data directory. Returns the old directory too.
    ///
    /// # Panics
    /// If there is no such node.
    pub fn lose_disk(&mut self, node: u64) -> (Starting, PathBuf) {
        let server = self.node_mut(node);
        server.kill();
        let data = server.dir().join("data");
        let old = server.dir().join("data.old");
        std::fs::rename(&data, &old).expect("it has a data directory");
        (server.begin(), old)
    }

    /// Waits until the node of [`Cluster::lose_disk`] listens.
    pub fn wait_for_node(&mut self, node: u64, starting: Starting) {
        *self.node_mut(node) = starting.listening();
    }

    /// Creates and starts another node, whose configuration lists all the others.
    pub fn start_new_node(&mut self) -> Starting {
        self.start_new_node_with("")
    }

    /// Like [`Cluster::start_new_node`], with these keys in its configuration.
    pub fn start_new_node_with(&mut self, keys: &str) -> Starting {
        let node = u16::try_from(self.nodes.len() + 1).expect("a small number");
        prepare(&self.dir, self.address, node, node, keys);
        self.start_in(self.home(node.into()))
    }

    /// Like [`Cluster::start_new_node`], but the node listens at another address than its
    /// configuration tells the others. Returns this address.
    pub fn start_new_node_elsewhere(&mut self) -> (Starting, String) {
        let node = u16::try_from(self.nodes.len() + 1).expect("a small number");
        prepare(&self.dir, self.address, node, node, "");
        let listens = self.move_to_another_port(node.into());
        (self.start_in(self.home(node.into())), listens)
    }

    /// Makes a node listen for the others at another port after its next start. No configuration
    /// contains this address. Returns it.
    pub fn move_to_another_port(&self, node: u64) -> String {
        let (_, was) = ports(self.address, u16::try_from(node).expect("a small number"));
        let is = SocketAddr::new(was.ip(), was.port() + 1).to_string();
        edit(&self.home(node), |text| text.replace(&format!("\nlisten = \"{was}\""), &format!("\nlisten = \"{is}\"")));
        is
    }

    /// Removes the addresses of the other nodes from the configuration of `node`. After its next
    /// start, only the others can connect to it.
    pub fn remove_peers(&self, node: u64) {
        edit(&self.home(node), |text| {
            let others = self.ids().filter(|other| *other != node);
            others.fold(text, |text, other| text.replace(&format!("\"{}\"", self.peer_address(other)), &nowhere(other)))
        });
    }

    /// Reverts [`Cluster::remove_peers`].
    pub fn restore_peers(&self, node: u64) {
        edit(&self.home(node), |text| {
            let others = self.ids().filter(|other| *other != node);
            others.fold(text, |text, other| text.replace(&nowhere(other), &format!("\"{}\"", self.peer_address(other))))
        });
    }

    /// Creates the directory of a node that the cluster does not know, and returns it. Tests change
    /// it to make the node invalid.
    pub fn prepare_unknown_node(&self, node: u16) -> PathBuf {
        prepare(&self.dir, self.address, node, node, "");
        self.home(node.into())
    }

    /// Starts a node with the data in `dir`.
    pub fn start_in(&self, dir: impl AsRef<Path>) -> Starting {
        Server::builder(dir.as_ref()).in_cluster().begin()
    }

    pub fn home(&self, node: u64) -> PathBuf {
        self.dir.join(format!("node-{node}"))
    }

    /// Waits until the node listens, and adds it to the nodes.
    pub fn joined(&mut self, starting: Starting) {
        self.nodes.push(starting.listening());
    }

    pub(crate) fn take_last(&mut self) -> Server {
        self.nodes.pop().expect("the cluster has a node")
    }

    /// Returns the address for clients that connect to `node` first.
    pub fn address(&self, node: u64) -> ServerAddress {
        self.node(node).address()
    }

    /// Returns `host:port` at which the other nodes reach `node`.
    pub fn peer_address(&self, node: u64) -> String {
        ports(self.address, u16::try_from(node).expect("a small number")).1.to_string()
    }

    /// Returns the directory that contains those of all nodes and of the authority.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    pub fn kill_all(&mut self) {
        self.nodes.iter_mut().for_each(Server::kill);
    }

    /// Starts all nodes again with the same data and ports. Returns when all of them serve.
    pub fn restart_all(&mut self) {
        self.nodes = start_all(self.nodes.iter().map(|node| Server::builder(node.dir())));
    }

    /// Like [`Cluster::restart_all`], with wall clocks that are all fast by the same time.
    pub fn restart_all_with_clock_ahead(&mut self, ahead: std::time::Duration) {
        let ahead = ahead.as_millis().to_string();
        let nodes = self.nodes.iter().map(|node| Server::builder(node.dir()).variable("ROVE_CLOCK_AHEAD_MS", &ahead));
        self.nodes = start_all(nodes);
    }

    /// Runs `rove-server cluster …` against `node`. Returns the exit code, standard output and
    /// standard error.
    pub fn command(&self, node: u64, arguments: &[&str]) -> (Option<i32>, String, String) {
        command(&self.node(node).dir().join("rove.toml"), arguments)
    }

    /// Returns the output of `cluster status --json` on `node`.
    ///
    /// # Panics
    /// If the command fails.
    pub fn status(&self, node: u64) -> serde_json::Value {
        let (code, out, error) = self.command(node, &["status", "--json"]);
        assert_eq!(code, Some(0), "{error}");
        serde_json::from_str(&out).expect("JSON")
    }

    /// Waits until `cluster status --json` of `node` is as wanted, and returns it.
    ///
    /// # Panics
    /// If this takes longer than [`TIMEOUT`].
    pub async fn status_until(
        &self,
        node: u64,
        what: &str,
        mut wanted: impl FnMut(&serde_json::Value) -> bool,
    ) -> serde_json::Value {
        let deadline = tokio::time::Instant::now() + TIMEOUT;
        loop {
            let status = tokio::task::block_in_place(|| self.status(node));
            if wanted(&status) {
                return status;
            }
            assert!(tokio::time::Instant::now() < deadline, "{what} did not happen within {TIMEOUT:?}:\n{status:#}");
            // The condition depends on other processes, which send no notification.
            tokio::time::sleep(std::time::Duration::from_millis(50)).await;
        }
    }
}

/// Returns an address, in TOML, at which no node listens.
fn nowhere(node: u64) -> String {
    format!("\"127.0.0.1:{node}\"")
}

/// Changes the configuration in `home`.
///
/// # Panics
/// If `change` changes nothing.
pub fn edit(home: &Path, change: impl FnOnce(String) -> String) {
    let edited = edit_config(home, |before| {
        let after = change(before.clone());
        assert!(before != after, "nothing was changed in\n{before}");
        after
    });
    edited.expect("the configuration can be changed");
}

fn index(node: u64) -> usize {
    usize::try_from(node).expect("a small number").checked_sub(1).expect("nodes are counted from 1")
}

/// Runs `rove-server cluster …` against the node with this configuration. Returns the exit code,
/// standard output and standard error.
pub fn command(config: &Path, arguments: &[&str]) -> (Option<i32>, String, String) {
    let mut command = std::process::Command::new(crate::server::binary("rove-server"));
    let output = command.arg("cluster").args(arguments).arg("--config").arg(config).output().expect("rove-server runs");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (output.status.code(), text(&output.stdout), text(&output.stderr))
}
