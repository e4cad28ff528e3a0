//! Gives an old edit, deletion or reaction the effects that a new one has.
//!
//! The changes of a conversation must come in their order. A change with all its effects stays as
//! it is. The journal also names texts that the server has erased long ago, because devices of that
//! time have kept them.

use bytes::Bytes;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::kinds::EventRelation;
use rove_protocol::message::Event;
use rove_protocol::registry::ContentType;

use super::Eraser;
use crate::command::Expiry;
use crate::conversation::rows::Erased;
use crate::conversation::rows::event::EventRow;
use crate::conversation::state::decoded;
use crate::conversation::{ReadError, content};
use crate::store::StateRead;

/// The bytes that count as one more row of work. So a step writes about 1 MiB at most.
const ROW_BYTES: usize = 2_048;

impl<S: StateRead> Eraser<'_, '_, S> {
    /// Adds the entries for the journal to `erased`. Returns the work, in small rows.
    pub(super) fn complete_change(
        &mut self,
        id: ConversationId,
        seq: Seq,
        erased: &mut Vec<Erased>,
    ) -> Result<usize, ReadError> {
        let Some(row) = self.tx.find_event(id, seq)? else { return Ok(1) };
        let change = decoded(&row)?;
        let Some(target) = self.tx.find_event(id, change.refers_to)? else { return Ok(1) };
        let mut work = 1 + (row.bytes.len() + target.bytes.len()) / ROW_BYTES;
        let target = decoded(&target)?;
        if row.is_first_version() {
            self.tx.put_reference(id, target.seq, seq);
        }
        match change.kind.relation() {
            EventRelation::Item => {}
            EventRelation::Erases if self.is_recorded(id, change.message_id)? => {}
            EventRelation::Erases => {
                if target.without_text().is_some() {
                    work += self.tx.references(id, target.seq, (target.seq, seq))?.len();
                    self.retract(id, target.seq)?;
                    self.erase_with_edit(id, target.seq)?;
                    self.sweep_reactions(id, target.seq, None, (target.seq, seq))?;
                }
                if !change.body.is_empty() {
                    self.tx.replace_event(id, &row, &Event { body: Bytes::new(), ..change });
                }
                erased.push(Erased::Deleted(target.seq));
            }
            _ if change.content_type == ContentType::Erased => {}
            EventRelation::Annotates if change.body.is_empty() => {
                work += self.tx.references(id, target.seq, (target.seq, seq))?.len();
                erased.extend(self.sweep_reactions(id, target.seq, Some(change.author), (target.seq, seq))?);
            }
            _ if target.content_type == ContentType::Erased || self.has_erased_author(id, &change)? => {
                self.erase_one(id, seq)?;
                erased.push(Erased::Deleted(seq));
            }
            EventRelation::Annotates => {
                if let Some(time_ms) = target.expires_ms() {
                    self.tx.put_expiry(Expiry { time_ms, conversation: id, seq });
                }
            }
            EventRelation::Replaces => erased.extend(self.complete_edit(id, &row, &change, &target)?),
        }
        Ok(work)
    }

    /// An author has been a member. Only its erasure gives it the row of one that never was.
    fn has_erased_author(&mut self, id: ConversationId, event: &Event) -> Result<bool, ReadError> {
        Ok(self.tx.find_member(id, event.author)?.is_some_and(|member| member.left == Some(Seq(0))))
    }

    fn complete_edit(
        &mut self,
        id: ConversationId,
        row: &EventRow,
        edit: &Event,
        message: &Event,
    ) -> Result<Option<Erased>, ReadError> {
        // Old apply versions accepted edits that clients ignore. The text before them is current.
        let is_encrypted = self.tx.conversation(id)?.is_encrypted();
        let is_shown = |edit: &Event| {
            let is_sealed = is_encrypted && content::is_ciphertext(edit);
            edit.author == message.author && (is_sealed || content::text(edit).is_some())
        };
        let last = self.tx.last_edit(id, message.seq)?;
        if let Some(later) = last.filter(|last| *last > edit.seq) {
            if is_shown(&decoded(&self.tx.event(id, later)?)?) {
                self.erase_one(id, edit.seq)?;
            }
            return Ok(None);
        }
        if !is_shown(edit) || self.is_recorded(id, edit.message_id)? {
            return Ok(None);
        }
        if last != Some(edit.seq) {
            self.set_last_edit(id, message.seq, edit.seq)?;
        }
        if let Some(rest) = edit.without_previews() {
            self.tx.replace_event(id, row, &rest);
        }
        self.replace_text(id, edit)?;
        Ok(Some(Erased::Edited { message: message.seq, edit: edit.seq }))
    }
}
