//! Finds the log files of a channel, opens them, and reads the dates in their paths.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read};
use std::path::{Path, PathBuf};

use flate2::bufread::MultiGzDecoder;
use jiff::civil::Date;
use jiff::tz::Offset;
use rove_input::HasNul;

use crate::dates::{date_of, month, scan};
use crate::export::{Content, Export};
use crate::limits::{ENTRIES, EXPANSION, SMALL_ARCHIVE};
use crate::records::{Lines, decoded, with_line_feeds};
use crate::{ReadError, Skipped};

pub(super) const NO_LOGS: &str = "files that are not logs";
pub(super) const BINARY: &str =
    "files that are binary, UTF-32, or UTF-16 without a byte order mark; save such logs as UTF-8";
pub(super) const OTHER_CHANNELS: &str = "logs of other channels or of private conversations";

/// Levels of folders. ZNC needs four: user, module, network and channel.
const DEPTH: usize = 16;

pub(super) struct Log {
    pub(super) path: PathBuf,
    /// The folder or ZIP in which the log was found, and its name there.
    found: Option<(Export, String)>,
}

/// Returns the files among `paths`, and the logs of the channel in the folders and ZIPs among them.
pub(super) fn find(title: &str, paths: &[PathBuf], skipped: &mut Skipped) -> Result<Vec<Log>, ReadError> {
    let mut logs = Vec::new();
    for path in paths {
        let is_zip = path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("zip"));
        if !is_zip && !path.is_dir() {
            logs.push(Log { path: path.clone(), found: None });
            continue;
        }
        let export = Export::open(path)?;
        let mut names = Vec::new();
        walk(&export, "", &mut names, skipped)?;
        let (own, others) = of_channel(title, names).map_err(|problem| ReadError::new(path, problem))?;
        for name in others {
            skipped.add(OTHER_CHANNELS, 1, export.location(&name).display());
        }
        logs.extend(
            own.into_iter().map(|name| Log { path: export.location(&name), found: Some((export.clone(), name)) }),
        );
    }
    Ok(logs)
}

fn walk(export: &Export, folder: &str, names: &mut Vec<String>, skipped: &mut Skipped) -> Result<(), ReadError> {
    if folder.matches('/').count() > DEPTH || names.len() > ENTRIES {
        return Err(
            export.error(folder, format!("beyond the limit of {DEPTH} levels of folders, or of {ENTRIES} files"))
        );
    }
    let listing = export.list(folder)?;
    for name in &listing.unusable {
        skipped.add(NO_LOGS, 1, export.location(&format!("{folder}{name}")).display());
    }
    let is_visible = |name: &&String| !name.starts_with('.');
    names.extend(listing.files.iter().filter(is_visible).map(|name| format!("{folder}{name}")));
    listing
        .folders
        .iter()
        .filter(is_visible)
        .try_for_each(|name| walk(export, &format!("{folder}{name}/"), names, skipped))
}

/// Tests the parts of a path before and after the name of the channel.
type Test<'a> = &'a dyn Fn(&str, &str) -> bool;

/// Splits the names in a folder into those of the channel and the others. Clients keep the logs of
/// all channels and of private conversations side by side.
fn of_channel(title: &str, names: Vec<String>) -> Result<(Vec<String>, Vec<String>), String> {
    let exact = format!("#{}", title.to_lowercase());
    let title = exact.trim_start_matches('#');
    // The tests go from sure to likely: `##dock` and `#dock.de` are not `#dock`, but mIRC writes
    // `#dock.Libera.log`.
    let tests: [Test<'_>; 3] = [
        &|before, after| {
            let signs = before.len() - before.trim_end_matches('#').len();
            signs == exact.len() - title.len() && words(after.split('/').next().unwrap_or_default()).is_empty()
        },
        &|before, _| before.ends_with('#'),
        &|before, _| before.ends_with(['/', '.', '_', ' ']) && !before.contains('#'),
    ];
    let names_it = |name: &str, test: Test<'_>| {
        let name = format!("/{}", name.to_lowercase());
        name.match_indices(title).any(|(at, _)| {
            let after = &name[at + title.len()..];
            let is_before_date = after
                .strip_prefix(['_', '-'])
                .and_then(|rest| rest.split('/').next())
                .is_some_and(|rest| rest.starts_with(char::is_numeric) && rest.matches(char::is_numeric).count() >= 4);
            test(&name[..at], after) && (after.is_empty() || after.starts_with(['.', '/', ' ']) || is_before_date)
        })
    };
    // A name such as `2024/05/31.log` belongs to the folder that the operator has given.
    let is_only_date = |name: &String| {
        let stem = name.rsplit_once('.').map_or(name.as_str(), |(stem, _)| stem);
        !name.contains('#')
            && !name.split('.').next().unwrap_or_default().contains(char::is_alphabetic)
            && words(stem).is_empty()
    };
    for test in tests {
        if names.iter().any(|name| names_it(name, test)) {
            return Ok(names.into_iter().partition(|name| names_it(name, test) || is_only_date(name)));
        }
    }
    let (dated, others): (Vec<_>, Vec<_>) = names.into_iter().partition(is_only_date);
    if !dated.is_empty() {
        return Ok((dated, others));
    }
    let Some(other) = others.first() else { return Err("there are no files here".to_owned()) };
    Err(format!(
        "no path here names #{title}, and files such as {other} may be of other channels or private; name each log of \
         the channel instead, and unpack a ZIP for that"
    ))
}

/// Returns the words of a path in lower case, without dates and the endings of logs.
pub(super) fn words(path: &str) -> String {
    const ENDINGS: [&str; 6] = ["", "log", "txt", "gz", "weechatlog", "old"];
    let path = path.to_lowercase();
    // Pidgin ends a name with its zone, as in `100000+0200CEST`.
    let parts =
        path.split(['/', '.']).filter(|part| !matches!(part.as_bytes(), [b'0'..=b'2', _, _, _, _, _, b'+' | b'-', ..]));
    let words = parts.flat_map(|part| part.split(|letter: char| !letter.is_alphabetic()));
    words
        .filter(|word| !ENDINGS.contains(word) && (word.len() != 3 || month(word).is_none()))
        .collect::<Vec<_>>()
        .join(" ")
}

impl Log {
    /// Returns the name of the log within the folder or ZIP in which it was found.
    pub(super) fn name(&self) -> Option<&str> {
        self.found.as_ref().map(|(_, name)| name.as_str())
    }

    /// Returns whether the operator has named the file itself, and not only its folder.
    pub(super) fn is_named(&self) -> bool {
        self.found.is_none()
    }

    pub(super) fn error(&self, problem: impl std::fmt::Display) -> ReadError {
        ReadError::new(&self.path, problem)
    }

    fn content(&self) -> Result<(Content, u64), ReadError> {
        match &self.found {
            Some((export, name)) => Ok((export.bytes(name)?, export.size(name).unwrap_or(0))),
            None => open(&self.path).map_err(|error| self.error(error)),
        }
    }

    /// Returns whether the file is no text in a supported encoding, as a picture is.
    pub(super) fn is_binary(&self) -> Result<bool, ReadError> {
        let (content, size) = self.content()?;
        Ok(text_of(content, size).is_err_and(|error| error.downcast::<HasNul>().is_ok()))
    }

    /// Calls `each` with the number and the bytes of each line.
    pub(super) fn lines(&self, mut each: impl FnMut(u64, &[u8]) -> Result<(), ReadError>) -> Result<(), ReadError> {
        let (content, size) = self.content()?;
        let mut lines = Lines::new(text_of(content, size).map_err(|error| self.error(error))?);
        while let Some((number, line)) = lines.next_line().map_err(|error| self.error(error))? {
            each(number, line)?;
        }
        Ok(())
    }

    /// Returns the date in the file's name, or else in its path.
    pub(super) fn date(&self) -> Option<Date> {
        let name = self.path.file_name().map(|name| name.to_string_lossy());
        let absolute = || any_date(&std::path::absolute(&self.path).ok()?.to_string_lossy());
        name.and_then(|name| any_date(&name)).or_else(|| iso_date(&self.path.to_string_lossy())).or_else(absolute)
    }

    /// Returns the offset in a name of Pidgin, such as `2024-05-31.100000+0200CEST.txt`.
    pub(super) fn offset(&self) -> Option<Offset> {
        let name = self.path.file_name()?.to_str()?;
        let time = name.get(10..17)?.strip_prefix('.')?;
        let offset = name.get(17..22)?;
        time.parse::<u32>().ok()?;
        scan(&format!("0:00{offset}"))?.0.offset
    }

    /// Returns the beginning of the ids of plain lines. It must never change, because a later
    /// import recognises the lines by it.
    pub(super) fn dated_id(&self) -> Option<String> {
        let name = self.path.file_name()?.to_string_lossy();
        Some(format!("{} {}", iso_date(&self.path.to_string_lossy())?, name.strip_suffix(".gz").unwrap_or(&name)))
    }
}

fn open(path: &Path) -> io::Result<(Content, u64)> {
    let metadata = path.metadata()?;
    if !metadata.is_file() {
        return Err(io::Error::other("neither a file nor a folder; save the log to a file first"));
    }
    Ok((Box::new(File::open(path)?), metadata.len()))
}

/// Unpacks gzip, converts UTF-16, and ends each line with LF.
pub(super) fn text_of<'a>(content: impl Read + 'a, size: u64) -> io::Result<Box<dyn io::BufRead + 'a>> {
    let mut content = BufReader::new(content);
    let start = content.fill_buf()?;
    if [&b"BZh91AY"[..], b"\xfd7zXZ", b"\x28\xb5\x2f\xfd"].iter().any(|magic| start.starts_with(magic)) {
        return Err(io::Error::other("the file is compressed, but not with gzip; unpack it first"));
    }
    let unpacked: Box<dyn Read + 'a> = if start.starts_with(b"\x1f\x8b") {
        Box::new(Limited {
            inner: MultiGzDecoder::new(content),
            left: size.saturating_mul(EXPANSION).max(SMALL_ARCHIVE),
        })
    } else {
        Box::new(content)
    };
    let mut unpacked = BufReader::new(unpacked);
    if unpacked.fill_buf()?.get(257..262) == Some(b"ustar") {
        return Err(io::Error::other("this is a tar archive; unpack it, and name the folder"));
    }
    with_line_feeds(decoded(unpacked)?)
}

struct Limited<R> {
    inner: R,
    left: u64,
}

impl<R: Read> Read for Limited<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let length = self.inner.read(into)?;
        let too_large = || io::Error::other(format!("the file expands beyond the limit of {EXPANSION} times its size"));
        self.left = self.left.checked_sub(length as u64).ok_or_else(too_large)?;
        Ok(length)
    }
}

/// Returns the texts that begin with each number of a path, from the last.
fn numbers(path: &str) -> impl Iterator<Item = &str> {
    let is_digit = |letter: char| letter.is_ascii_digit();
    path.rmatch_indices(is_digit).filter(move |(at, _)| !path[..*at].ends_with(is_digit)).map(|(at, _)| &path[at..])
}

/// Returns the last date in a path that is written `2024-05-31`, `2024/05/31` or `20240531`.
fn iso_date(path: &str) -> Option<Date> {
    numbers(path).find_map(|text| [10, 8].iter().find_map(|length| text.get(..*length)?.replace('/', "-").parse().ok()))
}

/// Also accepts `2024_5_31`, `2024.05.31`, `31.05.2024` and eggdrop's `31May2024`.
fn any_date(path: &str) -> Option<Date> {
    let other = |text: &str| {
        let mut parts = text.splitn(4, ['-', '_', '.', '/']);
        let first = parts.next()?;
        if let (Some(day), Some(name), Some(year)) = (first.get(..2), first.get(2..5), first.get(5..9))
            && let Some(month) = month(name)
        {
            return date_of(year.parse().ok()?, month, day.parse().ok()?);
        }
        let second = parts.next()?;
        let third = parts.next()?;
        let middle = second.parse().ok().or_else(|| month(second))?;
        match (first.len(), third.len()) {
            (4, 1 | 2) => date_of(first.parse().ok()?, middle, third.parse().ok()?),
            (1 | 2, 4) if text[first.len()..].starts_with('.') => {
                date_of(third.parse().ok()?, middle, first.parse().ok()?)
            }
            _ => None,
        }
    };
    iso_date(path).filter(|date| (1970..2200).contains(&date.year())).or_else(|| numbers(path).find_map(other))
}
