//! Finds the accounts that a text mentions.
//!
//! An `@` has several candidates for its handle, as in `@otto's`. It means the first candidate that
//! is the handle of an account. The functions take accounts with the keys of their handles.
//!
//! The user of a backend is also mentioned by its id, which is compared byte by byte: `@anna`, or
//! `@"anna b"`. Such an account is given a second time, with its `user_key`.

use rove_protocol::ids::AccountId;
use rove_protocol::limits;
use rove_protocol::registry::PostExtension;
use rove_text::{AT, Candidate, EVERYONE, HERE, Mention, may_end_mention};

use crate::messages::format::{Span, SpanKind, spans_with};
use crate::outbox::{Draft, Unresolved};
use crate::small;

/// Limit of the candidates that the client looks up for a mention that already matches a known
/// account. The server limits look-ups that find nothing, and in Chinese each letter makes a
/// candidate. 8 letters cover the rest of a long name.
const LONGER: usize = 8;

/// Begins the key of a user id. No handle has this sign.
const USER_ID_MARK: &str = ":";

/// Returns the key under which the functions of this module take a user id.
pub(crate) fn user_key(user_id: &str) -> String {
    [USER_ID_MARK, user_id].concat()
}

/// Returns the text after the `@` of a mention.
fn after_at<'a>(text: &'a str, mention: Mention<'_>) -> &'a str {
    text[mention.start..].strip_prefix(AT).unwrap_or_default()
}

/// Returns the end of the longest user id that follows an `@`, and its account.
fn user_at(text: &str, mention: Mention<'_>, accounts: &[(AccountId, String)]) -> Option<(usize, AccountId)> {
    let typed = after_at(text, mention);
    let end_of = |user_id: &str| {
        let quoted = || typed.strip_prefix('"')?.strip_prefix(user_id)?.strip_prefix('"');
        let plain = typed.strip_prefix(user_id).filter(|rest| may_end_mention(rest) && user_id != EVERYONE);
        plain.or_else(quoted).map(|rest| text.len() - rest.len())
    };
    accounts.iter().filter_map(|(account, key)| Some((end_of(key.strip_prefix(USER_ID_MARK)?)?, *account))).max()
}

fn meaning(candidate: &Candidate, accounts: &[(AccountId, String)]) -> Option<SpanKind> {
    let account = accounts.iter().find(|(_, key)| *key == candidate.key);
    if candidate.key == EVERYONE { Some(SpanKind::Everyone) } else { account.map(|(id, _)| SpanKind::Mention(*id)) }
}

/// Returns the end of a handle with the number of its account, as in `@carol#1234`. That form means
/// no user of the same id.
fn numbered_at(text: &str, mention: Mention<'_>, accounts: &[(AccountId, String)]) -> Option<(usize, SpanKind)> {
    let typed = after_at(text, mention);
    let length = typed.bytes().take(limits::HANDLE + 1).position(|byte| byte == b'#')?;
    let key = rove_text::handle_key(&typed[..length]);
    let (account, _) = accounts.iter().find(|(_, handle)| !key.is_empty() && *handle == key)?;
    let rest = typed[length + 1..].strip_prefix(&account.to_string()).filter(|rest| may_end_mention(rest))?;
    Some((text.len() - rest.len(), SpanKind::Mention(*account)))
}

/// Returns the end of a mention that is `@here`. An account or a user of that name comes first.
fn here_at(text: &str, mention: Mention<'_>) -> Option<(usize, SpanKind)> {
    let Candidate { end, key, .. } = mention.guess()?;
    (key == HERE && may_end_mention(&text[end..])).then_some((end, SpanKind::Everyone))
}

/// Splits a text into spans. Only `accounts` are mentioned, and `@everyone` and `@here` if
/// `everyone` is true.
pub fn spans(text: &str, formatted: bool, accounts: &[(AccountId, String)], everyone: bool) -> Vec<Span> {
    const NOBODY: SpanKind = SpanKind::Mention(AccountId(0));
    let mut spans = spans_with(text, formatted, &mut |text, mention| {
        let mut found = mention.candidates().iter().find_map(|one| Some((one.end, meaning(one, accounts)?)));
        if let Some(numbered) = numbered_at(text, mention, accounts) {
            return Some(numbered);
        }
        if let Some((end, user)) = user_at(text, mention, accounts)
            && found.is_none_or(|(other, _)| other <= end)
        {
            found = Some((end, SpanKind::Mention(user)));
        }
        found
            .or_else(|| here_at(text, mention))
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

/// Returns the accounts whose handles are among the mentions. One that is also a user id may mean
/// either, so both are told, if they are members.
fn namesakes(spans: &[Span], accounts: &[(AccountId, String)]) -> Vec<AccountId> {
    let mentions = spans.iter().filter(|span| matches!(span.kind, SpanKind::Mention(_)));
    let keys = mentions.map(|span| rove_text::handle_key(rove_text::bare_handle(&span.text)));
    keys.filter_map(|key| accounts.iter().find(|(_, handle)| *handle == key)).map(|(account, _)| *account).collect()
}

/// Gives a draft the mentions of its text among `accounts`, and the kept ones. The draft is
/// unresolved if the server may know more.
pub(crate) fn apply(draft: &mut Draft, open: Unresolved, accounts: &[(AccountId, String)]) {
    let text = draft.caption();
    let spans = spans(&text, open.formatted, accounts, true);
    let mut to_all = spans.iter().filter(|span| span.kind == SpanKind::Everyone).peekable();
    let everyone = to_all.peek().is_some();
    let only_here = everyone && to_all.all(|span| rove_text::handle_key(rove_text::bare_handle(&span.text)) == HERE);
    let extensions = std::mem::take(&mut draft.extensions).with_flag(PostExtension::Everyone, everyone);
    draft.extensions = extensions.with_flag(PostExtension::Here, only_here);
    draft.mentions = mentioned(&spans);
    for account in namesakes(&spans, accounts).iter().chain(&open.kept) {
        if draft.mentions.len() < limits::MENTIONS && !draft.mentions.contains(account) {
            draft.mentions.push(*account);
        }
    }
    let is_open = open.lacks_target
        || !unknown(&text, open.formatted, accounts).is_empty()
        || !unknown_users(&text, open.formatted, accounts).is_empty();
    draft.state.unresolved = is_open.then_some(open);
}

/// Returns the handles to look up before a text is posted, because their accounts would change its
/// mentions. They fit into one request.
pub(crate) fn unknown(text: &str, formatted: bool, accounts: &[(AccountId, String)]) -> Vec<String> {
    in_turns(text, formatted, limits::ACCOUNTS_PER_REQUEST, &|text, mention| {
        open_candidates(text, mention, accounts).into_iter().map(|one| one.key).collect()
    })
}

/// Like [`unknown`], for user ids.
pub(crate) fn unknown_users(text: &str, formatted: bool, accounts: &[(AccountId, String)]) -> Vec<String> {
    in_turns(text, formatted, limits::PROFILES_WITH_IDS, &|text, mention| {
        let typed = after_at(text, mention);
        let mut ids = Vec::new();
        match typed.strip_prefix('"') {
            Some(_) if user_at(text, mention, accounts).is_some() => {}
            Some(quoted) => ids.extend(quoted.match_indices('"').take(LONGER).map(|(end, _)| &quoted[..end])),
            None => {
                let start = text.len() - typed.len();
                ids.extend(open_candidates(text, mention, accounts).iter().map(|one| &text[start..one.end]));
            }
        }
        ids.into_iter().filter(|id| (1..=limits::USER_ID).contains(&id.len())).map(str::to_owned).collect()
    })
}

/// Returns the candidates of a mention that would win against the known accounts.
fn open_candidates(text: &str, mention: Mention<'_>, accounts: &[(AccountId, String)]) -> Vec<Candidate> {
    let mut candidates = mention.candidates();
    if let Some(known) = candidates.iter().position(|one| meaning(one, accounts).is_some()) {
        candidates.truncate(known);
        candidates.drain(..known.saturating_sub(LONGER));
    }
    if let Some((end, _)) = user_at(text, mention, accounts) {
        candidates.retain(|one| one.is_likely && one.end > end);
    }
    // The unlikely candidates are last, so they are asked for last.
    small::sort_short(&mut candidates, |one| (!one.is_likely, one.end));
    candidates
}

/// Returns up to `limit` different names of the mentions of a text. The mentions take turns, so
/// that one of them cannot fill the request.
fn in_turns(
    text: &str,
    formatted: bool,
    limit: usize,
    names_of: &dyn Fn(&str, Mention<'_>) -> Vec<String>,
) -> Vec<String> {
    let mut all: Vec<Vec<String>> = Vec::new();
    spans_with(text, formatted, &mut |text, mention| {
        if all.len() < limits::ACCOUNTS_PER_REQUEST {
            all.push(names_of(text, mention));
        }
        None
    });
    let mut names: Vec<String> = Vec::new();
    for turn in 0..all.iter().map(Vec::len).max().unwrap_or(0) {
        for name in all.iter().filter_map(|names| names.get(turn)) {
            if names.len() < limit && !names.contains(name) {
                names.push(name.clone());
            }
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    fn accounts(handles: &[&str]) -> Vec<(AccountId, String)> {
        (1..).map(AccountId).zip(handles.iter().map(|handle| rove_text::handle_key(handle))).collect()
    }

    #[test]
    fn here_mentions_all_members_unless_an_account_has_that_handle() {
        let kinds = |text, handles: &[&str]| {
            let all = spans(text, true, &accounts(handles), true).into_iter().map(|span| span.kind);
            all.filter(|kind| *kind != SpanKind::Text).collect::<Vec<_>>()
        };
        assert_eq!(kinds("@Here, lunch? @here.", &[]), [SpanKind::Everyone; 2]);
        assert_eq!(kinds("@here-bot @hereafter me@here.org", &[]), []);
        assert_eq!(kinds("@here", &["here"]), [SpanKind::Mention(AccountId(1))]);
        assert_eq!(unknown("@here", true, &[]), ["here"]);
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
