//! Reads from the store. A read begins after everything up to now was written. If the store refuses
//! that, only timelines are read, together with the changes in memory.

use rove_protocol::ids::ConversationId;

use super::{Io, Waiting};
use crate::client::{Action, Answer, CallId, Query};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReadStart {
    /// When everything up to now is written. The read fails if that write fails.
    AfterWrites,
    /// When the client has tried that write. If it has failed, the rows get the unstored changes.
    AfterAttempt,
    /// At once. The read continues the one before, and gets the same unstored changes.
    Now,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Read {
    pub(crate) call: CallId,
    pub(crate) conversation: ConversationId,
    pub(crate) query: Query,
    pub(crate) start: ReadStart,
}

impl Read {
    fn action(self) -> Action {
        Action::Read { call: self.call, conversation: self.conversation, query: self.query }
    }
}

impl Io {
    pub(crate) fn read(&mut self, read: Read) {
        if read.start == ReadStart::Now {
            self.act(read.action());
        } else {
            // Those of finished reads go, and that of an earlier read of this load.
            self.unstored.retain(|(of, _)| self.reads.iter().any(|read| read.call == *of));
            self.done_when_stored(read.call, Answer::Done);
        }
        self.reads.push(read);
    }

    /// Answers a command whose changes are in the store, or starts its read.
    pub(crate) fn read_or_answer(&mut self, waiting: Waiting) {
        match self.reads.iter().find(|read| read.call == waiting.call) {
            Some(read) => self.act(read.action()),
            None => self.done(waiting.call, Ok(waiting.answer)),
        }
    }

    pub(crate) fn end_read(&mut self, call: CallId) -> Option<Read> {
        let at = self.reads.iter().position(|read| read.call == call)?;
        Some(self.reads.swap_remove(at))
    }

    pub(crate) fn is_reading(&self) -> bool {
        !self.reads.is_empty()
    }
}
