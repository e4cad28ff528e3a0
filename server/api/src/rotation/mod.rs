//! Replaces the CA or the TLS key of a running cluster. [`rove_core::directory::rotation`] decides.
//!
//! Each node does the work of the present phase with its own files (`steps`). The directory's
//! leader asks all members, and begins the next phase when they have finished.

mod status;
mod steps;

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use rove_core::cluster::placement::DIRECTORY;
use rove_core::directory::Digest;
use rove_core::directory::rotation::{ClusterKeys, Rotation};
use rove_protocol::ids::NodeId;
use rove_server_node::engine::CallError;
use rove_server_node::interconnect::Interconnect;
use rove_server_node::tls::{Served, parse_pin};
use rove_server_services::backup::Backups;
use rove_server_services::cluster::Nodes;
use rove_server_services::cluster::calls::{PeerCall, call_peers};
use rove_server_services::cluster::pins::PinAudience;
use rove_server_services::config::Config;
use rove_server_services::invitations::Inviter;
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;

use crate::http::Api;

pub use status::KeysStatus;
pub(crate) use status::RotationStatus;
pub use steps::{replace_authority, staged_path};

/// The interval of looks at the policy and at the times of three files.
const LOOK_EVERY: Duration = Duration::from_millis(300);
/// How long links are checked after a change of the CA: longer than a handshake may take.
const CHECK_LINKS_FOR: Duration = Duration::from_secs(10);

/// The configuration of the running node.
pub trait KeyFiles: Send + Sync {
    fn config(&self) -> Config;
    /// Serves and announces the key in `tls_key`, without a reload of other settings.
    fn load_certificate(&self) -> Result<(), String>;
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub enum KeyCall {
    Report,
    /// A report with the counts of devices.
    Audience,
    /// A report with the new key, if it has this digest.
    Key(Digest),
}

impl PeerCall for KeyCall {
    const TAG: u8 = b'K';
    type Answer = KeyReport;
}

/// What a node says about its keys.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct KeyReport {
    /// The rotation whose phase the node has finished.
    finished: Option<Rotation>,
    /// Why it has not finished the present one.
    problem: Option<String>,
    authorities: Vec<Digest>,
    /// The spare key that the node announces.
    spare: Option<Digest>,
    audience: PinAudience,
    /// In PEM.
    key: Option<String>,
}

pub struct Rotator {
    api: Api,
    nodes: Arc<Nodes>,
    served: Arc<Served>,
    files: Arc<dyn KeyFiles>,
    inviter: Option<Arc<Inviter>>,
    backups: Arc<Backups>,
    /// The last rotation that this node has worked on, and the result.
    done: Mutex<Option<(Rotation, Result<(), String>)>>,
    /// Held while the file with the new key is in use.
    pub(crate) staging: tokio::sync::Mutex<()>,
}

impl Rotator {
    pub fn new(
        api: Api,
        nodes: Arc<Nodes>,
        served: Arc<Served>,
        files: Arc<dyn KeyFiles>,
        inviter: Option<Arc<Inviter>>,
        backups: Arc<Backups>,
    ) -> Arc<Self> {
        Arc::new(Self { api, nodes, served, files, inviter, backups, done: Mutex::default(), staging: ().into() })
    }

    fn keys(&self) -> ClusterKeys {
        self.nodes.node().policy().keys.clone()
    }

    /// Runs `work`, which uses files, on a thread that may wait.
    async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> Result<T, String> + Send + 'static,
    ) -> Result<T, String> {
        let this = self.clone();
        tokio::task::spawn_blocking(move || work(&this)).await.unwrap_or_else(|error| Err(error.to_string()))
    }

    async fn authorities(self: &Arc<Self>) -> Vec<Digest> {
        let read = |this: &Self| Ok(this.nodes.transport().map(Interconnect::authorities).unwrap_or_default());
        self.blocking(read).await.unwrap_or_default().iter().map(|certificate| Digest::of(certificate)).collect()
    }

    pub async fn answer(self: Arc<Self>, call: KeyCall) -> Bytes {
        KeyCall::encode_answer(&self.report(call).await)
    }

    async fn report(self: &Arc<Self>, call: KeyCall) -> KeyReport {
        let done = self.done.lock().clone();
        let mut report = KeyReport {
            finished: done.as_ref().filter(|(_, result)| result.is_ok()).map(|(rotation, _)| *rotation),
            problem: done.and_then(|(_, result)| result.err()),
            authorities: self.authorities().await,
            spare: self.keys().spare_pin(parse_pin(&self.files.config().spare_pin)),
            ..KeyReport::default()
        };
        match call {
            KeyCall::Report => {}
            KeyCall::Audience => report.audience = self.nodes.announcer.audience(),
            KeyCall::Key(digest) => {
                report.key = self.blocking(move |this| Ok(this.staged(digest))).await.ok().flatten();
            }
        }
        report
    }

    /// Returns the reports of all members, this one first.
    async fn reports(self: &Arc<Self>, call: KeyCall) -> Vec<(NodeId, Option<KeyReport>)> {
        let own = (self.nodes.node().id(), Some(self.report(call).await));
        std::iter::once(own).chain(call_peers(self.nodes.transport(), &call).await).collect()
    }

    /// Runs until `stop` is cancelled.
    pub async fn watch(self: Arc<Self>, stop: CancellationToken) {
        stop.run_until_cancelled(async { tokio::join!(self.follow(), self.lead(), self.guard_links()) }).await;
    }

    async fn follow(self: &Arc<Self>) {
        // A crash may have left a key.
        let mut may_have_key = true;
        let node = self.nodes.node();
        let mut changes = node.policy_changes();
        loop {
            let staging = self.staging.lock().await;
            if let Some(rotation) = self.keys().rotation {
                may_have_key = true;
                if self.done.lock().as_ref().is_none_or(|done| *done != (rotation, Ok(()))) {
                    node.policy_in_force().await;
                    let result = self.work(rotation).await;
                    *self.done.lock() = Some((rotation, result));
                }
            } else if may_have_key && node.catch_up_directory().await.is_ok() && self.keys().rotation.is_none() {
                // A replica that lags may not know of the rotation for which this node has the key.
                may_have_key = self.blocking(Self::unstage).await.is_err();
                *self.done.lock() = None;
            }
            drop(staging);
            if may_have_key {
                _ = tokio::time::timeout(LOOK_EVERY, changes.changed()).await;
            } else if changes.changed().await.is_err() {
                return;
            }
        }
    }

    async fn lead(self: &Arc<Self>) {
        let node = self.nodes.node();
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            let keys = self.keys();
            let has_work = keys.rotation.is_some_and(|it| !it.awaits_operator) || keys.stolen_ca.is_some();
            if has_work
                && node.leader(DIRECTORY) == Some(node.id())
                && let Err(error) = self.advance(keys).await
            {
                tracing::info!(%error, "the rotation continues later");
            }
        }
    }

    async fn advance(self: &Arc<Self>, keys: ClusterKeys) -> Result<(), CallError> {
        let reports: Option<Vec<_>> = self.reports(KeyCall::Report).await.into_iter().map(|(_, it)| it).collect();
        let Some(reports) = reports else { return Ok(()) };
        let finished = keys.rotation.filter(|rotation| reports.iter().all(|it| it.finished == Some(*rotation)));
        let is_replaced = |stolen: &Digest| reports.iter().all(|report| !report.authorities.contains(stolen));
        let replaced = keys.stolen_ca.filter(is_replaced);
        let mut next = keys.clone();
        let is_last = finished.is_some_and(|finished| next.advance(finished)) && next.rotation.is_none();
        // A token is for the old CA, and a machine that has used one has the old keys.
        if (is_last || replaced.is_some())
            && let Some(inviter) = self.inviter.as_ref()
        {
            inviter.revoke(None).await.map_err(|_| CallError::Unknown)?;
        }
        if finished.is_none() && replaced.is_none() {
            return Ok(());
        }
        let edited = self.nodes.node().edit_policy(|policy| {
            finished.inspect(|finished| _ = policy.keys.advance(*finished));
            policy.keys.stolen_ca.take_if(|stolen| Some(*stolen) == replaced);
            Ok::<_, CallError>(())
        });
        edited.await?;
        if let Some(Rotation { kind, phase, .. }) = finished {
            let [kind, phase] = [format!("{kind:?}"), format!("{phase:?}")].map(|name| name.to_lowercase());
            tracing::info!(kind, phase, "all nodes have finished a phase of the rotation");
            self.api.audit().record(
                "end of a phase of a rotation",
                "cluster",
                None,
                &[("kind", &kind), ("phase", &phase)],
            );
        }
        Ok(())
    }

    /// Ends the links of a CA that has left `cluster.ca`, whoever has changed that file.
    async fn guard_links(self: &Arc<Self>) {
        let Some(transport) = self.nodes.transport() else { return };
        let mut known = self.authorities().await;
        let mut changed = Instant::now();
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            let now = self.authorities().await;
            if known.iter().any(|old| !now.contains(old)) {
                changed = Instant::now();
                self.api.audit().record("removal of a CA", "cluster", None, &[]);
            }
            known = now;
            if changed.elapsed() < CHECK_LINKS_FOR {
                let transport = transport.clone();
                _ = tokio::task::spawn_blocking(move || transport.close_untrusted_links()).await;
            }
        }
    }
}
