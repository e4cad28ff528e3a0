//! Keeps a copy of each event that loses its text under a legal hold.
//!
//! Members, devices and all kinds of erasure work as without a hold, so nobody learns of it. Only
//! operators read the copies. A copy holds its files, like a report.

use rove_protocol::ids::{ConversationId, PartitionId, Seq};
use rove_protocol::message::{Body as _, Event};
use rove_protocol::registry::{ContentType, EventKind};
use serde::{Deserialize, Serialize};

use super::Eraser;
use super::erase_account::{STEP_BYTES, STEP_EVENTS};
use crate::apply_version::WITH_SAFE_DEFAULTS;
use crate::command::ConversationOutcome;
use crate::command::hold::{HoldChange, Holds};
use crate::conversation::files::{Files, files_of};
use crate::conversation::rows::Row;
use crate::conversation::rows::event::EventRow;
use crate::conversation::state::decoded;
use crate::conversation::{ReadError, content, keys, read};
use crate::store::StateRead;
use crate::versioned::{self, VersionedError};

const VERSION: u8 = 1;

/// The holds as a partition knows them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoldsRow {
    /// 0 until the first hold.
    pub version: u64,
    pub holds: Holds,
}

impl Row for HoldsRow {
    const TABLE: &'static str = "holds";

    fn encode(&self, _apply: u16) -> Vec<u8> {
        versioned::encode(VERSION, self)
    }

    fn read(bytes: &[u8]) -> Result<Self, VersionedError> {
        versioned::decode(VERSION, bytes)
    }
}

/// An event as it was before it first lost a text.
#[derive(Serialize, Deserialize)]
struct HeldRow(Vec<u8>);

impl Row for HeldRow {
    const TABLE: &'static str = "held";

    fn encode(&self, _apply: u16) -> Vec<u8> {
        versioned::encode(VERSION, self)
    }

    fn read(bytes: &[u8]) -> Result<Self, VersionedError> {
        versioned::decode(VERSION, bytes)
    }
}

impl HeldRow {
    fn event(self) -> Result<Event, ReadError> {
        Event::decode_body(self.0.into()).map_err(|_| ReadError::Inconsistent("a held event does not decode"))
    }
}

pub fn holds(store: &impl StateRead, partition: PartitionId) -> Result<HoldsRow, ReadError> {
    store.get(&keys::holds(partition))?.map_or_else(|| Ok(HoldsRow::default()), |row| HoldsRow::decode(&row))
}

/// Returns the next copies of a partition. An empty list means that there are no more.
pub fn held_copies(
    store: &impl StateRead,
    partition: PartitionId,
    after: Option<(ConversationId, Seq)>,
) -> Result<Vec<(ConversationId, Event)>, ReadError> {
    let mut rows = Vec::new();
    let mut bytes = 0;
    read::all::<HeldRow>(store, keys::held_after(partition, after), &mut |key, row| {
        bytes += row.0.len();
        rows.extend(keys::event_of(key).map(|(id, _)| (id, row)));
        // JSON may need six times the bytes.
        (rows.len() as u64) < STEP_EVENTS && bytes < STEP_BYTES / 8
    })?;
    rows.into_iter().map(|(id, row)| Ok((id, row.event()?))).collect()
}

fn held_files(event: &Event) -> Vec<rove_protocol::file::FileRef> {
    if event.kind == EventKind::Message { files_of(event) } else { Vec::new() }
}

impl<S: StateRead> Eraser<'_, '_, S> {
    fn holds(&self) -> Result<HoldsRow, ReadError> {
        if self.tx.version() < WITH_SAFE_DEFAULTS {
            return Ok(HoldsRow::default());
        }
        Ok(self.tx.uncached(&keys::holds(self.tx.partition()))?.unwrap_or_default())
    }

    /// Replaces the event in `row` by one with less text. Call it before its files are released.
    pub(super) fn replace(&mut self, id: ConversationId, row: &EventRow, stub: &Event) -> Result<(), ReadError> {
        if self.holds()?.holds.cover(id, stub.author) {
            let event = decoded(row)?;
            let key = keys::held(self.tx.partition(), id, event.seq);
            // A hold skips encrypted events, because operators cannot decrypt them.
            let is_readable = event.content_type != ContentType::Erased && !content::is_ciphertext(&event);
            if is_readable && self.tx.appended_row(&key)?.is_none() {
                Files::new(self.tx).hold(id, &held_files(&event))?;
                self.tx.set_row(key, Some(&HeldRow(row.body().to_vec())));
            }
        }
        self.tx.replace_event(id, row, stub);
        Ok(())
    }

    pub(crate) fn change_holds(&mut self, change: HoldChange) -> Result<ConversationOutcome, ReadError> {
        let present = self.holds()?;
        let partition = self.tx.partition();
        match change {
            HoldChange::Set { after, holds } if after == present.version => {
                self.tx.set_row(keys::holds(partition), Some(&HoldsRow { version: after + 1, holds }));
            }
            HoldChange::Set { .. } => {}
            HoldChange::Release(copies) => {
                for (id, seq) in copies {
                    let key = keys::held(partition, id, seq);
                    let copy = self.tx.uncached::<HeldRow>(&key)?.map(HeldRow::event).transpose()?;
                    if let Some(event) = copy.filter(|event| !present.holds.cover(id, event.author)) {
                        Files::new(self.tx).release(id, &held_files(&event))?;
                        self.tx.delete_row(key);
                    }
                }
            }
        }
        Ok(ConversationOutcome::Done)
    }
}
