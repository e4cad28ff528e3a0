//! Reads a conversation's log.

use bytes::Bytes;
use rove_client_core::client::{Query, Rows};
use rove_client_core::messages::timeline::UnavailableRange;
use rove_protocol::error::DecodeError;
use rove_protocol::ids::{AccountId, ConversationId, PostTag, Seq};
use rove_protocol::message::{Body as _, Event};
use rove_protocol::wire::Reader;

use super::rows::take;
use super::{Result, Row, Scan, Table, damaged};
use crate::io::Io;

pub(crate) async fn read(io: &Io, id: ConversationId, query: Query) -> Result<Rows> {
    let events = Table::Event.of(id);
    let between =
        |table: Table, from: Seq, to: Seq| Scan::new(io, table.of(id).number(from.0), table.of(id).number(to.0).end());
    let scan = match query {
        Query::After(seq, left) => Scan { left, ..Scan::new(io, events.number(seq.0).end(), events.end()) },
        Query::Before(seq, left) => Scan { left, ..Scan::new(io, events.clone(), events.number(seq.0)).reversed() },
        Query::Referring(from, to) => between(Table::Reference, from, to),
        Query::Unavailable(from, to) => between(Table::Unavailable, from, to),
    };
    let rows = scan.all().await?;
    if matches!(query, Query::Unavailable(..)) {
        let mut ranges = Vec::new();
        for row in rows {
            ranges.push(range(&mut Reader::new(row.value)).map_err(|_| damaged())?);
        }
        return Ok(Rows::Unavailable(ranges));
    }
    // References are ordered by their targets, which is nearly the order of their seqs.
    let mut events: Vec<(Seq, Bytes)> = Vec::new();
    for Row { key, value } in rows {
        let seq = Seq(u64::from_be_bytes(*key.0.last_chunk().ok_or_else(damaged)?));
        events.insert(events.partition_point(|(earlier, _)| *earlier < seq), (seq, value));
    }
    Ok(Rows::Events(events))
}

fn range(reader: &mut Reader) -> std::result::Result<UnavailableRange, DecodeError> {
    Ok(UnavailableRange { from: take(reader)?, to: take(reader)?, reason: take(reader)? })
}

/// Decodes the events of a page. A damaged event is left out here, and reported when it is shown.
pub(super) fn events(rows: Vec<Row>) -> Vec<Event> {
    let mut events = Vec::new();
    for row in rows {
        events.extend(Event::decode_body(row.value).ok());
    }
    events
}

/// Returns the seq of the stored event that `me` has posted with this tag.
pub(crate) async fn find_own(io: &Io, me: AccountId, id: ConversationId, tag: PostTag) -> Result<Option<Seq>> {
    let mut scan = Scan::within(io, &Table::Event.of(id)).reversed();
    while let Some(rows) = scan.page().await? {
        if let Some(own) = events(rows).iter().find(|event| event.author == me && event.extensions.tag() == Some(tag)) {
            return Ok(Some(own.seq));
        }
    }
    Ok(None)
}
