//! Reads the logs of the common IRC clients and bouncers.
//!
//! A log need not say which client has written it, and may mix several. So each line is classified
//! by its own shape. Logs also contain errors: cut characters, clocks that go back, incomplete
//! lines. The parser never stops at one. It repairs what it can, and counts the rest.

mod bytes;
mod channel;
mod line;
mod logs;
mod notices;
mod parser;
#[cfg(test)]
mod tests;
mod transcript;

pub use encoding_rs::Encoding;

pub use self::channel::{Options, encoding, read};
pub use self::transcript::{Counts, Fault, FaultKind, Line, Transcript, parse};

/// The most common formats of a line, for error messages.
pub const FORMATS: &str = "`[HH:MM] <nick> text`, `[HH:MM] * nick does`, `=== notice`";
