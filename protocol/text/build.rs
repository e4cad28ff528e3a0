//! Writes the tables of `src/tables.rs` from the crates that have Unicode's data.
#![allow(clippy::disallowed_methods, reason = "a build script writes files")]

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::{env, fs, io};

use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::{canonical_combining_class, compose, is_public_assigned};
use unicode_properties::{
    EmojiStatus, GeneralCategory, GeneralCategoryGroup, UnicodeEmoji as _, UnicodeGeneralCategory as _,
};
use unicode_script::{Script, UnicodeScript as _};
use unicode_security::confusable_detection::skeleton;

/// The scripts in which no space ends a word. Korean has spaces, but attaches particles to words.
const UNSPACED: [Script; 15] = [
    Script::Han,
    Script::Hiragana,
    Script::Katakana,
    Script::Bopomofo,
    Script::Hangul,
    Script::Yi,
    Script::Thai,
    Script::Lao,
    Script::Khmer,
    Script::Myanmar,
    Script::Tai_Le,
    Script::New_Tai_Lue,
    Script::Tai_Tham,
    Script::Javanese,
    Script::Balinese,
];

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");
    // The other planes have no letters. The syllables of Hangul are decomposed without a table.
    let all = || ('\0'..'\u{40000}').chain('\u{e0000}'..='\u{e1000}');
    let letters: Vec<char> = ('\0'..'\u{ac00}').chain('\u{d7a4}'..'\u{40000}').collect();
    let (stable, composite): (Vec<char>, Vec<char>) = letters.iter().partition(|letter| letter.nfd().eq([**letter]));
    let assigned: Vec<char> = stable.iter().copied().filter(|letter| is_public_assigned(*letter)).collect();
    let (plain, compatible): (Vec<char>, Vec<char>) = assigned.iter().partition(|letter| letter.nfkd().eq([**letter]));

    write("classes", starts(all().map(|letter| (letter, class(letter)))))?;
    write("orders", starts(all().map(|letter| (letter, order(letter)))))?;
    write("canonical", changes(&composite, |letter| letter.nfd().collect()))?;
    write("compatible", changes(&compatible, |letter| letter.nfkd().collect()))?;
    write("pairs", pairs(&composite))?;
    write("skeletons", changes(&stable, |letter| skeleton(letter).collect()))?;
    let small: Vec<char> = plain.iter().copied().filter(|letter| letter.is_lowercase()).collect();
    write("cases", changes(&small, caseless::default_case_fold_str))?;
    // Unicode has the digits of each script in a row, from 0 to 9.
    let digits = plain.iter().filter(|letter| letter.general_category() == GeneralCategory::DecimalNumber);
    write("digits", digits.zip(('0'..='9').cycle()).map(|(letter, digit)| (*letter, digit.into())))
}

/// Returns the letter that stands for the `Class` of a character.
fn class(letter: char) -> char {
    match letter {
        _ if letter.is_ascii_alphanumeric() => return 'L',
        _ if letter.is_ascii_graphic() => return 'P',
        // Selectors, fillers and tags are invisible, whatever their category is.
        '\u{34f}' | '\u{115f}' | '\u{1160}' | '\u{17b4}' | '\u{17b5}' | '\u{180b}'..='\u{180f}' | '\u{3164}' => {
            return 'I';
        }
        '\u{fe00}'..='\u{fe0f}' | '\u{ffa0}' | '\u{e0000}'..='\u{e0fff}' => return 'I',
        // The voicing marks of half-width kana.
        '\u{ff9e}' | '\u{ff9f}' => return 'M',
        _ => {}
    }
    match letter.emoji_status() {
        EmojiStatus::EmojiOther | EmojiStatus::EmojiModifierBase => return 'T',
        _ if letter.is_emoji_char() => return 'E',
        _ => {}
    }
    let is_cjk = matches!(letter, '\u{3000}'..='\u{30ff}' | '\u{ff70}');
    match letter.general_category_group() {
        GeneralCategoryGroup::Number if letter.general_category() == GeneralCategory::DecimalNumber => 'L',
        GeneralCategoryGroup::Letter | GeneralCategoryGroup::Number => {
            if is_cjk || UNSPACED.contains(&letter.script()) { 'U' } else { 'L' }
        }
        GeneralCategoryGroup::Mark => 'M',
        GeneralCategoryGroup::Punctuation => 'P',
        // The full-width forms of ASCII are punctuation, like ASCII itself.
        GeneralCategoryGroup::Symbol if matches!(letter, '\u{ff01}'..='\u{ff5e}') => 'P',
        GeneralCategoryGroup::Symbol => 'S',
        _ if letter.general_category() == GeneralCategory::Format => 'I',
        // Unicode reserves these blocks for future emoji.
        _ if matches!(letter, '\u{1f000}'..='\u{1faff}' | '\u{1fc00}'..='\u{1fffd}') => 'E',
        _ => 'B',
    }
}

/// Returns the combining class of a character plus 1, because a zero ends a text in a table.
fn order(letter: char) -> char {
    char::from(canonical_combining_class(letter) + 1)
}

/// Keeps the first character of each range with one value.
fn starts(values: impl Iterator<Item = (char, char)>) -> Vec<(char, String)> {
    let mut values: Vec<(char, char)> = values.collect();
    values.dedup_by_key(|(_, value)| *value);
    values.into_iter().map(|(letter, value)| (letter, value.into())).collect()
}

/// Returns the characters that `replace` changes, with their replacements.
fn changes(letters: &[char], replace: impl Fn(&str) -> String) -> Vec<(char, String)> {
    let replaced = letters.iter().map(|letter| (*letter, replace(letter.encode_utf8(&mut [0; 4]))));
    replaced.filter(|(letter, text)| text.chars().ne([*letter])).collect()
}

/// Returns, for each first character of a composition, the second characters and their results.
fn pairs(composite: &[char]) -> BTreeMap<char, String> {
    let mut pairs = BTreeMap::<char, String>::new();
    for letter in composite {
        let mut parts: Vec<char> = letter.nfd().collect();
        if let Some(second) = parts.pop()
            && let Some(first) = parts.into_iter().nfc().next()
            && compose(first, second) == Some(*letter)
        {
            pairs.entry(first).or_default().extend([second, *letter]);
        }
    }
    pairs
}

fn write(name: &str, entries: impl IntoIterator<Item = (char, String)>) -> io::Result<()> {
    let mut steps = String::new();
    let mut texts = String::new();
    let mut last = 0;
    for (letter, text) in entries {
        steps.extend([&(u32::from(letter) - last).to_string(), " "]);
        texts.extend([&text, "\0"]);
        last = letter.into();
    }
    let out = PathBuf::from(env::var_os("OUT_DIR").unwrap_or_default());
    fs::write(out.join(format!("{name}.steps")), steps)?;
    fs::write(out.join(format!("{name}.texts")), texts)
}
