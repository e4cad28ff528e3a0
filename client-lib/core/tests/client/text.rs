//! Checks the vectors of `spec/text.json`.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

use rove_client_core::conversation::join::GroupLink;
use rove_client_core::messages::format::{Span, SpanKind};
use rove_client_core::messages::mention;
use rove_protocol::ids::AccountId;
use rove_text::{Matcher, Query};
use serde::de::DeserializeOwned;

fn list<T: DeserializeOwned>(name: &str) -> Vec<T> {
    let mut all: serde_json::Value = serde_json::from_str(include_str!("../../../../spec/text.json")).unwrap();
    serde_json::from_value(all[name].take()).unwrap()
}

fn check(name: &str, result: impl Fn(&str) -> String) {
    let results = list::<(String, String)>(name).into_iter().map(|(text, expected)| (result(&text), expected));
    let wrong: Vec<_> = results.filter(|(found, expected)| found != expected).collect();
    assert!(wrong.is_empty(), "found and expected: {wrong:#?}");
}

/// Writes each span that is not plain text as `{letters:text}`.
fn shown(text: &str) -> String {
    let handles = list::<String>("handles").into_iter().map(|handle| rove_text::handle_key(&handle));
    let accounts: Vec<_> = (1..).map(AccountId).zip(handles).collect();
    let one = |Span { text, kind, style }| {
        let styles = [(style.bold, "b"), (style.italic, "i"), (style.struck, "s"), (style.quote, "q")];
        let mut name: String = styles.iter().filter(|(is_set, _)| *is_set).map(|(_, name)| *name).collect();
        name += match kind {
            SpanKind::Text => "",
            SpanKind::Code => "C",
            SpanKind::CodeBlock => "B",
            SpanKind::Link => "L",
            SpanKind::Mention(_) => "M",
            SpanKind::Everyone => "E",
        };
        if name.is_empty() { text } else { format!("{{{name}:{text}}}") }
    };
    mention::spans(text, true, &accounts, true).into_iter().map(one).collect()
}

#[test]
fn pairs_of_marks_become_styles_and_fences_code() {
    check("marks", shown);
}

#[test]
fn rove_6_13_2_a_link_shows_its_whole_address() {
    check("links", shown);
}

#[test]
fn rove_11_2_1_a_mention_has_borders_in_every_script() {
    check("mentions", shown);
}

#[test]
fn a_reaction_has_one_normal_form() {
    check("reactions", rove_text::emoji);
}

#[test]
fn folding_keeps_only_what_changes_a_word() {
    check("folded", rove_text::fold);
}

#[test]
fn a_join_link_has_its_server_its_conversation_and_its_secret() {
    for vector in list::<serde_json::Value>("join_links") {
        let text = vector["text"].as_str().unwrap();
        let link: GroupLink = text.parse().unwrap();
        assert_eq!(link.server, vector["server"]);
        assert_eq!(link.conversation.to_string(), vector["conversation"]);
        assert_eq!(format!("{:032x}", u128::from_be_bytes(link.secret)), vector["secret"]);
        assert_eq!(link.to_string(), text.replace("http://", "https://"));
    }
    for (text, why) in list::<(String, String)>("invalid_join_links") {
        assert!(text.parse::<GroupLink>().is_err(), "{why}: {text}");
    }
}

#[test]
fn a_search_matches_the_texts_of_the_vectors() {
    let mut wrong = list::<(String, String, bool)>("searches");
    wrong.retain(|(text, words, expected)| {
        // Devices use the query, and servers use the matcher.
        let query = Query::new(words);
        [query.matches(text), Matcher::new(query).matches(text)] != [*expected; 2]
    });
    assert!(wrong.is_empty(), "{wrong:#?}");
}
