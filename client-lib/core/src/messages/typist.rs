//! Decides when to tell the other members that the user has begun or stopped to type.

/// How often a start is repeated: twice in the six seconds for which it counts.
const REPEAT_MS: u64 = 3_000;
/// How long a stop waits for a post, whose event says the same. Apps report the stop first.
const STOP_WAIT_MS: u64 = 250;
/// How long it then waits for that event. The server may refuse the post.
const EVENT_WAIT_MS: u64 = 1_000;
/// The event of a post may overtake a start that is younger than this. Then the stop is needed.
const OVERTAKEN_MS: u64 = 100;

#[derive(Debug, Default)]
pub(crate) struct Typist {
    /// When the last start was sent, unless it has ended.
    started_ms: Option<u64>,
    stop_ms: Option<u64>,
}

impl Typist {
    /// Handles a key press. Returns whether to send a start.
    pub(crate) fn start(&mut self, now_ms: u64) -> bool {
        let is_due = self.stop_ms.take().is_some() || self.started_ms.is_none_or(|at_ms| at_ms + REPEAT_MS <= now_ms);
        if is_due {
            self.started_ms = Some(now_ms);
        }
        is_due
    }

    /// Handles the end of the typing. Returns whether to send a stop now.
    pub(crate) fn stop(&mut self, now_ms: u64, may_wait: bool) -> bool {
        let Some(at_ms) = self.started_ms.take().filter(|at_ms| now_ms < at_ms + 2 * REPEAT_MS) else { return false };
        self.stop_ms = (may_wait && at_ms + OVERTAKEN_MS <= now_ms).then_some(now_ms + STOP_WAIT_MS);
        self.stop_ms.is_none()
    }

    /// Notes that a post was sent.
    pub(crate) fn posted(&mut self, now_ms: u64) {
        let started_ms = self.started_ms.take_if(|at_ms| *at_ms + OVERTAKEN_MS <= now_ms);
        self.stop_ms = self.stop_ms.or(started_ms).map(|_| now_ms + EVENT_WAIT_MS);
    }

    /// Notes the event of a post, which the other members get too.
    pub(crate) fn appended(&mut self) {
        self.stop_ms = None;
    }

    /// Returns when a waiting stop is due.
    pub(crate) fn stop_ms(&self) -> Option<u64> {
        self.stop_ms
    }

    /// Returns whether a waiting stop is due by this time, and forgets it then.
    pub(crate) fn take_stop(&mut self, by_ms: u64) -> bool {
        self.stop_ms.take_if(|at_ms| *at_ms <= by_ms).is_some()
    }
}
