//! The index of a backend's conversations by tag, in the order of their last messages.

use rove_protocol::ids::ConversationId;

use super::Transaction;
use crate::conversation::rows::{MembershipRow, Tags};
use crate::conversation::{ReadError, keys};
use crate::store::StateRead;

impl<S: StateRead> Transaction<'_, S> {
    /// Moves a conversation with a new message to the end of its lists.
    pub(super) fn move_tags(&mut self, id: ConversationId, tags: Tags) -> Result<(), ReadError> {
        self.index_tags(id, Some(&Tags { time_ms: self.row.last_time_ms, ..tags }))
    }

    /// Makes the row and the index agree with `new`.
    pub(crate) fn index_tags(&mut self, id: ConversationId, new: Option<&Tags>) -> Result<(), ReadError> {
        let partition = self.partition();
        let row = self.conversation(id)?;
        let old = row.tags();
        let Some(backend) = row.backend() else { return Ok(()) };
        if old.as_ref() == new {
            return Ok(());
        }
        for (tags, value) in [(old.as_ref(), None), (new, Some(&MembershipRow))] {
            let Some(Tags { names, time_ms }) = tags else { continue };
            for name in names {
                self.set_row(keys::tagged(partition, backend, name, (*time_ms, id)), value);
            }
        }
        self.change_conversation(id, |row| row.set_tags(new))
    }
}
