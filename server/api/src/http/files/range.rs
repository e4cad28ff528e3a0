//! Parses the field `Range` (RFC 9110, section 14).

use std::ops::Range;

/// The bytes that a request asks for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Wanted {
    All,
    Part(Range<u64>),
    /// The range has no byte of the file.
    Outside,
}

impl Wanted {
    /// Ignores a field that is malformed or has several ranges, as the RFC allows.
    pub(super) fn parse(field: &str, size: u64) -> Self {
        let range = field.strip_prefix("bytes=").and_then(|range| range.trim().split_once('-'));
        let part = range.and_then(|range| match range {
            ("", suffix) => Some(size.saturating_sub(number(suffix)?)..size),
            (first, "") => Some(number(first)?..size),
            (first, last) => {
                let first = number(first)?;
                let last = number(last)?;
                (first <= last).then(|| first..last.saturating_add(1).min(size))
            }
        });
        part.map_or(Self::All, |part| if part.is_empty() { Self::Outside } else { Self::Part(part) })
    }
}

/// Parses digits. A number that is too large is beyond the end of every file.
fn number(text: &str) -> Option<u64> {
    let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then(|| text.parse().unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_never_leaves_its_file() {
        let huge = "99999999999999999999999";
        for (range, expected) in [
            ("0-0", Wanted::Part(0..1)),
            ("10-19", Wanted::Part(10..20)),
            ("99-", Wanted::Part(99..100)),
            ("-10", Wanted::Part(90..100)),
            (&format!("90-{huge}"), Wanted::Part(90..100)),
            (&format!("-{huge}"), Wanted::Part(0..100)),
            ("100-", Wanted::Outside),
            ("100-200", Wanted::Outside),
            ("-0", Wanted::Outside),
            (&format!("{huge}-"), Wanted::Outside),
        ] {
            assert_eq!(Wanted::parse(&format!("bytes={range}"), 100), expected, "{range}");
        }
        for ignored in ["", "bytes=", "bytes=-", "bytes=9-1", "bytes=0-1,5-6", "bytes=+1-2", "bytes=--1", "lines=1-2"] {
            assert_eq!(Wanted::parse(ignored, 100), Wanted::All, "{ignored}");
        }
    }
}
