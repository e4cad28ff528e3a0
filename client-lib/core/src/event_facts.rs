//! The local facts of an event, and the filter that removes forged ones from received events.
//!
//! Stores, archives and `Protection::of` take an [`Event`], so these facts are
//! extensions of it. Only this module has their ids. They lie in a range that no kind of event
//! carries, and [`received`] removes that whole range.

use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{PostTag, Seq};
use rove_protocol::kinds::FIRST_DEVICE_EXTENSION;
use rove_protocol::limits;
use rove_protocol::message::Event;
use rove_protocol::registry::{ContentType, EventKind, PostExtension};
use rove_protocol::wire::Wire as _;

const UNVERIFIED: PostExtension = PostExtension(FIRST_DEVICE_EXTENSION);
const SHOWN_EDIT: PostExtension = PostExtension(FIRST_DEVICE_EXTENSION + 4);
const HAS_TIMER: PostExtension = PostExtension(FIRST_DEVICE_EXTENSION + 8);
const TARGET: PostExtension = PostExtension(FIRST_DEVICE_EXTENSION + 12);

/// Removes from an event of the server what its kind does not carry (ROVE-6.1-6). That includes
/// all that only the device may say: the facts of this module, that it was opened, or is a notice.
pub(crate) fn received(mut event: Event) -> Event {
    let row = event.kind.row();
    event.extensions.retain(&|id| row.allows_in_event(PostExtension(id)));
    if event.content_type != ContentType::Mls || !event.kind.is_encrypted() {
        event.crypto_epoch = 0;
    }
    match event.content_type {
        ContentType::Notice => {
            event.content_type = ContentType::None;
            event.body = Bytes::new();
        }
        ContentType::Mls | ContentType::Erased => {}
        other => event.content_type = event.kind.fitted_type(other).unwrap_or(ContentType::None),
    }
    event
}

/// Returns the extensions of a stored event without the device's facts.
pub(crate) fn without_facts(mut extensions: Extensions) -> Extensions {
    extensions.retain(&|id| id < FIRST_DEVICE_EXTENSION);
    extensions
}

/// Returns the tag of the message that an opened edit or reaction is meant for.
pub(crate) fn sealed_target(event: &Event) -> Option<PostTag> {
    // Earlier releases have stored plain events with all their extensions.
    if event.crypto_epoch == 0 {
        return None;
    }
    PostTag::from_bytes(event.extensions.get(TARGET.0)?)
}

pub(crate) fn with_sealed_target(extensions: Extensions, target: PostTag) -> Extensions {
    extensions.with(TARGET.0, target.to_bytes())
}

/// Marks an opened event whose author has other keys than the verified ones.
pub(crate) fn unverified(event: Event) -> Event {
    Event { extensions: event.extensions.with_flag(UNVERIFIED, true), ..event }
}

pub(crate) fn is_unverified(opened: &Event) -> bool {
    opened.extensions.has(UNVERIFIED)
}

/// Returns the seq of the edit whose text the last event of a conversation has.
pub(crate) fn shown_edit(last: &Event) -> Option<Seq> {
    Seq::from_bytes(last.extensions.get(SHOWN_EDIT.0)?)
}

/// Sets [`shown_edit`], if the event has room for it.
pub(crate) fn set_shown_edit(last: &mut Event, edit: Seq) {
    if last.extensions.has(SHOWN_EDIT) || last.extensions.iter().count() < limits::EXTENSIONS {
        last.extensions = std::mem::take(&mut last.extensions).with(SHOWN_EDIT.0, edit.to_bytes());
    }
}

/// Returns whether a user has set a timer for a message with an expiry. If not, the expiry is only
/// the server's retention. `None` for plain messages, and those that 0.1.1 or earlier has opened.
pub(crate) fn has_timer(message: &Event) -> Option<bool> {
    bool::from_bytes(message.extensions.get(HAS_TIMER.0)?)
}

/// Sets [`has_timer`], if the event is a message with an expiry and has room for it.
pub(crate) fn set_has_timer(event: &mut Event, has_timer: bool) {
    // The mark of an unverified message may follow.
    let has_room = event.extensions.has(HAS_TIMER) || event.extensions.iter().count() + 1 < limits::EXTENSIONS;
    if has_room && event.kind == EventKind::Message && event.expires_ms().is_some() {
        event.extensions = std::mem::take(&mut event.extensions).with(HAS_TIMER.0, has_timer.to_bytes());
    }
}

/// Returns whether a user may have wanted a message to disappear.
pub(crate) fn is_disappearing(message: &Event) -> bool {
    message.expires_ms().is_some() && has_timer(message) != Some(false)
}
