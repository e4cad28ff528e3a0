//! The keys that a client accepts from its server. Pins change when the server announces others.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::Trust;

/// Shared by all TLS configurations of one client.
#[derive(Debug, Clone)]
pub(super) enum ServerKeys {
    System,
    Pinned(Arc<PinnedKeys>),
}

#[derive(Debug)]
pub(super) struct PinnedKeys(Mutex<PinSet>);

#[derive(Debug)]
struct PinSet {
    pins: Vec<[u8; 32]>,
    removals: u64,
}

impl From<&Trust> for ServerKeys {
    fn from(trust: &Trust) -> Self {
        match trust {
            Trust::System => Self::System,
            Trust::Pins(pins) => {
                Self::Pinned(Arc::new(PinnedKeys(Mutex::new(PinSet { pins: pins.clone(), removals: 0 }))))
            }
        }
    }
}

impl ServerKeys {
    /// Replaces the pins by those of `trust`. Returns whether one was removed.
    pub(super) fn replace(&self, trust: Trust) -> bool {
        let Self::Pinned(keys) = self else { return false };
        let Trust::Pins(pins) = trust else { return false };
        let mut set = keys.0.lock();
        let removes = set.pins.iter().any(|old| !pins.contains(old));
        *set = PinSet { pins, removals: set.removals + u64::from(removes) };
        removes
    }
}

impl PinnedKeys {
    pub(super) fn trust(&self) -> Trust {
        Trust::Pins(self.0.lock().pins.clone())
    }

    /// Returns how often pins were removed. A resumed TLS session shows no certificate, so a ticket
    /// from before the last removal must not be used.
    pub(super) fn removals(&self) -> u64 {
        self.0.lock().removals
    }
}
