//! Removes deleted and replaced texts from the log, and releases their files.
//!
//! The event stays, without its text ([`Event::erased`]): its seq must not be missing, and a repeat
//! of the post gets the same answer. Each message has at most one edit with a text, the last one.
//! So a deletion changes two events, however often the message was edited. Edits from before
//! [`SECOND_RELEASE`] are not found this way, but by the [sweep](super::backlog).
//!
//! An edited message keeps its files ([`Event::replaced`]). An encrypted one stays whole: a device
//! that has not read it yet needs it to show the edit.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::kinds::EventRelation;
use rove_protocol::message::Event;
use rove_protocol::registry::{ContentType, PostExtension};

use super::Eraser;
use crate::apply_version::SECOND_RELEASE;
use crate::conversation::files::{Files, files_of};
use crate::conversation::rows::Erased;
use crate::conversation::state::decoded;
use crate::conversation::{ReadError, content};
use crate::store::StateRead;

impl<S: StateRead> Eraser<'_, '_, S> {
    /// Removes from a new event the text that no reader may get: that of a change to a deleted
    /// message, and the previews that an edit repeats.
    pub(crate) fn without_lost_text(&self, id: ConversationId, event: Event) -> Result<Event, ReadError> {
        if self.tx.version() < SECOND_RELEASE || !event.kind.adds_text() {
            return Ok(event);
        }
        let rest = if decoded(&self.tx.event(id, event.refers_to)?)?.content_type == ContentType::Erased {
            self.stub(&event)
        } else if self.tx.has_journal() && event.kind.relation() == EventRelation::Replaces {
            event.without_previews()
        } else {
            None
        };
        Ok(rest.unwrap_or(event))
    }

    /// Erases what the new event at `seq` replaces or takes back, and records that.
    pub(crate) fn erase_for(&mut self, id: ConversationId, seq: Seq) -> Result<(), ReadError> {
        let event = decoded(&self.tx.event(id, seq)?)?;
        let target = event.refers_to;
        let is_news =
            self.tx.has_journal() && decoded(&self.tx.event(id, target)?)?.content_type != ContentType::Erased;
        let mut erased = Vec::new();
        match event.kind.relation() {
            EventRelation::Replaces => {
                self.set_last_edit(id, target, seq)?;
                if is_news {
                    self.replace_text(id, &event)?;
                    erased.push(Erased::Edited { message: target, edit: seq });
                }
            }
            EventRelation::Erases => {
                self.erase_with_edit(id, target)?;
                if is_news {
                    self.erase_reactions(id, target, None)?;
                    erased.push(Erased::Deleted(target));
                }
            }
            EventRelation::Annotates if is_news && event.body.is_empty() => {
                erased = self.erase_reactions(id, target, Some(event.author))?;
            }
            EventRelation::Annotates | EventRelation::Item => {}
        }
        self.record_event(id, erased)
    }

    /// Removes the text of an edit's message, and the previews and mentions that went with it.
    pub(super) fn replace_text(&mut self, id: ConversationId, edit: &Event) -> Result<(), ReadError> {
        let row = self.tx.event(id, edit.refers_to)?;
        let message = decoded(&row)?;
        let text = content::text(edit).unwrap_or_default();
        let Some(mut rest) = message.replaced(&|link| text.is_empty() || text.contains(link)) else { return Ok(()) };
        if edit.extensions.has(PostExtension::Mentions) {
            // Clients keep the mentions that are not in a message's text when they edit it again.
            rest.mentions =
                rest.mentions.iter().filter(|one| edit.mentions.iter().any(|new| new == *one)).cloned().collect();
        }
        if rest == message {
            return Ok(());
        }
        self.replace(id, &row, &rest)?;
        let mut dropped = files_of(&message);
        let kept = files_of(&rest);
        dropped.retain(|file| !kept.contains(file));
        Files::new(self.tx).detach(id, &Event { extensions: rest.extensions.with_files(&dropped), ..message })
    }

    /// Records the new edit of a message, and removes the text of the previous one.
    pub(super) fn set_last_edit(&mut self, id: ConversationId, message: Seq, last: Seq) -> Result<(), ReadError> {
        if self.tx.version() >= SECOND_RELEASE {
            self.erase_last_edit(id, message)?;
            self.tx.put_last_edit(id, message, last);
        }
        Ok(())
    }
}
