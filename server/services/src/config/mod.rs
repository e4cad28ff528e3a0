//! The configuration of a node.
//!
//! It comes from a file and from the environment, which overrides the file. Every key has a default
//! that works on a single machine. A wrong value stops the start, with an error that names the key
//! and what to do. An unknown key is an error too, because it is probably misspelt.

mod accounts;
mod acme;
mod admin;
mod backup;
mod cluster;
mod commented;
mod data_dir;
mod edit;
mod environment;
mod founded;
mod media;
mod omissions;
mod policy;
pub mod portable;
pub mod prepared;
mod proxy;
#[cfg(test)]
mod reference;
pub mod replicated;
pub mod samples;
pub mod settings;
mod spelling;
pub mod upgrade;
mod web;
mod web_push;

use std::net::{Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

use ipnet::IpNet;
use rove_core::fanout::PullThreshold;
use rove_protocol::ids::NodeId;
use rove_server_node::engine::layout::available_cores;
use rove_server_node::engine::{DEFAULT_PARTITIONS, EraseWithin, MAX_PARTITIONS};
use rove_server_node::interconnect::TrustError;
use serde::{Deserialize, Serialize};

use crate::oidc::OidcSection;
use crate::release::Release;

pub use accounts::for_team;
pub use accounts::{Accounts, Consents, HashLimits, Lifetimes, SignUps};
pub use acme::AcmeSection;
pub use acme::certifiable;
pub use admin::{AdminSection, METRICS_TOKEN, read_token};
pub use backup::BackupSection;
pub use backup::{BackupEdit, directory_of};
pub use cluster::{ClusterSection, DEFAULT_CLUSTER_PORT, PeerEntry};
pub use commented::commented;
pub use edit::{change_file, set_value};
pub use environment::{Environment, keys};
pub use environment::{remove_key, secret_keys};
pub use media::{BucketSection, MediaSection};
pub use omissions::Written;
pub use policy::PolicySection;
pub use policy::for_app;
pub use proxy::without_passwords;
pub use proxy::{ProxySection, ProxyUrl};
pub use spelling::bare_authority;
pub use web::NotificationLimits;
use web::is_origin;
pub use web_push::WEB_PUSH_KEY;

/// The default port for clients, on UDP and TCP. IANA has not assigned it.
pub const DEFAULT_PORT: u16 = 7_683;
/// The port of the admin interface in examples. It has no default, because the interface is off.
const DEFAULT_ADMIN_PORT: u16 = 7_685;
/// The largest `disk_reserve`: 1 TiB. A larger value is probably in the wrong unit.
const MAX_DISK_RESERVE: u64 = 1 << 20;
/// The largest `cores`. Each costs a few threads.
const MAX_CORES: usize = 1_024;
/// The largest `cache_mib`: 1 TiB. A larger value is probably in the wrong unit.
const MAX_CACHE_MIB: u64 = 1 << 20;
/// The longest life of a refresh token: ten years. A larger value is probably in the wrong unit.
const LONGEST_DAYS: u64 = 3_650;
/// The largest `keep_days`: a hundred years. A larger value is probably in the wrong unit.
const MAX_KEEP_DAYS: u64 = 36_500;

/// The reason why a configuration cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    #[error("configuration {path}: {source}{}", how_to_get(source))]
    Read { path: PathBuf, source: std::io::Error },
    #[error("configuration {0} is a directory; name the file in it, usually rove.toml")]
    IsDirectory(PathBuf),
    /// The file is not TOML, or it has an unknown key or a value of the wrong type.
    #[error("configuration {path}: {}{hint}", plain(&source.to_string()))]
    Parse { path: PathBuf, source: Box<toml::de::Error>, hint: &'static str },
    #[error("{key} = {value}: {advice}")]
    Value {
        /// The key, with its table.
        key: &'static str,
        value: String,
        /// The values that can be used.
        advice: String,
    },
    #[error("{variable} = {value}: {what}")]
    Environment {
        variable: String,
        value: String,
        /// The problem, or the values that can be used.
        what: String,
    },
    #[error(
        "configuration {0} has no settings, but it had some. Put the file back. If you want the defaults, write one \
         key, such as node_id"
    )]
    Emptied(PathBuf),
    /// The text has the lines that the file had.
    #[error(
        "the configuration has lost these settings, and may be cut off: {0}. Put them back, or write the values \
         that you want, and end the file with a line break"
    )]
    Lost(String),
    #[error(transparent)]
    Trust(#[from] TrustError),
}

fn how_to_get(error: &std::io::Error) -> &'static str {
    if error.kind() == std::io::ErrorKind::NotFound { "; `rove-server init` writes one" } else { "" }
}

/// Reads a file with settings or a token, in any encoding of Unicode.
fn read(path: &Path) -> std::io::Result<String> {
    rove_input::read_text(path, rove_input::SETTINGS_LIMIT)
}

/// Rewrites an error of the TOML library for operators: without the names of Rust types, and
/// without passwords and the list of all keys.
fn plain(error: &str) -> String {
    let mut text = without_passwords(error.trim_end()).replace("unknown field", "unknown key");
    for name in ["u64", "u32", "u16", "usize"] {
        text = text.replace(&format!("expected {name}"), "expected a whole number");
    }
    match text.split_once(", expected one of `node_id`") {
        Some((unknown, _)) => format!("{unknown}; `rove-server init` writes a configuration with all keys"),
        None => text,
    }
}

fn wrong(key: &'static str, value: &dyn std::fmt::Display, advice: impl Into<String>) -> ConfigError {
    ConfigError::Value { key, value: value.to_string(), advice: advice.into() }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    #[default]
    Text,
    /// One JSON object per line.
    Json,
}

/// The configuration of a node. Each key has a row in `settings`. Relative paths are relative to
/// the file, or to the working directory if there is no file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Config {
    pub node_id: u64,
    pub data_dir: PathBuf,
    pub listen_quic: SocketAddr,
    pub listen_https: SocketAddr,
    /// `host:port` at which clients reach the QUIC port. If empty, the node derives it from
    /// `listen_quic`.
    pub advertise: String,
    pub region: String,
    pub tls_cert: PathBuf,
    pub tls_key: PathBuf,
    pub next_pins: Vec<String>,
    /// The pin of the spare key of `init`, or empty.
    pub spare_pin: String,
    pub metrics_token_file: PathBuf,
    /// Load balancers for `listen_https` that send the address of the client first.
    pub trusted_proxies: Vec<IpNet>,
    /// Proxies that end TLS, and name the client in `X-Forwarded-For`.
    pub forwarding_proxies: Vec<IpNet>,
    /// 16 hexadecimal digits for the connection ids of QUIC, or empty.
    pub quic_server_id: String,
    /// The number of partitions for conversations. It never changes for a data directory.
    pub partitions: u16,
    /// The cores for which the node starts threads. 0 means all that it may use.
    pub cores: usize,
    /// The cache of the conversations in MiB. 0 means an eighth of the memory.
    pub cache_mib: u64,
    pub flush_s: u64,
    pub erase_within_s: u64,
    /// Days after which new messages disappear. 0 keeps them for ever.
    pub keep_days: u64,
    /// Free space on the disk of `data_dir`, in MiB, below which the node rejects new posts and
    /// requests. 0 disables the check.
    pub disk_reserve: u64,
    pub max_connections: usize,
    pub max_connections_per_address: usize,
    /// If a conversation has more members than this when a client opens it, and more than
    /// `pull_active` of them are online, the client gets the newest seq instead of every event, and
    /// fetches the events (decision "Fan-out").
    pub pull_members: u32,
    /// See `pull_members`.
    pub pull_active: u32,
    pub notification_streams: usize,
    pub notification_previews: bool,
    pub key_reset_needs_proof: bool,
    pub web_chat: bool,
    /// A directory with another web chat. If empty, the node serves the one in the program.
    pub web_dir: PathBuf,
    /// A directory with translations of the web chat. If empty, the page is English.
    pub web_languages_dir: PathBuf,
    /// Other pages that may call the HTTP API.
    pub web_origins: Vec<String>,
    pub heartbeat_s: u64,
    pub drain_s: u64,
    pub log_format: LogFormat,
    pub log_level: String,
    pub rehearsal: bool,
    pub accounts: Accounts,
    pub policy: PolicySection,
    pub media: MediaSection,
    /// The certificate for clients from an ACME authority; `None` disables it.
    pub acme: Option<AcmeSection>,
    /// The admin interface for other machines; `None` disables it.
    pub admin: Option<AdminSection>,
    /// Login through an OpenID provider; `None` disables it.
    pub oidc: Option<OidcSection>,
    /// The proxy for outgoing calls; with `None`, the environment may name one.
    pub proxy: Option<ProxySection>,
    /// Push notifications; `None` disables them.
    pub push: Option<rove_push::Config>,
    /// Backups; `None` disables them.
    pub backup: Option<BackupSection>,
    /// The other nodes; `None` on a single node.
    pub cluster: Option<ClusterSection>,
    /// The release of the program. It is not a key of the file.
    #[serde(skip)]
    pub release: Release,
    /// Whether this is `rove-server dev`, which browsers reach without a warning. It is not a key
    /// of the file.
    #[serde(skip)]
    pub development: bool,
}

impl Default for Config {
    fn default() -> Self {
        let any = SocketAddr::from((Ipv6Addr::UNSPECIFIED, DEFAULT_PORT));
        let pull = PullThreshold::default();
        let notifications = NotificationLimits::default();
        Self {
            node_id: 1,
            data_dir: "data".into(),
            listen_quic: any,
            listen_https: any,
            advertise: String::new(),
            region: String::new(),
            tls_cert: "cert.pem".into(),
            tls_key: "key.pem".into(),
            next_pins: Vec::new(),
            spare_pin: String::new(),
            metrics_token_file: METRICS_TOKEN.into(),
            trusted_proxies: Vec::new(),
            forwarding_proxies: Vec::new(),
            quic_server_id: String::new(),
            partitions: DEFAULT_PARTITIONS,
            cores: 0,
            cache_mib: 0,
            flush_s: 30,
            erase_within_s: EraseWithin::default().0.as_secs(),
            keep_days: 0,
            // 512 MiB: logs of the other nodes and a compaction write about as much in a few busy
            // minutes.
            disk_reserve: 512,
            // 100,000 connections need about 4 GB of memory.
            max_connections: 100_000,
            // 10,000: mobile carriers have thousands of users behind one address.
            max_connections_per_address: 10_000,
            pull_members: pull.members,
            pull_active: pull.active,
            notification_streams: notifications.streams,
            notification_previews: notifications.previews,
            key_reset_needs_proof: true,
            web_chat: true,
            web_dir: PathBuf::new(),
            web_languages_dir: PathBuf::new(),
            web_origins: Vec::new(),
            // 20 s: some NATs forget a connection after 30 s, and shorter intervals use more of a
            // phone's battery.
            heartbeat_s: 20,
            // 5 s: a client needs one or two round trips to reconnect.
            drain_s: 5,
            log_format: LogFormat::Text,
            log_level: "info".to_owned(),
            rehearsal: false,
            accounts: Accounts::default(),
            policy: PolicySection::default(),
            media: MediaSection::default(),
            acme: None,
            admin: None,
            oidc: None,
            proxy: None,
            push: None,
            backup: None,
            cluster: None,
            release: Release::THIS,
            development: false,
        }
    }
}

/// The sources of a configuration. They can be read again while the node runs.
#[derive(Debug, Clone, Default)]
pub struct Source {
    /// The file. Without it, keys that are not in the environment have their default.
    pub file: Option<PathBuf>,
    /// Variables override the file.
    pub environment: Environment,
}

impl Source {
    /// Reads and checks the configuration, including the files that its tables name.
    pub fn load(&self) -> Result<Config, ConfigError> {
        let config = self.read()?;
        if let Some(acme) = &config.acme {
            acme.roots()?;
        }
        config.load_proxy()?;
        if let Some(admin) = &config.admin {
            admin.check_files()?;
        }
        if let Some(cluster) = &config.cluster {
            cluster.check_files(NodeId(config.node_id))?;
        }
        Ok(config)
    }

    /// Reads and checks the configuration, without these files. So commands can still
    /// reach a node whose certificate has expired.
    pub fn read(&self) -> Result<Config, ConfigError> {
        self.parse(&self.text()?)
    }

    fn text(&self) -> Result<String, ConfigError> {
        self.file.as_ref().map_or(Ok(String::new()), |path| {
            read(path).map_err(|source| match source.kind() {
                std::io::ErrorKind::IsADirectory => ConfigError::IsDirectory(path.clone()),
                _ => ConfigError::Read { path: path.clone(), source },
            })
        })
    }

    pub fn parse(&self, text: &str) -> Result<Config, ConfigError> {
        let wrong = |(source, hint)| {
            let path = self.file.clone().unwrap_or_else(|| "(environment)".into());
            ConfigError::Parse { path, source: Box::new(source), hint }
        };
        let mut table: toml::Table = spelling::parse(text).map_err(wrong)?;
        let has_backup = table.contains_key("backup");
        let lines = backup::Lines::of(&table, &self.environment);
        // The variables may be those of the cluster that the rehearsal has copied.
        if table.get("rehearsal") != Some(&true.into()) {
            self.environment.merge(&mut table)?;
        }
        // Containers have variables such as ROVE_BACKUP_KEY_FILE before `backup init`.
        table.retain(|key, value| key != "backup" || has_backup || value.get("url").is_some());
        // Containers may pass on empty variables.
        table.retain(|key, value| key != "proxy" || value.get("url") != Some(&"".into()));
        let unset = backup::unset(&table);
        let is_prepared = self.add_prepared(&mut table)?;
        spelling::clean(&mut table, self.dir()).map_err(|error| self.environment.blamed(error))?;
        if let Some(dir) = self.file.as_deref().and_then(Path::parent) {
            web_push::add_default(&mut table, dir, is_prepared);
        }
        let mut config: Config = table.try_into().map_err(|error: toml::de::Error| {
            // If parsing the file alone gives the same error, use that one: it has the line.
            let same = |in_text: &toml::de::Error| in_text.message() == error.message();
            wrong((toml::from_str::<Config>(text).err().filter(same).unwrap_or(error), ""))
        })?;
        config.cluster.iter_mut().for_each(|cluster| cluster.is_prepared = is_prepared);
        if let Some(backup) = &mut config.backup {
            (backup.unset, backup.lines) = (unset, lines);
        }
        if config.rehearsal {
            config.cut_off();
        }
        config.check().map_err(|error| self.environment.blamed(error))?;
        config.resolve(self.dir());
        Ok(config)
    }

    /// Returns the directory to which paths are relative.
    fn dir(&self) -> &Path {
        self.file.as_deref().and_then(Path::parent).unwrap_or(Path::new(""))
    }
}

impl Config {
    /// Returns a configuration that has a value for every key, including the optional tables.
    fn with_every_key() -> Self {
        let bucket = Some(BucketSection::default());
        Self {
            acme: Some(AcmeSection::example()),
            admin: Some(AdminSection::example()),
            oidc: Some(OidcSection::example()),
            proxy: Some(ProxySection::default()),
            push: Some(rove_push::Config::example()),
            backup: Some(BackupSection::default()),
            cluster: Some(ClusterSection::example()),
            media: MediaSection { bucket: bucket.clone(), old_bucket: bucket, ..MediaSection::default() },
            ..Self::default()
        }
    }

    /// Removes all settings with which a node calls others.
    pub(crate) fn cut_off(&mut self) {
        (self.push, self.acme, self.oidc, self.backup) = (None, None, None, None);
        (self.media.bucket, self.media.old_bucket, self.proxy) = (None, None, None);
    }

    /// Makes relative paths relative to `dir`.
    fn resolve(&mut self, dir: &Path) {
        for path in [&mut self.data_dir, &mut self.tls_cert, &mut self.tls_key] {
            // An absolute path is not changed by `join`.
            *path = dir.join(&path);
        }
        let password = self.proxy.as_mut().map(|proxy| &mut proxy.password_file);
        let optional = [&mut self.web_dir, &mut self.web_languages_dir, &mut self.metrics_token_file];
        for path in optional.into_iter().chain(password) {
            if !path.as_os_str().is_empty() {
                *path = dir.join(&path);
            }
        }
        self.media.resolve(dir);
        if let Some(acme) = &mut self.acme {
            acme.resolve(dir);
        }
        if let Some(file) = self.admin.as_mut().and_then(|admin| admin.token_file.as_mut()) {
            *file = dir.join(&file);
        }
        for file in self.oidc.iter_mut().flat_map(|oidc| [&mut oidc.ca, &mut oidc.web_secret_file]).flatten() {
            *file = dir.join(&file);
        }
        if let Some(push) = &mut self.push {
            push.resolve(dir);
        }
        if let Some(backup) = &mut self.backup {
            backup.resolve(dir);
        }
        if let Some(cluster) = &mut self.cluster {
            cluster.resolve(dir, &self.data_dir);
        }
    }

    fn check(&self) -> Result<(), ConfigError> {
        if self.node_id == 0 {
            return Err(wrong("node_id", &0, "use 1 or more, and a different number for each node"));
        }
        if !(1..=MAX_PARTITIONS).contains(&self.partitions) {
            return Err(wrong(
                "partitions",
                &self.partitions,
                format!("use 1 to {MAX_PARTITIONS}; {DEFAULT_PARTITIONS} suits three nodes"),
            ));
        }
        for (key, path) in [("data_dir", &self.data_dir), ("tls_cert", &self.tls_cert), ("tls_key", &self.tls_key)] {
            if path.as_os_str().is_empty() {
                return Err(wrong(key, &"\"\"", "give a path, absolute or relative to this file"));
            }
        }
        check_advertise(&self.advertise)?;
        let spare = (!self.spare_pin.is_empty()).then_some(("spare_pin", &self.spare_pin));
        for (key, pin) in self.next_pins.iter().map(|pin| ("next_pins", pin)).chain(spare) {
            if !is_pin(pin) {
                return Err(wrong(
                    key,
                    pin,
                    "use base64url of the SHA-256 of the key's SubjectPublicKeyInfo (43 characters)",
                ));
            }
        }
        if let Some(origin) = self.web_origins.iter().find(|origin| *origin != "*" && !is_origin(origin)) {
            return Err(wrong(
                "web_origins",
                origin,
                "give scheme and host without a path, such as https://app.example",
            ));
        }
        if self.max_connections == 0 || self.max_connections_per_address == 0 {
            return Err(wrong(
                "max_connections",
                &self.max_connections,
                "use 1 or more, for max_connections_per_address too",
            ));
        }
        if !(15..=25).contains(&self.heartbeat_s) {
            return Err(wrong(
                "heartbeat_s",
                &self.heartbeat_s,
                "use 15 to 25: NATs forget after 30 s, and less than 15 s drains batteries",
            ));
        }
        if self.drain_s > 300 {
            return Err(wrong("drain_s", &self.drain_s, "use at most 300"));
        }
        if !(1..=600).contains(&self.flush_s) {
            return Err(wrong("flush_s", &self.flush_s, "use 1 to 600: a restart replays the log of that time"));
        }
        if !(16 * self.flush_s..=LONGEST_DAYS * 86_400).contains(&self.erase_within_s) {
            let advice = "use at least 16 times flush_s, and at most ten years; 86400 is a day";
            return Err(wrong("erase_within_s", &self.erase_within_s, advice));
        }
        if self.keep_days > MAX_KEEP_DAYS {
            return Err(wrong("keep_days", &self.keep_days, "use at most 36500, or 0 to keep messages for ever"));
        }
        if self.disk_reserve > MAX_DISK_RESERVE {
            return Err(wrong(
                "disk_reserve",
                &self.disk_reserve,
                "the unit is MiB: use at most 1048576, or 0 for no reserve",
            ));
        }
        if self.cores > MAX_CORES {
            return Err(wrong("cores", &self.cores, "use at most 1024, or 0 for all cores"));
        }
        if self.cache_mib > MAX_CACHE_MIB {
            return Err(wrong("cache_mib", &self.cache_mib, "use at most 1048576, or 0 for an eighth of the memory"));
        }
        if let Some(cluster) = &self.cluster {
            cluster.check(self.node())?;
        }
        self.backup.iter().try_for_each(BackupSection::check)?;
        self.acme.iter().try_for_each(AcmeSection::check)?;
        self.proxy.iter().try_for_each(ProxySection::check)?;
        self.check_server_id()?;
        self.check_oidc()?;
        self.media.check()?;
        self.accounts.check()
    }

    fn check_server_id(&self) -> Result<(), ConfigError> {
        if self.quic_server_id.is_empty() || self.server_id().is_some() {
            return Ok(());
        }
        Err(wrong("quic_server_id", &self.quic_server_id, "use 16 hexadecimal digits, such as 0000000000000001"))
    }

    /// Returns the bytes of `quic_server_id`, if it is set.
    pub fn server_id(&self) -> Option<[u8; 8]> {
        let text = self.quic_server_id.trim();
        let digits = text.strip_prefix("0x").unwrap_or(text);
        let is_id = digits.len() == 16 && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
        if is_id { u64::from_str_radix(digits, 16).ok().map(u64::to_be_bytes) } else { None }
    }

    fn check_oidc(&self) -> Result<(), ConfigError> {
        self.oidc.iter().try_for_each(OidcSection::check).map_err(|it| wrong(it.key, &it.value, it.advice))
    }

    /// Returns the limits above which a conversation is fetched by clients instead of sent.
    pub fn pull(&self) -> PullThreshold {
        PullThreshold { members: self.pull_members, active: self.pull_active }
    }

    pub fn notifications(&self) -> NotificationLimits {
        NotificationLimits { streams: self.notification_streams, previews: self.notification_previews }
    }

    /// Returns the number of cores from which the number of threads follows.
    pub fn cores(&self) -> usize {
        if self.cores == 0 { available_cores() } else { self.cores }
    }

    pub fn erase_within(&self) -> EraseWithin {
        EraseWithin(std::time::Duration::from_secs(self.erase_within_s))
    }

    pub fn node(&self) -> NodeId {
        NodeId(self.node_id)
    }
}

/// Returns whether `text` is `host:port`.
fn is_authority(text: &str) -> bool {
    text.rsplit_once(':')
        .is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok_and(|port| port != 0))
}

fn check_advertise(text: &str) -> Result<(), ConfigError> {
    let advice = if crate::address::has_path(text) {
        crate::address::NO_SUB_PATH
    } else if text.is_empty() || is_authority(text) {
        return Ok(());
    } else {
        "give host:port as clients reach the QUIC port, such as chat.example:7683"
    };
    Err(wrong("advertise", &text, advice))
}

fn is_pin(text: &str) -> bool {
    use base64::Engine as _;
    base64::engine::general_purpose::URL_SAFE_NO_PAD.decode(text).is_ok_and(|bytes| bytes.len() == 32)
}

#[cfg(test)]
pub(crate) mod tests {
    pub(crate) use super::samples::*;
    use super::*;

    /// Returns the path of a file of the repository. The variable is read at run time, because
    /// several clones may share a build directory.
    pub(crate) fn repository_file(path: &str) -> PathBuf {
        PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").unwrap()).join("../..").join(path)
    }

    fn from(path: &Path) -> Result<Config, ConfigError> {
        Source { file: Some(path.to_owned()), ..Source::default() }.load()
    }

    pub(super) fn load(text: &str) -> Result<Config, ConfigError> {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("rove.toml");
        std::fs::write(&path, text).unwrap();
        from(&path).map(|mut config| {
            for path in
                [&mut config.data_dir, &mut config.tls_cert, &mut config.tls_key, &mut config.metrics_token_file]
            {
                *path = path.strip_prefix(dir.path()).map(Path::to_owned).unwrap_or(path.clone());
            }
            config
        })
    }

    #[test]
    fn an_empty_file_is_all_defaults() {
        assert_eq!(load("").unwrap(), Config::default());
    }

    #[test]
    fn errors_of_the_toml_library_are_rewritten_for_operators() {
        for (text, end) in [
            ("data_dirr = \"x\"", "unknown key `data_dirr`; `rove-server init` writes a configuration with all keys"),
            ("partitions = \"six\"", "expected a whole number"),
        ] {
            let message = load(text).unwrap_err().to_string();
            assert!(message.ends_with(end), "{message}");
        }
    }

    #[test]
    fn every_error_names_its_key() {
        for (text, key) in [
            ("data_dirr = \"x\"", "data_dirr"),
            ("partitions = 0", "partitions"),
            ("partitions = \"six\"", "partitions"),
            ("partitions = 257", "partitions"),
            ("node_id = 0", "node_id"),
            ("data_dir = \"\"", "data_dir"),
            ("listen_quic = \"localhost\"", "listen_quic"),
            ("advertise = \"chat.example\"", "advertise"),
            ("advertise = 'https://example.org:443/chat/'", "sub-path"),
            ("advertise = 'example.org/chat:443'", "sub-path"),
            ("forwarding_proxies = ['nginx']", "forwarding_proxies"),
            ("next_pins = [\"x\"]", "next_pins"),
            ("quic_server_id = \"1\"", "quic_server_id"),
            ("quic_server_id = \"+000000000000001\"", "quic_server_id"),
            ("heartbeat_s = 5", "heartbeat_s"),
            ("drain_s = 3600", "drain_s"),
            ("flush_s = 0", "flush_s"),
            ("cores = 2000", "cores"),
            ("cache_mib = 67108864", "cache_mib"),
            ("keep_days = 86400", "keep_days"),
            ("keep_days = -1", "keep_days"),
            ("disk_reserve = 1048577", "disk_reserve"),
            ("disk_reserve = -1", "disk_reserve"),
            ("log_format = \"xml\"", "log_format"),
            ("[media]\nwrite_mb_per_s = 0", "media.write_mb_per_s"),
            ("[accounts]\nrate_limit = true", "rate_limit"),
            ("[policy]\nleaving = false", "leaving"),
            ("[accounts]\naccess_token_minutes = 0", "accounts.access_token_minutes"),
            ("[accounts]\nrefresh_token_days = 99999", "accounts.refresh_token_days"),
        ] {
            let message = load(text).unwrap_err().to_string();
            assert!(message.contains(key), "{text}: {message}");
        }
    }

    #[test]
    fn disk_reserve_may_be_zero_to_one_tebibyte() {
        for reserve in [0, MAX_DISK_RESERVE] {
            assert_eq!(load(&format!("disk_reserve = {reserve}")).unwrap().disk_reserve, reserve);
        }
    }

    #[test]
    fn paths_are_relative_to_the_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("rove.toml");
        std::fs::write(&path, "data_dir = \"here\"\ntls_key = \"/elsewhere/key.pem\"").unwrap();
        let config = from(&path).unwrap();
        assert_eq!(config.data_dir, dir.path().join("here"));
        assert_eq!(config.tls_key, Path::new("/elsewhere/key.pem"));
    }

    #[test]
    fn a_missing_file_says_how_to_get_one() {
        let message = from(Path::new("/none/rove.toml")).unwrap_err().to_string();
        assert!(message.contains("rove-server init"), "{message}");
    }
}
