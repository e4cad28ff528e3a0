//! Presence, typing and signals, for sessions on this node and on the other nodes.
//!
//! The node of a session decides which accounts the session may watch (`edge/entitlement.rs`). The
//! node of a typing client decides which members are notified. The other nodes trust these
//! decisions.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rove_core::fanout::audience;
use rove_core::presence::{PresenceMessage, PresenceTable, TypingNotice, Watchers};
use rove_core::push::look::People;
use rove_protocol::ids::{AccountId, NodeId, SessionId};
use rove_protocol::message::{Message as _, PresenceItem, Signal, Typing};
use rove_protocol::registry::Audience;

use super::{Hub, Members, Registry, Subscriber};

pub trait PresencePeers: Send + Sync {
    fn nodes(&self) -> Vec<NodeId>;
    /// Sends a message of at most 64 KiB to one node. Never blocks; the message may be lost.
    fn send_presence(&self, to: NodeId, message: Bytes);
}

impl People for Hub {
    fn is_attentive(&self, account: AccountId) -> bool {
        self.presence.lock().is_attentive(account)
    }
    fn has_blocked(&self, account: AccountId, other: AccountId) -> bool {
        self.people.read().has_blocked(account, other)
    }
    fn blocked_by(&self, account: AccountId) -> Vec<AccountId> {
        self.people.read().blocked_by(account)
    }
}

impl Hub {
    /// Sets the other nodes. Only the first call counts, and it must precede the first session.
    pub fn join_peers(&self, peers: Arc<dyn PresencePeers>) {
        if self.peers.set(peers).is_ok() {
            let heartbeat_ms = u64::try_from(self.heartbeat.as_millis()).unwrap_or(u64::MAX);
            *self.presence.lock() = PresenceTable::new(self.started_ms, heartbeat_ms).among_peers();
        }
    }

    /// Handles a presence message from another node.
    pub fn handle_peer_message(&self, from: NodeId, message: &[u8]) {
        let message = match PresenceMessage::decode(message) {
            Ok(message) => message,
            Err(error) => {
                tracing::debug!(peer = %from, %error, "an invalid presence message was dropped");
                return;
            }
        };
        if let PresenceMessage::Typing(typing) = message {
            self.typing_here(&typing);
            return;
        }
        if let PresenceMessage::Signal { sender, members, frame } = message {
            self.datagram_to(&members.into_iter().collect(), sender, &frame);
            return;
        }
        if let PresenceMessage::Delivered(all) = &message {
            self.delivered_elsewhere(all);
            return;
        }
        if let PresenceMessage::Streamed(notes) = &message {
            self.hear_streamed(from, notes);
            return;
        }
        let (watchers, answer) = self.presence.lock().hear(from, message, self.now_ms());
        self.wake(&watchers);
        if let (Some(peers), Some(answer)) = (self.peers.get(), answer) {
            peers.send_presence(from, answer.encode().into());
        }
    }

    /// Waits for presence changes for the other nodes. Never returns if there are none.
    pub(crate) async fn presence_news(&self) {
        if self.peers.get().is_none() {
            std::future::pending::<()>().await;
        }
        self.presence_news.notified().await;
    }

    /// Sends presence changes to the other nodes. The digest also shows that this node is alive.
    pub(crate) fn send_to_peers(&self, with_digest: bool) {
        let Some(peers) = self.peers.get() else { return };
        let (mut message, digest) = {
            let mut presence = self.presence.lock();
            (presence.news(), presence.digest())
        };
        message.extend(self.deliveries.lock().news());
        message.extend(with_digest.then_some(digest));
        let message: Vec<Bytes> = message.iter().map(|message| message.encode().into()).collect();
        for node in peers.nodes() {
            for message in &message {
                peers.send_presence(node, message.clone());
            }
        }
    }

    /// Sends typing to the other members to whom the account shows it.
    pub(crate) fn typing(&self, members: &Members, typing: &Typing) {
        if !members.mutual {
            return;
        }
        let author = typing.account;
        let sees = |account: &AccountId| *account != author && self.shows_activity(author, *account);
        let others: Vec<AccountId> = members.keys().copied().filter(sees).collect();
        self.typing_to(&others, typing);
        let Some(peers) = self.peers.get() else { return };
        let elsewhere = self.presence.lock().nodes_of(&others);
        let Typing { conversation, account, typing } = *typing;
        for (node, members) in elsewhere {
            let message = PresenceMessage::Typing(TypingNotice { conversation, account, typing, members });
            peers.send_presence(node, message.encode().into());
        }
    }

    /// Sends a signal to the other members, unless one of the two blocks the other.
    pub fn signal(&self, signal: &Signal, mut members: Vec<AccountId>) {
        let sender = signal.account;
        let frame = Bytes::from(signal.to_frame());
        members.retain(|account| *account != sender && !self.are_apart(sender, *account));
        self.datagram_to(&members.iter().copied().collect(), sender, &frame);
        if members.is_empty() {
            return;
        }
        let Some(peers) = self.peers.get() else { return };
        // To all nodes: presence does not know the sessions of apps in the background.
        let message = Bytes::from(PresenceMessage::Signal { sender, members, frame }.encode());
        for node in peers.nodes() {
            peers.send_presence(node, message.clone());
        }
    }

    /// Handles typing from another node.
    fn typing_here(&self, message: &TypingNotice) {
        let TypingNotice { conversation, account, typing, ref members } = *message;
        self.typing_to(members, &Typing { conversation, account, typing });
    }

    /// Queues typing for the sessions of these members, without those of its author.
    fn typing_to(&self, members: &[AccountId], typing: &Typing) {
        let registry = self.registry.read();
        let others = members.iter().filter(|account| **account != typing.account);
        self.queue_typing(typing, others.flat_map(|account| registry.of(*account)));
    }

    /// Sends a datagram to the sessions of these members, without those of one account.
    fn datagram_to(&self, members: &BTreeSet<AccountId>, except: AccountId, datagram: &Bytes) {
        let registry = self.registry.read();
        audience(members, &registry.accounts, &mut |account| {
            if account != except {
                for subscriber in registry.of(account) {
                    subscriber.link.datagram(datagram.clone());
                }
            }
        });
    }

    pub(crate) fn beat(&self, account: AccountId, session: SessionId) {
        let watchers = self.presence.lock().beat(account, session, self.now_ms());
        self.notify(&watchers);
    }

    pub fn background(&self, account: AccountId, session: SessionId) {
        self.presence.lock().background(account, session);
        self.notify(&Watchers::new());
    }

    /// Returns whether the account is online at any node, and when it was last.
    pub(crate) fn presence_of(&self, account: AccountId) -> PresenceItem {
        self.presence.lock().item(account)
    }

    pub(crate) fn goodbye(&self, account: AccountId, session: SessionId) {
        let watchers = self.presence.lock().goodbye(account, session, self.now_ms());
        self.notify(&watchers);
    }

    /// Ends the leases that have expired. Returns how long to wait before the next call.
    pub(crate) fn expire_leases(&self) -> Duration {
        let now = self.now_ms();
        let (watchers, next) = {
            let mut presence = self.presence.lock();
            (presence.expire(now), presence.next_expiry())
        };
        self.notify(&watchers);
        // Users notice no delay below 100 ms. New leases may start soon, so wait at most 1 s.
        Duration::from_millis(next.map_or(1_000, |at| at.saturating_sub(now)).clamp(100, 1_000))
    }

    /// Replaces the accounts that a session watches. Those in `hidden` do not show their presence
    /// to it.
    pub fn watch(&self, subscriber: &Subscriber, accounts: &BTreeSet<AccountId>, hidden: BTreeSet<AccountId>) {
        let mut presence = self.presence.lock();
        announce_hiding(&presence, subscriber, accounts, &hidden);
        presence.watch(subscriber.session, accounts, hidden);
        subscriber.presence_wake.notify_one();
    }

    /// Like [`Hub::watch`], for the accounts that the session watches already.
    pub(crate) fn hide(&self, subscriber: &Subscriber, accounts: &BTreeSet<AccountId>, hidden: BTreeSet<AccountId>) {
        let mut presence = self.presence.lock();
        announce_hiding(&presence, subscriber, accounts, &hidden);
        presence.hide(subscriber.session, accounts, hidden);
        subscriber.presence_wake.notify_one();
    }

    /// Returns those of the watched `accounts` that hide from the session.
    pub(crate) fn hidden(&self, subscriber: &Subscriber, mut accounts: BTreeSet<AccountId>) -> BTreeSet<AccountId> {
        let presence = self.presence.lock();
        accounts.retain(|account| presence.hides(*account, subscriber.session) != Some(false));
        accounts
    }

    /// Reports a new profile to the account's own sessions, and to those that see its presence.
    pub(super) fn announce_profile(&self, account: AccountId) {
        let registry = self.registry.read();
        registry.of(account).iter().for_each(|session| session.profiles.add(account));
        let presence = self.presence.lock();
        let shown = presence.watchers_of(account).filter(|session| presence.hides(account, *session) == Some(false));
        let shown: Vec<_> = shown.filter_map(|session| registry.session(session)).collect();
        drop(presence);
        // Sessions check only a moment after a block whom they may watch.
        let is_hidden = |other| self.are_apart(account, other) || self.privacy(account).presence == Audience::Nobody;
        shown.iter().filter(|session| !is_hidden(session.account)).for_each(|session| session.profiles.add(account));
    }

    /// Lets the sessions check again whom they may watch, because something about `account` has
    /// changed: its own sessions, and those that watch it.
    pub(super) fn presence_depends_on(&self, account: AccountId, registry: &Registry) {
        registry.of(account).iter().for_each(|session| session.watch_again.about_all());
        for session in self.presence.lock().watchers_of(account) {
            if let Some(subscriber) = registry.session(session) {
                subscriber.watch_again.about(account);
            }
        }
    }

    /// Returns the watched accounts that changed after `version`, and the newest version.
    pub(crate) fn presence_since(&self, session: SessionId, version: u64) -> (Vec<PresenceItem>, u64) {
        self.presence.lock().changed_since(session, version)
    }

    fn notify(&self, watchers: &Watchers) {
        self.wake(watchers);
        if self.peers.get().is_some() && self.presence.lock().has_news() {
            self.presence_news.notify_one();
        }
    }

    fn wake(&self, watchers: &Watchers) {
        if watchers.is_empty() {
            return;
        }
        let registry = self.registry.read();
        for session in watchers {
            if let Some(subscriber) = registry.session(*session) {
                subscriber.presence_wake.notify_one();
            }
        }
    }
}

/// Reports the accounts that begin or cease to hide from a session, because their status does too.
fn announce_hiding(
    before: &PresenceTable,
    subscriber: &Subscriber,
    accounts: &BTreeSet<AccountId>,
    hidden: &BTreeSet<AccountId>,
) {
    for account in accounts {
        if before.hides(*account, subscriber.session).is_some_and(|hid| hid != hidden.contains(account)) {
            subscriber.profiles.add(*account);
        }
    }
}
