//! Congestion control for radio links: CUBIC, which ignores rare losses on a path without a queue.
//!
//! CUBIC takes every loss for congestion. With 1 % of random loss, its window stays near 12
//! packets, however wide the link is. Here a loss reduces the window only with a second sign:
//!
//! - **A queue**: the round trip has grown.
//! - **Frequent losses**: a policer or a short buffer drops packets without a delay.
//! - **A mark of ECN**, or persistent congestion (RFC 9002, section 7.6).
//!
//! A chat sends too little to grow a window, so each outage would shrink it for good. A sender that
//! has delivered everything therefore gets at least the window of a new connection.

#[cfg(test)]
mod link;
#[cfg(test)]
mod tests;

use std::any::Any;
use std::sync::Arc;
use std::time::{Duration, Instant};

use quinn::congestion::{Controller, ControllerFactory, Cubic, CubicConfig};
use quinn_proto::RttEstimator;

/// One in this many bytes may be lost. 2 % is also the cost for a path with a policer.
const LOSS_ONE_IN: u64 = 50;
/// Lost bytes above that rate that still count as chance: six full packets.
const LOSS_BURST: u64 = 9_000;
/// A path has a queue if its round trip has grown by a quarter, or by this time. One burst of the
/// pacer takes as long at 5 Mbit/s.
const QUEUE: Duration = Duration::from_millis(25);
/// A path with a longer round trip gets plain CUBIC. One full packet takes 600 ms at 16 kbit/s.
const SLOW: Duration = Duration::from_millis(500);

/// Creates the controller of each path.
#[derive(Debug, Default)]
pub(crate) struct TolerantCubicConfig(Arc<CubicConfig>);

impl ControllerFactory for TolerantCubicConfig {
    fn build(self: Arc<Self>, now: Instant, mtu: u16) -> Box<dyn Controller> {
        Box::new(TolerantCubic::new(self.0.clone(), now, mtu))
    }
}

#[derive(Debug, Clone)]
struct TolerantCubic {
    cubic: Cubic,
    config: Arc<CubicConfig>,
    mtu: u16,
    /// True if the average round trip or the last one shows a queue.
    has_queue: bool,
    is_slow: bool,
    /// The lost bytes above the rate of [`LOSS_ONE_IN`]. Limited, so that an outage is forgotten.
    excess: u64,
}

impl TolerantCubic {
    fn new(config: Arc<CubicConfig>, now: Instant, mtu: u16) -> Self {
        Self { cubic: Cubic::new(config.clone(), now, mtu), config, mtu, has_queue: false, is_slow: false, excess: 0 }
    }
}

impl Controller for TolerantCubic {
    fn on_ack(&mut self, now: Instant, sent: Instant, bytes: u64, app_limited: bool, rtt: &RttEstimator) {
        let usual = rtt.min() + QUEUE.min(rtt.min() / 4);
        self.is_slow = rtt.get() > SLOW;
        self.has_queue = self.is_slow || rtt.get() > usual || now > sent + usual;
        self.excess = self.excess.saturating_sub(bytes / LOSS_ONE_IN);
        self.cubic.on_ack(now, sent, bytes, app_limited, rtt);
    }

    fn on_end_acks(&mut self, now: Instant, in_flight: u64, app_limited: bool, _: Option<u64>) {
        if in_flight == 0 && app_limited && !self.is_slow && self.window() < self.initial_window() {
            self.cubic = Cubic::new(self.config.clone(), now, self.mtu);
        }
    }

    fn on_congestion_event(&mut self, now: Instant, sent: Instant, is_persistent: bool, lost_bytes: u64) {
        self.excess = (self.excess + lost_bytes).min(2 * LOSS_BURST);
        let is_marked = lost_bytes == 0;
        if self.has_queue || self.excess > LOSS_BURST || is_marked || is_persistent {
            self.cubic.on_congestion_event(now, sent, is_persistent, lost_bytes);
        }
    }

    fn on_mtu_update(&mut self, mtu: u16) {
        self.mtu = mtu;
        self.cubic.on_mtu_update(mtu);
    }

    fn window(&self) -> u64 {
        self.cubic.window()
    }

    fn initial_window(&self) -> u64 {
        self.cubic.initial_window()
    }

    fn clone_box(&self) -> Box<dyn Controller> {
        Box::new(self.clone())
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}
