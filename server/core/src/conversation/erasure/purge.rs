//! Erases all messages from before a time, with their edits, reactions and files.
//!
//! There is no index of events by time. So [`purge_step`] searches the log outside of apply, and
//! returns commands of a limited size. Each of them can be repeated. A search finds nothing that an
//! earlier purge has erased, so an interrupted purge simply begins again.

use std::collections::BTreeMap;

use bytes::Bytes;
use rove_protocol::ids::{ConversationId, PartitionId, Seq};
use rove_protocol::kinds::EventRelation;
use rove_protocol::message::Event;
use rove_protocol::registry::{ContentType, ErrorCode, EventKind};
use serde::{Deserialize, Serialize};

use super::Eraser;
use super::erase_account::{STEP_BYTES, STEP_EVENTS};
use crate::command::{ConversationCommand, ConversationOutcome, Effect};
use crate::conversation::files::{files_of, total_size};
use crate::conversation::rows::Erased;
use crate::conversation::rows::event::EventRow;
use crate::conversation::state::{decoded, failed};
use crate::conversation::{ReadError, keys, read};
use crate::store::StateRead;

/// The expiry of a purged message: the shortest one. Clients hide an expired message, and would
/// otherwise show a line "deleted" for each.
pub(super) const EXPIRED_S: u64 = 1;

/// What a search has found.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PurgeCount {
    /// Old messages that have a text.
    pub messages: u64,
    /// Reactions to old messages, also recent ones.
    pub reactions: u64,
    /// The files of these messages. A file that a newer message or a report holds is not deleted.
    pub files: u64,
    pub file_bytes: u64,
    /// Newer messages that have a text.
    pub kept: u64,
}

impl std::ops::AddAssign for PurgeCount {
    fn add_assign(&mut self, other: Self) {
        self.messages += other.messages;
        self.reactions += other.reactions;
        self.files += other.files;
        self.file_bytes += other.file_bytes;
        self.kept += other.kept;
    }
}

impl PurgeCount {
    fn count(&mut self, event: &Event, is_due: bool) {
        match event.kind.relation() {
            _ if event.content_type == ContentType::Erased || !event.kind.is_posted() => {}
            EventRelation::Item if is_due => {
                let files = files_of(event);
                self.messages += 1;
                self.files += files.len() as u64;
                self.file_bytes += total_size(&files);
            }
            EventRelation::Item => self.kept += 1,
            EventRelation::Annotates => self.reactions += u64::from(is_due),
            EventRelation::Replaces | EventRelation::Erases => {}
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PurgeStep {
    pub found: PurgeCount,
    /// Erases what the step has found.
    pub command: Option<ConversationCommand>,
    /// The event after which the next step begins. `None` after the last step.
    pub next: Option<(ConversationId, Seq)>,
}

/// Returns the next step to purge a partition of the messages before `before_ms`. The first one has
/// no `after`.
pub fn purge_step(
    store: &impl StateRead,
    partition: PartitionId,
    before_ms: u64,
    after: Option<(ConversationId, Seq)>,
) -> Result<PurgeStep, ReadError> {
    let (from, to) = keys::events(partition, after);
    let mut rows = Vec::new();
    let mut bytes = 0;
    let mut has_room = true;
    store.scan(&from, &to, false, &mut |key, value| {
        rows.push((keys::event_of(key), Bytes::copy_from_slice(value)));
        bytes += value.len();
        has_room = (rows.len() as u64) < STEP_EVENTS && bytes < STEP_BYTES;
        has_room
    })?;
    let mut step = PurgeStep::default();
    let mut events = Vec::new();
    for (position, row) in rows {
        let (id, seq) = position.ok_or(ReadError::Inconsistent("an event's key is too short"))?;
        let event = decoded(&EventRow::read(row)?)?;
        let body_of = |target| Ok(read::event(store, partition, id, target)?.map(|stored| stored.body));
        let is_due = is_due(&event, before_ms, body_of)?;
        step.found.count(&event, is_due);
        events.extend(is_due.then_some((id, seq)));
        step.next = (!has_room).then_some((id, seq));
    }
    step.command = (!events.is_empty()).then_some(ConversationCommand::Purge { before_ms, events });
    Ok(step)
}

/// Returns whether a purge has to change the event. `body_of` reads another event of the same
/// conversation.
pub(super) fn is_due(
    event: &Event,
    before_ms: u64,
    body_of: impl FnOnce(Seq) -> Result<Option<Bytes>, ReadError>,
) -> Result<bool, ReadError> {
    let has_text = event.content_type != ContentType::Erased;
    let is_old = event.time_ms < before_ms;
    match event.kind.relation() {
        // A deleted message gets the expiry too, so that its line goes with the others.
        EventRelation::Item => Ok(event.kind.is_posted() && is_old && (has_text || event.expires_ms().is_none())),
        EventRelation::Replaces | EventRelation::Annotates if is_old || !has_text => Ok(has_text),
        EventRelation::Replaces | EventRelation::Annotates => {
            let message = body_of(event.refers_to)?.map(|body| read::EventPrefix::of(&body)).transpose()?;
            Ok(message.is_some_and(|message| message.time_ms < before_ms))
        }
        EventRelation::Erases => Ok(false),
    }
}

impl<S: StateRead> Eraser<'_, '_, S> {
    pub(crate) fn purge(
        &mut self,
        before_ms: u64,
        events: &[(ConversationId, Seq)],
    ) -> Result<ConversationOutcome, ReadError> {
        if before_ms > self.tx.time_ms() {
            return Ok(failed(ErrorCode::Unavailable));
        }
        let mut changed = BTreeMap::<_, Vec<Seq>>::new();
        for (id, seq) in events.iter().copied() {
            let Some(row) = self.tx.find_event(id, seq)? else { continue };
            let event = decoded(&row)?;
            if !is_due(&event, before_ms, |target| Ok(self.tx.find_event(id, target)?.map(|row| row.body())))? {
                continue;
            }
            changed.entry(id).or_default().extend((event.kind == EventKind::Message).then_some(seq));
            match event.kind.relation() {
                EventRelation::Item => self.purge_message(id, seq)?,
                EventRelation::Replaces => self.erase_one(id, seq)?,
                EventRelation::Annotates => self.erase_reaction(id, &row, &event)?,
                EventRelation::Erases => {}
            }
        }
        if !changed.is_empty() {
            self.tx.emit(Effect::Purged);
        }
        for (id, messages) in changed {
            match messages.first().zip(messages.last()) {
                Some((first, last)) if self.tx.has_journal() => {
                    self.record(id, None, vec![Erased::Purged(*first, *last)])?;
                }
                _ => self.tx.shared_change(id, |_| {})?,
            }
        }
        Ok(ConversationOutcome::Done)
    }

    pub(super) fn purge_message(&mut self, id: ConversationId, seq: Seq) -> Result<(), ReadError> {
        self.retract(id, seq)?;
        self.erase_with_edit(id, seq)?;
        let row = self.tx.event(id, seq)?;
        let mut stub = decoded(&row)?;
        stub.extensions = stub.extensions.with_expiry(Some(EXPIRED_S));
        self.tx.replace_event(id, &row, &stub);
        Ok(())
    }
}
