//! Errors of a measurement.

use rove_protocol::error::{DecodeError, Violation};
use rove_protocol::registry::ErrorCode;
use rove_protocol::transport::{ReadError, TransportError};

#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    #[error("{what}: {error}")]
    Io {
        /// What the program was doing, as in "reading the baseline".
        what: &'static str,
        error: std::io::Error,
    },
    /// The server did not start, ended early, or gave a wrong answer.
    #[error("server: {0}")]
    Server(String),
    #[error("sign-up failed: {0}")]
    SignUp(String),
    #[error("connection failed: {0}")]
    Connect(String),
    #[error(transparent)]
    Transport(#[from] TransportError),
    #[error(transparent)]
    Violation(#[from] Violation),
    /// The server rejected a request that must succeed.
    #[error("the server rejected {what}: {code}")]
    Refused { what: &'static str, code: ErrorCode },
    /// A stream or a process ended too early.
    #[error("{0} ended early")]
    Ended(&'static str),
    /// The server has lost an acknowledged post.
    #[error("acknowledged posts are LOST: {0}")]
    Lost(String),
    /// The client core has failed, or an app shows something wrong.
    #[error("app: {0}")]
    App(String),
    /// The measurement has no result.
    #[error("nothing was measured: {0}")]
    Nothing(&'static str),
}

impl LoadError {
    /// Whether a new connection, to this node or another, may succeed. Nodes fail, and the other
    /// nodes are busy while they take over.
    pub fn is_temporary(&self) -> bool {
        match self {
            Self::Connect(_) | Self::Transport(_) | Self::Ended(_) => true,
            Self::Refused { code, .. } => matches!(
                *code,
                ErrorCode::Internal
                    | ErrorCode::Timeout
                    | ErrorCode::GoingAway
                    | ErrorCode::Busy
                    | ErrorCode::Unavailable
                    | ErrorCode::Behind
                    | ErrorCode::RateLimited
            ),
            Self::Io { .. }
            | Self::Server(_)
            | Self::SignUp(_)
            | Self::Violation(_)
            | Self::Lost(_)
            | Self::App(_)
            | Self::Nothing(_) => false,
        }
    }
}

impl From<ReadError> for LoadError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Transport(error) => error.into(),
            ReadError::Violation(error) => error.into(),
        }
    }
}

impl From<DecodeError> for LoadError {
    fn from(error: DecodeError) -> Self {
        Violation::from(error).into()
    }
}

/// For `map_err`: adds to an I/O error what the program was doing.
pub fn io(what: &'static str) -> impl Fn(std::io::Error) -> LoadError {
    move |error| LoadError::Io { what, error }
}
