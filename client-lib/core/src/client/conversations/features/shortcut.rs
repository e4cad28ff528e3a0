//! Fetches the events that the server has sent to the old address of a session.
//!
//! QUIC repeats them only when a later packet is acknowledged: two round trips after the change.
//! A fetch in the first flight from the new address takes one. The stream's copies then lie before
//! the cursor, and are dropped.
//!
//! The server may send only a few packets to a new address, so one conversation gets the shortcut.

use rove_protocol::ids::ConversationId;

use super::Feature;
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::{FetchTicket, events_from};
use crate::client::conversations::table::Changed;
use crate::client::io::{Io, LinkEvent};

/// Limit of fetched events: about as many short messages as fit these packets.
const EVENTS: u32 = 12;

#[derive(Debug, Default)]
pub(crate) struct Shortcut {
    /// The conversation whose stream has had the last event.
    liveliest: Option<ConversationId>,
}

/// Returns whether a stream of this session brings the new events of a conversation.
pub(crate) fn is_live(base: &Base, id: ConversationId) -> bool {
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

    fn link_event(&mut self, _: &mut Io, base: &mut Base, event: &LinkEvent) {
        // Behind another fetch, the shortcut would be slower than the stream.
        if !matches!(event, LinkEvent::Migrated) || !base.exchange.fetches.is_idle() {
            return;
        }
        let id = self.liveliest.into_iter().chain(base.exchange.subscriptions.ids()).find(|id| is_live(base, *id));
        if let Some(row) = id.and_then(|id| base.table.get(id)).map(|conv| &conv.row) {
            let fetch = events_from(row.id, row.held.cursor.next(), EVENTS, row.held.head);
            base.exchange.fetches.fetch(FetchTicket::Shortcut, fetch);
        }
    }
}
