//! What the store or the server has delivered for a command.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::Event;

use crate::client::conversations::base::Base;
use crate::client::conversations::table::view;
use crate::client::io::Io;
use crate::client::{Answer, CallId};
use crate::error::Error;
use crate::feed::timeline::{End, Loading, Page};
use crate::ids::FeedId;
use crate::timeline::{self, Source};

/// A page that is being loaded for a feed.
#[derive(Debug, Clone, Copy)]
pub(super) struct More {
    pub(super) feed: FeedId,
    pub(super) loading: Loading,
    pub(super) end: End,
    pub(super) items: usize,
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

    /// Answers a command with the message's item.
    pub(crate) fn answer(self, io: &mut Io, base: &mut Base, call: CallId) {
        let Self { conversation: id, event, mut references } = self;
        let (me, now_ms) = (base.table.me().account, base.exchange.time_ms(io));
        let mut items = Vec::new();
        if let Some(event) = event.filter(|event| !timeline::has_expired(event, now_ms)) {
            base.table.remember(id, &event);
            base.table.profiles_mut().request_names(io, &event);
            base.table.profiles_mut().request_edited_names(io, &references);
            references.retain(|event| !timeline::has_expired(event, now_ms));
            let source = Source { me, events: &[event], references: &references, unavailable: &[], pending: &[] };
            items.extend(timeline::fold(&source).into_iter().map(|item| view::shown(&base.table, id, item)));
        }
        io.done(call, Ok(Answer::Timeline(items)));
    }
}
