//! Shortens the queue of a partition while it is overloaded.
//!
//! A full queue takes a fast machine a fraction of a second, and a slow one many seconds. Clients
//! would take such a node for stuck, connect again and repeat their posts, which adds to the load.
//! An early `Busy` lets the posts wait on their devices instead.

use std::time::Duration;

/// Commands that wait longer show an overload. The limit then becomes twice the work of this time:
/// a second, of the three that clients wait.
const PERIOD: Duration = Duration::from_millis(500);

/// The lowest limit. Enough for full batches, also if a slow disk or a long way causes the wait.
const LEAST: usize = 1_024;

/// The number of commands that a partition of this node accepts at present.
#[derive(Debug, Clone)]
pub(in crate::engine) struct QueueLimit {
    limit: usize,
    most: usize,
    period_start: Duration,
    queued_at_start: usize,
    finished: usize,
}

impl QueueLimit {
    pub(in crate::engine) fn new(most: usize) -> Self {
        Self { limit: most, most, period_start: Duration::ZERO, queued_at_start: 0, finished: 0 }
    }

    pub(in crate::engine) fn finished(&mut self, commands: usize) {
        self.finished += commands;
    }

    /// Returns the limit at a tick, at which `queued` commands are unfinished.
    pub(in crate::engine) fn tick(&mut self, now: Duration, queued: usize) -> usize {
        if now < self.period_start + PERIOD {
            return self.limit;
        }
        let finished = std::mem::take(&mut self.finished);
        let limit = if finished >= self.queued_at_start {
            2 * self.limit
        } else if finished > 0 {
            2 * finished
        } else {
            // An election or a hanging disk says nothing about the capacity.
            self.limit
        };
        self.limit = limit.max(LEAST).min(self.most);
        self.period_start = now;
        self.queued_at_start = queued;
        self.limit
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MOST: usize = 16_384;
    const TICK: Duration = Duration::from_millis(50);

    struct Queue {
        limit: QueueLimit,
        now: Duration,
        queued: usize,
    }

    impl Queue {
        fn new() -> Self {
            Self { limit: QueueLimit::new(MOST), now: Duration::ZERO, queued: 0 }
        }

        /// Offers and finishes commands in each tick. Returns how many were refused.
        fn run(&mut self, ticks: usize, offered: usize, capacity: usize) -> usize {
            let mut refused = 0;
            for _ in 0..ticks {
                self.now += TICK;
                let accepted = offered.min(self.limit.tick(self.now, self.queued).saturating_sub(self.queued));
                refused += offered - accepted;
                let finished = capacity.min(self.queued + accepted);
                self.queued = self.queued + accepted - finished;
                self.limit.finished(finished);
            }
            refused
        }
    }

    #[test]
    fn an_overloaded_queue_stays_busy_with_a_second_of_work() {
        for capacity in [60, 200, 500] {
            let mut queue = Queue::new();
            queue.run(60, 2 * capacity, capacity);
            for _ in 0..200 {
                queue.run(1, 2 * capacity, capacity);
                assert!((capacity..=20 * capacity).contains(&queue.queued), "{} for {capacity}", queue.queued);
            }
        }
    }

    #[test]
    fn a_burst_and_an_election_may_fill_the_whole_queue() {
        let mut queue = Queue::new();
        queue.run(100, 1, 5_000);
        assert_eq!(queue.run(1, MOST, 5_000), 0);
        queue.run(19, 0, 5_000);
        assert_eq!(queue.run(40, MOST / 40, 0), 0);
    }

    #[test]
    fn the_limit_returns_after_an_overload() {
        let mut queue = Queue::new();
        assert!(queue.run(100, 120, 60) > 0);
        queue.run(80, 0, 60);
        assert_eq!(queue.run(1, MOST, 60), 0);
    }
}
