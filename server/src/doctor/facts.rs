//! What the doctor has measured. Times are seconds of the Unix epoch, and errors are texts.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use rove_core::cluster::time_gap::Doubt;
use rove_server_api::admin::status::Status;
use rove_server_node::storage::space::Space;
use rove_server_node::tls::Validity;
use rove_server_services::config::Config;
use rove_server_services::oidc::ProviderReport;

pub(super) struct Facts {
    pub(super) now: u64,
    pub(super) config: Config,
    /// The configuration file, if there is one.
    pub(super) file: Option<PathBuf>,
    /// Whether the working directory has a `rove.toml`, which no command reads by itself.
    pub(super) has_file_nearby: bool,
    /// Errors that stop a start, and that only the files of the configuration show.
    pub(super) config_errors: Vec<String>,
    /// Settings that the node accepts, but that do not work everywhere.
    pub(super) config_warnings: Vec<String>,
    pub(super) unknown_variables: Vec<String>,
    /// The value in force. `None` unless the node runs.
    pub(super) key_reset_needs_proof: Option<bool>,
    pub(super) node: NodeState,
    /// The node's metrics without labels. Empty unless it runs.
    pub(super) metrics: BTreeMap<String, i64>,
    pub(super) user: User,
    pub(super) files: Vec<FileFacts>,
    /// Why the data directory is quarantined.
    pub(super) quarantine: Option<String>,
    /// Why the node could not run with its data, unless it has started since.
    pub(super) refusal: Option<String>,
    /// Whether a restore to the data directory is not finished.
    pub(super) is_half_restored: bool,
    /// When the node has last written to its data directory. `None` if it has never run.
    pub(super) last_write: Option<u64>,
    /// The difference between the clock and the time that the node has stored.
    pub(super) gap: Option<Doubt>,
    /// The file that says that the node has had data, if the data directory is empty.
    pub(super) lost_data: Option<PathBuf>,
    /// The backups of the cluster that have stopped, and what to do.
    pub(super) stopped_backups: Vec<(String, String)>,
    pub(super) clients_certificate: Result<Certificate, String>,
    /// The certificates for other nodes that the operator must renew, by key.
    pub(super) cluster_certificates: Result<Vec<(&'static str, Validity)>, String>,
    /// The median time of a synced write to the data directory.
    pub(super) sync: Result<Duration, String>,
    pub(super) data_in_memory: bool,
    pub(super) data_space: Result<Space, String>,
    pub(super) media_space: Result<Space, String>,
    /// The limit to which a node that this process starts could raise its open files.
    pub(super) own_max_files: u64,
    /// The smaller one of the two buffers that a UDP socket gets, in bytes.
    pub(super) udp_buffer: Result<usize, String>,
    /// The other nodes. Empty if this node runs and can report on them itself.
    pub(super) peers: Vec<Peer>,
    /// The successes and the faults of the outgoing proxy. Empty without one.
    pub(super) proxy: Vec<Result<String, String>>,
    /// `None` without an OpenID provider, or if its settings or the proxy's cannot be used.
    pub(super) provider: Option<Result<ProviderReport, String>>,
    /// `None` unless this node writes backups.
    pub(super) backups: Option<Result<Backups, String>>,
}

pub(super) enum NodeState {
    Stopped,
    /// The node has not joined its cluster, for this reason.
    Waiting(String),
    /// The node's socket exists, but gives no status.
    Silent(String),
    Running(Box<Status>),
}

/// The user as whom the node runs.
pub(super) struct User {
    pub(super) id: u32,
    pub(super) name: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FileKind {
    /// The node reads it, and everybody else may.
    Public,
    /// Only the node may read it.
    Secret,
    /// The node writes there, or creates it. The operator chooses its mode.
    Directory,
    /// The node has created it, for itself only.
    Data,
}

pub(super) struct FileFacts {
    /// The key of the configuration that leads to the file.
    pub(super) key: String,
    pub(super) path: PathBuf,
    pub(super) kind: FileKind,
    /// The owner and the mode, if the file can be reached.
    pub(super) inode: Option<(u32, u32)>,
    /// Why the node's user cannot use the file.
    pub(super) error: Option<std::io::ErrorKind>,
}

pub(super) struct Certificate {
    pub(super) validity: Validity,
    pub(super) is_self_signed: bool,
    /// Whether the node has got it from an ACME authority.
    pub(super) is_ordered: bool,
    pub(super) names: Vec<String>,
    /// The host at which clients reach the node.
    pub(super) host: String,
    pub(super) is_for_host: bool,
}

pub(super) struct Peer {
    pub(super) node: u64,
    pub(super) address: String,
    /// Whether its port answers. An error if its name has no address.
    pub(super) answers: Result<bool, String>,
}

pub(super) struct Backups {
    /// When `backup init` was run.
    pub(super) since: u64,
    pub(super) newest: Option<u64>,
}
