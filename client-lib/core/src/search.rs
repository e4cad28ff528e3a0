//! Searches messages by their words.

use rove_protocol::ids::{AccountId, ConversationId, MessageId, Seq};
use rove_protocol::message::Event;

use crate::timeline::{Source, TimelineItem, fold};

/// A search for messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wanted {
    /// The words to find. A message must contain each of them, or a longer word that begins with
    /// it.
    pub text: String,
    /// `None` searches all conversations.
    pub conversation: Option<ConversationId>,
    /// Only older messages are found.
    pub before: MessageId,
    pub limit: usize,
}

impl Wanted {
    /// Searches all conversations for the newest 50 messages with these words.
    pub fn new(text: impl Into<String>) -> Self {
        Self { text: text.into(), conversation: None, before: MessageId(u64::MAX), limit: 50 }
    }
}

/// A match in the index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    pub conversation: ConversationId,
    pub seq: Seq,
    pub excerpt: Vec<Part>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Part {
    pub text: String,
    /// Whether the part matches the search.
    pub is_match: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Found {
    pub conversation: ConversationId,
    pub item: TimelineItem,
    /// An excerpt of the message's text.
    pub excerpt: Vec<Part>,
}

/// Returns the text of a message for the index: its newest version, or `None` if it was deleted.
/// `references` are the events that refer to the message, ascending by seq.
pub fn text_of(message: &Event, references: &[Event]) -> Option<String> {
    shown(AccountId(0), message, references)?.searchable()
}

/// Returns a message as the account `me` sees it.
pub fn shown(me: AccountId, message: &Event, references: &[Event]) -> Option<TimelineItem> {
    let events = std::slice::from_ref(message);
    fold(&Source { me, events, references, unavailable: &[], pending: &[] }).pop()
}
