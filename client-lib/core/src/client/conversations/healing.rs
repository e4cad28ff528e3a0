//! Brings the store into line with a cluster that was restored from a backup.
//!
//! 1. `Welcome` names a restore that the store does not have. The client drops its inbox cursors
//!    and its names, and connects again. It has used nothing of the first connection, because
//!    other streams are read only after `Welcome`.
//! 2. Every conversation is *doubted*: it gets no stream, and its inbox entry waits. So events of
//!    the two logs never mix.
//! 3. An entry that names the newest event that the device knows ends the doubt. The other
//!    conversations are [compared](crate::comparison) with the server, one at a time.
//! 4. If events are lost, one transaction deletes the stored events and keeps the device's own lost
//!    messages as refused posts. An encrypted conversation loses only the lost events. A
//!    conversation that the server does not have leaves the list.
//! 5. The store gets the time of the restore last. So a client that is killed begins again, and
//!    finds nothing to do where it has finished.
//!
//! A cluster that was restored from copies of its disks names no restore. There, `LogReplaced` or
//! `NotFound` starts the comparison of one conversation.

use rove_protocol::ids::{ConversationId, MessageId, PostTag, Seq};
use rove_protocol::message::{
    Body as _, ConversationInfo, Event, InboxLine, KnownEvent, LineDetails, Restore, Settings,
};
use rove_protocol::registry::{ErrorCode, Role};

use super::Conversations;
use super::exchange::{Doubt, FetchTicket, FetchedPage, overload_ms};
use super::table::Changed;
use crate::client::io::{Io, ReadTicket};
use crate::client::{Action, Note, Query, Rows};
use crate::comparison::{Comparison, Difference, Step, id_of};
use crate::consent::Standing;
use crate::error::Error;
use crate::outbox::Effects;
use crate::preference::{Flags, Preference};
use crate::store::{Change, RESTORE};
use crate::timeline::has_expired;

/// The shortest wait after a failed step. After a restore, all clients come to one node at once.
const RETRY_MS: u32 = 1_000;

#[derive(Debug, Default)]
pub(super) struct Healing {
    /// True until the restore is in the store, which happens after the last comparison.
    is_unfinished: bool,
    current: Option<Comparison>,
    /// True while the current comparison waits for a read of the store or a page of the server.
    is_waiting: bool,
}

impl Healing {
    /// Drops the current comparison. The node of the next session may lag, so it begins again.
    pub(super) fn session_over(&mut self) {
        (self.current, self.is_waiting) = (None, false);
    }
}

impl Conversations {
    /// Handles the restore that a `Welcome` names. Returns whether the session must begin again.
    pub(crate) fn restored(&mut self, io: &mut Io, restore: Restore) -> bool {
        if std::mem::replace(&mut io.restored_ms, restore.restored_ms) == restore.restored_ms {
            return false;
        }
        let is_empty = !self.base.exchange.inbox.forget_cursors(io) && self.base.table.iter().next().is_none();
        self.base.exchange.doubts.doubt_all(&self.base.table);
        self.healing = Healing { is_unfinished: true, ..Healing::default() };
        for id in self.base.table.ids() {
            self.base.table.record(id, Changed::Healing);
        }
        self.base.table.profiles_mut().forget_names(io);
        self.doubt_packages();
        io.act(Action::Note(Note::Restored(restore)));
        !is_empty
    }

    /// Returns an inbox entry, unless it has to wait for the comparison of its conversation.
    pub(super) fn unless_doubted(&mut self, io: &mut Io, line: InboxLine) -> Option<InboxLine> {
        let id = line.conversation;
        let (Some(doubt), Some(conv)) = (self.base.exchange.doubts.get_mut(id), self.base.table.get(id)) else {
            return Some(line);
        };
        let head = KnownEvent { seq: line.head, message_id: line.last_message_id };
        let is_same = head == KnownEvent { seq: conv.row.held.head, message_id: conv.row.last_message_id }
            && conv.outbox.acknowledged().all(|posted| posted.message_id <= head.message_id);
        let is_current = self.healing.current.as_ref().is_some_and(|current| current.conversation == id);
        doubt.line = Some(line);
        if is_same && !doubt.is_refused && !is_current {
            self.heal(io, id, &Difference::none_up_to(head));
        }
        None
    }

    pub(super) fn advance_healing(&mut self, io: &mut Io) {
        // Until the inbox is complete, its entries may make comparisons unnecessary.
        if self.base.exchange.session().is_none()
            || (self.healing.is_unfinished && !self.base.exchange.inbox.is_synced())
        {
            return;
        }
        // A read of an earlier session may still be under way.
        while !self.healing.is_waiting && !io.has_read(ReadTicket::Comparison) {
            let Some(comparison) = self.healing.current.take().or_else(|| self.next_comparison(io)) else { break };
            let id = comparison.conversation;
            match comparison.step() {
                Step::Read(before, limit) => io.read(ReadTicket::Comparison, id, Query::Before(before, limit)),
                Step::Fetch(fetch) => self.base.exchange.fetches.fetch(FetchTicket::Compare, fetch),
                Step::Done => {
                    self.heal(io, id, &comparison.difference);
                    continue;
                }
            }
            (self.healing.current, self.healing.is_waiting) = (Some(comparison), true);
        }
        if self.base.exchange.doubts.is_empty() && std::mem::take(&mut self.healing.is_unfinished) {
            io.write(Change::Inbox(RESTORE, MessageId(io.restored_ms)));
        }
    }

    /// Begins to compare a doubted conversation. Those that need a stream go first.
    fn next_comparison(&mut self, io: &mut Io) -> Option<Comparison> {
        let doubted = self.base.exchange.doubts.all();
        let is_due = |id: &ConversationId| doubted.get(id).is_some_and(|doubt| doubt.not_before_ms <= io.now_ms());
        let Some(id) = self.base.exchange.subscriptions.ids().chain(doubted.keys().copied()).find(is_due) else {
            io.wake_at(doubted.values().map(|doubt| doubt.not_before_ms).min()?);
            return None;
        };
        let is_refused = doubted.get(&id).is_some_and(|doubt| doubt.is_refused);
        let (me, limit) = ((self.base.table.me().account, self.base.table.me().device), self.base.table.outbox_posts());
        let conv = self.base.table.get_or_add(id);
        let held = conv.row.held;
        let last = conv.last.as_ref().filter(|last| last.seq > held.cursor || held.is_empty()).map(id_of);
        // If the server names no restore, inbox entries may have added new events to the old log.
        let proves_up_to = held.known.filter(|_| is_refused).map_or(Seq(u64::MAX), |known| known.seq);
        Some(Comparison::new(id, me, limit, proves_up_to, conv.outbox.acknowledged().chain(last).collect()))
    }

    /// Returns the comparison that has waited for an answer.
    fn answered_comparison(&mut self) -> Option<&mut Comparison> {
        self.healing.is_waiting = false;
        self.healing.current.as_mut()
    }

    pub(super) fn compare_rows(&mut self, io: &mut Io, rows: Result<Rows, Error>) {
        let Ok(Rows::Events(rows)) = rows else { return self.compare_later(io) };
        let oldest = rows.first().map(|(seq, _)| *seq);
        // A damaged event must not stop the healing.
        let events = rows.into_iter().filter_map(|(_, encoded)| Event::decode_body(encoded).ok()).collect();
        if let Some(comparison) = self.answered_comparison() {
            comparison.read(oldest, events);
        }
    }

    pub(super) fn comparison_fetched(&mut self, io: &mut Io, page: Result<FetchedPage, ErrorCode>) {
        match (self.answered_comparison(), page) {
            (Some(comparison), Ok(page)) => comparison.page(&page.events, &page.unavailable),
            (comparison, Err(code)) => {
                if !comparison.is_some_and(|comparison| comparison.refused(code)) {
                    self.compare_later(io);
                }
            }
            (None, Ok(_)) => {}
        }
    }

    /// Gives up the current comparison for now, because the store or the server has failed.
    pub(super) fn compare_later(&mut self, io: &mut Io) {
        let not_before_ms = io.now_ms() + overload_ms(io, RETRY_MS);
        let id = self.answered_comparison().map(|comparison| comparison.conversation);
        self.healing.current = None;
        if let Some(doubt) = id.and_then(|id| self.base.exchange.doubts.get_mut(id)) {
            doubt.not_before_ms = not_before_ms;
        }
    }

    /// Removes what the server has lost from a conversation, and ends the doubt.
    fn heal(&mut self, io: &mut Io, id: ConversationId, difference: &Difference) {
        let Doubt { line, is_refused, .. } = self.base.exchange.doubts.end(id);
        let common = difference.common.unwrap_or(KnownEvent { seq: Seq(0), message_id: MessageId(0) });
        self.keep_lost_posts(io, id, common.seq, difference);
        let row = &self.base.table.edit(id).row;
        let (read, newest) = (row.read.min(common.seq), row.last_message_id);
        let has_lost = is_refused || difference.has_lost || row.held.cursor > common.seq;
        if is_refused {
            self.doubt_packages();
        }
        if self.base.table.opens(id) {
            self.keys_outlived_log(id, common.seq);
        }
        if has_lost && self.base.table.opens(id) && common.seq > Seq(0) {
            self.base.table.truncate(io, id, common);
        } else if has_lost {
            self.base.table.forget(io, id);
        } else {
            self.base.table.lower_head(id, common);
        }
        let conv = self.base.table.edit(id);
        // The server may have lost the read position and the fence too.
        (conv.row.read, conv.row.read_sent, conv.read_confirmed, conv.transit.fence) = (read, Seq(0), Seq(0), 0);
        conv.transit.was_requested = false;
        if difference.is_absent {
            let (is_encrypted, row) = (conv.is_encrypted(), &mut conv.row);
            // If lost messages keep it in the list, it stays in its place.
            (row.role, row.member_count, row.last_message_id) = (Role::None, 0, newest);
            (row.flags, row.notify) = (Flags::default(), Preference::default());
            (row.settings, row.asking) = (Settings::default(), Vec::new());
            self.base.table.set_encrypted(id, is_encrypted);
            self.base.table.set_standing(io, id, Standing::Normal);
        }
        if let Some(line) = line {
            let details = LineDetails::of(&line.extensions);
            self.take_line(io, line, details);
        }
        self.base.table.store_row(io, id);
        self.base.exchange.subscriptions.wake(io, id);
        self.base.table.show_list_again();
    }

    fn keep_lost_posts(&mut self, io: &mut Io, id: ConversationId, common: Seq, difference: &Difference) {
        let (now_ms, mut effects) = (self.base.exchange.time_ms(io), Effects::default());
        for message in difference.own_messages().filter(|message| !has_expired(message, now_ms)) {
            let ids = (self.base.table.next_local(), PostTag(io.random_bytes()));
            self.base.table.edit(id).outbox.keep_lost(ids, message, &mut effects);
        }
        self.base.table.edit(id).outbox.log_replaced(common, &difference.unstored, &mut effects);
        self.base.table.outbox_effects(io, id, effects);
    }

    /// Handles the answer to `Exchange::create_again`. If it is a refusal, the next stream refuses
    /// the posts.
    pub(super) fn created_again(&mut self, io: &mut Io, id: ConversationId, info: Option<ConversationInfo>) {
        if let Some(info) = info {
            self.base.table.described(io, &info, None);
        }
        self.base.table.record(id, Changed::Healing);
        self.base.exchange.subscriptions.wake(io, id);
    }
}
