//! One line of a timeline, with the events that change it.

use std::collections::BTreeMap;

use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::{EventKind, UnavailableReason};

use super::{CHANGES, LINES};
use crate::messages::erasure::Erasure;
use crate::messages::timeline::{ItemId, Replies, Source, TimelineItem, UnavailableRange, fold};
use crate::outbox::Pending;

#[derive(Debug, Clone)]
pub(super) enum Origin {
    Event(Event),
    Unavailable(UnavailableRange),
}

#[derive(Debug)]
pub(super) struct Line {
    pub(super) id: ItemId,
    pub(super) origin: Origin,
    /// The newest edit, the deletion and the reactions.
    pub(super) references: BTreeMap<Seq, Event>,
    pub(super) bytes: usize,
    /// The newest replies in the thread of this line, at most [`LINES`].
    replies: BTreeMap<Seq, Reply>,
    /// True if the line only stands for the missing root of its replies.
    is_stand_in: bool,
}

#[derive(Debug)]
struct Reply {
    time_ms: u64,
    expires_ms: u64,
}

impl Line {
    pub(super) fn new(id: ItemId, origin: Origin) -> Self {
        Self { id, origin, references: BTreeMap::new(), bytes: 0, replies: BTreeMap::new(), is_stand_in: false }
    }

    /// Creates a line for a root that the account cannot see, so that the app can open its thread.
    pub(super) fn stand_in(root: Seq, reason: UnavailableReason) -> Self {
        let origin = Origin::Unavailable(UnavailableRange { from: root, to: root, reason });
        Self { is_stand_in: true, ..Self::new(ItemId::Event(root), origin) }
    }

    /// Returns the line that replaces this expired one, if it still has replies.
    pub(super) fn into_stand_in(self) -> Option<Self> {
        let line = Self { replies: self.replies, ..Self::stand_in(self.origin.first(), UnavailableReason::Retention) };
        (!line.replies.is_empty()).then_some(line)
    }

    pub(super) fn count_reply(&mut self, reply: &Event) {
        let expires_ms = reply.expires_ms().unwrap_or(u64::MAX);
        self.replies.insert(reply.seq, Reply { time_ms: reply.time_ms, expires_ms });
        if self.replies.len() > LINES {
            self.replies.pop_first();
        }
    }

    /// Returns whether the line has counted this reply.
    pub(super) fn remove_reply(&mut self, reply: Seq) -> bool {
        self.replies.remove(&reply).is_some()
    }

    /// Returns when the line expires; `u64::MAX` if never.
    pub(super) fn expires_ms(&self) -> u64 {
        if self.is_stand_in && self.replies.is_empty() {
            return 0;
        }
        self.origin.event().and_then(Event::expires_ms).unwrap_or(u64::MAX)
    }

    /// Returns when the line or one of its replies expires.
    pub(super) fn next_expiry_ms(&self) -> u64 {
        self.replies.values().map(|reply| reply.expires_ms).fold(self.expires_ms(), u64::min)
    }

    /// Removes the replies that have expired. Returns whether there were any.
    pub(super) fn expire_replies(&mut self, now_ms: u64) -> bool {
        let before = self.replies.len();
        self.replies.retain(|_, reply| now_ms < reply.expires_ms);
        self.replies.len() < before
    }

    /// Removes texts from this line, and erased replies. Returns whether it has changed.
    pub(super) fn erase(&mut self, erasure: &Erasure) -> bool {
        let before = self.replies.len();
        self.replies.retain(|seq, _| !erasure.removes(*seq));
        let mut has_changed = self.replies.len() < before;
        let own = if let Origin::Event(event) = &mut self.origin { Some(event) } else { None };
        for event in own.into_iter().chain(self.references.values_mut()) {
            if let Some(rest) = erasure.apply(event) {
                (*event, has_changed) = (rest, true);
            }
        }
        self.bytes = self.references.values().map(size).sum();
        has_changed
    }

    /// Applies a change to this line. Returns the changes that are dropped: those without an
    /// effect, and the oldest reactions if there are too many. A member may change one message any
    /// number of times.
    pub(super) fn change(&mut self, event: Event) -> Vec<Seq> {
        let mut dropped = Vec::new();
        if event.kind == EventKind::Edit {
            let is_valid = matches!(&self.origin, Origin::Event(line) if (line.seq, line.author) == (event.refers_to, event.author));
            let before = self.references.values().find(|other| other.kind == EventKind::Edit).map(|edit| edit.seq);
            if before == Some(event.seq) {
                return dropped;
            }
            if !is_valid || before > Some(event.seq) {
                return vec![event.seq];
            }
            dropped.extend(before);
        }
        if event.kind == EventKind::Deletion && event.refers_to != self.origin.first() {
            // A deleted reaction is not shown.
            dropped.extend([event.refers_to, event.seq]);
        }
        let is_deletion = |other: &Event| other.kind == EventKind::Deletion && other.seq != event.seq;
        if event.kind == EventKind::Deletion && self.references.values().any(is_deletion) {
            return vec![event.seq];
        }
        self.bytes += size(&event);
        let before = self.references.insert(event.seq, event);
        self.bytes -= before.as_ref().map_or(0, size);
        let mut surplus = self.bytes.saturating_sub(CHANGES);
        for reaction in self.references.values().filter(|other| other.kind == EventKind::Reaction) {
            if surplus == 0 {
                break;
            }
            surplus = surplus.saturating_sub(size(reaction));
            dropped.push(reaction.seq);
        }
        for seq in &dropped {
            self.bytes -= self.references.remove(seq).as_ref().map_or(0, size);
        }
        dropped
    }

    pub(super) fn item(&self, me: AccountId, pending: &[Pending<'_>]) -> Option<TimelineItem> {
        let references: Vec<Event> = self.references.values().cloned().collect();
        let source = Source { me, events: &[], references: &references, unavailable: &[], pending };
        let mut items = match &self.origin {
            Origin::Event(event) => fold(&Source { events: std::slice::from_ref(event), ..source }),
            Origin::Unavailable(range) => fold(&Source { unavailable: std::slice::from_ref(range), ..source }),
        };
        let last = self.replies.values().next_back();
        let replies = last.map(|last| Replies { count: self.replies.len(), last_ms: last.time_ms, unread: false });
        Some(TimelineItem { id: self.id, replies, ..items.pop()? })
    }
}

impl Origin {
    pub(super) fn event(&self) -> Option<&Event> {
        match self {
            Self::Event(event) => Some(event),
            Self::Unavailable(_) => None,
        }
    }

    pub(super) fn first(&self) -> Seq {
        match self {
            Self::Event(event) => event.seq,
            Self::Unavailable(range) => range.from,
        }
    }

    pub(super) fn last(&self) -> Option<Seq> {
        match self {
            Self::Event(_) => None,
            Self::Unavailable(range) => Some(range.to),
        }
    }

    pub(super) fn size(&self) -> usize {
        match self {
            Self::Event(event) => size(event),
            Self::Unavailable(_) => size_of::<Line>(),
        }
    }
}

/// Returns roughly how much memory an event needs.
pub(crate) fn size(event: &Event) -> usize {
    size_of::<Line>() + event.body.len() + event.extensions.iter().map(|one| one.value.len()).sum::<usize>()
}
