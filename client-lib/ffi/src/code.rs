//! The error codes of the protocol's registry. UniFFI needs its own enum for them; a test compares
//! names and numbers.

use rove_client::registry;

macro_rules! codes {
    ($( $(#[doc = $doc:literal])+ $name:ident = $number:tt, )*) => {
        /// The reason why a call failed or a connection ended. The numbers are those of the
        /// protocol.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
        #[repr(i32)]
        pub enum ErrorCode {
            $( $(#[doc = $doc])+ $name = $number, )*
            /// A code that this version does not know.
            Unknown = 0x7fff,
        }

        impl From<registry::ErrorCode> for ErrorCode {
            fn from(code: registry::ErrorCode) -> Self {
                match code {
                    $( registry::ErrorCode::$name => Self::$name, )*
                    _ => Self::Unknown,
                }
            }
        }

        #[cfg(test)]
        const NUMBERS: &[(&str, u32)] = &[$( (stringify!($name), $number), )*];
    };
}

codes! {
    /// No error. The app has closed the client.
    None = 0x00,
    /// The server has an internal error. Try again later.
    Internal = 0x01,
    /// Some bytes did not follow the protocol.
    Malformed = 0x02,
    /// A number was encoded with too many bytes.
    NotCanonical = 0x03,
    /// A frame was too long.
    FrameTooLarge = 0x04,
    /// A frame arrived where it is not allowed.
    FrameUnexpected = 0x05,
    /// A frame of an unknown type must not be skipped.
    UnknownFrame = 0x06,
    /// An unknown extension must not be skipped.
    CriticalExtension = 0x07,
    /// A stream had an unknown type.
    UnknownStreamType = 0x08,
    /// A limit of the server was exceeded.
    LimitExceeded = 0x09,
    /// There was no answer in time.
    Timeout = 0x0a,
    /// The handle, the password or the device is unknown to the server.
    Unauthenticated = 0x0b,
    /// The device was logged out, or the account was suspended.
    Revoked = 0x0c,
    /// A newer session of this device has replaced this one.
    Replaced = 0x0d,
    /// The server is restarting. The client connects to another node.
    GoingAway = 0x0e,
    /// The server does not support the request.
    Unsupported = 0x20,
    /// An argument is invalid.
    InvalidArgument = 0x21,
    /// There is no such account, conversation or message, or this account may not see it.
    NotFound = 0x22,
    /// The account is not a member, or it has no permission.
    Forbidden = 0x23,
    /// The handle is taken, or too similar to an existing one.
    NameTaken = 0x24,
    /// The server is overloaded. Try again later.
    Busy = 0x25,
    /// The server cannot do it at present. Try again later.
    Unavailable = 0x26,
    /// The server has not caught up with the other nodes yet.
    Behind = 0x27,
    /// A message arrived out of order.
    Gap = 0x28,
    /// Two messages had the same number.
    PostNoReused = 0x29,
    /// The message is too long.
    BodyTooLarge = 0x2a,
    /// The group is full.
    TooManyMembers = 0x2b,
    /// The server was restored from a backup. The conversation is loaded again.
    LogReplaced = 0x2c,
    /// The message was cancelled.
    Cancelled = 0x2d,
    /// There were too many requests. Try again later.
    RateLimited = 0x2e,
    /// The store is a copy of another device's store.
    WriterTaken = 0x2f,
    /// The server does not have a file of the message.
    FileMissing = 0x30,
    /// Too many messages are waiting to be sent.
    OutboxFull = 0x40,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_code_of_the_registry_has_its_name_and_number() {
        let registered: Vec<(&str, u32)> =
            registry::ErrorCode::ALL.iter().map(|(code, name, _)| (*name, code.0)).collect();
        assert_eq!(NUMBERS, registered);
        assert_eq!(ErrorCode::from(registry::ErrorCode(0x7777)), ErrorCode::Unknown);
    }
}
