//! Decides whether a text matches a search, and which part of it to show.

use std::ops::Range;

use crate::borders::is_border;
use crate::words::{Kind, Token, Words};

/// The length of an excerpt in words: two or three lines on a phone.
const EXCERPT: usize = 32;
/// How many words of an excerpt come before the first match, so that it is in the first line.
const LEAD: usize = 8;
/// The letters of a script without spaces that count as one word of an excerpt.
const LETTERS_PER_WORD: usize = 2;

/// The words of a search. A text matches if it has all of them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Query {
    terms: Vec<Term>,
}

/// A word, an emoji, or a run of letters of a script without spaces.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Term(String);

impl Term {
    /// Returns the [tokens](crate::tokens) that must follow each other in a text. They contain no
    /// quotation marks.
    pub fn tokens(&self) -> &str {
        self.0.trim_end()
    }

    /// Returns whether the last token may be the beginning of a longer one.
    pub fn is_prefix(&self) -> bool {
        !self.0.ends_with(' ')
    }

    fn begins(&self, words: &Words, token: &Token) -> bool {
        words.folded.as_bytes()[token.at..].starts_with(self.0.as_bytes())
    }

    /// Searches a text of ASCII without folding it first.
    fn is_in_ascii(&self, text: &[u8]) -> bool {
        let term = self.0.as_bytes();
        text.windows(term.len()).enumerate().any(|(at, found)| {
            found[0] | 0x20 == term[0]
                && (at == 0 || !text[at - 1].is_ascii_alphanumeric())
                && found.eq_ignore_ascii_case(term)
        })
    }
}

/// The part of a text around its first match.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Excerpt {
    pub shown: Range<usize>,
    /// The matches within `shown`, ascending.
    pub matches: Vec<Range<usize>>,
}

impl Query {
    pub fn new(text: &str) -> Self {
        let words = Words::of(text);
        let mut terms = Vec::new();
        let mut done = 0;
        for token in &words.tokens {
            if token.kind == Kind::Part || token.at < done {
                continue;
            }
            let rest = &words.folded[token.at..];
            let length = if token.kind == Kind::Letter { rest.find("  ").map(|end| end + 1) } else { rest.find(' ') };
            done = token.at + length.unwrap_or(rest.len());
            terms.push(Term(words.folded[token.at..done].to_owned()));
        }
        Self { terms }
    }

    /// Returns whether the search has no word. It then matches nothing.
    pub fn is_empty(&self) -> bool {
        self.terms.is_empty()
    }

    pub fn terms(&self) -> &[Term] {
        &self.terms
    }

    /// Returns whether a text has all terms. Allocates nothing for a text of ASCII.
    pub fn matches(&self, text: &str) -> bool {
        if text.is_ascii() {
            return !self.is_empty() && self.terms.iter().all(|term| term.is_in_ascii(text.as_bytes()));
        }
        self.is_in(&Words::of(text))
    }

    fn is_in(&self, words: &Words) -> bool {
        !self.is_empty() && self.terms.iter().all(|term| words.tokens.iter().any(|token| term.begins(words, token)))
    }

    /// Returns the places of all terms in a text, ascending. They are whole words and graphemes.
    pub fn find(&self, text: &str) -> Vec<Range<usize>> {
        self.extents(text, &Words::of(text))
    }

    fn extents(&self, text: &str, words: &Words) -> Vec<Range<usize>> {
        let mut extents = Vec::<Range<usize>>::new();
        let mut matched = 0;
        for token in &words.tokens {
            for term in self.terms.iter().filter(|term| term.begins(words, token)) {
                matched = matched.max(token.at + term.0.len());
            }
            if token.at < matched {
                match extents.last_mut() {
                    Some(last) if token.source.end <= last.end => {}
                    last => match (last, graphemes(text, token.source.clone())) {
                        (Some(last), extent) if extent.start <= last.end => last.end = extent.end,
                        (_, extent) => extents.push(extent),
                    },
                }
            }
        }
        extents
    }

    /// Returns the text around the first match, or `None` if the text does not match.
    pub fn excerpt(&self, text: &str) -> Option<Excerpt> {
        let words = Words::of(text);
        if !self.is_in(&words) {
            return None;
        }
        let mut matches = self.extents(text, &words);
        // Each token has one entry for each letter that it counts as.
        let mut slots: Vec<&Range<usize>> = Vec::new();
        for token in words.tokens.iter().filter(|token| token.kind != Kind::Part) {
            let count = if token.kind == Kind::Letter { 1 } else { LETTERS_PER_WORD };
            slots.extend(std::iter::repeat_n(&token.source, count));
        }
        let first_match = matches.first()?.start;
        let length = EXCERPT * LETTERS_PER_WORD;
        let first = slots.partition_point(|slot| slot.end <= first_match).saturating_sub(LEAD * LETTERS_PER_WORD);
        let first = first.min(slots.len().saturating_sub(length));
        let start = if first == 0 { 0 } else { slots[first].start };
        let end = if first + length >= slots.len() { text.len() } else { slots[first + length - 1].end };
        let shown = graphemes(text, start..end);
        matches.retain_mut(|extent| {
            *extent = extent.start.max(shown.start)..extent.end.min(shown.end);
            extent.start < extent.end
        });
        Some(Excerpt { shown, matches })
    }
}

/// Widens a place to whole graphemes.
fn graphemes(text: &str, extent: Range<usize>) -> Range<usize> {
    let start = (0..=extent.start).rfind(|at| is_border(text, *at)).unwrap_or(0);
    start..(extent.end..text.len()).find(|at| is_border(text, *at)).unwrap_or(text.len())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::{nfd, tokens};

    const TEXTS: &str =
        "(a|B|ß|é|й|1|#|\u{20e3}|会|議|が|한|ก|้|क|ि|्|ال|كتب|👩|🏽|🇩|❤|\u{fe0f}|\u{200d}|\u{200c}|㍿|,| ){0,90}";

    proptest! {
        #[test]
        fn the_fast_path_for_ascii_changes_no_result(text in "[abAB1_ .\x11]{0,12}", typed in "[abA1é .]{0,4}") {
            let query = Query::new(&typed);
            prop_assert_eq!(query.matches(&text), query.is_in(&Words::of(&text)));
        }

        #[test]
        fn a_text_finds_itself_in_each_form(text in TEXTS) {
            let query = Query::new(&nfd(&text));
            prop_assert_eq!(query.matches(&text), !tokens(&text).is_empty());
        }

        #[test]
        fn any_run_of_chinese_letters_is_found_and_marked(text in "[一-十]{1,40}", from in 0_usize..40, length in 1_usize..5) {
            let run: String = text.chars().skip(from % text.chars().count()).take(length).collect();
            let found = Query::new(&run).find(&text);
            prop_assert!(!found.is_empty() && found.iter().all(|extent| text[extent.clone()].starts_with(&run)));
        }

        #[test]
        fn an_excerpt_has_a_match_and_whole_graphemes(text in TEXTS, typed in "(a|ss|会|会議|ก|क|كتب|👩|❤|会社){1,2}") {
            let query = Query::new(&typed);
            let excerpt = query.excerpt(&text);
            prop_assert_eq!(excerpt.is_some(), query.matches(&text));
            if let Some(Excerpt { shown, matches }) = excerpt {
                let inner = matches.iter().flat_map(|extent| [extent.start, extent.end]);
                let borders: Vec<usize> = [shown.start].into_iter().chain(inner).chain([shown.end]).collect();
                prop_assert!(!matches.is_empty() && borders.is_sorted());
                prop_assert!(borders.iter().all(|at| is_border(&text, *at)));
            }
        }
    }
}
