//! Tokens with which machines join the cluster. [`rove_core::directory::invitations`] decides.
//!
//! 1. `rove-server cluster invite` asks the [`Inviter`] of a running node for [`Token`]s.
//! 2. `rove-server join` sends a request with the token's secret to any node. The [`Welcome`]
//!    has the number of the new node, the keys and the settings.
//! 3. The new node starts and connects, and the inviters add it to the cluster.

mod client;
mod inviter;
mod revoking;
mod token;

use std::collections::BTreeMap;

use rove_core::cluster::formation::StoreId;
use rove_protocol::ids::NodeId;
use serde::{Deserialize, Serialize};

pub use client::{AskError, ask};
pub use inviter::{Invite, InviteRefused, Invited, Inviter};
pub use revoking::{OpenToken, OpenTokens};
pub use token::{Token, TokenError};

/// The first byte of a request and of its answer.
const VERSION: u8 = 1;

/// 128 random bits: nobody guesses them, and the token stays short.
type Secret = [u8; 16];

#[derive(Serialize, Deserialize)]
struct Request {
    secret: Secret,
    /// The id of the new node's data directory.
    store: StoreId,
    /// `host:port` at which the other nodes will reach the new one.
    address: String,
}

#[derive(Serialize, Deserialize)]
enum Answer {
    Welcome(Welcome),
    /// The cluster has no invitation with this secret.
    Unknown,
    /// Every node would refuse the request for this reason.
    Refused(String),
    /// This node cannot decide now. The token may have been claimed.
    Unavailable(String),
}

/// Everything that a new node needs.
#[derive(Serialize, Deserialize)]
pub struct Welcome {
    pub node: NodeId,
    /// The addresses of the other members.
    pub peers: BTreeMap<NodeId, String>,
    /// The certificates of the authorities, in PEM.
    pub ca: String,
    /// The key of the authority, in PEM.
    pub ca_key: String,
    /// The configuration of the node that answers, in TOML.
    pub settings: String,
    /// The files that the configuration names, in base64.
    pub files: BTreeMap<String, String>,
}
