//! The senders and the relations that a row of `rove_protocol::kinds` can name.
//!
//! These enums are exhaustive, so that a new variant does not compile until both cores have a rule
//! for it. It would break an app in the same way, so no crate for apps exports them.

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
