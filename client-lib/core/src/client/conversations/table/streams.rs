//! How the beginning, the confirmation and the end of its stream change a conversation.

use rove_protocol::ids::ConversationId;
use rove_protocol::message::{Confirmed, Mark, Open, Opened};
use rove_protocol::registry::{ErrorCode, EventKind, Role, StreamMode};

use super::changed::Changed;
use super::conversation::Conversation;
use super::log::Next;
use super::{Concern, Table, erasing};
use crate::client::ConnectionId;
use crate::client::io::Io;
use crate::messages::erasure::Erasure;
use crate::outbox::{self, Draft, Effects};
use crate::storage::store::Change;

impl Table {
    /// Prepares for a new stream with this many unanswered posts, and returns its first frame.
    pub(crate) fn stream_opening(&mut self, id: ConversationId, window: usize) -> Open {
        self.choose_start(id);
        let Conversation { row, outbox, transit, .. } = self.all.untracked(id);
        outbox.stream_opening(window);
        transit.marks.forget_stream();
        (transit.limited_until_ms, transit.pulls) = (0, false);
        let held = row.held;
        transit.opened_head = held.head;
        let open = Open::new(id, held.cursor, held.head, outbox.open_writer())
            .with_known(held.known)
            .with_fence(transit.fence)
            .quiet();
        let stays_open = row.record.is_dropped || (row.role == Role::None && outbox.begin_retracting());
        if stays_open { open.retracting() } else { open }
    }

    /// Takes the server's answer to `Open` in this session.
    pub(crate) fn opened(
        &mut self,
        io: &mut Io,
        id: ConversationId,
        opened: &Opened,
        session: Option<ConnectionId>,
    ) -> Next {
        let opens = self.opens(id);
        let events = self.initial_events;
        let Some(conv) = self.all.edit_known(id) else { return Next::Reopen };
        conv.row.held.raise_head(opened.head);
        if conv.may_start_anywhere() && !opens && opened.head.0 > events.saturating_mul(2) {
            // The log is longer than expected. The next stream begins near its head.
            return Next::Reopen;
        }
        conv.transit.compared = session;
        // An inbox entry with a newer role may have overtaken this frame.
        if opened.head >= conv.row.held.head {
            conv.row.role = opened.role;
        }
        conv.row.member_count = opened.member_count;
        conv.row.read = conv.row.read.max(opened.read);
        conv.read_confirmed = conv.read_confirmed.max(opened.read);
        conv.row.read_sent = conv.row.read_sent.max(opened.read);
        conv.transit.pulls = opened.mode == StreamMode::Pull;
        conv.transit.marks.opened(opened.read);
        conv.outbox.stream_opened();
        self.store_row(io, id);
        Next::Continue
    }

    /// Handles the confirmed head. The caller then calls [`Self::caught_up`].
    pub(crate) fn confirmed(&mut self, io: &mut Io, id: ConversationId, confirmed: &Confirmed) {
        let Some(conv) = self.all.edit_known(id) else { return };
        conv.row.held.raise_head(confirmed.head);
        let mut effects = Effects::default();
        conv.outbox.confirmed(confirmed.last_post_no, confirmed.head, &mut effects);
        self.outbox_effects(io, id, effects);
    }

    /// Completes the events that have arrived at once: updates the outbox, and stores the row.
    pub(crate) fn caught_up(&mut self, io: &mut Io, id: ConversationId) {
        let Some(conv) = self.all.edit_known(id) else { return };
        let mut effects = Effects::default();
        conv.outbox.caught_up(conv.row.held.cursor, &mut effects);
        let taken_back = if conv.gets_events() { Vec::new() } else { conv.outbox.end_retractions(&mut effects) };
        self.outbox_effects(io, id, effects);
        for (before, Draft { kind, refers_to: message, .. }) in taken_back {
            let erasure = match kind {
                EventKind::Deletion => Erasure::Deleted(message),
                _ => Erasure::Unreacted { message, before, author: self.me.account },
            };
            erasing::without_event(self, io, id, erasure);
        }
        self.store_row(io, id);
    }

    /// Refuses the queued posts, because the server has ended the stream: the account is not a
    /// member, or the conversation does not exist. The client already has every event that the
    /// account may see, including its own posts. With `retracts`, deletions wait for the next
    /// stream.
    pub(crate) fn refuse_posts(&mut self, io: &mut Io, id: ConversationId, code: ErrorCode, retracts: bool) {
        let Some(conv) = self.all.edit_known(id) else { return };
        conv.row.role = Role::None;
        let mut effects = Effects::default();
        conv.outbox.refuse(code, retracts, &mut effects);
        self.outbox_effects(io, id, effects);
        self.store_row(io, id);
    }

    /// Returns the `Mark` that is due, or when one will be.
    pub(crate) fn next_mark(&mut self, id: ConversationId, now_ms: u64, is_closing: bool) -> Result<Mark, Option<u64>> {
        self.all.untracked(id).mark(now_ms, is_closing)
    }

    /// Asks the server to confirm the read position soon.
    pub(crate) fn await_read(&mut self, id: ConversationId) {
        self.all.untracked(id).await_read();
        self.record(id, Changed::Sendable);
    }

    /// Handles the end of the session, for a conversation that had a stream.
    pub(crate) fn session_lost(&mut self, id: ConversationId) {
        let conv = self.all.edit(id);
        conv.outbox.stream_lost();
        conv.transit.typing.clear();
        conv.transit.marks.forget_stream();
    }

    /// Lets the next session send the unconfirmed read positions, also those of ended streams.
    pub(crate) fn marks_lost(&mut self) {
        for id in self.ids_with(Concern::Sending) {
            self.mark_lost(id);
        }
    }

    /// Lets a conversation without a stream send its read position again, unless it is confirmed.
    pub(crate) fn mark_lost(&mut self, id: ConversationId) {
        if self.all.untracked(id).mark_lost() {
            self.record(id, Changed::Row);
        }
    }

    /// Handles a change that is in the store now. Returns a conversation that may send more.
    pub(crate) fn stored(&mut self, change: &Change) -> Option<ConversationId> {
        match change {
            Change::Conversation(row) => {
                // A row of a log that was replaced does not apply to the new one.
                let conv = Some(self.all.untracked(row.id)).filter(|conv| conv.row.held.epoch == row.held.epoch)?;
                conv.transit.stored = row.held.cursor;
                Some(row.id)
            }
            Change::Outbox { conversation, change: outbox::Change::Put(item) } => {
                self.outbox(*conversation).item_stored(item);
                Some(*conversation)
            }
            _ => None,
        }
    }
}
