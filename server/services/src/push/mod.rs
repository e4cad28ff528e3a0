//! Sends the push notifications that [`rove_core::push`] decides about.
//!
//! 1. The state writer records each conversation with new messages in [`News`], if this node leads
//!    its partition.
//! 2. One task takes these records and schedules looks at the conversations (`leader.rs`).
//! 3. A look reads which members must be notified, and creates a job for each of their devices
//!    (`look.rs`).
//! 4. [`rove_push`] sends the jobs.
//!
//! The messages for the webhooks of bots take the same steps, with another look (`bots.rs`).
//!
//! The directory contains the devices and their push addresses, which are encrypted with the
//! operator's push key.

mod badge;
mod bots;
mod content;
mod late_calls;
mod leader;
mod look;
mod news;
mod reader;
mod registration;
mod stats;
mod test;

use std::sync::Arc;

use rove_core::inbox::Published;
use rove_core::push::look::People;
use rove_push::{Caller, Config, ConfigError, Gateways, Limits, PushKey, Seal, Sender, Service};
use rove_server_node::engine::Node;
use tokio_util::sync::CancellationToken;

use leader::{Audience, Leader};

pub use news::News;
pub use reader::{Notified, Reader, UnreadMessage};
pub use registration::{RegisterError, Registration};
pub use stats::{ARRIVAL_MS, Arrivals, PushStats};
pub use test::Tested;

/// Loads the keys of the configured services, and logs the settings with which some pushes fail.
pub fn gateways(config: &Config) -> Result<Gateways, ConfigError> {
    let gateways = config.check()?;
    for warning in config.warnings() {
        tracing::warn!("{warning}");
    }
    Ok(gateways)
}

pub struct Push {
    node: Node,
    people: Arc<dyn People + Send + Sync>,
    published: Arc<Published>,
    news: Arc<News>,
    sender: Sender,
    key: Arc<PushKey>,
    seal: Seal,
    caller: Option<Arc<Caller>>,
    /// Whether the operator allows previews.
    preview: bool,
    /// Whether the operator lets displaced devices keep their pushes.
    shares_tokens: bool,
    /// The bundle id of the operator's app for Apple's devices.
    topic: String,
    stats: PushStats,
}

impl Push {
    /// Starts the gateways. The returned future sends the notifications of the partitions that this
    /// node leads, until `shutdown` is cancelled.
    pub fn start(
        gateways: &Gateways,
        config: &Config,
        node: Node,
        people: Arc<dyn People + Send + Sync>,
        published: Arc<Published>,
        news: Arc<News>,
        shutdown: &CancellationToken,
    ) -> (Arc<Self>, impl Future<Output = ()> + use<>) {
        news.begin(node.state());
        let sender = Sender::start(gateways, &Limits::default(), &CancellationToken::new());
        let key = gateways.key().clone();
        let seal = gateways.key().seal();
        let topic = config.apns.as_ref().map_or_else(String::new, |apns| apns.topic.clone());
        let push = Arc::new(Self {
            node,
            people,
            published,
            news,
            sender,
            key,
            seal,
            caller: gateways.caller().cloned(),
            preview: config.preview,
            shares_tokens: config.share_tokens,
            topic,
            stats: PushStats::default(),
        });
        let bots = push.services().contains(&Service::Webhook).then_some(Audience::Bots);
        let lead = |audience| Leader::new(push.clone(), audience).run(shutdown.clone());
        let leading = futures::future::join_all([Audience::People].into_iter().chain(bots).map(lead));
        let stopping = push.clone();
        (push, async move {
            tokio::select! {
                _ = leading => {}
                () = late_calls::repeat(&stopping), if bots.is_some() => {}
            }
            stopping.sender.stop().await;
        })
    }

    pub fn services(&self) -> Vec<Service> {
        self.sender.counters().map(|(service, _)| service).collect()
    }

    /// Returns the key with which browsers and UnifiedPush apps subscribe.
    pub fn public_key(&self) -> String {
        self.key.public_key()
    }

    /// Returns the client for the hooks of backends, and the seal of their addresses. `None`
    /// unless webhooks are enabled.
    pub(crate) fn caller(&self) -> Option<(&Caller, &Seal)> {
        Some((self.caller.as_deref()?, &self.seal))
    }

    pub fn stats(&self) -> &PushStats {
        &self.stats
    }

    pub fn counters(&self) -> impl Iterator<Item = (Service, &rove_push::Counters)> {
        self.sender.counters()
    }
}

impl std::fmt::Debug for Push {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Push").field(&self.sender).finish()
    }
}
