//! Erases the events of a deleted group.

use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{Body as _, Created, Event, SettingsChanged};
use rove_protocol::registry::EventKind;
use rove_protocol::wire::List;

use super::Eraser;
use super::erase_account::{STEP_BYTES, STEP_EVENTS};
use super::purge::EXPIRED_S;
use crate::conversation::ReadError;
use crate::conversation::files::Files;
use crate::conversation::state::decoded;
use crate::store::StateRead;

/// Returns an event as a deleted group keeps it: without text, files, title and data.
pub fn blank(event: &Event) -> Event {
    let body = match event.kind {
        EventKind::MembersChanged | EventKind::Commit => return event.clone(),
        EventKind::Created => Created::decode_body(event.body.clone())
            .map(|created| Created { title: String::new(), ..created }.encode_body())
            .unwrap_or_default(),
        EventKind::SettingsChanged => SettingsChanged { title: String::new() }.encode_body(),
        _ => Vec::new(),
    };
    let mut extensions = Extensions::with_tag(event.extensions.tag());
    if event.kind == EventKind::Message {
        extensions = extensions.with_thread(event.extensions.thread()).with_expiry(Some(EXPIRED_S));
    }
    let stub = event.without_text().unwrap_or_else(|| event.clone());
    Event { body: Bytes::from(body), mentions: List::default(), extensions, ..stub }
}

impl<S: StateRead> Eraser<'_, '_, S> {
    /// Erases the next events after a seq, and releases their files. Returns the last seq.
    pub(crate) fn blank_events(&mut self, id: ConversationId, after: Seq, head: Seq) -> Result<Seq, ReadError> {
        let mut seq = after;
        let mut bytes = 0;
        while seq < head && seq.0 - after.0 < STEP_EVENTS && bytes < STEP_BYTES {
            seq = seq.next();
            let row = self.tx.event(id, seq)?;
            bytes += row.bytes.len();
            let event = decoded(&row)?;
            let stub = blank(&event);
            if stub != event {
                self.replace(id, &row, &stub)?;
                Files::new(self.tx).detach(id, &event)?;
            }
        }
        Ok(seq)
    }
}
