//! Matches one query against very many texts.

use crate::search::Query;
use crate::spelling::{each_folded, follows};
use crate::tables::{Class, is_skin_tone};

/// The letters whose folded form is remembered: several alphabets, and the kana.
const REMEMBERED: usize = 1_024;

/// Gives the results of [`Query::matches`], but rejects most texts without splitting them into
/// tokens and without allocating.
///
/// If each letter of a text folds by itself, a term can only match where the folded text contains
/// the letters of the term.
#[derive(Debug, Clone)]
pub struct Matcher {
    query: Query,
    /// The terms without spaces.
    terms: Vec<String>,
    /// Letters with their folded forms. `None` for a letter that depends on its neighbours.
    forms: Vec<(char, Option<String>)>,
    folded: String,
}

impl Matcher {
    pub fn new(query: Query) -> Self {
        let terms = query.terms().iter().map(|term| term.tokens().replace(' ', "")).collect();
        Self { query, terms, forms: Vec::new(), folded: String::new() }
    }

    pub fn matches(&mut self, text: &str) -> bool {
        (text.is_ascii() || self.may_match(text)) && self.query.matches(text)
    }

    fn may_match(&mut self, text: &str) -> bool {
        self.forms.resize(REMEMBERED, ('\0', None));
        self.folded.clear();
        for letter in text.chars() {
            if matches!(letter, '\0'..='\x7f' | '\u{4e00}'..='\u{9fff}' | '\u{ac00}'..='\u{d7a3}') {
                self.folded.push(letter.to_ascii_lowercase());
                continue;
            }
            let known = &mut self.forms[letter as usize % REMEMBERED];
            if known.0 != letter {
                *known = (letter, form(letter));
            }
            let Some(form) = &known.1 else { return true };
            self.folded.push_str(form);
        }
        self.terms.iter().all(|term| self.folded.contains(term.as_str()))
    }
}

/// Folds a letter. `None` if it joins the letter before it, or if a token may leave it out.
fn form(letter: char) -> Option<String> {
    let mut form = String::new();
    each_folded(letter.encode_utf8(&mut [0; 4]), &mut |folded, _| form.push(folded));
    let is_left_out = |letter: char| Class::of(letter) == Class::Invisible || is_skin_tone(letter);
    (!follows(letter) && !form.contains(is_left_out)).then_some(form)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const LETTERS: &str = "(a|B|s|ß|é|e|\u{301}|й|и|\u{306}|Ж|1|#|\u{20e3}|会|議|が|カ|ｶ|\u{ff9e}|한|\u{1161}|ก|้|क|ि|\
                           ال|كتب|ـ|👩|🏽|🇩|❤|\u{fe0f}|\u{200d}|\u{200c}|\u{ad}|㍿|ﬁ|’|,| )";

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2_000))]
        #[test]
        fn the_matcher_changes_no_result(
            letters in proptest::collection::vec(LETTERS, 0..8),
            other in proptest::collection::vec(LETTERS, 0..3),
            (from, length) in (0_usize..8, 1_usize..4),
        ) {
            let text = letters.concat();
            let other = other.concat();
            let part: String = letters.iter().skip(from).take(length).map(String::as_str).collect();
            for typed in [&part, &crate::fold(&part), &other] {
                let query = Query::new(typed);
                let mut matcher = Matcher::new(query.clone());
                for text in [&other, &text] {
                    prop_assert_eq!(matcher.matches(text), query.matches(text));
                }
            }
        }
    }

    #[test]
    fn a_text_without_the_letters_is_rejected_early() {
        let mut matcher = Matcher::new(Query::new("ПРИВЕТ 書き"));
        assert!(!matcher.may_match("Добрый день, café 日本語で書きます"));
        assert!(matcher.matches("приветы: 日本語で書きます"));
    }
}
