//! The admin interface: an HTTP API with JSON on a Unix socket in the data directory and, if the
//! configuration has `[admin]`, over HTTPS.
//!
//! `rove-server cluster`, `reload` and `admin` use it; `curl --unix-socket` works too. The
//! socket has no password: only the owner of the data directory can open it, and that user can read
//! all data anyway.

mod access;
pub mod accounts;
pub mod audit;
mod backup;
pub mod bots;
pub mod client;
mod exports;
pub mod groups;
pub mod holds;
pub mod hooks;
pub mod import;
mod insight;
mod invitations;
pub mod keys;
pub mod lag;
pub mod links;
mod log;
pub mod pages;
pub mod purge;
pub mod push;
mod readiness;
mod recorder;
mod reload;
mod remote;
pub mod reports;
pub mod rotation;
mod server;
pub mod size;
mod starting;
pub mod status;

use serde::{Deserialize, Serialize};

pub use reload::{Reload, Reloaded, SettingRefused, Settings};
pub use remote::Remote;
pub use server::{Admin, AdminServer};
pub use starting::Starting;

/// The name of the socket in the data directory.
pub const SOCKET: &str = "admin.sock";

/// The body of `POST /v1/transfer-leader`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TransferLeader {
    pub partition: u16,
    pub node: u64,
}

/// The body of `POST /v1/drain`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Drain {
    /// Ends the drain instead of starting it.
    #[serde(default)]
    pub undo: bool,
    /// Drains the node although a majority needs it.
    #[serde(default)]
    pub force: bool,
}

/// The body of every error response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// The problem, and how to solve it.
    pub error: String,
}
