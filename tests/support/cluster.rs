//! A cluster of real nodes on this machine. Each node has its own directory, certificate and
//! process.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use rove_client::ServerAddress;

use crate::ports::reserve;
use crate::server::{binary, configure, run};
use crate::{PATIENCE, Server, Starting};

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

fn text(path: &Path) -> String {
    path.to_str().expect("the path is UTF-8").to_owned()
}

/// Creates the directory of node `node`. Its configuration lists the nodes 1 to `nodes`.
fn prepare(dir: &Path, address: SocketAddr, node: u16, nodes: u16, keys: &str) {
    let mut peers = String::new();
    for node in 1..=nodes {
        let (_, listen) = ports(address, node);
        writeln!(peers, "[[cluster.peers]]\nnode = {node}\naddress = \"{listen}\"")
            .expect("a string accepts all writes");
    }
    let home = dir.join(format!("node-{node}"));
    std::fs::create_dir_all(&home).expect("a directory");
    if node > 1 {
        // Clients pin one key for the whole cluster.
        for file in ["cert.pem", "key.pem"] {
            std::fs::copy(dir.join("node-1").join(file), home.join(file)).expect("node 1 has a certificate");
        }
    }
    run(&["pki", "node", "--ca", &text(&dir.join("ca")), "--node", &node.to_string(), "--out", &text(&home)]);
    let (clients, listen) = ports(address, node);
    let section = format!(
        "[cluster]\nname = \"test\"\nlisten = \"{listen}\"\nca = \"ca.pem\"\ncertificate = \"node-{node}.pem\"\n\
         key = \"node-{node}.key\"\n{peers}"
    );
    configure(&home, node, (clients, listen), keys, &section);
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
        Self::start_program(&binary("rove-server"), dir, nodes, keys, change)
    }

    /// Like [`Cluster::start_after`], with another server. A restart uses the usual one.
    pub fn start_program(program: &Path, dir: &Path, nodes: u16, keys: &str, change: impl Fn(&Path)) -> Self {
        Self::start_by(|| Command::new(program), dir, nodes, keys, change)
    }

    /// Like [`Cluster::start_after`], with environment variables. A restart does not have them.
    pub fn start_with_variables(
        dir: &Path,
        nodes: u16,
        keys: &str,
        variables: &[(&str, &str)],
        change: impl Fn(&Path),
    ) -> Self {
        let command = || {
            let mut command = Command::new(binary("rove-server"));
            command.envs(variables.iter().copied());
            command
        };
        Self::start_by(command, dir, nodes, keys, change)
    }

    fn start_by(command: impl Fn() -> Command, dir: &Path, nodes: u16, keys: &str, change: impl Fn(&Path)) -> Self {
        let address = reserve(NODES * NODE_PORTS);
        run(&["pki", "ca", "--cluster", "test", "--out", &text(&dir.join("ca"))]);
        for node in 1..=nodes {
            prepare(dir, address, node, nodes, keys);
            change(&dir.join(format!("node-{node}")));
        }
        let starting: Vec<_> =
            (1..=nodes).map(|node| Starting::spawn_as(command(), dir.join(format!("node-{node}")), None)).collect();
        let nodes = starting.into_iter().map(Starting::listening).collect();
        Self { dir: dir.to_owned(), address, nodes }
    }

    /// Starts the cluster of one that `init` prepares. `keys` and `tables` are added to its
    /// configuration.
    pub fn found(dir: &Path, keys: &str, tables: &str) -> Self {
        let (address, home) = (reserve(NODES * NODE_PORTS), dir.join("node-1"));
        let (clients, peers) = ports(address, 1);
        run(&["init", "--listen", &clients.to_string(), "--cluster-listen", &peers.to_string(), "--dir", &text(&home)]);
        edit(&home, |text| format!("{text}{keys}\n[accounts]\nrate_limits = false\nconsent = \"open\"\n{tables}"));
        Self { dir: dir.to_owned(), address, nodes: vec![Starting::spawn(home, None).listening()] }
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
        let (data, old) = (server.dir().join("data"), server.dir().join("data.old"));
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
        Starting::spawn(self.dir.join(format!("node-{node}")), None)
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
    pub fn start_in(&self, dir: PathBuf) -> Starting {
        Starting::spawn(dir, None)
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
        let starting: Vec<_> = self.nodes.iter().map(|node| Starting::spawn(node.dir().to_owned(), None)).collect();
        self.nodes = starting.into_iter().map(Starting::listening).collect();
    }

    /// Like [`Cluster::restart_all`], with wall clocks that are all fast by the same time.
    pub fn restart_all_with_clock_ahead(&mut self, ahead: std::time::Duration) {
        let start = |node: &Server| {
            let mut command = Command::new(binary("rove-server"));
            command.env("ROVE_CLOCK_AHEAD_MS", ahead.as_millis().to_string());
            Starting::spawn_as(command, node.dir().to_owned(), None)
        };
        let starting: Vec<_> = self.nodes.iter().map(start).collect();
        self.nodes = starting.into_iter().map(Starting::listening).collect();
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
    /// If this takes longer than [`PATIENCE`].
    pub async fn status_until(
        &self,
        node: u64,
        what: &str,
        mut wanted: impl FnMut(&serde_json::Value) -> bool,
    ) -> serde_json::Value {
        let deadline = tokio::time::Instant::now() + PATIENCE;
        loop {
            let status = tokio::task::block_in_place(|| self.status(node));
            if wanted(&status) {
                return status;
            }
            assert!(tokio::time::Instant::now() < deadline, "{what} did not happen within {PATIENCE:?}:\n{status:#}");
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
    let config = home.join("rove.toml");
    let before = std::fs::read_to_string(&config).expect("there is a configuration");
    let after = change(before.clone());
    assert!(before != after, "nothing was changed in\n{before}");
    std::fs::write(&config, after).expect("the configuration can be changed");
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
