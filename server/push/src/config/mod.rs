//! The section `[push]` of the server's configuration.

mod check;

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

pub use check::{ConfigError, Gateways};

/// `[push]`. Relative paths are relative to the configuration file: see [`Config::resolve`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The push key, in PEM. The same on every node.
    pub key_file: PathBuf,
    /// Whether pushes contain the sender and the beginning of the text, on devices whose users want
    /// that. WebPush encrypts them for the device. Apple, Google and webhooks can read them.
    #[serde(default)]
    pub preview: bool,
    /// Non-public networks and hosts that users' URLs may lead to.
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
    /// The operator's contact for push services: a `mailto:` or `https:` URL.
    pub contact: String,
    /// Ports that endpoints may have. 0 allows every port.
    #[serde(default = "https_port")]
    pub ports: Vec<u16>,
    /// Additional trusted certificate authorities, in PEM.
    pub ca_file: Option<PathBuf>,
}

/// `[push.apns]`: an app on Apple's devices.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Apns {
    /// The key for APNs, as downloaded from Apple: `AuthKey_….p8`.
    pub key_file: PathBuf,
    /// The key's id, 10 characters.
    pub key_id: String,
    /// The team's id, 10 characters.
    pub team_id: String,
    /// The app's bundle id.
    pub topic: String,
    /// The bundle ids of further apps of the same team. These apps name their id when they
    /// register.
    #[serde(default)]
    pub more_topics: Vec<String>,
    /// Whether tokens of Apple's sandbox are accepted (apps started from Xcode).
    #[serde(default)]
    pub sandbox: bool,
    /// The text of a notification until the app replaces it.
    #[serde(default = "placeholder")]
    pub placeholder: String,
    /// A server that replaces Apple's, for tests.
    pub url: Option<String>,
    /// Additional trusted certificate authorities, in PEM.
    pub ca_file: Option<PathBuf>,
}

/// `[push.fcm]`: an app with Google's services.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fcm {
    /// The key file of a Google service account, in JSON.
    pub service_account_file: PathBuf,
    /// Whether a new message replaces the previous one while the device is offline. FCM delays such
    /// messages after a burst of 20, which a chat soon has.
    #[serde(default)]
    pub collapse: bool,
    /// A server that replaces Google's, for tests.
    pub url: Option<String>,
    /// Additional trusted certificate authorities, in PEM.
    pub ca_file: Option<PathBuf>,
}

/// `[push.webhook]`: servers of users.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Webhook {
    /// Whether users may register webhooks, and whether the node calls back ends.
    pub enabled: bool,
    /// Ports that their URLs may have. 0 allows every port.
    #[serde(default = "https_port")]
    pub ports: Vec<u16>,
    /// Additional trusted certificate authorities, in PEM.
    pub ca_file: Option<PathBuf>,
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
            allow: vec!["push.example.internal".to_owned()],
            web: Some(Web {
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
        let Self { key_file, preview: _, allow: _, web, apns, fcm, webhook } = self;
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
