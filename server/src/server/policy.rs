//! Keeps a node on the cluster's policy, and changes that policy.
//!
//! The leader of the directory seeds each key on which the files of all nodes agree. Until then,
//! and for a key on which they differ, each node follows its file.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rove_core::apply_version::WITH_SAFE_DEFAULTS;
use rove_core::cluster::placement::DIRECTORY;
use rove_core::directory::AccountFilter;
use rove_core::directory::policy::{ClusterPolicy, KEEP_DAYS};
use rove_server_api::admin::{Reloaded, SettingRefused};
use rove_server_node::engine::CallError;
use rove_server_services::cluster::notes::listed;
use rove_server_services::config::keys;
use rove_server_services::config::replicated::{erases_more, replicated_keys};
use tokio_util::sync::CancellationToken;

use super::reload::Reloader;

/// The interval of attempts while an edit or a key waits for the cluster.
const TRY_EVERY: Duration = Duration::from_secs(1);
/// More accounts than a new server gets in the second before its policy is seeded.
const EARLY_ACCOUNTS: usize = 64;

impl Reloader {
    /// Runs until `stop` is cancelled.
    pub(super) async fn follow_policy(self: Arc<Self>, stop: CancellationToken) {
        if self.is_development() {
            return;
        }
        stop.run_until_cancelled(async { tokio::join!(self.apply_each_policy(), self.offer_files()) }).await;
    }

    async fn apply_each_policy(self: &Arc<Self>) {
        let mut changes = self.nodes().node().policy_changes();
        loop {
            let this = self.clone();
            _ = tokio::task::spawn_blocking(move || this.apply_policy()).await;
            if changes.changed().await.is_err() {
                return;
            }
        }
    }

    /// Gives the cluster the edits of this node's file, and the keys that it lacks.
    async fn offer_files(&self) {
        let node = self.nodes().node();
        let started_ms = node.now_ms();
        let mut versions = node.apply_version_changes();
        loop {
            if node.apply_version() >= WITH_SAFE_DEFAULTS
                && let Err(error) = self.share_edits().await.and(self.seed(started_ms).await)
            {
                tracing::debug!(%error, "the cluster gets this node's settings later");
            }
            _ = tokio::time::timeout(TRY_EVERY, versions.changed()).await;
        }
    }

    async fn seed(&self, started_ms: u64) -> Result<(), SettingRefused> {
        let node = self.nodes().node();
        let lacks_keys = replicated_keys().any(|key| !node.policy().values.contains_key(key));
        if !lacks_keys || node.leader(DIRECTORY) != Some(node.id()) {
            return Ok(());
        }
        let mut agreed = self.nodes().agreed_settings();
        agreed.retain(|key, _| replicated_keys().any(|replicated| replicated == key));
        if agreed.is_empty() {
            return Ok(());
        }
        let accounts = node.read_directory(|rows| rows.list_accounts(&AccountFilter::default(), EARLY_ACCOUNTS));
        let is_new_server = accounts.await?.is_ok_and(|accounts| {
            accounts.len() < EARLY_ACCOUNTS && accounts.iter().all(|account| account.created_ms >= started_ms)
        });
        node.change_policy(|policy| Ok::<_, CallError>(policy.seeded(&agreed, is_new_server))).await?;
        let keys = agreed.into_keys().collect::<Vec<_>>().join(", ");
        tracing::info!(keys, "the cluster has taken these settings from the configuration; `admin set` changes them");
        Ok(())
    }

    /// Gives the cluster the edits of this node's file. Returns whether there were any.
    async fn share_edits(&self) -> Result<bool, SettingRefused> {
        let node = self.nodes().node();
        if self.edits(&node.policy()).is_empty() {
            return Ok(false);
        }
        let proposed = Mutex::new(BTreeMap::new());
        let with_edits = |policy: &ClusterPolicy| {
            let edits = self.edits(policy);
            proposed.lock().clone_from(&edits);
            Ok::<_, CallError>((!edits.is_empty()).then(|| policy.with(edits)))
        };
        node.change_policy(with_edits).await?;
        for (key, value) in proposed.into_inner() {
            tracing::warn!("the configuration of this node has changed the whole cluster to {key} = {value}");
            self.api().audit().record_edit(&key, value.trim_matches('"'));
        }
        Ok(true)
    }

    /// Completes a reload. Returns warnings about the nodes that lack its edits.
    pub(super) async fn spread_edits(&self) -> Vec<String> {
        match self.share_edits().await {
            Ok(true) => self.spread().await,
            Ok(false) => Vec::new(),
            Err(_) => vec!["the other nodes get the changed policy when this node reaches a majority".to_owned()],
        }
    }

    /// Changes a replicated key for the cluster.
    pub(super) async fn set_replicated(
        &self,
        key: &str,
        typed: &toml::Value,
        may_erase: bool,
    ) -> Result<Reloaded, SettingRefused> {
        let node = self.nodes().node();
        let before = self.config_in_force();
        let value = before.replicated_value(key, typed);
        let value = value.map_err(|error| SettingRefused::Invalid(format!("{key} is unchanged: {error}")))?;
        if node.apply_version() < WITH_SAFE_DEFAULTS {
            return Err(SettingRefused::Unavailable(format!(
                "{key} is unchanged, because some nodes of this cluster are not upgraded yet. Finish the upgrade, \
                 or change the file of every node and run `rove-server reload` there"
            )));
        }
        let with_value = |policy: &ClusterPolicy| {
            if erases_more(policy, key, &value) && !may_erase {
                return Err(SettingRefused::Unconfirmed);
            }
            let mut next = policy.with(BTreeMap::from([(key.to_owned(), value.to_string())]));
            next.covers_old_messages |= key == KEEP_DAYS;
            Ok(Some(next))
        };
        let covered = node.policy().covers_old_messages;
        node.change_policy(with_value).await?;
        let is_changed = keys(&before).get(key) != Some(&value) || (key == KEEP_DAYS && !covered);
        let changed = is_changed.then(|| key.to_owned()).into_iter().collect();
        Ok(Reloaded { changed, warnings: self.spread().await, ..self.unchanged() })
    }

    /// Waits until the connected nodes follow the policy. Returns a warning about the others.
    async fn spread(&self) -> Vec<String> {
        let absent = self.nodes().spread_policy().await;
        if absent.is_empty() {
            return Vec::new();
        }
        vec![format!("no answer from {}; a node gets the change as soon as it is back", listed("node", absent))]
    }
}
