//! Measures how promptly this node gets a processor, and how long its log takes for a write.

use std::time::Duration;

/// A tick that is later than this follows a suspension of the process, which says nothing about the
/// next seconds.
const SUSPENDED: Duration = Duration::from_secs(2);

/// Each tick forgets this part of an old measurement: half of it within nine seconds.
const FORGETS: u32 = 256;

#[derive(Debug, Default)]
pub(super) struct Pace {
    last_tick: Option<Duration>,
    pause: Duration,
    /// The times of the last two writes.
    syncs: [Duration; 2],
}

impl Pace {
    /// Notes a tick that was due one `interval` after the last one.
    pub(super) fn tick(&mut self, now: Duration, interval: Duration) {
        let late = self.last_tick.replace(now).map(|last| now.saturating_sub(last + interval)).unwrap_or_default();
        self.pause -= self.pause / FORGETS;
        if late < SUSPENDED {
            self.pause = self.pause.max(late);
        }
        // An idle disk may have been repaired.
        self.syncs = self.syncs.map(|time| time.saturating_sub(time / FORGETS));
    }

    pub(super) fn written(&mut self, time: Duration) {
        self.syncs = [self.syncs[1], time];
    }

    /// Returns the longest recent delay of a tick.
    pub(super) fn pause(&self) -> Duration {
        self.pause
    }

    /// Returns the time of a write. One slow write does not count.
    pub(super) fn sync(&self) -> Duration {
        self.syncs[0].min(self.syncs[1])
    }
}
