//! The standard streams of `rove` and `rove-server`. Unlike `println!`, these functions do not
//! panic, and print no control characters.

use std::fmt::{self, Write as _};
use std::io::{self, Write as _};
use std::process::ExitCode;
use std::sync::OnceLock;

/// The first error of [`print_and_continue`].
static LOST: OnceLock<io::Error> = OnceLock::new();

/// Writes characters that control a terminal or the direction of text as `\u009b`. Line feeds and
/// tabs stay. JSON keeps its value.
pub fn escape(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 1);
    for character in text.chars() {
        let is_override = matches!(character, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
        if is_override || (character.is_control() && !matches!(character, '\n' | '\t')) {
            _ = write!(out, "\\u{:04x}", u32::from(character));
        } else {
            out.push(character);
        }
    }
    out
}

/// Writes text or JSON, and a line feed, to standard output.
pub fn print(text: &str) -> io::Result<()> {
    print_bytes((escape(text) + "\n").as_bytes())
}

/// Like [`print()`], for work that must not stop halfway. [`exit_code`] reports a failure.
pub fn print_and_continue(text: &str) {
    if let Err(error) = print(text) {
        _ = LOST.set(error);
    }
}

/// Writes a file or a picture to standard output, unchanged.
pub fn print_bytes(bytes: &[u8]) -> io::Result<()> {
    let mut out = io::stdout().lock();
    out.write_all(bytes).and_then(|()| out.flush())
}

/// Writes a line for people to standard error.
pub fn say(text: &str) {
    draw(format_args!("{}\n", escape(text)));
}

/// Writes a prompt or a line of progress to standard error, unchanged. It must have no text of
/// other users.
pub fn draw(text: fmt::Arguments<'_>) {
    // A failure of standard error cannot be reported anywhere.
    _ = io::stderr().write_all(text.to_string().as_bytes());
}

/// Returns the exit code of a command that has done its work: 1 if output was lost. There is no
/// message if the reader has closed the pipe.
pub fn exit_code(program: &str) -> ExitCode {
    let Some(error) = LOST.get() else { return ExitCode::SUCCESS };
    if error.kind() != io::ErrorKind::BrokenPipe {
        say(&format!("{program}: the command is done, but could not write to standard output: {error}"));
    }
    ExitCode::FAILURE
}
