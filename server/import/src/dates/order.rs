//! Finds the order of day, month and year from all dates of a file.

use std::fmt;
use std::str::FromStr;

use jiff::civil::Date;

use super::{Day, days_between};

/// The order of the numbers in a date such as `01/02/24`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DateOrder {
    Dmy,
    Mdy,
    Ymd,
}

const ORDERS: [DateOrder; 3] = [DateOrder::Dmy, DateOrder::Mdy, DateOrder::Ymd];

impl fmt::Display for DateOrder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Dmy => "dmy",
            Self::Mdy => "mdy",
            Self::Ymd => "ymd",
        })
    }
}

impl FromStr for DateOrder {
    type Err = &'static str;

    /// Accepts `dmy`, and spellings such as `DD/MM/YYYY` and `day-first`.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.to_lowercase().replace("day", "d").replace("month", "m").replace("year", "y");
        let mut letters: Vec<char> = text.chars().filter(|letter| letter.is_alphanumeric()).collect();
        letters.dedup();
        match letters.into_iter().collect::<String>().as_str() {
            "dmy" | "dfirst" => Ok(Self::Dmy),
            "mdy" | "mfirst" => Ok(Self::Mdy),
            "ymd" | "yfirst" => Ok(Self::Ymd),
            _ => Err("give dmy (31/05/24), mdy (05/31/24) or ymd (24/05/31)"),
        }
    }
}

/// The dates of a file in one order.
#[derive(Debug, Clone, Copy, Default)]
struct Reading {
    /// The first line whose date is valid only in other orders.
    invalid: Option<u64>,
    steps_back: u64,
    previous: Option<Date>,
    range: Option<(Date, Date)>,
}

impl Reading {
    fn days(&self) -> i64 {
        self.range.map_or(0, |(first, last)| days_between(first, last))
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Evidence {
    this_year: i16,
    /// For each of [`ORDERS`].
    readings: [Reading; 3],
    /// The first date whose day and month differ, and its line.
    example: Option<(Day, u64)>,
    has_dots: bool,
}

impl Default for Evidence {
    fn default() -> Self {
        Self::in_year(jiff::tz::Offset::UTC.to_datetime(jiff::Timestamp::now()).year())
    }
}

impl Evidence {
    pub(super) fn in_year(this_year: i16) -> Self {
        Self { this_year, readings: Default::default(), example: None, has_dots: false }
    }

    /// Notes a date. `is_in_sequence` is false for lines that may be out of order, such as notices.
    pub(crate) fn see(&mut self, day: Day, line: u64, is_in_sequence: bool) {
        let Day::Numbers { has_dots, .. } = day else { return };
        let dates = ORDERS.map(|order| day.date(order, None).filter(|date| date.year() <= self.this_year + 1));
        // A damaged date says nothing about the order.
        if dates.iter().all(Option::is_none) {
            return;
        }
        self.has_dots |= has_dots;
        if dates[0] != dates[1] {
            self.example.get_or_insert((day, line));
        }
        for (reading, date) in self.readings.iter_mut().zip(dates) {
            let Some(date) = date else {
                reading.invalid.get_or_insert(line);
                continue;
            };
            reading.range = Some(reading.range.map_or((date, date), |(first, last)| (first.min(date), last.max(date))));
            if is_in_sequence {
                reading.steps_back += u64::from(reading.previous.replace(date) > Some(date));
            }
        }
    }

    /// Returns the orders that fit the file. They give different dates.
    pub(crate) fn orders(&self) -> Vec<DateOrder> {
        // Without a date in numbers, the order has no effect.
        if self.readings.iter().all(|reading| reading.range.is_none()) {
            return vec![DateOrder::Dmy];
        }
        let mut fitting: Vec<_> = ORDERS.into_iter().zip(self.readings).collect();
        fitting.retain(|(_, reading)| reading.invalid.is_none());
        // If the year comes last, ymd reads days as years, and the file seems far longer.
        let others = fitting.iter().filter(|(order, _)| *order != DateOrder::Ymd);
        let shortest = others.map(|(_, reading)| reading.days()).min().unwrap_or(0);
        prefer(&mut fitting, |order, reading| order != DateOrder::Ymd || reading.days() <= shortest * 10);
        // No country writes month.day.year with dots.
        if (self.has_dots || self.example.is_none()) && fitting.iter().any(|(order, _)| *order == DateOrder::Dmy) {
            prefer(&mut fitting, |order, _| order != DateOrder::Mdy);
        }
        let fewest = fitting.iter().map(|(_, reading)| reading.steps_back).min();
        prefer(&mut fitting, |_, reading| Some(reading.steps_back) == fewest);
        fitting.into_iter().map(|(order, _)| order).collect()
    }

    /// Refuses an order of the operator that dates of the file contradict, if another fits all.
    pub(crate) fn check(&self, given: DateOrder) -> Result<DateOrder, String> {
        let invalid = ORDERS
            .iter()
            .zip(self.readings)
            .find_map(|(order, reading)| if *order == given { reading.invalid } else { None });
        match (invalid, self.orders().first()) {
            (Some(line), Some(other)) => {
                Err(format!("the date in line {line} is not in the order {given}; {other} fits"))
            }
            _ => Ok(given),
        }
    }

    /// Returns the error for a file that not exactly one order fits.
    pub(crate) fn problem(&self, orders: &[DateOrder]) -> String {
        if let ([], [Reading { invalid: Some(month), .. }, Reading { invalid: Some(day), .. }, _]) =
            (orders, self.readings)
        {
            return format!(
                "the dates have different orders: line {day} cannot begin with the month, and line {month} cannot \
                 begin with the day; split the file, or give --date-order and lose the other lines"
            );
        }
        let unlikely =
            (self.readings[2].invalid.is_none() && !orders.contains(&DateOrder::Ymd)).then_some(&DateOrder::Ymd);
        let choices = orders.iter().chain(unlikely).map(|order| {
            match self.example.and_then(|(day, line)| Some((day.date(*order, None)?, line))) {
                Some((date, line)) => format!("--date-order {order} if line {line} is from {date}"),
                None => format!("--date-order {order}"),
            }
        });
        format!("the order of day, month and year is ambiguous; give {}", choices.collect::<Vec<_>>().join(", or "))
    }
}

/// Keeps the readings that pass the test, unless none does.
fn prefer(readings: &mut Vec<(DateOrder, Reading)>, test: impl Fn(DateOrder, &Reading) -> bool) {
    if readings.iter().any(|(order, reading)| test(*order, reading)) {
        readings.retain(|(order, reading)| test(*order, reading));
    }
}
