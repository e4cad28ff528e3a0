//! The errors that an app receives.

mod obstacle;
mod outage;

use std::fmt;

use rove_protocol::error::Violation;
use rove_protocol::message::DataError;
use rove_protocol::registry::ErrorCode;
use rove_protocol::transport::TransportError;

pub use self::obstacle::{DeviceFailure, Obstacle};
pub use self::outage::{ConnectionFailure, Outage, OutageCause, TimedOut};
use crate::risk::Risk;

/// The reason why a call failed. Without a connection, calls that only need the store still work.
/// Others wait for a connection until they time out.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The server refused a request.
    #[error("{message} ({code})")]
    Server {
        code: ErrorCode,
        /// The server's message, or the request that failed.
        message: String,
        /// When to try again, in milliseconds; 0 if the server gave no advice.
        retry_after_ms: u32,
        /// The cause of the refusal, if the client knows more than the code says.
        cause: Option<RefusalCause>,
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
    /// A picture cannot be prepared for sending. It can still be sent unchanged, as a file.
    #[error("{name} can only be sent as a file: {reason}")]
    UnusablePicture { name: String, reason: String },
    /// The call would disclose or destroy something, and has not accepted that [`Risk`].
    #[error("{harm}\n{} ({risk:?}).", .risk.advice())]
    NeedsConsent {
        risk: Risk,
        /// An English description of the disclosure or loss, for the user.
        harm: String,
    },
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
    Store(DeviceFailure),
    /// The server's certificate is not trusted, or its keys are not the pinned ones. The
    /// device is still logged in, although the [code](Self::code) is `Unauthenticated`.
    #[error("the server is not trusted: {0}")]
    Tls(Outage),
    /// There is no connection, or it was lost before the answer to a request.
    #[error("no connection to the server: {0}")]
    Transport(ConnectionFailure),
    /// The server did not answer in time.
    #[error("{0}")]
    Timeout(TimedOut),
    #[error("the server violated the protocol: {0}; please report it")]
    Violation(Violation),
    /// The client is closed: by the app, or permanently by the server. See
    /// [`ConnectionState::Closed`](crate::types::ConnectionState::Closed).
    #[error("{}", closed(*.0))]
    Closed(ErrorCode),
    /// The socket could not be bound or replaced.
    #[error("the socket failed: {0}")]
    Socket(DeviceFailure),
}

/// The cause of an [`Error::Server`], where its code has several.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum RefusalCause {
    /// The server's policy does not let users do this.
    Policy,
    /// The app was built without the feature `encryption`.
    EncryptionNotBuilt,
    /// The user has not turned encryption on.
    EncryptionOff,
    /// The account has keys, and this device needs a link code or the history code to get them.
    NeedsLink,
    /// A copy of this device has taken over its keys.
    DeviceReplaced,
    /// This device lacks another key that the call needs, such as that of the history code.
    DeviceLacksKey,
    /// A file is larger than the server's `limit`, in bytes.
    FileTooLarge { name: String, limit: u64 },
}

/// Constructors for shells and for the tests of apps.
impl Risk {
    /// Fails unless the caller accepts this risk. `harm` tells the user what would happen.
    pub(crate) fn check(self, accept: Option<Self>, harm: impl std::fmt::Display) -> Result<(), Error> {
        if accept == Some(self) { Ok(()) } else { Err(self.error(harm)) }
    }

    pub(crate) fn error(self, harm: impl std::fmt::Display) -> Error {
        Error::NeedsConsent { risk: self, harm: harm.to_string() }
    }
}

impl Error {
    /// Returns an [`Error::Server`] without a cause or a time to wait.
    pub fn refused(code: ErrorCode, message: impl Into<String>) -> Self {
        Self::Server { code, message: message.into(), retry_after_ms: 0, cause: None }
    }

    pub(crate) fn refused_for(cause: RefusalCause, code: ErrorCode, message: impl Into<String>) -> Self {
        Self::Server { code, message: message.into(), retry_after_ms: 0, cause: Some(cause) }
    }

    pub(crate) fn lacks_key(message: &str) -> Self {
        Self::refused_for(RefusalCause::DeviceLacksKey, ErrorCode::NoKeys, message)
    }

    /// Returns an [`Error::Store`] without an obstacle.
    pub fn store(text: impl fmt::Display) -> Self {
        Self::Store(DeviceFailure::new(text, None))
    }

    /// Returns an [`Error::Timeout`] without an outage.
    pub const fn timeout(activity: &'static str) -> Self {
        Self::Timeout(TimedOut { activity, outage: None })
    }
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
    /// Ask the user about [`Error::risk`].
    NeedsConsent,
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
            | Self::UnusablePicture { .. }
            | Self::Address(_)
            | Self::AlreadyLoggedIn => ErrorKind::InvalidInput,
            Self::Server { .. } | Self::OutboxFull { .. } => ErrorKind::Refused,
            Self::NeedsConsent { .. } => ErrorKind::NeedsConsent,
            Self::Closed(ErrorCode::None) => ErrorKind::Closed,
            Self::NotLoggedIn | Self::Closed(_) => ErrorKind::LoggedOut,
            Self::StoreLocked => ErrorKind::StoreBusy,
            Self::StoreVersion { .. } | Self::Store(_) => ErrorKind::StoreFailed,
            Self::Tls(_) | Self::Transport(_) | Self::Timeout(_) | Self::Socket(_) => ErrorKind::Offline,
            Self::Violation(_) => ErrorKind::Internal,
        }
    }

    /// Returns the risk that the call would have to accept.
    pub fn risk(&self) -> Option<Risk> {
        if let Self::NeedsConsent { risk, .. } = self { Some(*risk) } else { None }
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
                Self::Server { code, message: LOGGED_OUT.to_owned(), retry_after_ms, cause: None }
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
            Self::InvalidArgument(_) | Self::UnusablePicture { .. } | Self::Address(_) => ErrorCode::InvalidArgument,
            Self::NeedsConsent { .. } => ErrorCode::Cancelled,
            Self::NotFound(_) => ErrorCode::NotFound,
            Self::NotLoggedIn | Self::Tls(_) => ErrorCode::Unauthenticated,
            Self::AlreadyLoggedIn => ErrorCode::Forbidden,
            Self::StoreLocked => ErrorCode::Busy,
            Self::StoreVersion { .. } => ErrorCode::Unsupported,
            Self::Store(_) => ErrorCode::Internal,
            Self::Transport(ConnectionFailure::Ended(error)) => transport_code(error),
            Self::Timeout(_) => ErrorCode::Timeout,
            Self::Violation(violation) => violation.code(),
            Self::Transport(ConnectionFailure::Unreachable(_)) | Self::Socket(_) => ErrorCode::Unavailable,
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
        Self::Transport(ConnectionFailure::Ended(error))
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
