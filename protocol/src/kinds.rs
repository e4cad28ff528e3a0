//! What each kind of event is. Servers and clients ask this table (spec, section 6.1).
//!
//! The state machines of the server depend on it, so a change needs a new apply version.

use crate::registry::EventKind;

const POSTED: u8 = 1;
const ENCRYPTED: u8 = 1 << 1;
const UNREAD: u8 = 1 << 2;
const EXPIRES: u8 = 1 << 3;
const RIGHT_TO_POST: u8 = 1 << 4;
const BELONGS: u8 = 1 << 5;

impl EventKind {
    const fn has(self, property: u8) -> bool {
        let properties = match self {
            Self::Message => POSTED | ENCRYPTED | UNREAD | EXPIRES | RIGHT_TO_POST,
            Self::Edit => POSTED | ENCRYPTED | EXPIRES | RIGHT_TO_POST | BELONGS,
            Self::Deletion => POSTED | BELONGS,
            Self::Reaction => POSTED | ENCRYPTED | BELONGS,
            // The server's own events, `Void`, and unknown kinds.
            _ => 0,
        };
        properties & property != 0
    }

    /// Returns whether a member's post appends such an event.
    pub const fn is_posted(self) -> bool {
        self.has(POSTED)
    }

    /// Returns whether its content is encrypted in an encrypted conversation.
    pub const fn is_encrypted(self) -> bool {
        self.has(ENCRYPTED)
    }

    /// Returns whether it counts as unread, unless it is erased, the reader's own, or in a thread.
    pub const fn counts_as_unread(self) -> bool {
        self.has(UNREAD)
    }

    /// Returns whether it can have an expiry of its own, at which its text is erased.
    pub const fn expires(self) -> bool {
        self.has(EXPIRES)
    }

    /// Returns whether a group's setting of who may post applies to it.
    pub const fn needs_right_to_post(self) -> bool {
        self.has(RIGHT_TO_POST)
    }

    /// Returns whether a post of this kind with this body only takes something back: a deletion,
    /// or an empty reaction.
    pub fn retracts(self, body: &[u8]) -> bool {
        self == Self::Deletion || (self == Self::Reaction && body.is_empty())
    }

    /// Returns whether it has a text that is visible only with its message.
    pub const fn adds_text(self) -> bool {
        self.has(BELONGS) && self.has(ENCRYPTED)
    }

    /// Returns whether it changes the event that it refers to, and is no item of its own.
    pub const fn belongs_to_message(self) -> bool {
        self.has(BELONGS)
    }
}
