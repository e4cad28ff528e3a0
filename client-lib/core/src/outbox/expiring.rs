//! Lets refused posts disappear.
//!
//! A message gets its whole timer from the refusal on, so the user can still retry it. An edit and
//! a lost message keep the expiry of the message in the log. A queued post never expires.

use rove_protocol::limits;

use super::post_state::Lifetime;
use super::{Change, Draft, Effects, Kept, LocalId, Outbox, Outcome};
use crate::clock::{AGREE_MS, Clock};

/// A store keeps the facts of a post among its extensions: at most 7, with the lifetime.
const FACTS: usize = 7;

impl Draft {
    /// Sets when the post disappears if it is refused: at `at_ms`, or else after `timer_s`.
    pub(crate) fn set_lifetime(&mut self, at_ms: Option<u64>, timer_s: Option<u64>) {
        let timer_s = timer_s.into_iter().chain(self.extensions.expires_s()).min();
        self.state.lifetime = match at_ms {
            _ if self.extensions.iter().count() + FACTS > limits::EXTENSIONS => None,
            Some(_) => Some(Box::new(Lifetime { at_ms, timer_s: None })),
            None => timer_s.map(|_| Box::new(Lifetime { at_ms, timer_s })),
        };
    }
}

/// The timers of an outbox's refused posts.
pub(crate) struct RefusedTimers<'a>(pub(crate) &'a mut Outbox);

impl RefusedTimers<'_> {
    /// Applies the conversation's timer to a post that was just refused.
    pub(crate) fn limit(&mut self, local: LocalId, seconds: u64) {
        let Some(draft) = self.0.kept.get_mut(&local).map(|kept| &mut kept.item.draft) else { return };
        let known = draft.state.lifetime.as_deref().copied().unwrap_or_default();
        if known.at_ms.is_none() {
            draft.set_lifetime(None, Some(seconds.min(known.timer_s.unwrap_or(u64::MAX))));
        }
    }

    pub(crate) fn expiries(&self) -> impl Iterator<Item = u64> {
        self.0.kept.values().filter_map(Kept::expires_ms)
    }

    /// Starts the timers of refused posts, and hides or removes those whose time is over. Returns
    /// whether anything has changed.
    pub(crate) fn expire(&mut self, clock: &Clock, effects: &mut Effects) -> bool {
        let hidden_ms = clock.hidden_ms();
        self.start_timers(hidden_ms, effects);
        let is_over = |kept: &&Kept| kept.expires_ms().is_some_and(|at_ms| at_ms <= clock.confirmed_ms());
        for local in self.0.kept.values().filter(is_over).map(|kept| kept.item.local).collect::<Vec<_>>() {
            self.0.cancel(local, effects);
        }
        let before_ms = std::mem::replace(&mut self.0.hidden_ms, hidden_ms);
        !effects.changes.is_empty() || self.expiries().any(|at_ms| (at_ms <= before_ms) != (at_ms <= hidden_ms))
    }

    fn start_timers(&mut self, now_ms: u64, effects: &mut Effects) {
        for (local, Kept { item, outcome }) in &mut self.0.kept {
            let Outcome::Refused(code) = *outcome else { continue };
            if item.draft.state.lifetime.is_none() {
                // Versions up to 0.1.1 have stored only the post's own timer.
                item.draft.set_lifetime(None, None);
            }
            let Some(Lifetime { at_ms, timer_s: Some(seconds) }) = item.draft.state.lifetime.as_deref_mut() else {
                continue;
            };
            let end_ms = now_ms.saturating_add(seconds.saturating_mul(1_000));
            // A later end comes from a clock that was ahead.
            if at_ms.is_some_and(|at_ms| at_ms <= end_ms.saturating_add(AGREE_MS)) {
                continue;
            }
            *at_ms = Some(end_ms);
            match self.0.entries.iter_mut().find(|entry| entry.item.local == *local) {
                // Its number still has to be used up.
                Some(entry) => {
                    entry.item.draft.state.lifetime.clone_from(&item.draft.state.lifetime);
                    effects.changes.push(Change::Put(entry.item.clone()));
                }
                None => effects.changes.extend([Change::Put(item.clone()), Change::Refused(*local, code)]),
            }
        }
    }
}
