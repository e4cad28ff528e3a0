//! The configurations and certificates of nodes, and the commands that run them.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

/// The configuration in the directory of a node.
pub const CONFIG: &str = "rove.toml";
/// The token for `/metrics` of the nodes that [`ServerProgram::init`] creates.
pub const METRICS_TOKEN: &str = "0123456789abcdef-for-the-metrics";

/// What a new node has besides the defaults of `init`.
#[derive(Debug, Clone, Copy)]
pub struct NodeSetup<'a> {
    pub clients: SocketAddr,
    /// The `--cluster-listen` of `init`.
    pub cluster_listen: Option<SocketAddr>,
    /// Whether the node keeps its key for Web Push.
    pub web_push: bool,
    /// Lines of TOML outside of any table.
    pub keys: &'a str,
    /// Lines that continue the table `[accounts]`, and further tables.
    pub tables: &'a str,
}

impl NodeSetup<'_> {
    pub fn at(clients: SocketAddr) -> Self {
        Self { clients, cluster_listen: None, web_push: true, keys: "", tables: "" }
    }
}

/// The path of a `rove-server`.
#[derive(Debug, Clone)]
pub struct ServerProgram(pub PathBuf);

impl ServerProgram {
    /// Returns the command that serves with the configuration in `home`, if there is one.
    pub fn serve(&self, home: &Path) -> Command {
        let mut command = Command::new(&self.0);
        command.arg("serve");
        let config = home.join(CONFIG);
        if config.exists() {
            command.arg("--config").arg(config);
        }
        command
    }

    /// Returns the command of a development server on a free port, with its data in `home`.
    pub fn dev(&self, home: &Path) -> Command {
        let mut command = Command::new(&self.0);
        command.args(["dev", "--listen", "127.0.0.1:0", "--data-dir"]).arg(home.join("data"));
        command
    }

    /// Creates the files of a node in `home`. Returns the address for clients, with its pin.
    pub fn init(&self, home: &Path, setup: NodeSetup<'_>) -> io::Result<String> {
        let NodeSetup { clients, cluster_listen, web_push, keys, tables } = setup;
        let mut init = Command::new(&self.0);
        init.args(["init", "--listen", &clients.to_string()]);
        if let Some(listen) = cluster_listen {
            init.args(["--cluster-listen", &listen.to_string()]);
        }
        let address = output_of(init.arg("--dir").arg(home))?;
        if !web_push {
            _ = fs::remove_file(home.join("web-push.pem"));
        }
        fs::write(home.join("metrics-token"), METRICS_TOKEN)?;
        // Many accounts sign up from one address, and most need no requests between strangers.
        edit_config(home, |text| {
            format!("{text}{keys}\n[accounts]\nsign_up = \"open\"\nrate_limits = false\nconsent = \"open\"\n{tables}")
        })?;
        Ok(address)
    }
}

/// A cluster whose nodes list each other in their configurations.
#[derive(Debug)]
pub struct FixedCluster<'a> {
    pub program: ServerProgram,
    /// Contains the directories of the nodes and of their authority.
    pub dir: &'a Path,
    pub name: &'a str,
}

impl FixedCluster<'_> {
    pub fn home(&self, node: u64) -> PathBuf {
        self.dir.join(format!("node-{node}"))
    }

    /// Creates the files of a node, and with node 1 the authority. `peers` has the addresses at
    /// which it reaches the nodes 1 to n; it listens at its own. Returns the address for clients.
    pub fn prepare(&self, node: u64, peers: &[SocketAddr], setup: NodeSetup<'_>) -> io::Result<String> {
        let home = self.home(node);
        let authority = self.dir.join("ca");
        fs::create_dir_all(&home)?;
        if node == 1 {
            output_of(
                Command::new(&self.program.0).args(["pki", "ca", "--cluster", self.name, "--out"]).arg(&authority),
            )?;
        } else {
            // Clients pin one key for the whole cluster.
            for file in ["cert.pem", "key.pem"] {
                fs::copy(self.home(1).join(file), home.join(file))?;
            }
        }
        let mut sign = Command::new(&self.program.0);
        sign.args(["pki", "node", "--node", &node.to_string(), "--ca"]).arg(authority);
        output_of(sign.arg("--out").arg(&home))?;
        let tables = format!("{}{}", setup.tables, self.table(node, peers)?);
        let address = self.program.init(&home, NodeSetup { tables: &tables, ..setup })?;
        edit_config(&home, |text| text.replace("\nnode_id = 1\n", &format!("\nnode_id = {node}\n")))?;
        Ok(address)
    }

    /// Makes node 1 found the cluster when all nodes have started.
    pub fn found(&self) -> io::Result<()> {
        let mut init = Command::new(&self.program.0);
        output_of(init.args(["cluster", "init", "--config"]).arg(self.home(1).join(CONFIG))).map(drop)
    }

    fn table(&self, node: u64, peers: &[SocketAddr]) -> io::Result<String> {
        let own = (1..).zip(peers).find(|(peer, _)| *peer == node);
        let (_, listen) = own.ok_or_else(|| io::Error::other(format!("node {node} is not among its peers")))?;
        let name = self.name;
        let mut table = format!(
            "[cluster]\nname = \"{name}\"\nlisten = \"{listen}\"\nca = \"ca.pem\"\ncertificate = \"node-{node}.pem\"\n\
             key = \"node-{node}.key\"\n"
        );
        for (peer, address) in (1..).zip(peers) {
            // Writing to a `String` does not fail.
            _ = writeln!(table, "[[cluster.peers]]\nnode = {peer}\naddress = \"{address}\"");
        }
        Ok(table)
    }
}

/// Changes the configuration in `home`.
pub fn edit_config(home: &Path, change: impl FnOnce(String) -> String) -> io::Result<()> {
    let config = home.join(CONFIG);
    fs::write(&config, change(fs::read_to_string(&config)?))
}

/// Runs a command to its end. Fails with its standard error if the exit code is not 0.
fn output_of(command: &mut Command) -> io::Result<String> {
    let output = command.output()?;
    if !output.status.success() {
        return Err(io::Error::other(format!("{command:?} failed: {}", String::from_utf8_lossy(&output.stderr))));
    }
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
