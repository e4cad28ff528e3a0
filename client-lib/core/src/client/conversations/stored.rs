//! Continues the posts, marks and commands that wait for the disk.

use super::Conversations;
use crate::client::io::{Io, Waiting};
use crate::client::{Answer, CallId};
use crate::error::Error;
use crate::store::Change;

impl Conversations {
    /// Answers a command, or begins its read, when everything up to now is in the store.
    pub(super) fn done_when_stored(&mut self, io: &mut Io, call: CallId, answer: Answer) {
        self.begin_reading(call);
        io.done_when_stored(call, answer);
    }

    pub(crate) fn stored(&mut self, io: &mut Io, changes: &[Change]) {
        for change in changes {
            self.files.stored(io, &mut self.base, change);
            if let Some(id) = self.base.table.stored(change) {
                self.base.exchange.subscriptions.touch(id);
            }
            if matches!(change, Change::Keys { .. }) {
                self.keys_stored();
            }
        }
    }

    pub(crate) fn written(&mut self, io: &mut Io, waiting: Waiting) {
        self.base.table.post_written(io, &waiting, true);
        self.read_or_answer(io, waiting.call, waiting.answer);
    }

    pub(crate) fn not_written(&mut self, io: &mut Io, waiting: &Waiting, error: Error) {
        self.base.table.post_written(io, waiting, false);
        self.fail_read(io, waiting.call, error);
    }
}
