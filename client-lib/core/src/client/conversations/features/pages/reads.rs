//! Reads timelines from the store.
//!
//! A read begins after everything up to now was written. Feeds remember newer events. So no event
//! is missed.

use std::collections::BTreeSet;

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::kinds::EventRelation;
use rove_protocol::message::Event;

use crate::client::Query;
use crate::client::conversations::features::loader::Load;
use crate::client::conversations::table::view;
use crate::client::io::ReadStart;
use crate::error::Error;
use crate::feed::timeline::{End, Page};
use crate::messages::timeline::{self, has_expired, is_in_timeline};
use crate::small;

/// How many events are read at once for a timeline.
const CHUNK: usize = 256;

/// Lines of a timeline that are being read.
#[derive(Debug)]
pub(super) struct Lines {
    /// The first and the last seq. One of them moves to the last line that is within the limit.
    from: Seq,
    to: Seq,
    /// The end at which more is read. `None` if only the event at `from` is read.
    end: Option<End>,
    limit: usize,
    /// The seq up to which events were read at that end.
    reached: Option<Seq>,
}

impl Lines {
    /// Reads up to `limit` lines, backwards from `to`.
    pub(super) fn before(to: Seq, limit: usize) -> Self {
        Self { from: Seq(0), to, end: Some(End::Older), limit, reached: None }
    }

    /// Reads up to `limit` lines, forwards from `from`.
    pub(super) fn after(from: Seq, limit: usize) -> Self {
        Self { from, to: Seq(u64::MAX), end: Some(End::Newer), limit, reached: None }
    }

    /// Reads one message and its thread.
    pub(super) fn only(seq: Seq) -> Self {
        Self { from: seq, to: seq, end: None, limit: 1, reached: None }
    }

    pub(super) async fn read(&mut self, load: &mut Load, id: ConversationId) -> Result<Page, Error> {
        let events = if let Some(end) = self.end {
            self.read_lines(load, id, end).await?
        } else {
            let query = Query::After(Seq(self.from.0.saturating_sub(1)), 1);
            let mut events = view::decode(&load.read_from(ReadStart::AfterAttempt, id, query).await?)?;
            events.retain(|event| event.seq == self.from);
            events
        };
        let references = self.read_references(load, id).await?;
        let unavailable = load.read_ranges(ReadStart::Now, id, self.from, self.to).await?;
        Ok(Page { from: self.from, to: self.to, events, references, unavailable })
    }

    /// Like [`Lines::read`], for a feed. The page begins within the device's range.
    pub(super) async fn read_for_feed(mut self, load: &mut Load, id: ConversationId) -> Result<Page, Error> {
        let floor = |load: &Load| load.base.table.get(id).map_or(Seq(0), |conv| conv.row.held.floor);
        let first_floor = floor(load);
        let mut page = self.read(load, id).await?;
        // The floor has risen if the conversation was opened for the first time in the meantime.
        page.from = page.from.max(first_floor.max(floor(load)).next());
        // If no event is stored, the first one that arrives sets the beginning of the range.
        let is_empty = self.reached.is_none() && page.unavailable.is_empty();
        if is_empty && page.to == Seq(u64::MAX) && self.end == Some(End::Older) {
            page.from = page.to;
        }
        Ok(page)
    }

    async fn read_lines(&mut self, load: &mut Load, id: ConversationId, end: End) -> Result<Vec<Event>, Error> {
        let chunk = self.limit.clamp(CHUNK, 4 * CHUNK);
        // The nearest line first.
        let mut lines = Vec::new();
        loop {
            let query = match end {
                End::Older => Query::Before(self.reached.unwrap_or(self.to.next()), chunk),
                End::Newer => Query::After(self.reached.unwrap_or(Seq(self.from.0.saturating_sub(1))), chunk),
            };
            let start = if self.reached.is_none() { ReadStart::AfterAttempt } else { ReadStart::Now };
            let mut events = view::decode(&load.read_from(start, id, query).await?)?;
            if end == End::Older {
                events.reverse();
            }
            let Some(farthest) = events.last() else { break };
            self.reached = Some(farthest.seq);
            // The next queries find the changes of these lines, and no others are needed.
            let now_ms = load.io.clock.hidden_ms();
            lines.extend(events.into_iter().filter(|event| is_in_timeline(event) && !has_expired(event, now_ms)));
            if lines.len() >= self.limit {
                lines.truncate(self.limit);
                let last = lines.last().map(|event| event.seq);
                match end {
                    End::Older => self.from = last.unwrap_or(self.to),
                    End::Newer => self.to = last.unwrap_or(self.from),
                }
                break;
            }
        }
        if end == End::Older {
            lines.reverse();
        }
        Ok(lines)
    }

    /// Reads the events that refer to the lines, then those that refer to these, and so on.
    async fn read_references(&self, load: &mut Load, id: ConversationId) -> Result<Vec<Event>, Error> {
        // Newer reactions may have been deleted, and the replies of a thread may have changed.
        let may_change = |event: &&Event| {
            let is_shown = match event.kind.relation() {
                EventRelation::Item => self.end.is_none() && event.kind.is_posted(),
                EventRelation::Annotates => true,
                EventRelation::Replaces | EventRelation::Erases => false,
            };
            is_shown && event.seq > self.to.max(timeline::target(event))
        };
        let mut references = Vec::new();
        let mut targets: BTreeSet<Seq> = BTreeSet::new();
        let mut query = Query::Referring(self.from, self.to);
        loop {
            let mut found = view::decode(&load.read_from(ReadStart::Now, id, query).await?)?;
            // Later queries also return events that refer to other messages.
            let is_wanted = |event: &Event| targets.is_empty() || targets.contains(&timeline::target(event));
            let now_ms = load.io.clock.hidden_ms();
            found.retain(|event| is_wanted(event) && !is_in_timeline(event) && !has_expired(event, now_ms));
            targets = small::tree(found.iter().filter(may_change).map(|event| event.seq));
            references.append(&mut found);
            let Some((first, last)) = targets.first().zip(targets.last()) else { return Ok(references) };
            query = Query::Referring(*first, *last);
        }
    }
}
