use super::link::{Cost, Link};
use super::*;
use crate::server_transport;

/// The events of 2,000 messages, in bytes.
const HISTORY: usize = 550_000;

fn link(round_trip_ms: u64, kbit_per_second: u32, queue_ms: u64) -> Link {
    let [round_trip, queue] = [round_trip_ms, queue_ms].map(Duration::from_millis);
    Link { round_trip, bits_per_second: 1_000 * kbit_per_second, queue, loss_percent: 0 }
}

/// Returns the costs with the server's settings, and with plain CUBIC.
fn compare(link: Link, bytes: usize, runs: u8) -> [Cost; 2] {
    let mut plain = server_transport();
    plain.congestion_controller_factory(Arc::new(CubicConfig::default()));
    [server_transport(), plain].map(|transport| link.downloads(transport, bytes, runs))
}

#[test]
fn a_history_with_random_loss_takes_few_round_trips() {
    let lossy = Link { loss_percent: 1, ..link(50, 20_000, 250) };
    let [ours, plain] = compare(lossy, HISTORY, 20).map(|cost| cost.time.div_duration_f64(20 * lossy.round_trip));
    assert!(ours < 14.0 && plain > 20.0, "{ours} and {plain} round trips");
}

#[test]
fn a_full_link_gets_no_more_packets_and_no_longer_queue() {
    for full in [link(3_000, 16, 4_500), link(50, 16, 4_500), link(50, 1_000, 250), link(50, 5_000, 50)] {
        let [ours, plain] = compare(full, HISTORY, 2);
        assert!(ours.packets <= plain.packets * 101 / 100, "{full:?}: {ours:?}, {plain:?}");
        assert!(ours.queued <= plain.queued * 21 / 20, "{full:?}: {ours:?}, {plain:?}");
    }
}

#[test]
fn frequent_losses_slow_the_sender_without_a_queue() {
    let [ours, plain] = compare(link(100, 5_000, 20), 4 * HISTORY, 2);
    assert!(ours.packets <= plain.packets * 104 / 100, "{ours:?}, {plain:?}");
}

#[test]
fn a_mark_and_persistent_congestion_always_reduce_the_window() {
    for (is_persistent, lost_bytes, reduces) in [(false, 1_200, false), (false, 0, true), (true, 1_200, true)] {
        let now = Instant::now();
        let mut path = TolerantCubic::new(Arc::default(), now, 1_200);
        path.on_congestion_event(now, now, is_persistent, lost_bytes);
        assert_eq!(path.window() < path.initial_window(), reduces);
    }
}

#[test]
fn only_an_idle_sender_on_a_fast_path_gets_its_first_window_back() {
    let cases = [(0, true, false, true), (1, true, false, false), (0, false, false, false), (0, true, true, false)];
    for (in_flight, app_limited, is_slow, restores) in cases {
        let now = Instant::now();
        let mut path = TolerantCubic { is_slow, ..TolerantCubic::new(Arc::default(), now, 1_200) };
        path.on_congestion_event(now, now, true, 1_200);
        path.on_end_acks(now, in_flight, app_limited, None);
        assert_eq!(path.window() == path.initial_window(), restores);
    }
}
