//! Reads a password or an ID token. On a terminal, a password is not shown.

use std::io::{self, BufRead, IsTerminal as _, Write as _, stderr, stdin};
use std::path::{Path, PathBuf};

use clap::Args;
use crossterm::event::{Event, KeyCode, KeyEventKind, KeyModifiers, read};
use crossterm::terminal::{disable_raw_mode, enable_raw_mode};
use rove_client::Proof;
use rove_input::{SETTINGS_LIMIT, decoder, read_all, read_line, read_text};

use super::error::Failure;

const VARIABLE: &str = "ROVE_PASSWORD";

#[derive(Debug, Args)]
pub struct ProofArgs {
    /// Read the password from the first line of standard input [default: $ROVE_PASSWORD, or ask]
    #[arg(long)]
    pub password_stdin: bool,

    /// Use an OIDC ID token instead of a password; - reads it from standard input
    #[arg(long, value_name = "PATH", conflicts_with = "password_stdin", value_parser = rove_input::path_parser())]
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
        return lines(stdin().lock()).map(|[password]| password);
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
        return lines(stdin().lock()).map(|[present, new]| (present, new));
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

/// Returns `N` passwords, one from each line.
///
/// The first keeps a byte order mark of UTF-8, which the server ignores. Earlier releases stored
/// the mark as a part of the password, and the same file must still log in.
fn lines<const N: usize>(mut input: impl BufRead) -> Result<[String; N], Failure> {
    const MARK: &str = "\u{feff}";
    let failed = |error: io::Error| Failure::usage(format!("could not read the password from standard input: {error}"));
    let is_marked = input.fill_buf().map_err(failed)?.starts_with(MARK.as_bytes());
    let mut input = decoder(input);
    let mut passwords = [const { String::new() }; N];
    for password in &mut passwords {
        *password = read_line(&mut input).map_err(failed)?;
        if password.is_empty() {
            return Err(Failure::usage("standard input must have the password on a line of its own"));
        }
    }
    if is_marked {
        passwords[0].insert_str(0, MARK);
    }
    Ok(passwords)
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
        let first = |bytes: &[u8]| lines(bytes).map(|[password]| password).map_err(|failure| failure.exit_code());
        assert_eq!(first(b"correct horse \r\nmore").unwrap(), "correct horse ");
        assert_eq!(first(b"no newline").unwrap(), "no newline");
        assert_eq!(first(b"\xff\xfea\0\xf6\0\r\0\n\0").unwrap(), "aö");
        assert_eq!(first(b"\xef\xbb\xbfmarked\n").unwrap(), "\u{feff}marked");
        assert_eq!((first(b"\n"), first(b"\xef\xbb\xbf\r\n")), (Err(2), Err(2)));
        assert_eq!((first(b"a\0b\0\n\0"), first(b"K\xf6ln\n")), (Err(2), Err(2)));
    }
}
