//! The search in all conversations of an account.
//!
//! Messages are ordered by their time, then by their id. A position in this order is the cursor, so
//! any node can continue a search.

use bytes::Bytes;

use super::body;
use crate::ids::{AccountId, ConversationId, MessageId};
use crate::limits;
use crate::wire::{List, wire_struct};

wire_struct! {
    /// The body of [`Method::Search`](crate::registry::Method::Search). The response is
    /// [`SearchPage`].
    #[non_exhaustive]
    pub struct Search {
        /// The words to find, at most [`limits::SEARCH_TEXT`] bytes. If it is empty, only the other
        /// fields count.
        pub text: String,
        pub conversation: Option<ConversationId>,
        pub author: Option<AccountId>,
        /// If true, only messages with files are found.
        pub files: bool,
        /// Older messages are not found. In milliseconds of the Unix epoch.
        pub from_ms: u64,
        /// Only messages before this time are found, and those of this time below `before_id`.
        pub before_ms: u64,
        /// 0 in the first request of a search.
        pub before_id: MessageId,
        /// The most hits in the response, from 1 to [`limits::SEARCH_HITS`].
        pub limit: u32,
    }
}
body!(Search, |search| search.text.len() <= limits::SEARCH_TEXT && (1..=limits::SEARCH_HITS).contains(&search.limit));

impl Search {
    /// Creates the first request of a search without filters.
    pub const fn new(text: String) -> Self {
        Self {
            text,
            conversation: None,
            author: None,
            files: false,
            from_ms: 0,
            before_ms: u64::MAX,
            before_id: MessageId(0),
            limit: limits::SEARCH_HITS,
        }
    }
}

wire_struct! {
    /// A message that matches a search.
    #[derive(Default)]
    #[non_exhaustive]
    pub struct SearchHit {
        pub conversation: ConversationId,
        /// An encoded `Event`: the message, with the text and the mentions of its last edit.
        pub event: Bytes,
        pub edited: bool,
    }
}
body!(SearchHit);

impl SearchHit {
    pub const fn new(conversation: ConversationId, event: Bytes, edited: bool) -> Self {
        Self { conversation, event, edited }
    }
}

wire_struct! {
    /// The response to [`Search`]: all matches between its position and that of the request.
    #[derive(Default)]
    #[non_exhaustive]
    pub struct SearchPage {
        /// Newest first. The list may be empty although older messages match.
        pub hits: List<SearchHit>,
        /// True if no older message matches.
        pub done: bool,
        /// With `before_id`, the position for the next request.
        pub before_ms: u64,
        pub before_id: MessageId,
        /// An estimate of the events that this request and the earlier ones have searched.
        pub searched: u64,
        /// An estimate of all events of the search.
        pub total: u64,
    }
}
body!(SearchPage, |page| page.hits.len() <= limits::SEARCH_HITS as usize);
