//! The code that `rove search` and `/search` share, and the parser of `/search`.

use jiff::tz::TimeZone;
use rove_client::ids::AccountId;
use rove_client::{Client, Error, Partial, SearchQuery};
use rove_text::{bare_handle, handle_key};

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
        let mut search = Self { line: words.join(" "), query: SearchQuery::new(""), author: None, here: false };
        let mut text = Vec::new();
        for word in words {
            let (name, value) = word.split_once(':').unwrap_or_default();
            match (name.to_ascii_lowercase().as_str(), value.to_ascii_lowercase().as_str()) {
                ("in", "here") => search.here = true,
                ("has", "file" | "files") => search.query.files = true,
                ("in" | "has", _) | ("from" | "since" | "before", "") => {
                    return Err("the filters are from:HANDLE in:here since:DATE before:DATE has:file".to_owned());
                }
                ("from", _) => search.author = Some(value.to_owned()),
                ("since", _) => search.query.from_ms = Some(crate::date::parse(value, zone, now_ms)?),
                ("before", _) => search.query.until_ms = Some(crate::date::parse(value, zone, now_ms)?),
                _ => text.push(*word),
            }
        }
        search.query.text = text.join(" ");
        Ok(search)
    }
}

/// Returns the account with a handle. The own one and those of direct chats need no connection.
pub async fn author(client: &Client, handle: &str) -> Result<AccountId, Error> {
    let key = handle_key(bare_handle(handle));
    if key == handle_key(client.handle()) {
        return Ok(client.account());
    }
    let mut peers = client.conversation_list().into_iter().filter_map(|summary| summary.peer);
    match peers.find(|peer| handle_key(&peer.handle) == key) {
        Some(peer) => Ok(peer.account),
        None => Ok(crate::consent::account(client, handle).await?.account),
    }
}

pub fn why_partial(partial: Partial) -> &'static str {
    match partial {
        Partial::OldServer => "only the messages on this device were searched, because the server is too old",
        _ => "only the messages on this device were searched, because there is no connection",
    }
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
