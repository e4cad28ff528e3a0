//! The part of a search that only the device can do: the encrypted conversations.

use std::cmp::Reverse;

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::Search;
use rove_protocol::registry::EventKind;

use super::{CONNECT_MS, POLL_MS, Part};
use crate::api::opened::{if_built, is_reading};
use crate::api::{Api, Shell};
use crate::client::{Client, Conversation};
use crate::error::Error;
use crate::messages::search::steps::{Position, matched, position};
use crate::messages::search::{Filters, Found, Query, Wanted};
use crate::messages::timeline::line;

/// Events that a search without words has in memory at once: at most about 4 MB.
const SCANNED_EVENTS: usize = 256;

fn searched<'a>(core: &'a Client, search: &'a Search) -> impl Iterator<Item = &'a Conversation> {
    core.conversations().filter(|conv| conv.is_encrypted() && search.conversation.is_none_or(|id| id == conv.row.id))
}

impl Part {
    /// Returns the newest `limit` matches that are final in both parts.
    pub(super) fn merge(mut self, mut other: Self, limit: usize) -> Self {
        // The server finds the messages from before a direct conversation was encrypted too.
        other.found.retain(|own| !self.found.iter().any(|hit| position(hit) == position(own)));
        self.found.append(&mut other.found);
        let end = self.end.max(other.end);
        self.found.retain(|found| Some(position(found)) >= end);
        self.found.sort_by_key(|found| Reverse(position(found)));
        let is_cut = self.found.len() > limit;
        self.found.truncate(limit);
        Self { end: if is_cut { self.found.last().map(position) } else { end }, ..self }
    }
}

impl<S: Shell> Api<S> {
    /// Gives a device that has just started the time to read the newest encrypted messages.
    pub(super) async fn catch_up(&self, search: &Search) -> Result<(), Error> {
        let is_behind = |core: &Client| {
            let is_synced = core.session_id().is_some() && core.is_up_to_date();
            is_reading(core) && !(is_synced && searched(core, search).all(|conv| conv.row.held.is_up_to_date()))
        };
        if_built(|| async {
            for _ in 0..CONNECT_MS / POLL_MS {
                if !self.0.look(is_behind) {
                    break;
                }
                self.0.sleep(POLL_MS).await;
            }
            Ok(())
        })
        .await
    }

    /// Returns the next matches in the encrypted conversations. Those before `end` may be left out.
    pub(super) async fn search_encrypted<F: Future<Output = Result<Vec<Found>, Error>>>(
        &self,
        search: &Search,
        wanted: &Wanted,
        end: Option<Position>,
        stored: impl FnOnce(Wanted, Filters) -> F,
    ) -> Result<Part, Error> {
        let ids: Vec<ConversationId> = self.0.look(|core| searched(core, search).map(|conv| conv.row.id).collect());
        if ids.is_empty() {
            return Ok(Part::default());
        }
        let part_of = |found: Vec<_>| {
            let end = if found.len() == wanted.limit { found.last().map(position) } else { None };
            Part { found, end }
        };
        if search.text.is_empty() {
            let found = self.0.look(|core| core.search_lost(wanted, &Filters::of(search), Vec::new()));
            let lost = part_of(found);
            return Ok(self.scan(&ids, search, wanted, end).await?.merge(lost, wanted.limit));
        }
        // The store orders by id. Encrypted messages are never imported, so that is their time.
        let found = stored(wanted.clone(), Filters::of(search).within(ids)).await?;
        Ok(part_of(found))
    }

    /// Finds messages by the filters alone. The index of a store has only words.
    async fn scan(
        &self,
        ids: &[ConversationId],
        search: &Search,
        wanted: &Wanted,
        mut end: Option<Position>,
    ) -> Result<Part, Error> {
        let me = self.0.look(|core| core.account().account);
        let filters = Filters::of(search);
        let mut newest: Vec<(Position, ConversationId, Seq)> = Vec::new();
        for &conversation in ids {
            let held = self.0.look(|core| core.conversation(conversation).map(|conv| conv.row.held));
            let (floor, mut last) = held.map_or((0, 0), |held| (held.floor.0, held.cursor.0));
            while last > floor {
                let after = last.saturating_sub(SCANNED_EVENTS as u64);
                let events = self.events_after(conversation, Seq(after), SCANNED_EVENTS).await?;
                for event in events.iter().map(|stored| &stored.event).filter(|event| event.seq.0 <= last) {
                    let found = Found { conversation, item: line(event, me), excerpt: Vec::new() };
                    let at = position(&found);
                    let is_next = event.kind == EventKind::Message && Some(at) >= end && filters.pass(&found);
                    if is_next && self.0.look(|core| core.found(wanted, found)).is_some() {
                        newest.insert(newest.partition_point(|newer| newer.0 > at), (at, conversation, event.seq));
                        newest.truncate(wanted.limit);
                        end = end.max(newest.get(wanted.limit - 1).map(|oldest| oldest.0));
                    }
                }
                let oldest = events.first().map(|stored| (stored.event.time_ms, stored.event.message_id));
                last = if oldest.is_some_and(|at| Some(at) < end || at.0 < search.from_ms) { 0 } else { after };
            }
        }
        let mut found = Vec::new();
        let query = Query::new("");
        for (_, conversation, seq) in newest {
            let item = self.message(conversation, seq).await?;
            found.extend(item.and_then(|item| matched(conversation, item, &query)));
        }
        Ok(Part { found, end })
    }
}
