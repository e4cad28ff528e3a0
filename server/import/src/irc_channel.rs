//! Reads the logs of one IRC channel. Lines have only a time of day, so the date is taken from the
//! path of each file.

use std::path::{Path, PathBuf};

use jiff::SignedDuration;
use jiff::civil::Date;
use jiff::tz::TimeZone;

use crate::{Archive, Channel, ChannelKind, EMPTY, MALFORMED, Message, NOTICES, Person, ReadError, Text, irc};

/// Reads `files`, whose times are in `zone`, as the channel `title`.
pub fn read(title: &str, files: &[PathBuf], zone: &TimeZone) -> Result<Archive, ReadError> {
    let mut archive = Archive::default();
    // Apps put their own `#` before the title of a group.
    let title = title.strip_prefix('#').unwrap_or(title);
    let mut channel =
        Channel { id: title.to_lowercase(), kind: ChannelKind::Public, title: title.to_owned(), ..Channel::default() };
    for path in files {
        let no_date = || ReadError::new(path, "the path has no date; name the file like 2024-05-31.log");
        let date = date_in(path).ok_or_else(no_date)?;
        let transcript = irc::parse(&std::fs::read(path).map_err(|error| ReadError::new(path, error))?);
        if transcript.counts.understood() == 0 && !transcript.faults.is_empty() {
            return Err(ReadError::new(path, format!("no line has one of the formats {}", irc::FORMATS)));
        }
        archive.skipped.add(NOTICES, transcript.counts.notices, path.display());
        archive.skipped.add(EMPTY, transcript.counts.empty, path.display());
        for fault in &transcript.faults {
            archive.skipped.add(MALFORMED, 1, format_args!("{}:{}", path.display(), fault.number));
        }
        for nick in transcript.nicks() {
            let person = Person { username: nick.to_owned(), name: String::new() };
            archive.people.entry(nick.to_lowercase()).or_insert(person);
        }
        let mut time_ms = 0;
        for line in &transcript.lines {
            let time = time_of(date, line, zone).ok_or_else(|| ReadError::new(path, "the date is out of range"))?;
            time_ms = time.max(time_ms);
            channel.messages.push(Message {
                id: format!("{date} {} {}", path.file_name().unwrap_or_default().display(), line.number),
                author: line.nick.to_lowercase(),
                time_ms,
                text: text_of(&line.text, &archive),
                ..Message::default()
            });
        }
    }
    archive.channels.push(channel);
    Ok(archive.finish())
}

/// Returns the last date in a path: `2024-05-31`, `2024/05/31` or `20240531`.
fn date_in(path: &Path) -> Option<Date> {
    let path = path.to_string_lossy();
    let is_digit = |letter: char| letter.is_ascii_digit();
    let mut starts = path.rmatch_indices(is_digit).map(|(at, _)| at).filter(|at| !path[..*at].ends_with(is_digit));
    starts.find_map(|at| [10, 8].iter().find_map(|length| path.get(at..at + length)?.replace('/', "-").parse().ok()))
}

fn time_of(date: Date, line: &irc::Line, zone: &TimeZone) -> Option<u64> {
    let since_midnight = SignedDuration::from_secs(i64::from(line.minute) * 60 + i64::from(line.second));
    let time = date.at(0, 0, 0, 0).checked_add(since_midnight).ok()?;
    zone.to_timestamp(time).ok()?.as_millisecond().try_into().ok()
}

/// Converts `nick: hello` and `nick, hello` to a mention.
fn text_of(line: &str, archive: &Archive) -> Text {
    let mut text = Text::default();
    let (nick, rest) = line.split_at(line.find([':', ',']).unwrap_or(0));
    let person = nick.to_lowercase();
    if archive.people.contains_key(&person) && rest[1..].starts_with(' ') {
        text.mention(&person, nick);
        text.push(rest);
    } else {
        text.push(line);
    }
    text
}
