//! Tells a slow link from a client that stalls.
//!
//! A full frame takes 16 s at 16 kbit/s, and shares the link with the other streams of its session.
//! So the deadline of a frame is renewed while the session delivers data (ROVE-2.3-3).

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use rove_quic::Connection;

/// The round trip from which a link counts as slow. One packet takes 0.6 s at 16 kbit/s.
const SLOW_ROUND_TRIP: Duration = Duration::from_millis(400);
/// The bytes that renew a deadline: a twentieth of 16 kbit/s.
const FLOWING: u32 = 2 * 1024;
/// Renewals in a row that a slow link gets without data, for lost packets.
const QUIET_RENEWALS: u8 = 2;
/// All renewals of one frame: 5 minutes in all, in which 32 full posts arrive side by side.
const RENEWALS: u8 = 14;

/// Returns false if the round trip of a connection with a complete handshake is known to be short.
pub(super) fn may_be_slow(connection: &Connection) -> bool {
    connection.rtt() >= SLOW_ROUND_TRIP
}

/// Counts the bytes that all streams of a session have read. The count wraps.
pub(super) struct Inflow {
    connection: Connection,
    bytes: AtomicU32,
}

impl Inflow {
    pub(super) fn new(connection: Connection) -> Arc<Self> {
        Arc::new(Self { connection, bytes: AtomicU32::new(0) })
    }

    pub(super) fn count(&self, bytes: usize) {
        self.bytes.fetch_add(u32::try_from(bytes).unwrap_or(FLOWING), Ordering::Relaxed);
    }

    /// Returns the renewals of a frame that begins now.
    pub(super) fn begin(&self) -> Renewals {
        Renewals { seen: self.bytes.load(Ordering::Relaxed), ..Renewals::default() }
    }

    /// Returns whether a frame whose deadline has passed gets another one.
    pub(super) fn renews(&self, renewals: &mut Renewals) -> bool {
        renewals.take(self.bytes.load(Ordering::Relaxed), may_be_slow(&self.connection))
    }
}

/// The renewals that one frame has had.
#[derive(Default)]
pub(super) struct Renewals {
    /// The count of the session at the start of the present deadline.
    seen: u32,
    quiet: u8,
    all: u8,
}

impl Renewals {
    fn take(&mut self, count: u32, is_slow: bool) -> bool {
        let flows = count.wrapping_sub(std::mem::replace(&mut self.seen, count)) >= FLOWING;
        self.quiet = if flows { 0 } else { self.quiet.saturating_add(1) };
        self.all = self.all.saturating_add(1);
        self.all <= RENEWALS && (flows || (is_slow && self.quiet <= QUIET_RENEWALS))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_gets_more_time_only_while_its_session_delivers_data() {
        let granted = |bytes: u32, is_slow| {
            let mut renewals = Renewals { seen: u32::MAX, ..Renewals::default() };
            (1..99).take_while(|turn| renewals.take(turn * bytes - 1, is_slow)).count()
        };
        assert_eq!([granted(FLOWING - 1, false), granted(20, true), granted(FLOWING, false)], [0, 2, 14]);
    }
}
