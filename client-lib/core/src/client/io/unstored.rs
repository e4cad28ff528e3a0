//! Adds the changes that a full store has refused to its rows, so that a timeline still shows them.

use std::collections::BTreeMap;

use bytes::Bytes;
use rove_protocol::ids::{ConversationId, Seq};

use super::{Io, Read, ReadStart};
use crate::client::{CallId, Query, Rows};
use crate::messages::timeline::UnavailableRange;
use crate::small;
use crate::storage::store::Change;

/// The unstored changes of one conversation's log, in their order.
#[derive(Debug)]
pub(super) struct Unstored(Vec<Change>);

impl Unstored {
    /// Returns `None` if one of the changes removes events. A page of the store would then be too
    /// short, and look like the end of the log.
    fn of(id: ConversationId, pending: &[Change]) -> Option<Self> {
        let mut changes = Vec::new();
        for change in pending {
            match change {
                Change::Forget(conversation) | Change::Remove { conversation, .. } if *conversation == id => {
                    return None;
                }
                Change::Event { conversation, .. }
                | Change::Erase { conversation, .. }
                | Change::Unavailable { conversation, .. }
                    if *conversation == id =>
                {
                    changes.push(change.clone());
                }
                _ => {}
            }
        }
        Some(Self(changes))
    }

    /// Returns the rows that the store would have with the changes. It may have got them meanwhile.
    fn add_to(&self, rows: Rows, query: Query) -> Rows {
        match rows {
            Rows::Events(events) => Rows::Events(self.events(events, query)),
            Rows::Unavailable(ranges) => Rows::Unavailable(self.ranges(ranges, query)),
        }
    }

    fn events(&self, stored: Vec<(Seq, Bytes)>, query: Query) -> Vec<(Seq, Bytes)> {
        let is_wanted = |seq: Seq, refers_to: Seq| match query {
            Query::After(after, _) => seq > after,
            Query::Before(before, _) => seq < before,
            Query::Referring(from, to) => refers_to > Seq(0) && (from..=to).contains(&refers_to),
            Query::Unavailable(..) => false,
        };
        let mut all: BTreeMap<Seq, Bytes> = small::tree(stored);
        for change in &self.0 {
            match change {
                Change::Event { seq, refers_to, encoded, .. } if is_wanted(*seq, *refers_to) => {
                    all.insert(*seq, encoded.clone());
                }
                Change::Erase { erasure, .. } => {
                    for event in all.values_mut() {
                        if let Some(rest) = erasure.apply_to_row(event) {
                            *event = rest;
                        }
                    }
                }
                _ => {}
            }
        }
        let (skipped, limit) = match query {
            Query::After(_, limit) => (0, limit),
            Query::Before(_, limit) => (all.len().saturating_sub(limit), limit),
            Query::Referring(..) | Query::Unavailable(..) => (0, usize::MAX),
        };
        all.into_iter().skip(skipped).take(limit).collect()
    }

    fn ranges(&self, mut ranges: Vec<UnavailableRange>, query: Query) -> Vec<UnavailableRange> {
        for change in &self.0 {
            if let (Change::Unavailable { range, .. }, Query::Unavailable(from, to)) = (change, query)
                && (from..=to).contains(&range.from)
            {
                ranges.retain(|other| other.from != range.from);
                ranges.insert(ranges.partition_point(|earlier| earlier.from < range.from), *range);
            }
        }
        ranges
    }
}

impl Io {
    /// Lets the read of a timeline begin although the pending changes are not stored. Returns false
    /// for other commands.
    pub(super) fn read_with_unstored(&mut self, call: CallId) -> bool {
        let is_it = |read: &&Read| read.call == call && read.start == ReadStart::AfterAttempt;
        let Some(read) = self.reads.iter().find(is_it) else { return false };
        let Some(unstored) = Unstored::of(read.conversation, self.writes.pending()) else { return false };
        self.unstored.push((call, unstored));
        true
    }

    /// Returns the rows of a read, with the changes that the store has refused.
    pub(crate) fn with_unstored(&self, read: Read, rows: Rows) -> Rows {
        match self.unstored.iter().find(|(of, _)| *of == read.call) {
            Some((_, unstored)) => unstored.add_to(rows, read.query),
            None => rows,
        }
    }
}
