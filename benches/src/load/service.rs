//! The servers of a measurement: one node, or several as a cluster. Each has its own directory on
//! the same disk.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU16, Ordering};

use futures::future::try_join_all;
use rove_kit::server::{CONFIG, FixedCluster, NodeSetup, ServerProgram, edit_config};
use tempfile::TempDir;
use tokio::process::Command;

use super::error::{LoadError, io};
use super::server::{Server, run};
use crate::{Meter, process};

/// The ports are below 32768, where the system's ephemeral ports begin.
const FIRST_PORT: u16 = 21_000;
/// Each node has ten ports, and a service at most nine nodes.
const PORTS_OF_SERVICE: u16 = 100;
/// The number of services after which their ports repeat.
const SERVICES: u16 = 100;

/// Running nodes. Dropping this kills their processes, and [`Service::stop`] ends them gracefully.
#[derive(Debug)]
pub struct Service {
    nodes: Vec<Server>,
    binary: PathBuf,
    homes: Vec<PathBuf>,
    variables: Vec<(String, String)>,
    // Dropping it removes the directory.
    dir: TempDir,
}

impl Service {
    /// Starts this number of nodes, and returns when all of them listen. Their data is under
    /// `parent`, which selects the disk. `keys` are lines of TOML for their configurations, outside
    /// of any table.
    pub async fn start(binary: &Path, parent: &Path, nodes: u16, keys: &str) -> Result<Self, LoadError> {
        let dir = tempfile::Builder::new()
            .prefix("rove-bench-")
            .tempdir_in(parent)
            .map_err(io("creating the server's directory"))?;
        let homes = configure(binary, dir.path(), nodes, keys).map_err(io("configuring the servers"))?;
        // A cluster starts for the first time only when all its nodes run.
        let nodes = try_join_all(homes.iter().map(|home| Server::start(binary, home))).await?;
        Ok(Self { nodes, binary: binary.to_owned(), homes, variables: Vec::new(), dir })
    }

    /// Stops all nodes gracefully, and starts them again with their data and addresses.
    pub async fn restart(&mut self) -> Result<(), LoadError> {
        self.restart_after(|_| Ok(())).await
    }

    /// Like [`Service::restart`]. While the nodes are stopped, calls `change` with the directory of
    /// the first one.
    pub async fn restart_after(&mut self, change: impl FnOnce(&Path) -> std::io::Result<()>) -> Result<(), LoadError> {
        try_join_all(self.nodes.drain(..).map(Server::stop)).await?;
        change(&self.homes[0]).map_err(io("changing the data of a stopped node"))?;
        let starts = self.homes.iter().map(|home| Server::start_with(&self.binary, home, &self.variables));
        self.nodes = try_join_all(starts).await?;
        Ok(())
    }

    /// Sets a variable in the environment of the nodes, from their next start.
    pub fn set_variable(&mut self, name: &str, value: &str) {
        self.variables.push((name.to_owned(), value.to_owned()));
    }

    /// Waits until all nodes report that they are ready.
    pub async fn ready(&self) -> Result<(), LoadError> {
        try_join_all(self.nodes.iter().map(Server::ready)).await.map(drop)
    }

    /// Kills a node. `node` is an index into [`Service::nodes`].
    pub async fn kill(&mut self, node: usize) -> Result<(), LoadError> {
        self.nodes[node].kill().await
    }

    /// Starts a killed node again with its data, and returns when it listens.
    pub async fn revive(&mut self, node: usize) -> Result<(), LoadError> {
        self.nodes[node] = Server::start_with(&self.binary, &self.homes[node], &self.variables).await?;
        Ok(())
    }

    /// Runs `rove-server admin` at the node with this index. Returns its output.
    pub async fn admin(&self, node: usize, arguments: &[&str]) -> Result<String, LoadError> {
        self.command(node, "admin", arguments).await
    }

    /// Runs `rove-server cluster` at the first node. Returns its output.
    pub async fn cluster(&self, arguments: &[&str]) -> Result<String, LoadError> {
        self.cluster_at(0, arguments).await
    }

    pub async fn cluster_at(&self, node: usize, arguments: &[&str]) -> Result<String, LoadError> {
        self.command(node, "cluster", arguments).await
    }

    /// Runs `rove-server backup` at the first node. Returns its output.
    pub async fn backup(&self, arguments: &[&str]) -> Result<String, LoadError> {
        self.command(0, "backup", arguments).await
    }

    /// Returns a metric without labels of the node with this index.
    pub async fn metric(&self, node: usize, name: &str) -> Result<u64, LoadError> {
        let metrics = self.admin(node, &["metrics"]).await?;
        let found = metrics.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok());
        found.ok_or_else(|| LoadError::Server(format!("there is no metric {name}")))
    }

    /// Returns the sum of a metric over its labels and over all nodes.
    pub async fn total(&self, name: &str) -> Result<u64, LoadError> {
        let metrics = try_join_all((0..self.nodes.len()).map(|node| self.admin(node, &["metrics"]))).await?;
        let lines = metrics.iter().flat_map(|metrics| metrics.lines());
        let series = lines.filter_map(|line| line.strip_prefix(name)).filter(|rest| rest.starts_with([' ', '{']));
        let total = series.filter_map(|rest| rest.rsplit(' ').next()?.parse::<u64>().ok()).reduce(u64::saturating_add);
        total.ok_or_else(|| LoadError::Server(format!("there is no metric {name}")))
    }

    pub fn homes(&self) -> &[PathBuf] {
        &self.homes
    }

    async fn command(&self, node: usize, command: &str, arguments: &[&str]) -> Result<String, LoadError> {
        let config = self.homes[node].join(CONFIG);
        let output = run(Command::new(&self.binary).arg(command).args(arguments).arg("--config").arg(config)).await?;
        Ok(String::from_utf8_lossy(&output).trim().to_owned())
    }

    /// Returns the nodes. There is at least one.
    pub fn nodes(&self) -> &[Server] {
        &self.nodes
    }

    pub fn first(&self) -> &Server {
        &self.nodes[0]
    }

    /// Returns the directory with the configuration of the first node.
    pub fn first_home(&self) -> &Path {
        &self.homes[0]
    }

    pub fn pids(&self) -> Vec<u32> {
        self.nodes.iter().map(Server::pid).collect()
    }

    pub fn meter(&self) -> Result<Meter, LoadError> {
        Meter::start(&self.pids()).map_err(io("measuring the servers"))
    }

    pub fn resident(&self) -> Result<u64, LoadError> {
        process::resident_of(&self.pids()).map_err(io("measuring the servers"))
    }

    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Returns the number of nodes in words, for reports.
    pub fn words(&self) -> String {
        if self.nodes.len() == 1 { "one node".to_owned() } else { format!("{} nodes", self.nodes.len()) }
    }

    pub async fn stop(self) -> Result<(), LoadError> {
        try_join_all(self.nodes.into_iter().map(Server::stop)).await.map(drop)
    }
}

/// Returns the first port of a new service, which may run beside earlier ones.
fn next_ports() -> u16 {
    static STARTED: AtomicU16 = AtomicU16::new(0);
    FIRST_PORT + PORTS_OF_SERVICE * (STARTED.fetch_add(1, Ordering::Relaxed) % SERVICES)
}

/// Returns a loopback address that depends on this process, so that its ports are free. Linux has
/// all of 127.0.0.0/8 for this.
fn host() -> Ipv4Addr {
    if cfg!(not(target_os = "linux")) {
        return Ipv4Addr::LOCALHOST;
    }
    let [_, a, b, c] = std::process::id().to_be_bytes();
    Ipv4Addr::new(127, a | 0x40, b, c)
}

/// Writes the configurations and certificates of the nodes. Returns their directories.
fn configure(binary: &Path, dir: &Path, nodes: u16, keys: &str) -> std::io::Result<Vec<PathBuf>> {
    let program = ServerProgram(binary.to_owned());
    let first_port = next_ports();
    // Port 0 of a node is for clients, and port 1 for the other nodes.
    let address = |node: u16, port: u16| SocketAddr::from((host(), first_port + 10 * node + port));
    // Hashing may use all cores.
    let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    let tables = format!("hash_concurrency = {cores}\n");
    // A fixed address, so that clients find a node after a restart.
    let setup = |node| NodeSetup { tables: &tables, ..NodeSetup::at(address(node, 0)) };
    let mut homes = Vec::new();
    if nodes == 1 {
        program.init(dir, setup(1))?;
        homes.push(dir.to_owned());
    } else {
        let cluster = FixedCluster { program, dir, name: "load" };
        let peers: Vec<_> = (1..=nodes).map(|node| address(node, 1)).collect();
        for node in 1..=nodes {
            cluster.prepare(node.into(), &peers, setup(node))?;
            homes.push(cluster.home(node.into()));
        }
        // An older release lacks the command, and founds its cluster by itself.
        _ = cluster.found();
    }
    // At the beginning, the keys are outside of any table with the `init` of every release.
    for home in &homes {
        edit_config(home, |text| format!("{keys}\n{text}"))?;
    }
    Ok(homes)
}
