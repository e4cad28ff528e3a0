//! Finds the Latin key behind a letter of another keyboard layout. A terminal reports only the
//! letter, and not the position of its key.

const LATIN: &str = "qwertyuiopasdfghjklzxcvbnm";

/// The letters of common layouts, in the order of [`LATIN`]. A space stands for a key without a
/// letter of its own.
const LAYOUTS: [&str; 7] = [
    // Russian.
    "йцукенгшщзфывапролдячсмить",
    // Ukrainian and Belarusian, where they differ from Russian.
    "        ў  і",
    // Greek.
    " ςερτυθιοπασδφγηξκλζχψωβνμ",
    // Hebrew.
    "  קראטוןםפשדגכעיחלךזסבהנמצ",
    // Arabic.
    "ضصثقفغعهخحشسيبلاتنمئءؤر ىة",
    // Persian, where it differs from Arabic.
    "            ی",
    // Korean.
    "ㅂㅈㄷㄱㅅㅛㅕㅑㅐㅔㅁㄴㅇㄹㅎㅗㅓㅏㅣㅋㅌㅊㅍㅠㅜㅡ",
];

/// Returns the character that the same key has in the US layout, or else the given one.
pub(super) fn latin(typed: char) -> char {
    if typed.is_ascii() {
        return typed;
    }
    let letters = LAYOUTS.iter().flat_map(|layout| layout.chars().zip(LATIN.chars()));
    let digits = ['\u{660}', '\u{6f0}'].into_iter().flat_map(|zero| (zero..).zip('0'..='9'));
    let full_width = ('\u{ff01}'..).zip('!'..='~');
    letters.chain(digits).chain(full_width).find(|(other, _)| *other == typed).map_or(typed, |(_, key)| key)
}
