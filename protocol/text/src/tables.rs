//! Unicode's data, in a form that compresses well.
//!
//! The crates with this data have hash tables, which would add much to each app and web page. So
//! `build.rs` asks them about each character, and writes two strings for each table:
//!
//! - `steps`: the distance of each character in the table from the one before, and a space.
//! - `texts`: the values, each followed by a zero.

use std::sync::LazyLock;

/// Characters and their values, ascending.
pub(crate) struct Table(Vec<(u32, &'static str)>);

macro_rules! table {
    ($name:literal) => {
        LazyLock::new(|| {
            Table::new(
                include_str!(concat!(env!("OUT_DIR"), "/", $name, ".steps")),
                include_str!(concat!(env!("OUT_DIR"), "/", $name, ".texts")),
            )
        })
    };
}

static CLASSES: LazyLock<Table> = table!("classes");
static ORDERS: LazyLock<Table> = table!("orders");
/// The full canonical decompositions.
pub(crate) static CANONICAL: LazyLock<Table> = table!("canonical");
/// The full compatibility decompositions of the characters without a canonical one.
pub(crate) static COMPATIBLE: LazyLock<Table> = table!("compatible");
/// The characters that compose with this one, each followed by the result.
pub(crate) static PAIRS: LazyLock<Table> = table!("pairs");
/// The skeletons of UTS 39.
pub(crate) static SKELETONS: LazyLock<Table> = table!("skeletons");
/// The small letters that case folding changes, such as `ß`.
pub(crate) static CASES: LazyLock<Table> = table!("cases");
/// The ASCII digits for the digits of all scripts.
pub(crate) static DIGITS: LazyLock<Table> = table!("digits");

impl Table {
    fn new(steps: &str, texts: &'static str) -> Self {
        let mut table = Vec::new();
        let mut letter = 0;
        for (step, text) in steps.split(' ').map_while(|step| step.parse::<u32>().ok()).zip(texts.split('\0')) {
            letter += step;
            table.push((letter, text));
        }
        Self(table)
    }

    /// Returns the last entry at or before a character.
    fn floor(&self, letter: char) -> Option<(u32, &'static str)> {
        self.0[..self.0.partition_point(|(start, _)| *start <= letter.into())].last().copied()
    }

    pub(crate) fn get(&self, letter: char) -> Option<&'static str> {
        self.floor(letter).filter(|(found, _)| *found == letter.into()).map(|(_, text)| text)
    }

    /// Passes the value of a character to `each`, or the character itself if it has none.
    pub(crate) fn replace(&self, letter: char, each: &mut dyn FnMut(char)) {
        match self.get(letter) {
            Some(text) => text.chars().for_each(each),
            None => each(letter),
        }
    }

    /// Returns the value of the range that contains a character.
    fn of_range(&self, letter: char) -> char {
        self.floor(letter).and_then(|(_, text)| text.chars().next()).unwrap_or_default()
    }
}

/// The role of a character in a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Class {
    /// A digit, or a letter of a script with spaces between words.
    Letter,
    /// A letter of Chinese, Japanese, Korean, Thai or another script in which no space ends a word.
    Unspaced,
    /// A combining mark.
    Mark,
    Emoji,
    /// An emoji that needs U+FE0F to be shown in colour.
    TextEmoji,
    /// Any other symbol outside ASCII.
    Symbol,
    /// Includes the symbols of ASCII.
    Punctuation,
    /// A joiner, a selector or a change of direction.
    Invisible,
    /// White space, a control, or a character without a meaning in Unicode.
    Blank,
}

impl Class {
    pub(crate) fn of(letter: char) -> Self {
        match letter {
            '0'..='9' | 'A'..='Z' | 'a'..='z' => Self::Letter,
            '!'..='~' => Self::Punctuation,
            '\0'..='\x7f' => Self::Blank,
            _ => match CLASSES.of_range(letter) {
                'L' => Self::Letter,
                'U' => Self::Unspaced,
                'M' => Self::Mark,
                'E' => Self::Emoji,
                'T' => Self::TextEmoji,
                'S' => Self::Symbol,
                'P' => Self::Punctuation,
                'I' => Self::Invisible,
                _ => Self::Blank,
            },
        }
    }

    pub(crate) fn is_emoji(self) -> bool {
        matches!(self, Self::Emoji | Self::TextEmoji)
    }

    pub(crate) fn is_of_word(self) -> bool {
        matches!(self, Self::Letter | Self::Unspaced | Self::Mark)
    }
}

/// Returns the canonical combining class of a character.
pub(crate) fn order(letter: char) -> u32 {
    if letter < '\u{300}' { 0 } else { u32::from(ORDERS.of_range(letter)).saturating_sub(1) }
}

pub(crate) fn is_skin_tone(letter: char) -> bool {
    matches!(letter, '\u{1f3fb}'..='\u{1f3ff}')
}

/// Returns the last character of a text that is no combining mark.
pub(crate) fn last_base(text: &str) -> Option<char> {
    text.chars().rfind(|letter| Class::of(*letter) != Class::Mark)
}
