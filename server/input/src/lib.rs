//! Reads files and values as people save and type them.
//!
//! Each function gives the result of the clean input. If the input is ambiguous, the error names
//! the cause. [`console`] prints the answers of the commands.
#![deny(clippy::print_stdout, clippy::print_stderr)]

mod arguments;
pub mod console;
mod date;
mod form;
mod path;
pub mod pem;
mod quantity;
mod text;

pub use arguments::{arguments, path_parser, seconds, trimmed};
pub use date::{DateError, past, since};
pub use form::{FORM_FIELDS, form, has_member};
pub use path::{path, path_from};
pub use quantity::{count_of, duration, exact_duration, size};
pub use rove_text::{trim, unquote};
pub use text::{HasNul, SETTINGS_LIMIT, decoder, read_all, read_line, read_text};

/// A value that cannot be read. The message names the cause and what to write instead.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Invalid(String);

impl Invalid {
    fn new(message: impl Into<String>) -> Self {
        Self(message.into())
    }
}

impl From<Invalid> for String {
    fn from(invalid: Invalid) -> Self {
        invalid.0
    }
}

/// Reads `true`, `yes`, `on` and `1`, and their opposites.
pub fn switch(text: &str) -> Option<bool> {
    match folded(text).as_str() {
        "true" | "yes" | "on" | "1" => Some(true),
        "false" | "no" | "off" | "0" => Some(false),
        _ => None,
    }
}

/// Returns a value in lower case and with single spaces, and with ASCII in place of the dashes and
/// the wide characters that word processors and East Asian keyboards write.
pub fn folded(text: &str) -> String {
    let plain = |c: char| match c {
        '\u{2010}'..='\u{2015}' | '\u{2212}' => '-',
        '！'..='～' => char::from_u32(u32::from(c) - u32::from('！') + u32::from('!')).unwrap_or(c),
        _ => c,
    };
    let words: Vec<_> = unquote(text).split_whitespace().collect();
    words.join(" ").chars().map(plain).flat_map(char::to_lowercase).collect()
}
