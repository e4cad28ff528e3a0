//! The ordered map that a platform provides for a store, and the reads on it.
//!
//! A store is an ordered map from [`Key`]s to bytes. A platform scans it, and commits the puts and
//! deletes of [`Change::apply`](super::store::Change::apply) as one transaction.

use std::ops::RangeInclusive;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{Body as _, Event};
use rove_protocol::wire::{Reader, Wire as _};

use super::key::{Key, Keys};
use crate::error::Error;
use crate::messages::timeline::UnavailableRange;

/// The events that a walk through a log has in memory: at most about 8 MB, and usually 100 kB.
pub const PAGE: usize = 512;

/// A key and its value.
pub type Row = (Key, Bytes);

/// The end of a range at which a scan begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    Ascending,
    Descending,
}

/// The rows of a store.
pub trait OrderedMap {
    /// Returns the first `limit` rows of a range, which is never empty.
    fn scan(&self, keys: Keys, order: Order, limit: usize) -> impl Future<Output = Result<Vec<Row>, Error>>;
}

/// A transaction. Its scans see its own puts and deletes.
pub trait Transaction: OrderedMap {
    fn put(&mut self, key: Key, value: &Bytes) -> Result<(), Error>;

    /// Deletes a range. It is never empty, and its ends differ only in their last parts.
    fn delete(&mut self, keys: Keys) -> Result<(), Error>;
}

/// Runs an operation on a map whose scans are complete when they return.
pub fn at_once<T>(operation: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    match pin!(operation).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => result,
        Poll::Pending => Err(Error::store("a scan has not ended")),
    }
}

/// Returns the error for a row that cannot be decoded.
pub fn damaged() -> Error {
    Error::store("a row is damaged")
}

/// A read of one conversation's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Query {
    /// The events after this seq, up to this number, ascending.
    After(Seq, usize),
    /// The events before this seq, up to this number, ascending.
    Before(Seq, usize),
    /// The events that refer to seqs in this range, ascending.
    Referring(Seq, Seq),
    /// The unavailable ranges that begin in this range, ascending.
    Unavailable(Seq, Seq),
}

#[derive(Debug)]
pub enum Rows {
    Events(Vec<(Seq, Bytes)>),
    Unavailable(Vec<UnavailableRange>),
}

/// The range without seqs.
const NO_SEQS: RangeInclusive<Seq> = Seq(1)..=Seq(0);

pub(super) fn after(seq: Seq, last: Seq) -> RangeInclusive<Seq> {
    seq.0.checked_add(1).map_or(NO_SEQS, |first| Seq(first)..=last)
}

fn before(first: Seq, seq: Seq) -> RangeInclusive<Seq> {
    seq.0.checked_sub(1).map_or(NO_SEQS, |last| first..=Seq(last))
}

async fn scan(map: &impl OrderedMap, keys: Keys, order: Order, limit: usize) -> Result<Vec<Row>, Error> {
    if keys.is_empty() { Ok(Vec::new()) } else { map.scan(keys, order, limit).await }
}

impl Query {
    pub async fn read(self, map: &impl OrderedMap, id: ConversationId) -> Result<Rows, Error> {
        let events = |seqs| Key::of_log(Key::Event, id, &seqs);
        let (keys, order, limit) = match self {
            Self::After(seq, limit) => (events(after(seq, Seq(u64::MAX))), Order::Ascending, limit),
            Self::Before(seq, limit) => (events(before(Seq(0), seq)), Order::Descending, limit),
            Self::Referring(from, to) => (Key::referring(id, &(from..=to)), Order::Ascending, usize::MAX),
            Self::Unavailable(from, to) => {
                (Key::of_log(Key::Unavailable, id, &(from..=to)), Order::Ascending, usize::MAX)
            }
        };
        let mut rows = scan(map, keys, order, limit).await?;
        if let Self::Unavailable(..) = self {
            let ranges = rows.into_iter().map(|(_, value)| UnavailableRange::take(&mut Reader::new(value)));
            return ranges.collect::<Result<_, _>>().map(Rows::Unavailable).map_err(|_| damaged());
        }
        if order == Order::Descending {
            rows.reverse();
        }
        // References are ordered by their targets, which is nearly the order of their seqs.
        let mut events: Vec<(Seq, Bytes)> = Vec::with_capacity(rows.len());
        for (key, value) in rows {
            let later = events.iter().rev().take_while(|(seq, _)| *seq > key.seq()).count();
            events.insert(events.len() - later, (key.seq(), value));
        }
        Ok(Rows::Events(events))
    }
}

/// Decodes events. A damaged event is left out here, and reported when it is shown.
fn decoded(rows: Vec<Row>) -> Vec<Event> {
    rows.into_iter().filter_map(|(_, value)| Event::decode_body(value).ok()).collect()
}

/// Returns the events that refer to one seq, ascending.
pub async fn references(map: &impl OrderedMap, id: ConversationId, target: Seq) -> Result<Vec<Event>, Error> {
    scan(map, Key::referring(id, &(target..=target)), Order::Ascending, usize::MAX).await.map(decoded)
}

/// A walk through the events of a log, page by page.
#[derive(Debug)]
pub struct EventPages {
    id: ConversationId,
    unread: RangeInclusive<Seq>,
    order: Order,
}

impl EventPages {
    pub fn new(id: ConversationId, seqs: RangeInclusive<Seq>, order: Order) -> Self {
        Self { id, unread: seqs, order }
    }

    /// Returns the next events, or `None` after the last one.
    pub async fn next(&mut self, map: &impl OrderedMap) -> Result<Option<Vec<Event>>, Error> {
        let rows = scan(map, Key::of_log(Key::Event, self.id, &self.unread), self.order, PAGE).await?;
        self.unread = match (rows.get(PAGE - 1), self.order) {
            (None, _) => NO_SEQS,
            (Some((last, _)), Order::Ascending) => after(last.seq(), *self.unread.end()),
            (Some((last, _)), Order::Descending) => before(*self.unread.start(), last.seq()),
        };
        Ok((!rows.is_empty()).then(|| decoded(rows)))
    }
}
