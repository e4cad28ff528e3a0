//! Fetches the events that the server has sent to the old address of a session.
//!
//! QUIC repeats them only when a later packet is acknowledged: two round trips after the change.
//! A fetch in the first flight from the new address takes one. The stream's copies then lie before
//! the cursor, and are dropped.
//!
//! The server may send only a few packets to a new address, so one conversation gets the shortcut.

use rove_protocol::ids::ConversationId;
use rove_protocol::message::FetchUp;

use super::Feature;
use super::loader::{Load, Loader};
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::events_from;
use crate::client::conversations::table::Changed;
use crate::client::io::Io;

/// Limit of fetched events: about as many short messages as fit these packets.
const EVENTS: u32 = 12;

#[derive(Debug, Default)]
pub(crate) struct Shortcut {
    /// The conversation whose stream has had the last event.
    liveliest: Option<ConversationId>,
}

impl Shortcut {
    /// Fetches the newest events, after the session has moved.
    pub(crate) fn take(&self, loader: &mut Loader) {
        let liveliest = self.liveliest;
        loader.start(move |load| fetch_newest(load, liveliest));
    }
}

async fn fetch_newest(mut load: Load, liveliest: Option<ConversationId>) -> Option<()> {
    // Behind another fetch, the shortcut would be slower than the stream.
    if !load.base.exchange.fetches.is_idle() {
        return None;
    }
    let id = liveliest.into_iter().chain(load.base.exchange.subscriptions.ids()).find(|id| is_live(&load.base, *id))?;
    let held = load.base.table.get(id)?.row.held;
    load.base.exchange.fetches.pad_next();
    // The stream reports errors itself.
    let mut page = load.fetch(FetchUp::Fetch(events_from(id, held.cursor.next(), EVENTS, held.head))).await.ok()?;
    if is_live(&load.base, id) {
        // Later events come on the stream, and no inbox entry has counted them.
        page.end.head = page.end.last;
        if !load.append(id, page).await {
            load.base.exchange.subscriptions.reopen(&mut load.io, &mut load.base.table, id);
        }
        load.base.exchange.subscriptions.touch(id);
    }
    Some(())
}

/// Returns whether a stream of this session brings the new events of a conversation.
fn is_live(base: &Base, id: ConversationId) -> bool {
    let Base { table, exchange } = base;
    exchange.subscriptions.has_stream(id)
        && !exchange.is_healing(id)
        && table.get(id).is_some_and(|conv| {
            conv.transit.compared == exchange.session_id() && conv.gets_events() && !conv.transit.pulls
        })
}

impl Feature for Shortcut {
    fn changed(&mut self, _: &mut Io, base: &mut Base, id: ConversationId, changed: &Changed) {
        if matches!(changed, Changed::Event(_)) && base.exchange.subscriptions.has_stream(id) {
            self.liveliest = Some(id);
        }
    }
}
