//! Functions of the operating system: time, randomness, file locks and errors.

use std::fs::File;
use std::io;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use rove_client_core::error::{DeviceFailure, Error, Obstacle};

/// Returns the condition of the device behind an error of the system.
pub(crate) fn obstacle(error: &io::Error) -> Option<Obstacle> {
    use io::ErrorKind::{PermissionDenied, QuotaExceeded, ReadOnlyFilesystem, StorageFull};
    match error.kind() {
        StorageFull | QuotaExceeded => Some(Obstacle::DiskFull),
        PermissionDenied | ReadOnlyFilesystem => Some(Obstacle::NoPermission),
        _ => None,
    }
}

/// Returns the error for a failed access to the disk. `what` names the file or the step.
pub(crate) fn disk_error(what: impl std::fmt::Display, error: &io::Error) -> Error {
    Error::Store(DeviceFailure::new(format!("{what}: {error}"), obstacle(error)))
}

/// Returns bytes that cannot be guessed.
#[allow(clippy::disallowed_methods, reason = "I/O code may use random numbers")]
pub(crate) fn random_bytes<const N: usize>() -> [u8; N] {
    rand::random()
}

#[allow(clippy::disallowed_methods, reason = "I/O code may use random numbers")]
pub(crate) fn random() -> u64 {
    rand::random()
}

/// Returns the user's clock in milliseconds of the Unix epoch. For display only, because it can
/// jump.
#[allow(clippy::disallowed_methods, reason = "I/O code may read the clock")]
pub(crate) fn wall_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

#[allow(clippy::disallowed_methods, reason = "I/O code may read the clock")]
pub(crate) fn instant() -> Instant {
    Instant::now()
}

/// Locks a file until it is closed. Returns false if it is locked already, by another process or
/// through another handle of this one.
///
/// Works like `File::try_lock`, which does not exist on Android.
#[cfg(unix)]
pub(crate) fn try_lock(file: &File) -> io::Result<bool> {
    use rustix::fs::{FlockOperation, flock};
    match flock(file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(true),
        Err(rustix::io::Errno::WOULDBLOCK) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Releases the lock of a file that stays open.
pub(crate) fn unlock(file: &File) {
    #[cfg(unix)]
    let unlocked = rustix::fs::flock(file, rustix::fs::FlockOperation::Unlock).is_ok();
    #[cfg(not(unix))]
    let unlocked = file.unlock().is_ok();
    if !unlocked {
        tracing::warn!("could not release a file lock; it is held until the file is closed");
    }
}

/// Locks a file until it is closed. Returns false if it is locked already.
#[cfg(not(unix))]
pub(crate) fn try_lock(file: &File) -> io::Result<bool> {
    match file.try_lock() {
        Ok(()) => Ok(true),
        Err(std::fs::TryLockError::WouldBlock) => Ok(false),
        Err(std::fs::TryLockError::Error(error)) => Err(error),
    }
}
