//! Lets retractions and cancellations overtake the posts that wait for the account's quota.
//!
//! The server exempts both from the quota, but takes posts only in the order of their numbers.
//!
//! 1. The server refuses a post with a long wait. From now on, only the first post that needs quota
//!    gets a number, and retractions move before the posts without one.
//! 2. If a retraction or a void waits behind numbered posts, all of these *yield*: that is stored,
//!    and then voids use up their numbers.
//! 3. The posts lose their numbers as after `WrongEpoch`, and keep their tags and their order. If a
//!    void comes too late, its post is in the log.

use std::collections::VecDeque;

use rove_protocol::message::Refused;
use rove_protocol::registry::{ErrorCode, EventKind};

use super::outcomes::cancel_queued;
use super::{Change, Effects, Entry, InFlight, Item, LocalId, Outbox, Stream};

/// A longer wait comes from a quota. 10 s: the limits on bursts end within a few seconds.
const QUOTA_WAIT_MS: u32 = 10_000;
/// All quotas end at midnight. 100 ms spread the retries like those after another refusal.
const JITTER_MS: u64 = 100;

impl Item {
    pub(super) fn takes_back(&self) -> bool {
        self.draft.kind.retracts(&self.draft.body)
    }
}

impl Entry {
    pub(super) fn sends_void(&self) -> bool {
        (self.item.void.is_some() || self.item.draft.state.is_yielding) && !self.as_it_was
    }

    pub(super) fn needs_quota(&self) -> bool {
        !self.sends_void() && !self.item.takes_back()
    }

    /// Returns whether the user waits for something to be taken back.
    fn is_urgent(&self) -> bool {
        self.item.takes_back() || (self.item.void.is_some() && !self.as_it_was)
    }
}

impl Stream {
    pub(super) fn is_over_quota(&self) -> bool {
        self.quota_until_ms.is_some()
    }

    /// Notes a temporary refusal of a post. Returns whether it delays only the posts that need
    /// quota.
    pub(super) fn note_quota(&mut self, sent: InFlight, refused: &Refused, now_ms: u64, random: u64) -> bool {
        let is_quota =
            refused.code == ErrorCode::RateLimited && refused.retry_after_ms > QUOTA_WAIT_MS && sent.needs_quota;
        if is_quota {
            self.quota_until_ms = Some(now_ms + u64::from(refused.retry_after_ms) + random % JITTER_MS);
        }
        is_quota
    }
}

impl Outbox {
    /// Returns the posts that are sent by `before_ms`, although others wait for the quota.
    pub(crate) fn exempt_from_quota(&self, before_ms: u64) -> Vec<LocalId> {
        let is_sending = self.stream.as_ref().is_some_and(|stream| stream.retry_at_ms <= before_ms);
        self.entries.iter().filter(|entry| is_sending && entry.is_urgent()).map(|entry| entry.item.local).collect()
    }
}

/// Takes the first two steps, while the account is over its quota.
pub(super) fn make_way(entries: &mut VecDeque<Entry>, effects: &mut Effects) {
    cancel_removed_reactions(entries, effects);
    let mut index = 0;
    let mut first_delayed = None;
    while let Some(item) = entries.get(index).map(|entry| &entry.item) {
        match first_delayed {
            _ if item.number.is_some() => {}
            None if !item.takes_back() => first_delayed = Some(index),
            Some(place) if item.takes_back() => {
                if let Some(entry) = entries.remove(index) {
                    entries.insert(place, entry);
                }
                first_delayed = Some(place + 1);
            }
            _ => {}
        }
        index += 1;
    }
    if !entries.iter().skip_while(|entry| !entry.needs_quota()).any(Entry::is_urgent) {
        return;
    }
    for entry in entries {
        if entry.item.number.is_some() && entry.needs_quota() && !entry.is_stale && !entry.as_it_was {
            entry.item.draft.state.is_yielding = true;
            entry.void_stored = false;
            effects.changes.push(Change::Put(entry.item.clone()));
        }
    }
}

/// Cancels the reactions that a later post removes. They would stay if it overtook them.
fn cancel_removed_reactions(entries: &mut VecDeque<Entry>, effects: &mut Effects) {
    let mut messages = Vec::new();
    let mut removed = Vec::new();
    let items = entries.iter().rev().map(|entry| &entry.item);
    for item in items.filter(|item| item.draft.kind == EventKind::Reaction && item.void.is_none()) {
        if item.takes_back() {
            messages.push(item.draft.refers_to);
        } else if messages.contains(&item.draft.refers_to) {
            removed.push(item.local);
        }
    }
    for local in removed {
        cancel_queued(entries, local, effects);
    }
}

/// Returns the index for a post from the store. A retraction may have overtaken older posts.
pub(super) fn restored_index(entries: &VecDeque<Entry>, item: &Item) -> usize {
    let is_overtaken = |Entry { item: older, .. }: &Entry| {
        older.number.is_none() || (older.writer == item.writer && older.number > item.number)
    };
    if item.takes_back() && item.number.is_some() {
        entries.iter().position(is_overtaken).unwrap_or(entries.len())
    } else {
        entries.len()
    }
}
