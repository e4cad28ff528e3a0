//! The TLS keys that this node announces to devices, and how many devices have heard of them.

use parking_lot::Mutex;
use rove_core::directory::Digest;
use rove_core::directory::rotation::OtherPins;
use rove_core::sketch::Distinct;
use rove_protocol::ids::DeviceId;
use rove_protocol::message::{KeyPin, Pins};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

/// The devices that have had a session since the node started.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct PinAudience {
    /// Those that store announced pins.
    pub pinned: Distinct,
    /// Those of them that were sent the present announcement.
    pub informed: Distinct,
    pub others: Distinct,
}

#[derive(Debug, Default)]
pub struct PinAnnouncer {
    pins: watch::Sender<Option<Pins>>,
    audience: Mutex<PinAudience>,
}

impl PinAnnouncer {
    pub fn announce(&self, own: Digest, OtherPins { others, spare, retired }: OtherPins) {
        let list = |pins: Vec<Digest>| pins.into_iter().map(|pin| KeyPin { sha256: pin.0 }).collect();
        let spare = spare.map(|pin| pin.0);
        let next = Some(Pins { current: own.0, spare, others: list(others), retired: list(retired) });
        self.pins.send_if_modified(|pins| {
            let is_news = *pins != next;
            if is_news {
                *pins = next;
                self.audience.lock().informed = Distinct::default();
            }
            is_news
        });
    }

    pub fn current(&self) -> Option<Pins> {
        self.pins.borrow().clone()
    }

    /// Counts a new session. Returns its announcements, if it has asked for them.
    pub fn welcome(&self, device: DeviceId, wants_pins: bool) -> Option<watch::Receiver<Option<Pins>>> {
        if !wants_pins {
            self.audience.lock().others.add(device.0);
            return None;
        }
        self.audience.lock().pinned.add(device.0);
        let mut announcements = self.pins.subscribe();
        announcements.mark_changed();
        Some(announcements)
    }

    pub fn sent_to(&self, device: DeviceId) {
        self.audience.lock().informed.add(device.0);
    }

    pub fn audience(&self) -> PinAudience {
        self.audience.lock().clone()
    }
}
