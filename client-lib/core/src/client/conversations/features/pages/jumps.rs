//! Loads messages from anywhere in the log: for jumps, threads and single messages.
//!
//! The store has one range without gaps, so pages outside of it are shown and not stored. The
//! client fetches a page, then all later events that belong to its messages. The app gets the page
//! only when it is complete, so it never shows a text that an edit has replaced.

use rove_protocol::ids::Seq;
use rove_protocol::limits;
use rove_protocol::message::{self, Fetch, FetchRelated, FetchUp, Unavailable};
use rove_protocol::registry::{ErrorCode, EventKind};

use crate::client::conversations::exchange::{FetchedPage, is_overload};
use crate::client::conversations::features::loader::{Deadline, Load};
use crate::client::io::Io;
use crate::error::Error;
use crate::feed::timeline::{Page, size};
use crate::messages::timeline::UnavailableRange;

/// Limit of the events that belong to one page. 16 MiB are about 40,000 replies or reactions.
const RELATED_BYTES: usize = 16 << 20;

pub(super) fn deadline(io: &Io) -> Deadline {
    Deadline::new(io, "loading old messages")
}

/// Fetches a page for a command. Asks again after an overload, and in the next session.
pub(super) async fn fetch(load: &mut Load, deadline: Deadline, request: FetchUp) -> Result<FetchedPage, Error> {
    loop {
        deadline.check(&mut load.io, &load.base)?;
        load.until_or(deadline, |base| base.exchange.session().is_some()).await?;
        let request = request.clone();
        let mut attempt = load.loader.start(async move |mut load| load.fetch_to_show(request).await);
        let has_ended = attempt.has_ended();
        load.until_or(deadline, move |_| has_ended()).await?;
        match attempt.take() {
            Some(Ok(page)) => return Ok(page),
            Some(Err(code)) if is_overload(code) => load.back_off().await,
            Some(Err(code)) => return Err(Error::refused(code, "old messages could not be loaded")),
            None => {}
        }
    }
}

/// Fetches a page, and the events that belong to its messages.
pub(super) async fn complete_page(load: &mut Load, request: Fetch) -> Result<Page, Error> {
    let deadline = deadline(&load.io);
    let FetchedPage { events, unavailable, end } = fetch(load, deadline, FetchUp::Fetch(request.clone())).await?;
    let (from, to) = if request.backward {
        (end.first.max(Seq(1)), Seq(request.at - 1))
    } else {
        (Seq(request.at), if is_last(&end) { Seq(u64::MAX) } else { end.last })
    };
    let mut page = Page { from, to, events, references: Vec::new(), unavailable: ranges(&unavailable) };
    let mut bytes = 0;
    let mut next = related(&page, Seq(0), &end);
    while let Some(request) = next {
        let FetchedPage { events, end, .. } = fetch(load, deadline, FetchUp::FetchRelated(request.clone())).await?;
        bytes += events.iter().map(size).sum::<usize>();
        if bytes > RELATED_BYTES {
            let why = "these messages have too many replies and reactions for a jump: scroll back instead";
            return Err(Error::refused(ErrorCode::LimitExceeded, why));
        }
        page.references.extend(events);
        next = if is_last(&end) {
            related(&page, request.last, &end)
        } else {
            Some(FetchRelated { after: end.last, ..request })
        };
    }
    Ok(page)
}

/// Returns the request for the events that belong to the page's next messages after `done`.
fn related(page: &Page, done: Seq, end: &message::Page) -> Option<FetchRelated> {
    let messages = page.events.iter().filter(|event| event.kind == EventKind::Message).map(|event| event.seq);
    // A thread may have visible replies although its root is from before the account joined.
    let root = page.events.is_empty().then_some(page.from);
    let mut seqs = messages.chain(root).filter(|seq| done < *seq && *seq < end.head);
    let first = seqs.next()?;
    let last = seqs.take_while(|seq| seq.0 - first.0 < limits::RELATED_TARGETS).last().unwrap_or(first);
    let limit = limits::PAGE_EVENTS;
    Some(FetchRelated { conversation: end.conversation, first, last, after: first, limit, seen: end.head })
}

pub(super) fn ranges(unavailable: &[Unavailable]) -> Vec<UnavailableRange> {
    unavailable.iter().map(|range| UnavailableRange { from: range.from, to: range.to, reason: range.reason }).collect()
}

fn is_last(page: &message::Page) -> bool {
    page.last == Seq(0) || page.last >= page.head
}
