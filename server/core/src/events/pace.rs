//! Decides the size of the calls to a receiver, their pauses, and when an event loses its content.

use rove_protocol::backoff::Backoff;

/// The pause after a failure doubles from 0.25 s to 30 s. A receiver that is back waits no longer.
const PAUSE_MS: Backoff<u64> = Backoff::new(250, 30_000);
/// Calls that must succeed in a row before the size doubles again.
const GROW_AFTER: u32 = 16;
/// A receiver that refuses an event of this size has another problem than the size.
const SMALL_EVENT: usize = 4_096;
/// Refusals of one event before it goes without its content, if no other call shows that the
/// receiver works. They take 8 s, so a short fault of the receiver costs no content.
const REFUSALS: u32 = 6;
/// If the receiver refuses the short forms too, it refuses everything, for example because its
/// secret is wrong. They are then tried only after this many refusals: every half hour.
const REFUSALS_BETWEEN_TRIES: u32 = 64;

/// The result of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    Accepted,
    /// Status 413.
    TooLarge,
    /// A status with which firewalls reject a body.
    Refused,
    /// Any other status, or none. `retry_after_ms` is 0 unless the receiver names a time.
    Failed {
        retry_after_ms: u64,
    },
}

impl Answer {
    pub fn of_status(status: u16, retry_after_ms: u64) -> Self {
        match status {
            200..=299 => Self::Accepted,
            413 => Self::TooLarge,
            400 | 403 | 406 if retry_after_ms == 0 => Self::Refused,
            _ => Self::Failed { retry_after_ms },
        }
    }
}

/// How much of an event a call has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EventForm {
    Whole,
    /// Without the content.
    Truncated,
    /// Also without the app's ids, which users may have chosen.
    Bare,
}

/// The size of the calls to a receiver, and the pauses between them.
///
/// Every failure halves the size: a receiver may also time out or hang up because of it.
#[derive(Debug, Clone)]
pub struct Pace {
    bytes: usize,
    form: EventForm,
    successes: u32,
    pause_ms: u64,
    /// The refusals of the whole first event.
    refusals: u32,
    /// True if the receiver has accepted another call since the last of them.
    receiver_works: bool,
}

impl Default for Pace {
    fn default() -> Self {
        Self {
            bytes: Self::BYTES,
            form: EventForm::Whole,
            successes: 0,
            pause_ms: 0,
            refusals: 0,
            receiver_works: false,
        }
    }
}

impl Pace {
    /// Limit of the events of a call, in bytes of JSON. Express accepts 100 kB by default.
    pub const BYTES: usize = 96_000;

    /// Returns the bytes for the events of the next call. Its first event may exceed them.
    pub fn bytes(&self) -> usize {
        if self.form == EventForm::Whole && self.refusals == 0 { self.bytes } else { 0 }
    }

    pub fn form(&self) -> EventForm {
        self.form
    }

    /// Notes that the receiver has accepted a call with other events.
    pub(super) fn other_accepted(&mut self) {
        self.receiver_works = self.refusals > 0;
    }

    /// Forgets the first event, because another lane has taken it.
    pub(super) fn pass_event(&mut self) {
        self.form = EventForm::Whole;
        self.refusals = 0;
        self.receiver_works = false;
    }

    /// Notes the answer to a call with so many events and bytes. Returns the pause before the next
    /// call, in milliseconds.
    pub fn answered(&mut self, answer: Answer, events: usize, bytes: usize) -> u64 {
        let least_ms = match answer {
            Answer::Accepted => {
                self.pass_event();
                self.pause_ms = 0;
                self.successes = (self.successes + 1) % GROW_AFTER;
                if self.successes == 0 {
                    self.bytes = (self.bytes * 2).min(Self::BYTES);
                }
                return 0;
            }
            Answer::TooLarge | Answer::Refused => 0,
            Answer::Failed { retry_after_ms } => retry_after_ms,
        };
        self.successes = 0;
        if events > 1 {
            self.bytes = bytes / 2;
        }
        self.form = if events == 1 { self.form_after(answer, bytes) } else { EventForm::Whole };
        let has_shrunk = events > 1 || self.form != EventForm::Whole;
        if has_shrunk && matches!(answer, Answer::TooLarge | Answer::Refused) {
            return 0;
        }
        self.pause_ms = PAUSE_MS.after(self.pause_ms).max(least_ms).min(PAUSE_MS.longest);
        self.pause_ms
    }

    /// Returns the next form of a single event that was not accepted.
    fn form_after(&mut self, answer: Answer, bytes: usize) -> EventForm {
        match (answer, self.form) {
            (Answer::TooLarge, EventForm::Whole) if bytes > SMALL_EVENT => EventForm::Truncated,
            (Answer::TooLarge | Answer::Refused, EventForm::Whole) => {
                self.refusals += 1;
                let is_due = self.refusals % REFUSALS_BETWEEN_TRIES == REFUSALS;
                if std::mem::take(&mut self.receiver_works) || is_due { EventForm::Truncated } else { EventForm::Whole }
            }
            (Answer::Refused, EventForm::Truncated) => EventForm::Bare,
            _ => EventForm::Whole,
        }
    }
}
