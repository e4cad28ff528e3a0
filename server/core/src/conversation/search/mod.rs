//! Searches the messages of an account, newest first, without an index.
//!
//! A request reads a limited part of the logs, and returns the position up to which it has read all
//! of them. The node keeps nothing between requests.
//!
//! Each log is read backwards in chunks. A heap selects the log with the newest unread event. That
//! event is the *frontier*: no unread message is newer, so the hits before it are final.

mod log;
mod raw;
mod sieve;

use std::collections::BinaryHeap;

use rove_protocol::ids::{AccountId, ConversationId, MessageId, PartitionId};
use rove_protocol::limits;
use rove_protocol::message::{Search, SearchPage};

use self::log::Log;
use self::sieve::Sieve;
use super::{ReadError, read};
use crate::cluster::placement::ShardMap;
use crate::store::StateRead;

/// The place of an event among those of all conversations: its time, then its id. The id alone is
/// not enough, because imported events have old times and new ids.
type Position = (u64, MessageId);

/// The cost of a seek, in short events: it decompresses a block that holds about as many.
const SEEK: u64 = 64;
/// The cost of reading the rows of a conversation, which are usually cached.
const ROWS: u64 = 16;
/// The room for hits in a response, and what a hit needs beside its event.
const PAGE_BYTES: usize = limits::FRAME - 256;
const HIT_BYTES: usize = 24;

/// How much one request reads. The unit is the work for one short event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Budget {
    pub events: u64,
    /// The first chunk of a log. Each later one is twice as long.
    pub chunk: u64,
    /// A request must first find its place in each log. It may then read this many times as much
    /// again, so that thousands of conversations do not multiply the work of a search.
    pub per_setup: u64,
}

impl Default for Budget {
    /// 100,000 events take some tens of milliseconds, for which other searches wait.
    fn default() -> Self {
        Self { events: 100_000, chunk: 64, per_setup: 1 }
    }
}

/// The account that searches, and when.
#[derive(Debug, Clone, Copy)]
pub struct Searcher<'a> {
    pub account: AccountId,
    pub shards: &'a ShardMap,
    /// In milliseconds of the Unix epoch. Messages that have expired by then are not found.
    pub now_ms: u64,
}

/// The work that a request has done.
#[derive(Debug, Clone, Copy, Default)]
struct Work {
    /// What the next request has to repeat.
    setup: u64,
    scan: u64,
}

/// Answers one request of a search. The store must be a snapshot. Events are read only with
/// [`StateRead::scan`], so that the store can keep them out of its cache.
pub fn search(
    store: &impl StateRead,
    searcher: Searcher<'_>,
    request: &Search,
    budget: Budget,
) -> Result<SearchPage, ReadError> {
    let start = (request.before_ms, request.before_id);
    let mut sieve = Sieve::new(searcher, request);
    let mut logs = Vec::new();
    let mut work = Work::default();
    if !sieve.finds_nothing() {
        for id in conversations(store, searcher, request)? {
            logs.extend(Log::open(store, searcher, id, request, budget.chunk)?);
            work.setup += ROWS;
        }
    }
    let mut unread: BinaryHeap<(Position, usize)> = logs.iter().map(|log| log.bound).zip(0..).collect();
    while let Some(&(frontier, index)) = unread.peek() {
        let is_spent = work.scan > budget.events.saturating_add(work.setup * budget.per_setup);
        if frontier < start && (is_spent || sieve.is_full_before(frontier)) {
            break;
        }
        unread.pop();
        let log = &mut logs[index];
        let done = log.read_chunk(store, &mut sieve)?;
        work.setup += done.setup;
        *(if frontier == start { &mut work.setup } else { &mut work.scan }) += done.scan;
        unread.extend(log.has_more().then_some((log.bound, index)));
    }
    let frontier = unread.peek().map(|(frontier, _)| *frontier);
    Ok(page(sieve, frontier, &logs))
}

fn conversations(
    store: &impl StateRead,
    searcher: Searcher<'_>,
    request: &Search,
) -> Result<Vec<ConversationId>, ReadError> {
    let mut all = Vec::from_iter(request.conversation);
    if all.is_empty() {
        for partition in (1..=searcher.shards.partitions()).map(PartitionId) {
            read::memberships(store, partition, searcher.account, &mut |id| {
                all.push(id);
                true
            })?;
        }
    }
    Ok(all)
}

/// Returns the final hits that fit into a response. `frontier` is `None` if all logs are read.
fn page(sieve: Sieve<'_>, frontier: Option<Position>, logs: &[Log]) -> SearchPage {
    let limit = sieve.limit();
    let mut hits = Vec::new();
    let mut bytes = 0;
    let mut last = None;
    let mut next = frontier;
    for (position, hit) in sieve.into_hits().take_while(|(position, _)| Some(*position) >= frontier) {
        bytes += hit.event.len() + HIT_BYTES;
        if bytes > PAGE_BYTES && last.is_some() {
            next = last;
            break;
        }
        hits.push(hit);
        last = Some(position);
    }
    if hits.len() == limit {
        next = last;
    }
    let mut page = SearchPage::default();
    (page.hits, page.done) = (hits.into(), next.is_none());
    (page.before_ms, page.before_id) = next.unwrap_or_default();
    page.total = logs.iter().map(|log| log.total).sum();
    page.searched = page.total - next.map_or(0, |next| logs.iter().map(|log| log.left(next)).sum());
    page
}
