//! The state that the handlers share.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use axum::extract::{ConnectInfo, FromRequestParts};
use http::request::Parts;
use parking_lot::RwLock;
use rove_core::directory::{DAY_MS, Digest};
use rove_protocol::ids::AccountId;
use rove_server_node::engine::CallError;
use rove_server_node::engine::Node;
use rove_server_node::limits::table::REQUESTS;
use rove_server_node::limits::{Places, TooOften};
use rove_server_node::metrics::causes::Cause;
use rove_server_services::audit::Audit;
use rove_server_services::backend::check::Checks;
use rove_server_services::backend::hooks::Hooks;
use rove_server_services::cluster::Nodes;
use rove_server_services::config::{HashLimits, Lifetimes, NotificationLimits, SignUps};
use rove_server_services::media::Media;
use rove_server_services::oidc::Issuer;
use rove_server_services::push::Push;

use super::auth::password::Passwords;
use super::auth::rate_limit::RateLimits;
use super::error::ApiError;
use super::files::FileService;
use super::metrics::Metrics;
use super::metrics_access::MetricsAccess;
use super::web::Web;
use crate::edge::Hub;
use crate::edge::Via;
use rove_core::command::{ConversationCommand, ConversationOutcome};
use rove_protocol::ids::ConversationId;
use std::time::Instant;

#[derive(Debug, Clone)]
pub struct ApiConfig {
    pub sign_ups: SignUps,
    /// The digest of the signup link for the first admin.
    pub first_admin_link: Option<Digest>,
    /// The time between the deletion of an account and its erasure.
    pub erase_after_days: u64,
    pub key_reset_needs_proof: bool,
    pub metrics: MetricsAccess,
    /// Whether sign-ups, logins, refreshes, and the posts and requests of accounts are
    /// rate-limited.
    pub rate_limits: bool,
    pub hashes: HashLimits,
    pub lifetimes: Lifetimes,
    pub notifications: NotificationLimits,
}

/// An open server.
#[cfg(test)]
impl Default for ApiConfig {
    fn default() -> Self {
        Self {
            sign_ups: SignUps::Open,
            first_admin_link: None,
            erase_after_days: rove_server_services::config::Accounts::default().erase_after_days,
            key_reset_needs_proof: false,
            metrics: MetricsAccess::Public,
            rate_limits: true,
            hashes: HashLimits::default(),
            lifetimes: Lifetimes::default(),
            notifications: NotificationLimits::default(),
        }
    }
}

/// The state that the handlers share. Cheap to clone.
#[derive(Clone)]
pub struct Api(pub(super) Arc<Inner>);

pub(super) struct Inner {
    pub(super) node: Node,
    config: RwLock<ApiConfig>,
    audit: Arc<Audit>,
    pub(super) issuer: Option<Issuer>,
    pub(super) hub: Arc<Hub>,
    checks: Arc<Checks>,
    pub(super) files: FileService,
    pub(super) passwords: Passwords,
    pub(super) limits: RateLimits,
    pub(super) metrics: Metrics,
    pub(super) nodes: Arc<Nodes>,
    pub(super) push: Option<Arc<Push>>,
    pub(super) requests: Arc<Places>,
    pub(super) web: Web,
    pub(super) app_keys: super::app::KnownKeys,
}

impl Api {
    /// Creates the API of the node that `nodes` belongs to. `hub` must be the sink of that node.
    ///
    /// # Errors
    /// The system provides no random numbers.
    pub fn new(
        nodes: Arc<Nodes>,
        hub: Arc<Hub>,
        media: Media,
        push: Option<Arc<Push>>,
        issuer: Option<Issuer>,
        web: Web,
        config: ApiConfig,
    ) -> Result<Self, ApiError> {
        hub.set_rate_limits(config.rate_limits);
        let refusals = hub.stats().refusals.clone();
        let hooks = Hooks::new(nodes.node(), push.clone());
        Ok(Self(Arc::new(Inner {
            checks: Arc::new(Checks::new(nodes.node().clone(), hooks, refusals.clone())),
            passwords: Passwords::new(config.hashes, refusals.clone())?,
            limits: RateLimits::new(config.rate_limits, refusals.clone()),
            metrics: Metrics::new(nodes.clone(), hub.stats().clone(), media.clone(), push.clone()),
            files: FileService::new(media, refusals),
            requests: Places::new(REQUESTS),
            app_keys: super::app::KnownKeys::default(),
            node: nodes.node().clone(),
            config: RwLock::new(config),
            audit: Audit::new(nodes.node().clone()),
            issuer,
            hub,
            nodes,
            push,
            web,
        })))
    }

    pub fn checks(&self) -> &Arc<Checks> {
        &self.0.checks
    }

    pub fn hooks(&self) -> &Hooks {
        self.0.checks.hooks()
    }

    pub fn audit(&self) -> &Arc<Audit> {
        &self.0.audit
    }

    pub fn media(&self) -> &Media {
        &self.0.files.media
    }

    pub(super) fn metrics_access(&self) -> MetricsAccess {
        self.0.config.read().metrics.clone()
    }

    pub fn configure(&self, config: ApiConfig) {
        self.0.limits.set_enabled(config.rate_limits);
        self.0.hub.set_rate_limits(config.rate_limits);
        self.0.passwords.set_limits(config.hashes);
        *self.0.config.write() = config;
    }

    /// Returns when an account that is deleted now is to be erased.
    pub fn erase_at_ms(&self) -> u64 {
        self.node().now_ms() + self.node().clock().margin_ms() + self.0.config.read().erase_after_days * DAY_MS
    }

    /// Returns whether the time of a planned erasure has come. The erasure then begins within
    /// seconds, and no route may cancel it.
    pub fn is_erasure_due(&self, erase_at_ms: Option<u64>) -> bool {
        erase_at_ms.is_some_and(|at_ms| at_ms <= self.node().clock().earliest_ms())
    }

    pub(super) fn key_reset_needs_proof(&self) -> bool {
        self.0.config.read().key_reset_needs_proof
    }

    pub(super) fn sign_ups(&self) -> SignUps {
        self.0.config.read().sign_ups
    }

    /// Returns whether there is no account, and only a code of the operator can create one.
    pub async fn awaits_first_invitation(&self) -> bool {
        let needs_code = self.sign_ups() == SignUps::Invitation && self.first_admin_link().is_none();
        let meta = self.node().read_directory(|rows| rows.meta()).await;
        needs_code && matches!(meta, Ok(Ok(meta)) if meta.last_account == 0)
    }

    pub(super) fn first_admin_link(&self) -> Option<Digest> {
        self.0.config.read().first_admin_link
    }

    pub(super) fn lifetimes(&self) -> Lifetimes {
        self.0.config.read().lifetimes
    }

    pub(super) fn notification_limits(&self) -> NotificationLimits {
        self.0.config.read().notifications
    }

    pub fn node(&self) -> &Node {
        &self.0.node
    }

    /// Returns the node, for the reads of an account.
    pub(super) fn node_for(&self, account: AccountId) -> Node {
        self.node().for_account(account, self.hub().stats().refusals.clone())
    }

    pub fn nodes(&self) -> &Arc<Nodes> {
        &self.0.nodes
    }

    /// Counts a post over HTTP, and returns its time.
    pub(super) fn post_arrived(&self, account: AccountId, conversation: ConversationId) -> Instant {
        self.hub().stats().posts[Via::Http as usize].inc();
        let cause = Cause { account: Some(account), conversation: Some(conversation), ..Cause::default() };
        self.node().stats().load.count(cause);
        Instant::now()
    }

    /// Runs the command of a post that has arrived at `began`.
    pub(super) async fn run_post(
        &self,
        conversation: ConversationId,
        command: &ConversationCommand,
        began: Instant,
    ) -> Result<ConversationOutcome, CallError> {
        let outcome = self.node().run(command).await?;
        self.hub().stats().post_answered(Via::Http, self.node(), conversation, &outcome, began.elapsed());
        Ok(outcome)
    }

    pub fn hub(&self) -> &Arc<Hub> {
        &self.0.hub
    }
}

impl From<TooOften> for ApiError {
    fn from(TooOften(wait_ms): TooOften) -> Self {
        Self::rate_limited(wait_ms)
    }
}

/// The address of the client, for limits. Each transport sets it with [`ConnectInfo`]. A forwarded
/// request has it as an extension.
#[derive(Clone, Copy)]
pub(super) struct Peer(pub(super) IpAddr);

impl<S: Sync> FromRequestParts<S> for Peer {
    type Rejection = std::convert::Infallible;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, Self::Rejection> {
        if let Some(forwarded) = parts.extensions.get::<Self>() {
            return Ok(*forwarded);
        }
        let peer = parts.extensions.get::<ConnectInfo<SocketAddr>>();
        // Requests without a connection share one address.
        Ok(Self(peer.map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |peer| peer.0.ip())))
    }
}
