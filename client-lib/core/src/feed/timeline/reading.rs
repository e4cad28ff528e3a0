//! The place of the user in a timeline, and the messages around it.

use rove_protocol::ids::Seq;
use rove_protocol::message::Event;
use rove_protocol::registry::{ContentType, EventKind};

use super::Timeline;

impl Timeline {
    /// Like [`Timeline::at`], for a timeline without pages. Only a jump can begin outside of the
    /// store. A page that is on its way is dropped.
    pub(crate) fn begin_at(&mut self, seq: Seq, is_jump: bool) {
        *self = Self { is_jump, place: self.place, restarts: self.restarts + 1, ..Self::at(self.me, seq) };
    }

    pub(crate) fn set_place(&mut self, seq: Seq) {
        self.place = Some(seq);
    }

    pub(crate) fn covers(&self, seq: Seq) -> bool {
        self.range.is_some_and(|(from, to)| from <= seq && seq <= to)
    }

    /// Returns the number of lines after `seq`, if the timeline has them all.
    pub(crate) fn lines_after(&self, seq: Seq) -> Option<usize> {
        (self.follows() && self.covers(seq)).then(|| self.lines.range(seq.next()..).count())
    }

    /// Returns the messages of other accounts from `seq` on, without the deleted ones.
    pub(crate) fn messages_from(&self, seq: Seq) -> impl Iterator<Item = &Event> {
        self.lines.range(seq..).filter_map(|(at, line)| {
            let event = line.origin.event()?;
            let is_gone = event.content_type == ContentType::Erased
                || line.references.values().any(|one| (one.kind, one.refers_to) == (EventKind::Deletion, *at));
            (event.kind.counts_as_unread() && event.author != self.me && !is_gone).then_some(event)
        })
    }
}
