//! A single message from the store or the server.

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::EventKind;

use crate::client::conversations::features::loader::Load;
use crate::feed::timeline::Page;
use crate::messages::timeline::{self, Source, TimelineItem};

/// One message, if it exists, and the events that belong to it.
#[derive(Debug)]
pub(crate) struct LoadedMessage {
    pub(crate) conversation: ConversationId,
    event: Option<Event>,
    references: Vec<Event>,
}

impl LoadedMessage {
    pub(super) fn new(conversation: ConversationId, seq: Seq, page: Page) -> Self {
        let event = page.events.into_iter().find(|event| event.seq == seq);
        Self { conversation, event, references: page.references }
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

    /// Returns the message as the app sees it, and requests the names that it shows.
    pub(crate) fn into_item(self, load: &mut Load) -> Option<TimelineItem> {
        let Self { conversation: id, event, mut references } = self;
        let table = &mut load.base.table;
        let now_ms = load.io.clock.hidden_ms();
        let event = event.filter(|event| !timeline::has_expired(event, now_ms))?;
        table.remember(id, &event);
        table.profiles_mut().request_names(&load.io, &event);
        table.profiles_mut().request_edited_names(&load.io, &references);
        references.retain(|event| !timeline::has_expired(event, now_ms));
        let me = table.me().account;
        let source = Source { me, events: &[event], references: &references, unavailable: &[], pending: &[] };
        let mut item = timeline::fold(&source).pop()?;
        load.feeds.prepare(table, id, &mut item);
        Some(item)
    }
}
