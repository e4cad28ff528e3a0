//! A logout that the server does not know of yet (spec/http.md, 7.4).
//!
//! A logout empties the store also without a network. The device then still exists at the server,
//! which goes on sending its push notifications. So the shell keeps a token that can only revoke
//! the device, and sends it later.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rove_protocol::registry::ErrorCode;
use serde::{Deserialize, Serialize};

use crate::error::Error;
use crate::requests::http::HttpRequest;
use crate::storage::store::AccountRow;

/// Limit of kept logouts. Each needs a login, which finishes the others of its server. So more
/// than one is rare.
pub const MAX_LOG_OUTS: usize = 8;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingLogOut {
    pub server: String,
    pub device: u64,
    pub token: String,
}

impl PendingLogOut {
    /// Returns `None` if the device has lost its secret, and so cannot prove the logout. The shell
    /// has SHA-256 anyway, so a second copy would only add to its size.
    pub fn new(server: String, account: &AccountRow, sha256: fn(&[u8]) -> Vec<u8>) -> Option<Self> {
        if account.secret.is_empty() {
            return None;
        }
        let token = URL_SAFE_NO_PAD.encode(sha256(&[&b"rove/1 log-out"[..], &sha256(&account.secret)].concat()));
        Some(Self { server, device: account.device.0, token })
    }

    pub fn request(&self) -> HttpRequest {
        HttpRequest {
            method: "POST",
            path: "/v1/finish-log-out".to_owned(),
            bearer: None,
            key: format!("log-out-of-device-{}", self.device),
            body: Some(format!(r#"{{"device":{},"token":"{}"}}"#, self.device, self.token).into()),
        }
    }

    /// Judges the answer to [`Self::request`]. After an error, such as a suspension, the shell keeps
    /// the logout.
    pub fn outcome<T>(answer: Result<T, Error>) -> Result<(), Error> {
        match answer {
            // With the error, the server does not have this device any more.
            Ok(_) | Err(Error::Server { code: ErrorCode::Unauthenticated, .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }
}
