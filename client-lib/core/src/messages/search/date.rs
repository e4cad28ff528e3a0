//! The dates of `since:` and `before:`. A word with two meanings is no date.
//!
//! Only the app has the rules of its time zone. So this module counts in *local time*: the reading
//! of the user's clock, in milliseconds after it showed 1970-01-01 00:00.

const SECOND: i64 = 1_000;
const MINUTE: i64 = 60 * SECOND;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;
/// Limit of the present time, about the year 10,000. It bounds all sums.
const LATEST_MS: u64 = 1 << 48;
const MONTHS: &str = "january february march april may june july august september october november december";
/// 1970 began on a Thursday.
const WEEKDAYS: &str = "thursday friday saturday sunday monday tuesday wednesday";

/// The moment that the value of `since:` or `before:` names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct SearchDate {
    /// In milliseconds of the Unix epoch, unless it `is_local`. 0 for all times before 1970.
    pub time_ms: u64,
    /// True if `time_ms`, read as UTC, is a date and a time in the user's time zone.
    pub is_local: bool,
}

impl SearchDate {
    /// Reads a word such as `2025-01-31`, `31.01.2025`, `yesterday`, `monday`, `9:30` or `3d`.
    /// `local_now_ms` is `now_ms` plus the present offset of the user's time zone.
    pub fn parse(word: &str, now_ms: u64, local_now_ms: u64) -> Option<Self> {
        let word: String = word.chars().map(narrow).collect();
        let now = now_ms.min(LATEST_MS).cast_signed();
        let local_now = local_now_ms.min(LATEST_MS).cast_signed();
        let today = local_now / DAY;
        let exact = match (word.strip_prefix('@'), word.len()) {
            _ if word == "now" => Some(now),
            (Some(seconds), _) => number(seconds, 11).map(|seconds| seconds * SECOND),
            (None, 10) => number(&word, 10).map(|seconds| seconds * SECOND),
            (None, 13) => number(&word, 13),
            _ => None,
        };
        exact
            .map(|time| Self::new(time, false))
            .or_else(|| age(&word, now, local_now))
            .or_else(|| Some(Self::new(day(&word, today)? * DAY, true)))
            .or_else(|| clock(&word, today))
    }

    fn new(time: i64, is_local: bool) -> Self {
        Self { time_ms: time.max(0).cast_unsigned(), is_local: is_local && time > 0 }
    }
}

/// Returns a letter in lower case, and in ASCII if an East Asian keyboard has typed its wide form.
fn narrow(letter: char) -> char {
    let ascii = if ('！'..='～').contains(&letter) { char::from_u32(u32::from(letter) - 0xfee0) } else { None };
    ascii.unwrap_or(letter).to_ascii_lowercase()
}

fn number(text: &str, most_digits: usize) -> Option<i64> {
    let is_number = (1..=most_digits).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then(|| text.bytes().fold(0, |sum, digit| sum * 10 + i64::from(digit - b'0')))
}

/// Splits a text before the first ASCII byte that `ends` its first part.
fn split(text: &str, ends: fn(&u8) -> bool) -> (&str, &str) {
    text.split_at(text.as_bytes().iter().position(ends).unwrap_or(text.len()))
}

fn index_in(names: &str, word: &str) -> Option<i64> {
    names.split(' ').zip(0..).find(|(name, _)| word.len() >= 3 && name.starts_with(word)).map(|(_, index)| index)
}

/// Returns the first day of a month. Days count from 1970, and months from the year 0.
fn first_day(month: i64) -> i64 {
    // A year that begins in March ends with its leap day.
    let year = (month - 2).div_euclid(12);
    let days_in_year = (153 * (month - 2).rem_euclid(12) + 2) / 5;
    year * 365 + year / 4 - year / 100 + year / 400 + days_in_year - 719_468
}

fn month_of(day: i64) -> i64 {
    let mut month = 1970 * 12 + day / 31;
    while first_day(month + 1) <= day {
        month += 1;
    }
    month
}

/// Reads `3d` or `1h30m`. Months and years are those of the calendar.
fn age(mut text: &str, now: i64, local_now: i64) -> Option<SearchDate> {
    let mut months = 0;
    let mut span = 0;
    loop {
        let (count, rest) = split(text, u8::is_ascii_alphabetic);
        let (unit, rest) = split(rest, u8::is_ascii_digit);
        let count = number(count, 9)?;
        match unit {
            "s" | "sec" | "secs" | "second" | "seconds" => span += count * SECOND,
            "m" | "min" | "mins" | "minute" | "minutes" => span += count * MINUTE,
            "h" | "hour" | "hours" => span += count * HOUR,
            "d" | "day" | "days" => span += count * DAY,
            "w" | "week" | "weeks" => span += count * 7 * DAY,
            "mo" | "month" | "months" => months += count,
            "y" | "year" | "years" => months += count * 12,
            _ => return None,
        }
        span = span.min(now);
        text = rest;
        if text.is_empty() {
            break;
        }
    }
    if months == 0 {
        return Some(SearchDate::new(now - span, false));
    }
    let today = local_now / DAY;
    let present = month_of(today);
    let month = (present - months).max(0);
    let day = (first_day(month) + today - first_day(present)).min(first_day(month + 1) - 1);
    Some(SearchDate::new(day * DAY + local_now % DAY - span, true))
}

#[derive(Clone, Copy)]
enum DatePart {
    /// Four digits. A year with two digits could also be a day.
    Year(i64),
    Month(i64),
    Number(i64),
}

/// Reads a day. A weekday, or a day without a year, is the latest one.
fn day(text: &str, today: i64) -> Option<i64> {
    use DatePart::{Month, Number, Year};
    match (text, index_in(WEEKDAYS, text), number(text, 8)) {
        ("today", ..) => return Some(today),
        ("yesterday", ..) => return Some(today - 1),
        (_, Some(weekday), _) => return Some(today - (today - weekday).rem_euclid(7)),
        (.., Some(all)) if text.len() == 8 => return calendar_day(all / 10_000, all / 100 % 100, all % 100),
        _ => {}
    }
    let mut parts = Vec::new();
    for word in text.split(|letter| "-/.,年月日년월일".contains(letter)) {
        parts.push(match (number(word, 4), word.len()) {
            (_, 0) => continue,
            (Some(year), 4) => Year(year),
            (Some(number), 1 | 2) => Number(number),
            _ => Month(index_in(MONTHS, word)? + 1),
        });
    }
    // With dots, the day comes first in all countries.
    let is_day_first = |day, month| month <= 12 && (text.contains('.') || day > 12 || day == month);
    match parts[..] {
        [Year(year)] => calendar_day(year, 1, 1),
        [Year(year), Month(month) | Number(month)] | [Month(month) | Number(month), Year(year)] => {
            calendar_day(year, month, 1)
        }
        [Year(year), Month(month) | Number(month), Number(day)]
        | [Number(day), Month(month), Year(year)]
        | [Month(month), Number(day), Year(year)] => calendar_day(year, month, day),
        [Number(day), Number(month), Year(year)] if is_day_first(day, month) => calendar_day(year, month, day),
        [Number(month), Number(day), Year(year)] if day > 12 => calendar_day(year, month, day),
        [Number(day), Month(month)] | [Month(month), Number(day)] => {
            let year = month_of(today) / 12;
            let is_ahead = first_day(year * 12 + month - 1) + day - 1 > today;
            calendar_day(year - i64::from(is_ahead), month, day)
        }
        _ => None,
    }
}

fn calendar_day(year: i64, month: i64, day: i64) -> Option<i64> {
    let next_month = year * 12 + month;
    let found = first_day(next_month - 1) + day - 1;
    ((1..=12).contains(&month) && day > 0 && found < first_day(next_month)).then_some(found)
}

/// Reads `9:30`, `9pm` or `2025-01-31t18:00:00+02:00`.
fn clock(text: &str, today: i64) -> Option<SearchDate> {
    let (date, text) = text.rsplit_once('t').unwrap_or(("today", text));
    let (text, zone) = split(text, |byte| b"z+-".contains(byte));
    let (digits, half) = split(text, u8::is_ascii_alphabetic);
    let time = time_of_day(digits)?;
    let time = match half {
        "" if digits.contains(':') => time,
        "am" if time < 13 * HOUR => time % (12 * HOUR),
        "pm" if time < 13 * HOUR => time % (12 * HOUR) + 12 * HOUR,
        _ => return None,
    };
    let offset = match zone.split_at_checked(1) {
        None | Some(("z", "")) => 0,
        Some(("+", digits)) => offset(digits)?,
        Some(("-", digits)) => -offset(digits)?,
        _ => return None,
    };
    Some(SearchDate::new(day(date, today)? * DAY + time - offset, zone.is_empty()))
}

/// Reads `02:00` or `0200`.
fn offset(text: &str) -> Option<i64> {
    let (hours, minutes) = text.split_at_checked(2)?;
    time_of_day(&[hours, ":", minutes.strip_prefix(':').unwrap_or(minutes)].concat())
}

/// Reads `9`, `9:30` or `9:30:15`.
fn time_of_day(text: &str) -> Option<i64> {
    let mut parts = text.split(':');
    let mut time = number(parts.next()?, 2)? * HOUR;
    for unit in [MINUTE, SECOND] {
        let part = parts.next().unwrap_or("00");
        time += number(part, 2).filter(|count| part.len() == 2 && *count < 60)? * unit;
    }
    (time < DAY && parts.next().is_none()).then_some(time)
}
