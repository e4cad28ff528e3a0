//! Shares streamed messages with the other nodes, and wakes their readers.
//! [`rove_core::streamed`] has the rules.

use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use rove_core::command::Effect;
use rove_core::presence::PresenceMessage;
use rove_core::streamed::{Confirmations, Piece, PieceError, StreamedKey, StreamedNote, StreamedTable};
use rove_protocol::ids::{AccountId, ConversationId, NodeId, Seq};
use rove_protocol::message::{Body as _, Event};
use tokio::sync::{Notify, watch};
use tokio::time::{MissedTickBehavior, timeout};

use super::Hub;

/// A node asks again after this time: more than a round trip between continents.
const ASK_AGAIN: Duration = Duration::from_millis(500);
const ASKS: usize = 6;
/// How long the end of a message waits for the other nodes after a majority has answered. One of
/// that majority may have restarted, and lost the last pieces.
const STRAGGLERS: Duration = Duration::from_millis(300);
const TICK: Duration = Duration::from_millis(500);
/// Limit of the notes in one message between nodes, in bytes, without the last note.
const MESSAGE_BYTES: usize = 40 * 1_024;
/// Limit of the notes that wait for one node: two for each message. Later ones are dropped.
const WAITING_NOTES: usize = 2 * rove_core::streamed::OF_NODE;

/// Why a request waits for a majority of the nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Exchange {
    /// They must have the piece that begins at this offset.
    Piece(usize),
    /// This node needs their text. It also waits for the others, if they answer soon.
    Collect,
    /// They must know that the message has ended.
    End,
}

#[derive(Default)]
pub(super) struct SharedStreamed {
    table: Mutex<StreamedTable>,
    rounds: Mutex<HashMap<u64, watch::Sender<Confirmations>>>,
    last_round: AtomicU64,
    outbox: Mutex<BTreeMap<NodeId, Vec<StreamedNote>>>,
    queued: Notify,
}

impl SharedStreamed {
    /// The rounds of an earlier run have lower numbers, so their late replies confirm nothing.
    pub(super) fn new(started_ms: u64) -> Self {
        Self { last_round: AtomicU64::new(started_ms << 16), ..Self::default() }
    }
}

/// Removes a round when its request ends.
struct Round<'a>(&'a SharedStreamed, u64);

impl Drop for Round<'_> {
    fn drop(&mut self) {
        self.0.rounds.lock().remove(&self.1);
    }
}

impl Hub {
    /// Reads the streamed messages that this node knows. `read` must be quick.
    pub(crate) fn read_streamed<T>(&self, read: impl FnOnce(&StreamedTable) -> T) -> T {
        read(&self.streamed.table.lock())
    }

    /// Adds a piece on this node. [`Hub::share_streamed`] must follow.
    pub(crate) fn append_streamed(&self, key: StreamedKey, piece: Piece<'_>) -> Result<(), PieceError> {
        self.streamed.table.lock().append(key, piece, self.now_ms())?;
        self.stats.streamed_pieces.inc();
        self.wake_readers(key.0);
        Ok(())
    }

    /// Ends a message with the event at `seq`, or discards it with 0.
    pub(crate) fn end_streamed(&self, key: StreamedKey, seq: Seq) {
        self.streamed.table.lock().end(key, seq, self.now_ms());
        self.tell_of(key);
    }

    pub(in crate::edge) fn stop_streamed(&self, key: StreamedKey, by: AccountId) {
        let is_first = self.streamed.table.lock().stop(key, by);
        if is_first {
            self.tell_of(key);
        }
    }

    fn tell_of(&self, key: StreamedKey) {
        let note = self.streamed.table.lock().ask(key, 0, self.now_ms());
        self.queue_notes(&self.other_nodes(), &[note]);
        self.wake_readers(key.0);
    }

    /// Tells the other nodes of a message, and takes what they have beyond it. Returns whether this
    /// node then has every acknowledged piece, or `None` if too few nodes confirm the text in time.
    pub(crate) async fn share_streamed(&self, key: StreamedKey, exchange: Exchange) -> Option<bool> {
        let nodes = self.other_nodes();
        if nodes.is_empty() {
            return Some(true);
        }
        let round = Round(&self.streamed, self.streamed.last_round.fetch_add(1, Ordering::Relaxed) + 1);
        let (sender, mut replies) =
            watch::channel(self.read_streamed(|table| Confirmations::new(table, key, nodes.len())));
        self.streamed.rounds.lock().insert(round.1, sender);
        for _ in 0..ASKS {
            let note = if let Exchange::Piece(offset) = exchange {
                self.streamed.table.lock().forward_piece(key, offset, round.1, self.now_ms())
            } else {
                self.streamed.table.lock().ask(key, round.1, self.now_ms())
            };
            self.queue_notes(&nodes, &[note]);
            if timeout(ASK_AGAIN, replies.wait_for(Confirmations::has_majority)).await.is_ok() {
                if exchange == Exchange::Collect {
                    _ = timeout(STRAGGLERS, replies.wait_for(Confirmations::has_all_nodes)).await;
                }
                return Some(self.read_streamed(|table| replies.borrow().has_all_pieces(table)));
            }
        }
        None
    }

    pub(super) fn hear_streamed(&self, from: NodeId, notes: &[StreamedNote]) {
        let mut responses = Vec::new();
        for note in notes {
            let heard = self.streamed.table.lock().hear(note, self.now_ms());
            responses.extend(heard.response);
            if heard.has_changed {
                self.wake_readers(note.key.0);
            }
            if heard.is_reply
                && let Some(round) = self.streamed.rounds.lock().get(&note.round)
            {
                round.send_modify(|confirmations| confirmations.count(from, note));
            }
        }
        self.queue_notes(&[from], &responses);
    }

    /// Ends the messages whose events are among the effects. The caller wakes their readers.
    pub(super) fn end_posted_streamed(&self, effects: &[Effect]) {
        let mut table = self.streamed.table.lock();
        if table.is_empty() {
            return;
        }
        for effect in effects {
            if let Effect::Event { conversation, seq, body, .. } = effect
                && table.of(*conversation).next().is_some()
                && let Ok(event) = Event::decode_body(body.clone())
                && table.get((*conversation, event.writer)).is_some()
            {
                table.end((*conversation, event.writer), *seq, self.now_ms());
            }
        }
    }

    /// Sends the queued notes, ends abandoned messages, and asks about quiet ones. Never returns.
    pub(in crate::edge) async fn tend_streamed(&self) {
        let mut ticks = tokio::time::interval(TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                () = self.streamed.queued.notified() => self.send_notes(),
                _ = ticks.tick() => self.tick_streamed(),
            }
        }
    }

    fn tick_streamed(&self) {
        let mut table = self.streamed.table.lock();
        let abandoned = table.expire(self.now_ms());
        let notes = table.ask_about_quiet(self.now_ms());
        self.stats.streamed_messages.set(table.len() as u64);
        drop(table);
        self.stats.streamed_messages_abandoned.inc_by(abandoned.len() as u64);
        for conversation in abandoned {
            self.wake_readers(conversation);
        }
        if !notes.is_empty() {
            self.queue_notes(&self.other_nodes(), &notes);
        }
    }

    fn other_nodes(&self) -> Vec<NodeId> {
        self.peers.get().map(|peers| peers.nodes()).unwrap_or_default()
    }

    /// Notes wait for one task, which sends many in one message.
    fn queue_notes(&self, nodes: &[NodeId], notes: &[StreamedNote]) {
        if nodes.is_empty() || notes.is_empty() {
            return;
        }
        let mut outbox = self.streamed.outbox.lock();
        for node in nodes {
            let waiting = outbox.entry(*node).or_default();
            waiting.extend(notes.iter().take(WAITING_NOTES - waiting.len()).cloned());
        }
        self.streamed.queued.notify_one();
    }

    fn send_notes(&self) {
        let Some(peers) = self.peers.get() else { return };
        let outbox = std::mem::take(&mut *self.streamed.outbox.lock());
        for (node, notes) in outbox {
            let mut notes = notes.into_iter().peekable();
            while notes.peek().is_some() {
                let mut bytes = 0;
                let mut part = Vec::new();
                while bytes < MESSAGE_BYTES
                    && let Some(note) = notes.next()
                {
                    bytes += note.bytes();
                    part.push(note);
                }
                peers.send_presence(node, PresenceMessage::Streamed(part).encode().into());
            }
        }
    }

    fn wake_readers(&self, conversation: ConversationId) {
        if let Some(live) = self.live(conversation) {
            live.wake();
        }
    }
}
