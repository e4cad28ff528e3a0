//! One line of a timeline, with the events that change it.

use std::collections::BTreeMap;

use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::kinds::EventRelation;
use rove_protocol::message::Event;
use rove_protocol::registry::UnavailableReason;

use super::LINES;
use crate::messages::erasure::Erasure;
use crate::messages::timeline::{ItemId, MessageReactions, Replies, Source, TimelineItem, UnavailableRange, fold};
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
    /// The newest edit and the deletion.
    pub(super) references: BTreeMap<Seq, Event>,
    /// The size of `references`.
    pub(super) bytes: usize,
    pub(super) reactions: MessageReactions,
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
        Self {
            id,
            origin,
            references: BTreeMap::new(),
            bytes: 0,
            reactions: MessageReactions::default(),
            replies: BTreeMap::new(),
            is_stand_in: false,
        }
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
        let message = self.origin.first();
        has_changed |= self.reactions.erase(&|seq, author| erasure.removes_annotation(seq, author, message));
        let own = if let Origin::Event(event) = &mut self.origin { Some(event) } else { None };
        for event in own.into_iter().chain(self.references.values_mut()) {
            if let Some(rest) = erasure.apply(event) {
                (*event, has_changed) = (rest, true);
            }
        }
        self.bytes = self.references.values().map(size).sum();
        has_changed
    }

    /// Applies a change to this line. Returns the seqs of the changes that it no longer keeps: a
    /// member may change one message any number of times.
    pub(super) fn change(&mut self, event: Event) -> Vec<Seq> {
        let Some(message) = self.origin.event() else { return vec![event.seq] };
        let is_direct = event.refers_to == message.seq;
        let before = self.references.values().find(|other| other.kind == event.kind).map(|other| other.seq);
        if before == Some(event.seq) {
            return Vec::new();
        }
        let is_kept = match event.kind.relation() {
            EventRelation::Item => false,
            EventRelation::Replaces => is_direct && event.author == message.author && before < Some(event.seq),
            EventRelation::Erases => {
                self.reactions.erase(&|seq, _| is_direct || seq == event.refers_to);
                is_direct && before.is_none()
            }
            EventRelation::Annotates => return self.reactions.add(&event, message),
        };
        if !is_kept {
            return vec![event.seq];
        }
        if let Some(before) = before {
            self.references.remove(&before);
        }
        self.references.insert(event.seq, event);
        self.bytes = self.references.values().map(size).sum();
        Vec::from_iter(before)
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
        let mut item = TimelineItem { id: self.id, replies, ..items.pop()? };
        self.reactions.show(&mut item, me, pending);
        Some(item)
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
