//! The section `[push]` of the server's configuration.
//!
//! `server/services/src/config/settings/push.rs` describes each key.

mod check;

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

pub use check::{ConfigError, Gateways};

/// `[push]`. Relative paths are relative to the configuration file: see [`Config::resolve`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    pub key_file: PathBuf,
    #[serde(default)]
    pub preview: bool,
    #[serde(default)]
    pub share_tokens: bool,
    #[serde(default)]
    pub allow: Vec<String>,
    pub web: Option<Web>,
    pub apns: Option<Apns>,
    pub fcm: Option<Fcm>,
    pub webhook: Option<Webhook>,
}

/// `[push.web]`: browsers, and UnifiedPush on Android.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Web {
    #[serde(default = "yes")]
    pub enabled: bool,
    pub contact: String,
    #[serde(default = "https_port")]
    pub ports: Vec<u16>,
    pub ca_file: Option<PathBuf>,
}

/// `[push.apns]`: an app on Apple's devices.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Apns {
    pub key_file: PathBuf,
    pub key_id: String,
    pub team_id: String,
    pub topic: String,
    #[serde(default)]
    pub more_topics: Vec<String>,
    #[serde(default)]
    pub sandbox: bool,
    #[serde(default = "placeholder")]
    pub placeholder: String,
    pub url: Option<String>,
    pub ca_file: Option<PathBuf>,
}

/// `[push.fcm]`: an app with Google's services.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fcm {
    pub service_account_file: PathBuf,
    #[serde(default)]
    pub collapse: bool,
    pub url: Option<String>,
    pub ca_file: Option<PathBuf>,
}

/// `[push.webhook]`: servers of users.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Webhook {
    pub enabled: bool,
    #[serde(default = "https_port")]
    pub ports: Vec<u16>,
    pub ca_file: Option<PathBuf>,
}

fn yes() -> bool {
    true
}

fn https_port() -> Vec<u16> {
    vec![443]
}

fn placeholder() -> String {
    "New message".to_owned()
}

impl Config {
    /// Returns a configuration with every key.
    pub fn example() -> Self {
        let authorities = || Some("ca.pem".into());
        Self {
            key_file: "push.pem".into(),
            preview: false,
            share_tokens: false,
            allow: vec!["push.example.internal".to_owned()],
            web: Some(Web {
                enabled: true,
                contact: "mailto:push@chat.example".to_owned(),
                ports: https_port(),
                ca_file: authorities(),
            }),
            apns: Some(Apns {
                key_file: "AuthKey_ABCDE12345.p8".into(),
                key_id: "ABCDE12345".to_owned(),
                team_id: "FGHIJ67890".to_owned(),
                topic: "org.example.chat".to_owned(),
                more_topics: vec!["org.example.driver".to_owned()],
                sandbox: false,
                placeholder: placeholder(),
                url: Some("https://127.0.0.1:2197".to_owned()),
                ca_file: authorities(),
            }),
            fcm: Some(Fcm {
                service_account_file: "service-account.json".into(),
                collapse: false,
                url: Some("https://127.0.0.1:2198".to_owned()),
                ca_file: authorities(),
            }),
            webhook: Some(Webhook { enabled: true, ports: https_port(), ca_file: authorities() }),
        }
    }

    /// Makes relative paths relative to `dir`, the directory of the configuration file.
    pub fn resolve(&mut self, dir: &Path) {
        let Self { key_file, preview: _, share_tokens: _, allow: _, web, apns, fcm, webhook } = self;
        let authorities = [
            web.as_mut().and_then(|web| web.ca_file.as_mut()),
            webhook.as_mut().and_then(|webhook| webhook.ca_file.as_mut()),
        ];
        let apns = apns.iter_mut().flat_map(|apns| [Some(&mut apns.key_file), apns.ca_file.as_mut()]);
        let fcm = fcm.iter_mut().flat_map(|fcm| [Some(&mut fcm.service_account_file), fcm.ca_file.as_mut()]);
        for path in authorities.into_iter().chain(apns).chain(fcm).flatten().chain([key_file]) {
            // `join` returns an absolute path unchanged.
            *path = dir.join(&path);
        }
    }
}
