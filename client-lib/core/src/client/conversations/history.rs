//! Fetches older messages, and the events that have to be counted.

use std::collections::{BTreeSet, VecDeque};

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::Fetch;
use rove_protocol::registry::ErrorCode;

use super::Conversations;
use super::exchange::{FetchTicket, FetchedPage, PATIENCE_MS, events_from, is_overload, overload_ms};
use crate::client::io::Io;
use crate::client::{Answer, CallId};
use crate::error::Error;

/// The shortest time between two counts. A busy conversation causes one page in this time, and not
/// one for each inbox entry.
const COUNT_EVERY_MS: u64 = 10_000;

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

/// The conversations whose unread messages have to be counted.
#[derive(Debug, Default)]
pub(super) struct Counting {
    /// Conversations with missing events that the server has not counted.
    pub(super) uncounted: BTreeSet<ConversationId>,
    /// Whether the first count of this session is complete.
    pub(super) is_done_once: bool,
    /// The conversations of the current count, each with the first seq of its last page.
    round: VecDeque<(ConversationId, Option<u64>)>,
    is_fetching: bool,
    not_before_ms: u64,
}

impl Conversations {
    pub(super) fn fetches_lost(&mut self) {
        for older in &mut self.older {
            older.is_fetching = false;
        }
        self.jumps.values_mut().for_each(|jump| jump.is_fetching = false);
    }

    pub(super) fn counts_lost(&mut self) {
        let uncounted = self.base.table.iter().filter(|conv| conv.is_uncounted()).map(|conv| conv.row.id).collect();
        self.counting = Counting { uncounted, ..Counting::default() };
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

    /// Fetches the missing events of the next conversation that has to be counted.
    pub(super) fn count(&mut self, io: &mut Io) {
        while self.base.exchange.has_all_lines() && !self.counting.is_fetching {
            if let Some((id, last)) = self.counting.round.front().copied() {
                match self.base.exchange.missing(&self.base.table, id).filter(|fetch| last != Some(fetch.at)) {
                    Some(fetch) => {
                        self.counting.round[0].1 = Some(fetch.at);
                        self.counting.is_fetching = true;
                        self.base.exchange.fetches.fetch(FetchTicket::Count, fetch);
                    }
                    None => self.counted_one(),
                }
                continue;
            }
            let is_early = self.counting.not_before_ms > io.now_ms();
            if !self.counting.uncounted.is_empty() && !is_early {
                let round = std::mem::take(&mut self.counting.uncounted);
                self.counting.round = round.into_iter().map(|id| (id, None)).collect();
                self.counting.not_before_ms = io.now_ms() + COUNT_EVERY_MS;
                continue;
            }
            if !std::mem::replace(&mut self.counting.is_done_once, true) {
                self.base.table.show_list_again();
            }
            if is_early && !self.counting.uncounted.is_empty() {
                io.wake_at(self.counting.not_before_ms);
            }
            return;
        }
    }

    /// Handles the end of a fetch. A conversation whose page was not taken counts as done.
    pub(super) fn count_fetched(&mut self, is_taken: bool) {
        self.counting.is_fetching = false;
        if !is_taken {
            self.counted_one();
        }
    }

    fn counted_one(&mut self) {
        if let Some((id, _)) = self.counting.round.pop_front() {
            self.base.table.show_again(id);
        }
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
