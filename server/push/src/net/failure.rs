//! The reasons for which a request has no response.

use std::error::Error;

pub(super) type AnyError = Box<dyn Error + Send + Sync>;

/// An error that prevented a response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Failure {
    /// The address is not allowed. A retry is useless.
    #[error("{0}")]
    Refused(String),
    /// The network, the proxy or the service failed. A retry may succeed.
    #[error("{0}")]
    Later(String),
}

impl Failure {
    /// Describes the error of a request, or returns the failure of its connection.
    pub(super) fn of(error: &(dyn Error + 'static)) -> Self {
        let cause = cause(error);
        cause.downcast_ref().cloned().unwrap_or_else(|| Self::Later(format!("no answer: {cause}")))
    }
}

/// Returns the innermost cause. The outer ones only name the operation.
pub(super) fn cause<'a>(error: &'a (dyn Error + 'static)) -> &'a (dyn Error + 'static) {
    inner(error).map_or(error, cause)
}

/// Returns the cause of an error. `source` of an I/O error would skip the error that it wraps.
fn inner<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a (dyn Error + 'static)> {
    match error.downcast_ref::<std::io::Error>() {
        Some(error) => Some(error.get_ref()?),
        None => error.source(),
    }
}
