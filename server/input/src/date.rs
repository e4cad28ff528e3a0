//! Dates and times. A text with two meanings is an error, never a guess.

use jiff::civil::{Date, DateTime, Time};
use jiff::tz::{Offset, TimeZone};
use jiff::{Span, Timestamp, ZonedDateTime};

use crate::{duration, exact_duration, folded, unquote};

const MONTHS: &str = "january february march april may june july august september october november december";
const WEEKDAYS: &str = "monday tuesday wednesday thursday friday saturday sunday";

/// The reason why a text names no moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum DateError {
    #[error("write 2025-01-31, 31 January 2025, 2025-01-31 18:00, yesterday or 3 days ago")]
    Unknown,
    #[error("the calendar has no such day; write year, month and day, such as 2025-01-31")]
    NoSuchDay,
    #[error("day and month can be read in two ways; write year, month and day, such as 2025-01-31")]
    Ambiguous,
    #[error("the year needs four digits, as in 2025-01-31")]
    NoYear,
    #[error("the date is in the future")]
    Future,
    #[error("the date is before 1970; check the year")]
    TooEarly,
}

/// Returns the moment that `text` names, for commands that cannot be undone. The moment is between
/// 1970 and `now`, and in the time zone of `now` unless the text has an offset.
///
/// A date without a time means the start of that day, month or year. A time without a date is
/// today's. There is no unit `m`, because it can mean minutes or months.
pub fn past(text: &str, now: &ZonedDateTime) -> Result<ZonedDateTime, DateError> {
    let moment = moment(text, now, false)?;
    if moment > *now { Err(DateError::Future) } else { Ok(moment) }
}

/// Returns the moment from which to show something. It reads all that [`past`] reads, and also:
///
/// - moments after `now`
/// - a weekday, or a day without a year: the latest one
/// - every [`duration`], as the time before `now`
pub fn since(text: &str, now: &ZonedDateTime) -> Result<ZonedDateTime, DateError> {
    let text = unquote(text);
    // `09:30:00` is a time of day, although it has the form of a duration too.
    let has_unit = text.contains(char::is_alphabetic);
    let age = match exact_duration(text) {
        Some(age) if has_unit => age,
        _ => match moment(text, now, true) {
            Err(DateError::Unknown) if has_unit => duration(without_ago(text)).map_err(|_| DateError::Unknown)?,
            moment => return moment,
        },
    };
    now.checked_sub(age).map_err(|_| DateError::TooEarly).and_then(after_1970)
}

fn after_1970(moment: ZonedDateTime) -> Result<ZonedDateTime, DateError> {
    if moment.timestamp() < Timestamp::UNIX_EPOCH { Err(DateError::TooEarly) } else { Ok(moment) }
}

fn without_ago(text: &str) -> &str {
    let bare = ["ago", "Ago", "AGO"].iter().find_map(|ago| text.strip_suffix(ago));
    bare.or_else(|| text.strip_prefix('-')).unwrap_or(text).trim()
}

fn moment(text: &str, now: &ZonedDateTime, may_complete: bool) -> Result<ZonedDateTime, DateError> {
    let here = now.time_zone().clone();
    let written = unquote(text);
    let text = folded(text);
    let moment = if let Some(exact) = written.parse().ok().or_else(|| unix_time(&text, may_complete)) {
        Timestamp::to_zoned_datetime(exact, here)
    } else if let Ok(local) = written.parse::<DateTime>() {
        local.to_zoned_datetime(here).map_err(|_| DateError::NoSuchDay)?
    } else if text == "now" {
        now.clone()
    } else if let Some(age) = age(without_ago(&text)) {
        now.checked_sub(age).map_err(|_| DateError::TooEarly)?
    } else {
        let (day, time, offset) = split_clock(&text).ok_or(DateError::Unknown)?;
        let zone = offset.map_or_else(|| here.clone(), TimeZone::fixed);
        let today = now.with_time_zone(zone.clone()).date();
        let day = if time.is_some() && day.trim().is_empty() { today } else { date(&day, today, may_complete)? };
        let zoned = day.to_datetime(time.unwrap_or(Time::midnight())).to_zoned_datetime(zone);
        zoned.map_err(|_| DateError::NoSuchDay)?.with_time_zone(here)
    };
    after_1970(moment)
}

/// Reads `@SECONDS`. With `may_be_bare`, also reads the seconds or milliseconds that JSON has.
fn unix_time(text: &str, may_be_bare: bool) -> Option<Timestamp> {
    match (text.strip_prefix('@'), text.len()) {
        (Some(seconds), _) => Timestamp::from_second(seconds.parse().ok()?).ok(),
        (None, 10) if may_be_bare => Timestamp::from_second(text.parse().ok()?).ok(),
        (None, 13) if may_be_bare => Timestamp::from_millisecond(text.parse().ok()?).ok(),
        _ => None,
    }
}

/// Reads `90 days`, `90d` or `last week`, in units of the calendar.
fn age(text: &str) -> Option<Span> {
    let (number, unit) = match ["a ", "an ", "one ", "last "].iter().find_map(|word| text.strip_prefix(word)) {
        Some(unit) => ("1", unit),
        None => text.split_at(text.find(|letter: char| !letter.is_ascii_digit())?),
    };
    let number: i64 = number.parse().ok().filter(|number| *number > 0)?;
    match unit.trim() {
        "min" | "mins" | "minute" | "minutes" => Span::new().try_minutes(number),
        "h" | "hour" | "hours" => Span::new().try_hours(number),
        "d" | "day" | "days" => Span::new().try_days(number),
        "w" | "week" | "weeks" => Span::new().try_weeks(number),
        "mo" | "month" | "months" => Span::new().try_months(number),
        "y" | "year" | "years" => Span::new().try_years(number),
        _ => return None,
    }
    .ok()
}

/// Takes the time of day and its zone out of a text, and returns the rest too.
fn split_clock(text: &str) -> Option<(String, Option<Time>, Option<Offset>)> {
    let text = text.replace("a.m.", "am").replace("p.m.", "pm");
    let is_digit = |c: char| c.is_ascii_digit();
    let after_hour = |(at, _): (usize, &str)| Some(text[..at].trim_end()).filter(|before| before.ends_with(is_digit));
    let half = || text.match_indices("am").chain(text.match_indices("pm")).find_map(after_hour);
    let Some(to_hour) = text.split_once(':').map(|(before, _)| before).or_else(half) else {
        return Some((text, None, None));
    };
    let (before, rest) = text.split_at(to_hour.trim_end_matches(is_digit).len());
    let (clock, rest) = rest.split_at(rest.find(|c| !is_digit(c) && c != ':' && c != '.').unwrap_or(rest.len()));
    let (hour, minutes) = clock.split_once(':').unwrap_or((clock, "00"));
    let hour = hour.parse::<u8>().ok()?;
    let rest = rest.trim_start();
    let (hour, rest) = match (rest.strip_prefix("am"), rest.strip_prefix("pm")) {
        (None, None) => (hour, rest),
        _ if !(1..=12).contains(&hour) => return None,
        (Some(rest), _) => (hour % 12, rest),
        (_, Some(rest)) => (hour % 12 + 12, rest),
    };
    let time = format!("{hour:02}:{minutes}").parse().ok()?;
    let (offset, rest) = split_offset(rest.trim_start())?;
    // ISO 8601 has a T between the day and the time.
    let before = before.strip_suffix('t').filter(|day| day.ends_with(is_digit)).unwrap_or(before);
    Some((format!("{before} {rest}"), Some(time), offset))
}

/// Takes `Z`, `UTC`, `+02:00`, `-0500` or `GMT+2` from the start of a text.
fn split_offset(text: &str) -> Option<(Option<Offset>, &str)> {
    let named = ["utc", "gmt", "z"].iter().find_map(|name| text.strip_prefix(name));
    let text = named.unwrap_or(text);
    let Some(rest) = text.strip_prefix(['+', '-']) else { return Some((named.map(|_| Offset::UTC), text)) };
    let (digits, rest) = rest.split_at(rest.find(|c: char| !c.is_ascii_digit() && c != ':').unwrap_or(rest.len()));
    let (hours, minutes) = match digits.split_once(':') {
        Some(parts) => parts,
        None if digits.len() == "0200".len() => digits.split_at(2),
        None => (digits, "0"),
    };
    let minutes = minutes.parse::<u8>().ok().filter(|minutes| *minutes < 60)?;
    let seconds = i32::from(hours.parse::<u8>().ok()?) * 3_600 + i32::from(minutes) * 60;
    Some((Some(Offset::from_seconds(if text.starts_with('-') { -seconds } else { seconds }).ok()?), rest))
}

/// A word of a date.
#[derive(Clone, Copy)]
enum Part {
    /// Four digits. A year with two digits could also be a day.
    Year(i16),
    Month(i8),
    /// Monday is 1.
    Weekday(i8),
    Number(i8),
}

impl Part {
    fn of(word: &str) -> Option<Self> {
        let digits = ["st", "nd", "rd", "th"].iter().find_map(|end| word.strip_suffix(end)).unwrap_or(word);
        if !digits.bytes().all(|byte| byte.is_ascii_digit()) {
            let among = |names: &str| {
                let found = names.split(' ').zip(1..).find(|(name, _)| word.len() >= 3 && name.starts_with(word));
                found.map(|(_, number)| number)
            };
            return among(MONTHS).map(Self::Month).or_else(|| among(WEEKDAYS).map(Self::Weekday));
        }
        match digits.len() {
            1 | 2 => digits.parse().ok().map(Self::Number),
            4 => digits.parse().ok().map(Self::Year),
            _ => None,
        }
    }
}

fn date(text: &str, today: Date, may_complete: bool) -> Result<Date, DateError> {
    use Part::{Month, Number, Weekday, Year};
    let words = text.split([' ', '-', '/', '.', ',', '年', '月', '日', '년', '월', '일']);
    let words: Vec<_> = words.filter(|word| !["", "at", "of"].contains(word)).collect();
    let days_ago = |days: i8| today.checked_sub(Span::new().days(days)).map_err(|_| DateError::TooEarly);
    let (is_last, words) = match &words[..] {
        ["today"] => return Ok(today),
        ["yesterday"] => return days_ago(1),
        [digits] if digits.len() == "20250131".len() && digits.bytes().all(|byte| byte.is_ascii_digit()) => {
            return digits.parse().map_err(|_| DateError::NoSuchDay);
        }
        ["last", weekday] => (true, std::slice::from_ref(weekday)),
        words => (false, words),
    };
    let parts: Vec<_> = words.iter().map(|word| Part::of(word)).collect::<Option<_>>().ok_or(DateError::Unknown)?;
    let (weekday, parts) = match &parts[..] {
        [Weekday(weekday)] if may_complete => {
            let days = (today.weekday().to_monday_one_offset() - weekday).rem_euclid(7);
            return days_ago(if is_last && days == 0 { 7 } else { days });
        }
        _ if is_last => return Err(DateError::Unknown),
        [Weekday(weekday), parts @ ..] => (Some(*weekday), parts),
        parts => (None, parts),
    };
    // With dots, the day comes first in all countries.
    let is_day_first = |day: i8, month: i8| text.contains('.') || day > 12 || day == month;
    let (year, month, day) = match *parts {
        [Year(year)] => (year, 1, 1),
        [Year(year), Month(month) | Number(month)] | [Month(month) | Number(month), Year(year)] => (year, month, 1),
        [Year(year), Month(month) | Number(month), Number(day)]
        | [Number(day), Month(month), Year(year)]
        | [Month(month), Number(day), Year(year)] => (year, month, day),
        [Number(day), Number(month), Year(year)] if month <= 12 && is_day_first(day, month) => (year, month, day),
        [Number(month), Number(day), Year(year)] if day > 12 => (year, month, day),
        [Number(_), Number(_), Year(_)] => return Err(DateError::Ambiguous),
        [Number(day), Month(month)] | [Month(month), Number(day)] if may_complete => {
            (today.year() - i16::from((month, day) > (today.month(), today.day())), month, day)
        }
        [Number(_) | Month(_), Number(_) | Month(_)] | [Number(_) | Month(_), Number(_) | Month(_), Number(_)] => {
            return Err(DateError::NoYear);
        }
        _ => return Err(DateError::Unknown),
    };
    let date = Date::new(year, month, day).ok();
    date.filter(|date| weekday.is_none_or(|it| it == date.weekday().to_monday_one_offset())).ok_or(DateError::NoSuchDay)
}
