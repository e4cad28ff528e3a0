//! Lets QUIC's acknowledgements between nodes travel with Raft's answers.
//!
//! By default, QUIC acknowledges every second packet at once. A follower receives two for each
//! entry, so it would send a bare acknowledgement shortly before its answer, and wake the leader.

use std::any::Any;
use std::sync::Arc;
use std::time::Instant;

use quinn::congestion::{Controller, ControllerFactory, Cubic};
use quinn::{AckFrequencyConfig, TransportConfig};
use quinn_proto::RttEstimator;

/// Packets that a peer may leave unacknowledged, for 25 ms at most. With 9, a cluster sends no
/// fewer packets.
const UNACKNOWLEDGED: u32 = 4;

/// The smallest congestion window, in packets. The sender must be able to send the packet that
/// causes an acknowledgement, and quinn never fills the window to its last byte.
const MIN_WINDOW: u32 = UNACKNOWLEDGED + 2;

/// Asks the peer for fewer acknowledgements. It still reports a missing packet at once.
pub(super) fn sparse(mut config: TransportConfig) -> TransportConfig {
    let mut acks = AckFrequencyConfig::default();
    acks.ack_eliciting_threshold(UNACKNOWLEDGED.into()).reordering_threshold(1_u32.into());
    config.ack_frequency_config(Some(acks)).congestion_controller_factory(Arc::new(Factory));
    config
}

struct Factory;

impl ControllerFactory for Factory {
    fn build(self: Arc<Self>, now: Instant, mtu: u16) -> Box<dyn Controller> {
        Box::new(FlooredCubic { cubic: Cubic::new(Arc::default(), now, mtu), mtu })
    }
}

/// CUBIC with [`MIN_WINDOW`]. After losses, a smaller window would wait for the peer's timer.
#[derive(Clone)]
struct FlooredCubic {
    cubic: Cubic,
    mtu: u16,
}

impl Controller for FlooredCubic {
    fn on_ack(&mut self, now: Instant, sent: Instant, bytes: u64, app_limited: bool, rtt: &RttEstimator) {
        self.cubic.on_ack(now, sent, bytes, app_limited, rtt);
    }

    fn on_congestion_event(&mut self, now: Instant, sent: Instant, is_persistent: bool, lost_bytes: u64) {
        self.cubic.on_congestion_event(now, sent, is_persistent, lost_bytes);
    }

    fn on_mtu_update(&mut self, mtu: u16) {
        self.mtu = mtu;
        self.cubic.on_mtu_update(mtu);
    }

    fn window(&self) -> u64 {
        self.cubic.window().max(u64::from(MIN_WINDOW) * u64::from(self.mtu))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn after_an_outage_the_window_still_causes_an_acknowledgement() {
        let now = Instant::now();
        let mut controller = Arc::new(Factory).build(now, 1_200);
        controller.on_mtu_update(1_452);
        controller.on_congestion_event(now, now, true, 12_000);
        assert!(controller.window() < controller.initial_window());
        assert!(controller.window() > u64::from(UNACKNOWLEDGED + 1) * 1_452);
    }
}
