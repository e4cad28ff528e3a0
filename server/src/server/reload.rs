//! Reloads the configuration and the certificates of a running node, after SIGHUP or `rove-server
//! reload`.
//!
//! Everything is read and checked before anything is applied, so an error changes nothing. Existing
//! connections continue; new ones get the new certificate.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use rove_core::directory::policy::ClusterPolicy;
use rove_server_api::admin::{Reload, Reloaded, SettingRefused, Settings};
use rove_server_api::edge::{EdgeLimits, Hub};
use rove_server_api::http::{Api, Files};
use rove_server_api::rotation::KeyFiles;
use rove_server_node::interconnect::{Interconnect, TrustError};
use rove_server_node::storage::background::BackgroundWriter;
use rove_server_node::tls::{self, Identity, Served, TlsError};
use rove_server_services::acme::Acme;
use rove_server_services::backup::Backups;
use rove_server_services::cluster::{Drainer, Nodes};
use rove_server_services::config::replicated::PolicyLines;
use rove_server_services::config::settings::{self, Setting, TakesEffect, is_at_once, is_within};
use rove_server_services::config::{
    ClusterSection, Config, ConfigError, Source, Written, keys, secret_keys, set_value,
};
use rove_server_services::expiry::Expiry;
use tokio::signal::unix::Signal;
use tokio_util::sync::CancellationToken;

use super::listen::Listening;
use super::logging::{self, LogLevel};

/// How long a reload waits for the data directory. A slower disk makes the node degraded.
const REMEMBER_WITHIN: Duration = Duration::from_secs(3);

/// The warning after a reload that serves a new key whose pin was not in `next_pins`.
const UNANNOUNCED: &str = "the certificate has another key whose pin was not in next_pins: clients that \
                           pin the old key cannot connect. Put the old certificate back, and use \
                           `rove-server cluster rotate tls`";

#[derive(Debug, thiserror::Error)]
enum ReloadError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error(transparent)]
    Trust(#[from] TrustError),
    #[error("the page in {0} cannot be read: {1}")]
    Page(PathBuf, std::io::Error),
}

/// Reads the configuration from the same sources as at the start. See [`Source::read_after`].
pub(crate) type ReadConfig = Box<dyn Fn(&Written) -> Result<(Config, Written), ConfigError> + Send + Sync>;

/// The parts of a running node whose settings can change.
pub(super) struct Changeable {
    pub(super) served: Arc<Served>,
    pub(super) acme: Option<Arc<Acme>>,
    pub(super) cluster: Option<Interconnect>,
    pub(super) api: Api,
    pub(super) edge: EdgeLimits,
    pub(super) hub: Arc<Hub>,
    pub(super) drainer: Arc<Drainer>,
    pub(super) disk_reserve: Arc<AtomicU64>,
    pub(super) backups: Arc<Backups>,
    pub(super) expiry: Arc<Expiry>,
    pub(super) log: LogLevel,
    pub(super) listening: Arc<Listening>,
}

pub(super) struct Reloader {
    read_config: ReadConfig,
    /// Locked while its file is changed.
    source: Mutex<Source>,
    /// The configuration at the start. Keys that need a restart still have its values.
    started: Config,
    /// The configuration of the last reload with the cluster's policy, for all other keys.
    current: Mutex<Config>,
    /// The same without the policy.
    file: Mutex<Config>,
    /// What the file had at the last reload. Locked during a reload, and while a policy is applied.
    written: Mutex<Written>,
    /// A copy of its part about the policy, for readers that must not wait for the disk.
    lines: Mutex<PolicyLines>,
    /// The warnings about the policy that are in the log.
    logged: Mutex<Vec<String>>,
    /// Stores `written` for the next start.
    memory: Arc<BackgroundWriter<Written>>,
    parts: Changeable,
}

/// Returns whether `[cluster]` was added or removed, or has replaced the one of `init`.
fn is_other_cluster(one: &Config, other: &Config) -> bool {
    let is_prepared = |config: &Config| config.cluster.as_ref().map(|cluster| cluster.is_prepared);
    is_prepared(one) != is_prepared(other)
}

/// Returns the keys in which two configurations differ.
fn differences(one: &Config, other: &Config) -> BTreeSet<String> {
    let left = secret_keys(one);
    let right = secret_keys(other);
    let different = left.keys().chain(right.keys()).filter(|key| left.get(*key) != right.get(*key));
    // A table that was added or removed counts as one change.
    let has = |values: &Settings, table: &str| values.keys().any(|key| is_within(key, table));
    let is_whole =
        |table: &&str| has(&left, table) != has(&right, table) || (*table == "cluster" && is_other_cluster(one, other));
    let named =
        |key: &String| settings::optional_table(key).filter(is_whole).map_or_else(|| key.clone(), str::to_owned);
    different.map(named).collect()
}

/// Rejects a new certificate that clients would reject.
fn check_time(path: PathBuf, identity: &Identity, now: u64) -> Result<(), TlsError> {
    let validity = identity.validity();
    let what = if now < validity.from {
        "is not valid yet; check the clock of this machine"
    } else if now > validity.until {
        "has expired; replace it with a renewed one"
    } else {
        return Ok(());
    };
    Err(TlsError::Time { path, what })
}

/// Reads the page of `rove-server dev --web-dir`. Other nodes keep the page of their start, because
/// the renewal of a certificate must not publish a half-copied one.
fn page_in_development(config: &Config) -> Result<Option<Files>, ReloadError> {
    if !config.development || config.web_dir.as_os_str().is_empty() {
        return Ok(None);
    }
    Files::read(&config.web_dir).map(Some).map_err(|error| ReloadError::Page(config.web_dir.clone(), error))
}

impl Reloader {
    pub(super) fn new(
        read_config: ReadConfig,
        source: Source,
        started: Config,
        written: Written,
        parts: Changeable,
    ) -> Arc<Self> {
        let data_dir = started.data_dir.clone();
        // `rove-server dev` reads no file, and must not make a data directory forget its own.
        let has_file = !started.development;
        let memory =
            BackgroundWriter::new(move |written: &Written| if has_file { written.store(&data_dir) } else { Ok(()) });
        let this = Self {
            read_config,
            source: source.into(),
            current: started.clone().into(),
            file: started.clone().into(),
            lines: written.policy.clone().into(),
            logged: Mutex::default(),
            written: written.into(),
            memory,
            started,
            parts,
        };
        if has_file {
            this.apply_policy();
        } else {
            this.apply(&this.started);
        }
        Arc::new(this)
    }

    pub(super) fn nodes(&self) -> &Nodes {
        &self.parts.listening.nodes
    }

    pub(super) fn api(&self) -> &Api {
        &self.parts.api
    }

    /// Returns whether this is `rove-server dev`, which follows its arguments and no policy.
    pub(super) fn is_development(&self) -> bool {
        self.started.development
    }

    pub(super) fn config_in_force(&self) -> Config {
        self.current.lock().clone()
    }

    /// See [`PolicyLines::edits`].
    pub(super) fn edits(&self, policy: &ClusterPolicy) -> BTreeMap<String, String> {
        self.lines.lock().edits(policy)
    }

    /// Puts the policy of this node's replica in force.
    pub(super) fn apply_policy(&self) {
        let mut written = self.written.lock();
        let policy = self.nodes().node().policy();
        let file = self.file.lock().clone();
        let warnings = self.follow(file, &mut written, &policy);
        self.nodes().node().set_policy_in_force(policy.version);
        let mut logged = self.logged.lock();
        for warning in warnings.iter().filter(|warning| !logged.contains(warning)) {
            tracing::warn!("{warning}");
        }
        *logged = warnings;
    }

    /// Applies a configuration together with the policy, and remembers its lines.
    fn follow(&self, file: Config, written: &mut Written, policy: &ClusterPolicy) -> Vec<String> {
        let config = written.policy.in_force(&file, policy);
        let mut warnings = written.policy.warnings(&file, policy);
        if policy.version > 0 && !policy.covers_old_messages && config.keep_days > 0 {
            warnings.push(format!(
                "keep_days applies only to new messages, and each keeps the period that it was posted with. To \
                 apply it to all, run `rove-server admin set keep_days {}`",
                config.keep_days
            ));
        }
        self.apply(&config);
        self.parts.backups.configure(&file.without_policy(policy));
        written.policy.settle(policy);
        *self.lines.lock() = written.policy.clone();
        *self.current.lock() = config;
        *self.file.lock() = file;
        self.remember(written);
        warnings
    }

    /// Returns the answer of a reload that has changed nothing.
    pub(super) fn unchanged(&self) -> Reloaded {
        let served = self.parts.served.current();
        Reloaded { pin: served.pin(), certificate_expires: served.validity().until, ..Reloaded::default() }
    }

    fn remember(&self, written: &Written) {
        if let Err(error) = self.memory.write_within(written.clone(), REMEMBER_WITHIN) {
            tracing::warn!(%error, "the next start cannot notice that the configuration has lost its new lines");
        }
    }

    /// Reloads after each SIGHUP, until `stop` is cancelled.
    pub(super) async fn watch(self: Arc<Self>, hangup: Option<Signal>, stop: CancellationToken) {
        let Some(mut hangup) = hangup else { return };
        loop {
            tokio::select! {
                Some(()) = hangup.recv() => {}
                () = stop.cancelled() => return,
            }
            // The result is in the log.
            _ = self.clone().reload().await;
        }
    }

    fn try_reload(&self) -> Result<Reloaded, ReloadError> {
        let mut earlier = self.written.lock();
        let (file, mut written) = (self.read_config)(&earlier)?;
        written.check_complete(&earlier)?;
        let policy = if self.is_development() { Arc::default() } else { self.nodes().node().policy() };
        let config = written.policy.in_force(&file, &policy);
        let current = self.config_in_force();
        let filter = logging::filter(&config.log_level)?;
        let proxy = config.load_proxy()?;
        let identity = Identity::load(&config.tls_cert, &config.tls_key)?;
        let renewed = identity.chain() != self.parts.served.configured().chain();
        if renewed {
            check_time(config.tls_cert.clone(), &identity, tls::now())?;
        }
        let page = page_in_development(&config)?;
        // This must be the last step that can fail, because it also applies the files.
        let files = match (&self.parts.cluster, &config.cluster) {
            (Some(cluster), Some(section)) if !is_other_cluster(&self.started, &config) => {
                cluster.reload(ClusterSection { data_dir: self.started.data_dir.clone(), ..section.clone() }.files())?
            }
            _ => Vec::new(),
        };
        let at_once = |key: &String| is_at_once(key);
        let mut changed: BTreeSet<_> = differences(&current, &config).into_iter().filter(at_once).collect();
        changed.extend(files.into_iter().chain(renewed.then_some("tls_cert")).map(str::to_owned));
        // No key shows a new password.
        if rove_push::Proxy::install(proxy) && !changed.iter().any(|key| key.starts_with("proxy")) {
            changed.insert("proxy".to_owned());
        }
        let mut needs_restart = differences(&self.started, &config);
        needs_restart.retain(|key| !at_once(key));
        if changed.contains("log_level") {
            self.parts.log.set(filter);
        }
        // Clients whose address contains only the old pin can no longer connect.
        let pin = identity.pin();
        let has_new_pin = pin != self.parts.served.configured().pin();
        let unannounced = has_new_pin && !self.nodes().about().pins.contains(&pin);
        self.parts.served.replace(identity);
        let mut warnings = self.follow(file, &mut written, &policy);
        if let Some(acme) = &self.parts.acme {
            acme.configure(&config);
        }
        if has_new_pin {
            self.parts.listening.pin_changed();
        }
        if let Some(files) = page {
            self.parts.api.replace_page(files);
        }
        warnings.extend(unannounced.then(|| UNANNOUNCED.to_owned()).into_iter().chain(written.warning()));
        *earlier = written;
        Ok(Reloaded {
            changed: changed.into_iter().collect(),
            needs_restart: needs_restart.into_iter().collect(),
            warnings,
            ..self.unchanged()
        })
    }

    /// Returns the settings in force if `current` is the configuration of the last reload.
    fn in_force(&self, current: &Config) -> Settings {
        let mut settings = keys(&self.started);
        settings.retain(|key, _| !is_at_once(key));
        settings.extend(keys(current).into_iter().filter(|(key, _)| is_at_once(key)));
        settings
    }

    /// Applies all keys that need no restart. Cannot fail.
    fn apply(&self, config: &Config) {
        let Changeable { served, api, edge, hub, drainer, disk_reserve, expiry, listening, .. } = &self.parts;
        let own = served.current().pin_digest();
        let next: Vec<_> = config.next_pins.iter().filter_map(|pin| tls::parse_pin(pin)).collect();
        let announced = api.node().policy().keys.announced(own, &next, tls::parse_pin(&config.spare_pin));
        listening.nodes.set_about(super::about(config, listening.quic, own, &announced.others));
        listening.nodes.announcer.announce(own, announced);
        listening.nodes.set_settings(&self.in_force(config));
        let drain = Duration::from_secs(config.drain_s);
        drainer.set_stay(drain);
        edge.set(&super::edge_limits(config));
        hub.set_pull(config.pull());
        hub.set_policy(config.policy.into());
        api.node().set_keep_days(config.keep_days);
        api.configure(super::api_config(config));
        disk_reserve.store(config.disk_reserve << 20, Ordering::Relaxed);
        expiry.update_metrics();
    }

    /// Writes a key of this node to its file, and reloads.
    fn set_in_file(&self, key: &str, value: &toml::Value) -> Result<Reloaded, String> {
        let settable = settings::all().filter(|setting| setting.effect == TakesEffect::ReloadOrSet);
        let settable: Vec<_> = settable.map(|setting| setting.key).collect();
        if !settable.contains(&key) {
            return Err(format!("{key} cannot be set this way. These keys can: {}", settable.join(", ")));
        }
        if let ("log_level", Some(level)) = (key, value.as_str()) {
            logging::filter(level).map_err(|error| error.to_string())?;
        }
        let source = self.source.lock();
        // With this one key, an emptied file would look like the operator's choice.
        if let Err(error @ ConfigError::Emptied(_)) = (self.read_config)(&self.written.lock()) {
            return Err(format!("{key} is unchanged: {error}"));
        }
        set_value(&source, key, value).map_err(|error| format!("{key} is unchanged: {error}"))?;
        self.reload_file().map_err(|error| format!("{key} is in the file, but not in force: {error}"))
    }

    fn reload_file(&self) -> Result<Reloaded, String> {
        match self.try_reload() {
            Ok(reloaded) => {
                tracing::info!(changed = reloaded.changed.join(", "), "the configuration was read again");
                if !reloaded.needs_restart.is_empty() {
                    let keys = reloaded.needs_restart.join(", ");
                    tracing::warn!(keys, "the configuration has changes that need a restart");
                }
                for warning in &reloaded.warnings {
                    tracing::warn!("{warning}");
                }
                Ok(reloaded)
            }
            Err(error) => {
                tracing::error!(%error, "the configuration cannot be reloaded; nothing has changed");
                Err(error.to_string())
            }
        }
    }
}

impl KeyFiles for Reloader {
    fn config(&self) -> Config {
        self.config_in_force()
    }

    fn load_certificate(&self) -> Result<(), String> {
        let _alone = self.written.lock();
        let config = self.config_in_force();
        let identity = Identity::load(&config.tls_cert, &config.tls_key).map_err(|error| error.to_string())?;
        if identity.pin() != self.parts.served.configured().pin() {
            self.parts.served.replace(identity);
            self.parts.acme.iter().for_each(|acme| acme.configure(&config));
        }
        let announced = self.nodes().about();
        self.apply(&config);
        if announced.pins.first() != self.nodes().about().pins.first() {
            self.parts.listening.pin_changed();
        }
        Ok(())
    }
}

impl Reload for Reloader {
    fn settings(&self) -> Settings {
        self.in_force(&self.current.lock())
    }

    fn set(
        self: Arc<Self>,
        key: String,
        value: toml::Value,
        may_erase: bool,
    ) -> BoxFuture<'static, Result<Reloaded, SettingRefused>> {
        if settings::find(&key).is_some_and(Setting::is_replicated) && !self.is_development() {
            return Box::pin(async move { self.set_replicated(&key, &value, may_erase).await });
        }
        Box::pin(with_files(self, move |this| this.set_in_file(&key, &value)))
    }

    fn reload(self: Arc<Self>) -> BoxFuture<'static, Result<Reloaded, SettingRefused>> {
        Box::pin(with_files(self, Self::reload_file))
    }
}

/// Runs a reload on a thread that may wait for files, and gives its edits to the cluster.
async fn with_files(
    reloader: Arc<Reloader>,
    reload: impl FnOnce(&Reloader) -> Result<Reloaded, String> + Send + 'static,
) -> Result<Reloaded, SettingRefused> {
    let this = reloader.clone();
    let result = tokio::task::spawn_blocking(move || reload(&this)).await;
    let mut reloaded =
        result.map_err(|error| SettingRefused::Unavailable(error.to_string()))?.map_err(SettingRefused::Invalid)?;
    reloaded.warnings.extend(reloader.spread_edits().await);
    Ok(reloaded)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn differences_are_named_by_key_and_a_new_table_by_its_name() {
        let one = Config::default();
        let mut other = Config { drain_s: 9, ..Config::default() };
        other.accounts.rate_limits = false;
        assert_eq!(Vec::from_iter(differences(&one, &other)), ["accounts.rate_limits", "drain_s"]);
        let complete = rove_server_services::config::samples::complete();
        let tables =
            ["acme", "admin", "backup", "cluster", "media.bucket", "media.old_bucket", "oidc", "proxy", "push"];
        assert_eq!(Vec::from_iter(differences(&one, &complete)), tables);
        assert!(differences(&complete, &complete).is_empty());
    }

    #[test]
    fn a_new_password_of_the_proxy_of_a_bucket_is_a_difference() {
        let [one, other] = ["old", "new"].map(|password| {
            let text = format!("[media.bucket]\noptions = {{ proxy_url = 'http://me:{password}@p:1' }}");
            toml::from_str(&text).unwrap()
        });
        assert_eq!(Vec::from_iter(differences(&one, &other)), ["media.bucket.options.proxy_url"]);
    }
}
