//! The TLS keys that a device trusts after the server has announced some (ROVE-7.6-4).
//!
//! They replace the pins of the device's address. The thief of the server's key can announce
//! anything, so no announcement removes the spare key.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rove_protocol::message::Pins;

use crate::encryption::{Many, stored};

type Pin = [u8; 32];

/// Limit of pins in an address: four of the app's, the server's, the next four, and two spare ones.
pub const MAX_PINS: usize = 11;

/// The pins that a device trusts. Empty before the server first announces any.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AnnouncedPins {
    trusted: Many<Pin>,
    spare: Option<Pin>,
}
stored!(AnnouncedPins { trusted, spare });

/// The effect of an announcement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PinChange {
    None,
    Changed,
    /// Only the spare key counts from now on. Any open connection may be to a thief.
    ToSpare,
}

/// Returns the pins of an address in the form of [`canonical`](super::address::canonical).
pub(crate) fn pins_of(address: &str) -> impl Iterator<Item = Pin> {
    let texts = address.split(['?', '&']).skip(1).filter_map(|pair| pair.strip_prefix("pin="));
    texts.filter_map(decode)
}

/// Reads a pin as an address and `/v1/discovery` have it.
pub fn decode(text: &str) -> Option<[u8; 32]> {
    URL_SAFE_NO_PAD.decode(text).ok()?.try_into().ok()
}

impl AnnouncedPins {
    pub(crate) fn contains(&self, pin: &Pin) -> bool {
        self.trusted.0.contains(pin)
    }

    /// Returns `address` with the pins that count. One without pins stays as it is.
    pub(crate) fn applied_to(&self, address: &str) -> String {
        let has_pins = pins_of(address).next().is_some() && !self.trusted.0.is_empty();
        let parts = if has_pins { address.split_once('?') } else { None };
        let Some((nodes, _)) = parts else { return address.to_owned() };
        let pairs: Vec<_> = self.trusted.0.iter().map(|pin| ["pin=", &URL_SAFE_NO_PAD.encode(pin)].concat()).collect();
        [nodes, "?", &pairs.join("&")].concat()
    }

    /// Takes an announcement from the server at `address`.
    pub(crate) fn hear(&mut self, address: &str, announced: &Pins) -> PinChange {
        if pins_of(address).next().is_none() {
            return PinChange::None;
        }
        if self.spare == Some(announced.current) {
            *self = Self { trusted: Many(vec![announced.current]), spare: None };
            return PinChange::ToSpare;
        }
        let spare = self.spare.or(announced.spare.filter(|spare| *spare != announced.current));
        let is_retired = |pin: &Pin| announced.retired.iter().any(|retired| retired.sha256 == *pin);
        let was_trusted = |pin: &Pin| self.trusted.0.is_empty() || self.contains(pin);
        let of_address = pins_of(address).filter(|pin| was_trusted(pin) && !is_retired(pin));
        let others = announced.others.iter().map(|other| other.sha256);
        let mut trusted = vec![announced.current];
        for pin in spare.into_iter().chain(announced.spare).chain(others).chain(of_address) {
            if !trusted.contains(&pin) && trusted.len() < MAX_PINS {
                trusted.push(pin);
            }
        }
        let next = Self { trusted: Many(trusted), spare };
        if std::mem::replace(self, next) == *self { PinChange::None } else { PinChange::Changed }
    }
}

#[cfg(test)]
mod tests {
    use rand_chacha::ChaCha12Rng;
    use rand_chacha::rand_core::{Rng as _, SeedableRng as _};
    use rove_protocol::message::KeyPin;

    use super::*;

    fn address(keys: &[u8]) -> String {
        let pins: Vec<_> = keys.iter().map(|key| format!("pin={}", URL_SAFE_NO_PAD.encode([*key; 32]))).collect();
        format!("rove://chat.example:7683?{}", pins.join("&"))
    }

    fn announcement(current: u8, spare: Option<u8>, others: &[u8], retired: &[u8]) -> Pins {
        let list = |keys: &[u8]| keys.iter().map(|key| KeyPin { sha256: [*key; 32] }).collect();
        Pins { current: [current; 32], spare: spare.map(|key| [key; 32]), others: list(others), retired: list(retired) }
    }

    #[test]
    fn rove_7_6_4_a_device_follows_the_keys_and_keeps_those_of_its_address_until_they_are_retired() {
        let given = address(&[1]);
        let mut pins = AnnouncedPins::default();
        assert_eq!(pins.applied_to(&given), given);
        pins.hear(&given, &announcement(1, None, &[2], &[]));
        assert_eq!(pins.applied_to(&given), address(&[1, 2]));
        pins.hear(&given, &announcement(2, None, &[], &[]));
        assert_eq!(pins.applied_to(&given), address(&[2, 1]));
        pins.hear(&given, &announcement(2, None, &[], &[1]));
        assert_eq!(pins.hear(&given, &announcement(2, None, &[], &[])), PinChange::None);
        assert_eq!(pins.applied_to(&given), address(&[2]));
    }

    #[test]
    fn a_device_without_pins_ignores_announcements() {
        let mut pins = AnnouncedPins::default();
        assert_eq!(pins.hear("rove://chat.example:7683", &announcement(1, Some(2), &[], &[])), PinChange::None);
        assert_eq!(pins, AnnouncedPins::default());
    }

    #[test]
    fn whatever_a_thief_announces_the_spare_key_works_and_then_ends_all_other_keys() {
        const SPARE: u8 = 9;
        let given = address(&[1]);
        for seed in 0..500 {
            let mut random = ChaCha12Rng::seed_from_u64(seed);
            let mut key = || u8::try_from(random.next_u32() % 10).unwrap();
            let mut pins = AnnouncedPins::default();
            pins.hear(&given, &announcement(1, Some(SPARE), &[], &[]));
            let mut is_shut_out = false;
            for _ in 0..key() {
                let lie = announcement(key(), Some(key()), &[key(), key()], &[key(), key()]);
                is_shut_out = is_shut_out || pins.hear(&given, &lie) == PinChange::ToSpare;
                assert!(pins.contains(&[SPARE; 32]), "seed {seed}");
            }
            pins.hear(&given, &announcement(SPARE, None, &[], &[1]));
            assert_eq!(pins.applied_to(&given), address(&[SPARE]), "seed {seed}");
        }
    }
}
