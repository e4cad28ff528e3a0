//! The event queue of the simulation, and its virtual clock.

use std::cmp::{Ordering, Reverse};
use std::collections::BinaryHeap;

/// Ordered by time. Events at the same time keep the order in which they were scheduled.
struct Scheduled<E> {
    at_us: u64,
    order: u64,
    event: E,
}

impl<E> PartialEq for Scheduled<E> {
    fn eq(&self, other: &Self) -> bool {
        self.order == other.order
    }
}

impl<E> Eq for Scheduled<E> {}

impl<E> PartialOrd for Scheduled<E> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<E> Ord for Scheduled<E> {
    fn cmp(&self, other: &Self) -> Ordering {
        (self.at_us, self.order).cmp(&(other.at_us, other.order))
    }
}

pub struct Queue<E> {
    now_us: u64,
    scheduled: u64,
    events: BinaryHeap<Reverse<Scheduled<E>>>,
}

impl<E> Default for Queue<E> {
    fn default() -> Self {
        Self { now_us: 0, scheduled: 0, events: BinaryHeap::new() }
    }
}

impl<E> Queue<E> {
    /// Returns the virtual time since the start of the simulation.
    pub fn now_us(&self) -> u64 {
        self.now_us
    }

    pub fn after(&mut self, delay_us: u64, event: E) {
        self.at(self.now_us + delay_us, event);
    }

    /// Schedules an event for a time that has not passed.
    pub fn at(&mut self, at_us: u64, event: E) {
        self.scheduled += 1;
        self.events.push(Reverse(Scheduled { at_us, order: self.scheduled, event }));
    }

    /// Removes the next event and sets the clock to its time.
    pub fn advance(&mut self) -> Option<E> {
        let Reverse(next) = self.events.pop()?;
        self.now_us = next.at_us;
        Some(next.event)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_ordered_by_time_and_then_by_scheduling() {
        let mut queue = Queue::default();
        queue.after(5, 'c');
        queue.after(1, 'a');
        queue.after(5, 'd');
        queue.after(1, 'b');
        let order: String = std::iter::from_fn(|| queue.advance()).collect();
        assert_eq!((order.as_str(), queue.now_us()), ("abcd", 5));
    }
}
