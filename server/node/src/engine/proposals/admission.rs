//! Limits the queued commands of each partition.
//!
//! Commands are counted before they enter the channel to the driver. So a full partition does not
//! delay the others, and a command is rejected at once. The channel has room for all accepted
//! commands.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use crate::engine::error::ProposeError;

/// The admission of one partition. It is open at first: commands wait until a leader is elected.
pub(in crate::engine) struct Admission {
    closed: AtomicBool,
    commands: AtomicUsize,
    max_commands: AtomicUsize,
    bytes: AtomicUsize,
}

impl Admission {
    pub(in crate::engine) fn new(max_commands: usize) -> Self {
        Self { closed: false.into(), commands: 0.into(), max_commands: max_commands.into(), bytes: 0.into() }
    }

    /// Follows the partition's [`QueueLimit`](super::queue_limit::QueueLimit).
    pub(in crate::engine) fn set_max_commands(&self, max_commands: usize) {
        self.max_commands.store(max_commands, Ordering::Relaxed);
    }

    /// Counts a command of `size` bytes, or returns why it is rejected. Each counted command must
    /// be released with [`Admission::leave`].
    pub(in crate::engine) fn enter(&self, size: usize, max_bytes: usize) -> Result<(), ProposeError> {
        if self.closed.load(Ordering::Acquire) {
            return Err(ProposeError::NoLeader);
        }
        if self.commands.fetch_add(1, Ordering::Relaxed) >= self.max_commands.load(Ordering::Relaxed) {
            self.commands.fetch_sub(1, Ordering::Relaxed);
            return Err(ProposeError::Busy);
        }
        // A single command always fits. Its size was checked against the limit of one command.
        let before = self.bytes.fetch_add(size, Ordering::Relaxed);
        if before != 0 && before + size > max_bytes {
            self.bytes.fetch_sub(size, Ordering::Relaxed);
            self.commands.fetch_sub(1, Ordering::Relaxed);
            return Err(ProposeError::Busy);
        }
        Ok(())
    }

    /// Releases commands that are applied or have an unknown outcome.
    pub(in crate::engine) fn leave(&self, commands: usize, bytes: usize) {
        self.commands.fetch_sub(commands, Ordering::Relaxed);
        self.bytes.fetch_sub(bytes, Ordering::Relaxed);
    }

    /// Sets whether the partition accepts commands.
    pub(in crate::engine) fn set_open(&self, open: bool) {
        self.closed.store(!open, Ordering::Release);
    }

    pub(in crate::engine) fn is_open(&self) -> bool {
        !self.closed.load(Ordering::Acquire)
    }

    /// Returns the number of counted commands.
    pub(in crate::engine) fn queued(&self) -> usize {
        self.commands.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_closed_admission_rejects_until_it_is_open_again() {
        let admission = Admission::new(1);
        admission.set_open(false);
        assert_eq!((admission.enter(1, 1), admission.is_open()), (Err(ProposeError::NoLeader), false));
        admission.set_open(true);
        assert_eq!((admission.enter(1, 1), admission.is_open()), (Ok(()), true));
    }

    #[test]
    fn commands_and_bytes_are_limited_until_they_are_released() {
        let admission = Admission::new(2);
        assert_eq!(admission.enter(10, 15), Ok(()));
        assert_eq!(admission.enter(10, 15), Err(ProposeError::Busy), "bytes");
        assert_eq!(admission.enter(5, 15), Ok(()));
        assert_eq!(admission.enter(0, 15), Err(ProposeError::Busy), "commands");
        admission.leave(2, 15);
        assert_eq!((admission.queued(), admission.enter(15, 15)), (0, Ok(())));
    }
}
