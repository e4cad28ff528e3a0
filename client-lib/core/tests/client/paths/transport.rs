//! One direction of a connection, with the window and the retransmissions of TCP or QUIC.

use std::collections::{BTreeMap, BTreeSet};

pub(super) const PACKET: usize = 1_200;
/// The first window, in packets (RFC 9002).
const WINDOW: usize = 10;
/// The timeout of a packet before the first measurement (RFC 6298).
const FIRST_REPEAT_MS: u64 = 1_000;

/// A packet: its number, and its size.
pub(super) type Packet = (usize, usize);

pub(super) struct Channel<T> {
    /// The size of each packet, and the item that is complete with it.
    packets: Vec<(usize, Option<T>)>,
    sent: usize,
    /// When each unacknowledged packet was last sent.
    open: BTreeMap<usize, u64>,
    window: usize,
    round_trip_ms: Option<u64>,
    repeats: u32,
    timer_began_ms: u64,
    arrived: BTreeSet<usize>,
    delivered: usize,
}

impl<T> Channel<T> {
    pub(super) fn new() -> Self {
        Self {
            packets: Vec::new(),
            sent: 0,
            open: BTreeMap::new(),
            window: WINDOW,
            round_trip_ms: None,
            repeats: 0,
            timer_began_ms: 0,
            arrived: BTreeSet::new(),
            delivered: 0,
        }
    }

    pub(super) fn push(&mut self, bytes: usize, item: T) {
        let full = (bytes - 1) / PACKET;
        self.packets.extend((0..full).map(|_| (PACKET, None)));
        self.packets.push((bytes - full * PACKET, Some(item)));
    }

    pub(super) fn repeat_ms(&self) -> Option<u64> {
        let wait_ms = self.round_trip_ms.map_or(FIRST_REPEAT_MS, |round_trip_ms| 200 + 2 * round_trip_ms);
        (!self.open.is_empty()).then(|| self.timer_began_ms + (wait_ms << self.repeats.min(8)))
    }

    /// Returns the packets to send now.
    pub(super) fn poll(&mut self, now_ms: u64) -> Vec<Packet> {
        let mut numbers = Vec::new();
        if self.repeat_ms().is_some_and(|at_ms| at_ms <= now_ms) {
            (self.repeats, self.timer_began_ms) = (self.repeats + 1, now_ms);
            numbers.extend(self.open.keys().next());
        } else if self.open.is_empty() {
            self.timer_began_ms = now_ms;
        }
        let end = self.packets.len().min(self.sent + self.window.saturating_sub(self.open.len()));
        numbers.extend(std::mem::replace(&mut self.sent, end)..end);
        self.sending(&numbers, now_ms)
    }

    fn sending(&mut self, numbers: &[usize], now_ms: u64) -> Vec<Packet> {
        self.open.extend(numbers.iter().map(|number| (*number, now_ms)));
        numbers.iter().map(|number| (*number, self.packets[*number].0)).collect()
    }

    /// Handles an acknowledgement, and returns the packets that it shows to be lost.
    pub(super) fn acknowledged(&mut self, number: usize, sent_ms: u64, now_ms: u64) -> Vec<Packet> {
        if self.open.remove(&number).is_none() {
            return Vec::new();
        }
        (self.round_trip_ms, self.repeats, self.timer_began_ms) = (Some(now_ms - sent_ms), 0, now_ms);
        let lost: Vec<_> =
            self.open.iter().filter(|(_, at_ms)| **at_ms < sent_ms).map(|(lost, _)| *lost).take(2).collect();
        self.window = if lost.is_empty() { self.window + 1 } else { self.window / 2 }.clamp(2, WINDOW);
        self.sending(&lost, now_ms)
    }

    /// Handles a packet at the receiver, and returns the items that are complete and in order.
    pub(super) fn receive(&mut self, number: usize) -> Vec<T> {
        self.arrived.insert(number);
        let mut items = Vec::new();
        while self.arrived.contains(&self.delivered) {
            items.extend(self.packets[self.delivered].1.take());
            self.delivered += 1;
        }
        items
    }
}
