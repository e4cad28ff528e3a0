//! The search in the whole history: what an app asks, what it gets, and the cursor between steps.

use std::fmt;
use std::str::FromStr;

use rove_protocol::ids::{AccountId, ConversationId, MessageId};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Event, Search, SearchHit};
use rove_protocol::registry::FileKind;
use rove_text::{Query, cut_chars};

use super::{Found, Part, excerpt};
use crate::error::Error;
use crate::event_facts::received;
use crate::messages::timeline::{TimelineItem, line};

/// The length of an excerpt without a match, in characters: about three lines on a phone.
const BEGINNING: usize = 160;

/// A search in all messages of the account. A message must pass all filters.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct SearchQuery {
    /// The words to find, as in [`Wanted::text`](super::Wanted::text). The names of files count as
    /// text. If it is empty, the filters alone decide, which needs a connection.
    pub text: String,
    /// If this conversation is encrypted, only the device searches, and the server does not get
    /// the words.
    pub conversation: Option<ConversationId>,
    pub author: Option<AccountId>,
    /// Only messages at or after this time, in milliseconds of the Unix epoch.
    pub from_ms: Option<u64>,
    /// Only messages before this time.
    pub until_ms: Option<u64>,
    /// Only messages with files.
    pub files: bool,
    /// Searches only this device, and does not wait for a connection.
    pub local: bool,
    /// The greatest number of messages in one step, from 1 to 100.
    pub limit: usize,
    /// [`SearchResults::next`] of the step before. `None` begins the search.
    pub after: Option<String>,
}

/// Why a search has not covered the whole history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Partial {
    /// There is no connection, or the app has asked for this device only.
    Offline,
}

/// The result of one step of a search. An app shows the `messages` of all steps so far, and then
/// the `preview` of the last step. That list is newest first, and has no message twice.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SearchResults {
    /// The next matches. They are final.
    pub messages: Vec<Found>,
    /// Matches on this device in the part that the server has not searched yet.
    pub preview: Vec<Found>,
    /// How much of the history is searched, from 0 to 100.
    pub percent: u32,
    /// The value of [`SearchQuery::after`] for the next step. `None` after the last one.
    pub next: Option<String>,
    /// Present if the messages are only those on this device.
    pub partial: Option<Partial>,
}

/// The place of a message in the order of a search: its time, then its id.
pub(crate) type Position = (u64, MessageId);

pub(crate) fn position(found: &Found) -> Position {
    (found.item.time_ms, found.item.message_id)
}

impl SearchQuery {
    /// Searches all conversations for these words, with 50 messages in each step.
    pub fn new(text: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            conversation: None,
            author: None,
            from_ms: None,
            until_ms: None,
            files: false,
            local: false,
            limit: 50,
            after: None,
        }
    }

    pub(crate) fn request(&self, (before_ms, before_id): Position) -> Search {
        let mut request = Search::new(self.text.trim().to_owned());
        (request.conversation, request.author, request.files) = (self.conversation, self.author, self.files);
        (request.from_ms, request.before_ms, request.before_id) = (self.from_ms.unwrap_or(0), before_ms, before_id);
        request.limit = u32::try_from(self.limit).unwrap_or(u32::MAX).clamp(1, limits::SEARCH_HITS);
        request
    }
}

/// The part of a request that a shell applies to the matches in its store.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Filters {
    /// Ascending. `None` stands for all.
    conversations: Option<Vec<ConversationId>>,
    author: Option<AccountId>,
    files: bool,
    from_ms: u64,
    before: Position,
}

impl Filters {
    /// Filters that every message passes.
    pub const NONE: Self =
        Self { conversations: None, author: None, files: false, from_ms: 0, before: (u64::MAX, MessageId(u64::MAX)) };

    pub(crate) fn of(request: &Search) -> Self {
        let before = (request.before_ms, request.before_id);
        Self { conversations: None, author: request.author, files: request.files, from_ms: request.from_ms, before }
    }

    pub(crate) fn within(self, conversations: Vec<ConversationId>) -> Self {
        Self { conversations: Some(conversations), ..self }
    }

    pub fn pass(&self, found: &Found) -> bool {
        let item = &found.item;
        self.author.is_none_or(|author| author == item.author)
            && (!self.files || item.files.iter().any(|file| file.info.kind != FileKind::Link))
            && self.conversations.as_ref().is_none_or(|ids| ids.binary_search(&found.conversation).is_ok())
            && item.time_ms >= self.from_ms
            && position(found) < self.before
    }
}

/// Returns a hit of the server as a match. `None` if this version cannot show the message.
pub(crate) fn found(hit: &SearchHit, me: AccountId, query: &Query) -> Option<Found> {
    let event = received(Event::decode_body(hit.event.clone()).ok()?);
    let mut item = TimelineItem { edited: hit.edited, ..line(&event, me) };
    // Only the edit has the data of the newest version.
    if hit.edited {
        item.data = None;
    }
    matched(hit.conversation, item, query)
}

/// Returns a message with its excerpt. `None` if it has no text.
pub(crate) fn matched(conversation: ConversationId, item: TimelineItem, query: &Query) -> Option<Found> {
    let text = item.searchable()?;
    // A search without words has no match, and a server may have another version of Unicode.
    let excerpt = excerpt(&text, query).unwrap_or_else(|| {
        let beginning = cut_chars(&text, BEGINNING);
        vec![Part {
            text: [beginning, if beginning.len() < text.len() { "…" } else { "" }].concat(), is_match: false
        }]
    });
    Some(Found { conversation, item, excerpt })
}

/// Where a search continues.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Cursor {
    /// The server has searched all messages from this position on.
    pub(crate) before: Position,
    pub(crate) percent: u32,
    pub(crate) source: Source,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Source {
    /// `has_local` is false if the device has no further match, which saves its search.
    Server { has_local: bool },
    /// The store orders its matches by id. The next ones are below this id.
    Device(Partial, MessageId),
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, id) = match self.source {
            Source::Server { has_local } => (u8::from(has_local), 0),
            Source::Device(Partial::Offline, id) => (2, id.0),
        };
        write!(f, "{}.{}.{}.{kind}.{id}", self.before.0, self.before.1, self.percent)
    }
}

impl FromStr for Cursor {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let invalid = || Error::InvalidArgument("the cursor is not `next` of a search result".to_owned());
        let numbers: Option<Vec<u64>> = text.split('.').map(|number| number.parse().ok()).collect();
        let Some(&[time_ms, id, percent, kind @ 0..=2, below]) = numbers.as_deref() else { return Err(invalid()) };
        let source = match kind {
            2 => Source::Device(Partial::Offline, MessageId(below)),
            _ => Source::Server { has_local: kind == 1 },
        };
        Ok(Self { before: (time_ms, MessageId(id)), percent: percent.try_into().map_err(|_| invalid())?, source })
    }
}
