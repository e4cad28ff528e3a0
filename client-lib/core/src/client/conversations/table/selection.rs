//! Decides which conversations a list has.

use rove_protocol::ids::ConversationId;
use rove_protocol::message::Right;
use rove_text::fold;

use super::{Conversation, Filter, Table, mentions, view};
use crate::conversation::consent::Standing;

/// Selects among all conversations of the account. A conversation must meet every condition.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConversationQuery {
    /// Each word must occur in the title, or in the name or the `@handle` of the other account.
    /// Case, accents and width are ignored. An empty text matches all conversations.
    pub text: String,
    pub filter: Filter,
    /// Only these conversations, such as those of some search results.
    pub ids: Option<Vec<ConversationId>>,
    /// Only conversations with unread mentions or threads.
    pub mentions: bool,
    /// Only conversations in which the account can post without accepting a request.
    pub writable: bool,
    /// The title that the app shows for the account's notes, so that the text finds them.
    pub notes_title: String,
    /// The number of matches with which the list starts.
    pub limit: usize,
}

impl ConversationQuery {
    /// Selects the first 100 conversations of [`Filter::All`] that match the text.
    pub fn new(text: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            filter: Filter::All,
            ids: None,
            mentions: false,
            writable: false,
            notes_title: String::new(),
            limit: 100,
        }
    }
}

/// A query whose text is folded.
#[derive(Debug)]
pub(crate) struct Selection(ConversationQuery);

impl Selection {
    pub(crate) fn new(query: ConversationQuery) -> Self {
        Self(ConversationQuery { text: fold(&query.text), ..query })
    }

    pub(crate) fn has(&self, table: &Table, conv: &Conversation) -> bool {
        let Self(query) = self;
        query.ids.as_ref().is_none_or(|ids| ids.contains(&conv.row.id))
            && view::belongs(table, query.filter, conv)
            && !(query.mentions && mentions::unread_mentions(table, conv).is_empty())
            && (!query.writable || is_writable(table, conv))
            && (query.text.is_empty() || self.names(table, conv))
    }

    fn names(&self, table: &Table, Conversation { row, .. }: &Conversation) -> bool {
        // People write `#lunch` for a group, as they write `@bob` for a person.
        let names = fold(&match table.profiles.names().get(&row.peer) {
            Some(peer) => [&peer.name, " @", table.profiles.shown_user_id(peer).unwrap_or(&peer.handle)].concat(),
            None if row.id == table.me.notes => [self.0.notes_title.as_str(), " ", &row.title].concat(),
            None => ["#", &row.title].concat(),
        });
        self.0.text.split(' ').all(|word| names.contains(word))
    }
}

fn is_writable(table: &Table, Conversation { row, .. }: &Conversation) -> bool {
    row.standing == Standing::Normal
        && row.settings.allows(Right::Post, row.role, row.kind, row.member_count)
        && !table.profiles.is_deleted(row.peer)
}
