//! Writes a token as a text, and finds tokens in any bytes.

use std::fmt::Debug;
use std::path::Path;

use super::model::{Form, Token, Tokens};

/// Every message has this word, so one search finds them all.
pub(super) const WORD: &str = "word";

pub(super) fn text(token: Token, form: Form) -> String {
    // A search index omits the beginning that a word shares with the one before. So the part that
    // `in_bytes` looks for comes after a unique beginning.
    let mark = format!("{token:04}zq{token:04}qz");
    match form {
        Form::Reaction(_) => mark,
        // One byte above the limit.
        Form::LongReaction(_) => format!("{mark:x<129}"),
        Form::ToBot => format!("@bot {WORD} {mark}"),
        // Some texts are too large for an inbox entry, and make SQLite move rows between pages.
        _ => format!("{WORD} {mark} {}", "x".repeat([1, 40, 300, 1_100][token % 4])),
    }
}

pub(super) fn in_bytes(bytes: &[u8]) -> Tokens {
    let token = |window: &[u8]| match window {
        [b'z', b'q', digits @ .., b'q', b'z'] => str::from_utf8(digits).ok()?.parse::<Token>().ok(),
        _ => None,
    };
    bytes.windows(8).filter_map(token).collect()
}

/// Returns the tokens in all fields of a value.
pub(super) fn in_value(value: &impl Debug) -> Tokens {
    in_bytes(format!("{value:?}").as_bytes())
}

pub(super) fn in_files(path: &Path) -> Tokens {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flatten().flat_map(|entry| in_files(&entry.path())).collect(),
        Err(_) => in_bytes(&std::fs::read(path).unwrap_or_default()),
    }
}
