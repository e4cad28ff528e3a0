//! Repeats the read position of a stream that has ended, if the server does not confirm it.
//!
//! A node without a leader drops the last `Mark` of such a stream, and `Mark` has no answer.

use std::collections::VecDeque;

use rove_protocol::backoff::Backoff;
use rove_protocol::ids::ConversationId;

use crate::client::conversations::table::{Conversation, Table};
use crate::client::io::Io;

/// The waits for a confirmation. The first is longer than a round trip of the slowest link. Each
/// repeated `Mark` doubles the wait for the rest of the session.
const WAIT_MS: Backoff<u64> = Backoff::new(5_000, 320_000);

#[derive(Debug, Default)]
pub(super) struct Unconfirmed {
    /// The conversations that wait, with their deadlines. Each is here at most once.
    waiting: VecDeque<(ConversationId, u64)>,
    repetitions: u32,
}

impl Unconfirmed {
    pub(super) fn stream_ended(&mut self, io: &mut Io, table: &Table, id: ConversationId) {
        self.waiting.retain(|(other, _)| *other != id);
        if table.get(id).is_some_and(Conversation::has_unconfirmed_mark) {
            let at_ms = io.now_ms() + WAIT_MS.delay(self.repetitions);
            self.waiting.push_back((id, at_ms));
            io.wake_at(at_ms);
        }
    }

    /// Repeats the positions that are due. A conversation with a stream sends its own.
    pub(super) fn repeat(&mut self, io: &mut Io, table: &mut Table, has_stream: &dyn Fn(ConversationId) -> bool) {
        let repeated = self.repetitions.saturating_add(1);
        while let Some((id, at_ms)) = self.waiting.front().copied() {
            if !has_stream(id) && table.get(id).is_some_and(Conversation::has_unconfirmed_mark) {
                if at_ms > io.now_ms() {
                    return io.wake_at(at_ms);
                }
                self.repetitions = repeated;
                table.mark_lost(id);
            }
            self.waiting.pop_front();
        }
    }
}
