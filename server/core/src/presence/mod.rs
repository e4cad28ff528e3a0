//! Tracks which accounts are online, and which sessions must be notified of changes.
//!
//! **Leases.** A session holds a lease, which each heartbeat renews. An account is online while any
//! of its sessions has a lease. A lease lasts [`LEASE_HEARTBEATS`] heartbeat intervals, so a few
//! lost heartbeats change nothing. A goodbye ends it at once.
//!
//! **Versions.** Each change gets the next version of one counter for the whole table. For an
//! account without a row, the table reports the counter itself. That is at least as high as any
//! version reported for the account before, so rows of offline accounts need not be kept.
//!
//! **Watch sets.** The set of accounts that a session watches has its own version, which increases
//! with each change of a watched account. [`PresenceTable::changed_since`] returns the changes
//! after a version. [`Updates`] numbers the datagrams that carry them, and detects from heartbeats
//! which ones were lost.
//!
//! **Cluster.** An account is online while it has a session on any node. Nodes send each other
//! their changes at once, and every second a digest of all their accounts ([`PresenceMessage`]). A
//! peer with a different digest requests the accounts that it missed. The reports of a silent node
//! stay valid for the length of a session's lease. If the node has died, its clients notice it by
//! their heartbeats and reconnect to other nodes in that time, so they never appear offline.
//!
//! In a cluster, a goodbye ends a lease only after [`SETTLE_MS`]. When a client moves to another
//! node, it must not appear offline before all nodes know of its new session.
//!
//! **Background.** An app in the background keeps its lease, because people often switch to another
//! app for a moment only. But it shows no messages, so an account with all its apps in the
//! background is *away*. Nodes report that to each other at once ([`PresenceMessage::Attention`]),
//! so that push notifications need not wait for the lease.

mod deliveries;
mod message;
mod peers;
mod updates;

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::{AccountId, NodeId, SessionId};
use rove_protocol::message::PresenceItem;
use rove_protocol::registry::PresenceStatus;

pub use self::deliveries::Deliveries;
pub use self::message::{
    Digest, NEWS_ACCOUNTS, NEWS_DELIVERIES, PAGE_ACCOUNTS, PresenceMessage, PresenceMessageError, Stamp, TypingNotice,
};
pub use self::peers::PEER_ACCOUNTS;
use self::peers::{Change, Own, Peers};
pub use self::updates::Updates;

/// The length of a lease in heartbeat intervals, for sessions and for the reports of nodes. 3: two
/// heartbeats in a row may be lost or late.
pub const LEASE_HEARTBEATS: u64 = 3;
/// In a cluster, how long an account stays online after the goodbye of its last session. 1 s: ten
/// times longer than nodes need to learn of each other's sessions.
pub const SETTLE_MS: u64 = 1_000;
/// Limit of accounts whose last time online is remembered, some 50 bytes each. For older ones, no
/// time is shown.
pub const LAST_SEEN_KEPT: usize = 100_000;

/// The sessions that must be notified of a change.
pub type Watchers = Vec<SessionId>;

#[derive(Debug, Clone, Copy)]
struct Lease {
    expiry: u64,
    /// When the last heartbeat arrived.
    last_heard_ms: u64,
    background: bool,
}

#[derive(Debug, Default)]
struct Account {
    sessions: BTreeMap<SessionId, Lease>,
    /// The version of the last change. An account without sessions on this node and without
    /// watchers has no row.
    version: u64,
    watchers: BTreeSet<SessionId>,
}

#[derive(Debug, Default)]
struct WatchSet {
    version: u64,
    /// Each watched account, with the version of this set at which it last changed.
    accounts: BTreeMap<AccountId, u64>,
    /// Those of them that do not show their presence to this session. They appear offline.
    hidden: BTreeSet<AccountId>,
}

/// The presence of accounts, as this node reports it to its sessions. See the [module](self).
#[derive(Debug)]
pub struct PresenceTable {
    incarnation: u64,
    lease_ms: u64,
    settle_ms: u64,
    version: u64,
    accounts: BTreeMap<AccountId, Account>,
    expiries: BTreeSet<(u64, AccountId, SessionId)>,
    watches: BTreeMap<SessionId, WatchSet>,
    last_seen: BTreeMap<AccountId, u64>,
    last_seen_order: BTreeSet<(u64, AccountId)>,
    own: Own,
    peers: Peers,
}

impl PresenceTable {
    /// Creates the table of a single node. `incarnation` must increase with each start of the node.
    /// `heartbeat_ms` is the heartbeat interval.
    pub fn new(incarnation: u64, heartbeat_ms: u64) -> Self {
        let lease_ms = heartbeat_ms.saturating_mul(LEASE_HEARTBEATS);
        Self {
            incarnation,
            lease_ms,
            settle_ms: 0,
            version: 0,
            accounts: BTreeMap::new(),
            expiries: BTreeSet::new(),
            watches: BTreeMap::new(),
            last_seen: BTreeMap::new(),
            last_seen_order: BTreeSet::new(),
            own: Own::new(incarnation),
            peers: Peers::new(lease_ms),
        }
    }

    /// Prepares the table for a node of a cluster.
    #[must_use]
    pub fn among_peers(mut self) -> Self {
        self.settle_ms = SETTLE_MS;
        self
    }

    /// Begins or renews the lease of a session. Returns the sessions to notify if the account was
    /// offline.
    pub fn beat(&mut self, account: AccountId, session: SessionId, now: u64) -> Watchers {
        let lease = Lease { expiry: now.saturating_add(self.lease_ms), last_heard_ms: now, background: false };
        let was_online = self.is_online(account);
        self.renew(account, session, lease);
        self.own.came(account);
        self.own.attends(account, true);
        if was_online { Watchers::new() } else { self.changed(account, 0) }
    }

    /// Records that the app of a session went to the background. Its lease continues.
    pub fn background(&mut self, account: AccountId, session: SessionId) {
        let Some(row) = self.accounts.get_mut(&account) else { return };
        if let Some(lease) = row.sessions.get_mut(&session) {
            lease.background = true;
        }
        if row.sessions.values().all(|lease| lease.background) {
            self.own.attends(account, false);
        }
    }

    /// Returns whether the account has a session in the foreground, on any node.
    pub fn is_attentive(&self, account: AccountId) -> bool {
        let here = self.accounts.get(&account).is_some_and(|row| row.sessions.values().any(|lease| !lease.background));
        here || self.peers.is_attentive(account)
    }

    /// Ends the lease of a session that has said goodbye or was closed by the server. Returns the
    /// sessions to notify.
    ///
    /// The last session of an account ends at once on a single node, and after [`SETTLE_MS`] in a
    /// cluster.
    pub fn goodbye(&mut self, account: AccountId, session: SessionId, now: u64) -> Watchers {
        let Some(row) = self.accounts.get_mut(&account) else { return Watchers::new() };
        let Some(lease) = row.sessions.get(&session).copied() else { return Watchers::new() };
        if row.sessions.len() == 1 && self.settle_ms > 0 {
            let expiry = lease.expiry.min(now.saturating_add(self.settle_ms));
            // The app is closed, so push notifications need not wait.
            self.renew(account, session, Lease { expiry, last_heard_ms: now, background: true });
            self.own.attends(account, false);
            return Watchers::new();
        }
        self.expiries.remove(&(lease.expiry, account, session));
        self.end(account, session, now)
    }

    /// Ends the leases of sessions and nodes that have expired at `now`. Returns the sessions to
    /// notify.
    pub fn expire(&mut self, now: u64) -> Watchers {
        let mut notify = Watchers::new();
        while let Some((expiry, account, session)) = self.expiries.first().copied() {
            if expiry > now {
                break;
            }
            self.expiries.pop_first();
            let lease = self.accounts.get(&account).and_then(|row| row.sessions.get(&session));
            let last_heard_ms = lease.map_or(expiry, |lease| lease.last_heard_ms);
            notify.extend(self.end(account, session, last_heard_ms));
        }
        let gone = self.peers.expire(now);
        notify.extend(self.merge(gone));
        notify
    }

    pub fn next_expiry(&self) -> Option<u64> {
        let session = self.expiries.first().map(|(expiry, ..)| *expiry);
        session.into_iter().chain(self.peers.next_expiry()).min()
    }

    /// Returns whether the account has a session on any node.
    pub fn is_online(&self, account: AccountId) -> bool {
        self.is_here(account) || self.peers.claimants(account) > 0
    }

    /// Returns the number of accounts with a session on this node.
    pub fn online(&self) -> usize {
        self.own.count()
    }

    /// Handles a message of another node. Returns the sessions to notify, and the response to that
    /// node.
    pub fn hear(&mut self, from: NodeId, message: PresenceMessage, now: u64) -> (Watchers, Option<PresenceMessage>) {
        let (changes, answer) = self.peers.hear(from, message, &self.own, now);
        (self.merge(changes), answer)
    }

    pub fn has_news(&self) -> bool {
        self.own.has_news()
    }

    /// Returns the changes on this node since the last call. Every other node must receive them.
    pub fn news(&mut self) -> Vec<PresenceMessage> {
        self.own.news()
    }

    /// Returns the digest of this node's online accounts. Every other node must receive it
    /// regularly, after the changes: it keeps this node's reports valid and shows whether a change
    /// was lost.
    pub fn digest(&self) -> PresenceMessage {
        self.own.digest()
    }

    /// Returns the other nodes on which the accounts are online, with those accounts.
    pub fn nodes_of(&self, accounts: &[AccountId]) -> BTreeMap<NodeId, Vec<AccountId>> {
        self.peers.nodes_of(accounts)
    }

    pub fn item(&self, account: AccountId) -> PresenceItem {
        let row = self.accounts.get(&account);
        let online = self.is_online(account);
        PresenceItem {
            account,
            status: if online { PresenceStatus::Online } else { PresenceStatus::Offline },
            incarnation: self.incarnation,
            version: row.filter(|row| row.version > 0).map_or(self.version, |row| row.version),
            last_seen_ms: if online { 0 } else { self.last_seen.get(&account).copied().unwrap_or(0) },
        }
    }

    /// Returns what a session is told of an account that does not show its presence. Nothing in it
    /// depends on what the account does.
    fn hidden_item(&self, account: AccountId) -> PresenceItem {
        PresenceItem {
            account,
            status: PresenceStatus::Offline,
            incarnation: self.incarnation,
            version: self.version,
            last_seen_ms: 0,
        }
    }

    /// Replaces the watch set of a session. All its accounts count as changed, so
    /// [`PresenceTable::changed_since`] with the previous version returns them. Accounts in
    /// `hidden` appear offline, whatever they do.
    pub fn watch(&mut self, session: SessionId, accounts: &BTreeSet<AccountId>, hidden: BTreeSet<AccountId>) {
        let before = self.watches.get(&session);
        let version = before.map_or(0, |set| set.version) + 1;
        // What a session was told of an account while it was hidden, or before that, must be older
        // than what it is told now.
        let changed = before.map_or_else(BTreeSet::new, |set| &set.hidden ^ &hidden);
        self.forget_watches(session);
        self.version += u64::from(!changed.is_empty());
        for account in accounts {
            let row = self.accounts.entry(*account).or_default();
            row.watchers.insert(session);
            if changed.contains(account) {
                row.version = self.version;
            }
        }
        let accounts = accounts.iter().map(|account| (*account, version)).collect();
        self.watches.insert(session, WatchSet { version, accounts, hidden });
    }

    /// Changes which of its watched accounts hide from a session. Without a change, nothing is to
    /// be sent: even a repeated item would tell a stranger that an account has just done something.
    pub fn hide(&mut self, session: SessionId, accounts: &BTreeSet<AccountId>, hidden: BTreeSet<AccountId>) {
        if self.watches.get(&session).is_some_and(|set| set.hidden != hidden) {
            self.watch(session, accounts, hidden);
        }
    }

    /// Returns the sessions that watch an account, also those that it hides from.
    pub fn watchers_of(&self, account: AccountId) -> impl Iterator<Item = SessionId> + '_ {
        self.accounts.get(&account).into_iter().flat_map(|row| row.watchers.iter().copied())
    }

    /// Returns whether an account hides from a session. `None` if the session does not watch it.
    pub fn hides(&self, account: AccountId, session: SessionId) -> Option<bool> {
        let set = self.watches.get(&session).filter(|set| set.accounts.contains_key(&account))?;
        Some(set.hidden.contains(&account))
    }

    pub fn unwatch(&mut self, session: SessionId) {
        self.forget_watches(session);
    }

    /// Returns the accounts of a session's watch set that changed after `version`, and the set's
    /// current version.
    pub fn changed_since(&self, session: SessionId, version: u64) -> (Vec<PresenceItem>, u64) {
        let Some(set) = self.watches.get(&session) else { return (Vec::new(), 0) };
        let changed = set.accounts.iter().filter(|(_, at)| **at > version);
        let item = |account: AccountId| {
            if set.hidden.contains(&account) { self.hidden_item(account) } else { self.item(account) }
        };
        (changed.map(|(account, _)| item(*account)).collect(), set.version)
    }

    fn is_here(&self, account: AccountId) -> bool {
        self.accounts.get(&account).is_some_and(|row| !row.sessions.is_empty())
    }

    fn renew(&mut self, account: AccountId, session: SessionId, lease: Lease) {
        let old = self.accounts.entry(account).or_default().sessions.insert(session, lease);
        if let Some(old) = old {
            self.expiries.remove(&(old.expiry, account, session));
        }
        self.expiries.insert((lease.expiry, account, session));
    }

    fn end(&mut self, account: AccountId, session: SessionId, last_seen_ms: u64) -> Watchers {
        let Some(row) = self.accounts.get_mut(&account) else { return Watchers::new() };
        row.sessions.remove(&session);
        if !row.sessions.is_empty() {
            return Watchers::new();
        }
        self.own.went(account, last_seen_ms);
        if self.peers.claimants(account) == 0 {
            return self.changed(account, last_seen_ms);
        }
        if row.watchers.is_empty() {
            self.accounts.remove(&account);
        }
        Watchers::new()
    }

    fn merge(&mut self, changes: Vec<Change>) -> Watchers {
        let mut notify = Watchers::new();
        for Change { account, went } in changes {
            // `claimants` already includes the change: 1 after the first claim, 0 after the end of
            // the last.
            if !self.is_here(account) && self.peers.claimants(account) == usize::from(went.is_none()) {
                notify.extend(self.changed(account, went.unwrap_or(0)));
            }
        }
        notify
    }

    fn changed(&mut self, account: AccountId, last_seen_ms: u64) -> Watchers {
        self.version += 1;
        if !self.is_online(account) {
            self.remember(account, last_seen_ms);
        }
        let Some(row) = self.accounts.get_mut(&account) else { return Watchers::new() };
        row.version = self.version;
        let watches = &self.watches;
        let sees = |watcher: &&SessionId| !watches.get(watcher).is_some_and(|set| set.hidden.contains(&account));
        let watchers: Watchers = row.watchers.iter().filter(sees).copied().collect();
        if row.sessions.is_empty() && row.watchers.is_empty() {
            self.accounts.remove(&account);
        }
        for watcher in &watchers {
            if let Some(set) = self.watches.get_mut(watcher) {
                set.version += 1;
                set.accounts.insert(account, set.version);
            }
        }
        watchers
    }

    fn remember(&mut self, account: AccountId, last_seen_ms: u64) {
        if let Some(old) = self.last_seen.insert(account, last_seen_ms) {
            self.last_seen_order.remove(&(old, account));
        }
        self.last_seen_order.insert((last_seen_ms, account));
        if self.last_seen.len() > LAST_SEEN_KEPT
            && let Some((_, oldest)) = self.last_seen_order.pop_first()
        {
            self.last_seen.remove(&oldest);
        }
    }

    fn forget_watches(&mut self, session: SessionId) {
        let Some(set) = self.watches.remove(&session) else { return };
        for account in set.accounts.into_keys() {
            let Some(row) = self.accounts.get_mut(&account) else { continue };
            row.watchers.remove(&session);
            if row.watchers.is_empty() && row.sessions.is_empty() {
                self.accounts.remove(&account);
            }
        }
    }
}

#[cfg(test)]
mod convergence;
#[cfg(test)]
mod tests;
