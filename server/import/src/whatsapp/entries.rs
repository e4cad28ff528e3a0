//! Splits the text of a chat into entries: a line with a stamp, and the lines after it.

use std::borrow::Cow;

use super::phrases::ends_in_quote;
use crate::ReadError;
use crate::dates::{DateOrder, Day, Stamp, is_invisible, scan};
use crate::export::Export;

/// Bytes of one message. WhatsApp allows 65,536 characters.
const MESSAGE: usize = 1024 * 1024;

/// How a stamp is separated from its text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Style {
    /// `31/05/24, 10:00 - ` on Android.
    Dash,
    /// `[31/05/24, 10:00:00] ` on iOS.
    Brackets,
    /// `31/05/24, 10:00:00: ` on iOS before 2018.
    Colon,
}

/// Tells the lines that begin an entry from those that people have pasted into a message.
#[derive(Debug, Clone, Copy)]
pub(super) struct Layout {
    style: Style,
    /// iOS ends an entry with CRLF, and the lines within it with LF. This is the last line with
    /// CRLF in such a file, and 0 in others.
    last_crlf: u64,
}

impl Layout {
    /// Returns `None` if the file is no chat.
    pub(super) fn of(export: &Export, name: &str) -> Result<Option<Self>, ReadError> {
        /// People add a heading or a remark before the first entry.
        const HEADING: u64 = 100;
        let mut lines = export.lines(name)?;
        let mut layout = None::<Self>;
        let mut after_crlf = 0u64;
        let mut after_lf = 0u64;
        loop {
            let had_crlf = lines.last_had_crlf();
            let Some((number, line)) = lines.next_line().map_err(|error| export.error(name, error))? else { break };
            let style = head(&String::from_utf8_lossy(line)).and_then(|head| head.style);
            match &mut layout {
                None if number > HEADING => break,
                None => layout = style.map(|style| Self { style, last_crlf: 0 }),
                Some(Self { style: Style::Dash, .. }) => break,
                Some(layout) => {
                    *if had_crlf { &mut after_crlf } else { &mut after_lf } += u64::from(style == Some(layout.style));
                    layout.last_crlf = if lines.last_had_crlf() { number } else { layout.last_crlf };
                }
            }
        }
        Ok(layout.map(|layout| if after_crlf * 2 >= after_lf { layout } else { Self { last_crlf: 0, ..layout } }))
    }
}

pub(super) struct Entry {
    /// The number of entries before it.
    pub(super) index: u64,
    pub(super) line: u64,
    pub(super) day: Day,
    pub(super) second: u32,
    pub(super) is_ios: bool,
    /// A mark of direction precedes the stamp. iOS writes it before media.
    pub(super) is_marked: bool,
    pub(super) author: Option<String>,
    pub(super) text: String,
    pub(super) is_damaged: bool,
}

/// The lines that begin no entry, although they might.
#[derive(Default)]
pub(super) struct Strays {
    /// The number of lines before the first entry.
    pub(super) before: u64,
    /// The number of other lines that begin with a date and a time, and the first of them.
    pub(super) lookalikes: Option<(u64, u64)>,
}

pub(super) fn read(
    export: &Export,
    name: &str,
    layout: Layout,
    mut each: impl FnMut(Entry) -> Result<(), ReadError>,
) -> Result<Strays, ReadError> {
    let mut lines = export.lines(name)?;
    let mut current = None::<Entry>;
    let mut strays = Strays::default();
    loop {
        let had_crlf = lines.last_had_crlf();
        let Some((number, line)) = lines.next_line().map_err(|error| export.error(name, error))? else { break };
        let line = String::from_utf8_lossy(line);
        let is_damaged = matches!(line, Cow::Owned(_));
        for _ in line.split('\r').skip(1).filter_map(head) {
            strays.lookalikes.get_or_insert((0, number)).0 += 1;
        }
        let head = head(&line);
        // An editor mixes the ends of lines too, so a pasted line must also be older.
        let is_pasted =
            !had_crlf && number <= layout.last_crlf && head.as_ref().zip(current.as_ref()).is_some_and(is_older);
        match (head, &mut current) {
            (Some(Head { day, second, style: Some(style), rest }), _) if !is_pasted && style == layout.style => {
                let (author, text) = split_author(rest).map_or((None, rest), |(author, text)| (Some(author), text));
                let entry = Entry {
                    index: current.as_ref().map_or(0, |before| before.index + 1),
                    line: number,
                    day,
                    second,
                    is_ios: style != Style::Dash,
                    is_marked: line.starts_with(['\u{200e}', '\u{200f}']),
                    author: author.map(str::to_owned),
                    text: text.to_owned(),
                    is_damaged,
                };
                current.replace(entry).map(&mut each).transpose()?;
            }
            (_, None) => strays.before += u64::from(!line.trim().is_empty()),
            (head, Some(entry)) => {
                if head.is_some_and(|head| head.rest.contains(": ")) {
                    strays.lookalikes.get_or_insert((0, number)).0 += 1;
                }
                entry.text.extend(["\n", &line]);
                entry.is_damaged |= is_damaged;
            }
        }
        if let Some(Entry { line, .. }) = current.as_ref().filter(|entry| entry.text.len() > MESSAGE) {
            let problem = format!("the message in line {line} is longer than the limit of {} MiB", MESSAGE >> 20);
            return Err(export.error(name, problem));
        }
    }
    current.map(each).transpose()?;
    Ok(strays)
}

struct Head<'a> {
    day: Day,
    second: u32,
    /// `None` if the stamp ends in an unknown way.
    style: Option<Style>,
    rest: &'a str,
}

fn is_older((head, entry): (&Head<'_>, &Entry)) -> bool {
    [DateOrder::Dmy, DateOrder::Mdy].into_iter().any(|order| {
        let dates = head.day.date(order, None).zip(entry.day.date(order, None));
        dates.is_some_and(|(date, before)| (date, head.second) < (before, entry.second))
    })
}

fn head(line: &str) -> Option<Head<'_>> {
    let is_gap = |letter: char| letter.is_whitespace() || is_invisible(letter);
    let line = line.trim_start_matches(is_invisible);
    let inside = line.strip_prefix('[');
    let (Stamp { day: Some(day), second: Some(second), .. }, after) = scan(inside.unwrap_or(line))? else {
        return None;
    };
    if !matches!(day, Day::Full(_) | Day::Numbers { .. }) {
        return None;
    }
    let mut signs = after.trim_start_matches(is_gap).chars();
    let style = match (inside, signs.next()) {
        (Some(_), Some(']')) => Some(Style::Brackets),
        (None, Some('-' | '–')) if signs.as_str().starts_with(is_gap) => Some(Style::Dash),
        (None, Some(':')) => Some(Style::Colon),
        _ => None,
    };
    Some(Head { day, second, style, rest: signs.as_str().trim_start() })
}

/// Splits `author: text`. Returns `None` for a notice.
fn split_author(rest: &str) -> Option<(&str, &str)> {
    /// A name has at most 25 characters in WhatsApp, but may be longer in an address book.
    const NAME: usize = 100;
    let mut colons = rest.match_indices(':').map(|(at, _)| (&rest[..at], &rest[at + 1..]));
    let (author, text) = colons.find(|(_, text)| text.is_empty() || text.starts_with([' ', '\u{a0}']))?;
    // In `Ines created group "Trip: June"`, the colon is within quotes.
    let is_name = !ends_in_quote(author) && author.chars().count() <= NAME && !author.trim().is_empty();
    is_name.then(|| (author, text.strip_prefix([' ', '\u{a0}']).unwrap_or(text)))
}
