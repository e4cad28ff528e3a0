//! Finds the accounts that a text mentions.
//!
//! An `@` has several candidates for its handle, as in `@otto's`. It means the first candidate that
//! is the handle of an account. The functions take accounts with the keys of their handles.

use rove_protocol::ids::AccountId;
use rove_protocol::limits;
use rove_protocol::registry::PostExtension;
use rove_text::{Candidate, EVERYONE};

use crate::messages::format::{Span, SpanKind, spans_with};
use crate::outbox::{Draft, Unresolved};
use crate::small;

/// Limit of the candidates that the client looks up for a mention that already matches a known
/// account. The server limits look-ups that find nothing, and in Chinese each letter makes a
/// candidate. 8 letters cover the rest of a long name.
const LONGER: usize = 8;

fn meaning(candidate: &Candidate, accounts: &[(AccountId, String)]) -> Option<SpanKind> {
    let account = accounts.iter().find(|(_, key)| *key == candidate.key);
    if candidate.key == EVERYONE { Some(SpanKind::Everyone) } else { account.map(|(id, _)| SpanKind::Mention(*id)) }
}

/// Splits a text into spans. Only `accounts` are mentioned, and `@everyone` if `everyone` is true.
pub fn spans(text: &str, formatted: bool, accounts: &[(AccountId, String)], everyone: bool) -> Vec<Span> {
    const NOBODY: SpanKind = SpanKind::Mention(AccountId(0));
    let mut spans = spans_with(text, formatted, &mut |mention| {
        let found = mention.candidates().iter().find_map(|one| Some((one.end, meaning(one, accounts)?)));
        found
            .filter(|(_, kind)| everyone || *kind != SpanKind::Everyone)
            .or_else(|| Some((mention.guess()?.end, NOBODY)))
    });
    // A handle that mentions nobody is text, in a span of its own.
    for span in spans.iter_mut().filter(|span| span.kind == NOBODY) {
        span.kind = SpanKind::Text;
    }
    spans
}

/// Returns those of `accounts` that a text mentions: the first [`limits::MENTIONS`], by their ids.
pub fn named(text: &str, formatted: bool, accounts: &[(AccountId, String)]) -> Vec<AccountId> {
    mentioned(&spans(text, formatted, accounts, false))
}

/// Returns the first [`limits::MENTIONS`] accounts that spans mention, by their ids.
fn mentioned(spans: &[Span]) -> Vec<AccountId> {
    let mut found = Vec::new();
    for span in spans {
        if let SpanKind::Mention(account) = span.kind
            && found.len() < limits::MENTIONS
            && !found.contains(&account)
        {
            found.push(account);
        }
    }
    small::sort_short(&mut found, |account| *account);
    found
}

/// Gives a draft the mentions of its text among `accounts`, and the kept ones. The draft is
/// unresolved if the server may know more.
pub(crate) fn apply(draft: &mut Draft, open: Unresolved, accounts: &[(AccountId, String)]) {
    let text = draft.caption();
    let spans = spans(&text, open.formatted, accounts, true);
    let everyone = spans.iter().any(|span| span.kind == SpanKind::Everyone);
    draft.extensions = std::mem::take(&mut draft.extensions).with_flag(PostExtension::Everyone, everyone);
    draft.mentions = mentioned(&spans);
    for account in &open.kept {
        if draft.mentions.len() < limits::MENTIONS && !draft.mentions.contains(account) {
            draft.mentions.push(*account);
        }
    }
    let is_open = open.lacks_target || !unknown(&text, open.formatted, accounts).is_empty();
    draft.state.unresolved = is_open.then_some(open);
}

/// Returns the handles to look up before a text is posted, because their accounts would change its
/// mentions. They fit into one request.
pub(crate) fn unknown(text: &str, formatted: bool, accounts: &[(AccountId, String)]) -> Vec<String> {
    let mut all: Vec<Vec<Candidate>> = Vec::new();
    spans_with(text, formatted, &mut |mention| {
        if all.len() < limits::ACCOUNTS_PER_REQUEST {
            let mut candidates = mention.candidates();
            if let Some(known) = candidates.iter().position(|one| meaning(one, accounts).is_some()) {
                candidates.truncate(known);
                candidates.drain(..known.saturating_sub(LONGER));
            }
            // The unlikely candidates are last, so they are asked for last.
            small::sort_short(&mut candidates, |one| (!one.is_likely, one.end));
            all.push(candidates);
        }
        None
    });
    // The mentions take turns, so that one of them cannot fill the request.
    let mut handles: Vec<String> = Vec::new();
    for turn in 0..all.iter().map(Vec::len).max().unwrap_or(0) {
        for Candidate { key, .. } in all.iter().filter_map(|candidates| candidates.get(turn)) {
            if handles.len() < limits::ACCOUNTS_PER_REQUEST && !handles.contains(key) {
                handles.push(key.clone());
            }
        }
    }
    handles
}

#[cfg(test)]
mod tests {
    use super::*;

    fn accounts(handles: &[&str]) -> Vec<(AccountId, String)> {
        (1..).map(AccountId).zip(handles.iter().map(|handle| rove_text::handle_key(handle))).collect()
    }

    #[test]
    fn only_handles_that_would_change_the_mentions_are_looked_up() {
        let known = accounts(&["bob", "田中"]);
        for (text, expected) in [
            ("@Bob, @bob! **@bob** @everyone. `@code` https://a.org/@link ann@example.org", vec![]),
            ("@bob-bot", vec!["bob-bot"]),
            ("@田中さん。", vec!["田中さ", "田中さん"]),
            ("@Zoe\u{308}. @zoë @ann", vec!["zoë", "ann", "zoë."]),
        ] {
            assert_eq!(unknown(text, true, &known), expected, "{text}");
        }
        assert_eq!(unknown(&format!("@田中{}", "好".repeat(40)), true, &known).len(), LONGER);
    }

    #[test]
    fn a_text_with_many_mentions_stays_within_the_limits() {
        let handles: Vec<String> = (0..300).map(|number| format!("u{number}")).collect();
        let text = format!("@{}", handles.join("你好吗，@"));
        assert_eq!(unknown(&text, false, &[]), handles[..limits::ACCOUNTS_PER_REQUEST]);
        let known = accounts(&handles.iter().map(String::as_str).collect::<Vec<_>>());
        assert_eq!(named(&text, false, &known), (1..=64).map(AccountId).collect::<Vec<_>>());
    }
}
