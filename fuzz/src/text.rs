//! The rules for text, with any message and any search.

use rove_client_core::messages::{format, mention, search};
use rove_protocol::ids::AccountId;
use rove_text::{Query, cut, emoji, fold, handle_key, name_key, nfc, nfd, tokens};

/// The first line of the input is a search and a handle, and the rest is a message.
pub fn check(data: &[u8]) {
    let data = String::from_utf8_lossy(data);
    let (typed, text) = data.split_once('\n').unwrap_or(("otto", &data));

    let accounts = [(AccountId(1), handle_key(typed))];
    for spans in [format::spans(text, false), mention::spans(text, false, &accounts, true)] {
        assert_eq!(spans.into_iter().map(|span| span.text).collect::<String>(), text);
    }
    assert!(format::spans(text, true).iter().all(|span| !span.text.is_empty()));

    let decomposed = nfd(text);
    assert_eq!(nfc(&decomposed), nfc(text));
    assert_eq!(name_key(&decomposed), name_key(text));
    assert_eq!(emoji(&emoji(text)), emoji(text));
    assert!(!fold(text).contains("  "));
    assert!(cut(text, typed.len()).len() <= typed.len());

    let query = Query::new(typed);
    let excerpt = search::excerpt(text, &query);
    assert_eq!(excerpt.is_some(), query.matches(text));
    if let Some(parts) = excerpt {
        assert!(parts.iter().any(|part| part.is_match));
        let indexed = tokens(text);
        assert!(query.terms().iter().all(|term| indexed.contains(term.tokens())));
    }
}
