//! Gives one key to all spellings that are one thing to a reader.

use std::ops::Range;

use crate::forms::{composed, decomposed, nfc, pair};
use crate::tables::{CASES, Class, DIGITS, is_skin_tone};

const AS_EMOJI: char = '\u{fe0f}';
const AS_TEXT: char = '\u{fe0e}';
pub(crate) const KEYCAP: char = '\u{20e3}';

pub(crate) fn has_keycap(letter: char) -> bool {
    matches!(letter, '0'..='9' | '#' | '*')
}

/// Returns the normal form of a reaction: NFC, with U+FE0F exactly where a fully-qualified emoji
/// has it (UTS 51). Skin tones stay.
pub fn emoji(text: &str) -> String {
    let bare = nfc(&text.replace([AS_EMOJI, AS_TEXT], ""));
    let mut normal = String::new();
    let mut letters = bare.chars().peekable();
    while let Some(letter) = letters.next() {
        normal.push(letter);
        let next = letters.peek().copied().unwrap_or_default();
        if (Class::of(letter) == Class::TextEmoji && !is_skin_tone(next)) || (has_keycap(letter) && next == KEYCAP) {
            normal.push(AS_EMOJI);
        }
    }
    // An empty reaction would remove the others.
    if normal.is_empty() { text.to_owned() } else { normal }
}

/// Returns the same text for a handle in any case, width and Unicode form. A server finds the
/// account by this text too.
pub fn handle_key(handle: &str) -> String {
    if handle.is_ascii() {
        return handle.to_ascii_lowercase();
    }
    let mut lower = String::new();
    for letter in decomposed(handle.chars(), true).into_iter().flat_map(char::to_lowercase) {
        match letter {
            // The small form of `İ` has a second dot.
            '\u{307}' if lower.ends_with('i') => {}
            'ς' => lower.push('σ'),
            _ => lower.push(letter),
        }
    }
    nfc(&lower)
}

/// Returns the same text for a title or a name in any case, width, Unicode form and spacing.
/// Accents count.
pub fn name_key(name: &str) -> String {
    let mut key = String::new();
    for letter in handle_key(name).chars() {
        CASES.replace(letter, &mut |letter| push_spaced(&mut key, if letter == 'ı' { 'i' } else { letter }));
    }
    nfc(key.trim_end())
}

/// Returns a text as a search compares it, also without accents. A filter shows a title if its
/// folded form contains the folded input.
pub fn fold(text: &str) -> String {
    let mut folded = String::new();
    each_folded(text, &mut |letter, _| {
        if !is_skin_tone(letter) {
            push_spaced(&mut folded, letter);
        }
    });
    folded.truncate(folded.trim_end().len());
    folded
}

/// Appends a character unless it is invisible or repeats a space. Keyboards replace the apostrophe
/// and the quotation mark by curly ones.
fn push_spaced(out: &mut String, letter: char) {
    match letter {
        _ if letter.is_whitespace() => out.extend((!out.is_empty() && !out.ends_with(' ')).then_some(' ')),
        '‘' | '’' => out.push('\''),
        '“' | '”' | '„' => out.push('"'),
        _ if Class::of(letter) == Class::Invisible => {}
        _ => out.push(letter),
    }
}

/// Returns whether a character is folded together with the one before it. In NFD, the vowel and the
/// final letter of a Korean syllable follow like marks.
pub(crate) fn follows(next: char) -> bool {
    matches!(next, '\u{1161}'..='\u{11ff}') || Class::of(next) == Class::Mark
}

/// Passes each folded character to `each`, with the place of the letter and the marks that it comes
/// from.
pub(crate) fn each_folded(text: &str, each: &mut dyn FnMut(char, Range<usize>)) {
    let mut letters = text.char_indices().peekable();
    while let Some((start, first)) = letters.next() {
        let mut end = start + first.len_utf8();
        while let Some((at, mark)) = letters.next_if(|(_, next)| follows(*next)) {
            end = at + mark.len_utf8();
        }
        let cluster = &text[start..end];
        // Most letters of Chinese and Korean have only one spelling.
        let is_common = matches!(first, '\0'..='\x7f' | '\u{4e00}'..='\u{9fff}' | '\u{ac00}'..='\u{d7a3}');
        if is_common && cluster.len() == first.len_utf8() {
            each(first.to_ascii_lowercase(), start..end);
        } else if Class::of(first).is_emoji() {
            each(first, start..end);
        } else {
            for letter in folded(cluster) {
                each(letter, start..end);
            }
        }
    }
}

/// Folds one letter with its marks.
fn folded(cluster: &str) -> Vec<char> {
    let mut parts: Vec<char> = Vec::new();
    for part in decomposed(cluster.chars(), true) {
        // These marks make letters of their own in Cyrillic, such as `й` and `ї`.
        let is_letter = |both: char| matches!(both, '\u{400}'..='\u{52f}') && !"ёѐѝ".contains(both);
        if !is_optional(part) || parts.last().and_then(|base| pair(*base, part)).is_some_and(is_letter) {
            for lower in part.to_lowercase() {
                CASES.replace(lower, &mut |letter| push_plain(&mut parts, letter));
            }
        }
    }
    composed(parts)
}

/// Returns whether writers often leave a character out: an accent, a vowel mark of Hebrew, Arabic
/// or Syriac, or the tatweel. The marks of other scripts change the word.
fn is_optional(letter: char) -> bool {
    match letter {
        '\u{300}'..='\u{36f}' | '\u{640}' | '\u{1ab0}'..='\u{1aff}' | '\u{1dc0}'..='\u{1dff}' => true,
        '\u{483}'..='\u{74a}' | '\u{897}'..='\u{8ff}' => Class::of(letter) == Class::Mark,
        _ => false,
    }
}

/// Appends the letters that people type for a small letter without a decomposition.
fn push_plain(out: &mut Vec<char>, letter: char) {
    let plain = match letter {
        'ø' => "o",
        'ł' => "l",
        'đ' | 'ð' => "d",
        'ħ' => "h",
        'ŧ' => "t",
        'ı' => "i",
        'æ' => "ae",
        'œ' => "oe",
        'þ' => "th",
        'ʼ' | 'ʻ' => "'",
        // The alef with wasla, and letters in which Arabic and Persian keyboards differ.
        '\u{671}' => "\u{627}",
        '\u{649}' | '\u{6cc}' => "\u{64a}",
        '\u{6a9}' => "\u{643}",
        '\u{629}' | '\u{6d5}' => "\u{647}",
        // Each final letter of Hebrew comes before its usual form.
        '\u{5da}' | '\u{5dd}' | '\u{5df}' | '\u{5e3}' | '\u{5e5}' => {
            return out.extend(char::from_u32(u32::from(letter) + 1));
        }
        // Katakana become hiragana.
        'ァ'..='ヶ' | 'ヽ' => return out.extend(char::from_u32(u32::from(letter) - 0x60)),
        _ => return DIGITS.replace(letter, &mut |letter| out.push(letter)),
    };
    out.extend(plain.chars());
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use unicode_normalization::UnicodeNormalization as _;

    use super::*;
    use crate::nfd;

    const TEXTS: &str = "[a-cA-CßẞİıIσςΣάéÉøŁёЁйЙїがガｶ\u{ff9e}Ａ한글أِकि़น้ำ👍🏽❤\u{fe0f}\u{200d} ]{0,12}";

    #[test]
    fn a_name_has_one_key_in_each_spelling() {
        for (one, other) in [
            ("Café", "CAFE\u{301}"),
            ("Straße", " STRASSE "),
            ("ΟΔΟΣ", "οδος"),
            ("İzmir ılık", "izmir  ILIK"),
            ("Ｔｅａｍ\u{3000}ｶﾞ", "team ガ"),
            ("Otto’s ❤️", "otto's\u{a0}❤"),
        ] {
            assert_eq!(name_key(one), name_key(other));
        }
        assert_ne!(name_key("Café"), name_key("Cafe"));
    }

    #[test]
    fn every_emoji_of_unicode_is_its_own_normal_form() {
        let tones = |one: &'static emojis::Emoji| one.skin_tones().into_iter().flatten().chain([one]);
        for one in emojis::iter().flat_map(tones).map(emojis::Emoji::as_str) {
            assert_eq!(emoji(&one.replace(AS_EMOJI, "")), one);
            assert_eq!(emoji(&format!("{one}{AS_EMOJI}")), one);
        }
    }

    proptest! {
        #[test]
        fn folding_ignores_case_and_form(text in TEXTS) {
            let folded = fold(&text);
            for other in [nfd(&text), nfc(&text), text.to_uppercase(), text.to_lowercase()] {
                prop_assert_eq!(&fold(&other), &folded);
                prop_assert_eq!(name_key(&other), name_key(&text));
            }
        }

        #[test]
        fn the_key_of_a_handle_is_its_lower_case_in_nfkc(text in TEXTS) {
            let lower = text.nfkc().flat_map(char::to_lowercase).nfkc().collect::<String>();
            prop_assert_eq!(handle_key(&text), lower.replace("i\u{307}", "i").replace('ς', "σ"));
        }
    }
}
