//! Extends the device's range of a log backwards, page by page.
//!
//! An edited message has no text of its own. Its edit may follow the range, so a command that has
//! loaded such a message also waits for the newer events.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::Fetch;
use rove_protocol::registry::{ErrorCode, PostExtension};

use super::loaded::Wanted;
use super::reads::Lines;
use crate::client::CallId;
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::{
    FetchTicket, FetchedPage, PATIENCE_MS, events_from, is_overload, overload_ms,
};
use crate::client::io::{Io, LinkEvent};
use crate::error::Error;
use crate::ids::FeedId;

/// Limit of the newer events that a command waits for. 8 pages take about a second.
const AWAITED_EVENTS: u64 = 8 * limits::PAGE_EVENTS as u64;

/// A command that waits for older events.
#[derive(Debug)]
pub(super) struct Scroll {
    pub(super) call: CallId,
    pub(super) conversation: ConversationId,
    /// The feed that wants the events, and the lines to read for it afterwards.
    pub(super) feed: Option<(FeedId, Wanted, Lines)>,
}

/// A command, with the first seq that the device has now, or the reason why it has too few.
pub(super) type Ended = (Scroll, Result<Seq, Error>);

#[derive(Debug)]
struct Waiting {
    scroll: Scroll,
    /// The last seq that is not needed. Everything between it and the device's range is fetched.
    wanted: Seq,
    /// The edits of the loaded messages are among the events up to here.
    edits_until: Seq,
    deadline_ms: u64,
    not_before_ms: u64,
    is_fetching: bool,
}

#[derive(Debug, Default)]
pub(super) struct Older(Vec<Waiting>);

impl Older {
    pub(super) const TIMEOUT: Error = Error::timeout("loading older messages");

    pub(super) fn begin(&mut self, io: &Io, scroll: Scroll, before: Seq, limit: u32) {
        let wanted = Seq(before.0.saturating_sub(1).saturating_sub(u64::from(limit)));
        self.0.push(Waiting {
            scroll,
            wanted,
            edits_until: Seq(0),
            deadline_ms: io.now_ms() + PATIENCE_MS,
            not_before_ms: 0,
            is_fetching: false,
        });
    }

    pub(super) fn has(&self, call: CallId) -> bool {
        self.0.iter().any(|older| older.scroll.call == call)
    }

    pub(super) fn has_feeds(&self) -> bool {
        self.0.iter().any(|older| older.scroll.feed.is_some())
    }

    pub(super) fn link_event(&mut self, io: &mut Io, event: &LinkEvent) {
        match *event {
            LinkEvent::Ended => self.0.iter_mut().for_each(|older| older.is_fetching = false),
            LinkEvent::Resumed => self.0.iter_mut().for_each(|older| older.deadline_ms = io.now_ms() + PATIENCE_MS),
            LinkEvent::Closed(code) => {
                self.0.drain(..).for_each(|older| io.done(older.scroll.call, Err(Error::Closed(code))));
            }
            _ => {}
        }
    }

    /// Fetches the pages that are due. Stops at the first command that has ended, and returns it.
    pub(super) fn advance(&mut self, io: &mut Io, base: &mut Base) -> Option<Ended> {
        let (now_ms, is_connected) = (io.now_ms(), base.exchange.session().is_some());
        for (at, older) in self.0.iter_mut().enumerate() {
            let id = older.scroll.conversation;
            let held = base.table.get_or_add(id).row.held;
            let has_older = held.floor <= older.wanted;
            let lacks_edits = (1..=AWAITED_EVENTS).contains(&older.edits_until.0.saturating_sub(held.cursor.0));
            if has_older && !lacks_edits {
                return Some((self.0.remove(at).scroll, Ok(held.floor.next())));
            }
            // Without a session, a feed shows the stored events.
            if io.is_overdue(older.deadline_ms) || (!is_connected && older.scroll.feed.is_some()) {
                return Some((self.0.remove(at).scroll, Err(Self::TIMEOUT)));
            }
            if older.is_fetching || !is_connected || base.exchange.doubts.has(id) {
                continue;
            }
            if older.not_before_ms > now_ms {
                io.wake_at(older.not_before_ms);
                continue;
            }
            if has_older {
                if !base.exchange.is_streamed(&base.table, id) {
                    older.is_fetching = true;
                    let fetch = events_from(id, held.cursor.next(), limits::PAGE_EVENTS, older.edits_until);
                    base.exchange.fetches.fetch(FetchTicket::OlderEdits(older.scroll.call), fetch);
                }
                continue;
            }
            older.is_fetching = true;
            let limit = u32::try_from(held.floor.0 - older.wanted.0).unwrap_or(u32::MAX).clamp(1, limits::PAGE_EVENTS);
            let fetch = Fetch { backward: true, ..events_from(id, held.floor.next(), limit, held.head) };
            base.exchange.fetches.fetch(FetchTicket::Older(older.scroll.call), fetch);
        }
        None
    }

    /// Handles the end of a fetch for newer events. `helps` is false if another one is useless.
    pub(super) fn edits_fetched(&mut self, io: &mut Io, call: CallId, helps: Result<bool, ErrorCode>) {
        let Some(older) = self.0.iter_mut().find(|older| older.scroll.call == call) else { return };
        older.is_fetching = false;
        match helps {
            Ok(true) => {}
            Err(code) if is_overload(code) => older.not_before_ms = io.now_ms() + overload_ms(io, 0),
            Ok(false) | Err(_) => older.edits_until = Seq(0),
        }
    }

    fn await_edits(&mut self, page: &FetchedPage) {
        if page.events.iter().any(|event| event.extensions.has(PostExtension::Replaced)) {
            for older in self.0.iter_mut().filter(|older| older.scroll.conversation == page.end.conversation) {
                older.edits_until = older.edits_until.max(page.end.head);
            }
        }
    }

    /// Handles a page that ends where the device's range begins, or its refusal.
    pub(super) fn fetched(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        call: CallId,
        page: Result<FetchedPage, ErrorCode>,
    ) -> Option<Ended> {
        let mut not_before_ms = 0;
        let result = match page {
            Ok(page) if base.table.prepend(io, &page.end, &page.events, &page.unavailable) => {
                self.await_edits(&page);
                None
            }
            // There are no older events, or another command has loaded them.
            Ok(page) => {
                let older = self.0.iter_mut().find(|older| older.scroll.call == call)?;
                older.wanted = older.wanted.max(base.table.get_or_add(page.end.conversation).row.held.floor);
                None
            }
            Err(code) if is_overload(code) => {
                not_before_ms = io.now_ms() + overload_ms(io, 0);
                None
            }
            Err(code) => {
                let message = "older messages could not be loaded".to_owned();
                Some(Err(Error::refused(code, message)))
            }
        };
        // Another page may have answered this command already.
        let at = self.0.iter().position(|older| older.scroll.call == call)?;
        (self.0[at].is_fetching, self.0[at].not_before_ms) = (false, not_before_ms);
        result.map(|result| (self.0.remove(at).scroll, result))
    }
}
