//! Finds the message that the list shows after the last one has expired, or while it is hidden.

use std::collections::BTreeSet;

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{Body as _, Event};

use super::Feature;
use crate::client::conversations::base::Base;
use crate::client::conversations::table::{Changed, Conversation, view};
use crate::client::io::{Io, ReadTicket};
use crate::client::{Query, Rows};
use crate::error::Error;
use crate::event_facts::set_shown_edit;
use crate::messages::timeline::{self, has_expired, is_in_timeline};

/// The events of one read. Most are expired, and so are short.
const PAGE: usize = 256;
/// Without unread messages, the search ends after 4,096 events. Otherwise each expiry in an old
/// conversation with a timer would read its whole log.
const PAGES: usize = 16;

#[derive(Debug)]
struct Search {
    conversation: ConversationId,
    pages: usize,
    /// The message whose edits are being read.
    found: Option<Event>,
}

#[derive(Debug, Default)]
pub(crate) struct EarlierMessages {
    /// A conversation that changes during its search is here again.
    waiting: BTreeSet<ConversationId>,
    search: Option<Search>,
    /// True once the searches of the start have ended.
    is_done_once: bool,
}

fn needs_search(conv: &Conversation) -> bool {
    conv.last.as_ref().map_or(conv.row.record.seeks_last, |last| conv.hides(last.seq))
}

impl EarlierMessages {
    pub(crate) fn advance(&mut self, io: &mut Io, base: &mut Base) {
        while self.search.is_none()
            && let Some(id) = self.waiting.pop_first()
        {
            if let Some(conv) = base.table.get(id).filter(|conv| needs_search(conv) && !conv.row.held.is_empty()) {
                self.search = Some(Search { conversation: id, pages: 1, found: None });
                io.read(ReadTicket::EarlierMessage, id, Query::Before(conv.row.held.cursor.next(), PAGE));
            }
        }
        if self.search.is_none()
            && !std::mem::replace(&mut self.is_done_once, true)
            && base.exchange.session().is_some()
        {
            base.table.show_list_again();
        }
    }

    pub(crate) fn is_done_once(&self) -> bool {
        self.is_done_once
    }

    pub(crate) fn read(&mut self, io: &mut Io, base: &mut Base, rows: Result<Rows, Error>) {
        let Some(mut search) = self.search.take() else { return };
        let id = search.conversation;
        let Ok(Rows::Events(rows)) = rows else { return };
        let Some(conv) = base.table.get(id) else { return };
        if self.waiting.contains(&id) || !needs_search(conv) {
            return;
        }
        let events = view::decode(&rows).unwrap_or_default();
        if let Some(message) = &search.found {
            return show(io, base, id, Some(with_edits(message, &events)));
        }
        let oldest = events.first().map_or(Seq(0), |event| event.seq);
        let has_unread = oldest > conv.row.read && conv.unread(base.table.me().account) > 0;
        let has_more = events.len() == PAGE && (search.pages < PAGES || has_unread);
        search.pages += 1;
        search.found =
            events.into_iter().rfind(|event| is_in_timeline(event) && !has_expired(event, io.clock.hidden_ms()));
        let query = match &search.found {
            Some(message) => Query::Referring(message.seq, message.seq),
            None if has_more => Query::Before(oldest, PAGE),
            None => return show(io, base, id, None),
        };
        io.read(ReadTicket::EarlierMessage, id, query);
        self.search = Some(search);
    }
}

fn with_edits(message: &Event, references: &[Event]) -> Event {
    let mut newest = message.clone();
    if let Some(edit) = timeline::last_edit(message, references.iter().filter(|event| timeline::is_understood(event))) {
        timeline::edit_event(&mut newest, edit);
        set_shown_edit(&mut newest, edit.seq);
    }
    newest
}

fn show(io: &mut Io, base: &mut Base, id: ConversationId, message: Option<Event>) {
    if let Some(message) = &message {
        base.table.profiles_mut().request_names(io, message);
    }
    let conv = base.table.edit(id);
    // A hidden message may come back, so the row must not name an older one.
    if conv.transit.hidden.last().copied() > message.as_ref().map(|message| message.seq) {
        conv.transit.earlier_last = message.map(Box::new);
    } else {
        conv.row.last_event = message.as_ref().map(|message| message.encode_body().into()).unwrap_or_default();
        conv.row.record.seeks_last = false;
        conv.last = message;
        base.table.store_row(io, id);
    }
    base.table.show_list_again();
}

impl Feature for EarlierMessages {
    fn changed(&mut self, _: &mut Io, base: &mut Base, id: ConversationId, changed: &Changed) {
        let changes_log = matches!(
            changed,
            Changed::Expired
                | Changed::Revealed(_)
                | Changed::Event(_)
                | Changed::Erased(_)
                | Changed::Forgotten
                | Changed::Truncated(_)
        );
        if !changes_log {
            return;
        }
        let Some(conv) = base.table.get(id) else { return };
        if needs_search(conv) {
            self.waiting.insert(id);
        }
        if conv.transit.earlier_last.is_some() {
            base.table.edit(id).transit.earlier_last = None;
        }
    }
}
