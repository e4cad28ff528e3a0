//! The error of a command, and its exit code.

use std::process::ExitCode;

use rove_client::Error;
use rove_client::registry::ErrorCode;

use crate::explain;

/// The section about exit codes in `--help`.
pub const EXIT_CODES: &str = "\
Exit codes:
  0  success
  1  another error, or a failed check of `rove replay` or `rove demo`
  2  wrong arguments
  3  not logged in, or the server rejected the handle, the password or the device;
     also if a call for the account meets an untrusted certificate
  4  the server could not be reached, or did not answer in time
  5  the server rejected the command";

/// A message for the user, and an exit code.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    message: String,
    code: u8,
}

impl Failure {
    /// Exit code 1: neither the arguments nor the server are the cause.
    pub fn failed(message: impl Into<String>) -> Self {
        Self { message: message.into(), code: 1 }
    }

    /// The error of a write to standard output. There is no message if the reader has closed the
    /// pipe.
    #[allow(clippy::needless_pass_by_value, reason = "`map_err` passes the error by value")]
    pub fn output(error: std::io::Error) -> Self {
        if error.kind() == std::io::ErrorKind::BrokenPipe {
            return Self { message: String::new(), code: 1 };
        }
        Self::failed(format!("could not write to standard output: {error}"))
    }

    /// Exit code 2: the arguments are wrong.
    pub fn usage(message: impl Into<String>) -> Self {
        Self { message: message.into(), code: 2 }
    }

    /// Exit code 4: the server did not answer in time.
    pub fn unreachable(message: impl Into<String>) -> Self {
        Self { message: message.into(), code: 4 }
    }

    /// Exit code 5: the server rejected the command.
    pub fn refused(code: ErrorCode) -> Self {
        Self { message: format!("the server rejected the command: {} ({code})", rove_client::describe(code)), code: 5 }
    }

    /// Exit code 5, with a more exact reason than the error code gives.
    pub fn rejected(message: impl Into<String>) -> Self {
        Self { message: message.into(), code: 5 }
    }

    /// Fails if a text has more than `limit` bytes.
    pub fn check_length(what: &'static str, text: Option<&str>, limit: usize) -> Result<(), Self> {
        if text.is_some_and(|text| text.len() > limit) { Err(Error::TooLong { what, limit }.into()) } else { Ok(()) }
    }

    /// Puts the context in front of the message.
    #[must_use]
    pub fn prefixed(self, about: &str) -> Self {
        let message = if self.message.is_empty() { about.to_owned() } else { format!("{about}: {}", self.message) };
        Self { message, ..self }
    }

    /// Says that the command has made its change before this failure, so that nobody repeats it.
    #[must_use]
    pub fn after_change(self) -> Self {
        self.prefixed("the change is made, but its result is not printed")
    }

    /// Returns [`Self::after_change`] for a command that changes something only with some flags.
    pub fn after_change_if(has_changed: bool) -> impl Fn(Self) -> Self {
        move |failure| if has_changed { failure.after_change() } else { failure }
    }

    /// Prints the message to standard error, and returns the exit code.
    pub fn report(&self) -> ExitCode {
        if !self.message.is_empty() {
            note!("rove: {}", self.message);
        }
        ExitCode::from(self.code)
    }

    pub fn exit_code(&self) -> u8 {
        self.code
    }
}

impl std::fmt::Display for Failure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.message)
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let code = match &error {
            Error::InvalidArgument(_)
            | Error::UnusablePicture { .. }
            | Error::NeedsConsent { .. }
            | Error::Address(_) => 2,
            Error::NotLoggedIn | Error::Tls(_) => 3,
            Error::Server { code, .. } | Error::Closed(code) => match *code {
                ErrorCode::Unauthenticated | ErrorCode::Revoked => 3,
                ErrorCode::Unavailable | ErrorCode::GoingAway | ErrorCode::Timeout => 4,
                ErrorCode::None => 1,
                _ => 5,
            },
            Error::Transport(_) | Error::Timeout(_) => 4,
            Error::NotFound(_) | Error::TooLong { .. } => 5,
            _ => 1,
        };
        Self { message: explain::error(&error), code }
    }
}

impl From<crate::ui::UiError> for Failure {
    fn from(error: crate::ui::UiError) -> Self {
        match error {
            crate::ui::UiError::Client(error) => error.into(),
            crate::ui::UiError::Terminal(error) => Self::failed(format!("the terminal failed: {error}")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exit_codes_show_the_kind_of_error() {
        let code = |error: Error| Failure::from(error).exit_code();
        let server = |code| Error::refused(code, "sign up");
        assert_eq!(code(Error::NotLoggedIn), 3);
        assert_eq!(code(server(ErrorCode::Unauthenticated)), 3);
        assert_eq!(code(Error::timeout("sign up")), 4);
        assert_eq!(code(server(ErrorCode::NameTaken)), 5);
        assert_eq!(code(Error::StoreLocked), 1);
        assert_eq!(code(Error::Address("no host".into())), 2);
    }

    #[test]
    fn messages_have_advice() {
        assert!(Failure::from(Error::NotLoggedIn).to_string().contains("rove log-in"));
        assert!(Failure::from(Error::StoreLocked).to_string().contains("--profile DIR"));
        assert!(Failure::refused(ErrorCode::Forbidden).to_string().contains("not a member"));
    }
}
