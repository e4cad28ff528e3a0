//! Reads the date and the time at the start of a text.

use jiff::tz::Offset;

use super::words::{Period, is_filler, month};
use super::{Day, Stamp, date_of};

/// Returns the stamp at the start of `text`, and the text after it.
pub(crate) fn scan(text: &str) -> Option<(Stamp, &str)> {
    let mut cursor = Cursor(text);
    cursor.spaces();
    let stamp = [Cursor::day_and_time, Cursor::time_and_day, Cursor::only_day, Cursor::time, Cursor::unix_time]
        .into_iter()
        .find_map(|form| cursor.attempt(form))?;
    Some((stamp, cursor.0))
}

/// Returns the value of a decimal digit of any common script.
pub(crate) fn digit(letter: char) -> Option<u32> {
    const ZEROS: [u32; 17] = [
        0x660, 0x6f0, 0x966, 0x9e6, 0xa66, 0xae6, 0xb66, 0xbe6, 0xc66, 0xce6, 0xd66, 0xe50, 0xed0, 0xf20, 0x1040,
        0x17e0, 0xff10,
    ];
    if letter.is_ascii() {
        return letter.to_digit(10);
    }
    ZEROS.iter().find_map(|zero| u32::from(letter).checked_sub(*zero).filter(|value| *value < 10))
}

/// Returns whether a character is a BOM, or only sets the direction of writing.
pub(crate) fn is_invisible(letter: char) -> bool {
    let is_embedding = matches!(letter, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    is_embedding || matches!(letter, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{feff}')
}

/// A tab is no space here, because it separates the columns of a log.
fn is_space(letter: char) -> bool {
    matches!(letter, ' ' | '\u{a0}' | '\u{2009}' | '\u{202f}') || is_invisible(letter)
}

/// Includes the virama of Devanagari and the non-joiner of Persian.
fn is_letter(letter: char) -> bool {
    letter.is_alphabetic() || matches!(letter, '\u{94d}' | '\u{200c}')
}

/// The text that is left. After a method has failed, the position is undefined: see
/// [`Self::attempt`].
#[derive(Clone, Copy)]
struct Cursor<'a>(&'a str);

impl<'a> Cursor<'a> {
    /// Runs `read`, and goes back if it fails.
    fn attempt<T>(&mut self, read: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        let mut copy = *self;
        let value = read(&mut copy)?;
        *self = copy;
        Some(value)
    }

    fn spaces(&mut self) {
        self.0 = self.0.trim_start_matches(is_space);
    }

    /// Reads one of `signs`. Does not move if there is none.
    fn sign(&mut self, signs: &str) -> Option<char> {
        let mut letters = self.0.trim_start_matches(is_invisible).chars();
        let sign = letters.next().filter(|letter| signs.contains(*letter))?;
        self.0 = letters.as_str();
        Some(sign)
    }

    /// Reads a number whose count of digits is one of `lengths`.
    fn number(&mut self, lengths: &[usize]) -> Option<u32> {
        let mut value = 0u32;
        let mut length = 0;
        let mut letters = self.0.trim_start_matches(is_invisible).chars();
        while let Some(digit) = letters.next().and_then(digit) {
            (value, length) = (value.checked_mul(10)?.checked_add(digit)?, length + 1);
            self.0 = letters.as_str();
        }
        lengths.contains(&length).then_some(value)
    }

    fn word(&mut self) -> Option<&'a str> {
        let (word, rest) = self.0.split_at(self.0.find(|letter| !is_letter(letter)).unwrap_or(self.0.len()));
        self.0 = rest;
        Some(word).filter(|word| !word.is_empty())
    }

    /// Skips what may stand between two parts, such as `, ` or ` kl. `.
    fn gap(&mut self) {
        let is_gap = |letter| is_space(letter) || ",،，._/-".contains(letter);
        self.0 = self.0.trim_start_matches(is_gap);
        // Textual writes `-:-`.
        self.0 = self.0.strip_prefix(":- ").unwrap_or(self.0);
        while self.attempt(|cursor| cursor.word().filter(|word| is_filler(word))).is_some() {
            self.0 = self.0.trim_start_matches(is_gap);
        }
    }

    fn day_and_time(&mut self) -> Option<Stamp> {
        let day = self.attempt(Self::day).or_else(|| self.pair())?;
        self.gap();
        let time = self.time()?;
        let with_year = self.attempt(|cursor| {
            let Day::Yearless { month, day } = day else { return None };
            cursor.spaces();
            cursor.attempt(|cursor| cursor.word().filter(|zone| zone.chars().all(char::is_uppercase)));
            cursor.spaces();
            date_of(cursor.number(&[4])?, month, day)
        });
        Some(Stamp { day: Some(with_year.map_or(day, Day::Full)), ..time })
    }

    fn time_and_day(&mut self) -> Option<Stamp> {
        let time = self.time()?;
        self.sign(",،");
        self.spaces();
        Some(Stamp { day: Some(self.numbers()?), ..time })
    }

    fn only_day(&mut self) -> Option<Stamp> {
        let day = self.day()?;
        // `10.05.30` is a time.
        let is_time = matches!(day, Day::Numbers { numbers: [..24, ..60, ..60], has_dots: true });
        (!is_time).then_some(Stamp { day: Some(day), ..Stamp::default() })
    }

    fn unix_time(&mut self) -> Option<Stamp> {
        let time = Offset::UTC.to_datetime(jiff::Timestamp::from_second(self.number(&[10])?.into()).ok()?);
        let second = time.duration_since(time.date().at(0, 0, 0, 0)).as_secs().try_into().ok();
        Some(Stamp { day: Some(Day::Full(time.date())), second, has_period: true, offset: Some(Offset::UTC) })
    }

    fn day(&mut self) -> Option<Day> {
        let plain = |cursor: &mut Self| cursor.attempt(Self::numbers).or_else(|| cursor.named());
        // The weekday comes first, because Tuesday is `mar` in several languages.
        let after_weekday = self.attempt(|cursor| {
            cursor.word()?;
            cursor.0 = cursor.0.strip_prefix("-feira").unwrap_or(cursor.0);
            cursor.gap();
            plain(cursor)
        });
        after_weekday.or_else(|| plain(self))
    }

    /// Reads `31/05/24`, `2024. 5. 31`, `2024年5月31日` or `20240531`.
    fn numbers(&mut self) -> Option<Day> {
        if let Some(all) = self.attempt(|cursor| cursor.number(&[8])) {
            return date_of(all / 10_000, all / 100 % 100, all % 100).map(Day::Full);
        }
        let first = self.number(&[1, 2, 4])?;
        let sign = self.sign("/.-年년")?;
        self.spaces();
        let second = self.number(&[1, 2])?;
        self.sign("/.-月월").filter(|again| *again == sign || !sign.is_ascii())?;
        self.spaces();
        let third = self.number(&[1, 2, 4])?;
        // In `31.05. 10:00`, the third number is the hour.
        if self.0.starts_with(':') {
            return None;
        }
        self.sign("日일");
        let full = if first > 99 || !sign.is_ascii() { date_of(first, second, third) } else { None };
        Some(full.map_or(Day::Numbers { numbers: [first, second, third], has_dots: sign == '.' }, Day::Full))
    }

    /// Reads `31/05`, which a space follows.
    fn pair(&mut self) -> Option<Day> {
        let first = self.number(&[1, 2])?;
        self.sign("/.-")?;
        let second = self.number(&[1, 2])?;
        self.sign(".");
        self.sign(" ,").map(|_| Day::Pair(first, second))
    }

    /// Reads `May 31`, `31. Mai` or `5月 31`, and the year if it follows.
    fn named(&mut self) -> Option<Day> {
        let month_first = self.attempt(|cursor| {
            let month = cursor.month()?;
            cursor.gap();
            Some((month, cursor.number(&[1, 2])?))
        });
        let (month, day) = month_first.or_else(|| {
            let day = self.number(&[1, 2])?;
            self.gap();
            Some((self.month()?, day))
        })?;
        let year = self.attempt(|cursor| {
            cursor.gap();
            cursor.number(&[4])
        });
        match year {
            Some(year) => date_of(year, month, day).map(Day::Full),
            None => date_of(2000, month, day).map(|_| Day::Yearless { month, day }),
        }
    }

    fn month(&mut self) -> Option<u32> {
        let numbered = self.attempt(|cursor| {
            let number = cursor.number(&[1, 2])?;
            cursor.sign("月월").is_some().then_some(number)
        });
        numbered.or_else(|| month(self.word()?))
    }

    fn time(&mut self) -> Option<Stamp> {
        let before = self.attempt(Self::period);
        self.spaces();
        let hour = self.number(&[1, 2])?;
        let sign = self.sign(":.：h")?;
        let minute = self.number(&[2])?;
        let second = self.attempt(|cursor| cursor.sign(":.：").filter(|again| *again == sign).and(cursor.number(&[2])));
        if second.is_some() {
            self.attempt(|cursor| cursor.sign(".,").and(cursor.number(&[1, 2, 3, 6, 7, 9])));
        }
        let period = before.or_else(|| self.attempt(Self::period));
        // Thai and German add a word for "o'clock".
        self.0 = [" น.", " Uhr"].iter().find_map(|word| self.0.strip_prefix(word)).unwrap_or(self.0);
        let hour = period.map_or(hour, |period| period.hour(hour));
        let second = second.unwrap_or(0);
        // 60 is a leap second.
        (hour < 24 && minute < 60 && second <= 60).then(|| Stamp {
            day: None,
            second: Some((hour * 60 + minute) * 60 + second.min(59)),
            has_period: period.is_some(),
            offset: self.attempt(Self::offset),
        })
    }

    /// Reads the longest marker such as `PM` or `p. m.`.
    fn period(&mut self) -> Option<Period> {
        let mut cursor = *self;
        let mut letters = String::new();
        let mut found = None;
        while letters.chars().count() < Period::LETTERS {
            cursor.spaces();
            let Some(word) = cursor.word() else { break };
            letters.extend(word.chars().filter(|letter| *letter != '\u{200c}').flat_map(char::to_lowercase));
            cursor.sign(".");
            if let Some(period) = Period::named(&letters) {
                (*self, found) = (cursor, Some(period));
            }
            cursor.sign("-");
        }
        found
    }

    fn offset(&mut self) -> Option<Offset> {
        if self.sign("Z").is_some() {
            return Some(Offset::UTC);
        }
        self.sign(" ");
        let is_utc = self.attempt(|cursor| cursor.word().filter(|word| ["UTC", "GMT"].contains(word))).is_some();
        let Some(sign) = self.sign("+-") else { return is_utc.then_some(Offset::UTC) };
        let (hours, minutes) = match self.attempt(|cursor| cursor.number(&[4])) {
            Some(both) => (both / 100, both % 100),
            None => {
                (self.number(&[1, 2])?, self.attempt(|cursor| cursor.sign(":").and(cursor.number(&[2]))).unwrap_or(0))
            }
        };
        if hours > 14 || minutes >= 60 {
            return None;
        }
        let seconds = i32::try_from((hours * 60 + minutes) * 60).ok()?;
        Offset::from_seconds(if sign == '-' { -seconds } else { seconds }).ok()
    }
}
