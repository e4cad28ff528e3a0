//! Reads a password or an ID token. On a terminal, a password is not shown.

use std::io::{self, IsTerminal as _, Write as _, stderr, stdin};
use std::path::{Path, PathBuf};

use clap::Args;
use crossterm::event::{Event, KeyCode, KeyEventKind, KeyModifiers, read};
use crossterm::terminal::{disable_raw_mode, enable_raw_mode};
use rove_client::Proof;
use rove_input::{Decoder, Encoding, SETTINGS_LIMIT, read_all, read_text};

use super::error::Failure;

const VARIABLE: &str = "ROVE_PASSWORD";

#[derive(Debug, Args)]
pub struct ProofArgs {
    /// Read the password from the first line of standard input [default: $ROVE_PASSWORD, or ask]
    #[arg(long)]
    pub password_stdin: bool,

    /// Use an OIDC ID token instead of a password; - reads it from standard input
    #[arg(long, value_name = "PATH", conflicts_with = "password_stdin")]
    pub id_token_file: Option<PathBuf>,
}

impl ProofArgs {
    /// Returns the proof that the user owns the account.
    pub fn get(&self) -> Result<Proof, Failure> {
        match &self.id_token_file {
            Some(path) => id_token(path).map(Proof::IdToken),
            None => get(self.password_stdin, false).map(Proof::Password),
        }
    }
}

/// Returns the password from standard input, from `ROVE_PASSWORD`, or from the user, who types a
/// new password twice.
pub fn get(from_stdin: bool, new: bool) -> Result<String, Failure> {
    if from_stdin {
        return first_line(&mut Decoder::new(stdin()));
    }
    if let Ok(password) = std::env::var(VARIABLE)
        && !password.is_empty()
    {
        return Ok(password);
    }
    if !stdin().is_terminal() || !stderr().is_terminal() {
        return Err(Failure::usage(format!(
            "there is no terminal to ask for the password: set {VARIABLE}, or use --password-stdin"
        )));
    }
    if new { ask_new() } else { ask("Password: ") }
}

/// Returns the present password and a new one, from standard input or from the user.
pub fn get_both(from_stdin: bool) -> Result<(String, String), Failure> {
    if from_stdin {
        let mut input = Decoder::new(stdin());
        return Ok((first_line(&mut input)?, next_line(&mut input)?));
    }
    if !stdin().is_terminal() || !stderr().is_terminal() {
        return Err(Failure::usage("there is no terminal to ask for the passwords: use --password-stdin"));
    }
    Ok((ask("Present password: ")?, ask_new()?))
}

/// Returns the ID token in a file, or in standard input if the path is `-`.
pub fn id_token(path: &Path) -> Result<String, Failure> {
    let text = if path == Path::new("-") { read_all(stdin(), SETTINGS_LIMIT) } else { read_text(path, SETTINGS_LIMIT) };
    text.map(|text| rove_input::unquote(&text).to_owned())
        .map_err(|error| Failure::usage(format!("could not read the ID token from {}: {error}", path.display())))
}

/// Asks for a new password twice.
fn ask_new() -> Result<String, Failure> {
    let password = ask("New password: ")?;
    if rove_text::password(&ask("Repeat the new password: ")?) == rove_text::password(&password) {
        return Ok(password);
    }
    Err(Failure::usage("the passwords are not the same: try again"))
}

/// Returns the first line with its byte order mark of UTF-8, which the server ignores. Earlier
/// releases stored the mark as a part of the password, and the same file must still log in.
fn first_line(input: &mut Decoder<impl io::Read>) -> Result<String, Failure> {
    let line = next_line(&mut *input)?;
    Ok(if matches!(input.encoding(), Ok(Encoding::Utf8)) { format!("\u{feff}{line}") } else { line })
}

fn next_line(mut input: impl io::BufRead) -> Result<String, Failure> {
    let mut line = String::new();
    input
        .read_line(&mut line)
        .map_err(|error| Failure::usage(format!("could not read the password from standard input: {error}")))?;
    let password = line.trim_end_matches(['\n', '\r']);
    if password.is_empty() {
        return Err(Failure::usage("standard input must have the password on a line of its own"));
    }
    Ok(password.to_owned())
}

/// The terminal in raw mode. Drop restores it.
struct Raw;

impl Drop for Raw {
    fn drop(&mut self) {
        // If this fails, the terminal no longer exists.
        let _ = disable_raw_mode();
        draw!("\n");
    }
}

fn ask(prompt: &str) -> Result<String, Failure> {
    read_hidden(prompt).map_err(|error| Failure::failed(format!("could not read the password: {error}")))
}

fn read_hidden(prompt: &str) -> io::Result<String> {
    draw!("{prompt}");
    stderr().flush()?;
    enable_raw_mode()?;
    let _raw = Raw;
    let mut password = String::new();
    loop {
        let Event::Key(key) = read()? else { continue };
        if key.kind == KeyEventKind::Release {
            continue;
        }
        match key.code {
            KeyCode::Enter => return Ok(password),
            KeyCode::Char('c' | 'd') if key.modifiers.contains(KeyModifiers::CONTROL) => {
                return Err(io::Error::new(io::ErrorKind::Interrupted, "interrupted"));
            }
            KeyCode::Char('u') if key.modifiers.contains(KeyModifiers::CONTROL) => password.clear(),
            KeyCode::Char(character) => password.push(character),
            KeyCode::Backspace => drop(password.pop()),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_password_is_the_first_line_with_its_spaces() {
        let first = |bytes: &[u8]| first_line(&mut Decoder::new(bytes)).map_err(|failure| failure.exit_code());
        assert_eq!(first(b"correct horse \r\nmore").unwrap(), "correct horse ");
        assert_eq!(first(b"no newline").unwrap(), "no newline");
        assert_eq!(first(b"\xff\xfea\0\xf6\0\r\0\n\0").unwrap(), "aö");
        assert_eq!(first(b"\xef\xbb\xbfmarked\n").unwrap(), "\u{feff}marked");
        assert_eq!((first(b"\n"), first(b"\xef\xbb\xbf\r\n")), (Err(2), Err(2)));
    }
}
