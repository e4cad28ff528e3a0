//! The indexes from a message to the events that belong to it, and to its last edit.

use std::collections::BTreeSet;

use bytes::Bytes;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::EventKind;

use super::Transaction;
use crate::conversation::rows::{EditedRow, ReferenceRow, Row as _};
use crate::conversation::{ReadError, keys};
use crate::store::StateRead;

/// Limit of the events that one step reads. A message can have any number of reactions.
pub(crate) const STEP_REFERENCES: usize = 512;

impl<S: StateRead> Transaction<'_, S> {
    pub(crate) fn put_reference(&mut self, id: ConversationId, target: Seq, seq: Seq) {
        let key = keys::reference(self.rows.partition, id, target, seq);
        self.append_row(key, ReferenceRow.encode(self.row.apply_version));
    }

    /// Returns the first events in a range that belong to a message, in the store or in this round.
    pub(crate) fn references(
        &self,
        id: ConversationId,
        message: Seq,
        (first, last): (Seq, Seq),
    ) -> Result<Vec<Seq>, ReadError> {
        let [from, to] =
            [first, last.next()].map(|seq| Bytes::from(keys::reference(self.rows.partition, id, message, seq)));
        let mut all = BTreeSet::new();
        self.store.scan(&from, &to, false, &mut |key, _| {
            all.extend(keys::seq_of(key));
            all.len() < STEP_REFERENCES
        })?;
        all.extend(self.rows.appended.range(from..to).take(STEP_REFERENCES).filter_map(|(key, _)| keys::seq_of(key)));
        Ok(all.into_iter().take(STEP_REFERENCES).collect())
    }

    /// Returns the root if the event is a reply. Earlier apply versions did not check the
    /// extension, so only the reference proves it.
    pub(crate) fn thread_of(&self, id: ConversationId, event: &Event) -> Result<Option<Seq>, ReadError> {
        if event.kind != EventKind::Message {
            return Ok(None);
        }
        let Some(root) = event.extensions.thread() else {
            return Ok(None);
        };
        Ok(self.appended_row(&keys::reference(self.rows.partition, id, root, event.seq))?.map(|_| root))
    }

    pub(crate) fn last_edit(&self, id: ConversationId, message: Seq) -> Result<Option<Seq>, ReadError> {
        Ok(self.uncached::<EditedRow>(&keys::edited(self.rows.partition, id, message))?.map(|row| row.last))
    }

    pub(crate) fn put_last_edit(&mut self, id: ConversationId, message: Seq, last: Seq) {
        let key = keys::edited(self.rows.partition, id, message);
        self.append_row(key, EditedRow { last }.encode(self.row.apply_version));
    }
}
