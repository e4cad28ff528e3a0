//! Fetches missing events if it is unknown how many of them are unread messages.
//!
//! This happens for a moment after the user has read something here, until the server knows about
//! it, and for an inbox entry without the extension `Unread`.

use std::collections::{BTreeSet, VecDeque};

use rove_protocol::ids::ConversationId;

use super::Feature;
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::FetchTicket;
use crate::client::conversations::table::{Changed, Concern, Conversation};
use crate::client::io::{Io, LinkEvent};
use crate::small;

/// The shortest time between two counts. A busy conversation causes one page in this time, and not
/// one for each inbox entry.
const COUNT_EVERY_MS: u64 = 10_000;

/// The conversations whose unread messages have to be counted.
#[derive(Debug, Default)]
pub(crate) struct Counting {
    /// Conversations with missing events that the server has not counted.
    uncounted: BTreeSet<ConversationId>,
    /// Whether the first count of this session is complete.
    is_done_once: bool,
    /// The conversations of the current count, each with the first seq of its last page.
    round: VecDeque<(ConversationId, Option<u64>)>,
    is_fetching: bool,
    not_before_ms: u64,
}

impl Counting {
    pub(crate) fn is_done_once(&self) -> bool {
        self.is_done_once
    }

    /// Fetches the missing events of the next conversation that has to be counted.
    pub(crate) fn advance(&mut self, io: &mut Io, base: &mut Base) {
        while base.exchange.has_all_lines() && !self.is_fetching {
            if let Some((id, last)) = self.round.front().copied() {
                match base.exchange.missing(&base.table, id).filter(|fetch| last != Some(fetch.at)) {
                    Some(fetch) => {
                        self.round[0].1 = Some(fetch.at);
                        self.is_fetching = true;
                        base.exchange.fetches.fetch(FetchTicket::Count, fetch);
                    }
                    None => self.counted_one(base),
                }
                continue;
            }
            let is_early = self.not_before_ms > io.now_ms();
            if !self.uncounted.is_empty() && !is_early {
                let round = std::mem::take(&mut self.uncounted);
                self.round = round.into_iter().map(|id| (id, None)).collect();
                self.not_before_ms = io.now_ms() + COUNT_EVERY_MS;
                continue;
            }
            if !std::mem::replace(&mut self.is_done_once, true) {
                base.table.show_list_again();
            }
            if is_early && !self.uncounted.is_empty() {
                io.wake_at(self.not_before_ms);
            }
            return;
        }
    }

    /// Handles the end of a fetch. A conversation whose page was not taken counts as done.
    pub(crate) fn fetched(&mut self, base: &mut Base, is_taken: bool) {
        self.is_fetching = false;
        if !is_taken {
            self.counted_one(base);
        }
    }

    fn counted_one(&mut self, base: &mut Base) {
        if let Some((id, _)) = self.round.pop_front() {
            base.table.show_again(id);
        }
    }

    fn session_over(&mut self, base: &mut Base) {
        let uncounted = small::tree(base.table.ids_with(Concern::Uncounted));
        *self = Counting { uncounted, ..Counting::default() };
    }
}

impl Feature for Counting {
    fn changed(&mut self, _: &mut Io, base: &mut Base, id: ConversationId, changed: &Changed) {
        if matches!(changed, Changed::Listed(_)) && base.table.get(id).is_some_and(Conversation::is_uncounted) {
            self.uncounted.insert(id);
        }
    }

    fn link_event(&mut self, _: &mut Io, base: &mut Base, event: &LinkEvent) {
        if let LinkEvent::Ended = event {
            self.session_over(base);
        }
    }
}
