//! Decides what the leader of a partition sends to the webhook of a back end, and when.

use rove_protocol::backoff::Backoff;
use rove_protocol::ids::PartitionId;

use super::gap::{Gap, Reader};
use crate::command::ConversationCommand;
use crate::command::event_table::{EventTableChange, Progress};
use crate::conversation::ReadError;
use crate::conversation::event_table::{EventTable, Listed};
use crate::store::StateRead;

/// Limit of the events of a call: more than fit into its bytes.
const EVENTS: usize = 256;
/// Limit of the characters of a stored error.
const ERROR: usize = 200;
/// The pause after a failure doubles from 0.25 s to 30 s. A receiver that is back waits no longer.
const PAUSE_MS: Backoff<u64> = Backoff::new(250, 30_000);
/// Calls that must succeed in a row before the size doubles again.
const GROW_AFTER: u32 = 16;
/// A receiver that refuses an event of this size has another problem than the size.
const SMALL_EVENT: usize = 4_096;

/// The content of the next call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Due {
    Nothing,
    Gap(Gap),
    Events(Vec<Listed>),
}

/// The backlog of a webhook in one partition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Lag {
    pub waiting: u64,
    /// The time of the oldest waiting event.
    pub oldest_ms: Option<u64>,
    /// Events that were lost, and whose gap the receiver has not accepted yet.
    pub expired: u64,
    pub error: Option<String>,
}

/// A webhook in one partition. Each store that it reads must be a snapshot.
#[derive(Debug, Clone)]
pub struct Webhook {
    reader: Reader,
    partition: PartitionId,
    progress: Progress,
    stored: Option<Progress>,
}

impl Webhook {
    /// Continues where the last leader has settled. A webhook that was never served begins with the
    /// oldest event that was kept when it was switched on, at `since_ms`.
    pub fn resume(
        store: &impl StateRead,
        partition: PartitionId,
        reader: Reader,
        since_ms: u64,
    ) -> Result<Self, ReadError> {
        let row = EventTable::open(store, partition, reader.backend)?.row;
        let progress = row.webhook.clone().unwrap_or_else(|| Progress {
            settled: Some(row.trimmed).filter(|trimmed| trimmed.id.millis() < since_ms).unwrap_or_default(),
            restored_ms: if reader.restored_ms() < reader.created_ms { reader.restored_ms() } else { 0 },
            error: None,
        });
        Ok(Self { reader, partition, progress, stored: row.webhook })
    }

    pub fn due(&self, store: &impl StateRead) -> Result<Due, ReadError> {
        let Progress { settled, restored_ms, .. } = self.progress;
        let table = EventTable::open(store, self.partition, self.reader.backend)?;
        if let Some(gap) =
            Gap::of_restore(self.reader.restore, restored_ms).or(Gap::of_trimming(settled, table.row.trimmed))
        {
            return Ok(Due::Gap(gap));
        }
        let events = table.after(settled.number, EVENTS)?;
        Ok(if events.is_empty() { Due::Nothing } else { Due::Events(events) })
    }

    /// Notes that the receiver has accepted a gap, or the first of the due events.
    pub fn accepted(&mut self, sent: &Due) {
        let progress = &mut self.progress;
        progress.error = None;
        match sent {
            Due::Nothing => {}
            Due::Gap(Gap::Restored(restore)) => progress.restored_ms = restore.restored_ms,
            Due::Gap(Gap::Expired { up_to, .. }) => progress.settled = *up_to,
            Due::Events(events) => progress.settled = events.last().map_or(progress.settled, |last| last.position),
        }
    }

    /// Notes a failed call. Returns whether the last call had another result.
    pub fn failed(&mut self, error: &str) -> bool {
        let error = error.chars().filter(|letter| !letter.is_control()).take(ERROR).collect();
        self.progress.error.replace(error) != self.progress.error
    }

    /// Returns the command that stores the progress, unless the log has it.
    pub fn unstored(&self) -> Option<ConversationCommand> {
        let change =
            (self.stored.as_ref() != Some(&self.progress)).then(|| EventTableChange::Settle(self.progress.clone()))?;
        Some(ConversationCommand::EventTable { backend: self.reader.backend, change })
    }

    /// Notes that the command of [`Webhook::unstored`] was applied.
    pub fn mark_stored(&mut self) {
        self.stored = Some(self.progress.clone());
    }

    pub fn lag(&self, store: &impl StateRead) -> Result<Lag, ReadError> {
        let table = EventTable::open(store, self.partition, self.reader.backend)?;
        let passed = self.progress.settled.number.max(table.row.trimmed.number);
        Ok(Lag {
            waiting: table.row.last.number.saturating_sub(passed),
            oldest_ms: table.after(passed, 1)?.first().map(|event| event.position.id.millis()),
            expired: passed - self.progress.settled.number,
            error: self.progress.error.clone(),
        })
    }
}

/// The result of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    Accepted,
    /// Status 413.
    TooLarge,
    /// Any other status, or none. `retry_after_ms` is 0 unless the receiver names a time.
    Failed {
        retry_after_ms: u64,
    },
}

/// The size of the calls to a receiver, and the pauses between them.
///
/// Every failure halves the size: a receiver may also time out or hang up because of it.
#[derive(Debug, Clone)]
pub struct Pace {
    bytes: usize,
    truncates: bool,
    successes: u32,
    pause_ms: u64,
}

impl Default for Pace {
    fn default() -> Self {
        Self { bytes: Self::BYTES, truncates: false, successes: 0, pause_ms: 0 }
    }
}

impl Pace {
    /// Limit of the events of a call, in bytes of JSON. Express accepts 100 kB by default.
    pub const BYTES: usize = 96_000;

    /// Returns the bytes for the events of the next call. Its first event may exceed them.
    pub fn bytes(&self) -> usize {
        if self.truncates { 0 } else { self.bytes }
    }

    /// Returns whether the next event must go without its content. Otherwise one large message
    /// would hold up all later events.
    pub fn truncates(&self) -> bool {
        self.truncates
    }

    /// Notes the answer to a call with so many events and bytes. Returns the pause before the next
    /// call, in milliseconds.
    pub fn answered(&mut self, answer: Answer, events: usize, bytes: usize) -> u64 {
        let least_ms = match answer {
            Answer::Accepted => {
                (self.truncates, self.pause_ms, self.successes) = (false, 0, (self.successes + 1) % GROW_AFTER);
                if self.successes == 0 {
                    self.bytes = (self.bytes * 2).min(Self::BYTES);
                }
                return 0;
            }
            Answer::TooLarge => 0,
            Answer::Failed { retry_after_ms } => retry_after_ms,
        };
        self.successes = 0;
        if events > 1 {
            self.bytes = bytes / 2;
        }
        self.truncates = answer == Answer::TooLarge && events == 1 && bytes > SMALL_EVENT && !self.truncates;
        if answer == Answer::TooLarge && (events > 1 || self.truncates) {
            return 0;
        }
        self.pause_ms = PAUSE_MS.after(self.pause_ms).max(least_ms).min(PAUSE_MS.longest);
        self.pause_ms
    }
}
