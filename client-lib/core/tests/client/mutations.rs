//! Runs the checks of the fuzz target `encryption` with small changes of real values.
//! The included files need the crates `ed25519_dalek` and `postcard`.
#![allow(unreachable_pub, clippy::unwrap_used, clippy::expect_used, reason = "a test may panic")]

#[path = "../../../../fuzz/src/encryption.rs"]
mod encryption;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng as _};

use self::encryption::{CHECKS, check};

fn checks() -> impl Iterator<Item = u8> {
    0..u8::try_from(CHECKS.len()).unwrap()
}

#[test]
fn the_unchanged_values_of_the_fuzz_target_are_accepted() {
    for (which, at) in checks().flat_map(|which| (0..3).map(move |at| (which, at))) {
        assert!(check(&[which, 0, at, 0]), "check {which} at {at}");
    }
}

#[test]
fn changed_keys_messages_and_archives_cause_no_panic() {
    let mut random = ChaCha8Rng::seed_from_u64(1);
    for which in checks() {
        let mut refused = 0;
        for round in 0..90 {
            let [high, low, any, other] = random.next_u32().to_le_bytes();
            let change: &[u8] = match round % 6 {
                0 => &[1, any],
                1 => &[1, 0xff],
                2 => &[0, any, other],
                3 => &[1],
                4 => &[u8::MAX],
                _ => &[2, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1],
            };
            refused += u32::from(!check(&[&[which, high, low], change].concat()));
        }
        assert!(refused > 0, "check {which}");
    }
}
