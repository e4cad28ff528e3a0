//! The result of a reload, as the operator sees it.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use futures::future::BoxFuture;
use rove_server_node::engine::CallError;
use serde::{Deserialize, Serialize};

/// The answer to `POST /v1/reload`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reloaded {
    /// Keys that took effect, because their value or the content of their file has changed.
    pub changed: Vec<String>,
    /// Keys that have changed but take effect only after a restart.
    pub needs_restart: Vec<String>,
    #[serde(default)]
    pub warnings: Vec<String>,
    /// The pin of the certificate that clients are served.
    pub pin: String,
    /// When that certificate expires, in seconds of the Unix epoch.
    pub certificate_expires: u64,
}

impl fmt::Display for Reloaded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.changed[..] {
            [] => f.write_str("nothing has changed")?,
            changed => write!(f, "changed: {}", changed.join(", "))?,
        }
        if !self.needs_restart.is_empty() {
            write!(f, "\nneeds a restart: {}", self.needs_restart.join(", "))?;
        }
        for warning in &self.warnings {
            write!(f, "\nwarning: {warning}")?;
        }
        Ok(())
    }
}

/// The settings in force, by their keys: the answer to `GET /v1/settings`.
pub type Settings = BTreeMap<String, toml::Value>;

/// The reason why a setting is unchanged. The texts are for the operator.
#[derive(Debug, thiserror::Error)]
pub enum SettingRefused {
    #[error("{0}")]
    Invalid(String),
    #[error("keep_days is unchanged, because this period erases older messages; confirm with ?erase=true")]
    Unconfirmed,
    #[error("{0}")]
    Unavailable(String),
}

impl From<CallError> for SettingRefused {
    fn from(error: CallError) -> Self {
        Self::Unavailable(format!("the cluster has not confirmed the change: {error}. Try again"))
    }
}

/// A node that can read its configuration again while it runs.
pub trait Reload: Send + Sync {
    /// Reads and checks everything, then applies it. After an error, nothing has changed.
    fn reload(self: Arc<Self>) -> BoxFuture<'static, Result<Reloaded, SettingRefused>>;

    fn settings(&self) -> Settings;

    /// Changes a key of the cluster's policy. Writes any other key to the configuration file, and
    /// reloads. A shorter retention needs `may_erase`.
    fn set(
        self: Arc<Self>,
        key: String,
        value: toml::Value,
        may_erase: bool,
    ) -> BoxFuture<'static, Result<Reloaded, SettingRefused>>;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_answer_lists_changed_keys_and_keys_that_need_a_restart() {
        let keys = |keys: &[&str]| keys.iter().map(|key| (*key).to_owned()).collect::<Vec<_>>();
        let mut reloaded = Reloaded::default();
        assert_eq!(reloaded.to_string(), "nothing has changed");
        reloaded.changed = keys(&["log_level", "tls_cert"]);
        reloaded.needs_restart = keys(&["listen_quic", "data_dir"]);
        assert_eq!(reloaded.to_string(), "changed: log_level, tls_cert\nneeds a restart: listen_quic, data_dir");
        let reloaded = Reloaded { warnings: keys(&["look here"]), ..Reloaded::default() };
        assert_eq!(reloaded.to_string(), "nothing has changed\nwarning: look here");
    }
}
