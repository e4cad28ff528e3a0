//! The clocks of a node: the system's wall clock, the steady clock that follows it, and the time
//! that the node is [sure of](rove_core::cluster::time_gap).
//!
//! `ROVE_CLOCK_AHEAD_MS=3600000` sets the wall clock one hour ahead, and the node accepts this time
//! at its start. `ROVE_CLOCK_AHEAD_MS=@FILE` reads the number from a file each time, so that a test
//! can let the clock jump. Only debug builds support this.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use parking_lot::Mutex;
use rove_core::cluster::steady_clock::{Others, SteadyClock};
use rove_core::cluster::time_gap::{AGREE_MS, Doubt, LastTime, Support, TimeGap};
use rove_core::node::Now;
use rove_protocol::ids::{AccountId, NodeId};

use super::config::NodeConfig;
use super::error::StartError;
use crate::storage::notes::{NoteFile, time_file};

#[cfg(debug_assertions)]
const VARIABLE: &str = "ROVE_CLOCK_AHEAD_MS";

#[derive(Debug)]
pub struct Clock {
    started: Instant,
    times: Mutex<Times>,
    /// Locked during a write.
    file: Mutex<NoteFile<LastTime>>,
    #[cfg(debug_assertions)]
    ahead: Option<String>,
}

#[derive(Debug)]
struct Times {
    steady: SteadyClock,
    gap: TimeGap,
}

impl Times {
    fn new(last: Option<LastTime>, wall_ms: u64) -> Self {
        Self { steady: SteadyClock::new(wall_ms, Duration::ZERO), gap: TimeGap::new(last, wall_ms) }
    }
}

impl Clock {
    /// Starts the clocks of a node in a cluster of `nodes` nodes.
    pub(super) fn start(config: &NodeConfig, nodes: usize) -> Result<Self, StartError> {
        let file = time_file(&config.data_dir);
        let stored = file.read();
        let last = if config.trusts_clock { None } else { stored };
        let clock = Self {
            started: Instant::now(),
            times: Mutex::new(Times::new(None, 0)),
            file: Mutex::new(file),
            #[cfg(debug_assertions)]
            ahead: std::env::var(VARIABLE).ok(),
        };
        #[cfg(debug_assertions)]
        if clock.ahead.is_some() && clock.ahead_ms().is_none() {
            return Err(StartError::Config(format!("{VARIABLE} is not a number of milliseconds")));
        }
        #[cfg(debug_assertions)]
        let last = if clock.ahead.as_ref().is_none_or(|ahead| ahead.starts_with('@')) { last } else { None };
        let wall_ms = clock.wall_ms();
        *clock.times.lock() = Times::new(last, wall_ms);
        clock.look(wall_ms, &Others { nodes, ..Others::default() }, &[]);
        Ok(clock)
    }

    #[cfg(debug_assertions)]
    fn ahead_ms(&self) -> Option<i64> {
        let text = self.ahead.as_deref()?;
        match text.strip_prefix('@') {
            Some(file) => std::fs::read_to_string(file).ok()?.trim().parse().ok(),
            None => text.parse().ok(),
        }
    }

    #[cfg(not(debug_assertions))]
    #[allow(clippy::unused_self, reason = "a debug build reads a variable")]
    fn ahead_ms(&self) -> Option<i64> {
        None
    }

    /// Returns the wall clock, which may jump.
    #[allow(clippy::disallowed_methods, reason = "the shell reads the clock for the core")]
    pub fn wall_ms(&self) -> u64 {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        u64::try_from(since.as_millis()).unwrap_or(u64::MAX).saturating_add_signed(self.ahead_ms().unwrap_or(0))
    }

    /// Returns the milliseconds since the start, by a clock that nobody can set.
    pub fn monotonic_ms(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// See [`TimeGap::now_ms`].
    pub(super) fn now_ms(&self) -> u64 {
        self.times.lock().gap.now_ms(self.monotonic_ms())
    }

    /// Returns the time of an event that happens at `clock` of the driver.
    pub(super) fn for_event(&self, clock: Duration) -> Now {
        let times = self.times.lock();
        let at_ms = self.monotonic_ms();
        let time_ms = times.steady.known_ms(Duration::from_millis(at_ms)).map(|_| times.gap.now_ms(at_ms));
        Now { clock, time_ms, dates_ahead_ms: times.gap.dates_ahead_ms(at_ms) }
    }

    /// See [`TimeGap::begin_dating`].
    pub(super) fn begin_dating(&self) -> bool {
        self.times.lock().gap.begin_dating(self.monotonic_ms())
    }

    /// Returns [`SteadyClock::known_ms`], and whether the node doubts that time.
    pub fn steady_ms(&self) -> (Option<u64>, bool) {
        let times = self.times.lock();
        (times.steady.known_ms(self.started.elapsed()), times.gap.doubt(self.monotonic_ms()).is_some())
    }

    /// See [`TimeGap::earliest_ms`].
    pub fn earliest_ms(&self) -> u64 {
        self.times.lock().gap.earliest_ms(self.monotonic_ms())
    }

    /// See [`TimeGap::margin_ms`].
    pub fn margin_ms(&self) -> u64 {
        self.times.lock().gap.margin_ms(self.monotonic_ms())
    }

    pub fn doubt(&self) -> Option<Doubt> {
        self.times.lock().gap.doubt(self.monotonic_ms())
    }

    /// Returns whether the device has changed the verdict of the devices at this node.
    pub fn hear_device(&self, account: AccountId, clock_ms: u64) -> bool {
        let gap = &mut self.times.lock().gap;
        let before = gap.votes().signum();
        gap.hear_device(account, clock_ms, self.monotonic_ms());
        gap.votes().signum() != before
    }

    /// See [`TimeGap::votes`].
    pub fn votes(&self) -> i32 {
        self.times.lock().gap.votes()
    }

    /// See [`TimeGap::hear_votes`].
    pub fn hear_votes(&self, node: NodeId, steady_ms: u64, votes: i32) {
        self.times.lock().gap.hear_votes(node, (steady_ms, votes), self.monotonic_ms());
    }

    pub fn last(&self) -> LastTime {
        self.times.lock().gap.last(self.monotonic_ms())
    }

    /// Accepts the time, unless the wall clock shows another one: the operator has checked only
    /// that clock. Returns whether it did.
    pub fn accept(&self) -> bool {
        let wall_ms = self.wall_ms();
        let mut times = self.times.lock();
        let agrees = times.steady.now_ms(self.started.elapsed()).abs_diff(wall_ms) <= AGREE_MS;
        if agrees {
            times.gap.accept();
        }
        agrees
    }

    /// Corrects the time. `sure_ahead_ms` has the times of the nodes without a gap, compared with
    /// the wall clock.
    pub fn look(&self, wall_ms: u64, others: &Others, sure_ahead_ms: &[i64]) {
        let mut times = self.times.lock();
        let at_ms = self.monotonic_ms();
        let at = Duration::from_millis(at_ms);
        times.steady.look(wall_ms, at, others);
        let Some(steady_ms) = times.steady.known_ms(at) else { return };
        let agrees = |ahead: &i64| wall_ms.saturating_add_signed(*ahead).abs_diff(steady_ms) <= AGREE_MS;
        let support = match others.ahead_ms.iter().copied().chain([0]).filter(agrees).count() {
            _ if sure_ahead_ms.iter().any(agrees) => Support::Sure,
            _ if !sure_ahead_ms.is_empty() => Support::Denied,
            0 | 1 => Support::None,
            _ => Support::Clocks,
        };
        times.gap.look(steady_ms, at_ms, support);
    }

    /// Stores the time for the next start. Blocks on the disk.
    pub fn save(&self) -> std::io::Result<()> {
        let file = self.file.lock();
        file.write(&self.last())
    }
}
