//! Continues the posts, marks and commands that wait for the disk.

use super::Conversations;
use crate::client::io::{Io, Waiting};
use crate::client::{Answer, CallId};
use crate::error::Error;
use crate::outbox::{self, Effects};
use crate::store::Change;

impl Conversations {
    /// Answers a command, or begins its read, when everything up to now is in the store.
    pub(super) fn done_when_stored(&mut self, io: &mut Io, call: CallId, answer: Answer) {
        self.begin_reading(call);
        io.done_when_stored(call, answer);
    }

    pub(crate) fn stored(&mut self, io: &mut Io, changes: &[Change]) {
        for change in changes {
            self.files_stored(io, change);
            match change {
                Change::Conversation(row) => {
                    let conv = self.all.get_mut(&row.id);
                    // A row of a log that was replaced does not apply to the new one.
                    if let Some(conv) = conv.filter(|conv| conv.row.held.epoch == row.held.epoch) {
                        conv.stored = row.held.cursor;
                        self.subscriptions.touched.insert(row.id);
                    }
                }
                Change::Outbox { conversation, change: outbox::Change::Put(item) } => {
                    if let Some(conv) = self.all.get_mut(conversation) {
                        conv.outbox.item_stored(item);
                        self.subscriptions.touched.insert(*conversation);
                    }
                }
                Change::Keys { .. } => self.keys_stored(),
                _ => {}
            }
        }
    }

    pub(crate) fn written(&mut self, io: &mut Io, waiting: Waiting) {
        if let Some((conversation, local)) = waiting.post {
            self.retried(io, conversation, local, true);
        }
        self.read_or_answer(io, waiting.call, waiting.answer);
    }

    pub(crate) fn not_written(&mut self, io: &mut Io, waiting: &Waiting, error: Error) {
        if let Some((conversation, local)) = waiting.post {
            let mut effects = Effects::default();
            self.retried(io, conversation, local, false);
            let conv = self.conv(conversation);
            // Other commands that wait for this post receive `Cancelled`.
            conv.calls.entry(local).or_default().retain(|call| *call != waiting.call);
            conv.outbox.cancel(local, &mut effects);
            self.outbox_effects(io, conversation, effects);
        }
        self.fail_read(io, waiting.call, error);
    }
}
