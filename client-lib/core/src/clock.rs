//! The time for expiries. A doubtful clock hides, and only a confirmed time erases.
//!
//! The device's clock and the server's can each be wrong. A time is *confirmed* when both have
//! reached it. From there it advances with the monotonic clock, also offline. The store keeps it
//! with the system's [`Uptime`], so the time between two runs counts too.
//!
//! | fault | hidden by | erased by |
//! |---|---|---|
//! | the device's clock is ahead | that clock, until a server contradicts it | the true time |
//! | the server's clock is ahead | that clock | the true time |
//! | one of them is set back, or stops | the true time | the true time |
//!
//! The confirmed time lacks the hours in which the system was off, until both clocks agree again.

use rove_protocol::ids::MessageId;
use rove_protocol::message::Event;

use crate::encryption::stored;

/// Two clocks agree within 1 min: more than a slow `Welcome` takes, or a clock drifts in a week.
pub(crate) const AGREE_MS: u64 = 60_000;
/// A crash forgets an eighth of the wait for the next erasure, within these bounds: 5 s and 10 min.
const SAVE_EVERY_MS: (u64, u64) = (5_000, 600_000);
/// A smaller correction than 1 s is the delay of a `Welcome`, and is not worth a write.
const JUMP_MS: u64 = 1_000;

/// The confirmed time, with the [`Uptime`] at that time. All is 0 if unknown.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct StoredClock {
    pub confirmed_ms: u64,
    pub boot: u64,
    pub uptime_ms: u64,
}
stored!(StoredClock { confirmed_ms, boot, uptime_ms });

/// A reading of a clock that runs from the system's boot, also during sleep, and cannot be set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Uptime {
    boot: u64,
    ms: u64,
}

impl Uptime {
    /// `boot` differs for each boot of each machine, or is 0 if the system does not tell.
    pub fn new(boot: u64, ms: u64) -> Self {
        Self { boot, ms }
    }
}

/// All times are those of the last event, in milliseconds of the Unix epoch.
#[derive(Debug, Default)]
pub(crate) struct Clock {
    monotonic_ms: Option<u64>,
    wall_ms: u64,
    /// By the last server of this run.
    server_ms: Option<u64>,
    has_session: bool,
    confirmed_ms: u64,
    uptime: Option<Uptime>,
    /// The reading that belongs to the next event.
    next_uptime: Option<Uptime>,
    /// The newest date from the server, in a store that has no confirmed time yet.
    dated_ms: u64,
    saved_ms: u64,
    /// True if the next run could not compute the confirmed time from the store.
    has_jumped: bool,
    is_stopping: bool,
}

impl Clock {
    pub(crate) fn load(stored: StoredClock, newest: MessageId) -> Self {
        let StoredClock { confirmed_ms, boot, uptime_ms: ms } = stored;
        Self {
            confirmed_ms,
            saved_ms: confirmed_ms,
            uptime: (ms > 0).then_some(Uptime { boot, ms }),
            dated_ms: if confirmed_ms == 0 { newest.millis() } else { 0 },
            ..Self::default()
        }
    }

    /// Returns the time up to which texts are erased.
    pub(crate) fn confirmed_ms(&self) -> u64 {
        self.confirmed_ms
    }

    /// Returns the time up to which texts are hidden. It goes back when a clock is corrected.
    pub(crate) fn hidden_ms(&self) -> u64 {
        let server_ms = self.server_ms.unwrap_or(0);
        let is_credible = self.has_session && self.confirmed_ms <= server_ms.saturating_add(AGREE_MS);
        self.confirmed_ms.max(server_ms).max(if is_credible { 0 } else { self.wall_ms })
    }

    /// Moves the date of a new event forwards, if a server whose clock is behind has cost it over
    /// half of its lifetime. Otherwise disappearing messages would be erased as they arrive.
    pub(crate) fn redate(&self, event: &mut Event) {
        let (Some(server_ms), Some(expires_ms)) = (self.server_ms, event.expires_ms()) else { return };
        let lag_ms = self.confirmed_ms.saturating_sub(server_ms);
        if server_ms < expires_ms && lag_ms > AGREE_MS.max((expires_ms - event.time_ms) / 2) {
            event.time_ms += lag_ms.min(self.confirmed_ms.saturating_sub(event.time_ms));
        }
    }

    /// Reads the uptime for the next event, if that is the first one or the system may have slept.
    pub(crate) fn offer_uptime(&mut self, monotonic_ms: u64, wall_ms: u64, read: &dyn Fn() -> Option<Uptime>) {
        let expected_ms = self.monotonic_ms.map(|last| self.wall_ms.saturating_add(monotonic_ms.saturating_sub(last)));
        if expected_ms.is_none_or(|expected_ms| expected_ms.abs_diff(wall_ms) > JUMP_MS) {
            self.next_uptime = read();
        }
    }

    /// Takes the device's clocks at an event.
    pub(crate) fn tick(&mut self, monotonic_ms: u64, wall_ms: u64) {
        let last_ms = self.monotonic_ms.replace(monotonic_ms);
        let passed_ms = last_ms.map_or(0, |last_ms| monotonic_ms.saturating_sub(last_ms));
        self.wall_ms = wall_ms;
        self.server_ms = self.server_ms.map(|ms| ms.saturating_add(passed_ms));
        self.confirmed_ms = self.confirmed_ms.saturating_add(passed_ms);
        self.confirmed_ms = self.confirmed_ms.max(std::mem::take(&mut self.dated_ms).min(wall_ms));
        self.uptime = self.uptime.map(|uptime| Uptime { ms: uptime.ms.saturating_add(passed_ms), ..uptime });
        match self.next_uptime.take() {
            Some(uptime) => self.take_uptime(uptime, last_ms.is_some()),
            // The stored uptime no longer belongs to the confirmed time.
            None if last_ms.is_none() => self.uptime = None,
            None => {}
        }
        if self.has_session {
            self.correct(self.confirmed_ms.max(self.server_ms.unwrap_or(0).min(wall_ms)));
        }
    }

    /// Adds the time in which the program did not run.
    fn take_uptime(&mut self, now: Uptime, is_same_run: bool) {
        let Some(before) = self.uptime.replace(now) else { return };
        if is_same_run || (now.boot != 0 && now.boot == before.boot) {
            self.confirmed_ms = self.confirmed_ms.saturating_add(now.ms.saturating_sub(before.ms));
            return;
        }
        let has_rebooted = now.boot != before.boot || now.ms < before.ms;
        let passed_ms = if has_rebooted { now.ms } else { now.ms - before.ms };
        // The store may have moved to another machine, so the device's clock has to agree.
        self.confirmed_ms = self.confirmed_ms.max(self.confirmed_ms.saturating_add(passed_ms).min(self.wall_ms));
        self.has_jumped |= has_rebooted;
    }

    /// Takes the time of a session's server.
    pub(crate) fn set_server(&mut self, server_ms: u64) {
        self.server_ms = Some(server_ms);
        self.has_session = true;
        self.correct(if server_ms.abs_diff(self.wall_ms) <= AGREE_MS {
            server_ms
        } else {
            // The median. It falls only if both clocks are behind it: they were both ahead before.
            self.confirmed_ms.clamp(server_ms.min(self.wall_ms), server_ms.max(self.wall_ms))
        });
    }

    pub(crate) fn end_session(&mut self) {
        self.has_session = false;
    }

    fn correct(&mut self, confirmed_ms: u64) {
        self.has_jumped |= self.confirmed_ms.abs_diff(confirmed_ms) > JUMP_MS;
        self.confirmed_ms = confirmed_ms;
    }

    /// Notes that the program may end after this event.
    pub(crate) fn stop(&mut self) {
        self.is_stopping = true;
    }

    /// Returns the clock, if the store needs it now. `next_ms` is the time of the
    /// next erasure, or `u64::MAX`.
    pub(crate) fn take_unsaved(&mut self, next_ms: u64) -> Option<StoredClock> {
        let every_ms = if std::mem::take(&mut self.is_stopping) {
            0
        } else {
            (next_ms.saturating_sub(self.confirmed_ms) / 8).clamp(SAVE_EVERY_MS.0, SAVE_EVERY_MS.1)
        };
        let is_due = next_ms < u64::MAX && self.confirmed_ms > self.saved_ms.saturating_add(every_ms);
        if !std::mem::take(&mut self.has_jumped) && !is_due {
            return None;
        }
        self.saved_ms = self.confirmed_ms;
        let Uptime { boot, ms } = self.uptime.unwrap_or(Uptime::new(0, 0));
        Some(StoredClock { confirmed_ms: self.confirmed_ms, boot, uptime_ms: ms })
    }
}

#[cfg(test)]
mod tests;
