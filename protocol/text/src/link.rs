//! Finds the end of a link. An address may have letters, marks and signs of any script (RFC 3987).

use crate::tables::Class;

const BRACKETS: [(char, char); 4] = [('(', ')'), ('[', ']'), ('{', '}'), ('«', '»')];
/// Punctuation that joins the parts of a name: dashes, the apostrophe, middle dots, the geresh and
/// the maqaf of Hebrew, and the tsheg of Tibetan.
const JOINING: &str = "‐‑–’·・゠\u{5f3}\u{5f4}\u{5be}\u{f0b}";
/// Signs that Unicode counts as punctuation.
const SIGNS: &str = "§¶†‰′″\u{66a}";

/// Returns the address at the start of `text`, without the punctuation of its sentence. `marks` are
/// the marks of styles, such as `**`, that may follow it.
pub fn link<'a>(text: &'a str, marks: &[&str]) -> Option<&'a str> {
    let begins = |scheme: &&str| text.get(..scheme.len()).is_some_and(|start| start.eq_ignore_ascii_case(scheme));
    let scheme = ["https://", "http://"].into_iter().find(begins)?;
    let mut link = &text[..scheme.len() + length(&text[scheme.len()..], marks)];
    while link.len() > scheme.len() {
        let trimmed = link.strip_suffix(|last| ".,:;!?'([{«".contains(last));
        match trimmed.or_else(|| marks.iter().find_map(|mark| link.strip_suffix(mark))) {
            Some(rest) => link = rest,
            None => return Some(link),
        }
    }
    None
}

/// Returns the length of an address without its scheme, up to the first character that ends it.
fn length(text: &str, marks: &[&str]) -> usize {
    let mut open = [0_usize; BRACKETS.len()];
    let mut in_host = true;
    let mut last = '/';
    for (at, letter) in text.char_indices() {
        let rest = &text[at..];
        in_host &= !matches!(letter, '/' | '?' | '#');
        // Without spaces, the sentence continues right after a closing mark.
        let is_mark = |mark: &&str| rest.strip_prefix(mark).is_some_and(|after| after.starts_with(is_foreign));
        let belongs = if let Some(kind) = BRACKETS.iter().position(|(_, close)| *close == letter) {
            open[kind].checked_sub(1).map(|left| open[kind] = left).is_some()
        } else if in_host {
            is_of_host(&text[..at], letter, rest)
        } else {
            is_of_path(last, letter, &rest[letter.len_utf8()..])
        };
        if !belongs || (last != '/' && marks.iter().any(is_mark)) {
            return at;
        }
        if let Some(kind) = BRACKETS.iter().position(|(opening, _)| *opening == letter) {
            open[kind] += 1;
        }
        last = letter;
    }
    text.len()
}

fn is_foreign(letter: char) -> bool {
    !letter.is_ascii()
}

fn is_of_host(before: &str, letter: char, rest: &str) -> bool {
    let is_last_label = || {
        let after = rest.trim_start_matches(|next| next == '-' || is_of_label(next));
        !after.strip_prefix('.').is_some_and(|label| label.starts_with(is_of_label))
    };
    match Class::of(letter) {
        // No top-level domain or port mixes scripts, so `example.com了解` ends after `com`.
        Class::Unspaced if before.ends_with(|last: char| last.is_ascii_alphanumeric()) => !is_last_label(),
        Class::Emoji | Class::TextEmoji => before.ends_with(is_emoji) || !is_last_label(),
        Class::Invisible => letter == '\u{fe0f}' && before.ends_with(is_emoji),
        Class::Punctuation => letter.is_ascii() && !"<>\"`,('|".contains(letter),
        class => class.is_of_word(),
    }
}

fn is_emoji(letter: char) -> bool {
    Class::of(letter).is_emoji()
}

fn is_of_label(letter: char) -> bool {
    Class::of(letter).is_of_word() || is_emoji(letter) || letter == '\u{fe0f}'
}

fn is_of_path(last: char, letter: char, after: &str) -> bool {
    let is_between_words = Class::of(last).is_of_word() && after.starts_with(|next| Class::of(next).is_of_word());
    let is_in_emoji = is_emoji(last) || matches!(last, '\u{fe0f}' | '\u{200d}');
    match Class::of(letter) {
        Class::Letter | Class::Unspaced | Class::Mark | Class::Symbol => true,
        // Without its selector, `™` or `©` is a symbol like any other.
        Class::TextEmoji if !after.starts_with('\u{fe0f}') => true,
        // An emoji right after a word is a comment on the link.
        Class::Emoji | Class::TextEmoji => is_in_emoji || "/=#_-+".contains(last) || after.starts_with(['_', '/', '-']),
        // Other invisible characters, such as changes of direction, could disguise the address.
        Class::Invisible => match letter {
            '\u{fe0f}' => is_emoji(last),
            '\u{200d}' if is_in_emoji => after.starts_with(is_emoji),
            '\u{200c}' | '\u{200d}' => is_between_words && is_foreign(last),
            _ => false,
        },
        Class::Punctuation if letter.is_ascii() => !"<>\"`".contains(letter),
        // Wikis write the spaces around punctuation as `_`.
        Class::Punctuation => {
            let is_in_title = (last == '_' && after.starts_with(|next| next == '_' || Class::of(next).is_of_word()))
                || after.strip_prefix('_').is_some_and(|word| word.starts_with(|next| Class::of(next).is_of_word()));
            SIGNS.contains(letter) || (JOINING.contains(letter) && is_between_words) || is_in_title
        }
        Class::Blank => false,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn an_address_in_any_script_ends_where_its_sentence_continues(
            host in "(a\\.org|пример\\.рф|例え\\.jp|\\[::1\\]:8080)",
            path in "(/(a|Zoë|e\u{301}|हिन्दी|น้ำ|ラーメン|ジョン・レノン|1939–45|می\u{200c}رود|€|🍋|b_\\(c\\))){1,3}",
            after in "(|[.,!?;:)\\]]{1,2}|[ \n<\"。，、！？）」】（«»”…—،؟।\u{202e}\u{200b}]x?)",
        ) {
            let address = format!("https://{host}{path}");
            let text = format!("{address}{after}");
            prop_assert_eq!(link(&text, &[]), Some(address.as_str()));
        }

        #[test]
        fn a_link_hides_nothing(rest in "(\\PC|[a/.(\u{202e}\u{2066}\u{200b}\u{1b} ]){0,12}") {
            let text = format!("http://{rest}");
            let found = link(&text, &["**"]).unwrap_or_default();
            prop_assert!(text.starts_with(found));
            let is_hidden = |letter: char| "\u{202e}\u{2066}\u{200b}\u{1b} ".contains(letter);
            prop_assert!(!found.contains(is_hidden));
        }
    }
}
