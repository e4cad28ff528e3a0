//! Imports the logs of one channel.

use std::collections::BTreeMap;
use std::path::PathBuf;

use encoding_rs::Encoding;
use jiff::SignedDuration;
use jiff::tz::TimeZone;

use super::FORMATS;
use super::bytes::needs_encoding;
use super::logs::{self, BINARY, Log, NO_LOGS, OTHER_CHANNELS, words};
use super::parser::{Dating, Entry, Nicks, Parser, Said, Survey, WRAP, note};
use crate::dates::{DateOrder, Timeline, WENT_BACK};
use crate::model::{ChannelNo, Collector, Message};
use crate::text::{Style, Text};
use crate::{ChannelKind, EMPTY, MALFORMED, NOTICES, Person, REPAIRED, ReadError};

pub(super) const DOUBTFUL: &str = "lines with `*` and an unknown nick, which are probably notices";
pub(super) const UNDATED: &str = "messages whose date the log does not state";
pub(super) const CODES: &str = "colours and styles of messages; the text is kept";
const OTHER_NAMES: &str = "Logs with names like these are read as this channel. If some are of another channel or \
    network, name only the right files";
const PRIVATE: &str = "These logs look like private conversations, and are skipped. Name a file to import it";

#[derive(Debug, Clone)]
pub struct Options {
    /// The zone of times without an offset.
    pub zone: TimeZone,
    /// The encoding of lines that are not UTF-8. If it is `None`, such a line is an error.
    pub encoding: Option<&'static Encoding>,
    pub date_order: Option<DateOrder>,
}

impl Default for Options {
    fn default() -> Self {
        Self { zone: TimeZone::UTC, encoding: None, date_order: None }
    }
}

/// Looks up an encoding by a name such as `latin1`, `cp1251` or `Shift_JIS`.
pub fn encoding(name: &str) -> Result<&'static Encoding, &'static str> {
    let name = name.trim().to_lowercase();
    let joined = name.replace(['-', '_', ' '], "");
    let joined = match joined.as_str() {
        "latin9" => "l9",
        "cp932" => "sjis",
        "cp936" => "gbk",
        "cp949" => "euc-kr",
        "cp950" => "big5",
        other => other,
    };
    let spellings = [&name, &name.replace(['_', ' '], "-"), joined, &joined.replace("windows", "cp")];
    let found = spellings.iter().find_map(|label| Encoding::for_label_no_replacement(label.as_bytes()));
    // UTF-16 is recognised by itself, and is UTF-8 when lines are read.
    found.map(Encoding::output_encoding).ok_or("unknown encoding; examples are windows-1252, koi8-r and shift_jis")
}

/// Reads the logs at `paths`, which may be folders or ZIPs, as the channel `title`.
pub fn read(title: &str, paths: &[PathBuf], options: &Options, into: &mut Collector) -> Result<(), ReadError> {
    // Apps put their own `#` before the title of a group.
    let title = title.strip_prefix('#').unwrap_or(title);
    let channel = into.channel(&title.to_lowercase());
    into.channel_mut(channel).kind = ChannelKind::Public;
    title.clone_into(&mut into.channel_mut(channel).title);
    let logs = logs::find(title, paths, &mut into.skipped)?;
    let encoding = options.encoding.unwrap_or(encoding_rs::UTF_8);
    let mut reader =
        Reader { options, encoding, channel, into, authors: Nicks::new(), logs: 0, series: BTreeMap::new() };
    for log in &logs {
        reader.read(log)?;
    }
    let Reader { authors, logs: count, series, .. } = reader;
    for (named, first) in &series {
        if series.len() > 1 || !(named.is_empty() || format!(" {named}").ends_with(&format!(" {}", words(title)))) {
            into.doubts.add(OTHER_NAMES, first);
        }
    }
    if let (0, Some(log)) = (count, logs.first()) {
        // If the file was skipped for its encoding, that is the better explanation.
        log.lines(|_, _| Ok(()))?;
        return Err(no_format(log));
    }
    into.people.extend(authors.into_iter().map(|(id, username)| (id, Person { username, name: String::new() })));
    Ok(())
}

fn no_format(log: &Log) -> ReadError {
    log.error(format!("no line has one of the formats of IRC clients, such as {FORMATS}"))
}

struct Reader<'a> {
    options: &'a Options,
    encoding: &'static Encoding,
    channel: ChannelNo,
    into: &'a mut Collector,
    /// The authors of this log and of those before it.
    authors: Nicks,
    /// The number of files in a known format.
    logs: usize,
    /// The first of the logs in folders whose names have the same words.
    series: BTreeMap<String, String>,
}

/// A summary of the contents of one log.
#[derive(Default)]
struct Contents {
    authors: Nicks,
    understood: u64,
    faults: u64,
    dated: u64,
    undated: u64,
    /// The time of the first message, as it is written.
    start: Option<String>,
}

impl Reader<'_> {
    fn parser(&self, log: &Log) -> Result<Parser, ReadError> {
        let mut survey = Survey::default();
        log.lines(|number, line| {
            if self.options.encoding.is_none() && needs_encoding(line) {
                return Err(log.error(format!(
                    "line {number} is not in UTF-8; give the encoding of such lines, as in --encoding windows-1252"
                )));
            }
            survey.see(number, line, self.encoding);
            Ok(())
        })?;
        let orders = match self.options.date_order {
            Some(order) => vec![survey.evidence.check(order).map_err(|problem| log.error(problem))?],
            None => survey.evidence.orders(),
        };
        if orders.is_empty() || (orders.len() > 1 && log.date().is_none() && !survey.begins_with_full_date()) {
            return Err(log.error(survey.evidence.problem(&orders)));
        }
        Ok(Parser::new(survey, self.encoding, orders, log.date()))
    }

    /// Reads a log without importing it. A message may mention a nick before its first message.
    fn contents(&self, log: &Log, mut parser: Parser) -> Result<Contents, ReadError> {
        let mut contents = Contents::default();
        log.lines(|_, line| {
            match parser.line(line, &self.authors) {
                Entry::Blank => {}
                Entry::Faulty(_) => contents.faults += 1,
                Entry::Said(said) if said.dating == Dating::Unknown => contents.undated += 1,
                Entry::Said(said) => {
                    contents.dated += 1;
                    contents.start.get_or_insert_with(|| said.local.to_string());
                    note(&mut contents.authors, &said.nick);
                }
                Entry::Notice | Entry::Doubtful(_) | Entry::Empty => contents.understood += 1,
            }
            Ok(())
        })?;
        Ok(contents)
    }

    fn read(&mut self, log: &Log) -> Result<(), ReadError> {
        if !log.is_named() && log.is_binary()? {
            self.into.skipped.add_named(BINARY, log.name().unwrap_or_default());
            return Ok(());
        }
        let mut parser = self.parser(log)?;
        let Contents { authors, understood, faults, dated, undated, start } = self.contents(log, parser.clone())?;
        // A README in a folder of logs may have a list with `*`.
        let is_log = parser.has_stamps() || understood + undated > if log.is_named() { 0 } else { faults };
        if !is_log && faults > 0 && dated == 0 {
            self.into.skipped.add(NO_LOGS, 1, log.path.display());
            return if log.is_named() { Err(no_format(log)) } else { Ok(()) };
        } else if dated == 0 && undated > 0 {
            return Err(log.error("there is no date in the path or in the log; name the file like 2024-05-31.log"));
        }
        self.logs += usize::from(understood + dated > 0 || faults == 0);
        if let Some(name) = log.name()
            && dated > 0
        {
            // Clients name the log of a private conversation after the other nick.
            let named = words(name);
            let is_peer =
                |nick: &String| !named.is_empty() && format!(" {named}").ends_with(&format!(" {}", words(nick)));
            if !name.contains('#') && authors.len() <= 2 && authors.keys().any(is_peer) {
                self.into.skipped.add(OTHER_CHANNELS, 1, log.path.display());
                self.into.doubts.add(PRIVATE, name);
                return Ok(());
            }
            self.series.entry(named).or_insert_with(|| name.to_owned());
        }
        for nick in authors.values() {
            note(&mut self.authors, nick);
        }
        let dated_id = log.dated_id();
        let start = start.unwrap_or_default();
        let mut timeline = Timeline::new(log.offset().map_or_else(|| self.options.zone.clone(), TimeZone::fixed));
        log.lines(|number, line| {
            let location = format_args!("{}:{number}", log.path.display());
            let reason = match parser.line(line, &self.authors) {
                Entry::Blank => return Ok(()),
                Entry::Notice => NOTICES,
                Entry::Doubtful(text) => {
                    self.into.unknown_notices.add(&text, location);
                    DOUBTFUL
                }
                Entry::Empty => EMPTY,
                Entry::Faulty(_) => MALFORMED,
                Entry::Said(said) if said.dating == Dating::Unknown => UNDATED,
                Entry::Said(said) => {
                    // Other logs are recognised by their first message, so they may be rotated.
                    let id = match &dated_id {
                        Some(file) if said.is_plain => format!("{file} {number}"),
                        _ => format!("{start} {number} {}", said.nick.to_lowercase()),
                    };
                    self.into.has_local_times |= said.offset.or(log.offset()).is_none();
                    return self.add(id, &said, &mut timeline, location);
                }
            };
            self.into.skipped.add(reason, 1, location);
            Ok(())
        })
    }

    fn add(
        &mut self,
        id: String,
        said: &Said,
        timeline: &mut Timeline,
        location: std::fmt::Arguments<'_>,
    ) -> Result<(), ReadError> {
        let jitter = if said.dating == Dating::Own { SignedDuration::from_hours(1) } else { WRAP };
        let skipped = &mut self.into.skipped;
        let Some(instant) = timeline.next(said.local, said.offset, jitter) else {
            skipped.add(MALFORMED, 1, location);
            return Ok(());
        };
        skipped.add(WENT_BACK, (instant.ordered_ms != instant.written_ms).into(), location);
        skipped.add(CODES, said.had_codes.into(), location);
        skipped.add(REPAIRED, said.is_damaged.into(), location);
        let author = said.nick.to_lowercase();
        let text = self.text_of(&said.text);
        let message = Message { id, author, time_ms: instant.ordered_ms, text, ..Message::default() };
        self.into.add(self.channel, message, location).map(drop)
    }

    /// Converts `nick: hello` and `nick, hello` to a mention.
    fn text_of(&self, line: &str) -> Text {
        let mut text = Text::default();
        let (nick, rest) = line.split_at(line.find([':', ',']).unwrap_or(0));
        let person = nick.to_lowercase();
        if self.authors.contains_key(&person) && rest[1..].starts_with(' ') {
            text.mention(&person, nick, Style::PLAIN);
            text.push(rest);
        } else {
            text.push(line);
        }
        text
    }
}
