//! Command lines. The rules follow from the types of the arguments, so a new one needs no code.

use std::convert::Infallible;
use std::ffi::OsString;
use std::time::Duration;

use clap::builder::{PathBufValueParser, TypedValueParser as _, ValueParser};
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, Command, Parser, value_parser};

use crate::{count_of, path, trim, unquote};

/// The id of the arguments that are the text of a message, in which spaces count.
const WORDS: &str = "words";

/// Parses the arguments of the process, or prints the error and exits. See [`arguments_from`].
///
/// `--version` prints `version` and `commit`.
pub fn arguments<T: Parser>(version: &str, commit: &str) -> T {
    let version: &str = format!("{version} ({commit})").leak();
    parse(T::command().version(version), std::env::args_os().collect()).unwrap_or_else(|error| {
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

/// Parses a command line as people type it, and as scripts with CRLF pass it:
///
/// - A `PathBuf` is read by [`path()`], and a `String` loses the spaces at its ends.
/// - A number with the name `SECONDS` may have a unit.
/// - The case of commands, flags and enum values does not matter.
/// - Any other value is tried again without spaces and quotes at its ends.
pub fn arguments_from<T: Parser>(line: impl IntoIterator<Item = impl Into<OsString>>) -> Result<T, clap::Error> {
    parse(T::command(), line.into_iter().map(Into::into).collect())
}

fn parse<T: Parser>(command: Command, mut line: Vec<OsString>) -> Result<T, clap::Error> {
    let mut command = tolerant(command);
    // Ends, because each repair removes characters or capitals.
    loop {
        match command.try_get_matches_from_mut(&line) {
            Ok(mut matches) => {
                return T::from_arg_matches_mut(&mut matches).map_err(|error| error.format(&mut command));
            }
            Err(error) => repair(&mut line, &error).ok_or(error)?,
        }
    }
}

fn tolerant(command: Command) -> Command {
    command.mut_args(tolerant_argument).mut_subcommands(tolerant)
}

fn tolerant_argument(argument: Arg) -> Arg {
    if !argument.get_action().takes_values() {
        return argument;
    }
    let argument = argument.ignore_case(true);
    let parser = argument.get_value_parser();
    // Only the name tells clap's own parser from a function that returns the same type.
    let is = |plain: ValueParser| format!("{parser:?}") == format!("{plain:?}");
    let is_seconds = argument.get_value_names().is_some_and(|names| names == ["SECONDS"]);
    if is(ValueParser::path_buf()) {
        argument.value_parser(PathBufValueParser::new().try_map(path))
    } else if is(ValueParser::string()) {
        let is_text = argument.get_id() == WORDS;
        argument.value_parser(move |text: &str| {
            Ok::<_, Infallible>(if is_text { text.trim_end_matches('\r') } else { trim(text) }.to_owned())
        })
    } else if is_seconds && is(value_parser!(u64).into()) {
        argument.value_parser(|text: &str| count_of(Duration::from_secs(1), text))
    } else {
        argument
    }
}

/// Cleans the argument that `error` is about. Returns `None` if that changes nothing.
fn repair(line: &mut [OsString], error: &clap::Error) -> Option<()> {
    let (context, is_name) = match error.kind() {
        ErrorKind::InvalidValue | ErrorKind::ValueValidation => (ContextKind::InvalidValue, false),
        ErrorKind::InvalidSubcommand => (ContextKind::InvalidSubcommand, true),
        ErrorKind::UnknownArgument => (ContextKind::InvalidArg, true),
        _ => return None,
    };
    let ContextValue::String(refused) = error.get(context)? else { return None };
    let clean = match context {
        // This is no flag, but one value too many.
        ContextKind::InvalidArg if !refused.starts_with("--") => trim(refused).to_owned(),
        _ if is_name => trim(refused).to_ascii_lowercase(),
        _ => unquote(refused).to_owned(),
    };
    if clean == *refused || clean.is_empty() {
        return None;
    }
    line.iter_mut().skip(1).find_map(|argument| {
        let text = argument.to_str()?;
        let repaired = match text.split_once('=').filter(|_| text.starts_with("--")) {
            _ if text == refused => clean.clone(),
            Some((flag, value)) if is_name && flag == refused => format!("{clean}={value}"),
            Some((flag, value)) if !is_name && value == refused => format!("{flag}={clean}"),
            _ => return None,
        };
        *argument = repaired.into();
        Some(())
    })
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::*;

    #[derive(Debug, Clone, PartialEq, clap::ValueEnum)]
    enum Role {
        Admin,
    }

    #[derive(Debug, PartialEq, Parser)]
    enum Line {
        Send {
            handle: String,
            words: Vec<String>,
            #[arg(long)]
            file: Option<PathBuf>,
            #[arg(long)]
            role: Option<Role>,
            #[arg(long)]
            limit: Option<u8>,
            #[arg(long, value_name = "SECONDS")]
            wait: Option<u64>,
            #[arg(long, value_parser = |text: &str| text.parse::<u8>().map(|number| format!("no. {number}")))]
            own: Option<String>,
            #[arg(long)]
            json: bool,
        },
    }

    fn read(line: &str) -> Result<Line, ErrorKind> {
        arguments_from(["rove"].into_iter().chain(line.split('|'))).map_err(|error| error.kind())
    }

    #[test]
    fn a_command_line_gives_the_result_of_the_clean_one() {
        for (typed, clean) in [
            ("Send|ines |--JSON\r", "send|ines|--json"),
            ("send\r|ines|hello\r", "send|ines|hello"),
            ("send|ines|--Role= Admin\r|--limit|\"5\" ", "send|ines|--role|admin|--limit|5"),
            ("send|ines|--file|'a b' |--wait|2 Minutes", "send|ines|--file|a b|--wait|120"),
        ] {
            assert_eq!(read(typed), Ok(read(clean).unwrap()), "{typed:?}");
        }
    }

    #[test]
    fn a_message_keeps_its_spaces_and_a_parser_its_rules() {
        let Line::Send { words, own, .. } = read("send|ines|  indented |--own| 7").unwrap();
        assert_eq!((words, own), (vec!["  indented ".to_owned()], Some("no. 7".to_owned())));
        assert_eq!(read("send|ines|--limit| many "), Err(ErrorKind::ValueValidation));
        assert_eq!(read("send|ines|--Nothing"), Err(ErrorKind::UnknownArgument));
    }
}
