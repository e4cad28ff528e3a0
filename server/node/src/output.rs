//! Output of the program outside of its log.

use std::fmt;
use std::io::IsTerminal as _;
use std::time::{Duration, Instant};

use rove_input::console;

use crate::streams;

/// The time between two lines of progress: the command is visibly alive, and a log stays short.
const PROGRESS_EVERY: Duration = Duration::from_secs(2);

/// Writes a line to standard output. A node only queues it.
pub fn print(text: &str) {
    match streams::output() {
        Some(queue) => queue.push(console::escape(text) + "\n"),
        None => console::print_and_continue(text),
    }
}

/// Writes a line for people to standard error. A node only queues it.
pub fn say(text: &str) {
    match streams::error() {
        Some(queue) => queue.push(console::escape(text) + "\n"),
        None => console::say(text),
    }
}

/// Like [`say`], for the reason of a failure. It stays the last line, although tasks may log until
/// the process exits.
pub fn say_last(text: &str) {
    match streams::error() {
        Some(queue) => queue.close_with(console::escape(text) + "\n"),
        None => console::say(text),
    }
}

/// Shows the progress of a long command on standard error.
pub struct Progress {
    printed: Instant,
}

impl Default for Progress {
    fn default() -> Self {
        Self { printed: Instant::now() }
    }
}

impl Progress {
    pub fn show(&mut self, line: fmt::Arguments<'_>) {
        if self.printed.elapsed() >= PROGRESS_EVERY {
            self.printed = Instant::now();
            say(&line.to_string());
        }
    }
}

/// Asks the operator before a destructive step. Input that is no terminal never counts as consent.
pub fn confirmed(question: &str) -> bool {
    let input = std::io::stdin();
    let mut answer = String::new();
    if !input.is_terminal() {
        return false;
    }
    say(&format!("{question} This cannot be undone. Type yes:"));
    input.read_line(&mut answer).is_ok() && answer.trim().eq_ignore_ascii_case("yes")
}

/// Returns a path or URL as one word of a command that the operator may paste into a shell.
pub fn word(text: impl fmt::Display) -> String {
    let text = text.to_string();
    let is_plain = |letter: char| letter.is_alphanumeric() || "/._-:@+,=".contains(letter);
    if text.chars().all(is_plain) { text } else { format!("'{}'", text.replace('\'', r"'\''")) }
}

/// Formats seconds in the largest unit of which they have at least two.
pub fn span(seconds: u64) -> String {
    let units = [(86_400, "days"), (3_600, "hours"), (60, "minutes")];
    let (unit, name) = units.into_iter().find(|(unit, _)| seconds >= 2 * unit).unwrap_or((1, "s"));
    format!("{} {name}", seconds / unit)
}

#[cfg(test)]
mod tests {
    use super::word;

    #[test]
    fn a_shell_reads_a_word_as_it_was() {
        assert_eq!(word("s3://bucket/größe-1"), "s3://bucket/größe-1");
        assert_eq!(word("bob's $HOME/rove.toml"), r"'bob'\''s $HOME/rove.toml'");
    }
}
