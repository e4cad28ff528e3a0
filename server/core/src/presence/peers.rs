//! Exchanges presence between nodes: the accounts of this node, as it reports them, and the
//! accounts that the other nodes have reported.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use rove_protocol::ids::{AccountId, NodeId};

use super::message::{Digest, NEWS_ACCOUNTS, PAGE_ACCOUNTS, PresenceMessage, Stamp};

/// Limit of accounts that are online on one node, 16 bytes each. Ten times a node's default limit
/// of sessions.
pub const PEER_ACCOUNTS: usize = 1_000_000;
/// Limit of changes that are not sent yet. If there are more, peers detect it from the next digest
/// and request the accounts.
const UNSENT: usize = 8 * NEWS_ACCOUNTS;
/// Starts of one node that are remembered: the current one, and the previous one until its lease
/// ends or there is a third.
const STARTS: usize = 2;
const LAST_ACCOUNT: AccountId = AccountId(u64::MAX);

#[derive(Debug, Default)]
struct Online {
    accounts: BTreeSet<AccountId>,
    digest: Digest,
}

impl Online {
    fn add(&mut self, account: AccountId) -> bool {
        let news = self.accounts.insert(account);
        if news {
            self.digest.add(account);
        }
        news
    }

    fn remove(&mut self, account: AccountId) -> bool {
        let news = self.accounts.remove(&account);
        if news {
            self.digest.remove(account);
        }
        news
    }
}

/// The accounts with a session on this node, and the changes to report to the other nodes.
#[derive(Debug, Default)]
pub(super) struct Own {
    stamp: Stamp,
    online: Online,
    /// Accounts that have changed since the last news. Those that went offline have the time when
    /// they were last online.
    unsent: BTreeMap<AccountId, Option<u64>>,
    /// Accounts with all their apps in the background.
    away: BTreeSet<AccountId>,
    /// Accounts that went to the background or returned since the last news.
    attention: BTreeSet<AccountId>,
}

impl Own {
    pub(super) fn new(incarnation: u64) -> Self {
        Self { stamp: Stamp { incarnation, version: 0 }, online: Online::default(), ..Self::default() }
    }

    pub(super) fn came(&mut self, account: AccountId) {
        if self.online.add(account) {
            self.changed(account, None);
        }
    }

    pub(super) fn went(&mut self, account: AccountId, last_seen_ms: u64) {
        if self.online.remove(account) {
            self.away.remove(&account);
            self.changed(account, Some(last_seen_ms));
        }
    }

    /// Records whether an online account has an app in the foreground.
    pub(super) fn attends(&mut self, account: AccountId, attentive: bool) {
        let changed = if attentive { self.away.remove(&account) } else { self.away.insert(account) };
        if changed && self.attention.len() < NEWS_ACCOUNTS {
            self.attention.insert(account);
        }
    }

    fn changed(&mut self, account: AccountId, went: Option<u64>) {
        self.stamp.version += 1;
        if self.unsent.len() < UNSENT || self.unsent.contains_key(&account) {
            self.unsent.insert(account, went);
        }
    }

    pub(super) fn count(&self) -> usize {
        self.online.accounts.len()
    }

    pub(super) fn has_news(&self) -> bool {
        !self.unsent.is_empty() || !self.attention.is_empty()
    }

    pub(super) fn news(&mut self) -> Vec<PresenceMessage> {
        let unsent: Vec<_> = std::mem::take(&mut self.unsent).into_iter().collect();
        let news = |changes: &[(AccountId, Option<u64>)]| PresenceMessage::News {
            stamp: self.stamp,
            came: changes.iter().filter(|(_, went)| went.is_none()).map(|(account, _)| *account).collect(),
            went: changes.iter().filter_map(|(account, went)| Some((*account, (*went)?))).collect(),
        };
        let mut messages: Vec<PresenceMessage> = unsent.chunks(NEWS_ACCOUNTS).map(news).collect();
        let attention = std::mem::take(&mut self.attention);
        let (away, back): (Vec<_>, Vec<_>) = attention.into_iter().partition(|account| self.away.contains(account));
        // This comes after the news, because only an online account can be away.
        messages.extend((!away.is_empty() || !back.is_empty()).then_some(PresenceMessage::Attention { away, back }));
        messages
    }

    pub(super) fn digest(&self) -> PresenceMessage {
        PresenceMessage::Digest { stamp: self.stamp, digest: self.online.digest }
    }

    fn page(&self, from: AccountId) -> PresenceMessage {
        let online: Vec<_> = self.online.accounts.range(from..).take(PAGE_ACCOUNTS).copied().collect();
        let full = online.len() == PAGE_ACCOUNTS;
        let to = match online.last() {
            Some(last) if full => *last,
            _ => LAST_ACCOUNT,
        };
        PresenceMessage::Page { stamp: self.stamp, from, to, online }
    }
}

/// The accounts that one start of a node has reported.
#[derive(Debug, Default)]
struct Claims {
    version: u64,
    online: Online,
    last_heard_ms: u64,
    /// The first account of the next page to request, while accounts are missing.
    wanted: Option<AccountId>,
    away: BTreeSet<AccountId>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Change {
    pub(super) account: AccountId,
    /// When the account was last online there. `None` if it went online.
    pub(super) went: Option<u64>,
}

/// The accounts that the other nodes have reported. The reports of an earlier start of a node stay
/// valid until its lease ends, because its clients are about to reconnect.
#[derive(Debug)]
pub(super) struct Peers {
    /// How long the reports of a silent node stay valid, in milliseconds.
    lease_ms: u64,
    claims: BTreeMap<(NodeId, u64), Claims>,
}

impl Peers {
    pub(super) fn new(lease_ms: u64) -> Self {
        Self { lease_ms, claims: BTreeMap::new() }
    }

    /// Returns how many nodes, or starts of nodes, report the account as online.
    pub(super) fn claimants(&self, account: AccountId) -> usize {
        self.claims.values().filter(|claims| claims.online.accounts.contains(&account)).count()
    }

    pub(super) fn is_attentive(&self, account: AccountId) -> bool {
        let attends = |claims: &Claims| claims.online.accounts.contains(&account) && !claims.away.contains(&account);
        self.claims.values().any(attends)
    }

    pub(super) fn nodes_of(&self, accounts: &[AccountId]) -> BTreeMap<NodeId, Vec<AccountId>> {
        let mut found: BTreeMap<NodeId, Vec<AccountId>> = BTreeMap::new();
        for ((node, _), claims) in &self.claims {
            let there = accounts.iter().filter(|account| claims.online.accounts.contains(account));
            let there: Vec<_> = there.copied().collect();
            if !there.is_empty() {
                // The newest start of a node comes last. It is the current one, and replaces the
                // others.
                found.insert(*node, there);
            }
        }
        found
    }

    /// Handles a message of another node. Returns the changes, and the response.
    pub(super) fn hear(
        &mut self,
        from: NodeId,
        message: PresenceMessage,
        own: &Own,
        now: u64,
    ) -> (Vec<Change>, Option<PresenceMessage>) {
        let mut changes = message.stamp().map_or_else(Vec::new, |stamp| self.make_room(from, stamp));
        let (news, answer) = self.take(from, message, own, now);
        changes.extend(news);
        (changes, answer)
    }

    /// Ends the oldest start of a node if `stamp` is from a new start and there would be too many.
    fn make_room(&mut self, from: NodeId, stamp: Stamp) -> Vec<Change> {
        let starts = self.claims.range((from, 0)..=(from, u64::MAX)).map(|(key, _)| *key);
        let starts: Vec<_> = starts.collect();
        let news = starts.last().is_some_and(|(_, newest)| *newest < stamp.incarnation);
        let oldest = if news && starts.len() >= STARTS { starts.first() } else { None };
        let ended = oldest.and_then(|key| self.claims.remove(key));
        ended.into_iter().flat_map(Claims::end).collect()
    }

    fn take(
        &mut self,
        from: NodeId,
        message: PresenceMessage,
        own: &Own,
        now: u64,
    ) -> (Vec<Change>, Option<PresenceMessage>) {
        match message {
            PresenceMessage::Want { from } => (Vec::new(), Some(own.page(from))),
            PresenceMessage::News { stamp, came, went } => {
                let Some(claims) = self.newest(from, stamp, now) else { return Default::default() };
                let came = came.into_iter().filter_map(|account| claims.claim(account));
                let mut changes: Vec<_> = came.collect();
                let went = went.into_iter().filter_map(|(account, at)| claims.let_go(account, at.min(now)));
                changes.extend(went);
                (changes, None)
            }
            PresenceMessage::Digest { stamp, digest } => {
                let Some(claims) = self.newest(from, stamp, now) else { return Default::default() };
                let known = claims.online.digest == digest;
                claims.wanted = if known { None } else { claims.wanted.or(Some(AccountId(0))) };
                (Vec::new(), claims.wanted.map(|from| PresenceMessage::Want { from }))
            }
            PresenceMessage::Page { stamp, from: first, to, online } => {
                let Some(claims) = self.newest(from, stamp, now) else { return Default::default() };
                let changes = claims.replace(first..=to, online, now);
                if claims.wanted != Some(first) {
                    return (changes, None);
                }
                claims.wanted = (to < LAST_ACCOUNT).then(|| AccountId(to.0.saturating_add(1)));
                (changes, claims.wanted.map(|from| PresenceMessage::Want { from }))
            }
            PresenceMessage::Attention { away, back } => {
                let running = self.claims.range_mut((from, 0)..=(from, u64::MAX)).next_back();
                if let Some((_, claims)) = running {
                    claims.away.retain(|account| !back.contains(account));
                    claims.away.extend(away.into_iter().filter(|account| claims.online.accounts.contains(account)));
                }
                Default::default()
            }
            PresenceMessage::Typing(_)
            | PresenceMessage::Delivered(_)
            | PresenceMessage::Signal { .. }
            | PresenceMessage::Streamed(_) => Default::default(),
        }
    }

    /// Returns the claims that a message with this stamp updates. `None` if a newer message has
    /// arrived.
    fn newest(&mut self, from: NodeId, stamp: Stamp, now: u64) -> Option<&mut Claims> {
        let newest = self.claims.range((from, 0)..=(from, u64::MAX)).next_back();
        if newest.is_some_and(|((_, incarnation), _)| *incarnation > stamp.incarnation) {
            return None;
        }
        let claims = self.claims.entry((from, stamp.incarnation)).or_default();
        if claims.version > stamp.version {
            return None;
        }
        claims.version = stamp.version;
        claims.last_heard_ms = now;
        Some(claims)
    }

    pub(super) fn expire(&mut self, now: u64) -> Vec<Change> {
        let mut changes = Vec::new();
        self.claims.retain(|_, claims| {
            let stands = claims.expiry(self.lease_ms) > now;
            if !stands {
                changes.extend(std::mem::take(claims).end());
            }
            stands
        });
        changes
    }

    #[cfg(test)]
    pub(super) fn starts(&self, node: NodeId) -> usize {
        self.claims.keys().filter(|(of, _)| *of == node).count()
    }

    pub(super) fn next_expiry(&self) -> Option<u64> {
        self.claims.values().map(|claims| claims.expiry(self.lease_ms)).min()
    }
}

impl Claims {
    fn expiry(&self, lease_ms: u64) -> u64 {
        self.last_heard_ms.saturating_add(lease_ms)
    }

    fn end(self) -> impl Iterator<Item = Change> {
        let went = Some(self.last_heard_ms);
        self.online.accounts.into_iter().map(move |account| Change { account, went })
    }

    fn claim(&mut self, account: AccountId) -> Option<Change> {
        let room = self.online.accounts.len() < PEER_ACCOUNTS;
        (room && self.online.add(account)).then_some(Change { account, went: None })
    }

    fn let_go(&mut self, account: AccountId, at: u64) -> Option<Change> {
        self.away.remove(&account);
        self.online.remove(account).then_some(Change { account, went: Some(at) })
    }

    fn replace(&mut self, range: RangeInclusive<AccountId>, online: Vec<AccountId>, now: u64) -> Vec<Change> {
        if range.is_empty() {
            return Vec::new();
        }
        // `online` is ascending: `PresenceMessage::decode` has checked that.
        let gone = self.online.accounts.range(range).filter(|account| online.binary_search(account).is_err());
        let gone: Vec<_> = gone.copied().collect();
        let mut changes: Vec<_> = gone.into_iter().filter_map(|account| self.let_go(account, now)).collect();
        changes.extend(online.into_iter().filter_map(|account| self.claim(account)));
        changes
    }
}
