//! The errors that an app receives.

mod obstacle;
mod outage;

use rove_protocol::error::Violation;
use rove_protocol::message::DataError;
use rove_protocol::registry::ErrorCode;
use rove_protocol::transport::TransportError;

pub use self::obstacle::Obstacle;
pub use self::outage::{Outage, OutageCause};

/// The reason why a call failed. Without a connection, calls that only need the store still work.
/// Others wait for a connection until they time out.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    /// The server refused a request.
    #[error("{message} ({code})")]
    Server {
        code: ErrorCode,
        /// The server's message, or the request that failed.
        message: String,
        /// When to try again, in milliseconds; 0 if the server gave no advice.
        retry_after_ms: u32,
    },
    /// The outbox is full. Nothing was queued.
    #[error("the outbox is full: {limit} posts are queued; wait until some are sent")]
    OutboxFull { limit: usize },
    /// A text is longer than the server accepts.
    #[error("{what} is longer than {limit} bytes")]
    TooLong {
        what: &'static str,
        /// In bytes.
        limit: usize,
    },
    /// An argument that is never valid.
    #[error("{0}")]
    InvalidArgument(String),
    /// The conversation, account or message is unknown to the store or to the server.
    #[error("not found: {0}")]
    NotFound(String),
    #[error("invalid server address: {0}")]
    Address(String),
    /// The store has no account yet.
    #[error("this store has no account: sign up or log in first")]
    NotLoggedIn,
    /// The store already has an account. Another account needs another store.
    #[error("this store already has an account: open it, or use another store")]
    AlreadyLoggedIn,
    #[error("the store is already open, in this process or another one; close it there first")]
    StoreLocked,
    /// A newer version of this library has written the store.
    #[error("the store has version {found}, newer than {known}: update this client")]
    StoreVersion {
        found: i64,
        /// The newest version that this library supports.
        known: i64,
    },
    /// The disk or the database failed.
    #[error("the store failed: {0}")]
    Store(String),
    /// The server's certificate is not trusted, or its keys are not the pinned ones. The
    /// device is still logged in, although the [code](Self::code) is `Unauthenticated`.
    #[error("the server is not trusted: {0}")]
    Tls(String),
    /// There is no connection, or it was lost before the answer to a request.
    #[error("no connection to the server: {}", lost(.0))]
    Transport(TransportError),
    /// The server did not answer in time. The field is what the client tried to do, followed by
    /// the [outage](Self::outage) if one is known.
    #[error("{0}{advice}", advice = outage::timeout_advice(.0))]
    Timeout(&'static str),
    #[error("the server violated the protocol: {0}; please report it")]
    Violation(Violation),
    /// The client is closed: by the app, or permanently by the server. See
    /// [`ConnectionState::Closed`](crate::types::ConnectionState::Closed).
    #[error("{}", closed(*.0))]
    Closed(ErrorCode),
    /// The socket could not be bound or replaced.
    #[error("the socket failed: {0}")]
    Socket(String),
}

impl From<DataError> for Error {
    fn from(error: DataError) -> Self {
        match error {
            DataError::TooLarge { limit, .. } => Self::TooLong { what: "the data", limit },
            other => Self::InvalidArgument(other.to_string()),
        }
    }
}

/// The errors, grouped by what an app does next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorKind {
    /// There is no connection, or no answer in time.
    Offline,
    /// The store has no account, or the server no longer accepts the device.
    LoggedOut,
    Refused,
    InvalidInput,
    NotFound,
    StoreBusy,
    StoreFailed,
    /// The app has closed the client.
    Closed,
    /// A bug of the library or the server.
    Internal,
}

impl Error {
    pub fn kind(&self) -> ErrorKind {
        match self {
            _ if self.is_signed_out() => ErrorKind::LoggedOut,
            Self::Server { code: ErrorCode::NotFound, .. } | Self::NotFound(_) => ErrorKind::NotFound,
            Self::Server { code: ErrorCode::InvalidArgument | ErrorCode::BodyTooLarge, .. }
            | Self::TooLong { .. }
            | Self::InvalidArgument(_)
            | Self::Address(_)
            | Self::AlreadyLoggedIn => ErrorKind::InvalidInput,
            Self::Server { .. } | Self::OutboxFull { .. } => ErrorKind::Refused,
            Self::Closed(ErrorCode::None) => ErrorKind::Closed,
            Self::NotLoggedIn | Self::Closed(_) => ErrorKind::LoggedOut,
            Self::StoreLocked => ErrorKind::StoreBusy,
            Self::StoreVersion { .. } | Self::Store(_) => ErrorKind::StoreFailed,
            Self::Tls(_) | Self::Transport(_) | Self::Timeout(_) | Self::Socket(_) => ErrorKind::Offline,
            Self::Violation(_) => ErrorKind::Internal,
        }
    }

    /// Returns the server's advice on when to try again, in milliseconds; 0 if there is none.
    pub fn retry_after_ms(&self) -> u32 {
        if let Self::Server { retry_after_ms, .. } = self { *retry_after_ms } else { 0 }
    }

    /// Returns whether the server no longer accepts the device or its access token.
    pub fn is_signed_out(&self) -> bool {
        matches!(self, Self::Server { code: ErrorCode::Unauthenticated | ErrorCode::Revoked, .. })
    }

    /// Explains that the device was logged out, if that is the reason for this error. The server's
    /// own message is about tokens, which the app does not know.
    pub(crate) fn of_device(self) -> Self {
        match self {
            Self::Server { code: code @ (ErrorCode::Unauthenticated | ErrorCode::Revoked), retry_after_ms, .. } => {
                Self::Server { code, message: LOGGED_OUT.to_owned(), retry_after_ms }
            }
            error => error,
        }
    }

    /// Returns the code of the registry, for logs, bindings and scripts.
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::Server { code, .. } | Self::Closed(code) => *code,
            Self::OutboxFull { .. } => ErrorCode::OutboxFull,
            Self::TooLong { .. } => ErrorCode::BodyTooLarge,
            Self::InvalidArgument(_) | Self::Address(_) => ErrorCode::InvalidArgument,
            Self::NotFound(_) => ErrorCode::NotFound,
            Self::NotLoggedIn | Self::Tls(_) => ErrorCode::Unauthenticated,
            Self::AlreadyLoggedIn => ErrorCode::Forbidden,
            Self::StoreLocked => ErrorCode::Busy,
            Self::StoreVersion { .. } => ErrorCode::Unsupported,
            Self::Store(_) => ErrorCode::Internal,
            Self::Transport(error) => transport_code(error),
            Self::Timeout(_) => ErrorCode::Timeout,
            Self::Violation(violation) => violation.code(),
            Self::Socket(_) => ErrorCode::Unavailable,
        }
    }
}

/// The text for a device that the server no longer accepts.
const LOGGED_OUT: &str = "this device was logged out from another device, or the account is \
                          suspended; log in again";

fn closed(code: ErrorCode) -> String {
    match code {
        ErrorCode::None => "the client is closed; open it again".to_owned(),
        ErrorCode::Unauthenticated => "this device was logged out: the server does not know it, perhaps because it \
                                       was restored from a backup; log in again"
            .to_owned(),
        ErrorCode::Revoked => LOGGED_OUT.to_owned(),
        code => format!("the client is closed: {}", describe(code)),
    }
}

fn lost(error: &TransportError) -> String {
    match error {
        TransportError::Lost(reason) => reason.clone(),
        TransportError::Closed { reason, .. } if !reason.is_empty() => reason.clone(),
        error => error.to_string(),
    }
}

/// Describes a code of the registry to a user, in a few words.
pub fn describe(code: ErrorCode) -> String {
    let words = match code {
        ErrorCode::None => "closed",
        ErrorCode::Unauthenticated => "the server does not know this device: log in again",
        ErrorCode::Revoked => "this device was logged out: log in again",
        ErrorCode::Replaced => "another session of this device took over",
        ErrorCode::GoingAway => "the server is restarting",
        ErrorCode::NotFound => "no such conversation or account",
        ErrorCode::Forbidden => "not a member, or no permission",
        ErrorCode::NameTaken => "the handle is taken, or too similar to one that is taken",
        ErrorCode::Busy => "the server is busy",
        ErrorCode::Unavailable => "the server cannot be reached",
        ErrorCode::BodyTooLarge => "the text or the file is too large",
        ErrorCode::TooManyMembers => "the group is full",
        ErrorCode::FileMissing => "the file is lost or damaged: attach it again",
        ErrorCode::NoKeys => "an account or a device has no keys for encrypted conversations",
        ErrorCode::WrongEpoch => "the conversation is encrypted, and its keys have changed",
        ErrorCode::LogReplaced => "lost when the server was restored from a backup",
        ErrorCode::Cancelled => "cancelled",
        ErrorCode::RateLimited => "too many requests: wait a moment",
        ErrorCode::OutboxFull => "the outbox is full: wait until some messages are sent",
        ErrorCode::Timeout => "no answer in time",
        ErrorCode::Unsupported => "the server does not support it",
        other => return other.to_string(),
    };
    words.to_owned()
}

/// Describes a wait to a user, rounded up: "40 s", "5 min", "3 h".
pub fn describe_wait(ms: u32) -> String {
    match ms.div_ceil(1_000) {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ 120..7_200 => format!("{} min", seconds.div_ceil(60)),
        seconds => format!("{} h", seconds.div_ceil(3_600)),
    }
}

/// Returns the code of the registry for a lost connection.
pub fn transport_code(error: &TransportError) -> ErrorCode {
    match error {
        TransportError::Reset(code) | TransportError::Stopped(code) | TransportError::Closed { code, .. } => *code,
        TransportError::Lost(_) | TransportError::EarlyDataRejected => ErrorCode::Unavailable,
    }
}

impl From<TransportError> for Error {
    fn from(error: TransportError) -> Self {
        Self::Transport(error)
    }
}

impl From<Violation> for Error {
    fn from(violation: Violation) -> Self {
        Self::Violation(violation)
    }
}

/// Refuses an empty text.
pub(crate) fn not_empty(text: &str) -> Result<&str, Error> {
    if text.is_empty() { Err(Error::InvalidArgument("the text is empty".to_owned())) } else { Ok(text) }
}
