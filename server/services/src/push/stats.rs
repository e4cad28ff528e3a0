//! Measures how many pushes reach their devices, and how long that takes. A device reports the
//! stamp of a push when it wakes up.

use std::fmt;
use std::str::FromStr;
use std::sync::atomic::{AtomicU64, Ordering};

use rove_push::Service;

/// Upper bounds of the buckets of [`Arrivals::times`], in milliseconds: from a phone that is awake
/// to one that was off for a day.
pub const ARRIVAL_MS: [u64; 9] = [250, 500, 1_000, 2_500, 10_000, 60_000, 600_000, 3_600_000, 86_400_000];

/// The service and the time of a push. The push contains it, and the device reports it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Stamp {
    service: u16,
    sent_ms: u64,
}

impl Stamp {
    pub(super) fn new(service: u16, sent_ms: u64) -> Self {
        Self { service, sent_ms }
    }
}

impl fmt::Display for Stamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{:x}", self.service, self.sent_ms)
    }
}

impl FromStr for Stamp {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let (service, sent_ms) = text.split_once('-').ok_or(())?;
        let sent_ms = u64::from_str_radix(sent_ms, 16).map_err(|_| ())?;
        Ok(Self { service: service.parse().map_err(|_| ())?, sent_ms })
    }
}

/// Pushes of one service that have reached their devices.
#[derive(Debug, Default)]
pub struct Arrivals {
    /// The number of these pushes. The others were lost, or their devices do not report.
    pub count: AtomicU64,
    /// The sum of their delivery times, in milliseconds.
    pub time_ms: AtomicU64,
    /// A histogram of the delivery times. The last bucket is for those above all of [`ARRIVAL_MS`].
    pub times: [AtomicU64; ARRIVAL_MS.len() + 1],
}

#[derive(Debug, Default)]
pub struct PushStats([Arrivals; Service::ALL.len()]);

impl PushStats {
    pub fn of(&self, service: Service) -> &Arrivals {
        // Service numbers begin with 1.
        &self.0[(service as usize - 1) % Service::ALL.len()]
    }

    /// Counts a push whose stamp a device has reported. Ignores invalid stamps, and those from the
    /// future.
    pub(super) fn arrived(&self, stamp: &str, now_ms: u64) {
        let Ok(Stamp { service, sent_ms }) = stamp.parse() else { return };
        let service = u8::try_from(service).ok().and_then(Service::from_number);
        let Some(service) = service else { return };
        let Some(took) = now_ms.checked_sub(sent_ms) else { return };
        let arrivals = self.of(service);
        arrivals.count.fetch_add(1, Ordering::Relaxed);
        arrivals.time_ms.fetch_add(took, Ordering::Relaxed);
        let bucket = ARRIVAL_MS.iter().position(|bound| took <= *bound).unwrap_or(ARRIVAL_MS.len());
        arrivals.times[bucket].fetch_add(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_push_counts_when_its_device_shows_the_stamp() {
        let stats = PushStats::default();
        let stamp = Stamp::new(Service::Fcm as u16, 10_000).to_string();
        stats.arrived(&stamp, 10_400);
        for wrong in ["", "3", "3-", "9-2710", "x-2710", "3-ffffffffffffffff", "3-ffffffffffffffffff"] {
            stats.arrived(wrong, 10_400);
        }
        let arrivals = stats.of(Service::Fcm);
        assert_eq!(arrivals.count.load(Ordering::Relaxed), 1);
        assert_eq!(arrivals.time_ms.load(Ordering::Relaxed), 400);
        assert_eq!(arrivals.times[1].load(Ordering::Relaxed), 1);
        assert_eq!(stats.of(Service::Apns).count.load(Ordering::Relaxed), 0);
    }
}
