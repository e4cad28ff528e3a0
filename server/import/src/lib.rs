//! Reads the history of other chat systems into one model, the [`model::Archive`].
//!
//! A faulty line or message does not stop a reader. The reader counts it in [`Skipped`].

mod cards;
mod dates;
pub mod emoji;
pub mod export;
mod fields;
pub mod irc;
pub mod limits;
mod markdown;
pub mod mattermost;
pub mod media;
mod message;
pub mod model;
pub mod private;
pub mod records;
pub mod slack;
mod spool;
pub mod telegram;
#[cfg(test)]
mod testing;
pub mod text;
pub mod unknown;
pub mod whatsapp;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::{Path, PathBuf};

use unicode_normalization::char::is_combining_mark;

pub use self::dates::DateOrder;

/// The id of a person in the other system.
pub type PersonId = String;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Person {
    /// The user name in the other system. It may be a phone number, or no valid handle.
    pub username: String,
    /// The display name. May be empty.
    pub name: String,
}

impl Person {
    /// Returns the display name that all users may see.
    pub fn public_name(&self) -> String {
        let masked = private::masked_name(if self.name.is_empty() { &self.username } else { &self.name });
        masked.unwrap_or_else(|| self.name.clone())
    }
}

/// Returns a name from its first letter or digit to its last one, with the accents on that.
pub fn without_punctuation(name: &str) -> &str {
    let start = name.trim_start_matches(|first: char| !first.is_alphanumeric());
    start.trim_end_matches(|last: char| !last.is_alphanumeric() && !is_combining_mark(last))
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ChannelKind {
    /// Every user of the other system could read the channel.
    Public,
    #[default]
    Private,
    /// A conversation without a name, of any number of people.
    Direct,
}

/// Counts the parts of an export that are not imported, by reason.
#[derive(Debug, Default, serde::Serialize)]
pub struct Skipped(BTreeMap<&'static str, Occurrences>);

#[derive(Debug, serde::Serialize)]
struct Occurrences {
    count: u64,
    first: String,
    /// All places, if each has a name that the operator needs. At most [`NAMES`].
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    names: BTreeSet<String>,
}

/// The names that one reason lists: more than a person reads.
const NAMES: usize = 100;

impl Skipped {
    /// Counts one part, and lists its name.
    pub fn add_named(&mut self, what: &'static str, name: impl fmt::Display) {
        self.add(what, 1, &name);
        if let Some(Occurrences { names, .. }) = self.0.get_mut(what).filter(|known| known.names.len() < NAMES) {
            names.insert(rove_text::cut(&name.to_string(), rove_protocol::limits::TITLE).to_owned());
        }
    }

    pub fn add(&mut self, what: &'static str, count: u64, location: impl fmt::Display) {
        if count > 0 {
            let first = || Occurrences { count: 0, first: location.to_string(), names: BTreeSet::new() };
            let known = self.0.entry(what).or_insert_with(first);
            known.count = known.count.saturating_add(count);
        }
    }
}

/// The doubtful guesses of an import, each with the people, chats or lines that it is about.
#[derive(Debug, Default)]
pub struct Doubts(Skipped);

impl Doubts {
    pub fn add(&mut self, what: &'static str, name: impl fmt::Display) {
        self.0.add_named(what, name);
    }

    /// Returns a note of the summary for each kind of guess.
    pub fn notes(&self) -> impl Iterator<Item = String> {
        self.0.0.iter().map(|(what, occurrences)| format!("{what}: {}", occurrences.listed("; ")))
    }
}

impl Occurrences {
    fn listed(&self, separator: &str) -> String {
        let more = (self.names.len() == NAMES).then_some("…");
        self.names.iter().map(String::as_str).chain(more).collect::<Vec<_>>().join(separator)
    }
}

impl fmt::Display for Skipped {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_empty() { "Nothing was skipped." } else { "Skipped:" })?;
        for (what, all @ Occurrences { count, first, names }) in &self.0 {
            let locations = if names.is_empty() { format!("first: {first}") } else { all.listed(", ") };
            write!(f, "\n{count:>9}  {what} ({})", locations.replace(char::is_control, " "))?;
        }
        Ok(())
    }
}

const NOTICES: &str = "notices, such as joins";
const EMPTY: &str = "messages without text";
const FILES: &str = "attached files; their names are kept";
const EDITED: &str = "marks of edited messages; the last text is kept";
const ORPHANED: &str = "reactions to skipped or invisible messages";
const DELETED: &str = "deleted messages";
const TOPICS: &str = "topics and purposes of channels";
const PINS: &str = "pins; their messages are imported";
const REPAIRED: &str = "entries with invalid UTF-8, which became U+FFFD; convert another encoding to UTF-8 first";
const PUBLIC_AND_PRIVATE: &str = "These channels are listed as public and as private, and stay private";
const MASKED: &str = "phone numbers and addresses that name a person in a message; a handle or a mask replaces them";
const MALFORMED: &str = "malformed entries";

/// A file cannot be read, or is not a part of an export.
#[derive(Debug, thiserror::Error)]
#[error("{path}: {problem}")]
pub struct ReadError {
    path: PathBuf,
    problem: String,
}

impl ReadError {
    fn new(path: &Path, problem: impl fmt::Display) -> Self {
        Self { path: path.to_owned(), problem: problem.to_string() }
    }
}
