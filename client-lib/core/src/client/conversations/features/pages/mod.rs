//! Loads items for the app, from the store or from the server.
//!
//! | module | contents |
//! |---|---|
//! | this one | the commands, and the choice between the store and the server |
//! | `more` | the next items of a feed |
//! | `reads` | pages from the store |
//! | `older` | pages just before the device's range, which are stored |
//! | `jumps` | pages from anywhere in the log, which are shown and not stored |
//! | `message` | a single message |
//! | `fills` | the rest of a first list, for which no command waits |

mod fills;
mod jumps;
mod message;
mod more;
mod older;
mod reads;

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{Fetch, FetchUp};
use rove_protocol::registry::Anchor;

use super::loader::{Load, Loader};
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::events_from;
use crate::client::conversations::table::{expiring, view};
use crate::client::{Answer, CallId, Query};
use crate::error::Error;
use crate::feed::timeline::Page;
use crate::messages::timeline::{self, Source};
use crate::outbox::Outbox;
pub(crate) use fills::Fills;
pub(crate) use message::LoadedMessage;
pub(crate) use more::more;
use reads::Lines;

/// The items of an open timeline that is loaded again: several screens.
pub(super) const RELOADED_ITEMS: usize = 200;

/// Reads the items before a seq. The newest ones are followed by the own posts.
pub(crate) fn read_timeline(loader: &mut Loader, call: CallId, id: ConversationId, before: Seq, limit: usize) {
    loader.answer(call, async move |mut load| {
        let is_newest = before == Seq(u64::MAX);
        let to = if is_newest { before } else { Seq(before.0.saturating_sub(1)) };
        // Posts that enter the log during the read may be missing in its events.
        let outbox = if is_newest { load.base.table.get(id).map(|conv| conv.outbox.clone()) } else { None };
        let Page { events, references, unavailable, .. } = Lines::before(to, limit).read(&mut load, id).await?;
        let table = &mut load.base.table;
        for event in &events {
            table.remember(id, event);
        }
        let pending = outbox.as_ref().map(Outbox::pending).unwrap_or_default();
        let me = table.me().account;
        let source =
            Source { me, events: &events, references: &references, unavailable: &unavailable, pending: &pending };
        let mut items = timeline::fold(&source);
        items.retain(|item| item.thread.is_none());
        for item in &mut items {
            load.feeds.prepare(table, id, item);
        }
        // An app must know whether data comes from a bot.
        for item in items.iter().filter(|item| item.data.is_some()) {
            table.profiles_mut().request_name(&load.io, item.author);
        }
        Ok(Answer::Timeline(items))
    });
}

/// Reads the events after a seq, without the texts that a doubtful clock hides.
pub(crate) fn read_events(loader: &mut Loader, call: CallId, id: ConversationId, after: Seq, limit: usize) {
    loader.answer(call, async move |mut load| {
        let rows = load.read(id, Query::After(after, limit)).await?;
        let events = view::stored_events(&load.base.table, id, rows)?;
        Ok(Answer::Events(expiring::without_hidden(&load.base.table, &load.io, id, events)))
    });
}

/// Stores the events before a seq, and answers the command with the first seq that the device has.
pub(crate) fn fetch_older(loader: &mut Loader, call: CallId, id: ConversationId, before: Seq, limit: u32) {
    loader.start_for(call, async move |mut load| match older::extend(&mut load, id, before, limit, false).await {
        Ok(first) => load.io.done_when_stored(call, Answer::First(first)),
        Err(error) => load.io.done(call, Err(error)),
    });
}

/// Loads a message from the store or the server, as the app sees it.
pub(crate) fn load_item(loader: &mut Loader, call: CallId, id: ConversationId, seq: Seq) {
    loader.answer(call, async move |mut load| {
        let source = PageSource::of(&load.base, id, seq);
        let item = message(&mut load, source, id, seq).await?.into_item(&mut load);
        Ok(Answer::Timeline(Vec::from_iter(item)))
    });
}

pub(crate) async fn message(
    load: &mut Load,
    source: PageSource,
    id: ConversationId,
    seq: Seq,
) -> Result<LoadedMessage, Error> {
    let page = match source {
        PageSource::Store => Lines::only(seq).read(load, id).await?,
        PageSource::Server => {
            let fetch = fetch_one(&load.base, id, seq.0);
            jumps::complete_page(load, fetch).await?
        }
    };
    Ok(LoadedMessage::new(id, seq, page))
}

/// Asks the server for the seq of a time.
pub(crate) fn find_time(loader: &mut Loader, call: CallId, id: ConversationId, time_ms: u64) {
    loader.answer(call, async move |mut load| {
        let fetch = Fetch { anchor: Anchor::Time, ..fetch_one(&load.base, id, time_ms) };
        let deadline = jumps::deadline(&load.io);
        let end = jumps::fetch(&mut load, deadline, FetchUp::Fetch(fetch)).await?.end;
        Ok(Answer::Seq(if end.first == Seq(0) { end.head } else { end.first }))
    });
}

/// Fetches the page that ends at `last`, without the events that belong to its messages.
pub(crate) fn fetch_page(loader: &mut Loader, call: CallId, id: ConversationId, last: Seq, limit: u32) {
    loader.answer(call, async move |mut load| {
        let limit = limit.min(limits::PAGE_EVENTS);
        let fetch = Fetch { backward: true, limit, ..fetch_one(&load.base, id, last.next().0) };
        let deadline = jumps::deadline(&load.io);
        let page = jumps::fetch(&mut load, deadline, FetchUp::Fetch(fetch)).await?;
        Ok(Answer::Log(page.events, jumps::ranges(&page.unavailable)))
    });
}

pub(crate) fn can_load_before(base: &Base, id: ConversationId, seq: Seq) -> bool {
    base.exchange.session().is_some() || base.table.get(id).is_some_and(|conv| conv.row.held.floor.next() < seq)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PageSource {
    Store,
    Server,
}

impl PageSource {
    /// Returns where to load a seq. A device that is behind prefers the server, which may have newer
    /// edits, unless only the store has the texts.
    pub(crate) fn of(base: &Base, id: ConversationId, seq: Seq) -> Self {
        let reads_store = base.table.get(id).map(|conv| conv.row.held).is_some_and(|held| {
            let is_best = held.is_up_to_date() || base.exchange.session().is_none() || base.table.opens(id);
            held.floor < seq && seq <= held.cursor && is_best
        });
        if reads_store { Self::Store } else { Self::Server }
    }
}

fn fetch_one(base: &Base, conversation: ConversationId, at: u64) -> Fetch {
    let seen = base.table.get(conversation).map_or(Seq(0), |conv| conv.row.held.head);
    events_from(conversation, Seq(at), 1, seen)
}
