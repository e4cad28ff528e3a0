//! Dates that the user types, for `--since` and for `/date` in the chat.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use rove_input::DateError;

/// Parses a date or time with an offset or in `zone`, or a duration before now. Returns
/// milliseconds of the Unix epoch. An error is a message for the user.
pub fn parse(text: &str, zone: &TimeZone, now_ms: u64) -> Result<u64, String> {
    let now = Timestamp::from_millisecond(now_ms.cast_signed()).map_err(|error| error.to_string())?;
    match rove_input::since(text, &now.to_zoned_datetime(zone.clone())) {
        Ok(moment) => Ok(moment.timestamp().as_millisecond().unsigned_abs()),
        // All messages are newer.
        Err(DateError::TooEarly) => Ok(0),
        Err(error) => Err(format!("{text:?} is not a date: {error}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The commands read more forms than a search field of the SDKs, such as several words.
    #[test]
    fn a_date_of_the_sdks_means_the_same_here() {
        let words = "2025-01-31 2025/1/31 31.01.2025 1/31/2025 31-Jan-2025 20250131 2025 2025-01 24-dec 1-mar \
                     yesterday mon now 3d 2w 90m 1h30m 1mo 1y 10:30 9pm 2025-01-31T18:00+02:00 @1738339200 99999d \
                     01/02/2025 2025-02-30 soon";
        for now_ms in (19_700..20_500).step_by(5).map(|day| day * 86_400_000 + 3_600_000) {
            for word in words.split(' ') {
                let of_sdks = rove_client::SearchDate::parse(word, now_ms, now_ms).map(|date| date.time_ms);
                assert_eq!(parse(word, &TimeZone::UTC, now_ms).ok(), of_sdks, "{word} at {now_ms}");
            }
        }
    }

    #[test]
    fn a_date_without_offset_is_in_the_local_time_zone() {
        const HOUR: u64 = 3_600_000;
        let midnight = 1_795_478_400_000 - HOUR;
        let parse = |text| parse(text, &TimeZone::fixed(jiff::tz::offset(1)), midnight + 24 * HOUR);
        for (text, hours) in
            [("2026-11-24", 0), ("2026-11-24T09:00", 9), ("2026-11-24T00:00:00Z", 1), ("yesterday", 0), ("2h", 22)]
        {
            assert_eq!(parse(text), Ok(midnight + hours * HOUR), "{text}");
        }
        assert_eq!(parse("99999d"), Ok(0));
        assert!(parse("soon").is_err());
    }
}
