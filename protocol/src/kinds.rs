//! One row for each kind of event. Servers and clients follow this table (spec, section 6.1).
//!
//! The state machines of the server depend on it, so a change needs a new apply version.

use crate::extension::Extensions;
use crate::limits;
use crate::reaction::is_wordless;
use crate::registry::{ContentType, EventKind, PostExtension};
use crate::wire::{List, Wire};

/// The extension ids from this one on are for the stores of devices. No kind carries them.
pub const FIRST_DEVICE_EXTENSION: u32 = u32::MAX - 15;

/// The permitted sender of an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EventSender {
    Member,
    /// The author of the event that it refers to.
    Author,
    /// That author, or a member who manages the group.
    AuthorOrManager,
    Server,
    /// The kind is `Void`, or this version does not know it.
    Unknown,
}

/// The effect of an event on the event that it refers to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EventRelation {
    /// Nothing: it is an item of its own.
    Item,
    /// It replaces the text of a message. Only the last one keeps its own text.
    Replaces,
    /// It erases a message or an annotation, with all that belongs to it.
    Erases,
    /// It adds a text to a message, and goes with it. An empty one removes those of its author.
    Annotates,
}

/// When a group's setting of who may post applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum NeedsRight {
    Never,
    ForWords,
    Always,
}

/// The rules for one kind of event.
#[derive(Debug)]
#[non_exhaustive]
pub struct KindRow {
    pub sender: EventSender,
    pub relation: EventRelation,
    /// Limit of a plain body.
    pub body_bytes: usize,
    /// Limit of the mentions and extensions together. `None` if only the frame limits them.
    pub extra_bytes: Option<usize>,
    /// The assigned types that the sender may give a plain body.
    pub content_types: &'static [ContentType],
    /// The assigned extensions that the sender may add, beside [`COMMON_EXTENSIONS`].
    pub extensions: &'static [PostExtension],
    /// The extensions that only a server adds.
    pub server_extensions: &'static [PostExtension],
    needs_right: NeedsRight,
    is_encrypted: bool,
    counts_as_unread: bool,
    expires: bool,
}

/// The extensions that every kind may have.
pub const COMMON_EXTENSIONS: [PostExtension; 3] = [PostExtension::Tag, PostExtension::Format, PostExtension::Automatic];

const MESSAGE: KindRow = KindRow {
    sender: EventSender::Member,
    relation: EventRelation::Item,
    body_bytes: limits::BODY,
    extra_bytes: None,
    content_types: &[ContentType::None, ContentType::Text, ContentType::Files],
    extensions: &[
        PostExtension::Files,
        PostExtension::Thread,
        PostExtension::Everyone,
        PostExtension::Here,
        PostExtension::Forwarded,
        PostExtension::Expires,
        PostExtension::Data,
    ],
    server_extensions: &[PostExtension::Replaced],
    needs_right: NeedsRight::Always,
    is_encrypted: true,
    counts_as_unread: true,
    expires: true,
};

const EDIT: KindRow = KindRow {
    sender: EventSender::Author,
    relation: EventRelation::Replaces,
    body_bytes: limits::BODY,
    extra_bytes: None,
    content_types: &[ContentType::None, ContentType::Text, ContentType::Files],
    extensions: &[
        PostExtension::Files,
        PostExtension::Everyone,
        PostExtension::Expires,
        PostExtension::Mentions,
        PostExtension::Data,
    ],
    server_extensions: &[],
    needs_right: NeedsRight::Always,
    is_encrypted: true,
    counts_as_unread: false,
    expires: true,
};

/// The server accepts a body and extensions, but keeps only the tag.
const DELETION: KindRow = KindRow {
    sender: EventSender::AuthorOrManager,
    relation: EventRelation::Erases,
    body_bytes: limits::BODY,
    extra_bytes: None,
    content_types: &[ContentType::None, ContentType::Text],
    extensions: &[],
    server_extensions: &[],
    needs_right: NeedsRight::Never,
    is_encrypted: false,
    counts_as_unread: false,
    expires: false,
};

const REACTION: KindRow = KindRow {
    sender: EventSender::Member,
    relation: EventRelation::Annotates,
    body_bytes: limits::REACTION,
    extra_bytes: Some(limits::REACTION_EXTRAS),
    content_types: &[ContentType::None, ContentType::Text],
    extensions: &[],
    server_extensions: &[],
    needs_right: NeedsRight::ForWords,
    is_encrypted: true,
    counts_as_unread: false,
    expires: false,
};

const SYSTEM: KindRow = KindRow {
    sender: EventSender::Server,
    relation: EventRelation::Item,
    body_bytes: limits::BODY,
    extra_bytes: None,
    content_types: &[ContentType::System],
    extensions: &[],
    server_extensions: &[],
    needs_right: NeedsRight::Never,
    is_encrypted: false,
    counts_as_unread: false,
    expires: false,
};

const MEMBERS_CHANGED: KindRow = KindRow {
    server_extensions: &[PostExtension::AccountErased, PostExtension::RolesChanged, PostExtension::ConversationDeleted],
    ..SYSTEM
};

const SETTINGS_CHANGED: KindRow = KindRow { server_extensions: &[PostExtension::Settings], ..SYSTEM };

const UNKNOWN: KindRow = KindRow { sender: EventSender::Unknown, content_types: &[], ..SYSTEM };

impl KindRow {
    /// Returns whether the sender may give a plain body this type. Unknown types pass.
    pub fn allows_type(&self, content_type: ContentType) -> bool {
        self.content_types.contains(&content_type) || content_type.name().is_none()
    }

    /// Returns whether a post may have this extension. Unknown ones pass.
    pub fn allows_in_post(&self, id: PostExtension) -> bool {
        COMMON_EXTENSIONS.contains(&id)
            || self.extensions.contains(&id)
            || (id.0 < FIRST_DEVICE_EXTENSION && (self.sender == EventSender::Unknown || id.name().is_none()))
    }

    /// Returns whether an event from a server may have this extension.
    pub fn allows_in_event(&self, id: PostExtension) -> bool {
        self.allows_in_post(id) || self.server_extensions.contains(&id)
    }

    /// Returns whether the encoded mentions and the values of the extensions are within their
    /// limit. What a device has added does not count.
    pub fn fits_extras(&self, mentions: &List<impl Wire>, extensions: &Extensions) -> bool {
        self.extra_bytes.is_none_or(|limit| {
            let sent = extensions.iter().filter(|extension| extension.id < FIRST_DEVICE_EXTENSION);
            mentions.to_bytes().len() + sent.map(|extension| extension.value.len()).sum::<usize>() <= limit
        })
    }

    /// Returns whether a plain post or event is within both limits.
    pub fn fits(&self, body: &[u8], mentions: &List<impl Wire>, extensions: &Extensions) -> bool {
        body.len() <= self.body_bytes && self.fits_extras(mentions, extensions)
    }

    /// Returns whether a plain body needs the right to post only because it has words.
    pub fn needs_right_for_words(&self, body: &[u8]) -> bool {
        self.needs_right == NeedsRight::ForWords && !is_wordless(body)
    }
}

impl EventKind {
    #[doc(hidden)]
    #[inline]
    pub const fn row(self) -> &'static KindRow {
        match self {
            Self::Message => &MESSAGE,
            Self::Edit => &EDIT,
            Self::Deletion => &DELETION,
            Self::Reaction => &REACTION,
            Self::Created | Self::Commit => &SYSTEM,
            Self::MembersChanged => &MEMBERS_CHANGED,
            Self::SettingsChanged => &SETTINGS_CHANGED,
            _ => &UNKNOWN,
        }
    }

    #[doc(hidden)]
    #[inline]
    pub const fn relation(self) -> EventRelation {
        self.row().relation
    }

    /// Returns the type that a plain body counts as. `None` if this kind cannot carry it.
    #[doc(hidden)]
    pub fn fitted_type(self, content_type: ContentType) -> Option<ContentType> {
        if !self.is_posted() || self.row().allows_type(content_type) {
            Some(content_type)
        } else {
            // An edit or a reaction of any type has a text (ROVE-6.11-9).
            self.adds_text().then_some(ContentType::Text)
        }
    }

    /// Returns whether a member's post appends such an event.
    pub const fn is_posted(self) -> bool {
        match self.row().sender {
            EventSender::Member | EventSender::Author | EventSender::AuthorOrManager => true,
            EventSender::Server | EventSender::Unknown => false,
        }
    }

    /// Returns whether its content is encrypted in an encrypted conversation.
    pub const fn is_encrypted(self) -> bool {
        self.row().is_encrypted
    }

    /// Returns whether it counts as unread, unless it is erased, the reader's own, or in a thread.
    pub const fn counts_as_unread(self) -> bool {
        self.row().counts_as_unread
    }

    /// Returns whether it can have an expiry of its own, at which its text is erased.
    pub const fn expires(self) -> bool {
        self.row().expires
    }

    /// Returns whether a group's setting of who may post applies to it.
    pub const fn needs_right_to_post(self) -> bool {
        matches!(self.row().needs_right, NeedsRight::Always)
    }

    /// Returns whether a post of this kind with this body only takes something back: a deletion,
    /// or an empty reaction.
    pub fn retracts(self, body: &[u8]) -> bool {
        match self.relation() {
            EventRelation::Item | EventRelation::Replaces => false,
            EventRelation::Erases => true,
            EventRelation::Annotates => body.is_empty(),
        }
    }

    /// Returns whether it has a text that is visible only with its message.
    pub const fn adds_text(self) -> bool {
        match self.relation() {
            EventRelation::Replaces | EventRelation::Annotates => true,
            EventRelation::Item | EventRelation::Erases => false,
        }
    }

    /// Returns whether it changes the event that it refers to, and is no item of its own.
    pub const fn belongs_to_message(self) -> bool {
        !matches!(self.relation(), EventRelation::Item)
    }

    /// Returns whether a deletion can refer to it.
    pub const fn is_deletable(self) -> bool {
        match self.relation() {
            EventRelation::Item | EventRelation::Annotates => self.is_posted(),
            EventRelation::Replaces | EventRelation::Erases => false,
        }
    }
}
