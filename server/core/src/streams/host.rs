//! What a conversation stream needs of its shell.

use bytes::Bytes;
use rove_protocol::file::FileRef;
use rove_protocol::ids::{AccountId, Seq, WriterId};
use rove_protocol::registry::ErrorCode;

use super::{Confirmation, EventRange, Live, QuotaClass};
use crate::command::ConversationCommand;
use crate::conversation::check::Question;
use crate::fanout::Held;
use crate::marks::Marks;
use crate::streamed::StreamedReader;

/// Retry delay in milliseconds, sent with `Busy` and `Unavailable`. An election usually takes less
/// than 1 s.
pub const RETRY_AFTER_MS: u32 = 250;

/// Why a request or a post has failed, and when it may succeed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Refusal {
    pub code: ErrorCode,
    pub retry_after_ms: u32,
}

impl From<ErrorCode> for Refusal {
    fn from(code: ErrorCode) -> Self {
        let again = matches!(code, ErrorCode::Busy | ErrorCode::Unavailable | ErrorCode::GoingAway);
        Self { code, retry_after_ms: if again { RETRY_AFTER_MS } else { 0 } }
    }
}

/// The shell of one [`ConversationStream`](super::ConversationStream). No method waits.
///
/// The actions of the stream are calls and not values, so that an event passes no second queue.
pub trait Host {
    /// The time at which an event was published. The stream only passes it on.
    type Time: Copy;
    /// The shell's handle for the outcome of a command.
    type Ticket;

    fn live(&self) -> &Live<Self::Time>;

    /// Returns how many bytes of events may still be queued (decision "Flow control").
    fn room(&self) -> usize;

    /// Queues a frame that goes before all queued events.
    fn send_answer(&mut self, frame: Bytes);

    /// Queues frames after all others.
    fn send(&mut self, frames: Bytes);

    /// Like [`Host::send`], for events from the ring.
    fn send_recent(&mut self, frames: Vec<(Bytes, Self::Time)>);

    /// Starts a read, whose result goes to `events_read`.
    fn read_events(&mut self, range: EventRange);

    /// Starts a confirmation, whose result goes to `confirmed`. Drops the one in progress.
    fn confirm(&mut self, confirmation: Confirmation);

    /// Asks the voters for files. The result goes to `files_checked`.
    fn check_files(&mut self, files: Vec<FileRef>);

    /// Returns whether the check of a backend is on, as far as this node knows.
    fn has_check(&self, backend: AccountId) -> bool;

    /// Asks a backend about a post. The results go to `judged` with their numbers, in any order.
    fn ask(&mut self, number: u64, question: Question);

    fn propose(&mut self, command: &ConversationCommand) -> Result<Self::Ticket, ErrorCode>;

    /// Gives the outcome of this command to `mark_answered`. Replaces the ticket of the last call.
    fn watch_mark(&mut self, ticket: Self::Ticket);

    /// Sets a timer for [`Marks::next_turn_ms`], unless one is set. The timer calls `take_turn`.
    fn await_turn(&mut self, marks: &Marks);

    /// Tells the session's inbox how it has to treat the conversation from now on. Unless that is
    /// [`Held::Quiet`], a waiting entry becomes due.
    fn hold(&mut self, held: Held);

    /// Tells the other members how far this device has received the conversation.
    fn show_delivered(&mut self, delivered: Seq);

    /// Returns whether another member shows its receipts to this account.
    fn shows_activity(&self, member: AccountId) -> bool;

    /// Returns the result of [`StreamedReader::frames`]. By default, nothing is streamed.
    fn streamed_frames(&self, _reader: &mut StreamedReader, _head: Seq, _joined: Seq) -> Vec<u8> {
        Vec::new()
    }

    /// Passes on the account's request to stop a streamed message.
    fn stop_streamed(&mut self, _writer: WriterId) {}

    /// Notes the arrival of a post, for the metrics.
    fn post_arrived(&mut self) {}

    /// Counts a post against the rate limits. `follows_refused`: a limit has refused an earlier
    /// post, so this one must wait too. By default there are no limits.
    fn admit_post(
        &mut self,
        _class: QuotaClass,
        _bytes: usize,
        _mentions: usize,
        _follows_refused: bool,
    ) -> Result<(), Refusal> {
        Ok(())
    }
}
