//! Completes the last messages of the list. An inbox entry names an event and does not contain it
//! if the event is long, or if the conversation has a stream.
//!
//! The client waits for the stream, or fetches the event. Until then, the inbox cursor of the
//! partition stays. So the next session gets the entry again if this one ends too early.

use rove_protocol::ids::{ConversationId, MessageId, PartitionId, Seq};
use rove_protocol::registry::ErrorCode;

use super::Conversations;
use super::exchange::{FetchTicket, events_from, is_overload};
use super::table::Conversation;
use crate::client::io::Io;

/// Limit of the conversations that wait for events: the newest ones, about two screens. Each needs
/// a round trip before the list of a new device is up to date.
const WANTED: usize = 32;
/// The wait after a fetch, for entries that arrive later. Otherwise each long message in a large
/// group would cause a fetch by every member who is online.
const FETCH_EVERY_MS: u64 = 10_000;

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
pub(super) struct Previews {
    /// The newest conversation first.
    wanted: Vec<Wanted>,
    /// True once the client has received, or failed to fetch, the first missing events of the
    /// session. `is_up_to_date` waits for it.
    pub(super) is_done_once: bool,
    is_fetching: bool,
    not_before_ms: u64,
}

impl Conversation {
    /// Returns whether the list may have to show an event that the device does not have.
    fn lacks(&self, seq: Seq) -> bool {
        let held = self.row.held;
        (seq > held.cursor || seq <= held.floor) && seq > self.last.as_ref().map_or(Seq(0), |last| last.seq)
    }
}

impl Conversations {
    /// Handles the seqs that an inbox entry names, ascending, each with whether the entry contains
    /// its event.
    pub(super) fn want_previews(&mut self, io: &Io, id: ConversationId, named: &[(Seq, bool)]) {
        let Previews { wanted, not_before_ms, .. } = &mut self.previews;
        let earlier = wanted.iter().position(|one| one.conversation == id).map(|at| wanted.remove(at));
        // An encrypted conversation gets a stream whenever it is behind.
        let Some(conv) = self.base.table.get(id).filter(|conv| conv.has_counts() && !conv.is_encrypted()) else {
            return;
        };
        // An edit in the entry had no effect if its message was missing, so it is fetched too.
        let from_first_missing = named.iter().skip_while(|(seq, is_contained)| *is_contained || !conv.lacks(*seq));
        let seqs: Vec<Seq> = from_first_missing.map(|(seq, _)| *seq).collect();
        if seqs.is_empty() {
            return;
        }
        let at_ms = earlier.map_or(io.now_ms().max(*not_before_ms), |earlier| earlier.at_ms);
        let (partition, newest) = (conv.row.partition, conv.row.last_message_id);
        let at = wanted.partition_point(|other| other.newest > newest);
        wanted.insert(at, Wanted { conversation: id, partition, newest, seqs, at_ms });
        wanted.truncate(WANTED);
    }

    /// Moves the inbox cursors that wait for nothing, and fetches the next event that is due.
    pub(super) fn advance_previews(&mut self, io: &mut Io) {
        if !self.base.exchange.inbox.is_synced() {
            return;
        }
        self.previews.wanted.retain_mut(|one| {
            one.seqs.retain(|seq| self.base.table.get(one.conversation).is_some_and(|conv| conv.lacks(*seq)));
            !one.seqs.is_empty()
        });
        let is_held = |partition| self.previews.wanted.iter().any(|one| one.partition == partition);
        self.base.exchange.inbox.store_cursors(io, is_held);
        if self.previews.is_fetching || !self.base.exchange.doubts.is_empty() {
            return;
        }
        let mut is_done = true;
        for one in &self.previews.wanted {
            let id = one.conversation;
            let (Some(conv), Some(&seq)) = (self.base.table.get(id), one.seqs.first()) else { continue };
            let held = conv.row.held;
            if one.at_ms > io.now_ms() {
                io.wake_at(one.at_ms);
            } else if self.base.exchange.subscriptions.has_stream(id) && seq > held.cursor {
                is_done = false;
            } else {
                (self.previews.is_fetching, self.previews.not_before_ms) = (true, io.now_ms() + FETCH_EVERY_MS);
                return self
                    .base
                    .exchange
                    .fetches
                    .fetch(FetchTicket::LastMessage(seq), events_from(id, seq, 1, held.head));
            }
        }
        if is_done && !std::mem::replace(&mut self.previews.is_done_once, true) {
            self.base.table.show_list_again();
        }
    }

    /// Handles the end of the fetch for the event `seq`.
    pub(super) fn preview_fetched(&mut self, io: &Io, id: ConversationId, seq: Seq, refusal: Option<ErrorCode>) {
        self.previews.is_fetching = false;
        let Some(one) = self.previews.wanted.iter_mut().find(|one| one.conversation == id) else { return };
        if refusal.is_some_and(is_overload) {
            one.at_ms = io.now_ms() + FETCH_EVERY_MS;
        } else {
            one.seqs.retain(|wanted| *wanted != seq);
        }
    }
}
