//! The part of the crate `web-time` that OpenMLS uses. `web/src/engine.ts` supplies the time.
//!
//! The original calls `Date.now` through wasm-bindgen, which needs another tool and generated
//! JavaScript. No native build uses either crate.

use std::time::{Duration, SystemTimeError};

#[link(wasm_import_module = "rove")]
unsafe extern "C" {
    /// Returns the milliseconds of the Unix epoch.
    safe fn now() -> f64;
}

/// The type of the standard library works in wasm, except for its `now`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SystemTime(std::time::SystemTime);

pub const UNIX_EPOCH: SystemTime = SystemTime(std::time::UNIX_EPOCH);

impl SystemTime {
    /// A clock before 1970 counts as 1970.
    pub fn now() -> Self {
        Self(UNIX_EPOCH.0 + Duration::from_millis(now() as u64))
    }

    pub fn duration_since(&self, earlier: Self) -> Result<Duration, SystemTimeError> {
        self.0.duration_since(earlier.0)
    }
}

#[cfg(feature = "serde")]
impl serde::Serialize for SystemTime {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.serialize(serializer)
    }
}

#[cfg(feature = "serde")]
impl<'de> serde::Deserialize<'de> for SystemTime {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        std::time::SystemTime::deserialize(deserializer).map(Self)
    }
}
