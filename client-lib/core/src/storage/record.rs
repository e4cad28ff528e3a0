//! The local state of a conversation, and its encoding in a store.

use rove_protocol::error::DecodeError;
use rove_protocol::ids::{AccountId, MessageId, Seq};
use rove_protocol::wire::{Reader, Wire};

use crate::encryption::{Many, stored};
use crate::fields::{put_flag, put_optional, take_flag, take_optional};

/// The facts about a conversation that are stored and never sent.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct DeviceRecord {
    /// The server has deleted the group, and the device has only this empty row of it.
    pub(crate) is_dropped: bool,
    pub(crate) journal: Option<JournalProgress>,
    pub(crate) timer: Option<TimerChange>,
    pub(crate) protection: Option<SeenProtection>,
    pub(crate) backdated: Option<BackdatedHead>,
    /// The seconds of the last opened message that had only the server's retention.
    pub(crate) retention_s: Option<u64>,
    /// The last message has expired, and the store was not searched for an earlier one yet.
    pub(crate) seeks_last: bool,
    /// The settings `Key` and `Preserve` come from a server that lets only the backend write them.
    pub(crate) has_backend_settings: bool,
}

/// A new field goes at the end.
impl Wire for DeviceRecord {
    fn put(&self, out: &mut Vec<u8>) {
        put_flag(self.has_backend_settings, out);
        put_flag(self.seeks_last, out);
        put_optional(self.retention_s.as_ref(), out);
        put_optional(self.backdated.as_ref(), out);
        put_optional(self.protection.as_ref(), out);
        put_optional(self.timer.as_ref(), out);
        put_optional(self.journal.as_ref(), out);
        put_flag(self.is_dropped, out);
    }

    fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
        Ok(Self {
            has_backend_settings: take_flag(reader),
            seeks_last: take_flag(reader),
            retention_s: take_optional(reader),
            backdated: take_optional(reader),
            protection: take_optional(reader),
            timer: take_optional(reader),
            journal: take_optional(reader),
            is_dropped: take_flag(reader),
        })
    }
}

/// How far the device has followed the server's journal of erasures.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct JournalProgress {
    /// The device has no text that the journal names up to here.
    pub(crate) done: MessageId,
    pub(crate) newest: MessageId,
}
stored!(JournalProgress { done, newest });

/// The last change of the timer that the user has seen. 0 seconds turn it off.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TimerChange {
    pub(crate) seq: Seq,
    pub(crate) seconds: u64,
}
stored!(TimerChange { seq, seconds });

/// The messages of an encrypted conversation that were plain or unverified.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct SeenProtection {
    /// The app has got no plain text with a higher seq.
    pub(crate) plain_until: Seq,
    pub(crate) unverified: Many<UnverifiedRun>,
    /// True if the store is older than this record. Each read then corrects `plain_until`.
    pub(crate) is_guessed: bool,
    /// The seqs up to `plain_until` that have no plain text.
    pub(crate) opened_runs: Vec<OpenedRun>,
}

impl Wire for SeenProtection {
    fn put(&self, out: &mut Vec<u8>) {
        self.plain_until.put(out);
        self.unverified.put(out);
        self.is_guessed.put(out);
        if !self.opened_runs.is_empty() {
            Many(self.opened_runs.clone()).put(out);
        }
    }

    fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
        Ok(Self {
            plain_until: Wire::take(reader)?,
            unverified: Wire::take(reader)?,
            is_guessed: Wire::take(reader)?,
            opened_runs: if reader.remaining() > 0 { Many::take(reader)?.0 } else { Vec::new() },
        })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OpenedRun {
    pub(crate) from: Seq,
    pub(crate) to: Seq,
}
stored!(OpenedRun { from, to });

/// The messages of an author in a range of seqs. The author 0 stands for all.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct UnverifiedRun {
    pub(crate) author: AccountId,
    pub(crate) from: Seq,
    pub(crate) to: Seq,
    /// True until the author's next verified message.
    pub(crate) is_open: bool,
}
stored!(UnverifiedRun { author, from, to, is_open });

/// The last imported event that was the head, with its original time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct BackdatedHead {
    pub(crate) id: MessageId,
    pub(crate) time_ms: u64,
}
stored!(BackdatedHead { id, time_ms });
