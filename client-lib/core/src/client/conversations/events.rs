//! The one path on which an event enters the table, from a stream, a page or an inbox entry.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{Body as _, Event, InboxLine, LastMessage, LineDetails, Unavailable};
use rove_protocol::registry::LineExtension;

use super::Conversations;
use super::encryption::WITH_ENCRYPTION;
use super::table::{Changed, Listing, Next};
use crate::client::io::Io;

impl Conversations {
    /// Decrypts an event, appends it to its log, and lets the features react.
    pub(super) fn event(&mut self, io: &mut Io, id: ConversationId, event: Event) -> Next {
        let is_next = self.table.get(id).is_some_and(|conv| event.seq == conv.row.held.cursor.next());
        let Some(event) = (if is_next { self.open_event(io, id, event) } else { Some(event) }) else {
            return Next::Reopen;
        };
        let next = self.table.append(io, id, event, self.session_id());
        self.react(io);
        next
    }

    pub(super) fn unavailable(&mut self, io: &mut Io, id: ConversationId, range: &Unavailable) -> Next {
        let cursor = self.table.get(id).map_or(Seq(0), |conv| conv.row.held.cursor);
        if (range.from..=range.to).contains(&cursor.next()) && self.hides_commits(io, id, range) {
            return Next::Reopen;
        }
        self.table.append_unavailable(io, id, range)
    }

    /// Takes an inbox entry and its events.
    pub(super) fn take_line(&mut self, io: &mut Io, line: InboxLine, details: LineDetails) {
        let id = line.conversation;
        let knows_encryption = self.session.as_ref().is_some_and(|session| session.minor >= WITH_ENCRYPTION);
        if self.table.take_line(io, &line, &details, knows_encryption) {
            self.reopen(io, id);
        }
        let edit = line.extensions.get(LineExtension::LastEdit.0);
        let edit = edit.and_then(|edit| LastMessage::decode_body(edit.clone()).ok());
        let head = LastMessage { seq: line.head, event: line.event };
        let named = details.last_message.iter().chain(&edit).chain([&head]);
        // A server without the extension `Unread` does not say which event is the last message.
        let named: Vec<_> =
            named.filter(|_| details.unread.is_some()).map(|one| (one.seq, one.event.is_some())).collect();
        let events = [details.last_message.as_ref().and_then(|last| last.event.clone()), head.event];
        for event in events.into_iter().flatten().filter_map(|event| Event::decode_body(event).ok()) {
            self.listed_event(io, id, event);
        }
        if let Some(edit) = edit.and_then(|edit| Event::decode_body(edit.event?).ok()) {
            let edit = self.table.without_keys(id, edit);
            self.table.edit(id).change_last(&edit);
        }
        self.table.caught_up(io, id);
        self.table.record(id, Changed::Listed(Box::new(Listing { head: line.head, named, details })));
        self.react(io);
    }

    /// Handles the event at the head of an inbox entry, or its last message.
    pub(super) fn listed_event(&mut self, io: &mut Io, id: ConversationId, event: Event) {
        if self.table.get(id).is_some_and(|conv| event.seq == conv.row.held.cursor.next()) {
            self.event(io, id, event);
        } else {
            self.table.take_last(io, id, event);
        }
    }
}
