//! The device's own record of an encrypted conversation, which overrides the server's answers:
//! which messages were plain or unverified.
//!
//! A message gets its [`Protection`] from its event, and this record can only lower it. Version
//! 0.1.0 stored the epoch that a plain text claimed, and the event of a message does not always
//! show an unverified edit.

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::{ConversationKind, EventKind};

use super::{Conversation, Table, view};
use crate::encryption::{IS_BUILT, Protection, is_plain_text, unopened};
use crate::event_facts::received;
use crate::storage::record::{OpenedRun, SeenProtection, UnverifiedRun};

/// Limit of the runs of unverified messages. Beyond it, the oldest two become one for all authors.
const RUNS: usize = 32;
/// Limit of the runs of opened messages before a plain text, which only a dishonest server causes.
/// Each write of the row repeats them. Beyond the limit, the shortest counts as plain.
const OPENED_RUNS: usize = 64;

impl SeenProtection {
    /// Without a record, all that the device has from before the first commit counts as plain.
    fn of(table: &Table, conv: &Conversation) -> Self {
        conv.row.record.protection.clone().unwrap_or_else(|| {
            let first = table.keyring().and_then(|keyring| keyring.first_commit(conv.row.id));
            let last = conv.last.as_ref().filter(|last| is_plain_text(last)).map_or(Seq(0), |last| last.seq);
            let plain_until = first.unwrap_or(conv.row.held.cursor).max(last).max(conv.transit.plain_until);
            Self { plain_until, is_guessed: true, ..Self::default() }
        })
    }

    /// Returns whether the text at this seq may be plain.
    fn may_be_plain(&self, seq: Seq) -> bool {
        seq <= self.plain_until && !self.opened_runs.iter().any(|run| (run.from..=run.to).contains(&seq))
    }

    fn mark_plain(&mut self, seq: Seq) {
        let before = Seq(seq.0.saturating_sub(1));
        if seq > self.plain_until {
            self.mark_opened(self.plain_until.next(), before);
            self.plain_until = seq;
        } else if let Some(at) = self.opened_runs.iter().position(|run| (run.from..=run.to).contains(&seq)) {
            let run = self.opened_runs.remove(at);
            self.mark_opened(run.from, before);
            self.mark_opened(seq.next(), run.to);
        }
    }

    /// Adds seqs that are in no run.
    fn mark_opened(&mut self, mut from: Seq, mut to: Seq) {
        if from > to || self.is_guessed {
            return;
        }
        let runs = &mut self.opened_runs;
        while let Some(at) = runs.iter().position(|run| run.to.next() == from || to.next() == run.from) {
            let neighbour = runs.remove(at);
            from = from.min(neighbour.from);
            to = to.max(neighbour.to);
        }
        if runs.len() >= OPENED_RUNS
            && let Some(shortest) = (0..runs.len()).min_by_key(|at| runs[*at].to.0 - runs[*at].from.0)
        {
            runs.remove(shortest);
        }
        runs.push(OpenedRun { from, to });
    }

    /// Returns the highest protection that a message at this place can have.
    pub(crate) fn allowed(&self, seq: Seq, author: AccountId) -> Protection {
        let has_message =
            |run: &UnverifiedRun| (run.from..=run.to).contains(&seq) && [author, AccountId(0)].contains(&run.author);
        if self.may_be_plain(seq) {
            Protection::Plain
        } else if self.unverified.0.iter().any(has_message) {
            Protection::Unverified
        } else {
            Protection::Encrypted
        }
    }

    fn opened(&mut self, event: &Event, is_unverified: bool) {
        let author = event.author;
        let is_edit = event.kind == EventKind::Edit;
        let runs = &mut self.unverified.0;
        let open = runs.iter_mut().find(|run| run.is_open && run.author == author && run.to < event.seq);
        let open = if is_edit { None } else { open };
        match open {
            Some(run) if is_unverified => run.to = event.seq,
            Some(run) => run.is_open = false,
            None if is_unverified => {
                let seq = if is_edit { event.refers_to } else { event.seq };
                runs.push(UnverifiedRun { author, from: seq, to: seq, is_open: !is_edit });
            }
            None => {}
        }
        if runs.len() > RUNS {
            let UnverifiedRun { from, to, .. } = runs.remove(0);
            let next = runs[0];
            runs[0] =
                UnverifiedRun { author: AccountId(0), from: from.min(next.from), to: to.max(next.to), is_open: false };
        }
    }
}

fn change(table: &mut Table, id: ConversationId, change: &mut dyn FnMut(&mut SeenProtection)) {
    let Some(conv) = table.get(id).filter(|conv| conv.is_encrypted()) else { return };
    let mut seen = SeenProtection::of(table, conv);
    change(&mut seen);
    if conv.row.record.protection.as_ref() != Some(&seen) {
        table.all.edit(id).row.record.protection = Some(seen);
    }
}

/// Notes that the conversation is encrypted from now on.
pub(crate) fn switched(table: &mut Table, id: ConversationId) {
    change(table, id, &mut |seen| seen.is_guessed = false);
}

/// Notes an event that the store or the app gets.
pub(super) fn shown(table: &mut Table, id: ConversationId, event: &Event) {
    change(table, id, &mut |seen| match Protection::of(event) {
        Protection::Plain if is_plain_text(event) => seen.mark_plain(event.seq),
        protection if IS_BUILT && protection.is_encrypted() => {
            seen.opened(event, protection == Protection::Unverified);
            // The message takes the place of a plain text.
            if event.kind == EventKind::Message && seen.may_be_plain(event.seq) {
                seen.mark_opened(event.seq, event.seq);
            }
        }
        _ => {}
    });
}

/// Notes the events that the store has returned, in ascending order.
pub(crate) fn read(table: &mut Table, id: ConversationId, rows: &[(Seq, Bytes)]) {
    let is_guessed =
        |conv: &&Conversation| IS_BUILT && conv.is_encrypted() && SeenProtection::of(table, conv).is_guessed;
    let Some(unstored) = table.get(id).filter(is_guessed).map(|conv| conv.transit.plain_until) else { return };
    change(table, id, &mut |seen| {
        let events = view::decode(rows).unwrap_or_default();
        let opened = events.iter().find(|event| Protection::of(event).is_encrypted());
        let plain = events.iter().rfind(|event| is_plain_text(event)).map_or(Seq(0), |event| event.seq);
        let until = opened.map_or(seen.plain_until, |event| seen.plain_until.min(Seq(event.seq.0.saturating_sub(1))));
        seen.plain_until = until.max(plain).max(unstored);
    });
}

/// Notes that the device no longer has the events after `last`.
pub(super) fn truncated(table: &mut Table, id: ConversationId, last: Seq) {
    table.all.untracked(id).transit.plain_until = Seq(0);
    change(table, id, &mut |seen| {
        seen.plain_until = seen.plain_until.min(last);
        seen.opened_runs.retain(|run| run.from <= last);
        seen.opened_runs.iter_mut().for_each(|run| run.to = run.to.min(last));
        seen.unverified.0.retain(|run| run.from <= last);
        seen.unverified.0.iter_mut().for_each(|run| run.to = run.to.min(last));
    });
}

/// Returns whether a plain text at this seq is forged. A group is encrypted from its creation.
pub(crate) fn forbids_plain(table: &Table, id: ConversationId, seq: Seq) -> bool {
    let Some(Conversation { row, .. }) = table.get(id).filter(|conv| conv.is_encrypted()) else { return false };
    let is_held = row.held.floor < seq && seq <= row.held.cursor;
    let is_other_event = row.record.protection.as_ref().is_some_and(|seen| !seen.is_guessed && !seen.may_be_plain(seq));
    (IS_BUILT && is_held && is_other_event)
        || (row.partition != PartitionId(0) && row.kind != ConversationKind::Direct)
        || table.keyring().is_some_and(|keyring| keyring.forbids_plain(id, seq))
}

/// Returns an event of the server that the device does not open, as it may be shown.
pub(crate) fn without_keys(table: &mut Table, id: ConversationId, event: Event) -> Event {
    let mut event = received(event);
    let Some(conv) = table.get(id) else { return event };
    if conv.is_encrypted() {
        let is_forbidden = forbids_plain(table, id, event.seq);
        event = unopened(event, is_forbidden);
        shown(table, id, &event);
    }
    if is_plain_text(&event) {
        let transit = &mut table.all.untracked(id).transit;
        transit.plain_until = transit.plain_until.max(event.seq);
    }
    event
}

/// Returns the record, if the conversation is encrypted.
pub(crate) fn record(table: &Table, id: ConversationId) -> Option<SeenProtection> {
    table.get(id).filter(|conv| IS_BUILT && conv.is_encrypted()).map(|conv| SeenProtection::of(table, conv))
}

/// Like [`SeenProtection::allowed`]. The device has opened no message outside of its store.
pub(crate) fn allowed(table: &Table, id: ConversationId, seq: Seq, author: AccountId) -> Protection {
    let is_held = table.get(id).is_some_and(|conv| conv.row.held.floor < seq && seq <= conv.row.held.cursor);
    match record(table, id) {
        Some(seen) if is_held => seen.allowed(seq, author),
        _ => Protection::Plain,
    }
}
