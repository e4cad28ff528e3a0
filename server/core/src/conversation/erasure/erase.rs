//! Removes deleted and replaced texts from the log, and releases their files.
//!
//! The event stays, without its text ([`Event::erased`]): its seq must not be missing, and a repeat
//! of the post gets the same answer. Each message has at most one edit with a text, the last one.
//! So a deletion changes two events, however often the message was edited. Edits from before
//! [`WITH_ERASURE`] are not found this way, and keep their text.
//!
//! An edited message keeps its files ([`Event::replaced`]). An encrypted one stays whole: a device
//! that has not read it yet needs it to show the edit.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::kinds::EventRelation;
use rove_protocol::message::{Body as _, Event};
use rove_protocol::registry::{ContentType, PostExtension};

use crate::apply_version::{FIRST, WITH_ERASURE, WITH_THREADS};
use crate::command::Effect;
use crate::conversation::files::files_of;
use crate::conversation::machine::Applier;
use crate::conversation::rows::event::EventRow;
use crate::conversation::rows::{EditedRow, Erased, Row};
use crate::conversation::{ReadError, content, keys};
use crate::store::StateRead;

impl<S: StateRead> Applier<'_, S> {
    /// Removes from a new event the text that no reader may get: that of a change to a deleted
    /// message, and the previews that an edit repeats.
    pub(crate) fn without_lost_text(&self, id: ConversationId, event: Event) -> Result<Event, ReadError> {
        if self.row.apply_version < WITH_ERASURE || !event.kind.adds_text() {
            return Ok(event);
        }
        let rest = if decoded(&self.event(id, event.refers_to)?)?.content_type == ContentType::Erased {
            self.stub(&event)
        } else if self.has_journal() && event.kind.relation() == EventRelation::Replaces {
            event.without_previews()
        } else {
            None
        };
        Ok(rest.unwrap_or(event))
    }

    /// Erases what the new event at `seq` replaces or takes back, and records that.
    pub(crate) fn erase_for(&mut self, id: ConversationId, seq: Seq) -> Result<(), ReadError> {
        let event = decoded(&self.event(id, seq)?)?;
        let target = event.refers_to;
        let is_news = self.has_journal() && decoded(&self.event(id, target)?)?.content_type != ContentType::Erased;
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
    fn replace_text(&mut self, id: ConversationId, edit: &Event) -> Result<(), ReadError> {
        let row = self.event(id, edit.refers_to)?;
        let (message, text) = (decoded(&row)?, content::text(edit).unwrap_or_default());
        let Some(mut rest) = message.replaced(&|link| text.is_empty() || text.contains(link)) else { return Ok(()) };
        if edit.extensions.has(PostExtension::Mentions) {
            // Clients keep the mentions that are not in a message's text when they edit it again.
            rest.mentions =
                rest.mentions.iter().filter(|one| edit.mentions.iter().any(|new| new == *one)).cloned().collect();
        }
        if rest == message {
            return Ok(());
        }
        self.replace_event(id, &row, &rest);
        let (mut dropped, kept) = (files_of(&message), files_of(&rest));
        dropped.retain(|file| !kept.contains(file));
        self.detach(id, &Event { extensions: rest.extensions.with_files(&dropped), ..message })
    }

    /// Removes the text of an event, and that of its last edit.
    pub(crate) fn erase_with_edit(&mut self, id: ConversationId, seq: Seq) -> Result<(), ReadError> {
        if self.row.apply_version < WITH_ERASURE {
            return Ok(());
        }
        self.erase_last_edit(id, seq)?;
        self.erase_one(id, seq)
    }

    /// Records the new edit of a message, and removes the text of the previous one.
    fn set_last_edit(&mut self, id: ConversationId, message: Seq, last: Seq) -> Result<(), ReadError> {
        if self.row.apply_version >= WITH_ERASURE {
            self.erase_last_edit(id, message)?;
            let key = keys::edited(self.rows.partition, id, message);
            self.append_row(key, EditedRow { last }.encode(self.row.apply_version));
        }
        Ok(())
    }

    fn erase_last_edit(&mut self, id: ConversationId, message: Seq) -> Result<(), ReadError> {
        let Some(row) = self.appended_row(&keys::edited(self.rows.partition, id, message))? else { return Ok(()) };
        self.erase_one(id, EditedRow::decode(&row)?.last)
    }

    /// Returns the event without its text. Earlier apply versions keep only its tag.
    fn stub(&self, event: &Event) -> Option<Event> {
        let mut stub = if self.has_journal() { event.without_text() } else { event.erased() }?;
        if self.row.apply_version < WITH_THREADS {
            stub.extensions = stub.extensions.with_thread(None).with_expiry(None);
        }
        Some(stub)
    }

    pub(crate) fn erase_one(&mut self, id: ConversationId, seq: Seq) -> Result<(), ReadError> {
        let row = self.event(id, seq)?;
        let event = decoded(&row)?;
        if let Some(stub) = self.stub(&event) {
            self.replace_event(id, &row, &stub);
            self.detach(id, &event)?;
        }
        Ok(())
    }

    /// Erases a reaction, also an empty one.
    pub(crate) fn erase_reaction(&mut self, id: ConversationId, row: &EventRow, reaction: &Event) {
        if let Some(stub) = reaction.stub() {
            self.replace_event(id, row, &stub);
        }
    }

    /// Replaces the event in `row` by one without its text.
    pub(crate) fn replace_event(&mut self, id: ConversationId, row: &EventRow, stub: &Event) {
        // By its format, the search knows that a message may have edits without an index.
        let keeps_format = row.is_first_version() && stub.content_type != ContentType::Erased;
        let row =
            EventRow::new(stub, row.messages(stub.seq), if keeps_format { FIRST } else { self.row.apply_version });
        self.append_row(keys::event(self.rows.partition, id, stub.seq), row.bytes.to_vec());
        self.effects.push(Effect::Erased { conversation: id });
    }
}

pub(in crate::conversation) fn decoded(row: &EventRow) -> Result<Event, ReadError> {
    Event::decode_body(row.body()).map_err(|_| ReadError::Inconsistent("an event does not decode"))
}
