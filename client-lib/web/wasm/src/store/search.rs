//! Searches the stored messages by reading them, newest first.
//!
//! There is no index. A browser has few messages, and an index would be one more place from which
//! texts have to be erased. A search has one page of events and its results in memory.

use rove_client_core::messages::search::{self, Found, Wanted, excerpt, shown};
use rove_client_core::messages::timeline::line;
use rove_client_core::storage::key::WHOLE_LOG;
use rove_client_core::storage::map::{EventPages, Order, references};
use rove_protocol::ids::{AccountId, ConversationId, PostTag, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::EventKind;

use super::Result;
use super::map::Map;
use crate::io::Io;

/// Returns the messages that match, newest first. `show` prepares a match, or hides it.
pub(crate) async fn search(
    io: &Io,
    me: AccountId,
    conversations: &[ConversationId],
    wanted: &Wanted,
    show: &dyn Fn(Found) -> Option<Found>,
) -> Result<Vec<Found>> {
    let query = search::Query::new(&wanted.text);
    let mut all = Vec::<Found>::new();
    if query.is_empty() || wanted.limit == 0 {
        return Ok(all);
    }
    'conversations: for &conversation in conversations {
        // The messages that an edit makes candidates. Edits come first in this order.
        let mut edited = Vec::new();
        let mut pages = EventPages::new(conversation, WHOLE_LOG, Order::Descending);
        while let Some(events) = pages.next(&Map::new(io)).await? {
            for event in &events {
                if all.get(wanted.limit - 1).is_some_and(|oldest| event.message_id < oldest.item.message_id) {
                    continue 'conversations;
                }
                let matches = || searchable(event).is_some_and(|text| query.matches(&text));
                if event.kind == EventKind::Edit && matches() {
                    edited.push(event.refers_to);
                }
                if event.kind == EventKind::Message
                    && event.message_id < wanted.before
                    && (edited.contains(&event.seq) || matches())
                    && let Some(found) = verify(io, me, conversation, event, &query).await?.and_then(show)
                {
                    all.insert(all.partition_point(|newer| newer.item.message_id > event.message_id), found);
                    all.truncate(wanted.limit);
                }
            }
        }
    }
    Ok(all)
}

/// Returns the text of a message or an edit, with the names of its files.
fn searchable(event: &Event) -> Option<String> {
    line(&Event { kind: EventKind::Message, ..event.clone() }, AccountId(0)).searchable()
}

/// Returns the message if its newest version matches.
async fn verify(
    io: &Io,
    me: AccountId,
    conversation: ConversationId,
    message: &Event,
    query: &search::Query,
) -> Result<Option<Found>> {
    let references = references(&Map::new(io), conversation, message.seq).await?;
    let Some(item) = shown(me, message, &references) else { return Ok(None) };
    let excerpt = item.searchable().and_then(|text| excerpt(&text, query));
    Ok(excerpt.map(|excerpt| Found { conversation, item, excerpt }))
}

/// Returns the seq of the stored event that `me` has posted with this tag.
pub(crate) async fn find_own(io: &Io, me: AccountId, id: ConversationId, tag: PostTag) -> Result<Option<Seq>> {
    let mut pages = EventPages::new(id, WHOLE_LOG, Order::Descending);
    while let Some(events) = pages.next(&Map::new(io)).await? {
        if let Some(own) = events.iter().find(|event| event.author == me && event.extensions.tag() == Some(tag)) {
            return Ok(Some(own.seq));
        }
    }
    Ok(None)
}
