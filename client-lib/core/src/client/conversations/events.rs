//! The one path on which a new event enters the table, from a stream, a page or an inbox entry.

use bytes::Bytes;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{
    Body as _, ConversationDown, Event, InboxLine, LastMessage, LineDetails, Opened, Refused, Unavailable,
};
use rove_protocol::registry::{ErrorCode, StreamMode};

use super::Conversations;
use super::exchange::FetchedPage;
use super::features::encryption;
use super::table::{Changed, Listing, Next, deleted, witness};
use crate::client::io::Io;
use crate::outbox::Effects;

impl Conversations {
    /// Decrypts an event, appends it to its log, and lets the features react.
    fn event(&mut self, io: &mut Io, id: ConversationId, event: Event) -> Next {
        let is_next = self.base.table.get(id).is_some_and(|conv| event.seq == conv.row.held.cursor.next());
        let opened = if is_next { self.encryption.open_event(io, &mut self.base, id, event) } else { Some(event) };
        let Some(event) = opened else {
            return Next::Reopen;
        };
        let next = self.base.table.append(io, id, event, self.base.exchange.session_id());
        self.react(io);
        next
    }

    fn unavailable(&mut self, io: &mut Io, id: ConversationId, range: &Unavailable) -> Next {
        let cursor = self.base.table.get(id).map_or(Seq(0), |conv| conv.row.held.cursor);
        if (range.from..=range.to).contains(&cursor.next()) {
            if self.encryption.hides_commits(io, &mut self.base, id, range) {
                return Next::Reopen;
            }
            encryption::show_hidden_commits(io, &mut self.base, id, &Unavailable { from: cursor.next(), ..*range });
        }
        self.base.table.append_unavailable(io, id, range)
    }

    /// Takes an inbox entry and its events.
    pub(super) fn take_line(&mut self, io: &mut Io, line: InboxLine, details: LineDetails) {
        // The entry may end a comparison, which changes the keys.
        self.react(io);
        let id = line.conversation;
        let title = if details.is_deleted { self.base.table.get(id).map(|conv| conv.row.title.clone()) } else { None };
        if self.base.table.take_line(io, &line, &details) {
            self.base.exchange.subscriptions.reopen(io, &mut self.base.table, id);
        }
        if let Some(title) = title {
            // The stream may have texts on their way.
            self.base.exchange.subscriptions.reopen(io, &mut self.base.table, id);
            deleted::archive(&mut self.base.table, io, id, title);
        }
        let edit = details.last_edit.clone();
        let notice = details.last_notice.clone();
        let head = LastMessage { seq: line.head, event: line.event };
        let shown = if notice.is_some() { [&notice, &None] } else { [&details.last_message, &edit] };
        // An entry without the extension `Unread` does not say which event is the last message.
        let named = if details.unread.is_some() {
            shown.into_iter().flatten().chain([&head]).map(|one| (one.seq, one.event.is_some())).collect()
        } else {
            Vec::new()
        };
        let message = details.last_message.as_ref().and_then(|last| last.event.clone());
        let events = [message, notice.and_then(|notice| notice.event), head.event];
        for event in events.into_iter().flatten().filter_map(|event| Event::decode_body(event).ok()) {
            self.listed_event(io, id, event);
        }
        if let Some(edit) = edit.and_then(|edit| Event::decode_body(edit.event?).ok()) {
            let edit = witness::without_keys(&mut self.base.table, id, edit);
            self.base.table.edit(id).change_last(&edit);
        }
        self.base.table.caught_up(io, id);
        self.base.table.record(id, Changed::Listed(Box::new(Listing { head: line.head, named, details })));
        self.react(io);
    }

    /// Handles the event at the head of an inbox entry, or its last message.
    pub(super) fn listed_event(&mut self, io: &mut Io, id: ConversationId, event: Event) {
        if self.base.table.get(id).is_some_and(|conv| event.seq == conv.row.held.cursor.next()) {
            self.event(io, id, event);
        } else {
            self.base.table.take_last(io, id, event);
        }
    }

    /// Appends a page that continues at the cursor. Returns false if it does not.
    pub(super) fn append(&mut self, io: &mut Io, id: ConversationId, page: FetchedPage) -> bool {
        let is_whole = self.append_events(io, id, page);
        // Also after a part of the page: the cursor must be stored together with the used keys.
        self.base.table.caught_up(io, id);
        is_whole
    }

    fn append_events(&mut self, io: &mut Io, id: ConversationId, page: FetchedPage) -> bool {
        let mut ranges = page.unavailable.into_iter().peekable();
        for event in page.events {
            while let Some(range) = ranges.next_if(|range| range.from < event.seq) {
                if self.unavailable(io, id, &range) == Next::Reopen {
                    return false;
                }
            }
            if self.event(io, id, event) == Next::Reopen {
                return false;
            }
        }
        for range in ranges {
            if self.unavailable(io, id, &range) == Next::Reopen {
                return false;
            }
        }
        self.base.table.edit(id).row.held.raise_head(page.end.head);
        true
    }

    pub(crate) fn inbox_line(&mut self, io: &mut Io, line: InboxLine) {
        let details = LineDetails::of(&line.extensions);
        self.base.exchange.inbox.line(&line, &details);
        let id = line.conversation;
        if details.is_deleted && deleted::may_drop(&self.base.table, id) {
            self.healing.cancel(&mut self.base, id);
            self.base.exchange.subscriptions.reopen(io, &mut self.base.table, id);
            deleted::drop_all(&mut self.base.table, io, &line);
            self.react(io);
        } else if let Some(line) = self.healing.unless_doubted(io, &mut self.base, line) {
            self.take_line(io, line, details);
        }
    }

    /// Handles a frame of a conversation's stream. Returns whether the outbox has to be updated.
    pub(crate) fn conversation_frame(
        &mut self,
        io: &mut Io,
        id: ConversationId,
        frame: ConversationDown,
        body: Bytes,
    ) -> bool {
        let mut effects = Effects::default();
        let is_dropped = deleted::is(&self.base.table, id);
        let (next, moved) = match frame {
            // The stream of a deleted group only asks for the outcomes of posts.
            ConversationDown::Opened(_)
            | ConversationDown::Confirmed(_)
            | ConversationDown::Event(_)
            | ConversationDown::Unavailable(_)
                if is_dropped =>
            {
                (Next::Continue, false)
            }
            ConversationDown::Opened(opened) => (self.opened(io, id, &opened), false),
            ConversationDown::Confirmed(confirmed) => {
                self.base.table.confirmed(io, id, &confirmed);
                (Next::Continue, true)
            }
            ConversationDown::Fence(fence) => {
                self.base.exchange.subscriptions.repeat_fence(io, &mut self.base.table, id, fence.number);
                (Next::Continue, false)
            }
            ConversationDown::Event(event) => {
                let age_ms = self.base.exchange.time_ms(io).saturating_sub(event.time_ms);
                self.base.exchange.subscriptions.active(io, id, age_ms);
                (self.event(io, id, event), true)
            }
            ConversationDown::Unavailable(range) => (self.unavailable(io, id, &range), true),
            ConversationDown::Posted(posted) => {
                let conv = self.base.table.edit(id);
                conv.outbox.posted(&posted, &mut effects);
                (Next::Continue, !conv.gets_events())
            }
            ConversationDown::Refused(refused) => {
                let outbox = &mut self.base.table.edit(id).outbox;
                if let Some(reason) = Refused::moderation_reason(body) {
                    outbox.note_moderation(&refused, reason, &mut effects);
                }
                outbox.refused(&refused, io.now_ms(), io.random(), &mut effects);
                if refused.code == ErrorCode::WrongEpoch {
                    encryption::wrong_epoch(&mut self.base, id);
                }
                if refused.code == ErrorCode::RateLimited && !refused.consumed {
                    self.base.table.posts_limited(io, id, refused.retry_after_ms);
                }
                (Next::Continue, true)
            }
            ConversationDown::Receipt(receipt) => {
                let conv = self.base.table.edit(id);
                conv.receipts.update(receipt.account, receipt.delivered, receipt.read);
                if conv.row.settings.key().is_some() {
                    // The ticks depend on which member is the backend's bot.
                    self.base.table.profiles_mut().request_name(io, receipt.account);
                }
                (Next::Continue, false)
            }
            // The caller gives these to the feeds. They do not change the table.
            ConversationDown::StreamedList(_) | ConversationDown::StreamedText(_) => return false,
            ConversationDown::Closed(closed) => {
                self.base.exchange.stream_closed(io, &mut self.base.table, id, closed.code, Some(closed.last_seq));
                (Next::Continue, false)
            }
        };
        if effects != Effects::default() {
            self.base.table.outbox_effects(io, id, effects);
        }
        if is_dropped {
            deleted::end_posts(&mut self.base.table, io, id, true);
        }
        if next == Next::Reopen || (is_dropped && self.base.table.outbox(id).is_empty()) {
            self.base.exchange.subscriptions.reopen(io, &mut self.base.table, id);
        }
        moved
    }

    fn opened(&mut self, io: &mut Io, id: ConversationId, opened: &Opened) -> Next {
        let has_moved = self.base.table.set_encrypted(id, opened.mode == StreamMode::Encrypted);
        if has_moved
            || (self.base.table.opens(id) && self.encryption.seeks_welcome(io, &mut self.base, id, opened.head))
        {
            return Next::Reopen;
        }
        self.base.table.opened(io, id, opened, self.base.exchange.session_id())
    }

    /// Completes the frames that a stream has brought at once. `moved`: one of them requires an
    /// update of the outbox.
    pub(crate) fn frames_read(&mut self, io: &mut Io, id: ConversationId, moved: bool) {
        if moved {
            self.base.table.caught_up(io, id);
        }
        self.base.exchange.subscriptions.touch(id);
    }
}
