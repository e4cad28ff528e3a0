//! The place of the user in a timeline, and the messages around it.

use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::{ContentType, EventKind};

use super::{NOTHING, Timeline};
use crate::feed::FeedState;

impl Timeline {
    /// Like [`Timeline::at`], for a timeline without pages. Only a jump can begin outside of the
    /// store. A page that is on its way is dropped.
    pub(crate) fn begin_at(&mut self, seq: Seq, is_jump: bool) {
        *self = Self {
            is_jump,
            place: self.place,
            unread_from: self.unread_from,
            restarts: self.restarts + 1,
            ..Self::at(self.me, seq)
        };
    }

    pub(crate) fn set_unread_from(&mut self, seq: Option<Seq>) {
        self.unread_from = seq;
    }

    pub(crate) fn state(&self) -> FeedState {
        self.state
    }

    /// Brings the state up to date, and returns whether it has changed. The device has the events
    /// after `floor`, which is `None` if the log is gone.
    pub(crate) fn update_state(&mut self, floor: Option<Seq>, hides: &dyn Fn(AccountId) -> bool) -> bool {
        let has_older = match (self.range, floor) {
            (Some(NOTHING), Some(floor)) => floor > Seq(0),
            (Some((from, _)), Some(_)) => from > self.thread.unwrap_or(Seq(1)),
            _ => false,
        };
        let mut first_unread = self.state.first_unread;
        // The next message takes the place of one that is gone, but not of one that is unloaded.
        if let Some(seq) = self.unread_from
            && (first_unread.is_none() || self.range.is_some_and(|(from, to)| (from..=to).contains(&seq)))
        {
            let first = self.messages_from(seq).find(|event| !hides(event.author)).map(|event| event.seq);
            self.unread_from = first.or(self.unread_from);
            first_unread = first.and_then(|seq| self.lines.get(&seq)).map(|line| line.id);
        }
        let state = FeedState { is_newest: self.follows(), has_older, first_unread };
        std::mem::replace(&mut self.state, state) != state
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
