//! Extends the device's range of a log backwards, page by page.
//!
//! An edited message has no text of its own. Its edit may follow the range, so a command that has
//! loaded such a message also waits for the newer events.
//!
//! Commands for the same conversation share their pages: each ends as soon as the device has its
//! events. A page that arrives after its command has ended is stored too.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{Fetch, FetchUp};
use rove_protocol::registry::{ErrorCode, PostExtension};

use crate::client::CallId;
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::{Scroll, events_from, is_overload};
use crate::client::conversations::features::loader::{Deadline, Load};
use crate::error::Error;

/// Limit of the newer events that a command waits for. 8 pages take about a second.
const AWAITED_EVENTS: u64 = 8 * limits::PAGE_EVENTS as u64;
const ACTIVITY: &str = "loading older messages";
pub(super) const TIMEOUT: Error = Error::timeout(ACTIVITY);

enum Next {
    /// The first seq that the device has, or the reason why it has too few.
    End(Result<Seq, Error>),
    Wait,
    Fetch(Fetch),
}

/// Stores `limit` events before a seq. Returns the first seq that the device has then.
pub(super) async fn extend(
    load: &mut Load,
    conversation: ConversationId,
    before: Seq,
    limit: u32,
    is_for_feed: bool,
) -> Result<Seq, Error> {
    let wanted = Seq(before.0.saturating_sub(1).saturating_sub(u64::from(limit)));
    load.base.table.get_or_add(conversation);
    load.base.exchange.scrolls.insert(load.call, Scroll { conversation, wanted, edits_until: Seq(0), is_for_feed });
    let result = fetch_pages(load).await;
    load.base.exchange.scrolls.remove(&load.call);
    result
}

async fn fetch_pages(load: &mut Load) -> Result<Seq, Error> {
    let call = load.call;
    let deadline = Deadline::new(&load.io, ACTIVITY);
    loop {
        match next(&load.base, call) {
            Next::End(result) => return result,
            Next::Wait => load.until_or(deadline, move |base| !matches!(next(base, call), Next::Wait)).await?,
            Next::Fetch(fetch) => {
                deadline.check(&mut load.io, &load.base)?;
                let mut page = load.loader.start(move |load| fetch_page(load, call, fetch));
                let has_ended = page.has_ended();
                load.until_or(deadline, move |base| has_ended() || matches!(next(base, call), Next::End(_))).await?;
                if let Some(Err(code)) = page.take() {
                    return Err(Error::refused(code, "older messages could not be loaded"));
                }
            }
        }
    }
}

fn next(base: &Base, call: CallId) -> Next {
    if let Some(code) = base.exchange.closed() {
        return Next::End(Err(Error::Closed(code)));
    }
    let Some(scroll) = base.exchange.scrolls.get(&call) else { return Next::Wait };
    let id = scroll.conversation;
    let held = base.table.get(id).map(|conv| conv.row.held).unwrap_or_default();
    let has_older = held.floor <= scroll.wanted;
    let lacks_edits = (1..=AWAITED_EVENTS).contains(&scroll.edits_until.0.saturating_sub(held.cursor.0));
    if has_older && !lacks_edits {
        Next::End(Ok(held.floor.next()))
    } else if base.exchange.session().is_none() {
        // Without a session, a feed shows the stored events.
        if scroll.is_for_feed { Next::End(Err(TIMEOUT)) } else { Next::Wait }
    } else if base.exchange.doubts.has(id) || (has_older && base.exchange.is_streamed(&base.table, id)) {
        Next::Wait
    } else if has_older {
        Next::Fetch(events_from(id, held.cursor.next(), limits::PAGE_EVENTS, scroll.edits_until))
    } else {
        let limit = u32::try_from(held.floor.0 - scroll.wanted.0).unwrap_or(u32::MAX).clamp(1, limits::PAGE_EVENTS);
        Next::Fetch(Fetch { backward: true, ..events_from(id, held.floor.next(), limit, held.head) })
    }
}

/// Stores a page at one end of the device's range. Fails if the server refuses older events.
async fn fetch_page(mut load: Load, call: CallId, fetch: Fetch) -> Result<(), ErrorCode> {
    let id = fetch.conversation;
    let is_older = fetch.backward;
    let helps = if is_older { prepend(&mut load, fetch).await } else { load.catch_up(fetch).await };
    let floor = load.base.table.get_or_add(id).row.held.floor;
    match (helps, load.base.exchange.scrolls.get_mut(&call)) {
        (Ok(true), _) | (_, None) => {}
        (Err(code), _) if is_overload(code) => load.back_off().await,
        (Err(code), _) if is_older => return Err(code),
        // There are no older events, or another command has loaded them.
        (_, Some(scroll)) if is_older => scroll.wanted = scroll.wanted.max(floor),
        (_, Some(scroll)) => scroll.edits_until = Seq(0),
    }
    Ok(())
}

/// Stores a page that ends where the device's range begins. Returns false if it adds nothing.
async fn prepend(load: &mut Load, fetch: Fetch) -> Result<bool, ErrorCode> {
    let page = load.fetch_to_show(FetchUp::Fetch(fetch)).await?;
    let adds = load.base.table.prepend(&mut load.io, &page.end, &page.events, &page.unavailable);
    if adds && page.events.iter().any(|event| event.extensions.has(PostExtension::Replaced)) {
        let scrolls = load.base.exchange.scrolls.values_mut();
        for scroll in scrolls.filter(|scroll| scroll.conversation == page.end.conversation) {
            scroll.edits_until = scroll.edits_until.max(page.end.head);
        }
    }
    Ok(adds)
}
