//! Replaces single events by stubs, and removes what depends on their texts.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::EventKind;

use super::Eraser;
use crate::apply_version::SECOND_RELEASE;
use crate::conversation::ReadError;
use crate::conversation::files::Files;
use crate::conversation::rows::event::EventRow;
use crate::conversation::state::decoded;
use crate::conversation::unread::Unread;
use crate::store::StateRead;

impl<S: StateRead> Eraser<'_, '_, S> {
    /// Returns the event without its text.
    pub(super) fn stub(&self, event: &Event) -> Option<Event> {
        if self.tx.has_journal() { event.without_text() } else { event.erased() }
    }

    pub(super) fn erase_one(&mut self, id: ConversationId, seq: Seq) -> Result<(), ReadError> {
        let row = self.tx.event(id, seq)?;
        let event = decoded(&row)?;
        if let Some(stub) = self.stub(&event) {
            self.replace(id, &row, &stub)?;
            Files::new(self.tx).detach(id, &event)?;
        }
        Ok(())
    }

    /// Erases a reaction, also an empty one.
    pub(super) fn erase_reaction(
        &mut self,
        id: ConversationId,
        row: &EventRow,
        reaction: &Event,
    ) -> Result<(), ReadError> {
        reaction.stub().map_or(Ok(()), |stub| self.replace(id, row, &stub))
    }

    /// Removes the text of an event, and that of its last edit.
    pub(super) fn erase_with_edit(&mut self, id: ConversationId, seq: Seq) -> Result<(), ReadError> {
        if self.tx.version() < SECOND_RELEASE {
            return Ok(());
        }
        self.erase_last_edit(id, seq)?;
        self.erase_one(id, seq)
    }

    pub(super) fn erase_last_edit(&mut self, id: ConversationId, message: Seq) -> Result<(), ReadError> {
        let Some(last) = self.tx.last_edit(id, message)? else { return Ok(()) };
        self.erase_one(id, last)
    }

    /// Removes a message that is about to lose its text from the unread ones, the mentions and the
    /// pins.
    pub(crate) fn retract(&mut self, id: ConversationId, seq: Seq) -> Result<(), ReadError> {
        let event = decoded(&self.tx.event(id, seq)?)?;
        let mentioned = Unread::new(self.tx).ever_mentioned(id, &event)?;
        if let Some(root) = self.tx.thread_of(id, &event)? {
            Unread::new(self.tx).withdraw_reply(id, root, seq, &mentioned)?;
        } else if event.kind == EventKind::Message {
            Unread::new(self.tx).uncount(id, event.author, seq)?;
        }
        if self.tx.conversation(id)?.everyone.iter().any(|mention| mention.seq == seq) {
            self.tx.change_conversation(id, |row| row.everyone.retain(|mention| mention.seq != seq))?;
        }
        self.unpin(id, seq)?;
        Unread::new(self.tx).unmention(id, seq, &mentioned)
    }

    /// Unpins a message that loses its text.
    pub(crate) fn unpin(&mut self, id: ConversationId, seq: Seq) -> Result<(), ReadError> {
        let mut settings = self.tx.conversation(id)?.settings();
        let mut pins = settings.pins();
        if pins.contains(&seq) {
            pins.retain(|pin| *pin != seq);
            settings.set_pins(&pins);
            self.tx.change_conversation(id, |row| row.store_settings(&settings))?;
        }
        Ok(())
    }
}
