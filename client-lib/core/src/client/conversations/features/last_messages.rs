//! Completes the last messages of the list. An inbox entry names an event and does not contain it
//! if the event is long, or if the conversation has a stream.
//!
//! The client waits for the stream, or fetches the event. Until then, the inbox cursor of the
//! partition stays. So the next session gets the entry again if this one ends too early.
//!
//! After a restore or an expiry, an older encrypted message is the last one. Its key is used, so
//! its text comes from the store.

use std::collections::{BTreeSet, VecDeque};

use rove_protocol::ids::{ConversationId, MessageId, PartitionId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::{ContentType, ErrorCode};

use super::Feature;
use super::loader::{Handle, Load, Loader};
use crate::client::Query;
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::{events_from, is_overload};
use crate::client::conversations::table::{Changed, Conversation, view};
use crate::client::io::{Io, LinkEvent};
use crate::encryption::{IS_BUILT, Protection};

/// The newest conversations that lack events are served first: about two screens. Older ones follow
/// as these are done.
const SERVED: usize = 32;
/// How long the list waits for the older ones before it is up to date. Each needs a round trip, so
/// 3 s are enough for most accounts. The rest is fetched afterwards.
const OLDER_WAIT_MS: u64 = 3_000;
/// The wait after a fetch, for entries that arrive later. Otherwise each long message in a large
/// group would cause a fetch by every member who is online.
const FETCH_EVERY_MS: u64 = 10_000;
/// Limit of the stored events from a last message on. With more, the list shows no text: one of
/// them may be an edit.
const STORED_EVENTS: usize = 256;

#[derive(Debug)]
struct Wanted {
    conversation: ConversationId,
    partition: PartitionId,
    newest: MessageId,
    /// Ascending: at most the last message, its last edit, and the event at the head.
    seqs: Vec<Seq>,
    at_ms: u64,
}

/// The missing events of the present session.
#[derive(Debug, Default)]
pub(crate) struct LastMessages {
    /// The newest conversation first. Each one of the table is here at most once.
    wanted: VecDeque<Wanted>,
    /// The number of conversations that have got their events.
    completed: usize,
    /// The end of [`OLDER_WAIT_MS`].
    older_until_ms: Option<u64>,
    /// The conversations whose last message waits for a read of the store.
    closed: BTreeSet<ConversationId>,
    read: Handle<()>,
    /// True once the client has received, or failed to fetch, the first missing events of the
    /// session. `is_up_to_date` waits for it.
    is_done_once: bool,
    /// The result names the event.
    fetch: Handle<(ConversationId, Seq, Result<(), ErrorCode>)>,
    not_before_ms: u64,
}

/// Returns whether the list may have to show an event that the device does not have.
fn lacks(conv: &Conversation, seq: Seq) -> bool {
    let held = conv.row.held;
    (seq > held.cursor || seq <= held.floor) && seq > conv.last.as_ref().map_or(Seq(0), |last| last.seq)
}

/// Returns the last message of the list if it is closed, although the device has read past it.
fn closed_last(base: &Base, id: ConversationId) -> Option<&Event> {
    if !base.table.opens(id) {
        return None;
    }
    let conv = base.table.get(id)?;
    conv.last.as_ref().filter(|last| last.content_type == ContentType::Mls && last.seq <= conv.row.held.cursor)
}

/// Takes the stored text of a closed last message, with its changes.
async fn read_closed(mut load: Load, id: ConversationId, seq: Seq) {
    let Ok(rows) = load.read(id, Query::After(Seq(seq.0.saturating_sub(1)), STORED_EVENTS)).await else { return };
    let base = &mut load.base;
    let Some(closed) = closed_last(base, id) else { return };
    let events = view::stored_events(&base.table, id, rows).unwrap_or_default();
    let Some(first) = events.first() else { return };
    let Some(newest) = events.last() else { return };
    if first.seq == closed.seq
        && Protection::of(&first.event).is_encrypted()
        && base.table.get(id).is_some_and(|conv| conv.row.held.cursor == newest.seq)
    {
        let conv = base.table.edit(id);
        (conv.row.last_event, conv.last) = (first.encoded.clone(), Some(first.event.clone()));
        for stored in &events {
            conv.change_last(&stored.event);
        }
        base.table.store_row(&mut load.io, id);
        base.table.show_list_again();
    }
}

impl LastMessages {
    /// Handles the seqs that an inbox entry names, ascending, each with whether the entry contains
    /// its event.
    fn want(&mut self, io: &Io, base: &mut Base, id: ConversationId, named: &[(Seq, bool)]) {
        let Self { wanted, not_before_ms, .. } = self;
        let earlier = wanted.iter().position(|one| one.conversation == id).and_then(|at| wanted.remove(at));
        // An encrypted conversation gets a stream whenever it is behind.
        let conv = base.table.get(id).filter(|conv| !conv.row.standing.is_unwanted() && !conv.is_encrypted());
        let Some(conv) = conv else { return };
        // An edit in the entry had no effect if its message was missing, so it is fetched too.
        let from_first_missing = named.iter().skip_while(|(seq, is_contained)| *is_contained || !lacks(conv, *seq));
        let seqs: Vec<Seq> = from_first_missing.map(|(seq, _)| *seq).collect();
        if seqs.is_empty() {
            return;
        }
        let at_ms = earlier.map_or(io.now_ms().max(*not_before_ms), |earlier| earlier.at_ms);
        let partition = conv.row.partition;
        let newest = conv.row.last_message_id;
        let at = wanted.partition_point(|other| other.newest > newest);
        wanted.insert(at, Wanted { conversation: id, partition, newest, seqs, at_ms });
    }

    /// Removes the events that have arrived, as far as their conversations are served.
    fn remove_arrived(&mut self, base: &Base) {
        let mut at = 0;
        while at < SERVED
            && let Some(one) = self.wanted.get_mut(at)
        {
            one.seqs.retain(|seq| base.table.get(one.conversation).is_some_and(|conv| lacks(conv, *seq)));
            if one.seqs.is_empty() {
                self.wanted.remove(at);
                self.completed += 1;
            } else {
                at += 1;
            }
        }
    }

    /// Moves the inbox cursors that wait for nothing, and fetches the next event that is due.
    pub(crate) fn advance(&mut self, io: &mut Io, base: &mut Base, loader: &mut Loader) {
        while IS_BUILT
            && !self.read.is_running()
            && let Some(id) = self.closed.pop_first()
        {
            if let Some(seq) = closed_last(base, id).map(|last| last.seq) {
                self.read = loader.start(move |load| read_closed(load, id, seq));
            }
        }
        if let Some((id, seq, result)) = self.fetch.take() {
            self.fetched(io, id, seq, result);
        }
        if !base.exchange.inbox.is_synced() {
            return;
        }
        self.remove_arrived(base);
        let is_held = |partition| self.wanted.iter().any(|one| one.partition == partition);
        base.exchange.inbox.store_cursors(io, is_held);
        if self.fetch.is_running() || !base.exchange.doubts.is_empty() {
            return;
        }
        let mut is_done = true;
        for one in self.wanted.iter().take(SERVED) {
            let id = one.conversation;
            let Some(conv) = base.table.get(id) else { continue };
            let Some(&seq) = one.seqs.first() else { continue };
            let held = conv.row.held;
            if one.at_ms > io.now_ms() {
                io.wake_at(one.at_ms);
            } else if base.exchange.subscriptions.has_stream(id) && seq > held.cursor {
                is_done = false;
            } else {
                self.not_before_ms = io.now_ms() + FETCH_EVERY_MS;
                let fetch = events_from(id, seq, 1, held.head);
                self.fetch = loader.start(async move |mut load| (id, seq, load.fetch_to_list(fetch).await));
                is_done = false;
                break;
            }
        }
        if self.completed >= SERVED {
            is_done |= io.now_ms() >= *self.older_until_ms.get_or_insert(io.now_ms() + OLDER_WAIT_MS);
        }
        if is_done && !std::mem::replace(&mut self.is_done_once, true) {
            base.table.show_list_again();
        }
    }

    /// Takes the missing events that another page has. Once that page has extended the device's
    /// range, they no longer count as missing.
    pub(crate) fn take_from(&self, io: &mut Io, base: &mut Base, id: ConversationId, page: &[Event]) {
        let wanted = self.wanted.iter().find(|one| one.conversation == id && !base.exchange.doubts.has(id));
        let Some(wanted) = wanted else { return };
        let Some(floor) = base.table.get(id).map(|conv| conv.row.held.floor) else { return };
        for event in page.iter().filter(|event| event.seq <= floor && wanted.seqs.contains(&event.seq)) {
            base.table.take_last(io, id, event.clone());
            base.table.store_row(io, id);
            base.table.record(id, Changed::LastMessage);
        }
    }

    /// Handles the end of the fetch for the event `seq`.
    fn fetched(&mut self, io: &Io, id: ConversationId, seq: Seq, result: Result<(), ErrorCode>) {
        let Some(one) = self.wanted.iter_mut().find(|one| one.conversation == id) else { return };
        if result.is_err_and(is_overload) {
            one.at_ms = io.now_ms() + FETCH_EVERY_MS;
        } else {
            one.seqs.retain(|wanted| *wanted != seq);
        }
    }

    pub(crate) fn is_done_once(&self) -> bool {
        self.is_done_once
    }
}

impl Feature for LastMessages {
    fn changed(&mut self, io: &mut Io, base: &mut Base, id: ConversationId, changed: &Changed) {
        if let Changed::Listed(listing) = changed {
            self.want(io, base, id, &listing.named);
            self.closed.extend(closed_last(base, id).map(|_| id));
        }
        let is_awaited = match changed {
            Changed::Listed(_) => true,
            // A device that lacks at most a page fetches all of it, with the edit.
            Changed::Replacing { .. } => base.exchange.rest(&base.table, id).is_none(),
            _ => false,
        };
        // The list shows the old text only for a moment, so its edit cannot wait.
        if is_awaited
            && let Some(wanted) = self.wanted.iter_mut().find(|one| one.conversation == id)
            && base.table.get(id).is_some_and(|conv| conv.outdated_last().is_some())
        {
            wanted.at_ms = io.now_ms();
        }
    }

    fn link_event(&mut self, _: &mut Io, _: &mut Base, event: &LinkEvent) {
        if let LinkEvent::Ended = event {
            *self = Self::default();
        }
    }
}
