//! Three real nodes: their configurations, certificates and processes.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

use nix::sys::signal::Signal;
use rove_client::{ServerAddress, Trust};
use rove_kit::server::{FixedCluster, NodeSetup, ServerProcess, ServerProgram, edit_config};
use rove_tests::ports::reserve;
use rove_tests::server::{other_release, this_release};
use tokio::time::Instant;

use crate::mesh::Mesh;
use crate::recorder::PARTITIONS;

pub(crate) const NODES: [u64; 3] = [1, 2, 3];
/// How often the state of another process is checked.
pub(crate) const ASK_EVERY: Duration = Duration::from_millis(20);
/// The time limit for the start of a node. Debug builds on a busy machine are slow.
const START_WITHIN: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Binary {
    This,
    /// A server with one more apply version, for upgrades.
    Next,
}

impl Binary {
    fn program(self) -> ServerProgram {
        match self {
            Self::This => this_release(),
            Self::Next => ServerProgram(other_release("next")),
        }
    }
}

pub(crate) struct Home {
    pub(crate) dir: PathBuf,
    pub(crate) clients: SocketAddr,
    binary: Binary,
    child: Option<ServerProcess>,
}

/// The nodes. Dropping them kills each process by its id.
pub(crate) struct Nodes {
    homes: BTreeMap<u64, Home>,
    pub(crate) trust: Trust,
    /// Whether each data directory is a separate file system.
    pub(crate) mounted: bool,
    /// The number of partitions for conversations.
    pub(crate) partitions: u16,
}

impl Nodes {
    /// Creates configurations and certificates in `dir`, but starts no node. The nodes reach each
    /// other through the relays of the mesh.
    pub(crate) fn prepare(dir: &Path, seed: u64) -> (Self, Mesh) {
        // Each node has a port for clients, and one for the other nodes.
        let first = reserve(6);
        let port = |node: u64, offset: u16| {
            let node = u16::try_from(node).expect("a small number");
            SocketAddr::new(first.ip(), first.port() + 2 * (node - 1) + offset)
        };
        let mesh = Mesh::start(&NODES.map(|node| (node, (port(node, 0), port(node, 1)))).into(), seed);
        let cluster = FixedCluster { program: this_release(), dir, name: "faults" };
        let mut homes = BTreeMap::new();
        let mut trust = None;
        for node in NODES {
            let peers = NODES.map(|peer| if peer == node { port(node, 1) } else { mesh.front(node, peer) });
            // These clusters grow with fixed peers, so the first node must not begin with Web Push.
            let setup = NodeSetup { web_push: false, ..NodeSetup::at(port(node, 0)) };
            let address = cluster.prepare(node, &peers, setup).expect("the files of a node");
            trust = trust.or_else(|| address.parse::<ServerAddress>().ok().map(|address| address.trust));
            let home = cluster.home(node);
            // Some file systems in these tests are small.
            edit_config(&home, |text| text.replacen("# disk_reserve = 512", "disk_reserve = 128", 1))
                .expect("the configuration can be changed");
            homes.insert(node, Home { dir: home, clients: port(node, 0), binary: Binary::This, child: None });
        }
        (Self { homes, trust: trust.expect("init prints the pin"), mounted: false, partitions: PARTITIONS }, mesh)
    }

    /// Makes node 1 found the cluster at its start. Its data directory must be mounted.
    pub(crate) fn found(&self) {
        let dir = self.home(1).dir.parent().expect("the directory of the cluster");
        FixedCluster { program: this_release(), dir, name: "faults" }.found().expect("a new cluster");
    }

    pub(crate) fn home(&self, node: u64) -> &Home {
        &self.homes[&node]
    }

    pub(crate) fn data(&self, node: u64) -> PathBuf {
        self.home(node).dir.join("data")
    }

    /// Returns the log of the node since its first start.
    pub(crate) fn log(&self, node: u64) -> String {
        fs::read_to_string(self.home(node).dir.join("log")).unwrap_or_default()
    }

    pub(crate) fn log_tail(&self, node: u64) -> String {
        let log = self.log(node);
        let lines: Vec<&str> = log.lines().rev().take(6).collect();
        lines.into_iter().rev().collect::<Vec<_>>().join("\n")
    }

    fn home_mut(&mut self, node: u64) -> &mut Home {
        self.homes.get_mut(&node).expect("a known node")
    }

    /// Changes the configuration of all nodes before their first start. Each `from` must exist.
    pub(crate) fn configure(&self, changes: &[(&str, &str)]) -> Result<(), String> {
        for node in NODES {
            let path = self.home(node).dir.join("rove.toml");
            let failed = |error: std::io::Error| format!("{}: {error}", path.display());
            let mut config = fs::read_to_string(&path).map_err(failed)?;
            for (from, to) in changes {
                if !config.contains(from) {
                    return Err(format!("{} does not contain {from:?}", path.display()));
                }
                config = config.replace(from, to);
            }
            fs::write(&path, config).map_err(failed)?;
        }
        Ok(())
    }

    /// Selects the program for the next start.
    pub(crate) fn install(&mut self, node: u64, binary: Binary) {
        self.home_mut(node).binary = binary;
    }

    pub(crate) fn start(&mut self, node: u64) {
        self.start_with(node, None);
    }

    pub(crate) fn start_with(&mut self, node: u64, variable: Option<(&str, String)>) {
        let home = self.home_mut(node);
        let ready = home.dir.join("ready");
        let _ = fs::remove_file(&ready);
        let log = File::options().create(true).append(true).open(home.dir.join("log")).expect("a log file");
        let mut command = home.binary.program().serve(&home.dir);
        command.envs(variable).arg("--ready-file").arg(ready);
        let (process, _) = ServerProcess::spawn(command, log).expect("rove-server starts");
        home.child = Some(process);
    }

    /// Waits until the node serves.
    ///
    /// # Errors
    /// If the node ends, or does not serve in time.
    pub(crate) async fn serves(&mut self, node: u64) -> Result<(), String> {
        let deadline = Instant::now() + START_WITHIN;
        while !self.home(node).dir.join("ready").exists() {
            if let Some(status) = self.ended(node) {
                return Err(format!("node {node} ended ({status}): {}", self.log_tail(node)));
            }
            if Instant::now() > deadline {
                return Err(format!("node {node} does not serve: {}", self.log_tail(node)));
            }
            tokio::time::sleep(ASK_EVERY).await;
        }
        Ok(())
    }

    /// Returns the exit status if the node has ended by itself.
    pub(crate) fn ended(&mut self, node: u64) -> Option<ExitStatus> {
        let home = self.home_mut(node);
        let status = home.child.as_mut()?.status().ok()??;
        home.child = None;
        Some(status)
    }

    pub(crate) async fn ends_within(&mut self, node: u64, time: Duration) -> Option<ExitStatus> {
        let deadline = Instant::now() + time;
        loop {
            let status = self.ended(node);
            if status.is_some() || Instant::now() > deadline {
                return status;
            }
            tokio::time::sleep(ASK_EVERY).await;
        }
    }

    pub(crate) fn runs(&mut self, node: u64) -> bool {
        let _ = self.ended(node);
        self.home(node).child.is_some()
    }

    pub(crate) fn pid(&self, node: u64) -> Option<u32> {
        self.home(node).child.as_ref().map(ServerProcess::pid)
    }

    /// Sends SIGKILL. Returns whether the node was running.
    pub(crate) fn kill(&mut self, node: u64) -> bool {
        self.home_mut(node).child.take().is_some_and(|mut child| child.kill().is_ok())
    }

    /// Returns whether the signal was sent.
    pub(crate) fn signal(&self, node: u64, signal: Signal) -> bool {
        self.home(node).child.as_ref().is_some_and(|child| child.signal(signal).is_ok())
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        for node in NODES {
            // SIGKILL also ends a suspended process.
            self.kill(node);
            // A fault has mounted a file system for the node.
            if self.mounted {
                let _ = Command::new("umount").arg(self.data(node)).stderr(Stdio::null()).status();
            }
        }
    }
}
