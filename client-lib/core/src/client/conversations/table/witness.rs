//! The device's own record of an encrypted conversation, which overrides the server's answers:
//! which messages were plain or unverified.
//!
//! The released `TimelineItem` has no field for its [`Protection`], so this module finds it by the
//! item's seq.

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::{ConversationKind, EventKind};

use super::{Conversation, Table, view};
use crate::encryption::{IS_BUILT, Protection, is_plain_text, unopened};
use crate::event_facts::received;
use crate::messages::timeline::TimelineItem;
use crate::storage::record::{SeenProtection, UnverifiedRun};

/// Limit of the runs of unverified messages. Beyond it, the oldest two become one for all authors.
const RUNS: usize = 32;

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

    fn opened(&mut self, event: &Event, is_unverified: bool) {
        let (author, is_edit, runs) = (event.author, event.kind == EventKind::Edit, &mut self.unverified.0);
        let open = runs.iter_mut().find(|run| run.is_open && run.author == author && run.to < event.seq);
        match open.filter(|_| !is_edit) {
            Some(run) if is_unverified => run.to = event.seq,
            Some(run) => run.is_open = false,
            None if is_unverified => {
                let seq = if is_edit { event.refers_to } else { event.seq };
                runs.push(UnverifiedRun { author, from: seq, to: seq, is_open: !is_edit });
            }
            None => {}
        }
        if runs.len() > RUNS {
            let (UnverifiedRun { from, to, .. }, next) = (runs.remove(0), runs[0]);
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
        protection if IS_BUILT && protection.is_encrypted() => seen.opened(event, protection == Protection::Unverified),
        _ => {}
    });
    if IS_BUILT && Protection::of(event).is_encrypted() {
        replace_plain(table, id, event);
    }
}

/// Notes an opened message at the seq of a plain text, or an edit of such a message.
fn replace_plain(table: &mut Table, id: ConversationId, opened: &Event) {
    let Conversation { row, transit, .. } = table.all.untracked(id);
    let was_plain =
        row.record.protection.as_ref().is_some_and(|seen| !seen.is_guessed && seen.may_be_plain(opened.seq));
    let texts = &mut transit.opened_texts;
    if opened.kind == EventKind::Edit && texts.has(opened.refers_to) {
        texts.add(opened.refers_to, opened);
    } else if opened.kind == EventKind::Message && was_plain {
        texts.add(opened.seq, opened);
        if texts.has(opened.seq) {
            change(table, id, &mut |seen| seen.mark_opened(opened.seq, opened.seq));
        }
    }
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
    table.all.untracked(id).transit.opened_texts.truncate(last);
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

pub(crate) fn protection(table: &Table, id: ConversationId, item: &TimelineItem) -> Protection {
    let Some(conv) = table.get(id).filter(|conv| IS_BUILT && conv.is_encrypted() && item.text().is_some()) else {
        return Protection::Plain;
    };
    let Some(seq) = item.seq.filter(|_| item.local.is_none()) else { return Protection::Encrypted };
    let (seen, held) = (SeenProtection::of(table, conv), conv.row.held);
    let has_item =
        |run: &UnverifiedRun| (run.from..=run.to).contains(&seq) && [item.author, AccountId(0)].contains(&run.author);
    let is_plain = seen.may_be_plain(seq)
        || conv.transit.opened_texts.contradicts(seq, item)
        || conv.last.as_ref().is_some_and(|last| last.seq == seq && is_plain_text(last));
    if is_plain || seq <= held.floor || seq > held.cursor {
        Protection::Plain
    } else if seen.unverified.0.iter().any(has_item) {
        Protection::Unverified
    } else {
        Protection::Encrypted
    }
}
