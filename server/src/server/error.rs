//! The reasons for which a server cannot start or continue.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use rove_core::cluster::formation::FormationError;
use rove_server_api::http;
use rove_server_node::engine::{FatalError, StartError};
use rove_server_node::interconnect::InterconnectError;
use rove_server_node::storage::formation::FormationFileError;
use rove_server_node::storage::raft_log::RaftLogError;
use rove_server_node::tls::TlsError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum RunError {
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error("{key} = {address}: {source}; {advice}", advice = rove_server_node::sockets::advice(.source))]
    Listen { key: &'static str, address: SocketAddr, source: io::Error },
    #[error(
        "{key} = {address}: only a privileged process may use this port; give the node the capability \
         CAP_NET_BIND_SERVICE, or forward the port to a higher one"
    )]
    Privileged { key: &'static str, address: SocketAddr },
    #[error(transparent)]
    Start(#[from] StartError),
    #[error(transparent)]
    Formation(#[from] FormationFileError),
    #[error(transparent)]
    Interconnect(#[from] InterconnectError),
    #[error("this node is not admitted to the cluster: {0}")]
    NotAdmitted(FormationError),
    #[error(
        "data_dir {data_dir} is empty, but this node has had data. Check that its disk is mounted, and the \
         setting. If the data is lost, restore a backup. To begin a new, empty server, delete {mark}"
    )]
    DataGone { data_dir: PathBuf, mark: PathBuf },
    #[error("a restore to data_dir {0} is not finished; run the same `rove-server restore` again")]
    HalfRestored(PathBuf),
    #[error("the node must stop: {0}; {advice}", advice = .0.advice())]
    Fatal(#[from] FatalError),
    /// The node can continue, but only with a new process.
    #[error("the node starts again: {0}")]
    StartAgain(FatalError),
    #[error("the HTTP API cannot start: the system's random number generator failed")]
    Randomness,
    #[error("QUIC: {0}")]
    Quic(String),
    #[error(transparent)]
    Push(#[from] rove_push::ConfigError),
    #[error(transparent)]
    Config(#[from] rove_server_services::config::ConfigError),
    #[error(transparent)]
    Oidc(rove_server_services::oidc::SetupError),
    #[error("{what}: {source}")]
    System { what: &'static str, source: io::Error },
    #[error("{path}: {source}")]
    EndpointSecret { path: PathBuf, source: io::Error },
    #[error("web_dir = {path}: {source}; name a directory with the files of a page")]
    WebDir { path: PathBuf, source: io::Error },
    #[error(transparent)]
    Language(#[from] http::LanguageError),
    #[error("--ready-file {path}: {source}")]
    ReadyFile { path: PathBuf, source: io::Error },
}

impl RunError {
    /// Returns whether the stored data is the cause, and `doctor` cannot see this by itself.
    pub(super) fn is_about_stored_data(&self) -> bool {
        match self {
            Self::Start(error) => !matches!(
                error,
                StartError::Config(_)
                    | StartError::InUse { .. }
                    | StartError::Thread { .. }
                    | StartError::ReadOnly { .. }
                    | StartError::DiskFull { .. }
            ),
            // A start meets these while it replays its log.
            Self::Fatal(error) => matches!(
                error,
                FatalError::DirectoryDamaged(_)
                    | FatalError::Apply { .. }
                    | FatalError::Replica { .. }
                    | FatalError::RaftLog(RaftLogError::Read { .. })
            ),
            Self::Formation(_) | Self::NotAdmitted(_) | Self::EndpointSecret { .. } => true,
            _ => false,
        }
    }

    /// Returns the error for a node that cannot continue while it serves.
    pub(super) fn failed(error: FatalError) -> Self {
        if matches!(error, FatalError::StateDamaged(..)) { Self::StartAgain(error) } else { Self::Fatal(error) }
    }
}

pub(super) fn system(what: &'static str) -> impl FnOnce(io::Error) -> RunError {
    move |source| RunError::System { what, source }
}
