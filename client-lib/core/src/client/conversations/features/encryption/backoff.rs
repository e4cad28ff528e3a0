//! Limits the commits that a server can cause by refusing, hiding or undoing them (ROVE-14.6-7).
//!
//! An *attempt* is a commit, its retry, or the new seal of a refused post. The count outlives a
//! session, and uses the device's own clock. It ends when the log has a new post of the device.

use std::collections::BTreeMap;

use rove_protocol::ids::ConversationId;

/// The attempts without a wait. 8: honest senders rarely collide more often in a row.
const QUICK_ATTEMPTS: u32 = 8;
/// The attempts after which only a post causes more. They span a minute, which outlasts a failover.
const IDLE_ATTEMPTS: u32 = 16;
/// The first wait: about a round trip. Each further one doubles.
const FIRST_WAIT_MS: u64 = 250;
/// The longest wait is about 4 min, so a post leaves soon after the server works again.
const DOUBLINGS: u32 = 10;
/// The count begins again after a day, so a device that only reads is not left out for ever.
const PERIOD_MS: u64 = 86_400_000;

#[derive(Debug)]
struct Attempts {
    count: u32,
    period_end_ms: u64,
    wait_end_ms: Option<u64>,
    /// True if a post was sealed since the last attempt.
    has_sealed: bool,
}

/// Has at most one entry for each conversation.
#[derive(Debug, Default)]
pub(super) struct CommitBackoff(BTreeMap<ConversationId, Attempts>);

impl CommitBackoff {
    fn attempts(&mut self, id: ConversationId, now_ms: u64) -> &mut Attempts {
        let none = Attempts { count: 0, period_end_ms: now_ms + PERIOD_MS, wait_end_ms: None, has_sealed: false };
        self.0.entry(id).or_insert(none)
    }

    /// Returns whether an attempt may begin now. `posts`: a post waits for it.
    pub(super) fn allows(&self, id: ConversationId, posts: bool) -> bool {
        self.0.get(&id).is_none_or(|made| made.wait_end_ms.is_none() && (posts || made.count < IDLE_ATTEMPTS))
    }

    /// Notes a look at the roster. Returns the end of the wait that it causes.
    pub(super) fn planned(&mut self, id: ConversationId, commits: bool, now_ms: u64) -> Option<u64> {
        if !commits && !self.0.get(&id)?.has_sealed {
            return None;
        }
        let made = self.attempts(id, now_ms);
        made.count += 1;
        made.has_sealed = false;
        let doublings = made.count.checked_sub(QUICK_ATTEMPTS)?.min(DOUBLINGS);
        made.wait_end_ms = Some(now_ms + (FIRST_WAIT_MS << doublings));
        made.wait_end_ms
    }

    pub(super) fn sealed(&mut self, id: ConversationId, now_ms: u64) {
        self.attempts(id, now_ms).has_sealed = true;
    }

    pub(super) fn posted(&mut self, id: ConversationId) {
        self.0.remove(&id);
    }

    /// Ends the waits and the periods that are over, and returns their conversations.
    pub(super) fn advance(&mut self, now_ms: u64) -> Vec<ConversationId> {
        let mut released = Vec::new();
        self.0.retain(|id, made| {
            let is_over = made.period_end_ms <= now_ms;
            if is_over || made.wait_end_ms.take_if(|end_ms| *end_ms <= now_ms).is_some() {
                released.push(*id);
            }
            !is_over
        });
        released
    }

    pub(super) fn next_wake_ms(&self) -> Option<u64> {
        let slowed = self.0.values().filter(|made| made.count >= QUICK_ATTEMPTS);
        slowed.map(|made| made.wait_end_ms.unwrap_or(made.period_end_ms)).min()
    }
}
