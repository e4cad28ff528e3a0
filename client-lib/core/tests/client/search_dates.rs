//! The dates of `since:` and `before:`.

use proptest::prelude::*;
use rove_client_core::messages::search::SearchDate;

/// Tuesday, 2026-03-31, at 10:00 in UTC. The user's clock shows 12:00.
const NOW_MS: u64 = 1_774_951_200_000;

fn parse(word: &str) -> Option<(u64, bool)> {
    SearchDate::parse(word, NOW_MS, NOW_MS + 7_200_000).map(|date| (date.time_ms, date.is_local))
}

#[test]
fn a_word_names_one_moment_or_none() {
    for (seconds, is_local, words) in [
        (1_738_281_600, true, "2025-01-31 2025/1/31 31.01.2025 1/31/2025 31-Jan-2025 20250131"),
        (1_735_689_600, true, "2025 2025-01 january-2025 ２０２５年1月1日"),
        (1_766_534_400, true, "24-dec dec-24"),
        (1_709_164_800, true, "2024-02-29"),
        (1_774_828_800, true, "Yesterday mon"),
        (1_774_953_000, true, "10:30 10:30am 2026-03-31T10:30"),
        (1_774_945_800, false, "90m 1h30m"),
        (1_772_280_000, true, "1mo 2026-02-28T12pm"),
        (1_738_339_200, false, "2025-01-31T16:00:00Z 2025-01-31T18:00+02:00 2025-01-31T11:00-0500"),
        (1_738_339_200, false, "@1738339200 1738339200 1738339200000"),
        (0, false, "99999d 1960 999999999y"),
    ] {
        for word in words.split(' ') {
            assert_eq!(parse(word), Some((seconds * 1_000, is_local)), "{word}");
        }
    }
    for word in " soon 3 3x - 2025-02-30 2025-13 2025-foo 01/02/2025 31.01.25 25:00 13pm 9:00+99:99".split(' ') {
        assert_eq!(parse(word), None, "{word}");
    }
}

proptest! {
    #[test]
    fn no_word_and_no_clock_cause_a_panic(word in "([0-9]{1,9}[wy]?|[-+:.@tz年é]|pm|jan){0,7}", now: u64, local: u64) {
        SearchDate::parse(&word, now, local);
    }
}
