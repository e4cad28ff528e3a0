//! Follows the server's journals of erased texts, also in conversations that are closed, left or
//! blocked (spec, section 6.14).
//!
//! Only an inbox entry makes a conversation due, so unchanged ones cost nothing. A device that has
//! the events of all new erasures asks nothing either.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::{ConversationId, MessageId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{self, Body as _, Fetch, GetErasures, JournalCursor, JournalPage, Response};
use rove_protocol::registry::{ErasureKind, ErrorCode};

use super::Feature;
use super::loader::{Handle, Load, Loader};
use crate::client::Query;
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::RequestTicket;
use crate::client::conversations::table::erasing;
use crate::client::conversations::table::{Changed, view};
use crate::client::io::{Io, LinkEvent};
use crate::messages::erasure::Erasure;
use crate::outbox::Pending;
use crate::storage::record::JournalProgress;
use crate::storage::store::Change;

/// The wait after a refusal, or an answer of a node that lags.
const RETRY_MS: u64 = 5_000;
/// The longest wait for each member during a session: 50 s in the largest group. So its devices
/// together send about 400 requests a second, however often its members edit.
const MEMBER_MS: u64 = 5;

/// A conversation whose journal is ahead of the device.
#[derive(Debug, Clone, Copy)]
struct Due {
    at_ms: u64,
    /// A stream must have brought the events up to here.
    head: Seq,
    /// These events tell of all erasures after this one.
    unannounced: MessageId,
    was_asked: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Erasures {
    due: BTreeMap<ConversationId, Due>,
    /// The cursors of the unanswered request.
    asked: Vec<JournalCursor>,
    /// The conversations in which a text was erased for an edit that the device lacks.
    edited: BTreeSet<ConversationId>,
    fetch: Handle<()>,
    /// The edits of the last answer. Only their stored events prove the encrypted ones, and tell
    /// which previews of web pages stay.
    unproven: Vec<(ConversationId, Seq)>,
    proof: Handle<()>,
    /// True once the first erasures of the session are done. `is_up_to_date` waits for it.
    is_done_once: bool,
}

impl Erasures {
    pub(crate) fn is_done_once(&self) -> bool {
        self.is_done_once
    }

    pub(crate) fn advance(&mut self, io: &mut Io, base: &mut Base, loader: &mut Loader) {
        if !self.unproven.is_empty() && !self.proof.is_running() {
            let edits = std::mem::take(&mut self.unproven);
            self.proof = loader.start(move |load| erase_replaced(load, edits));
        }
        if !self.asked.is_empty() || self.proof.is_running() || !base.exchange.has_all_lines() {
            return;
        }
        if !self.due.is_empty() && base.exchange.session().is_some() {
            self.ask(io, base);
        }
        while !self.fetch.is_running()
            && let Some(id) = self.edited.pop_first()
        {
            if let Some(fetch) = base.exchange.rest(&base.table, id) {
                // An edit after the known head may have replaced the missing one by now.
                let fetch = Fetch { limit: limits::PAGE_EVENTS, ..fetch };
                self.fetch = loader.start(async move |mut load| _ = load.catch_up(fetch).await);
            }
        }
        // The inbox may have overtaken `Welcome`.
        let is_idle = self.asked.is_empty()
            && !self.fetch.is_running()
            && (self.due.is_empty() || base.exchange.session().is_some());
        if is_idle && !std::mem::replace(&mut self.is_done_once, true) {
            base.table.show_list_again();
        }
    }

    fn ask(&mut self, io: &mut Io, base: &mut Base) {
        self.due.retain(|id, due| {
            let Some(row) = base.table.get(*id).map(|conv| &conv.row) else { return false };
            let progress = JournalProgress::of(row);
            let has_events = row.held.cursor >= due.head;
            // An earlier release has stored events, and has not erased all that they replace.
            if progress.is_behind() && has_events && progress.done >= due.unannounced.max(MessageId(1)) {
                erasing::followed(&mut base.table, io, *id, progress.newest);
                return false;
            }
            // An app that waits for `is_up_to_date` must not show a text that no event erases.
            let is_urgent = !self.is_done_once && !due.was_asked && progress.done < due.unannounced;
            if progress.is_behind() && (has_events || is_urgent || !base.exchange.is_streamed(&base.table, *id)) {
                if io.now_ms() < due.at_ms {
                    io.wake_at(due.at_ms);
                } else if self.asked.len() < limits::JOURNALS {
                    due.was_asked = true;
                    self.asked.push(JournalCursor::new(*id, progress.done));
                }
            }
            progress.is_behind()
        });
        if !self.asked.is_empty() {
            let body = GetErasures::new(self.asked.clone().into());
            base.exchange.requests.ask(RequestTicket::Erasures, &body);
        }
    }

    pub(crate) fn answered(&mut self, io: &mut Io, base: &mut Base, response: &Response) {
        let found = if response.code == ErrorCode::None {
            message::Erasures::decode_body(response.body.clone()).ok()
        } else {
            None
        };
        let pages = found.map(|found| found.pages.into_vec()).unwrap_or_default();
        for (at, JournalCursor { conversation: id, after, .. }) in
            std::mem::take(&mut self.asked).into_iter().enumerate()
        {
            match (pages.get(at), self.due.get_mut(&id)) {
                (Some(page), _) if page.conversation == id && page.until > after => self.take(io, base, after, page),
                (page, Some(due)) if page.is_some() || pages.is_empty() => {
                    due.at_ms = io.now_ms() + RETRY_MS.max(response.retry_after_ms.into());
                    if page.is_some() {
                        erasing::exhausted(&mut base.table, io, id);
                    }
                }
                // The response was full.
                _ => {}
            }
        }
    }

    fn take(&mut self, io: &mut Io, base: &mut Base, after: MessageId, page: &JournalPage) {
        let id = page.conversation;
        // After a restore, the same seqs may be other events.
        if base.exchange.doubts.has(id) {
            return;
        }
        let Some(conv) = base.table.get(id) else { return };
        let cursor = conv.row.held.cursor;
        let is_encrypted = conv.is_encrypted();
        let is_next = JournalProgress::of(&conv.row).done == after;
        let mut highest = Seq(0);
        for entry in page.erasures.iter() {
            if entry.kind == ErasureKind::Edited && entry.before <= cursor {
                self.unproven.push((id, entry.before));
            }
            let Some(erasure) = Erasure::of_journal(*entry, is_encrypted) else { continue };
            highest = highest.max(entry.seq);
            if matches!(erasure, Erasure::Edited { message, before, is_visible: true } if message <= cursor && cursor < before)
            {
                self.edited.insert(id);
            }
            erasing::without_event(&mut base.table, io, id, erasure);
        }
        if base.table.get(id).is_some_and(|conv| conv.outdated_last().is_some()) {
            self.edited.insert(id);
        }
        match self.due.get_mut(&id) {
            // The text may be on its way.
            Some(due) if highest > cursor && base.exchange.is_streamed(&base.table, id) => due.head = highest,
            _ if is_next => erasing::followed(&mut base.table, io, id, page.until),
            _ => {}
        }
        base.table.store_row(io, id);
    }
}

/// Erases what these stored edits replace. An earlier release or an archive may have stored them.
async fn erase_replaced(mut load: Load, edits: Vec<(ConversationId, Seq)>) {
    for (conversation, edit) in edits.into_iter().rev() {
        let rows = load.read(conversation, Query::After(Seq(edit.0.saturating_sub(1)), 1)).await;
        for erasure in rows.and_then(|rows| view::decode(&rows)).unwrap_or_default().iter().filter_map(Erasure::of) {
            load.io.write(Change::Erase { conversation, erasure });
        }
    }
}

/// Cancels the queued edits and reactions of messages that have left the store.
pub(crate) fn stored(io: &mut Io, base: &mut Base, change: &Change) {
    let Change::Erase { conversation, erasure } = change else { return };
    let is_void = |post: &&Pending<'_>| {
        post.draft.kind.adds_text() && post.draft.state.deferred.is_none() && erasure.removes(post.draft.refers_to)
    };
    let pending = base.table.get(*conversation).map(|conv| conv.outbox.pending()).unwrap_or_default();
    for local in pending.iter().filter(is_void).map(|post| post.local).collect::<Vec<_>>() {
        base.table.cancel_post(io, *conversation, local);
    }
}

impl Feature for Erasures {
    fn changed(&mut self, io: &mut Io, base: &mut Base, id: ConversationId, changed: &Changed) {
        let unannounced = match changed {
            Changed::Listed(listing) => listing.details.journal.unwrap_or_default().unannounced,
            Changed::Journal => MessageId(u64::MAX),
            _ => return,
        };
        let Some(row) = base.table.get(id).map(|conv| &conv.row).filter(|row| JournalProgress::of(row).is_behind())
        else {
            return;
        };
        let waits = self.is_done_once && row.member_count > limits::RECEIPT_MEMBERS;
        let at_ms = if waits { io.now_ms() + io.random() % (u64::from(row.member_count) * MEMBER_MS) } else { 0 };
        let at_ms = self.due.get(&id).map_or(at_ms, |due| due.at_ms);
        self.due.insert(id, Due { at_ms, head: row.held.head, unannounced, was_asked: false });
    }

    fn link_event(&mut self, _: &mut Io, _: &mut Base, event: &LinkEvent) {
        if let LinkEvent::Ended = event {
            self.asked = Vec::new();
            self.is_done_once = false;
            self.due.values_mut().for_each(|due| due.at_ms = 0);
        }
    }
}
