//! What the store or the server has delivered for a command.

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::Event;
use rove_protocol::registry::EventKind;

use crate::client::conversations::base::Base;
use crate::client::conversations::features::feeds::Feeds;
use crate::client::io::Io;
use crate::client::{Answer, CallId};
use crate::error::Error;
use crate::feed::timeline::{End, LINES, Loading, Page};
use crate::ids::FeedId;
use crate::messages::timeline::{self, Source};

/// A command asks for no further page after this many seqs: 32 full pages, or over four hours of
/// one edit a second.
const PASSED_SEQS: u64 = 16_384;

/// The items that a command still has to load. A page has fewer items than seqs if it has edits,
/// reactions, replies in threads or expired messages, so more pages may follow.
#[derive(Debug, Clone, Copy)]
pub(super) struct Wanted {
    pub(super) end: End,
    pub(super) items: usize,
    /// The seqs of the earlier pages.
    passed: u64,
    /// True if an earlier page had an item. The command then succeeds, whatever follows.
    pub(super) has_some: bool,
}

impl Wanted {
    pub(super) fn new(end: End, items: usize) -> Self {
        Self { end, items, passed: 0, has_some: false }
    }

    /// Returns what is missing after a page, or `None` if the command ends with it.
    pub(super) fn after(self, items: usize, seqs: u64) -> Option<Self> {
        let (passed, has_some) = (self.passed.saturating_add(seqs), self.has_some || items > 0);
        let items = self.items.min(LINES).saturating_sub(items);
        (items > 0 && seqs > 0 && passed < PASSED_SEQS).then_some(Self { items, passed, has_some, ..self })
    }

    /// Returns how many seqs to fetch. Pages double until they are full.
    pub(super) fn seqs(self) -> u32 {
        let seqs = self.passed.min(limits::PAGE_EVENTS.into()).max(self.items as u64);
        u32::try_from(seqs).unwrap_or(u32::MAX)
    }
}

/// A page that is being loaded for a feed.
#[derive(Debug, Clone, Copy)]
pub(super) struct More {
    pub(super) feed: FeedId,
    pub(super) loading: Loading,
    pub(super) wanted: Wanted,
}

pub(super) enum Arrived {
    Page(FeedPage),
    Message(LoadedMessage),
}

pub(super) struct FeedPage {
    pub(super) conversation: ConversationId,
    pub(super) more: More,
    pub(super) page: Page,
    /// Why older events could not be fetched. The page then has only those in the store.
    pub(super) failed: Option<Error>,
}

/// One message, if it exists, and the events that belong to it.
pub(crate) struct LoadedMessage {
    pub(crate) conversation: ConversationId,
    pub(crate) event: Option<Event>,
    references: Vec<Event>,
}

impl LoadedMessage {
    pub(super) fn new(conversation: ConversationId, seq: Seq, events: Vec<Event>, references: Vec<Event>) -> Self {
        Self { conversation, event: events.into_iter().find(|event| event.seq == seq), references }
    }

    /// Returns the message with the text of its last edit.
    pub(crate) fn newest(&self) -> Option<Event> {
        self.event.as_ref().map(|event| timeline::newest(event, self.references.iter()))
    }

    /// Returns the seqs of an account's events of a kind that add a text to the message.
    pub(crate) fn annotations(&self, kind: EventKind, author: AccountId) -> impl Iterator<Item = Seq> {
        let wanted = (kind, author, self.event.as_ref().map(|message| message.seq));
        let is_wanted =
            move |one: &&Event| (one.kind, one.author, Some(one.refers_to)) == wanted && !one.body.is_empty();
        self.references.iter().filter(is_wanted).map(|annotation| annotation.seq)
    }

    /// Answers a command with the message's item.
    pub(crate) fn answer(self, io: &mut Io, base: &mut Base, feeds: &Feeds, call: CallId) {
        let Self { conversation: id, event, mut references } = self;
        let me = base.table.me().account;
        let now_ms = io.clock.hidden_ms();
        let mut items = Vec::new();
        if let Some(event) = event.filter(|event| !timeline::has_expired(event, now_ms)) {
            base.table.remember(id, &event);
            base.table.profiles_mut().request_names(io, &event);
            base.table.profiles_mut().request_edited_names(io, &references);
            references.retain(|event| !timeline::has_expired(event, now_ms));
            let source = Source { me, events: &[event], references: &references, unavailable: &[], pending: &[] };
            items.extend(timeline::fold(&source).into_iter().map(|item| feeds.shown(&base.table, id, item)));
        }
        io.done(call, Ok(Answer::Timeline(items)));
    }
}
