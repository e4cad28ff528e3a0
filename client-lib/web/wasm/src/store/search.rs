//! Searches the stored messages by reading them, newest first.
//!
//! There is no index. A browser has few messages, and an index would be one more place from which
//! texts have to be erased. A search has one page of events and its results in memory.

use std::ops::Range;

use rove_client_core::client::{Query, Rows};
use rove_client_core::search::{Found, Part, Wanted, shown};
use rove_client_core::timeline::line;
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::message::{Body as _, Event};
use rove_protocol::registry::EventKind;

use super::read::{events, read};
use super::{Result, Scan, Table};
use crate::io::Io;
use crate::letters::{ACCENTS, push_folded};

/// The length of an excerpt in words, as in native apps.
const EXCERPT: usize = 32;
/// How many words of an excerpt come before the first match.
const LEAD: usize = 8;

/// Returns the messages that match, newest first. `show` prepares a match, or hides it.
pub(crate) async fn search(
    io: &Io,
    me: AccountId,
    conversations: &[ConversationId],
    wanted: &Wanted,
    show: &dyn Fn(Found) -> Option<Found>,
) -> Result<Vec<Found>> {
    let (prefixes, mut all) = (words(&wanted.text), Vec::<Found>::new());
    if prefixes.is_empty() || wanted.limit == 0 {
        return Ok(all);
    }
    'conversations: for &conversation in conversations {
        // The messages that an edit makes candidates. Edits come first in this order.
        let mut edited = Vec::new();
        let mut scan = Scan::within(io, &Table::Event.of(conversation)).reversed();
        while let Some(rows) = scan.page().await? {
            for event in &events(rows) {
                if all.get(wanted.limit - 1).is_some_and(|oldest| event.message_id < oldest.item.message_id) {
                    continue 'conversations;
                }
                let matches = || searchable(event).is_some_and(|text| excerpt(&text, &prefixes).is_some());
                if event.kind == EventKind::Edit && matches() {
                    edited.push(event.refers_to);
                }
                if event.kind == EventKind::Message
                    && event.message_id < wanted.before
                    && (edited.contains(&event.seq) || matches())
                    && let Some(found) = verify(io, me, conversation, event, &prefixes).await?.and_then(show)
                {
                    all.insert(all.partition_point(|newer| newer.item.message_id > event.message_id), found);
                    all.truncate(wanted.limit);
                }
            }
        }
    }
    Ok(all)
}

/// Returns the text of a message or an edit, with the names of its files.
fn searchable(event: &Event) -> Option<String> {
    line(&Event { kind: EventKind::Message, ..event.clone() }, AccountId(0)).searchable()
}

/// Returns the message if its newest version matches.
async fn verify(
    io: &Io,
    me: AccountId,
    conversation: ConversationId,
    message: &Event,
    prefixes: &[Word],
) -> Result<Option<Found>> {
    let mut references = Vec::new();
    if let Rows::Events(rows) = read(io, conversation, Query::Referring(message.seq, message.seq)).await? {
        for (_, encoded) in rows {
            references.extend(Event::decode_body(encoded).ok());
        }
    }
    let item = shown(me, message, &references);
    Ok(item.and_then(|item| Some(Found { conversation, excerpt: excerpt(&item.searchable()?, prefixes)?, item })))
}

/// The place of a word in its text, and its letters without case and accents.
type Word = (Range<usize>, String);

fn words(text: &str) -> Vec<Word> {
    let mut words: Vec<Word> = Vec::new();
    for (at, letter) in text.char_indices() {
        let continues = words.last().is_some_and(|(place, _)| place.end == at);
        if !continues && letter.is_alphanumeric() {
            words.push((at..at, String::new()));
        }
        let is_part = letter.is_alphanumeric() || (continues && ACCENTS.contains(&letter));
        if let Some((place, folded)) = words.last_mut().filter(|_| is_part) {
            place.end = at + letter.len_utf8();
            push_folded(folded, letter);
        }
    }
    words
}

/// Returns the text around the first match, if each prefix begins a word of the text.
fn excerpt(text: &str, prefixes: &[Word]) -> Option<Vec<Part>> {
    let words = words(text);
    let begins = |(_, prefix): &Word, (_, word): &Word| word.starts_with(prefix.as_str());
    if !prefixes.iter().all(|prefix| words.iter().any(|word| begins(prefix, word))) {
        return None;
    }
    let is_match = |word: &Word| prefixes.iter().any(|prefix| begins(prefix, word));
    let first = words.iter().position(is_match)?.saturating_sub(LEAD).min(words.len().saturating_sub(EXCERPT));
    let shown = &words[first..words.len().min(first + EXCERPT)];
    let (mut at, mut before) = if first == 0 { (0, "") } else { (shown.first()?.0.start, "…") };
    let (end, after) = if first + shown.len() == words.len() { (text.len(), "") } else { (shown.last()?.0.end, "…") };
    let mut parts = Vec::new();
    for (place, _) in shown.iter().filter(|word| is_match(word)) {
        parts.push(Part { text: [before, &text[at..place.start]].concat(), is_match: false });
        parts.push(Part { text: text[place.clone()].to_owned(), is_match: true });
        (at, before) = (place.end, "");
    }
    parts.push(Part { text: [&text[at..end], after].concat(), is_match: false });
    parts.retain(|part| !part.text.is_empty());
    Some(parts)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn marked(text: &str, wanted: &str) -> Option<String> {
        let mark = |part: Part| if part.is_match { format!("[{}]", part.text) } else { part.text };
        excerpt(text, &words(wanted)).map(|parts| parts.into_iter().map(mark).collect())
    }

    #[test]
    fn the_beginning_of_a_word_matches_without_case_and_accents() {
        assert_eq!(marked("Le Café, ZOE\u{308}!", "cafe zoë").unwrap(), "Le [Café], [ZOE\u{308}]!");
        assert_eq!(marked("harbour lights", "LIG").unwrap(), "harbour [lights]");
        assert_eq!(marked("harbour lights", "arbour"), None);
        assert_eq!(marked("harbour lights", "harbour boats"), None);
    }

    #[test]
    fn a_long_text_is_cut_around_the_first_match() {
        let text = ["a "; 100].concat() + "boat" + &[" z"; 100].concat();
        let expected = format!("…{}[boat]{}…", ["a "; LEAD].concat(), [" z"; EXCERPT - LEAD - 1].concat());
        assert_eq!(marked(&text, "boat").unwrap(), expected);
    }
}
