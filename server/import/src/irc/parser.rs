//! Follows the lines of one log. A [`Survey`] sees all lines first, because the meaning of a line
//! depends on the client, the clock and the nicks of the whole file.

use std::collections::BTreeMap;

use encoding_rs::Encoding;
use jiff::SignedDuration;
use jiff::civil::{Date, DateTime};
use jiff::tz::Offset;

use super::FaultKind;
use super::bytes::{decode, without_codes};
use super::line::{Body, bare_nick, classify, is_nick};
use super::notices::{begins_like_notice, has_host, is_doubtful, is_event};
use crate::dates::{DateOrder, Day, Evidence, Stamp, at, days_between};

const HOUR: u32 = 60 * 60;
/// A time of day that is this much before the last one is after midnight, or after noon on a
/// 12-hour clock. A smaller step back is an error of the clock.
pub(super) const WRAP: SignedDuration = SignedDuration::from_hours(6);

/// The nicks of a channel as they were first written, by their lower case.
pub(super) type Nicks = BTreeMap<String, String>;

#[derive(Clone, Default)]
pub(super) struct Survey {
    /// The nicks that write or join.
    pub(super) nicks: Nicks,
    pub(super) evidence: Evidence,
    first_day: Option<Day>,
    has_stamps: bool,
    has_angles: bool,
    has_marked_notices: bool,
    /// The log has the sessions of mIRC or HexChat.
    shares_star: bool,
    has_date_lines: bool,
    has_24_hours: bool,
    /// The clock has gone from noon to 1, or is 12 hours behind a line with the date.
    has_12_hours: bool,
    last_second: u32,
}

impl Survey {
    pub(super) fn begins_with_full_date(&self) -> bool {
        matches!(self.first_day, Some(Day::Full(_)))
    }

    pub(super) fn see(&mut self, number: u64, bytes: &[u8], encoding: &'static Encoding) {
        let (text, _) = decode(bytes, encoding);
        let text = without_codes(&text);
        let (stamp, body) = classify(&text);
        if let Some(Stamp { second: Some(second), has_period, .. }) = stamp {
            let last = std::mem::replace(&mut self.last_second, second);
            self.has_stamps = true;
            self.has_24_hours |= has_period || second >= 13 * HOUR;
            self.has_12_hours |=
                (last / HOUR == 12 && second / HOUR == 1) || last.abs_diff(second + 12 * HOUR) < HOUR / 6;
        }
        let mut day = stamp.and_then(|stamp| stamp.day);
        match body {
            Body::Date(Some(date)) => {
                (day, self.last_second, self.has_date_lines) = (date.day, date.second.unwrap_or(0), true);
                self.shares_star |= text.starts_with("Session ") || text.starts_with("**** ");
            }
            Body::MarkedNotice => self.has_marked_notices = true,
            Body::Message { nick, .. } => {
                self.has_angles = true;
                note(&mut self.nicks, nick);
            }
            Body::Starred(text) => {
                let (nick, deed) = actor(text);
                // A WHOIS has a colon after the host.
                if has_host(deed) && !deed.contains("): ") {
                    note(&mut self.nicks, nick);
                }
            }
            _ => {}
        }
        if let Some(day) = day {
            self.evidence.see(day, number, true);
            self.first_day.get_or_insert(day);
        }
    }
}

pub(super) fn note(nicks: &mut Nicks, nick: &str) {
    nicks.entry(nick.to_lowercase()).or_insert_with(|| nick.to_owned());
}

/// Splits `nick does`.
fn actor(text: &str) -> (&str, &str) {
    let (nick, deed) = text.split_once(' ').unwrap_or((text, ""));
    let nick = bare_nick(nick);
    (nick.strip_suffix(':').unwrap_or(nick), deed)
}

pub(super) enum Entry {
    Blank,
    Notice,
    /// An action of an unknown nick, or a notice in another language.
    Doubtful(String),
    /// A nick without a text.
    Empty,
    Faulty(FaultKind),
    Said(Said),
}

pub(super) struct Said {
    pub(super) nick: String,
    /// `* nick does` becomes `* does`.
    pub(super) text: String,
    pub(super) is_action: bool,
    pub(super) local: DateTime,
    pub(super) offset: Option<Offset>,
    pub(super) dating: Dating,
    /// The line has no stamp, or only a time in square brackets.
    pub(super) is_plain: bool,
    pub(super) went_back: bool,
    /// Some bytes have become U+FFFD.
    pub(super) is_damaged: bool,
    pub(super) had_codes: bool,
}

/// The origin of a message's date.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Dating {
    /// The date is only a placeholder.
    Unknown,
    /// The path, or an earlier line.
    Carried,
    Own,
}

#[derive(Clone)]
pub(super) struct Parser {
    survey: Survey,
    encoding: &'static Encoding,
    /// If there are several, each date is read in the one that puts it nearest to the last.
    orders: Vec<DateOrder>,
    /// The time to which a time of day is added: midnight, or noon on a 12-hour clock.
    base: DateTime,
    latest: DateTime,
    is_dated: bool,
    has_messages: bool,
}

impl Parser {
    /// `start` is the date in the log's path.
    pub(super) fn new(
        survey: Survey,
        encoding: &'static Encoding,
        orders: Vec<DateOrder>,
        start: Option<Date>,
    ) -> Self {
        let first = || survey.first_day?.date(*orders.first()?, None);
        let base = at(start.or_else(first).unwrap_or(Date::constant(2000, 1, 1)), 0);
        Self { survey, encoding, orders, base, latest: base, is_dated: start.is_some(), has_messages: false }
    }

    pub(super) fn has_stamps(&self) -> bool {
        self.survey.has_stamps
    }

    /// Accepts the placeholder as the date, for a caller that needs only the distances of times.
    pub(super) fn with_any_year(self) -> Self {
        Self { is_dated: true, ..self }
    }

    /// `earlier` has the nicks of the channel's other logs.
    pub(super) fn line(&mut self, bytes: &[u8], earlier: &Nicks) -> Entry {
        let (decoded, is_damaged) = decode(bytes, self.encoding);
        let line = without_codes(&decoded);
        let (stamp, body) = classify(line.trim_end_matches('\r'));
        let ((nick, text), is_action) = match body {
            Body::Blank => return Entry::Blank,
            Body::Faulty(fault) => return Entry::Faulty(fault),
            Body::Date(date) => return self.date_line(date),
            Body::Notice | Body::MarkedNotice => return self.passed(stamp, Entry::Notice),
            Body::Labelled { nick, .. } if self.survey.has_angles || self.survey.shares_star => {
                return Entry::Faulty(FaultKind::Unknown { beginning: format!("{nick}:") });
            }
            Body::Message { nick, text } | Body::Labelled { nick, text } => match text.strip_prefix("\x01ACTION ") {
                Some(deed) => ((nick, deed.trim_end_matches('\x01')), true),
                None => ((nick, text), false),
            },
            Body::Action(text) => (actor(text), true),
            Body::Starred(text) => match self.starred(text, earlier) {
                Some(entry) => return self.passed(stamp, entry),
                None => (actor(text), true),
            },
        };
        if nick.is_empty() {
            return Entry::Faulty(FaultKind::Nick);
        }
        let before = self.latest;
        let (local, dating) = self.advance(stamp);
        if text.trim().is_empty() {
            return Entry::Empty;
        }
        self.has_messages = true;
        Entry::Said(Said {
            nick: nick.to_owned(),
            text: if is_action { format!("* {text}") } else { text.to_owned() },
            is_action,
            local,
            offset: stamp.and_then(|stamp| stamp.offset),
            dating,
            is_plain: dating != Dating::Own && (stamp.is_none() || line.starts_with('[')),
            went_back: before.duration_since(local).as_secs() >= 60,
            is_damaged,
            had_codes: line.len() != decoded.len(),
        })
    }

    /// Returns `None` if the text after `*` is an action.
    fn starred(&self, text: &str, earlier: &Nicks) -> Option<Entry> {
        let (nick, deed) = actor(text);
        let key = nick.to_lowercase();
        let is_known = self.survey.nicks.contains_key(&key) || earlier.contains_key(&key);
        let may_be_event = self.survey.shares_star || !self.survey.has_marked_notices;
        if begins_like_notice(text)
            || has_host(deed)
            || (may_be_event && is_event(deed))
            || text.starts_with(['*', '#'])
        {
            Some(Entry::Notice)
        } else if self.survey.shares_star && !is_known && (!is_nick(nick) || is_doubtful(nick, deed)) {
            Some(Entry::Doubtful(text.to_owned()))
        } else {
            None
        }
    }

    fn passed(&mut self, stamp: Option<Stamp>, entry: Entry) -> Entry {
        self.advance(stamp);
        entry
    }

    fn date_line(&mut self, stamp: Option<Stamp>) -> Entry {
        let Some(date) = stamp.and_then(|stamp| self.date(stamp.day?)) else {
            // The date in the path still holds at the start of the log.
            self.is_dated &= !self.has_messages;
            return Entry::Faulty(FaultKind::Date);
        };
        self.set(date, stamp.and_then(|stamp| stamp.second).unwrap_or(0));
        Entry::Notice
    }

    fn set(&mut self, date: Date, second: u32) {
        (self.base, self.latest, self.is_dated) = (at(date, 0), at(date, second), true);
    }

    fn date(&self, day: Day) -> Option<Date> {
        let near = self.is_dated.then(|| self.latest.date());
        let orders = if matches!(day, Day::Pair(..)) { &[DateOrder::Dmy, DateOrder::Mdy] } else { &self.orders[..] };
        let dates = orders.iter().filter_map(|order| day.date(*order, near));
        dates.min_by_key(|date| days_between(self.latest.date(), *date).abs())
    }

    /// Moves the clock to a stamp, and returns the time of its line.
    fn advance(&mut self, stamp: Option<Stamp>) -> (DateTime, Dating) {
        let carried = if self.is_dated { Dating::Carried } else { Dating::Unknown };
        let Some(Stamp { day, second: Some(second), .. }) = stamp else { return (self.latest, carried) };
        if let Some(date) = day.and_then(|day| self.date(day)) {
            self.set(date, second);
            return (self.latest, Dating::Own);
        }
        let Survey { has_24_hours, has_12_hours, has_date_lines, .. } = self.survey;
        let is_short = !has_24_hours && (has_12_hours || !has_date_lines);
        let step = SignedDuration::from_hours(if is_short { 12 } else { 24 });
        let mut time = self.base.saturating_add(SignedDuration::from_secs(second.into()));
        while self.latest.duration_since(time) >= WRAP {
            (self.base, time) = (self.base.saturating_add(step), time.saturating_add(step));
        }
        self.latest = self.latest.max(time);
        (time, if day.is_some() { Dating::Unknown } else { carried })
    }
}
