//! Searches messages by their words.
//!
//! A [`Query`] decides whether a text matches. Native apps have an index that finds candidates for
//! it, and browsers read all messages. Both must pass `tests/search/cases.rs`.

mod date;
pub(crate) mod steps;
mod typed;

use rove_protocol::ids::{AccountId, ConversationId, MessageId, Seq};
use rove_protocol::message::Event;
pub use rove_text::Query;

pub use self::date::SearchDate;
pub use self::steps::{Filters, Partial, SearchQuery, SearchResults};
pub use self::typed::TypedSearch;
use crate::messages::timeline::{Source, TimelineItem, fold};

/// A search for messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wanted {
    /// The words to find. A message must contain each of them, or a longer word that begins with
    /// it. Words of Chinese, Japanese, Korean or Thai are found anywhere, and emoji count as words.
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

/// Returns the text around the first match, or `None` if the text does not match.
pub fn excerpt(text: &str, query: &Query) -> Option<Vec<Part>> {
    let rove_text::Excerpt { shown, matches } = query.excerpt(text)?;
    let mut parts = Vec::new();
    let mut push = |pieces: [&str; 3], is_match| {
        let text = pieces.concat();
        if !text.is_empty() {
            parts.push(Part { text, is_match });
        }
    };
    let mut at = shown.start;
    let mut before = if shown.start == 0 { "" } else { "…" };
    for extent in matches {
        push([before, &text[at..extent.start], ""], false);
        (at, before) = (extent.end, "");
        push(["", &text[extent], ""], true);
    }
    push([before, &text[at..shown.end], if shown.end == text.len() { "" } else { "…" }], false);
    Some(parts)
}
