//! Calls the hooks of backends. The directory has their addresses, encrypted with the push key.

use std::sync::Arc;
use std::time::Duration;

use rove_core::directory::backends::{HookKind, HookRow};
use rove_protocol::ids::{AccountId, NodeId};
use rove_push::{CallError, Caller, Reply, Seal, Target, Traffic};
use rove_server_node::engine::Node;
use tokio::sync::watch;

use crate::push::Push;

const NOT_ENABLED: &str = "webhooks are not enabled; see [push.webhook] in docs/backend/moderation.md";
const OTHER_KEY: &str = "the hook was set with another push key; give every node the same push.key_file, \
                         or set the hook again with --new-secret";

/// The hooks that this node knows. Cheap to clone.
#[derive(Clone)]
pub struct Hooks {
    node: NodeId,
    rows: watch::Receiver<Vec<HookRow>>,
    /// `None` also in a rehearsal.
    push: Option<Arc<Push>>,
}

impl Hooks {
    pub fn new(node: &Node, push: Option<Arc<Push>>) -> Self {
        Self { node: node.id(), rows: node.hooks(), push }
    }

    pub fn get(&self, backend: AccountId, kind: HookKind) -> Option<HookRow> {
        self.rows.borrow().iter().find(|row| (row.backend, row.kind) == (backend, kind)).cloned()
    }

    pub(super) fn any(&self, is_wanted: impl Fn(&HookRow) -> bool) -> bool {
        self.rows.borrow().iter().any(is_wanted)
    }

    /// Posts signed JSON to a hook, and returns the response with any status.
    pub async fn call(&self, hook: &HookRow, body: String, within: Duration) -> Result<Reply, CallError> {
        let traffic = match hook.kind {
            HookKind::Check => Traffic::Urgent,
            HookKind::Events => Traffic::Bulk,
        };
        let (caller, _) = self.means()?;
        let target = self.open(hook)?;
        caller.call(&target, body, traffic, within).await
    }

    /// Returns the URL and the secret of a hook.
    pub fn open(&self, hook: &HookRow) -> Result<Target, CallError> {
        let (_, seal) = self.means()?;
        seal.open(&owner(hook.backend), hook.target_and_types().0).map_err(|_| self.impossible(OTHER_KEY))
    }

    /// Returns a target for [`HookRow::filtered`], if this node may call it.
    pub async fn seal(&self, backend: AccountId, target: &Target) -> Result<Vec<u8>, CallError> {
        let (caller, seal) = self.means()?;
        if let Some(endpoint) = target.endpoint() {
            caller.accepts(endpoint).await?;
        }
        seal.seal(&owner(backend), target).map_err(|error| CallError::Impossible(error.to_string()))
    }

    /// Names this node in an error, because an operator may read it at another one.
    fn impossible(&self, why: &str) -> CallError {
        CallError::Impossible(format!("node {}: {why}", self.node.0))
    }

    fn means(&self) -> Result<(&Caller, &Seal), CallError> {
        self.push.as_deref().and_then(Push::caller).ok_or_else(|| self.impossible(NOT_ENABLED))
    }
}

/// Returns the bytes to which a sealed address is bound. They differ from those of every device.
fn owner(backend: AccountId) -> Vec<u8> {
    [&b"hook"[..], &backend.0.to_be_bytes()].concat()
}
