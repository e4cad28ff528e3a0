//! Finds the places at which a mention can begin and end.
//!
//! The text alone does not say where a handle ends: handles may contain punctuation, and many
//! scripts have no spaces. So a [`Mention`] has several candidates, and real accounts decide.

use crate::spelling::handle_key;
use crate::tables::{Class, last_base};

/// The signs that begin a mention. East Asian keyboards type the wide one.
pub const AT: [char; 3] = ['@', '\u{ff20}', '\u{fe6b}'];
/// The key of the handle that addresses a whole group.
pub const EVERYONE: &str = "everyone";
/// Like [`EVERYONE`], without push notifications. An account with this handle comes first.
pub const HERE: &str = "here";
/// The limit of a handle, in bytes.
const HANDLE: usize = 64;
/// The limit of a typed handle. Full width and NFD take up to three times the bytes.
const TYPED: usize = 3 * HANDLE;

/// An `@` that may begin a mention.
#[derive(Debug, Clone, Copy)]
pub struct Mention<'a> {
    /// The place of the `@` in the text.
    pub start: usize,
    text: &'a str,
    /// The place after the `@` and the changes of direction that follow it.
    handle: usize,
}

/// A handle that a mention may mean.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidate {
    /// The end of the handle in the text.
    pub end: usize,
    /// The [`handle_key`].
    pub key: String,
    /// False if it has punctuation that more likely belongs to the sentence.
    pub is_likely: bool,
}

/// Returns whether a text has a sign of [`AT`]. A search for one sign reads many bytes at once, so
/// three searches are much faster than one for any of the signs.
pub fn has_at(text: &str) -> bool {
    AT.iter().any(|at| text.contains(*at))
}

/// Returns each `@` of a text that may begin a mention.
pub fn mentions(text: &str) -> impl Iterator<Item = Mention<'_>> {
    let text = if has_at(text) { text } else { "" };
    text.match_indices(AT).filter(|(start, _)| may_begin_mention(&text[..*start])).map(|(start, at)| {
        let rest = text[start + at.len()..].trim_start_matches(|next| Class::of(next) == Class::Invisible);
        Mention { start, text, handle: text.len() - rest.len() }
    })
}

/// Returns whether an `@` after this text begins a mention. After a letter or a digit it belongs to
/// an address such as `bob@example.org`, unless the script attaches other words to a name.
pub fn may_begin_mention(before: &str) -> bool {
    let attaches = |last: char| matches!(last, '\u{5d0}'..='\u{64a}');
    last_base(before).is_none_or(|last| Class::of(last) != Class::Letter || attaches(last))
}

/// Returns whether a handle in Latin letters can end before this text.
pub fn may_end_mention(after: &str) -> bool {
    may_end('a', after)
}

/// Returns whether a handle whose last letter is `last` can end before `after`.
fn may_end(last: char, after: &str) -> bool {
    // Most invisible characters do not end a word.
    let is_silent =
        |next: char| Class::of(next) == Class::Invisible && !"\u{200b}\u{200c}\u{202c}\u{2069}".contains(next);
    let after = after.trim_start_matches(is_silent);
    let Some(next) = after.chars().next() else { return true };
    match next {
        // `otto.org`, `otto_2`, `otto-mail.org` and `otto@example.org` are single words.
        '.' => !begins_word(&after[1..]),
        '_' => !begins_word(after.trim_start_matches('_')),
        '@' | '-' => !begins_domain(&after[1..]),
        // From Hebrew to Tibetan: these scripts attach endings to foreign names.
        '\u{5d0}'..='\u{fff}' if last.is_ascii() && Class::of(next) == Class::Letter => true,
        _ => match Class::of(next) {
            Class::Letter => Class::of(last) == Class::Unspaced,
            // In NFD, a Korean syllable continues with these letters.
            class => class != Class::Mark && !matches!(next, '\u{1161}'..='\u{11ff}'),
        },
    }
}

fn begins_word(text: &str) -> bool {
    text.starts_with(|first| Class::of(first) == Class::Letter)
}

fn begins_domain(text: &str) -> bool {
    let rest = text.trim_start_matches(|letter| letter == '-' || Class::of(letter) == Class::Letter);
    rest.len() < text.len() && rest.strip_prefix('.').is_some_and(begins_word)
}

/// Returns whether a handle has no punctuation of a sentence: none at its end, and only that of
/// ASCII within.
fn is_likely(handle: &str) -> bool {
    let is_closed = |open, close| handle.ends_with(close) && handle.contains(open);
    let ends_sentence = handle.ends_with(|last| ".,;!?()[]{}'\"".contains(last));
    let is_plain = |letter: char| letter.is_ascii() || Class::of(letter).is_of_word();
    (!ends_sentence || is_closed('[', ']') || is_closed('{', '}')) && handle.chars().all(is_plain)
}

impl Mention<'_> {
    /// Returns the possible ends of the handle, ascending.
    fn ends(&self) -> impl Iterator<Item = usize> {
        let rest = &self.text[self.handle..];
        let is_allowed = |letter: char| {
            letter != ':' && !AT.contains(&letter) && !matches!(Class::of(letter), Class::Blank | Class::Invisible)
        };
        let letters = rest.char_indices().take_while(move |(at, letter)| *at < TYPED && is_allowed(*letter));
        let ends = letters.map(|(at, letter)| at + letter.len_utf8());
        ends.filter(|end| last_base(&rest[..*end]).is_some_and(|last| may_end(last, &rest[*end..])))
            .map(|end| self.handle + end)
    }

    /// Returns the handles that the mention may mean. It means the first one that exists: the
    /// likely ones come first, and among them the longest.
    pub fn candidates(&self) -> Vec<Candidate> {
        let mut likely = Vec::new();
        let mut others = Vec::new();
        for end in self.ends() {
            let typed = &self.text[self.handle..end];
            let key = handle_key(typed);
            if key.len() > HANDLE {
                break;
            }
            // A typing error in `@everyone-bot` must not notify a whole group.
            if key != EVERYONE || !self.text[end..].strip_prefix('-').is_some_and(begins_word) {
                let is_likely = is_likely(&key);
                if is_likely { &mut likely } else { &mut others }.push(Candidate { end, key, is_likely });
            }
        }
        others.append(&mut likely);
        others.reverse();
        others
    }

    /// Returns the most likely candidate, for a preview that knows no accounts.
    pub fn guess(&self) -> Option<Candidate> {
        let mut guess: Option<Candidate> = None;
        for longer in self.candidates().into_iter().rev().filter(|one| one.is_likely) {
            if let Some(Candidate { end, key, .. }) = &guess {
                let rest = &self.text[*end..];
                let last = last_base(key).map(Class::of);
                let changes_script = rest.starts_with(|next| Class::of(next) == Class::Unspaced);
                if rest.starts_with([',', ';', '!', '?', '\'', '"', '/', '(', ')', '*', '~', '<', '>'])
                    || rest.starts_with("..")
                    || (changes_script && last != Some(Class::Unspaced))
                {
                    break;
                }
            }
            guess = Some(longer);
        }
        guess
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::nfd;

    fn keys(text: &str) -> Vec<String> {
        mentions(text).flat_map(|mention| mention.candidates()).map(|candidate| candidate.key).collect()
    }

    #[test]
    fn the_longest_likely_candidate_comes_first() {
        assert_eq!(keys("@Otto-bot's."), ["otto-bot's", "otto-bot", "otto", "otto-bot's."]);
        assert_eq!(keys("请＠田中さん。"), ["田中さん", "田中さ", "田中", "田", "田中さん。"]);
        assert_eq!(keys(&format!("@{}", "y".repeat(HANDLE + 1))), [""; 0]);
    }

    #[test]
    fn a_guess_ends_before_the_sentence_continues() {
        for (text, expected) in [
            ("@otto's", "otto"),
            ("@otto-bot.", "otto-bot"),
            ("@ottoさん", "otto"),
            ("@田中。", "田中"),
            ("@otto[m],hi", "otto[m]"),
            ("@j.doe👍", "j.doe"),
        ] {
            assert_eq!(mentions(text).next().and_then(|mention| mention.guess()).unwrap().key, expected);
        }
    }

    proptest! {
        #[test]
        fn a_handle_is_a_candidate_between_any_borders(
            before in "(|a |请|です|[(“«¿/👍\u{200f}\u{2068}])",
            handle in "[a-zé0-9ж田한]([a-zé._+-]{0,6}[a-zéж田한])?",
            after in "(|'s|’s|[ .,:!…”»—/،؟।。，👍\u{200e}\u{2069}]|你好|さん|님|ครับ)",
            at in "[@＠]",
        ) {
            for typed in [handle.clone(), handle.to_uppercase(), nfd(&handle)] {
                let found = keys(&format!("{before}{at}{typed}{after}"));
                prop_assert!(found.contains(&handle), "{:?}", found);
            }
        }

        #[test]
        fn an_address_or_a_longer_word_is_not_the_handle(name in "[a-zéж0-9]{1,4}", more in "[._]?[a-zéж0-9]{1,4}") {
            for text in [format!("{name}@otto"), format!("@otto{more}"), format!("张@otto.{name}")] {
                prop_assert!(!keys(&text).contains(&"otto".to_owned()), "{}", text);
            }
        }
    }
}
