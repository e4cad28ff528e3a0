//! The places at which a text may be cut or marked.

use unicode_segmentation::GraphemeCursor;

use crate::tables::{Class, last_base};

const CJK_PUNCTUATION: &str = "、。，：；！？「」『』《》【】（）";

/// Returns whether `at` lies between two graphemes (UAX 29): characters as a reader sees them.
pub(crate) fn is_border(text: &str, at: usize) -> bool {
    text.is_char_boundary(at) && GraphemeCursor::new(at, text.len(), true).is_boundary(text, 0).unwrap_or(true)
}

/// Returns the longest start of a text that has at most `max_bytes` and ends between graphemes. If
/// even the first grapheme is too long, the start ends within it.
pub fn cut(text: &str, max_bytes: usize) -> &str {
    let fits = text.floor_char_boundary(max_bytes);
    &text[..(1..=fits).rfind(|end| is_border(text, *end)).unwrap_or(fits)]
}

/// Like [`cut`], with a limit in characters.
pub fn cut_chars(text: &str, max_chars: usize) -> &str {
    text.char_indices().nth(max_chars).map_or(text, |(end, _)| cut(text, end))
}

/// Returns whether a mark such as `**` is a part of a word, as in `a__b` and `2**3`. `before` and
/// `after` are the texts around the mark, and `opens` says whether it would begin a style.
///
/// Only scripts with capitals count, because the others attach particles to a marked word.
pub fn is_within_word(before: &str, after: &str, opens: bool) -> bool {
    let before = last_base(before);
    let after = after.chars().next();
    let (outside, inside) = if opens { (before, after) } else { (after, before) };
    let is_unspaced = |letter: char| Class::of(letter) == Class::Unspaced || CJK_PUNCTUATION.contains(letter);
    outside.is_some_and(|letter| letter.is_ascii_digit() || letter.is_lowercase() || letter.is_uppercase())
        && !inside.is_some_and(is_unspaced)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use unicode_segmentation::UnicodeSegmentation as _;

    use super::*;

    #[test]
    fn a_cut_leaves_whole_graphemes() {
        for (text, max_bytes, expected) in [
            ("abc", 9, "abc"),
            ("ae\u{301}", 3, "a"),
            ("🇩🇪🇸🇪", 12, "🇩🇪"),
            ("a👩‍👩‍👧", 12, "a"),
            ("👍🏽", 7, "👍"),
            ("é", 1, ""),
        ] {
            assert_eq!(cut(text, max_bytes), expected);
        }
        assert_eq!((cut_chars("aน้ำ", 3), cut_chars("aน้ำ", 4)), ("a", "aน้ำ"));
    }

    proptest! {
        #[test]
        fn a_cut_keeps_all_graphemes_that_fit(text in "a(e\u{301}|🇩|👩|\u{200d}|🏽|क|्|\r|\n){0,12}", max in 1_usize..40) {
            let ends = text.grapheme_indices(true).map(|(at, grapheme)| at + grapheme.len());
            if let Some(end) = ends.take_while(|end| *end <= max).last() {
                prop_assert_eq!(cut(&text, max), &text[..end]);
            }
        }
    }
}
