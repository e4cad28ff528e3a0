//! Command lines, and parsers for the values of their arguments.

use std::convert::Infallible;
use std::path::PathBuf;
use std::time::Duration;

use clap::builder::{PathBufValueParser, TypedValueParser};
use clap::{Command, Parser};

use crate::{Invalid, count_of, path, trim};

/// Parses the arguments of the process, or prints the error and exits. Choices ignore case.
///
/// `--version` prints `version` and `commit`.
pub fn arguments<T: Parser>(version: &str, commit: &str) -> T {
    let version: &str = format!("{version} ({commit})").leak();
    let mut command = with_choices_in_any_case(T::command().version(version));
    let matches = command.try_get_matches_from_mut(std::env::args_os());
    let parsed = matches.and_then(|matches| T::from_arg_matches(&matches).map_err(|error| error.format(&mut command)));
    parsed.unwrap_or_else(|error| {
        // clap's own exit ignores a failed write. A pager may close the pipe of the help early.
        match error.print() {
            Err(lost) if !error.use_stderr() && lost.kind() != std::io::ErrorKind::BrokenPipe => {
                crate::console::say(&format!("could not write to standard output: {lost}"));
                std::process::exit(1)
            }
            _ => std::process::exit(error.exit_code()),
        }
    })
}

fn with_choices_in_any_case(command: Command) -> Command {
    let command = command.mut_args(|argument| {
        let has_value = argument.get_action().takes_values();
        argument.ignore_case(has_value)
    });
    command.mut_subcommands(with_choices_in_any_case)
}

/// Returns the parser for every argument that is a path. See [`path()`].
pub fn path_parser() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().try_map(path)
}

/// Parses a number of seconds, or a duration with its unit.
pub fn seconds(text: &str) -> Result<u64, Invalid> {
    count_of(Duration::from_secs(1), text)
}

/// Parses a value that a space, or the CR of a script with CRLF, would silently turn into another
/// one: a name under which data is stored, or an address.
pub fn trimmed(text: &str) -> Result<String, Infallible> {
    Ok(trim(text).to_owned())
}
