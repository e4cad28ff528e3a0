//! Loads messages from anywhere in the log: for jumps, threads and single messages.
//!
//! The store has one range without gaps, so pages outside of it are shown and not stored. The
//! client fetches a page, then all later events that belong to its messages. The app gets the page
//! only when it is complete, so it never shows a text that an edit has replaced.

use std::collections::BTreeMap;

use rove_protocol::ids::Seq;
use rove_protocol::limits;
use rove_protocol::message::{self, Fetch, FetchRelated, FetchUp};
use rove_protocol::registry::{ErrorCode, EventKind};

use super::loaded::{Arrived, FeedPage, LoadedMessage, More};
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::{FetchTicket, FetchedPage, PATIENCE_MS, is_overload, overload_ms};
use crate::client::conversations::features::feeds::Feeds;
use crate::client::io::{Io, LinkEvent};
use crate::client::{Answer, CallId};
use crate::error::Error;
use crate::feed::timeline::{Page, size};
use crate::messages::timeline::UnavailableRange;

/// Limit of the events that belong to one page. 16 MiB are about 40,000 replies or reactions.
const RELATED_BYTES: usize = 16 << 20;

#[derive(Debug, Clone, Copy)]
pub(super) enum Goal {
    Feed(More),
    Message(Seq),
    /// The seq of a time.
    Seq,
    /// A page as it is, without the events that belong to its messages.
    Page,
}

/// A command that waits for events from the server.
#[derive(Debug)]
struct Jump {
    goal: Goal,
    /// The request to send, or to repeat after a failure.
    request: FetchUp,
    page: Page,
    related_bytes: usize,
    deadline_ms: u64,
    not_before_ms: u64,
    is_fetching: bool,
}

impl Jump {
    /// Adds the answer to the request. Returns the next request, or `None` if the page is complete.
    fn take(&mut self, answer: FetchedPage) -> Option<FetchRelated> {
        let end = &answer.end;
        match &self.request {
            FetchUp::Fetch(fetch) => {
                let (from, to) = if fetch.backward {
                    (end.first.max(Seq(1)), Seq(fetch.at - 1))
                } else {
                    (Seq(fetch.at), if is_last(end) { Seq(u64::MAX) } else { end.last })
                };
                let unavailable = answer.unavailable.iter();
                let unavailable =
                    unavailable.map(|range| UnavailableRange { from: range.from, to: range.to, reason: range.reason });
                let (events, unavailable) = (answer.events, unavailable.collect());
                self.page = Page { from, to, events, references: Vec::new(), unavailable };
                self.related(Seq(0), end)
            }
            FetchUp::FetchRelated(fetch) => {
                self.related_bytes += answer.events.iter().map(size).sum::<usize>();
                self.page.references.extend(answer.events);
                if is_last(end) {
                    self.related(fetch.last, end)
                } else {
                    Some(FetchRelated { after: end.last, ..fetch.clone() })
                }
            }
        }
    }

    /// Returns the request for the events that belong to the page's next messages after `done`.
    fn related(&self, done: Seq, end: &message::Page) -> Option<FetchRelated> {
        let messages = self.page.events.iter().filter(|event| event.kind == EventKind::Message).map(|event| event.seq);
        // A thread may have visible replies although its root is from before the account joined.
        let root = self.page.events.is_empty().then_some(self.page.from);
        let mut seqs = messages.chain(root).filter(|seq| done < *seq && *seq < end.head);
        let first = seqs.next()?;
        let last = seqs.take_while(|seq| seq.0 - first.0 < limits::RELATED_TARGETS).last().unwrap_or(first);
        let (conversation, limit) = (end.conversation, limits::PAGE_EVENTS);
        Some(FetchRelated { conversation, first, last, after: first, limit, seen: end.head })
    }

    fn fail(&self, io: &mut Io, feeds: &mut Feeds, call: CallId, error: Error) {
        if let Goal::Feed(more) = self.goal {
            feeds.not_loaded(more.feed, more.loading);
            if more.wanted.has_some {
                return io.done(call, Ok(Answer::End(false)));
            }
        }
        io.done(call, Err(error));
    }
}

fn is_last(page: &message::Page) -> bool {
    page.last == Seq(0) || page.last >= page.head
}

#[derive(Debug, Default)]
pub(super) struct Jumps(BTreeMap<CallId, Jump>);

impl Jumps {
    pub(super) fn begin(&mut self, io: &Io, call: CallId, goal: Goal, fetch: Fetch) {
        let jump = Jump {
            goal,
            request: FetchUp::Fetch(fetch),
            page: Page::default(),
            related_bytes: 0,
            deadline_ms: io.now_ms() + PATIENCE_MS,
            not_before_ms: 0,
            is_fetching: false,
        };
        self.0.insert(call, jump);
    }

    pub(super) fn advance(&mut self, io: &mut Io, base: &mut Base, feeds: &mut Feeds) {
        if self.0.is_empty() {
            return;
        }
        let now_ms = io.now_ms();
        for (call, mut jump) in std::mem::take(&mut self.0) {
            if let Some(code) = base.exchange.closed() {
                jump.fail(io, feeds, call, Error::Closed(code));
            } else if io.is_overdue(jump.deadline_ms) {
                jump.fail(io, feeds, call, Error::timeout("loading old messages"));
            } else {
                if jump.not_before_ms > now_ms {
                    io.wake_at(jump.not_before_ms);
                } else if base.exchange.session().is_some() && !std::mem::replace(&mut jump.is_fetching, true) {
                    base.exchange.fetches.ask(FetchTicket::Jump(call), jump.request.clone());
                }
                self.0.insert(call, jump);
            }
        }
    }

    pub(super) fn fetched(
        &mut self,
        io: &mut Io,
        feeds: &mut Feeds,
        call: CallId,
        page: Result<FetchedPage, ErrorCode>,
    ) -> Option<Arrived> {
        let mut jump = self.0.remove(&call)?;
        let answer = match page {
            Ok(page) => page,
            Err(code) if is_overload(code) => {
                let not_before_ms = io.now_ms() + overload_ms(io, 0);
                self.0.insert(call, Jump { not_before_ms, is_fetching: false, ..jump });
                return None;
            }
            Err(code) => {
                jump.fail(io, feeds, call, Error::refused(code, "old messages could not be loaded"));
                return None;
            }
        };
        let message::Page { conversation, first, head, .. } = answer.end;
        match (jump.take(answer), jump.goal) {
            (_, Goal::Seq) => {
                io.done(call, Ok(Answer::Seq(if first == Seq(0) { head } else { first })));
            }
            (_, Goal::Page) => io.done(call, Ok(Answer::Log(jump.page.events, jump.page.unavailable))),
            _ if jump.related_bytes > RELATED_BYTES => {
                let why = "these messages have too many replies and reactions for a jump: scroll back instead";
                jump.fail(io, feeds, call, Error::refused(ErrorCode::LimitExceeded, why));
            }
            (Some(next), _) => {
                self.0.insert(call, Jump { request: FetchUp::FetchRelated(next), is_fetching: false, ..jump });
            }
            (None, Goal::Feed(more)) => {
                return Some(Arrived::Page(FeedPage { conversation, more, page: jump.page, failed: None }));
            }
            (None, Goal::Message(seq)) => {
                let Page { events, references, .. } = jump.page;
                return Some(Arrived::Message(LoadedMessage::new(conversation, seq, events, references)));
            }
        }
        None
    }

    pub(super) fn has(&self, call: CallId) -> bool {
        self.0.contains_key(&call)
    }

    pub(super) fn link_event(&mut self, io: &Io, event: &LinkEvent) {
        for jump in self.0.values_mut() {
            match event {
                LinkEvent::Ended => jump.is_fetching = false,
                LinkEvent::Resumed => jump.deadline_ms = io.now_ms() + PATIENCE_MS,
                _ => {}
            }
        }
    }
}
