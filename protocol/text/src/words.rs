//! Splits a text into the folded tokens that a search compares.
//!
//! A token is a word, an emoji or symbol, or one letter of a script without spaces. No dictionary
//! is needed for those scripts: a search finds any run of their letters.

use std::ops::Range;

use crate::spelling::{KEYCAP, each_folded, has_keycap};
use crate::tables::{Class, is_skin_tone};

/// The articles and particles that Arabic and Hebrew attach to the front of a word.
const PARTICLES: &str = "ال وال بال كال فال لل و ب ل ה ו ב ל מ ש כ וה וב ול מה שה";
/// 3 letters: a shorter rest after a particle is rarely a word.
const STEM: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Word,
    /// A part of the word before it, after a particle or an invisible break.
    Part,
    /// One letter of a script without spaces, with its marks.
    Letter,
    /// An emoji or a symbol.
    Sign,
}

#[derive(Debug)]
pub(crate) struct Token {
    pub(crate) kind: Kind,
    /// The start in [`Words::folded`].
    pub(crate) at: usize,
    /// The place in the text.
    pub(crate) source: Range<usize>,
}

#[derive(Debug, Default)]
pub(crate) struct Words {
    /// The tokens, each followed by a space. A second space ends a run of [`Kind::Letter`].
    pub(crate) folded: String,
    pub(crate) tokens: Vec<Token>,
    /// The kind of the last token, while it can grow.
    open: Option<Kind>,
    /// True if the next emoji continues the last one.
    joins: bool,
    /// The invisible breaks of the open word, as places in `folded`.
    breaks: Vec<usize>,
}

/// Returns the tokens of a text for an index, separated by spaces. If a query matches the text, the
/// tokens contain each of its [terms](crate::Query::terms).
///
/// An index must be built again when this function changes its results.
pub fn tokens(text: &str) -> String {
    Words::of(text).folded
}

fn is_half_flag(letter: char) -> bool {
    matches!(letter, '\u{1f1e6}'..='\u{1f1ff}')
}

impl Words {
    pub(crate) fn of(text: &str) -> Self {
        let mut words = Self::default();
        each_folded(text, &mut |letter, source| {
            let is_keycap = || text[source.start..].chars().skip(1).find(|next| *next != '\u{fe0f}') == Some(KEYCAP);
            let class = if has_keycap(letter) && is_keycap() { Class::Symbol } else { Class::of(letter) };
            words.push(letter, class, source);
        });
        words.close(None);
        words
    }

    fn push(&mut self, letter: char, class: Class, source: Range<usize>) {
        match (self.open, class) {
            (Some(Kind::Word), Class::Letter) | (Some(_), Class::Mark) => self.extend(Some(letter), source.end),
            (_, Class::Letter) => self.begin(Kind::Word, letter, source),
            (_, Class::Unspaced) => self.begin(Kind::Letter, letter, source),
            (Some(Kind::Sign), Class::Invisible) => {
                self.joins |= letter == '\u{200d}';
                // Tags spell the flag of a region.
                self.extend(Some(letter).filter(|letter| matches!(letter, '\u{e0020}'..='\u{e007f}')), source.end);
            }
            (Some(Kind::Word), Class::Invisible) if matches!(letter, '\u{200b}' | '\u{200c}') => {
                self.breaks.push(self.folded.len());
            }
            (_, Class::Invisible) => {}
            (Some(Kind::Sign), Class::Emoji) if is_skin_tone(letter) => self.extend(None, source.end),
            (Some(Kind::Sign), Class::Emoji | Class::TextEmoji) if self.continues(letter) => {
                self.joins = false;
                self.extend(Some(letter), source.end);
            }
            (_, Class::Emoji | Class::TextEmoji | Class::Symbol) => self.begin(Kind::Sign, letter, source),
            _ => self.close(None),
        }
    }

    /// Returns whether an emoji belongs to the open one: after a joiner, or as the half of a flag.
    fn continues(&self, letter: char) -> bool {
        self.joins || (is_half_flag(letter) && self.folded.strip_suffix(is_half_flag).is_some_and(is_at_start))
    }

    fn begin(&mut self, kind: Kind, letter: char, source: Range<usize>) {
        self.close(Some(kind));
        self.tokens.push(Token { kind, at: self.folded.len(), source });
        self.folded.push(letter);
    }

    fn extend(&mut self, letter: Option<char>, end: usize) {
        self.folded.extend(letter);
        if let Some(token) = self.tokens.last_mut() {
            token.source.end = end;
        }
    }

    /// Ends the open token. `next` is the kind of the token that follows without a gap.
    fn close(&mut self, next: Option<Kind>) {
        self.joins = false;
        let Some(kind) = std::mem::replace(&mut self.open, next) else { return };
        let end = self.folded.len();
        self.folded.push_str(if kind == Kind::Letter && next != Some(kind) { "  " } else { " " });
        let Some(Token { kind: Kind::Word, at, source }) = self.tokens.last() else { return };
        let start = *at;
        let source = source.clone();
        let mut breaks = std::mem::take(&mut self.breaks);
        breaks.push(end);
        for part in breaks.windows(2).filter(|part| part[0] < part[1]) {
            self.add_part(part[0]..part[1], &source);
        }
        if self.folded[start..].starts_with(|first| matches!(first, '\u{5d0}'..='\u{64a}')) {
            for particle in PARTICLES.split(' ') {
                if self.folded[start..end].strip_prefix(particle).is_some_and(|rest| rest.chars().count() >= STEM) {
                    self.add_part(start + particle.len()..end, &source);
                }
            }
        }
    }

    fn add_part(&mut self, part: Range<usize>, source: &Range<usize>) {
        self.tokens.push(Token { kind: Kind::Part, at: self.folded.len(), source: source.clone() });
        self.folded.extend_from_within(part);
        self.folded.push(' ');
    }
}

/// Returns whether a token begins after `before`.
fn is_at_start(before: &str) -> bool {
    before.is_empty() || before.ends_with(' ')
}
