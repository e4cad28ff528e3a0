//! The errors of calls by name, as `Failure` of `web/src/error.ts`.

use std::rc::Rc;

use rove_client_core::error::{Error, ErrorKind, RefusalCause};
use rove_client_core::files::describe_limit;
use rove_protocol::registry::ErrorCode;

use crate::types::{LOADS_ENCRYPTION, Show, app};
use crate::value::{FromValue, Value, add, record};

pub(crate) type Result<T> = std::result::Result<T, Failure>;

const NO_KEYS: &str = "this device has no keys for encrypted conversations: turn encryption on, or link the device";

/// Only a pointer, because the code of every `?` moves it.
#[derive(Debug, Clone)]
pub(crate) struct Failure(Rc<Value>);

impl Failure {
    pub(crate) fn new(kind: &'static str, code: ErrorCode, message: String, retry_after_ms: u32) -> Self {
        let lacks_keys = (code == ErrorCode::NoKeys).then_some(Value::Boolean(true));
        Self(Rc::new(record! {
            "kind": kind, "code": code, "message": message, "retryAfterMs": retry_after_ms, "lacksKeys": lacks_keys,
        }))
    }

    pub(crate) fn argument(name: &str) -> Self {
        Error::InvalidArgument(format!("`{name}` is missing or invalid")).into()
    }

    pub(crate) fn closed() -> Self {
        Error::Closed(ErrorCode::None).into()
    }

    /// Converts an error of a login. `Unauthenticated` means a wrong password there, and not a
    /// revoked device.
    pub(crate) fn entering(error: Error) -> Self {
        if error.is_signed_out() { Self::new("refused", error.code(), error.to_string(), 0) } else { error.into() }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let kind = match error.kind() {
            ErrorKind::Offline => "offline",
            ErrorKind::LoggedOut => "loggedOut",
            ErrorKind::Refused => "refused",
            ErrorKind::InvalidInput => "invalidInput",
            ErrorKind::NeedsConsent => "needsConsent",
            ErrorKind::NotFound => "notFound",
            ErrorKind::StoreBusy => "storeBusy",
            ErrorKind::StoreFailed => "storeFailed",
            ErrorKind::Closed => "closed",
            ErrorKind::Internal => "internal",
        };
        let message = match &error {
            // To an app, the small wasm is a device without keys.
            Error::Server { cause: Some(RefusalCause::EncryptionNotBuilt), .. } if LOADS_ENCRYPTION => {
                return Self::new(kind, ErrorCode::NoKeys, NO_KEYS.to_owned(), 0);
            }
            // The code and the risk are fields of their own, so that a page can show the text.
            Error::Server { message, .. } | Error::NeedsConsent { harm: message, .. } => message.clone(),
            error => error.to_string(),
        };
        // TypeScript has always had `unavailable` for a certificate. At a login, the core's code
        // would mean a wrong password.
        let code = if matches!(error, Error::Tls(_)) { ErrorCode::Unavailable } else { error.code() };
        let mut failure = Self::new(kind, code, message, error.retry_after_ms());
        if let Some(Value::Record(fields)) = Rc::get_mut(&mut failure.0) {
            if let Some(outage) = error.outage() {
                add(fields, "outage", Show::<app::Outage>::show(&outage));
            }
            if let Some(risk) = error.risk() {
                add(fields, "risk", Show::<app::Risk>::show(&risk));
            }
            if let Some(detail) = detail(error) {
                add(fields, "detail", detail);
            }
        }
        failure
    }
}

/// Returns `ErrorDetail` of `web/src/error.ts`.
fn detail(error: Error) -> Option<Value> {
    match error {
        Error::TooLong { what, .. } => Some(record! { "cause": "tooLong", "subject": what }),
        Error::Server { cause: Some(RefusalCause::FileTooLarge { name, limit }), .. } => {
            Some(record! { "cause": "fileTooLarge", "subject": name, "limit": describe_limit(limit) })
        }
        _ => None,
    }
}

impl From<Failure> for Value {
    fn from(failure: Failure) -> Self {
        Rc::unwrap_or_clone(failure.0)
    }
}

impl Value {
    /// Returns a field of a record as this type, or an error that names the field.
    pub(crate) fn get<'a, T: FromValue<'a>>(&'a self, name: &str) -> Result<T> {
        self.field(name).to().ok_or_else(|| Failure::argument(name))
    }
}
