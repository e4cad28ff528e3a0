//! Points at which a test can make a node panic, to check what is on its disk then.
//!
//! `ROVE_CRASH_AT=persisted:120` panics when the point `persisted` is passed for the 120th time.
//! Only debug builds support this. In a release build, a point does nothing.

#[cfg(debug_assertions)]
use std::sync::atomic::{AtomicU64, Ordering};

use super::error::StartError;

#[cfg(debug_assertions)]
const VARIABLE: &str = "ROVE_CRASH_AT";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Point {
    /// The log is synced. The core has no report of it yet.
    Persisted,
    /// Rows of conversations are written. No caller has an answer yet.
    Applied,
    /// Entries of the directory are applied. No caller has an answer yet.
    DirectoryApplied,
    /// A snapshot has replaced a state. The core has no report of it yet, and the log is not reset.
    Installed,
}

#[derive(Debug)]
pub(super) struct CrashPoints {
    #[cfg(debug_assertions)]
    armed: Option<(Point, AtomicU64)>,
}

#[cfg(not(debug_assertions))]
impl CrashPoints {
    #[allow(clippy::unnecessary_wraps, reason = "a debug build may find an invalid value")]
    pub(super) fn from_environment() -> Result<Self, StartError> {
        Ok(Self {})
    }

    #[inline]
    #[allow(clippy::unused_self, reason = "a debug build uses it")]
    pub(super) fn passed(&self, _: Point) {}
}

#[cfg(debug_assertions)]
impl CrashPoints {
    pub(super) fn from_environment() -> Result<Self, StartError> {
        let Some(text) = std::env::var_os(VARIABLE) else { return Ok(Self { armed: None }) };
        let text = text.to_string_lossy();
        Self::parse(&text).ok_or_else(|| {
            let points = "persisted, applied, directory-applied, installed";
            StartError::Config(format!(
                "{VARIABLE} = {text:?} is not POINT:COUNT; \
                 the points are {points}, and COUNT is at least 1"
            ))
        })
    }

    fn parse(text: &str) -> Option<Self> {
        let (name, time) = text.split_once(':')?;
        let point = match name {
            "persisted" => Point::Persisted,
            "applied" => Point::Applied,
            "directory-applied" => Point::DirectoryApplied,
            "installed" => Point::Installed,
            _ => return None,
        };
        let time = time.parse().ok().filter(|time| *time > 0)?;
        Some(Self { armed: Some((point, AtomicU64::new(time))) })
    }

    /// Passes a point.
    ///
    /// # Panics
    /// If this is the configured point, and it is passed for the configured time. The supervisor
    /// then stops the node.
    #[allow(clippy::panic, reason = "the purpose of this function")]
    pub(super) fn passed(&self, point: Point) {
        if let Some((armed, left)) = &self.armed
            && *armed == point
            && left.fetch_sub(1, Ordering::Relaxed) == 1
        {
            panic!("requested by {VARIABLE}, at {point:?}");
        }
    }
}

#[cfg(all(test, debug_assertions))]
mod tests {
    use std::panic::{AssertUnwindSafe, catch_unwind};

    use super::*;

    #[test]
    fn it_panics_only_at_the_configured_point_and_count() {
        let points = CrashPoints::parse("applied:2").expect("a point and a time");
        let panics = |point| catch_unwind(AssertUnwindSafe(|| points.passed(point))).is_err();
        let passed = [Point::Persisted, Point::Applied, Point::Installed, Point::Applied, Point::Applied];
        assert_eq!(passed.map(panics), [false, false, false, true, false]);
    }

    #[test]
    fn invalid_crash_points_are_rejected() {
        for wrong in ["", "applied", "applied:", "applied:0", "applied:-1", "apply:1", "applied:1:1"] {
            assert!(CrashPoints::parse(wrong).is_none(), "{wrong:?}");
        }
    }
}
