//! Checks the removal of locations.

use rove_client_core::files::{Format, LocationScan, Patch};

/// The scan ends and stays within the file. Its patches are in order, and keep all offsets.
pub fn check(data: &[u8]) {
    let index = |at: u64| usize::try_from(at).unwrap_or(usize::MAX);
    let mut scan = LocationScan::new("a", data.len() as u64);
    while let Some(range) = scan.wanted() {
        scan.feed(&data[index(range.start)..index(range.end)]);
    }
    let has_offsets = !Format::of(data).is_some_and(Format::is_picture);
    let mut at = 0;
    for Patch { range, bytes, zeros } in scan.finish().patches {
        assert!(at <= range.start && range.start < range.end && index(range.end) <= data.len());
        assert!(!has_offsets || bytes.len() as u64 + zeros == range.end - range.start);
        at = range.end;
    }
}
