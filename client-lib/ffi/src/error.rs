//! Errors, grouped by what an app does next.

use rove_client::{Error, ErrorKind};
use rove_protocol::registry::ErrorCode as Registered;

use crate::types::Show as _;
use crate::types::app::{ErrorCode, Outage, Risk};

/// The reason why a call failed. Each error has a code of the protocol and a text for developers.
#[derive(Debug, thiserror::Error, uniffi::Error)]
pub enum RoveError {
    /// There is no connection to the server, or no answer in time. Try again later. Sending
    /// messages, reading stored ones and changing settings work without a connection.
    #[error("{reason}")]
    Offline { code: ErrorCode, reason: String, outage: Option<Outage>, obstacle: Option<Obstacle> },
    /// The store has no account, or another device has logged this one out, see
    /// `ConnectionStatus::Closed`. Show the login screen.
    #[error("{reason}")]
    LoggedOut { code: ErrorCode, reason: String },
    /// The server refuses the request. The code is the reason:
    ///
    /// - `ErrorCode::Unauthenticated`: the handle or the password is wrong.
    /// - `ErrorCode::NameTaken`: another account has this handle, or a similar one.
    /// - `ErrorCode::Forbidden`: the account is not a member, or its role does not allow this.
    /// - `ErrorCode::RateLimited`: there were too many attempts. Try again after `retry_after_ms`
    ///   milliseconds.
    #[error("{reason}")]
    Refused { code: ErrorCode, reason: String, retry_after_ms: i64, obstacle: Option<Obstacle> },
    /// An argument is invalid, such as an empty message, the wrong kind of id, or a handle or
    /// password that breaks the rules of `Client::sign_up`. Also if the store already has an
    /// account when signing up or logging in.
    #[error("{reason}")]
    InvalidInput { code: ErrorCode, reason: String },
    /// There is no such account, conversation or message, or this account may not see it.
    #[error("{reason}")]
    NotFound { code: ErrorCode, reason: String },
    /// Another client has the store open, in this process or another one.
    #[error("{reason}")]
    StoreBusy { code: ErrorCode, reason: String },
    /// The disk is full or damaged, or a newer version of the app has used the store.
    #[error("{reason}")]
    StoreFailed { code: ErrorCode, reason: String, obstacle: Option<Obstacle> },
    /// The app has closed the client, the conversation or the feed.
    #[error("{reason}")]
    Closed { code: ErrorCode, reason: String },
    /// A bug of the library or the server. Please report it.
    #[error("{reason}")]
    Internal { code: ErrorCode, reason: String },
    /// The call would disclose or destroy something, which `reason` tells in words for the user. If
    /// the user agrees, repeat the call with `risk` as its argument `accept`.
    #[error("{reason}")]
    NeedsConsent { code: ErrorCode, reason: String, risk: Risk },
}

impl RoveError {
    /// Converts an error of signing up or logging in at the server `address`. `Unauthenticated`
    /// means a wrong password there, and not a revoked device.
    pub(crate) fn entering(error: Error, address: &str) -> Self {
        let code = error.code().show();
        let reason = error.to_string();
        if error.is_signed_out() {
            return Self::Refused { code, reason, retry_after_ms: 0, obstacle: None };
        }
        Self::new(&error, if error.kind() == ErrorKind::Offline { format!("{address}: {reason}") } else { reason })
    }

    pub(crate) fn closed(what: &str) -> Self {
        Self::Closed { code: ErrorCode::None, reason: format!("{what} is closed; open it again") }
    }

    pub(crate) fn stopped() -> Self {
        Self::Closed { code: ErrorCode::None, reason: "the library has stopped, because the process ends".to_owned() }
    }

    pub(crate) fn invalid(reason: impl Into<String>) -> Self {
        Self::InvalidInput { code: ErrorCode::InvalidArgument, reason: reason.into() }
    }

    pub(crate) fn internal(reason: String) -> Self {
        Self::Internal { code: ErrorCode::Internal, reason }
    }

    fn new(error: &Error, reason: String) -> Self {
        let code = error.code().show();
        if let Error::NeedsConsent { risk, harm } = error {
            return Self::NeedsConsent { code, reason: harm.clone(), risk: risk.show() };
        }
        let obstacle = Obstacle::of(error);
        match error.kind() {
            ErrorKind::Offline => Self::Offline { code, reason, outage: error.outage().show(), obstacle },
            ErrorKind::LoggedOut => Self::LoggedOut { code, reason },
            ErrorKind::Refused | ErrorKind::NeedsConsent => {
                Self::Refused { code, reason, retry_after_ms: error.retry_after_ms().into(), obstacle }
            }
            ErrorKind::InvalidInput => Self::InvalidInput { code, reason },
            ErrorKind::NotFound => Self::NotFound { code, reason },
            ErrorKind::StoreBusy => Self::StoreBusy { code, reason },
            ErrorKind::StoreFailed => Self::StoreFailed { code, reason, obstacle },
            ErrorKind::Closed => Self::Closed { code, reason },
            ErrorKind::Internal => Self::Internal { code, reason },
        }
    }
}

impl From<Error> for RoveError {
    fn from(error: Error) -> Self {
        Self::new(&error, error.to_string())
    }
}

/// A condition that made a call fail, and that a user can change. Nothing is lost, and the call can
/// be repeated when the condition is gone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum Obstacle {
    /// The `SecretStore` has failed, usually because the device is locked.
    SecretsLocked,
    DiskFull,
    /// The system denies the access to a file or to the network.
    NoPermission,
    /// This device or another account has no keys for encrypted conversations.
    NoKeys,
}

impl Obstacle {
    pub(crate) fn of_code(code: Registered) -> Option<Self> {
        (code == Registered::NoKeys).then_some(Self::NoKeys)
    }

    fn of(error: &Error) -> Option<Self> {
        match error.obstacle() {
            Some(rove_client::Obstacle::SecretsLocked) => Some(Self::SecretsLocked),
            Some(rove_client::Obstacle::DiskFull) => Some(Self::DiskFull),
            Some(rove_client::Obstacle::NoPermission) => Some(Self::NoPermission),
            _ => Self::of_code(error.code()),
        }
    }
}

/// Returns the condition that has caused an error, if there is one.
#[uniffi::export]
pub fn obstacle_of(error: RoveError) -> Option<Obstacle> {
    match error {
        RoveError::Offline { obstacle, .. }
        | RoveError::Refused { obstacle, .. }
        | RoveError::StoreFailed { obstacle, .. } => obstacle,
        _ => None,
    }
}

/// Returns the reason why a call did not reach the server, if it is known.
#[uniffi::export]
pub fn outage_of(error: RoveError) -> Option<Outage> {
    if let RoveError::Offline { outage, .. } = error { outage } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_keeps_its_cause_and_its_words_give_none() {
        let closed = || Error::from(rove_client::Outage::port_closed("a:1"));
        assert!(outage_of(RoveError::entering(closed(), "rove://a:1")).is_some());
        assert!(outage_of(Error::store(closed()).into()).is_none());
        assert_eq!(obstacle_of(Error::refused(Registered::NoKeys, "a").into()), Some(Obstacle::NoKeys));
        assert_eq!(obstacle_of(Error::refused(Registered::Forbidden, "a (NoKeys)").into()), None);
    }
}
