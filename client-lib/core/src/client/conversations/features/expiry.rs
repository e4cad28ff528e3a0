//! Hides and erases disappearing messages at their time. The server sends no event for this.

use std::collections::BTreeSet;

use rove_protocol::ids::ConversationId;

use super::Feature;
use super::feeds::Feeds;
use crate::client::conversations::base::Base;
use crate::client::conversations::table::expiring::{self, NextExpiry};
use crate::client::conversations::table::{Changed, Concern, timer};
use crate::client::io::Io;
use crate::outbox::{Effects, Outcome, RefusedTimers};
use crate::storage::store::Fact;

/// The longest wait for an expiry. After 1 h the client looks at the clock again, which the user
/// may have set.
const LONGEST_WAIT_MS: u64 = 3_600_000;

#[derive(Debug, Default)]
pub(crate) struct Expiry {
    /// The conversations that may have a refused post with a timer.
    refusing: BTreeSet<ConversationId>,
    /// `None` before the first event.
    next_erasure_ms: Option<u64>,
}

impl Expiry {
    pub(crate) fn advance(&mut self, io: &mut Io, base: &mut Base, feeds: &mut Feeds) {
        if base.exchange.closed().is_some() {
            return;
        }
        let mut next = expiring::advance(&mut base.table, io, base.exchange.session().is_some());
        if self.next_erasure_ms.is_none() {
            self.refusing.extend(base.table.ids_with(Concern::Sending));
        }
        self.refusing.retain(|id| expire_refused(io, base, *id, &mut next));
        // Feeds also have messages that are not stored.
        let hidden_ms = io.clock.hidden_ms();
        next.hide_ms = next.hide_ms.min(feeds.expire(io, base, hidden_ms));
        for (at_ms, now_ms) in [(next.hide_ms, hidden_ms), (next.erase_ms, io.clock.confirmed_ms())] {
            if at_ms < u64::MAX {
                wake_for_expiry(io, at_ms.saturating_sub(now_ms));
            }
        }
        self.next_erasure_ms = Some(next.erase_ms);
        self.save_clock(io);
    }

    /// Stores the confirmed time before the client closes or pauses.
    pub(crate) fn stop(&self, io: &mut Io) {
        io.clock.stop();
        self.save_clock(io);
    }

    fn save_clock(&self, io: &mut Io) {
        if let Some(clock) = self.next_erasure_ms.and_then(|next_ms| io.clock.take_unsaved(next_ms)) {
            io.write_fact(Fact::Clock(clock));
        }
    }
}

/// Returns whether the conversation still has a refused post with a timer.
fn expire_refused(io: &mut Io, base: &mut Base, id: ConversationId, next: &mut NextExpiry) -> bool {
    let mut effects = Effects::default();
    let mut timers = RefusedTimers(base.table.outbox(id));
    let has_changed = timers.expire(&io.clock, &mut effects);
    let mut has_timer = false;
    for at_ms in timers.expiries() {
        next.add(io, at_ms);
        has_timer = true;
    }
    if has_changed {
        base.table.outbox_effects(io, id, effects);
    }
    has_timer
}

pub(super) fn wake_for_expiry(io: &mut Io, in_ms: u64) {
    io.wake_at(io.now_ms() + in_ms.min(LONGEST_WAIT_MS));
}

impl Feature for Expiry {
    fn changed(&mut self, _: &mut Io, base: &mut Base, id: ConversationId, changed: &Changed) {
        let Changed::Outbox(resolved) = changed else { return };
        self.refusing.insert(id);
        for (local, outcome) in resolved {
            // The device may have learned of the timer after it queued the post.
            if matches!(outcome, Outcome::Refused(_))
                && let Some(seconds) = base.table.get(id).and_then(timer::seconds)
            {
                RefusedTimers(base.table.outbox(id)).limit(*local, seconds);
            }
        }
    }
}
