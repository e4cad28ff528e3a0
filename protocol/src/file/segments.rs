//! The layout of an encrypted file (`spec/files.md`, 10.2).
//!
//! The plaintext is cut into segments, and each is encrypted on its own with AES-256-GCM. So a
//! reader can begin in the middle of a video. The nonce has the segment's number and marks the last
//! segment, so that a reader notices if segments are moved or cut off.
//!
//! This module only computes positions. The shells encrypt, with the library of their platform.

use std::ops::Range;

/// Bytes of plaintext in each segment but the last. A preview fits into the first one.
pub const SEGMENT: usize = 64 * 1024;
/// Bytes that the encryption appends to each segment.
pub const TAG: usize = 16;

const PLAIN: u64 = SEGMENT as u64;
const SEALED: u64 = (SEGMENT + TAG) as u64;

/// Returns the nonce of a segment: 3 zero bytes, the index in big endian, and 1 for the last one.
pub fn nonce(index: u64, is_last: bool) -> [u8; 12] {
    let mut nonce = [0; 12];
    nonce[3..11].copy_from_slice(&index.to_be_bytes());
    nonce[11] = u8::from(is_last);
    nonce
}

/// Returns the number of segments. An empty plaintext has one.
pub fn count(plain_size: u64) -> u64 {
    plain_size.div_ceil(PLAIN).max(1)
}

/// Returns the length of the ciphertext.
pub fn sealed_size(plain_size: u64) -> u64 {
    plain_size.saturating_add(count(plain_size) * TAG as u64)
}

/// Returns the length of the plaintext, or `None` if no plaintext has a ciphertext of this length.
pub fn plain_size(sealed: u64) -> Option<u64> {
    let plain = sealed.checked_sub(sealed.div_ceil(SEALED) * TAG as u64)?;
    (sealed_size(plain) == sealed).then_some(plain)
}

/// The segments that contain a range of the plaintext.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Span {
    /// The indexes of the segments. There is at least one.
    pub segments: Range<u64>,
    /// Their bytes in the ciphertext.
    pub sealed: Range<u64>,
    /// Bytes of the first segment's plaintext that come before the range.
    pub skip: usize,
    /// The length of the range, without any part beyond the end of the plaintext.
    pub length: u64,
}

/// Returns the segments that a reader needs for `range` of the plaintext.
#[expect(clippy::cast_possible_truncation, reason = "`skip` is at most SEGMENT")]
pub fn covering(plain_size: u64, range: Range<u64>) -> Span {
    let start = range.start.min(plain_size);
    let end = range.end.clamp(start, plain_size);
    let first = (start / PLAIN).min(count(plain_size) - 1);
    let after = end.div_ceil(PLAIN).max(first + 1);
    Span {
        segments: first..after,
        sealed: first.saturating_mul(SEALED)..after.saturating_mul(SEALED).min(sealed_size(plain_size)),
        skip: (start - first * PLAIN) as usize,
        length: end - start,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_segment_adds_a_tag() {
        let sizes = [(0, 16), (1, 17), (PLAIN, SEALED), (PLAIN + 1, SEALED + 17), (2 * PLAIN, 2 * SEALED)];
        for (plain, sealed) in sizes {
            assert_eq!((sealed_size(plain), plain_size(sealed)), (sealed, Some(plain)));
        }
        for impossible in [0, 15, SEALED + 1, SEALED + 16] {
            assert_eq!(plain_size(impossible), None, "{impossible}");
        }
    }

    #[test]
    fn a_span_has_only_the_segments_of_its_range() {
        let size = 2 * PLAIN + 10;
        let span = |segments, sealed, skip, length| Span { segments, sealed, skip, length };
        assert_eq!(covering(size, 0..PLAIN), span(0..1, 0..SEALED, 0, PLAIN));
        assert_eq!(covering(size, PLAIN - 1..PLAIN + 1), span(0..2, 0..2 * SEALED, SEGMENT - 1, 2));
        assert_eq!(covering(size, 2 * PLAIN + 4..u64::MAX), span(2..3, 2 * SEALED..2 * SEALED + 26, 4, 6));
        assert_eq!(covering(PLAIN, PLAIN..PLAIN + 9), span(0..1, 0..SEALED, SEGMENT, 0));
        assert_eq!(covering(0, 0..0), span(0..1, 0..16, 0, 0));
    }

    #[test]
    fn the_largest_sizes_do_not_overflow() {
        assert_eq!(sealed_size(u64::MAX), u64::MAX);
        assert_eq!(covering(u64::MAX, u64::MAX - 1..u64::MAX).length, 1);
    }

    #[test]
    fn the_nonce_marks_the_last_segment() {
        assert_eq!(nonce(0x0102, true), [0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 2, 1]);
        assert_eq!(nonce(0, false), [0; 12]);
    }
}
