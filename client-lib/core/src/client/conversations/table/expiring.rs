//! Hides and erases the stored messages that expire. The [clock](crate::clock) tells when.
//!
//! Hiding changes no row, so a message is back with its counts when the clock is corrected.

use std::ops::RangeInclusive;

use bytes::Bytes;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{Body as _, Event};

use super::{Changed, Table, lost};
use crate::client::io::Io;
use crate::messages::erasure::Erasure;
use crate::messages::timeline::has_expired;
use crate::storage::store::{Change, Expiring};
use crate::types::StoredEvent;

/// The times at which something is hidden next, and erased next; `u64::MAX` for never.
#[derive(Debug, Clone, Copy)]
pub(crate) struct NextExpiry {
    pub(crate) hide_ms: u64,
    pub(crate) erase_ms: u64,
}

impl NextExpiry {
    /// Adds a text that is not erased yet.
    pub(crate) fn add(&mut self, io: &Io, at_ms: u64) {
        self.erase_ms = self.erase_ms.min(at_ms);
        if io.clock.hidden_ms() < at_ms {
            self.hide_ms = self.hide_ms.min(at_ms);
        }
    }
}

/// Schedules the erasure of a message or an edit that is being stored, if it has an expiry.
pub(super) fn schedule(table: &mut Table, io: &mut Io, conversation: ConversationId, event: &Event) {
    if let Some(at_ms) = event.expires_ms() {
        table.expiring.insert((at_ms, conversation, event.seq));
        io.write(Change::Expires { conversation, seq: event.seq, at_ms });
    }
}

/// Forgets the expiries of events that leave the store.
pub(super) fn cancel(table: &mut Table, id: ConversationId, seqs: RangeInclusive<Seq>) {
    for all in [&mut table.expiring, &mut table.hidden] {
        all.retain(|(_, of, seq)| *of != id || !seqs.contains(seq));
    }
    table.all.edit(id).transit.hidden.retain(|seq| !seqs.contains(seq));
}

/// Returns when a stored message expires.
pub(super) fn time_of(table: &Table, id: ConversationId, message: Seq) -> Option<u64> {
    let mut all = table.hidden.iter().chain(&table.expiring);
    all.rfind(|(_, of, seq)| (*of, *seq) == (id, message)).map(|(at_ms, ..)| *at_ms)
}

fn first_ms(all: &Expiring) -> u64 {
    all.first().map_or(u64::MAX, |(at_ms, ..)| *at_ms)
}

/// Brings the stored messages in line with the clock.
pub(crate) fn advance(table: &mut Table, io: &mut Io, has_session: bool) -> NextExpiry {
    let hidden_ms = io.clock.hidden_ms();
    while let Some(&(_, id, seq)) = table.hidden.last().filter(|(at_ms, ..)| hidden_ms < *at_ms) {
        table.expiring.extend(table.hidden.pop_last());
        table.all.edit(id).transit.hidden.remove(&seq);
        table.record(id, Changed::Revealed(seq));
    }
    while let Some(&(_, id, seq)) = table.expiring.first().filter(|(at_ms, ..)| *at_ms <= hidden_ms) {
        table.hidden.extend(table.expiring.pop_first());
        table.all.edit(id).transit.hidden.insert(seq);
        table.record(id, Changed::Expired);
    }
    while let Some(&(_, id, seq)) = table.hidden.first().filter(|(at_ms, ..)| *at_ms <= io.clock.confirmed_ms()) {
        table.hidden.pop_first();
        erase(table, io, id, seq, has_session);
    }
    let mut next = NextExpiry { hide_ms: u64::MAX, erase_ms: first_ms(&table.hidden) };
    next.add(io, first_ms(&table.expiring));
    for at_ms in lost::advance(table, io) {
        next.add(io, at_ms);
    }
    next
}

fn erase(table: &mut Table, io: &mut Io, conversation: ConversationId, seq: Seq, has_session: bool) {
    let conv = table.all.edit(conversation);
    if conv.last.as_ref().is_some_and(|last| last.seq == seq) {
        // In a session, the server sends its new count.
        if !has_session && conv.is_last_unheld(table.me.account) {
            conv.row.server_count.received(0, 1);
        }
        conv.last = None;
        conv.row.last_event = Bytes::new();
        conv.row.record.seeks_last = true;
    }
    let threads = conv.row.server_count.threads.clone();
    conv.transit.hidden.remove(&seq);
    conv.unread.remove(seq);
    conv.row.server_count.expired(seq);
    conv.row.drafts.drop_edits(&|edited| edited == seq);
    table.threads_changed(conversation, &threads);
    io.write(Change::Erase { conversation, erasure: Erasure::Deleted(seq) });
    io.write(Change::Expired { conversation, seq });
    lost::change(table, io, conversation, |lost| lost.erase(seq));
    table.record(conversation, Changed::Expired);
    table.store_row(io, conversation);
}

/// Returns stored events for the app. The hidden ones look as they will after their erasure.
pub(crate) fn without_hidden(
    table: &Table,
    io: &Io,
    id: ConversationId,
    mut all: Vec<StoredEvent>,
) -> Vec<StoredEvent> {
    for StoredEvent { event, encoded, .. } in &mut all {
        let rest = if has_expired(event, io.clock.hidden_ms()) {
            Erasure::Deleted(event.seq).apply(event)
        } else if table.get(id).is_some_and(|conv| conv.hides(event.refers_to)) {
            Erasure::Deleted(event.refers_to).apply(event)
        } else {
            None
        };
        if let Some(rest) = rest {
            *encoded = rest.encode_body().into();
            *event = rest;
        }
    }
    all
}
