//! The searches for messages and conversations, for the commands and for the chat.

use jiff::tz::TimeZone;
use rove_client::ids::AccountId;
use rove_client::{Client, ConversationQuery, Error, Filter, SearchQuery};

pub const WHY_PARTIAL: &str = "only the messages on this device were searched, because there is no connection";

/// A search as the user has typed it in the chat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TypedSearch {
    pub line: String,
    /// Without the author and the conversation.
    pub query: SearchQuery,
    pub author: Option<String>,
    /// True if only the open conversation is searched.
    pub here: bool,
}

impl TypedSearch {
    /// Reads words and filters, such as `hotel from:bob in:here since:3d has:file`. An error is a
    /// message for the user.
    pub fn parse(words: &[&str], zone: &TimeZone, now_ms: u64) -> Result<Self, String> {
        let line = words.join(" ");
        let typed = rove_client::TypedSearch::parse(&line).map_err(|error| crate::explain::error(&error))?;
        let date = |text: Option<String>| text.map(|text| crate::date::parse(&text, zone, now_ms)).transpose();
        let mut query = SearchQuery::new(typed.text);
        (query.from_ms, query.until_ms, query.files) = (date(typed.since)?, date(typed.before)?, typed.files);
        Ok(Self { line, query, author: typed.author, here: typed.here })
    }
}

/// Returns the account with a handle or a name. Known accounts need no connection.
pub async fn author(client: &Client, name: &str) -> Result<AccountId, Error> {
    match client.find_author(name, false).await? {
        Some(account) => Ok(account),
        // The other commands report an unknown handle with this error.
        None => Ok(crate::consent::account(client, name).await?.account),
    }
}

/// Selects every conversation whose name has these words, also requests and archived ones.
pub fn among_all(words: &str) -> ConversationQuery {
    let mut query = ConversationQuery::new(words);
    (query.filter, query.limit) = (Filter::AnyStanding, usize::MAX);
    query
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filters_are_taken_out_of_the_words() {
        let parse =
            |line: &str| TypedSearch::parse(&line.split(' ').collect::<Vec<_>>(), &TimeZone::UTC, 10 * 86_400_000);
        let search = parse("at From:@Bob 12:30 in:here has:file since:3d before:1970-01-10").unwrap();
        assert_eq!((search.query.text.as_str(), search.author.as_deref()), ("at 12:30", Some("@Bob")));
        assert_eq!((search.query.from_ms, search.query.until_ms), (Some(7 * 86_400_000), Some(9 * 86_400_000)));
        assert!(search.here && search.query.files);
        assert!(parse("since:soon").is_err() && parse("in:lunch").is_err() && parse("from:").is_err());
    }
}
