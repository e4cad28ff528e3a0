//! The local state of a conversation, and its encoding in a store.

use bytes::Bytes;
use rove_protocol::error::DecodeError;
use rove_protocol::ids::{AccountId, MessageId, Seq};
use rove_protocol::message::{Field, Settings};
use rove_protocol::registry::Setting;
use rove_protocol::wire::{Reader, Wire};

use crate::encryption::{Many, stored};

// Released stores have each fact as a setting of the conversation, with these ids.
const DROPPED: u32 = u32::MAX - 9;
const JOURNAL: u32 = u32::MAX - 11;
const TIMER: u32 = u32::MAX - 13;
const PROTECTION: u32 = u32::MAX - 15;
const BACKDATED: u32 = u32::MAX - 31;
const RETENTION: u32 = u32::MAX - 41;
const SEEKS_LAST: u32 = u32::MAX - 43;
const BACKEND_SETTINGS: u32 = u32::MAX - 45;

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

/// A release that does not know `opened_runs` drops them, and so marks more messages as plain.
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

fn fact<T: Wire>(stored: &Settings, id: u32) -> Option<T> {
    T::take(&mut Reader::new(stored.get(Setting(id))?.clone())).ok()
}

impl DeviceRecord {
    /// Returns the column in which a store keeps this record and the settings of its conversation.
    pub fn encode(&self, settings: &Settings) -> Bytes {
        self.written_over(settings.clone()).to_bytes()
    }

    /// Divides a decoded column of [`DeviceRecord::encode`].
    pub fn split(stored: Settings) -> (Self, Settings) {
        let record = Self {
            is_dropped: stored.get(Setting(DROPPED)).is_some(),
            journal: fact(&stored, JOURNAL),
            timer: fact(&stored, TIMER),
            protection: fact(&stored, PROTECTION),
            backdated: fact(&stored, BACKDATED),
            retention_s: fact(&stored, RETENTION),
            seeks_last: stored.get(Setting(SEEKS_LAST)).is_some(),
            has_backend_settings: stored.get(Setting(BACKEND_SETTINGS)).is_some(),
        };
        (record, Self::default().written_over(stored))
    }

    /// An absent fact removes its id, so no setting of a server comes back as a fact.
    fn written_over(&self, settings: Settings) -> Settings {
        let facts = [
            (BACKEND_SETTINGS, self.has_backend_settings.then(|| true.to_bytes())),
            (SEEKS_LAST, self.seeks_last.then(|| true.to_bytes())),
            (RETENTION, self.retention_s.as_ref().map(Wire::to_bytes)),
            (BACKDATED, self.backdated.as_ref().map(Wire::to_bytes)),
            (PROTECTION, self.protection.as_ref().map(Wire::to_bytes)),
            (TIMER, self.timer.as_ref().map(Wire::to_bytes)),
            (JOURNAL, self.journal.as_ref().map(Wire::to_bytes)),
            (DROPPED, self.is_dropped.then(|| true.to_bytes())),
        ];
        let mut fields = settings.fields.into_vec();
        for (id, value) in facts {
            fields.retain(|field| field.id != id);
            fields.extend(value.map(|value| Field { id, value }));
        }
        Settings { fields: fields.into() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn released_column() -> Settings {
        let fields = [
            (Setting::Topic.0, b"boats".to_vec()),
            (0xffff_ffe0, vec![20, 21]),
            (0xffff_fff0, vec![2, 1, 9, 3, 4, 1, 0]),
            (0xffff_fff2, vec![5, 60]),
            (0xffff_fff4, vec![7, 8]),
            (0xffff_fff6, vec![1]),
        ];
        Settings { fields: fields.into_iter().map(|(id, value)| Field { id, value: value.into() }).collect() }
    }

    #[test]
    fn a_released_column_opens_and_is_written_unchanged() {
        let (record, settings) = DeviceRecord::split(released_column());
        let run = UnverifiedRun { author: AccountId(9), from: Seq(3), to: Seq(4), is_open: true };
        let expected = DeviceRecord {
            is_dropped: true,
            journal: Some(JournalProgress { done: MessageId(7), newest: MessageId(8) }),
            timer: Some(TimerChange { seq: Seq(5), seconds: 60 }),
            protection: Some(SeenProtection {
                plain_until: Seq(2),
                unverified: Many(vec![run]),
                ..SeenProtection::default()
            }),
            backdated: Some(BackdatedHead { id: MessageId(20), time_ms: 21 }),
            ..DeviceRecord::default()
        };
        assert_eq!(record, expected);
        assert_eq!(settings.fields.clone().into_vec(), [Setting::Topic.to_text("boats")]);
        assert_eq!(record.encode(&settings), released_column().to_bytes());
    }

    #[test]
    fn no_setting_of_a_server_comes_back_as_a_fact() {
        let column = DeviceRecord::default().encode(&released_column());
        assert_eq!(DeviceRecord::split(Wire::from_bytes(&column).unwrap()).0, DeviceRecord::default());
    }
}
