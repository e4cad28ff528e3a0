//! Tells emoji from words (spec, section 6.8).
//!
//! The state machines of the server depend on this rule. So it uses fixed ranges, and no table of a
//! Unicode version.

/// Limit of the signs in a reaction without words: enough for a flag, `+1` and `:-)`.
const SIGNS: usize = 3;
const JOINER: char = '\u{200d}';

/// Returns whether a reaction is an emoji or a few signs. Any other one needs the right to post.
pub fn is_wordless(body: &[u8]) -> bool {
    let Ok(text) = std::str::from_utf8(body) else { return false };
    let mut signs = 0;
    let mut is_joined = false;
    for letter in text.chars() {
        match u32::from(letter) {
            // The joiner, the keycap, variation selectors, skin tones, and the tags of flags.
            0x200d | 0x20e3 | 0xfe0e | 0xfe0f | 0x1_f3fb..=0x1_f3ff | 0xe_0020..=0xe_007f => {}
            0x2190..=0x23ff | 0x25a0..=0x27bf | 0x2900..=0x2bff | 0x1_f300..=0x1_faff => {
                signs += usize::from(!is_joined);
            }
            // These can spell words, so a joiner does not hide them.
            0xa9
            | 0xae
            | 0x203c
            | 0x2049
            | 0x2122
            | 0x2139
            | 0x24c2
            | 0x3030
            | 0x303d
            | 0x3297
            | 0x3299
            | 0x1_f000..=0x1_f2ff => signs += 1,
            _ if letter.is_ascii_digit() || letter.is_ascii_punctuation() => signs += 1,
            _ => return false,
        }
        is_joined = letter == JOINER;
    }
    signs <= SIGNS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn emoji_are_wordless_and_words_in_any_script_are_not() {
        for emoji in ["", "👍", "👍🏽", "❤️", "👨‍👩‍👧‍👦", "🇰🇪", "#️⃣", "©️", "+1", ":-)"]
        {
            assert!(is_wordless(emoji.as_bytes()), "{emoji}");
        }
        for words in ["no", ":buy_it:", "买", "да", "5550123", "🇧\u{200d}🇴\u{200d}🇦\u{200d}🇹", "👍\n", "ⓑ"]
        {
            assert!(!is_wordless(words.as_bytes()), "{words}");
        }
    }
}
