//! The ticks of the own messages in a timeline.

use rove_protocol::ids::{AccountId, Seq};

use super::Timeline;
use crate::messages::receipts::TickBorders;
use crate::messages::timeline::Tick;

impl Timeline {
    pub(crate) fn tick(&self, message: Seq) -> Option<Tick> {
        // A receipt does not tell whether its member has opened a thread.
        let most = if self.thread.is_some_and(|root| root != message) { Tick::Delivered } else { Tick::Read };
        self.lines.contains_key(&message).then(|| self.ticks.tick(message).min(most))
    }

    /// Returns the seq after which the timeline has seen every event of the log. A thread or a
    /// jump has none.
    pub(crate) fn whole_after(&self) -> Option<Seq> {
        let (from, _) = self.range?;
        (self.follows() && self.thread.is_none()).then_some(Seq(from.0.saturating_sub(1)))
    }

    /// Returns the first line before a seq that another account among the readers has posted.
    pub(crate) fn first_post_of(&self, is_reader: &dyn Fn(AccountId) -> bool, before: Seq) -> Option<Seq> {
        let events = self.lines.values().filter_map(|line| line.origin.event());
        let mut earlier = events.take_while(|event| event.seq < before);
        earlier.find(|event| event.author != self.me && is_reader(event.author)).map(|event| event.seq)
    }

    /// Takes new borders, and sends the own messages again whose tick changes.
    pub(crate) fn set_ticks(&mut self, ticks: TickBorders) {
        let old = std::mem::replace(&mut self.ticks, ticks);
        if old == ticks {
            return;
        }
        for (seq, line) in self.lines.range(old.same_until(ticks)..) {
            let is_own = line.origin.event().is_some_and(|event| event.author == self.me && event.kind.is_posted());
            if is_own && old.tick(*seq) != ticks.tick(*seq) {
                self.feed.mark(line.id);
            }
        }
    }
}
