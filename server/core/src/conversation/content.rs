//! Reads an event as clients do, so that a text which its recipients see cannot hide from the
//! operators. The epoch of an event proves nothing: older apply versions accepted any.
//!
//! The state machine depends on these rules, so a change needs a new apply version.

use bytes::Bytes;
use rove_protocol::file::text_of;
use rove_protocol::message::Event;
use rove_protocol::registry::{ContentType, EventKind};

/// Returns the type by which clients read a body. They ignore most types of edits and reactions.
pub(super) fn shown_type(kind: EventKind, content_type: ContentType, body: &Bytes) -> ContentType {
    let is_ignored = match kind {
        EventKind::Edit => ![ContentType::Files, ContentType::Erased].contains(&content_type),
        // An empty reaction removes others.
        EventKind::Reaction => !body.is_empty(),
        _ => false,
    };
    if is_ignored && std::str::from_utf8(body).is_ok() { ContentType::Text } else { content_type }
}

/// Returns the text of an event, or the caption of its files. `None` if clients show none.
pub fn text(event: &Event) -> Option<String> {
    text_of(shown_type(event.kind, event.content_type, &event.body), &event.body)
}

/// Returns whether an event has a ciphertext. A real one is never valid UTF-8.
pub fn is_ciphertext(event: &Event) -> bool {
    shown_type(event.kind, event.content_type, &event.body) == ContentType::Mls
}
