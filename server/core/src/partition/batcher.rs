//! Combines queued commands into log entries.
//!
//! There is no timer. When the log has room, all queued commands become one batch, up to the limits
//! below. Only a few batches are in flight at once. Under load, the next batch grows while they are
//! replicated. Without load, a command is proposed at once and alone.

use std::collections::VecDeque;

use crate::command::{Batch, Envelope};

/// The most bytes of commands in one batch. A full batch is sent to a follower in one message, and
/// its write takes about as long as the sync of the disk. In a larger batch, the first command
/// would only wait for the last.
pub const MAX_BATCH_BYTES: usize = 512 * 1024;

/// The most commands in one batch. Limits the time to apply a batch of tiny commands to a few
/// milliseconds.
pub const MAX_BATCH_COMMANDS: usize = 4_096;

/// The most batches that are proposed and not committed on a LAN: one that the disk or the network
/// is busy with, and one that is ready when it has finished.
pub const MAX_UNCOMMITTED_BATCHES: u64 = 2;

/// The commands of one partition that wait for room in its log. The owner limits their number.
#[derive(Default)]
pub struct Batcher {
    queue: VecDeque<Envelope>,
}

/// A batch and its size.
#[derive(Debug, PartialEq, Eq)]
pub struct Taken {
    pub batch: Batch,
    /// Bytes of all its commands.
    pub bytes: usize,
}

impl Batcher {
    pub fn push(&mut self, envelope: Envelope) {
        self.queue.push_back(envelope);
    }

    pub fn len(&self) -> usize {
        self.queue.len()
    }

    pub fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Returns the next batch, or `None` if no command is queued or the log has no room.
    /// `uncommitted` is the number of entries in the log that are not committed.
    ///
    /// `now_ms` is the leader's clock. The timestamp of a batch is never lower than that of the
    /// previous one.
    pub fn take(&mut self, now_ms: u64, uncommitted: u64) -> Option<Taken> {
        if self.queue.is_empty() || uncommitted >= MAX_UNCOMMITTED_BATCHES {
            return None;
        }
        let mut bytes = 0;
        let mut count = 0;
        for envelope in self.queue.iter().take(MAX_BATCH_COMMANDS) {
            let with_this = bytes + envelope.command.len();
            // A batch has at least one command, however large.
            if count > 0 && with_this > MAX_BATCH_BYTES {
                break;
            }
            bytes = with_this;
            count += 1;
        }
        let commands = self.queue.drain(..count).collect();
        Some(Taken { batch: Batch { time_ms: now_ms, commands }, bytes })
    }

    /// Empties the queue. Used when the replica no longer leads.
    pub fn drain(&mut self) -> impl Iterator<Item = Envelope> + '_ {
        self.queue.drain(..)
    }

    /// Puts a batch that the log has rejected back at the front of the queue.
    pub fn put_back(&mut self, taken: Taken) {
        for envelope in taken.batch.commands.into_iter().rev() {
            self.queue.push_front(envelope);
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::command::Origin;

    fn envelope(size: usize) -> Envelope {
        Envelope { origin: Origin::NONE, command: Bytes::from(vec![0; size]) }
    }

    fn filled(sizes: &[usize]) -> Batcher {
        let mut batcher = Batcher::default();
        for size in sizes {
            batcher.push(envelope(*size));
        }
        batcher
    }

    #[test]
    fn all_queued_commands_become_one_batch() {
        let mut batcher = filled(&[10, 20, 30]);
        let taken = batcher.take(7, 0).unwrap();
        assert_eq!((taken.batch.commands.len(), taken.bytes, taken.batch.time_ms), (3, 60, 7));
        assert_eq!(batcher.take(8, 0), None);
    }

    #[test]
    fn no_batch_is_taken_while_two_are_uncommitted() {
        let mut batcher = filled(&[1]);
        assert_eq!(batcher.take(1, 2), None);
        assert!(batcher.take(1, 1).is_some());
    }

    #[test]
    fn a_batch_is_bounded_in_bytes_and_in_commands_but_never_empty() {
        let mut batcher = filled(&[MAX_BATCH_BYTES + 1, MAX_BATCH_BYTES, 1]);
        let sizes: Vec<usize> = std::iter::from_fn(|| batcher.take(1, 0)).map(|taken| taken.bytes).collect();
        assert_eq!(sizes, [MAX_BATCH_BYTES + 1, MAX_BATCH_BYTES, 1]);
        let mut many = filled(&vec![0; MAX_BATCH_COMMANDS + 1]);
        assert_eq!(many.take(1, 0).unwrap().batch.commands.len(), MAX_BATCH_COMMANDS);
        assert_eq!(many.len(), 1);
    }

    #[test]
    fn a_batch_that_is_put_back_is_taken_first() {
        let mut batcher = filled(&[1, 2]);
        let taken = batcher.take(1, 0).unwrap();
        batcher.push(envelope(3));
        batcher.put_back(taken);
        let sizes: Vec<usize> = batcher.drain().map(|envelope| envelope.command.len()).collect();
        assert_eq!(sizes, [1, 2, 3]);
    }
}
