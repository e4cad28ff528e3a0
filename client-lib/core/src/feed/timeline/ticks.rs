//! The ticks of the own messages in a timeline.

use rove_protocol::ids::Seq;

use super::Timeline;
use crate::messages::receipts::{Tick, TickBorders};

impl Timeline {
    pub(crate) fn tick(&self, message: Seq) -> Option<Tick> {
        self.lines.contains_key(&message).then(|| self.ticks.tick(message))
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
