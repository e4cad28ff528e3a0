//! Times the work of a thread from outside, by looking at its counter.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// An operation that takes this long is slow: about 100 times a write under full load.
pub const SLOW: Duration = Duration::from_secs(1);

/// The total time of slow operations in a row after which the slowness lasts. A busy disk often
/// recovers sooner.
pub(super) const LASTING: Duration = Duration::from_secs(3);

/// The time without work after which earlier operations are forgotten.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(3);

/// A part of a node that can be slow or stuck.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Part {
    /// The writer of the Raft log.
    Log,
    /// A writer of the conversations or the directory.
    State,
    /// A reader of the conversations or the directory.
    Reads,
    /// The write of a small file, once a second. It shows a degraded disk also on an idle node.
    DataDir,
    /// The thread that runs the replicas and talks to the other nodes.
    Replicas,
    /// The threads that serve clients.
    Sessions,
    /// The reads and writes of uploaded files, which may have a disk of their own.
    Files,
}

impl Part {
    pub const ALL: [Self; 7] =
        [Self::Log, Self::State, Self::Reads, Self::DataDir, Self::Replicas, Self::Sessions, Self::Files];

    /// Returns the name in metrics and in JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Log => "log",
            Self::State => "state",
            Self::Reads => "reads",
            Self::DataDir => "data_dir",
            Self::Replicas => "replicas",
            Self::Sessions => "sessions",
            Self::Files => "files",
        }
    }

    pub const fn uses_disk(self) -> bool {
        !matches!(self, Self::Replicas | Self::Sessions)
    }
}

/// The counter of one thread.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Activity {
    pub part: Part,
    /// The number of operations that the thread has finished.
    pub finished: u64,
    /// Whether an operation is in progress.
    pub is_busy: bool,
}

/// A part whose operations are [`SLOW`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Slowness {
    pub part: Part,
    /// The time of the present operation so far.
    pub waiting: Duration,
    /// The same, or the time of the last operation if that was longer.
    pub delay: Duration,
    /// True if the part has been slow for longer than a moment of load explains.
    pub lasts: bool,
}

impl Slowness {
    /// Orders the slow parts. A thread that stands still comes first, because it can make the disk
    /// look slow.
    pub(super) fn severity(&self) -> (bool, bool, Duration) {
        (!self.part.uses_disk() && self.waiting >= SLOW, self.lasts, self.delay)
    }
}

#[derive(Debug, Default)]
pub(super) struct Stopwatch {
    finished: u64,
    /// The time of the present operation so far.
    waiting: Option<Duration>,
    /// The time of the last operation, if it was slow.
    last: Duration,
    /// The total time of the slow operations since the last quick one.
    slow_for: Duration,
    idle_for: Duration,
}

impl Stopwatch {
    /// Returns whether the thread is busy, and has finished nothing since the last look.
    pub(super) fn is_waiting(&self, activity: Activity) -> bool {
        activity.is_busy && activity.finished == self.finished
    }

    /// Looks at the counter, `passed` after the last look. An operation begins and ends, on
    /// average, in the middle between two looks.
    pub(super) fn look(&mut self, activity: Activity, passed: Duration) -> Option<Slowness> {
        if std::mem::replace(&mut self.finished, activity.finished) != activity.finished {
            let took = self.waiting.take().unwrap_or_default() + passed / 2;
            self.last = if took >= SLOW { took } else { Duration::ZERO };
            self.slow_for = if took >= SLOW { self.slow_for + took } else { Duration::ZERO };
        }
        if activity.is_busy {
            self.waiting = Some(self.waiting.map_or(passed / 2, |waiting| waiting + passed));
            self.idle_for = Duration::ZERO;
        } else {
            self.waiting = None;
            self.idle_for += passed;
        }
        if self.idle_for >= FORGOTTEN_AFTER {
            self.last = Duration::ZERO;
            self.slow_for = Duration::ZERO;
        }
        let waiting = self.waiting.unwrap_or_default();
        let slow_for = if waiting >= SLOW { self.slow_for + waiting } else { self.slow_for };
        let delay = waiting.max(self.last);
        (delay >= SLOW).then_some(Slowness { part: activity.part, waiting, delay, lasts: slow_for >= LASTING })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOOK_MS: u64 = 250;

    /// Runs operations of these times back to back, and then idles for 5 s. Returns the times of
    /// the first and the last look at which the slowness lasts.
    fn lasts(operations_ms: &[u64]) -> Option<(u64, u64)> {
        let mut stopwatch = Stopwatch::default();
        let ends: Vec<u64> = (1..=operations_ms.len()).map(|count| operations_ms[..count].iter().sum()).collect();
        let looks = (1..).map(|look| look * LOOK_MS).take_while(|now| *now < ends[ends.len() - 1] + 5_000);
        let lasting: Vec<u64> = looks
            .filter(|now| {
                let finished = ends.iter().filter(|end| *end <= now).count();
                let activity = Activity { part: Part::Log, finished: finished as u64, is_busy: finished < ends.len() };
                stopwatch.look(activity, Duration::from_millis(LOOK_MS)).is_some_and(|slow| slow.lasts)
            })
            .collect();
        Some((*lasting.first()?, *lasting.last()?))
    }

    #[test]
    fn steady_work_and_single_slow_operations_do_not_last() {
        assert_eq!(lasts(&[10; 1_000]), None);
        assert_eq!(lasts(&[700; 20]), None);
        assert_eq!(lasts(&[2_500, 300, 2_500, 300, 2_500]), None);
    }

    #[test]
    fn a_hang_or_slow_operations_last_until_a_quick_one_or_idleness() {
        assert_eq!(lasts(&[10_000, 300]), Some((3_250, 10_250)));
        assert_eq!(lasts(&[1_500; 4]), Some((4_000, 8_500)));
    }
}
