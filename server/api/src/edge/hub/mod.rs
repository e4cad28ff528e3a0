//! Fan-out: delivers changes in the log to the sessions of this node (decision "Fan-out").
//!
//! The state writer calls [`EffectSink::publish`] with the effects of the entries that it has
//! applied:
//!
//! 1. Each event is encoded once, into the ring of its conversation, if a client has that
//!    conversation open.
//! 2. The conversation is added to the *dirty set* of each session whose account is a member. A
//!    dirty set lists the conversations that have changed since the session's inbox stream last
//!    read them. The notification streams of the HTTP API have dirty sets too ([`notified`]).
//! 3. Each stream that has something to do is woken once. It copies and reads what it has room for.
//!
//! The hub queues nothing for a client and writes to no stream.
//!
//! Inboxes rely on the order of these steps: see [`rove_core::inbox`].
//!
//! # Members of conversations
//!
//! Members that are not cached are read from the store, on the thread of the state writer: applying
//! the event has just read the rows next to them. This happens only while a client is connected,
//! and once for each conversation until the cache evicts it. The members of a large group are
//! usually cached by then: the first client that opens it has loaded them on the read pool.

mod connected;
mod deliveries;
mod doubts;
mod live;
mod members;
mod notified;
mod people;
mod presence;
mod registry;
mod streamed;
mod subscriber;
mod typing;

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant, SystemTime};

use parking_lot::{Mutex, RwLock};
use rove_core::cluster::placement::ShardMap;
use rove_core::command::Effect;
use rove_core::conversation::PrivacyRow;
use rove_core::fanout::{PullThreshold, audience};
use rove_core::inbox::{Changes, Published, SearchLimits};
use rove_core::presence::{Deliveries, PresenceTable};
use rove_core::streams::Publication;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, PartitionId, Seq, SessionId};
use rove_protocol::message::Policy;
use rove_protocol::registry::{ErrorCode, StreamMode};
use rove_server_node::engine::{DirectorySink, EffectSink};
use rove_server_node::limits::{AccountLimits, Refusals};
use tokio::sync::Notify;

use super::stats::EdgeStats;
use live::WatchedLive;
use members::MemberCache;
use notified::Notified;
use people::People;
use registry::Registry;
use streamed::SharedStreamed;

pub use presence::PresencePeers;

pub(super) use members::{Group, Members};
pub(crate) use notified::Full;
pub(super) use people::PeopleRows;
pub(crate) use streamed::Exchange;
pub(super) use subscriber::{Link, Subscriber};

/// Reads the state for the hub. Returns `None` on failure.
pub(super) trait HubState: Send + Sync {
    fn members(&self, partition: PartitionId, conversation: ConversationId) -> Option<Group>;
    fn people(&self, partition: PartitionId) -> Option<PeopleRows>;
}

#[derive(Debug, Clone)]
pub struct HubConfig {
    /// The number of partitions, without the directory.
    pub partitions: u16,
    /// Interval of heartbeats in the foreground. A presence lease lasts three of them.
    pub heartbeat: Duration,
    /// The size from which clients fetch the events of a conversation instead of receiving them.
    pub pull: PullThreshold,
    /// Counts refusals also before the hub exists.
    pub refusals: Arc<Refusals>,
}

struct Slot {
    live: Arc<WatchedLive>,
    streams: usize,
}

/// Fan-out, presence, the registry of sessions and the limits of accounts. Created before the node,
/// as its sink.
pub struct Hub {
    lives: Mutex<HashMap<ConversationId, Slot>>,
    members: Mutex<MemberCache>,
    people: RwLock<People>,
    registry: RwLock<Registry>,
    notified: RwLock<Notified>,
    published: Arc<Published>,
    presence: Mutex<PresenceTable>,
    deliveries: Mutex<Deliveries>,
    unrecorded: connected::Unrecorded,
    streamed: SharedStreamed,
    typing: typing::TypingQueue,
    peers: OnceLock<Arc<dyn PresencePeers>>,
    /// Notified when there are presence changes for the other nodes.
    presence_news: Notify,
    state: OnceLock<Box<dyn HubState>>,
    /// Maps conversations to partitions. Set before the first conversation is opened.
    shards: OnceLock<ShardMap>,
    pull: RwLock<PullThreshold>,
    policy: RwLock<Policy>,
    heartbeat: Duration,
    sessions: AtomicU64,
    stats: Arc<EdgeStats>,
    limits: AccountLimits,
    started: Instant,
    started_ms: u64,
}

impl Hub {
    pub fn new(config: &HubConfig) -> Arc<Self> {
        let started_ms =
            SystemTime::UNIX_EPOCH.elapsed().map_or(0, |time| u64::try_from(time.as_millis()).unwrap_or(u64::MAX));
        let heartbeat_ms = u64::try_from(config.heartbeat.as_millis()).unwrap_or(u64::MAX);
        Arc::new(Self {
            lives: Mutex::default(),
            members: Mutex::new(MemberCache::new(members::CACHED_MEMBERSHIPS)),
            people: RwLock::default(),
            registry: RwLock::default(),
            notified: RwLock::default(),
            published: Arc::new(Published::new(config.partitions, SearchLimits::of_node(config.partitions))),
            // The start time rises with each start of the node, as an incarnation must.
            presence: Mutex::new(PresenceTable::new(started_ms, heartbeat_ms)),
            deliveries: Mutex::default(),
            unrecorded: connected::Unrecorded::default(),
            streamed: SharedStreamed::new(started_ms),
            typing: typing::TypingQueue::default(),
            peers: OnceLock::new(),
            presence_news: Notify::new(),
            state: OnceLock::new(),
            shards: OnceLock::new(),
            pull: RwLock::new(config.pull),
            policy: RwLock::default(),
            heartbeat: config.heartbeat,
            sessions: AtomicU64::new(0),
            stats: Arc::new(EdgeStats::new(config.refusals.clone())),
            limits: AccountLimits::new(true, config.refusals.clone()),
            started: Instant::now(),
            started_ms,
        })
    }

    pub fn stats(&self) -> &Arc<EdgeStats> {
        &self.stats
    }

    pub fn limits(&self) -> &AccountLimits {
        &self.limits
    }

    /// Sets whether the posts and requests of accounts are rate-limited. They are after the start.
    pub fn set_rate_limits(&self, enabled: bool) {
        self.limits.set_enabled(enabled);
    }

    /// Changes the threshold for conversations that are opened from now on.
    pub fn set_pull(&self, pull: PullThreshold) {
        *self.pull.write() = pull;
    }

    /// Returns what users may do.
    pub fn policy(&self) -> Policy {
        *self.policy.read()
    }

    /// Changes the policy for all further requests. Clients learn it with their next session.
    pub fn set_policy(&self, policy: Policy) {
        *self.policy.write() = policy;
    }

    pub fn online(&self) -> usize {
        self.presence.lock().online()
    }

    /// Returns the time in milliseconds of the Unix epoch. It never goes back.
    pub(super) fn now_ms(&self) -> u64 {
        self.started_ms.saturating_add(u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX))
    }

    pub(super) fn heartbeat(&self) -> Duration {
        self.heartbeat
    }

    /// Sets the partitions of conversations, and the state. Only the first call counts.
    pub(super) fn attach(&self, shards: ShardMap, state: Box<dyn HubState>) {
        let _ = self.shards.set(shards);
        let _ = self.state.set(state);
        for partition in self.published.partitions() {
            self.load_people(partition);
        }
    }

    /// Reads blocks and privacy settings. Effects that are published meanwhile wait for the lock,
    /// so none is lost.
    fn load_people(&self, partition: PartitionId) {
        let mut people = self.people.write();
        if let Some(rows) = self.state.get().and_then(|state| state.people(partition)) {
            people.load(partition, rows);
        }
    }

    /// Returns whether one of the accounts blocks the other.
    pub(super) fn are_apart(&self, one: AccountId, other: AccountId) -> bool {
        self.people.read().are_apart(one, other)
    }

    pub(super) fn privacy(&self, account: AccountId) -> PrivacyRow {
        self.people.read().privacy(account)
    }

    /// Returns whether `account` shows its receipts and its typing to `other`.
    pub(super) fn shows_activity(&self, account: AccountId, other: AccountId) -> bool {
        self.people.read().shows_activity(account, other)
    }

    pub(super) fn next_session(&self) -> SessionId {
        SessionId(self.sessions.fetch_add(1, Ordering::Relaxed) + 1)
    }

    /// Registers an authenticated session and closes the older one of its device. The caller must
    /// then check again whether the device was revoked.
    pub(super) fn register(&self, subscriber: &Arc<Subscriber>) {
        let older = self.registry.write().add(subscriber);
        if let Some(older) = older {
            older.link.close(ErrorCode::Replaced, "a newer session of this device");
            self.goodbye(older.account, older.session);
        }
    }

    pub(super) fn unregister(&self, subscriber: &Subscriber) {
        self.registry.write().remove(subscriber);
        self.presence.lock().unwatch(subscriber.session);
    }

    pub fn published(&self) -> &Arc<Published> {
        &self.published
    }

    pub(super) fn open(self: &Arc<Self>, conversation: ConversationId) -> OpenLive {
        let mut lives = self.lives.lock();
        let slot = lives.entry(conversation).or_insert_with(|| Slot { live: Arc::default(), streams: 0 });
        slot.streams += 1;
        OpenLive { hub: self.clone(), conversation, live: slot.live.clone() }
    }

    /// Returns the members of a conversation, from the cache or the store.
    fn members(&self, partition: PartitionId, conversation: ConversationId) -> Option<Members> {
        if let Some(members) = self.cached_members(conversation) {
            return Some(members);
        }
        let version = self.members.lock().version(conversation);
        self.stats.member_loads.inc();
        let members = self.state.get()?.members(partition, conversation)?;
        Some(self.members.lock().insert_if_current(conversation, members, version))
    }

    /// Lets the cache of members keep `scale` times as many.
    pub(super) fn scale_member_cache(&self, scale: usize) {
        self.members.lock().set_limit(members::CACHED_MEMBERSHIPS.saturating_mul(scale));
    }

    pub(super) fn cached_members(&self, conversation: ConversationId) -> Option<Members> {
        self.members.lock().get(conversation)
    }

    /// Decides whether a conversation that is opened now has its events sent or fetched. May block:
    /// it reads all members of a large conversation that is not cached.
    pub(super) fn mode(&self, partition: PartitionId, conversation: ConversationId, member_count: u32) -> StreamMode {
        let pull = *self.pull.read();
        if member_count <= pull.members {
            return StreamMode::Live;
        }
        let Some(members) = self.members(partition, conversation) else { return StreamMode::Live };
        let mut active = 0;
        audience(&**members, &self.registry.read().accounts, &mut |_| active += 1);
        pull.mode(member_count, active)
    }

    fn live(&self, conversation: ConversationId) -> Option<Arc<WatchedLive>> {
        self.lives.lock().get(&conversation).map(|slot| slot.live.clone())
    }
}

impl Hub {
    /// Adds changes to the dirty sets. Returns the subscribers to wake.
    fn mark(&self, partition: PartitionId, changes: &Changes, registry: &Registry) -> Vec<Arc<Subscriber>> {
        self.published.record(partition, changes, |conversation, followed| {
            let mut members = Vec::new();
            audience(&**self.members(partition, conversation)?, followed, &mut |account| members.push(account));
            Some(members)
        });
        let notified = self.notified.read();
        let now_ms = self.now_ms();
        let mut woken = Vec::new();
        if registry.is_empty() && notified.is_empty() {
            return woken;
        }
        let mut mark = |subscribers: &[Arc<Subscriber>], conversation, change| {
            let is_due_earlier = |one: &&Arc<Subscriber>| one.mark((partition, conversation), change, now_ms);
            woken.extend(subscribers.iter().filter(is_due_earlier).cloned());
        };
        for &(account, conversation, _, change) in &changes.of_accounts {
            mark(registry.of(account), conversation, change);
            mark(notified.of(account), conversation, change);
        }
        for (&conversation, &(_, change)) in &changes.of_members {
            let Some(members) = self.members(partition, conversation) else { continue };
            audience(&**members, &registry.accounts, &mut |account| mark(registry.of(account), conversation, change));
            audience(&**members, &notified.accounts, &mut |account| mark(notified.of(account), conversation, change));
        }
        woken
    }
}

impl EffectSink for Hub {
    fn publish(&self, partition: PartitionId, effects: &[Effect]) {
        let registry = self.registry.read();
        let mut publication = Publication::new(Instant::now());
        for effect in effects {
            match effect {
                Effect::Members { conversation, changes } => {
                    self.members.lock().change(*conversation, changes);
                    for (account, _) in changes {
                        self.presence_depends_on(*account, &registry);
                    }
                }
                Effect::Consent { conversation, peers, consent } => {
                    self.people.write().set_consent(partition, *peers, *consent);
                    self.members.lock().set_mutual(*conversation, consent.is_mutual());
                    for account in peers {
                        self.presence_depends_on(*account, &registry);
                    }
                }
                Effect::Privacy { account, privacy } => {
                    self.people.write().set_privacy(partition, *account, *privacy);
                    self.presence_depends_on(*account, &registry);
                }
                _ => {}
            }
            publication.add(effect, |conversation| self.live(conversation));
        }
        self.end_posted_streamed(effects);
        // The order matters: see the module's documentation.
        let changes = Changes::of(effects);
        let woken = self.mark(partition, &changes, &registry);
        drop(registry);
        self.published.raise(partition, changes.newest);
        publication.changed().values().for_each(|live| live.wake());
        for subscriber in woken {
            subscriber.inbox_wake.notify_one();
        }
    }

    fn reset(&self, partition: PartitionId, last_hi: u64) {
        // The new state may have other members than the cache.
        self.members.lock().clear();
        self.load_people(partition);
        let lives: Vec<Arc<WatchedLive>> = {
            let mut lives = self.lives.lock();
            let jumped =
                |id: &ConversationId| self.shards.get().is_some_and(|shards| shards.of_conversation(*id) == partition);
            lives.extract_if(|id, _| jumped(id)).map(|(_, slot)| slot.live).collect()
        };
        // Conversations that are opened from here on use the new state.
        for live in lives {
            live.end();
            live.wake();
        }
        // The order matters: see the module's documentation.
        self.published.reset(partition);
        let registry = self.registry.read();
        let notified = self.notified.read();
        for subscriber in registry.all().chain(notified.all()) {
            subscriber.mark_partition(partition);
        }
        self.published.raise(partition, MessageId::last(last_hi));
        for stream in notified.all() {
            stream.inbox_wake.notify_one();
        }
        for subscriber in registry.all() {
            subscriber.inbox_wake.notify_one();
            subscriber.watch_again.about_all();
        }
    }
}

impl DirectorySink for Hub {
    fn device_revoked(&self, device: DeviceId) {
        let session = self.registry.read().of_device(device).cloned();
        if let Some(session) = session {
            session.link.close(ErrorCode::Revoked, "the device was revoked, or its account suspended");
            self.goodbye(session.account, session.session);
        }
        for stream in self.notified.read().of_device(device) {
            stream.link.close(ErrorCode::Revoked, "the device was revoked, or its account suspended");
        }
    }

    /// The session may be the rest of an app that has logged out. A device that is still logged in
    /// connects again, and so gets its pushes back.
    fn push_displaced(&self, device: DeviceId) {
        let session = self.registry.read().of_device(device).cloned();
        if let Some(session) = session {
            session.link.close(ErrorCode::GoingAway, "another account has registered this push address");
            // Its lease would make the account look attentive, which delays pushes.
            self.goodbye(session.account, session.session);
        }
    }

    fn many_devices(&self, account: AccountId) {
        self.note_connected(account);
    }

    fn profile_changed(&self, account: AccountId) {
        self.announce_profile(account);
    }

    fn devices(&self) -> Vec<DeviceId> {
        let registry = self.registry.read();
        let notified = self.notified.read();
        registry.all().chain(notified.all()).map(|subscriber| subscriber.device).collect()
    }
}

/// A conversation that is open on a stream. Drop closes it.
pub(super) struct OpenLive {
    hub: Arc<Hub>,
    conversation: ConversationId,
    live: Arc<WatchedLive>,
}

impl OpenLive {
    pub(crate) fn mark_and_wake(&self, account: AccountId, delivered: Seq, read: Seq) {
        if self.live.mark(account, delivered, read) {
            self.live.wake();
            if self.live.is_mutual() {
                self.hub.remember_delivery(self.conversation, account, delivered);
            }
        }
    }
}

impl std::ops::Deref for OpenLive {
    type Target = WatchedLive;
    fn deref(&self) -> &WatchedLive {
        &self.live
    }
}

impl Drop for OpenLive {
    fn drop(&mut self) {
        let mut lives = self.hub.lives.lock();
        // After a reset of the partition, the map may contain a newer one.
        if let Some(slot) = lives.get_mut(&self.conversation).filter(|slot| Arc::ptr_eq(&slot.live, &self.live)) {
            slot.streams -= 1;
            if slot.streams == 0 {
                lives.remove(&self.conversation);
            }
        }
    }
}

#[cfg(test)]
mod tests;
