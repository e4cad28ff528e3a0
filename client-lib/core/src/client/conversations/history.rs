//! Fetches older messages.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::Fetch;
use rove_protocol::registry::ErrorCode;

use super::Conversations;
use super::exchange::{FetchTicket, FetchedPage, PATIENCE_MS, events_from, is_overload, overload_ms};
use crate::client::io::Io;
use crate::client::{Answer, CallId};
use crate::error::Error;

#[derive(Debug)]
pub(super) struct Older {
    pub(super) call: CallId,
    conversation: ConversationId,
    /// The last seq that is not needed. Everything between it and the device's range is fetched.
    wanted: Seq,
    deadline_ms: u64,
    not_before_ms: u64,
    is_fetching: bool,
}

impl Conversations {
    pub(super) fn fetches_lost(&mut self) {
        for older in &mut self.older {
            older.is_fetching = false;
        }
        self.jumps.values_mut().for_each(|jump| jump.is_fetching = false);
    }

    pub(crate) fn fetch_older(&mut self, io: &Io, call: CallId, conversation: ConversationId, before: Seq, limit: u32) {
        let wanted = Seq(before.0.saturating_sub(1).saturating_sub(u64::from(limit)));
        let deadline_ms = io.now_ms() + PATIENCE_MS;
        self.older.push(Older { call, conversation, wanted, deadline_ms, not_before_ms: 0, is_fetching: false });
    }

    pub(super) fn renew_older(&mut self, io: &Io) {
        let renewed_ms = io.now_ms() + PATIENCE_MS;
        self.older.iter_mut().for_each(|older| older.deadline_ms = renewed_ms);
        self.jumps.values_mut().for_each(|jump| jump.deadline_ms = renewed_ms);
    }

    pub(super) fn advance_older(&mut self, io: &mut Io) {
        let now_ms = io.now_ms();
        let is_connected = self.base.exchange.session().is_some();
        let mut older = std::mem::take(&mut self.older);
        older.retain_mut(|older| {
            let held = self.base.table.get_or_add(older.conversation).row.held;
            if held.floor <= older.wanted {
                self.done_when_stored(io, older.call, Answer::First(held.floor.next()));
                return false;
            }
            if older.deadline_ms <= now_ms {
                self.not_fetched(io, older.call, Error::Timeout("loading older messages"));
                return false;
            }
            if !is_connected && self.reads.has(older.call) {
                // The feed shows the stored events.
                self.not_fetched(io, older.call, Error::Timeout("loading older messages"));
                return false;
            }
            io.wake_at(older.deadline_ms);
            if older.is_fetching || !is_connected || self.base.exchange.doubts.has(older.conversation) {
                return true;
            }
            if older.not_before_ms > now_ms {
                io.wake_at(older.not_before_ms);
                return true;
            }
            older.is_fetching = true;
            let limit = u32::try_from(held.floor.0 - older.wanted.0).unwrap_or(u32::MAX).clamp(1, limits::PAGE_EVENTS);
            let fetch = events_from(older.conversation, held.floor.next(), limit, held.head);
            self.base.exchange.fetches.fetch(FetchTicket::Older(older.call), Fetch { backward: true, ..fetch });
            true
        });
        self.older = older;
    }

    /// Handles a page that ends where the device's range begins, or its refusal.
    pub(super) fn older_fetched(&mut self, io: &mut Io, call: CallId, page: Result<FetchedPage, ErrorCode>) {
        let mut not_before_ms = 0;
        let result = match page {
            Ok(page) if self.base.table.prepend(io, &page.end, &page.events, &page.unavailable) => None,
            // There are no older events.
            Ok(page) => Some(Ok(self.base.table.get_or_add(page.end.conversation).row.held.floor.next())),
            Err(code) if is_overload(code) => {
                not_before_ms = io.now_ms() + overload_ms(io, 0);
                None
            }
            Err(code) => {
                let message = "older messages could not be loaded".to_owned();
                Some(Err(Error::Server { code, message, retry_after_ms: 0 }))
            }
        };
        // Another page may have answered this command already.
        let Some(at) = self.older.iter().position(|older| older.call == call) else { return };
        let Some(result) = result else {
            (self.older[at].is_fetching, self.older[at].not_before_ms) = (false, not_before_ms);
            return;
        };
        self.older.remove(at);
        match result {
            Ok(first) => self.done_when_stored(io, call, Answer::First(first)),
            Err(error) => self.not_fetched(io, call, error),
        }
    }
}
