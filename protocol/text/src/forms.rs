//! Unicode's normalization forms (UAX 15) and skeletons (UTS 39).

use crate::tables::{CANONICAL, COMPATIBLE, PAIRS, SKELETONS, order};

/// The first syllable of Hangul, and the first letter for each place in a syllable (Unicode,
/// section 3.12). The first final letter stands for none.
const SYLLABLE: u32 = 0xac00;
const INITIAL: u32 = 0x1100;
const VOWEL: u32 = 0x1161;
const FINAL: u32 = 0x11a7;

/// Returns a text in NFC: the form in which to store titles and names.
pub fn nfc(text: &str) -> String {
    if text.is_ascii() { text.to_owned() } else { composed(decomposed(text.chars(), false)).into_iter().collect() }
}

/// Returns a text in NFD.
pub fn nfd(text: &str) -> String {
    decomposed(text.chars(), false).into_iter().collect()
}

/// Maps a password as RFC 8265 does (OpaqueString): each space becomes U+0020, and the result is
/// in NFC.
pub fn password(text: &str) -> String {
    let is_space =
        |letter: char| letter.is_whitespace() && !letter.is_control() && !matches!(letter, '\u{2028}' | '\u{2029}');
    nfc(&text.replace(is_space, " "))
}

/// Returns the skeleton of a text (UTS 39), which is the same for all texts that look alike.
pub fn skeleton(text: &str) -> String {
    let mut looks = String::new();
    for letter in decomposed(text.chars(), false) {
        if !matches!(letter, '\u{e0000}'..='\u{e0fff}') {
            SKELETONS.replace(letter, &mut |look| looks.push(look));
        }
    }
    nfd(&looks)
}

/// Returns the characters in NFKD if `compatible` is true, and in NFD otherwise.
pub(crate) fn decomposed(letters: std::str::Chars<'_>, compatible: bool) -> Vec<char> {
    let mut parts: Vec<char> = Vec::new();
    // The marks from here to the end are sorted.
    let mut marks = 0;
    let mut push = |part: char| match order(part) {
        0 => {
            parts.push(part);
            marks = parts.len();
        }
        own => parts.insert(marks + parts[marks..].partition_point(|mark| order(*mark) <= own), part),
    };
    for letter in letters {
        if letter.is_ascii() {
            push(letter);
        } else if let Some(syllable @ ..11_172) = u32::from(letter).checked_sub(SYLLABLE) {
            let jamo = [INITIAL + syllable / 588, VOWEL + syllable % 588 / 28, FINAL + syllable % 28];
            jamo.into_iter().filter(|part| *part != FINAL).filter_map(char::from_u32).for_each(&mut push);
        } else if compatible {
            CANONICAL.replace(letter, &mut |part| COMPATIBLE.replace(part, &mut push));
        } else {
            CANONICAL.replace(letter, &mut push);
        }
    }
    parts
}

/// Composes decomposed characters.
pub(crate) fn composed(mut parts: Vec<char>) -> Vec<char> {
    let mut kept = 0;
    let mut base = None::<usize>;
    for next in 0..parts.len() {
        let part = parts[next];
        let own = order(parts[next]);
        let reached = base.filter(|base| base + 1 == kept || order(parts[kept - 1]) < own);
        if let Some((base, both)) = reached.and_then(|base| Some((base, pair(parts[base], part)?))) {
            parts[base] = both;
        } else {
            base = if own == 0 { Some(kept) } else { base };
            parts[kept] = part;
            kept += 1;
        }
    }
    parts.truncate(kept);
    parts
}

/// Returns the one character for two, if Unicode has it.
pub(crate) fn pair(first: char, second: char) -> Option<char> {
    match (u32::from(first), u32::from(second)) {
        (_, ..0x300) => None,
        (initial @ INITIAL..0x1113, vowel @ VOWEL..0x1176) => {
            char::from_u32(SYLLABLE + (initial - INITIAL) * 588 + (vowel - VOWEL) * 28)
        }
        (open @ SYLLABLE..0xd7a4, last @ 0x11a8..0x11c3) if (open - SYLLABLE).is_multiple_of(28) => {
            char::from_u32(open + last - FINAL)
        }
        _ => {
            let mut pairs = PAIRS.get(first)?.chars();
            while pairs.next()? != second {
                pairs.next();
            }
            pairs.next()
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use unicode_normalization::UnicodeNormalization as _;
    use unicode_security::confusable_detection;

    use super::*;

    fn check(text: &str) {
        assert!(nfd(text).chars().eq(text.nfd()), "{text:?}");
        assert!(nfc(text).chars().eq(text.nfc()), "{text:?}");
        assert!(composed(decomposed(text.chars(), true)).into_iter().eq(text.nfkc()), "{text:?}");
        assert!(skeleton(text).chars().eq(confusable_detection::skeleton(text)), "{text:?}");
    }

    #[test]
    fn every_character_has_the_forms_of_the_libraries() {
        let letters: Vec<char> = ('\0'..'\u{20000}').chain('\u{2f800}'..'\u{2fa20}').collect();
        for some in letters.chunks(64) {
            check(&some.iter().collect::<String>());
        }
    }

    #[test]
    fn a_password_keeps_its_case_and_width_but_not_its_form() {
        assert_eq!(password("Cafe\u{301}\u{a0}Ａ\u{3000}\u{2000}\t"), "Café Ａ  \t");
    }

    proptest! {
        #[test]
        fn sequences_have_the_forms_of_the_libraries(
            text in "[aeêǻ가각\u{1100}\u{1161}\u{11a8}\u{300}-\u{345}か\u{3099}ｶ\u{ff9e}\u{9c7}\u{9be}\u{f71}-\u{f75}]{0,12}"
        ) {
            check(&text);
        }
    }
}
