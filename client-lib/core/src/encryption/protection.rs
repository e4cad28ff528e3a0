//! Whether a message was encrypted. The device decides that, and never the server.

use rove_protocol::message::Event;
use rove_protocol::registry::ContentType;

use crate::event_facts::is_unverified;

/// How a message has reached this device.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Protection {
    /// The server could read the message, and could have written it.
    #[default]
    Plain,
    /// The message was encrypted end to end.
    Encrypted,
    /// The message was encrypted, but its author had other keys than those that the user had
    /// verified. Somebody else may have written it.
    Unverified,
}

impl Protection {
    /// Returns the protection of a stored event. An event without readable content is `Plain`.
    pub fn of(event: &Event) -> Self {
        if event.crypto_epoch == 0 || !has_content(event) {
            Self::Plain
        } else if is_unverified(event) {
            Self::Unverified
        } else {
            Self::Encrypted
        }
    }

    /// Returns false for [`Protection::Plain`].
    pub fn is_encrypted(self) -> bool {
        self != Self::Plain
    }

    /// Returns the weaker of two protections.
    pub(crate) fn at_most(self, other: Self) -> Self {
        if self == Self::Encrypted || other == Self::Plain { other } else { self }
    }
}

/// Returns whether an event is a message, an edit or a reaction that an app can show.
fn has_content(event: &Event) -> bool {
    event.kind.is_encrypted()
        && ![ContentType::Mls, ContentType::Notice, ContentType::Erased].contains(&event.content_type)
}

/// Returns whether an event has content that was not encrypted.
pub(crate) fn is_plain_text(event: &Event) -> bool {
    event.crypto_epoch == 0 && has_content(event)
}
