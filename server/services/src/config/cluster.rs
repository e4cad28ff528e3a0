//! The table `[cluster]`: the other nodes and the certificates that nodes use with each other.
//! Without it, a node is alone.

use std::collections::BTreeSet;
use std::net::{Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

use rove_protocol::ids::NodeId;
use rove_server_node::engine::{KEPT_FOR_PEERS, KEPT_LOG_MIB};
use rove_server_node::interconnect::{Files, Signer, pki, registry};
use serde::{Deserialize, Serialize};

use super::{ConfigError, wrong};

/// The default port between nodes: one above the port for clients.
pub const DEFAULT_CLUSTER_PORT: u16 = super::DEFAULT_PORT + 1;

/// The table `[cluster]`. It is the same on every node, except for addresses and certificates.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterSection {
    pub name: String,
    #[serde(default = "any")]
    pub listen: SocketAddr,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    pub ca: PathBuf,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_key: Option<PathBuf>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<PathBuf>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<PathBuf>,
    #[serde(default = "yes")]
    pub may_found: bool,
    #[serde(default = "keep_log")]
    pub keep_log: u64,
    #[serde(default = "keep_log_mib")]
    pub keep_log_mib: u64,
    #[serde(default)]
    pub peers: Vec<PeerEntry>,
    /// Whether the table comes from the file of `rove-server init`. It is not a key.
    #[serde(skip)]
    pub is_prepared: bool,
    /// The directory of a certificate without a path. It is not a key.
    #[serde(skip)]
    pub data_dir: PathBuf,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PeerEntry {
    pub node: u64,
    /// `host:port` at which the other nodes reach `listen` of this node.
    pub address: String,
}

fn any() -> SocketAddr {
    SocketAddr::from((Ipv6Addr::UNSPECIFIED, DEFAULT_CLUSTER_PORT))
}

fn yes() -> bool {
    true
}

fn keep_log() -> u64 {
    KEPT_FOR_PEERS
}

fn keep_log_mib() -> u64 {
    KEPT_LOG_MIB
}

impl ClusterSection {
    /// Returns a section with the defaults of all optional keys.
    pub fn new(name: String, ca: PathBuf) -> Self {
        Self {
            name,
            listen: any(),
            address: None,
            ca,
            ca_key: None,
            certificate: None,
            key: None,
            may_found: yes(),
            keep_log: keep_log(),
            keep_log_mib: keep_log_mib(),
            peers: Vec::new(),
            is_prepared: false,
            data_dir: PathBuf::new(),
        }
    }

    /// Returns a section that has a value for every key.
    pub(super) fn example() -> Self {
        Self {
            address: Some("10.0.0.1:7684".to_owned()),
            ca_key: Some("ca.key".into()),
            certificate: Some("node-1.pem".into()),
            key: Some("node-1.key".into()),
            peers: vec![PeerEntry { node: 1, address: "10.0.0.1:7684".to_owned() }],
            ..Self::new("chat".to_owned(), "ca.pem".into())
        }
    }

    pub fn files(&self) -> Files {
        let or = |path: &Option<PathBuf>, name| path.clone().unwrap_or_else(|| self.data_dir.join(name));
        Files { ca: self.ca.clone(), certificate: or(&self.certificate, "node.pem"), key: or(&self.key, "node.key") }
    }

    /// Returns whether the node signs its own certificate.
    pub fn signs(&self) -> bool {
        self.ca_key.is_some()
    }

    pub fn signer(&self, node: NodeId) -> Option<Signer> {
        Some(Signer { cluster: self.name.clone(), node, files: self.files(), ca_key: self.ca_key.clone()? })
    }

    /// Returns whether the node is a cluster of one that has never invited another node. Its
    /// cluster port is closed.
    pub fn is_alone(&self) -> bool {
        self.peers.is_empty() && self.may_found && self.signs()
    }

    /// Checks everything that does not need the files.
    pub(super) fn check(&self, node: NodeId) -> Result<(), ConfigError> {
        if !pki::is_cluster_name(&self.name) {
            let name = format!("{:?}", self.name);
            return Err(wrong("cluster.name", &name, "use 1 to 63 of a-z, 0-9 and -, without - at the ends"));
        }
        let files = [
            ("cluster.ca", Some(&self.ca), true),
            ("cluster.ca_key", self.ca_key.as_ref(), false),
            ("cluster.certificate", self.certificate.as_ref(), !self.signs()),
            ("cluster.key", self.key.as_ref(), !self.signs()),
        ];
        for (key, path, is_required) in files {
            if path.map_or(is_required, |path| path.as_os_str().is_empty()) {
                let or = if path.is_none() { ", or set cluster.ca_key" } else { "" };
                return Err(wrong(key, &"\"\"", format!("give a path, absolute or relative to this file{or}")));
            }
        }
        if let Some(address) = self.address.as_ref().filter(|address| !super::is_authority(address)) {
            return Err(wrong("cluster.address", &format!("{address:?}"), "give host:port, such as 10.0.0.2:7684"));
        }
        if self.keep_log == 0 {
            let advice = "use 1 or more: every follower lags by the entries in flight";
            return Err(wrong("cluster.keep_log", &0, advice));
        }
        if self.keep_log_mib > 1 << 20 {
            return Err(wrong("cluster.keep_log_mib", &self.keep_log_mib, "the unit is MiB: use at most 1048576"));
        }
        let mut nodes = BTreeSet::new();
        let mut addresses = BTreeSet::new();
        for PeerEntry { node, address } in &self.peers {
            if *node == 0 || *node > registry::LARGEST_NODE {
                return Err(wrong("cluster.peers.node", node, "use 1 to 4294967295"));
            }
            if !nodes.insert(*node) {
                return Err(wrong("cluster.peers.node", node, "two entries have this id; give each node its own"));
            }
            if !super::is_authority(address) {
                let address = format!("{address:?}");
                return Err(wrong("cluster.peers.address", &address, "give host:port, such as 10.0.0.2:7684"));
            }
            if !addresses.insert(address) {
                let advice = "two nodes have this address; give each its own";
                return Err(wrong("cluster.peers.address", address, advice));
            }
        }
        if !nodes.is_empty() && !nodes.contains(&node.0) {
            let known: Vec<_> = nodes.iter().map(ToString::to_string).collect();
            let advice = format!(
                "this node (node_id = {node}) is missing; list all nodes of the cluster, this one \
                 too, on every node"
            );
            return Err(wrong("cluster.peers", &format!("nodes [{}]", known.join(", ")), advice));
        }
        Ok(())
    }

    /// Checks that the certificates can be used, or that the node can sign its own.
    pub(crate) fn check_files(&self, node: NodeId) -> Result<(), ConfigError> {
        let usable = self.files().check(&self.name, node);
        Ok(usable.or_else(|error| self.signer(node).ok_or(error)?.authority().map(drop))?)
    }

    /// Makes relative paths relative to `dir`.
    pub(super) fn resolve(&mut self, dir: &Path, data_dir: &Path) {
        data_dir.clone_into(&mut self.data_dir);
        let optional = [&mut self.ca_key, &mut self.certificate, &mut self.key];
        for path in optional.into_iter().flatten().chain([&mut self.ca]) {
            // An absolute path is not changed by `join`.
            *path = dir.join(&path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Config, Source};
    use super::*;

    const PEERS: &str =
        "[[cluster.peers]]\nnode = 1\naddress = \"a:1\"\n[[cluster.peers]]\nnode = 2\naddress = \"b:1\"\n";

    fn section(head: &str, peers: &str) -> String {
        let mut keys: Vec<String> = head.lines().map(str::to_owned).collect();
        for (key, value) in [("name", "chat"), ("ca", "ca.pem"), ("certificate", "node-1.pem"), ("key", "node-1.key")] {
            if !head.contains(&format!("{key} =")) {
                keys.push(format!("{key} = \"{value}\""));
            }
        }
        format!("[cluster]\n{}\n{peers}", keys.join("\n"))
    }

    /// Loads `text` from a directory that has the certificates of node 1 of cluster `chat`.
    fn load(text: &str) -> Result<Config, ConfigError> {
        let dir = tempfile::tempdir().unwrap();
        pki::make_authority(&dir.path().join("ca"), "chat").unwrap();
        pki::make_node(&dir.path().join("ca"), NodeId(1), dir.path(), 10).unwrap();
        let path = dir.path().join("rove.toml");
        std::fs::write(&path, text).unwrap();
        Source { file: Some(path), ..Source::default() }.load()
    }

    #[test]
    fn without_the_table_a_node_is_alone() {
        assert_eq!(load("").unwrap().cluster, None);
    }

    #[test]
    fn a_cluster_has_a_port_and_paths_of_its_own() {
        let cluster = load(&section("", PEERS)).unwrap().cluster.unwrap();
        assert_eq!(cluster.listen.port(), DEFAULT_CLUSTER_PORT);
        assert!(cluster.ca.is_absolute() && cluster.files().key.is_absolute());
    }

    #[test]
    fn every_error_names_its_key_and_says_what_to_do() {
        let twice = PEERS.replace("node = 2", "node = 1");
        let same = PEERS.replace("\"b:1\"", "\"a:1\"");
        for (text, words) in [
            (section("name = \"\"", PEERS), &["cluster.name", "a-z"][..]),
            (section("name = \"My Chat\"", PEERS), &["cluster.name"]),
            (section("nam = \"x\"", PEERS), &["nam"]),
            (section("listen = \"x\"", PEERS), &["listen"]),
            (section("ca = \"\"", PEERS), &["cluster.ca"]),
            (section("keep_log = 0", PEERS), &["cluster.keep_log", "1 or more"]),
            (section("", &twice), &["cluster.peers.node = 1", "two entries"]),
            (section("", &same), &["cluster.peers.address = a:1", "two nodes"]),
            (section("", &PEERS.replace("b:1", "b")), &["cluster.peers.address", "host:port"]),
            (section("", &PEERS.replace("node = 2", "node = 0")), &["cluster.peers.node = 0"]),
            (section("", &PEERS.replace("node = 1", "node = 3")), &["cluster.peers", "node_id = 1", "this one too"]),
            (section("address = \"a\"", ""), &["cluster.address", "host:port"]),
            ("[cluster]\nname = \"chat\"\nca = \"ca.pem\"".to_owned(), &["cluster.certificate", "cluster.ca_key"]),
            (section("name = \"other\"\nca_key = \"ca/ca.key\"\nkey = \"k\"", ""), &["cluster.ca", "correct the name"]),
            (section("ca_key = \"node-1.key\"\nkey = \"k\"", ""), &["cluster.ca_key", "no certificate in cluster.ca"]),
            (format!("node_id = 3\n{}", section("", PEERS)), &["cluster.peers = nodes [1, 2]", "node_id = 3"]),
            (format!("node_id = 2\n{}", section("", PEERS)), &["cluster.certificate", "not the certificate of node 2"]),
            (section("name = \"other\"", PEERS), &["cluster.certificate", "cluster other"]),
            (section("ca = \"none.pem\"", PEERS), &["cluster.ca", "none.pem", "rove-server pki"]),
            (section("key = \"ca/ca.key\"", PEERS), &["cluster.key", "pki node"]),
            (section("ca = \"node-1.pem\"", PEERS), &["cluster.certificate", "pki node"]),
        ] {
            let message = load(&text).unwrap_err().to_string();
            assert!(words.iter().all(|word| message.contains(word)), "{text}\n{message}");
        }
    }
}
