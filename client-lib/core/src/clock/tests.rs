//! A model with the true time, in which one clock at a time is wrong.

use rand_chacha::ChaCha12Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng as _};

use super::*;

const HOUR_MS: u64 = 3_600_000;
const START_MS: u64 = 500_000 * HOUR_MS;

#[derive(Default)]
struct World {
    clock: Clock,
    disk: StoredClock,
    true_ms: u64,
    monotonic_ms: u64,
    /// `None` in a browser.
    uptime: Option<Uptime>,
    device_error_ms: i64,
    server_error_ms: i64,
    /// The time that no monotonic clock has seen, since both clocks last confirmed the true time.
    unseen_ms: u64,
}

impl World {
    fn event(&mut self) {
        let wall_ms = self.true_ms.saturating_add_signed(self.device_error_ms);
        self.clock.offer_uptime(self.monotonic_ms, wall_ms, &|| self.uptime);
        self.clock.tick(self.monotonic_ms, wall_ms);
        if let Some(stored) = self.clock.take_unsaved(2 * START_MS) {
            self.disk = stored;
        }
    }

    fn connect(&mut self) {
        self.event();
        self.clock.set_server(self.true_ms.saturating_add_signed(self.server_error_ms));
        if self.device_error_ms >= 0 && self.server_error_ms >= 0 {
            self.unseen_ms = 0;
        }
    }

    fn pass(&mut self, ms: u64, is_running: bool) {
        self.true_ms += ms;
        self.uptime = self.uptime.map(|uptime| Uptime::new(uptime.boot, uptime.ms + ms));
        if is_running {
            self.monotonic_ms += ms;
        } else if self.uptime.is_none() {
            self.unseen_ms += ms;
        }
    }

    fn restart(&mut self) {
        self.clock.stop();
        self.event();
        self.clock = Clock::load(self.disk, MessageId(0));
        self.monotonic_ms = 0;
    }

    fn step(&mut self, rng: &mut ChaCha12Rng) {
        let ms = (1 + rng.next_u64() % 2_000) * if rng.next_u32().is_multiple_of(2) { HOUR_MS } else { 1_001 };
        let error_ms = (i64::from(rng.next_u32() % 5) - 2) * 3_000_000_000;
        match rng.next_u32() % 8 {
            0 => self.pass(ms, true),
            1 => {
                self.clock.end_session();
                self.pass(ms, false);
            }
            2 => {
                self.restart();
                self.pass(ms, false);
            }
            3 => {
                self.restart();
                self.uptime = self.uptime.map(|uptime| Uptime::new(uptime.boot + 1, 1));
                self.true_ms += ms;
                self.unseen_ms += ms;
            }
            4 | 5 if self.server_error_ms == 0 => self.device_error_ms = error_ms,
            6 if self.device_error_ms == 0 => {
                self.server_error_ms = error_ms;
                self.connect();
            }
            _ => self.connect(),
        }
        self.event();
    }
}

#[test]
fn one_wrong_clock_neither_erases_early_nor_stops_the_time() {
    for seed in 0..400_u64 {
        let mut rng = ChaCha12Rng::seed_from_u64(seed);
        let uptime = seed.is_multiple_of(2).then_some(Uptime::new(1, 1));
        let mut world = World { true_ms: START_MS, uptime, ..World::default() };
        world.connect();
        for step in 0..200 {
            let before_ms = world.clock.confirmed_ms();
            world.step(&mut rng);
            let World { clock, true_ms, unseen_ms, device_error_ms, server_error_ms, .. } = &world;
            let right = before_ms.max(true_ms - unseen_ms)..=*true_ms;
            assert!(right.contains(&clock.confirmed_ms()), "seed {seed}, step {step}: {right:?}, {clock:?}");
            if *server_error_ms == 0 && (clock.has_session || *device_error_ms == 0) {
                assert_eq!(clock.hidden_ms(), *true_ms, "seed {seed}, step {step}");
            }
        }
    }
}

#[test]
fn the_time_recovers_after_both_clocks_were_ahead() {
    let mut world = World { true_ms: START_MS, ..World::default() };
    for error_ms in [1 << 40, 0] {
        world.device_error_ms = error_ms;
        world.server_error_ms = error_ms;
        world.connect();
        world.restart();
    }
    assert_eq!(world.clock.confirmed_ms(), START_MS);
}

#[test]
fn the_uptime_of_another_machine_erases_nothing() {
    for (boot, other) in [(1, 2), (0, 0)] {
        let mut world = World { true_ms: START_MS, uptime: Some(Uptime::new(boot, 1)), ..World::default() };
        world.connect();
        world.restart();
        world.uptime = Some(Uptime::new(other, 9_000 * HOUR_MS));
        world.event();
        assert_eq!(world.clock.confirmed_ms(), START_MS);
    }
}
