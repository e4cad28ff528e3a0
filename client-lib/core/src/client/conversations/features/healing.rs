//! Brings the store into line with a cluster that was restored from a backup.
//!
//! 1. `Welcome` names a restore that the store does not have. The client drops its inbox cursors
//!    and its names, and connects again. It has used nothing of the first connection, because
//!    other streams are read only after `Welcome`.
//! 2. Every conversation is *doubted*: it gets no stream, and its inbox entry waits. So events of
//!    the two logs never mix.
//! 3. An entry that names the newest event that the device knows ends the doubt. The other
//!    conversations are [compared](crate::storage::comparison) with the server, one at a time.
//! 4. If events are lost, one transaction deletes the stored events and keeps the device's own lost
//!    messages as refused posts. An encrypted conversation loses only the lost events, and keeps
//!    their texts as [lost messages](crate::storage::lost). Without any of these, a conversation
//!    that the server does not have leaves the list.
//! 5. The store gets the time of the restore last. So a client that is killed begins again, and
//!    finds nothing to do where it has finished.
//!
//! A cluster that was restored from copies of its disks names no restore. There, `LogReplaced` or
//! `NotFound` starts the comparison of one conversation.

use rove_protocol::ids::{AccountId, ConversationId, MessageId, PostTag, Seq};
use rove_protocol::message::{Body as _, ConversationInfo, Event, FetchUp, InboxLine, KnownEvent, Restore, Settings};
use rove_protocol::registry::Role;

use super::Feature;
use super::loader::{Handle, Load, Loader};
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::{Doubt, overload_ms};
use crate::client::conversations::table::{Changed, lost, witness};
use crate::client::io::{ConversationsEvent, Io, LinkEvent, Output};
use crate::client::{Action, Note, Query};
use crate::conversation::consent::Standing;
use crate::conversation::preference::{Flags, Preference};
use crate::messages::timeline::has_expired;
use crate::outbox::Effects;
use crate::storage::comparison::{Comparison, Difference, Step, id_of};
use crate::storage::lost::LostMessage;
use crate::storage::record::DeviceRecord;
use crate::storage::store::Fact;

/// The shortest wait after a failed step. After a restore, all clients come to one node at once.
const RETRY_MS: u32 = 1_000;

#[derive(Debug, Default)]
pub(crate) struct Healing {
    /// True until the restore is in the store, which happens after the last comparison.
    is_unfinished: bool,
    /// The conversation of the comparison.
    current: Option<ConversationId>,
    comparison: Handle<Option<Difference>>,
    /// The handles from before the restore, ascending by account, until it is finished.
    handles: Vec<(AccountId, String)>,
}

impl Healing {
    /// Handles the restore that a `Welcome` names. If it is new to the client, returns whether the
    /// session must begin again.
    pub(crate) fn restored(&mut self, io: &mut Io, base: &mut Base, restore: Restore) -> Option<bool> {
        if std::mem::replace(&mut io.restored_ms, restore.restored_ms) == restore.restored_ms {
            return None;
        }
        let is_empty = !base.exchange.inbox.forget_cursors(io) && base.table.iter().next().is_none();
        base.exchange.doubts.doubt_all(&base.table);
        let names = base.table.profiles().names().values();
        self.handles = names.map(|info| (info.account, info.handle.clone())).collect();
        self.stop_comparing();
        self.is_unfinished = true;
        for id in base.table.ids() {
            base.table.show_again(id);
            base.table.record(id, Changed::Healing);
        }
        base.table.profiles_mut().forget_names();
        io.act(Action::Note(Note::Restored(restore)));
        Some(!is_empty)
    }

    /// Returns an inbox entry, unless it has to wait for the comparison of its conversation.
    pub(crate) fn unless_doubted(&mut self, io: &mut Io, base: &mut Base, line: InboxLine) -> Option<InboxLine> {
        let id = line.conversation;
        let Some(doubt) = base.exchange.doubts.get_mut(id) else { return Some(line) };
        let Some(conv) = base.table.get(id) else { return Some(line) };
        let head = KnownEvent { seq: line.head, message_id: line.last_message_id };
        let is_same = head == KnownEvent { seq: conv.row.held.head, message_id: conv.row.last_message_id }
            && conv.outbox.acknowledged().all(|posted| posted.message_id <= head.message_id);
        doubt.line = Some(line);
        if is_same && !doubt.is_refused && self.current != Some(id) {
            return heal(io, base, id, &Difference::none_up_to(head));
        }
        None
    }

    /// Ends the doubt about a conversation that the device drops.
    pub(crate) fn cancel(&mut self, base: &mut Base, id: ConversationId) {
        base.exchange.doubts.end(id);
        if self.current == Some(id) {
            self.stop_comparing();
        }
    }

    fn stop_comparing(&mut self) {
        self.current = None;
        self.comparison.cancel();
    }

    /// Continues the comparisons. Stops at an inbox entry that no longer waits, and returns it.
    pub(crate) fn advance(&mut self, io: &mut Io, base: &mut Base, loader: &mut Loader) -> Option<InboxLine> {
        // Until the inbox is complete, its entries may make comparisons unnecessary.
        if base.exchange.session().is_none() || (self.is_unfinished && !base.exchange.inbox.is_synced()) {
            return None;
        }
        if !self.comparison.is_running() {
            if let Some(id) = self.current.take()
                && let Some(Some(difference)) = self.comparison.take()
            {
                self.keep_opened(io, base, id, &difference);
                if let Some(line) = heal(io, base, id, &difference) {
                    return Some(line);
                }
            }
            if let Some(comparison) = next_comparison(io, base) {
                self.current = Some(comparison.conversation);
                self.comparison = loader.start(move |load| compare(load, comparison));
            }
        }
        if base.exchange.doubts.is_empty() && std::mem::take(&mut self.is_unfinished) {
            io.write_fact(Fact::Restore(io.restored_ms));
            // Until now, a client that was killed has needed the old names for its lost messages.
            base.table.profiles().store_names(io);
            self.handles = Vec::new();
        }
        None
    }

    /// Keeps the opened messages that [`heal`] removes from the log, in the same transaction.
    fn keep_opened(&self, io: &mut Io, base: &mut Base, id: ConversationId, difference: &Difference) {
        if !base.table.opens(id) {
            return;
        }
        let common = difference.common.map_or(Seq(0), |common| common.seq);
        let now_ms = base.exchange.time_ms(io);
        let handle = |author| match self.handles.binary_search_by_key(&author, |(account, _)| *account) {
            Ok(at) => self.handles[at].1.clone(),
            Err(_) => base.table.profiles().info(author).handle,
        };
        let keep = |event: &Event| {
            // Version 0.1.0 stored the epoch that a plain text claimed. Only its seq tells that.
            let is_encrypted = witness::allowed(&base.table, id, event.seq, event.author).is_encrypted();
            let crypto_epoch = if is_encrypted { event.crypto_epoch } else { 0 };
            LostMessage::new(Event { crypto_epoch, ..event.clone() }, common, now_ms, handle(event.author))
        };
        let messages = difference.opened.iter().map(keep).collect();
        lost::change(&mut base.table, io, id, |lost| lost.log_replaced(common));
        lost::keep(&mut base.table, io, id, messages);
    }
}

/// Compares the logs. If the store or the server fails, the comparison begins again later.
async fn compare(mut load: Load, mut comparison: Comparison) -> Option<Difference> {
    let id = comparison.conversation;
    loop {
        let query = match comparison.step() {
            Step::Read(before, limit) => Query::Before(before, limit),
            Step::Rescue(after, limit) => Query::After(after, limit),
            Step::Fetch(fetch) => {
                match load.fetch_unchecked(FetchUp::Fetch(fetch)).await {
                    Ok(page) => comparison.page(&page.events, &page.unavailable),
                    Err(code) if comparison.refused(code) => {}
                    Err(_) => break,
                }
                continue;
            }
            Step::Done => return Some(comparison.difference),
        };
        let Ok(rows) = load.read(id, query).await else { break };
        let seqs = rows.first().zip(rows.last()).map(|(first, last)| (first.0, last.0));
        // A damaged event must not stop the healing.
        comparison.read(seqs, rows.into_iter().filter_map(|(_, encoded)| Event::decode_body(encoded).ok()).collect());
    }
    load.base.exchange.doubts.get_mut(id)?.not_before_ms = load.io.now_ms() + overload_ms(&mut load.io, RETRY_MS);
    None
}

/// Begins to compare a doubted conversation. Those that need a stream go first.
fn next_comparison(io: &mut Io, base: &mut Base) -> Option<Comparison> {
    let doubted = base.exchange.doubts.all();
    let is_due = |id: &ConversationId| doubted.get(id).is_some_and(|doubt| doubt.not_before_ms <= io.now_ms());
    let Some(id) = base.exchange.subscriptions.ids().chain(doubted.keys().copied()).find(is_due) else {
        io.wake_at(doubted.values().map(|doubt| doubt.not_before_ms).min()?);
        return None;
    };
    let is_refused = doubted.get(&id).is_some_and(|doubt| doubt.is_refused);
    let me = (base.table.me().account, base.table.me().device);
    let limit = base.table.outbox_posts();
    let conv = base.table.get_or_add(id);
    let held = conv.row.held;
    let last = conv.last.as_ref().filter(|last| last.seq > held.cursor || held.is_empty()).map(id_of);
    // If the server names no restore, inbox entries may have added new events to the old log.
    let proves_up_to = if is_refused && let Some(known) = held.known { known.seq } else { Seq(u64::MAX) };
    let unstored = conv.outbox.acknowledged().chain(last).collect();
    Some(Comparison::new(id, me, limit, proves_up_to, unstored, base.table.opens(id)))
}

/// Removes what the server has lost from a conversation, and ends the doubt. Returns the inbox
/// entry that has waited.
fn heal(io: &mut Io, base: &mut Base, id: ConversationId, difference: &Difference) -> Option<InboxLine> {
    let Doubt { line, is_refused, .. } = base.exchange.doubts.end(id);
    if is_refused {
        io.emit(Output::Conversations(ConversationsEvent::DoubtsDevices));
    }
    let common = difference.common.unwrap_or(KnownEvent { seq: Seq(0), message_id: MessageId(0) });
    keep_lost_posts(io, base, id, common.seq, difference);
    let row = &base.table.edit(id).row;
    let read = row.read.min(common.seq);
    let newest = row.last_message_id;
    let has_lost = is_refused || difference.has_lost || row.held.cursor > common.seq;
    base.table.record(id, Changed::Healed { common: common.seq, was_refused: is_refused });
    if has_lost && base.table.opens(id) && common.seq > Seq(0) {
        base.table.truncate(io, id, common);
    } else if has_lost {
        base.table.forget(io, id);
    } else {
        base.table.lower_head(id, common);
    }
    let conv = base.table.edit(id);
    // The server may have lost the read position and the fence too.
    (conv.row.read, conv.row.read_sent, conv.read_confirmed, conv.transit.fence) = (read, Seq(0), Seq(0), 0);
    conv.transit.was_requested = false;
    if difference.is_absent {
        let is_encrypted = conv.is_encrypted();
        let row = &mut conv.row;
        // If lost messages keep it in the list, it keeps its rank.
        (row.role, row.member_count, row.last_message_id) = (Role::None, 0, newest);
        (row.flags, row.notify) = (Flags::default(), Preference::default());
        (row.settings, row.asking) = (Settings::default(), Vec::new());
        row.record = DeviceRecord { timer: row.record.timer, ..DeviceRecord::default() };
        base.table.set_encrypted(id, is_encrypted);
        base.table.set_standing(io, id, Standing::Normal);
    }
    // Otherwise the row is stored with the entry.
    if line.is_none() {
        base.table.store_row(io, id);
        base.table.record(id, Changed::Sendable);
    }
    base.table.show_list_again();
    line
}

fn keep_lost_posts(io: &mut Io, base: &mut Base, id: ConversationId, common: Seq, difference: &Difference) {
    let now_ms = io.clock.confirmed_ms();
    let mut effects = Effects::default();
    for message in difference.own_messages().filter(|message| !has_expired(message, now_ms)) {
        let ids = (base.table.next_local(), PostTag(io.random_bytes()));
        base.table.edit(id).outbox.keep_lost(ids, message, &mut effects);
    }
    base.table.edit(id).outbox.log_replaced(common, &difference.unstored, &mut effects);
    base.table.outbox_effects(io, id, effects);
    let row = &base.table.get_or_add(id).row;
    let mut drafts = row.drafts.clone();
    let mut text = row.draft.clone();
    drafts.detach(&mut text, common);
    base.table.set_drafts(io, id, (drafts, text));
}

/// Handles the answer to `Exchange::create_again`. If it is a refusal, the next stream refuses
/// the posts.
pub(crate) fn created_again(io: &mut Io, base: &mut Base, id: ConversationId, info: Option<ConversationInfo>) {
    if let Some(info) = info {
        base.table.described(io, &info, None);
    }
    base.table.record(id, Changed::Healing);
    base.exchange.subscriptions.wake(io, id);
}

impl Feature for Healing {
    fn link_event(&mut self, io: &mut Io, base: &mut Base, event: &LinkEvent) {
        lost::request_authors(&mut base.table, io);
        if let LinkEvent::Ended = event {
            // The node of the next session may lag, so the comparison begins again.
            self.stop_comparing();
        }
    }
}
