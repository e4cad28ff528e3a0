//! Reads a chat that WhatsApp has exported as text, on Android or iOS.
//!
//! The format depends on the language and the region of the phone, and has no ids. The reader goes
//! through the file three times: for its `Layout`, for the order of its dates and its authors,
//! and for the messages.

mod content;
mod entries;
mod markup;
mod phrases;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use jiff::SignedDuration;
use jiff::tz::TimeZone;
use unicode_normalization::UnicodeNormalization as _;

use self::content::{Content, Media};
use self::entries::{Entry, Layout};
use self::phrases::Change;
use crate::dates::{DateOrder, Evidence, Timeline, WENT_BACK, at, digit, is_invisible};
use crate::export::Export;
use crate::model::{Attachment, ChannelNo, Collector, Message};
use crate::{ChannelKind, DELETED, EDITED, MALFORMED, NOTICES, Person, PersonId, REPAIRED, ReadError};

const OMITTED: &str = "pictures and other media that the export has omitted";
const WITHHELD: &str = "messages whose content WhatsApp does not export";

#[derive(Debug, Clone)]
pub struct Options {
    /// The zone of the phone at the time of the export.
    pub zone: TimeZone,
    pub date_order: Option<DateOrder>,
    /// Names and identifies the chat. By default it is taken from the name of the export.
    pub title: Option<String>,
}

impl Default for Options {
    fn default() -> Self {
        Self { zone: TimeZone::UTC, date_order: None, title: None }
    }
}

/// Reads the `.txt` file, the folder or the ZIP at `path`.
pub fn read(path: &Path, options: &Options, into: &mut Collector) -> Result<(), ReadError> {
    let mut export = Export::open(path)?;
    let (name, layout) = chat_in(&mut export)?;
    into.files_from(&export);
    let survey = Survey::of(&export, &name, layout, into)?;
    let order = match (options.date_order, &survey.evidence.orders()[..]) {
        (Some(order), _) => survey.evidence.check(order).map_err(|problem| export.error(&name, problem))?,
        (None, [order]) => *order,
        (None, orders) => return Err(export.error(&name, survey.evidence.problem(orders))),
    };
    let title = options.title.as_deref().map(cleaned).filter(|title| !title.is_empty());
    let title = title.unwrap_or_else(|| title_of(&export.location(&name), survey.announcer.as_deref()));
    let (id, _) = person_of(&title);
    // The export of two people has the name of the other.
    let is_direct = survey.authors.len() == 2 && survey.authors.contains(&id);
    let channel = into.channel(&id);
    let (timeline, members) = (Timeline::new(options.zone.clone()), BTreeSet::new());
    let mut reader = Reader {
        export: &export,
        name: &name,
        survey,
        order,
        channel,
        into,
        timeline,
        members,
        minutes: BTreeMap::new(),
    };
    entries::read(&export, &name, layout, |entry| reader.entry(&entry))?;
    let members = if is_direct { reader.survey.authors } else { reader.members };
    let channel = into.channel_mut(channel);
    channel.kind = if is_direct { ChannelKind::Direct } else { ChannelKind::Private };
    (channel.title, channel.members, channel.takes_added) = (title, members, true);
    Ok(())
}

/// Finds the text of the chat. Attached files may be texts too, even other chats.
fn chat_in(export: &mut Export) -> Result<(String, Layout), ReadError> {
    let is_text = |name: &str| Path::new(name).extension().is_some_and(|ending| ending.eq_ignore_ascii_case("txt"));
    let mut names = export.find(is_text)?;
    for is_likely in [|name: &String| name == "_chat.txt", |name: &String| name.to_lowercase().contains("whatsapp")] {
        if names.iter().any(is_likely) {
            names.retain(is_likely);
        }
    }
    let mut chats = Vec::new();
    for name in &names {
        chats.extend(Layout::of(export, name)?.map(|layout| (name.clone(), layout)));
    }
    match (&chats[..], &names[..]) {
        ([chat], _) => Ok(chat.clone()),
        ([(one, _), (other, _), ..], _) => {
            Err(export.error("", format!("here are several chats, such as {one:?} and {other:?}; name one .txt file")))
        }
        ([], [name, ..]) => Err(export.error(
            name,
            "not a chat of WhatsApp: no line begins like `31/05/24, 10:00 - ` or `[31/05/24, 10:00:00] `",
        )),
        ([], []) => Err(export.error("", "not an export of WhatsApp: there is no .txt file")),
    }
}

/// Finds the name of the chat in that of its file, folder or ZIP, or else in its first notice.
fn title_of(path: &Path, announcer: Option<&str>) -> String {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let names = path.iter().rev().take(3).map(|name| {
        let name = cleaned(&name.to_string_lossy());
        let stem =
            [".txt", ".zip", ".TXT", ".ZIP"].iter().find_map(|ending| name.strip_suffix(ending)).unwrap_or(&name);
        // A second download gets a number.
        let copy = stem.strip_suffix(')').and_then(|stem| stem.rsplit_once('('));
        copy.filter(|(_, number)| number.parse::<u8>().is_ok()).map_or(stem, |(stem, _)| stem.trim_end()).to_owned()
    });
    let names: Vec<String> = names.filter(|name| !name.starts_with("_chat") && !name.is_empty()).collect();
    let stated = names.iter().take(2).find_map(|name| phrases::chat_name(name));
    stated.or(announcer.map(str::to_owned)).or(names.into_iter().next()).unwrap_or_else(|| "WhatsApp".to_owned())
}

/// Removes the marks of direction, and unifies the spaces and the Unicode form.
fn cleaned(name: &str) -> String {
    let visible: String = name.chars().filter(|letter| !is_invisible(*letter)).nfc().collect();
    visible.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the person with a name or a phone number. The id must never change.
fn person_of(written: &str) -> (PersonId, Person) {
    let name = cleaned(written);
    // `~` marks a name that is not from the address book.
    let name = name.strip_prefix('~').map(str::trim_start).filter(|rest| !rest.is_empty()).unwrap_or(&name).to_owned();
    let digits: String = name.chars().filter_map(digit).filter_map(|value| char::from_digit(value, 10)).collect();
    let is_number = digits.len() >= 7 && name.chars().all(|sign| digit(sign).is_some() || "+ ()-‑.".contains(sign));
    if is_number {
        (digits.clone(), Person { username: digits, name })
    } else {
        (name.to_lowercase(), Person { username: name.clone(), name })
    }
}

#[derive(Default)]
struct Survey {
    evidence: Evidence,
    authors: BTreeSet<PersonId>,
    /// On iOS, the first notice has the name of the chat as its author.
    announcer: Option<String>,
}

impl Survey {
    fn of(export: &Export, name: &str, layout: Layout, into: &mut Collector) -> Result<Self, ReadError> {
        let mut survey = Self::default();
        let strays = entries::read(export, name, layout, |entry| {
            let author = match (&entry.author, content::of(&entry, &|_| false)) {
                (Some(author), Content::Notice) if entry.index < 3 => {
                    survey.announcer.get_or_insert_with(|| cleaned(author));
                    None
                }
                (_, Content::Notice) => None,
                (author, _) => author.as_deref(),
            };
            survey.evidence.see(entry.day, entry.line, author.is_some());
            if let Some((id, person)) = author.map(person_of) {
                survey.authors.insert(id.clone());
                into.people.entry(id).or_insert(person);
            }
            Ok(())
        })?;
        let path = export.location(name);
        into.skipped.add(MALFORMED, strays.before, format_args!("{}:1", path.display()));
        if let Some((count, line)) = strays.lookalikes {
            into.notes.push(format!(
                "{count} lines look like messages, but not like the others of the file (first: {}:{line}). They were \
                 taken as quotes in the message before.",
                path.display()
            ));
        }
        Ok(survey)
    }
}

struct Reader<'a> {
    export: &'a Export,
    name: &'a str,
    survey: Survey,
    order: DateOrder,
    channel: ChannelNo,
    into: &'a mut Collector,
    timeline: Timeline,
    members: BTreeSet<PersonId>,
    /// The number of messages so far in each minute.
    minutes: BTreeMap<u32, u32>,
}

impl Reader<'_> {
    fn entry(&mut self, entry: &Entry) -> Result<(), ReadError> {
        let path = self.export.location(self.name);
        let location = format_args!("{}:{}", path.display(), entry.line);
        let exists = |name: &str| self.path_of(name).is_some();
        let (Some(author), content @ (Content::Deleted | Content::Withheld | Content::Said { .. })) =
            (&entry.author, content::of(entry, &exists))
        else {
            self.notice(&entry.text);
            self.into.skipped.add(NOTICES, 1, location);
            return Ok(());
        };
        let local = entry.day.date(self.order, None).map(|date| at(date, entry.second));
        let Some(instant) = local.and_then(|local| self.timeline.next(local, None, SignedDuration::from_hours(1)))
        else {
            self.into.skipped.add(MALFORMED, 1, location);
            return Ok(());
        };
        // The id has neither the author nor the seconds. So it survives a renamed contact and a new
        // phone. A deleted message keeps its number.
        let minute = u32::try_from(instant.written_ms / 60_000).unwrap_or(u32::MAX);
        let number = self.minutes.entry(minute).or_default();
        *number += 1;
        let (id, (author, _)) = (format!("{minute} {number}"), person_of(author));
        self.members.insert(author.clone());
        let Content::Said { text, media, is_edited } = content else {
            self.into.skipped.add(if content == Content::Deleted { DELETED } else { WITHHELD }, 1, location);
            return Ok(());
        };
        let text = markup::text(&text, &|name| Some(person_of(name).0).filter(|id| self.survey.authors.contains(id)));
        let mut message = Message { id, author, time_ms: instant.ordered_ms, text, ..Message::default() };
        match media {
            Some(Media::Attached(name)) => message.files.push(self.attachment(&name)),
            Some(Media::Omitted) => {
                self.into.skipped.add(OMITTED, 1, location);
                if message.text.is_blank() {
                    return Ok(());
                }
            }
            None => {}
        }
        let skipped = &mut self.into.skipped;
        skipped.add(EDITED, is_edited.into(), location);
        skipped.add(REPAIRED, entry.is_damaged.into(), location);
        skipped.add(WENT_BACK, (instant.ordered_ms != instant.written_ms).into(), location);
        self.into.add(self.channel, message, location).map(drop)
    }

    /// Follows who leaves, because a former member must not read later messages.
    fn notice(&mut self, text: &str) {
        match phrases::change(&cleaned(text)) {
            Some(Change::Left(name)) => drop(self.members.remove(&person_of(name).0)),
            Some(Change::Came(name)) => {
                self.members.extend(Some(person_of(name).0).filter(|id| self.survey.authors.contains(id)));
            }
            None => {}
        }
    }

    /// Any member of the chat can write a line that looks like an attachment. So it can name only
    /// a visible file beside the text.
    fn path_of<'n>(&self, name: &'n str) -> Option<&'n str> {
        let is_plain = !name.starts_with('.') && !name.contains(['/', '\\']) && name != self.name;
        (is_plain && self.export.size(name).is_some()).then_some(name)
    }

    fn attachment(&self, name: &str) -> Attachment {
        // iOS numbers the files, as in `00000012-tides.pdf`.
        let numbered = name.split_once('-').filter(|(number, _)| number.len() == 8 && number.parse::<u32>().is_ok());
        let shown = numbered.filter(|(number, _)| number.starts_with('0')).map_or(name, |(_, rest)| rest);
        let mut file = Attachment::new(shown, self.path_of(name).unwrap_or_default());
        let is_opus = Path::new(name).extension().is_some_and(|ending| ending == "opus");
        if is_opus && (shown.starts_with("PTT-") || shown.starts_with("AUDIO-")) {
            file.kind = rove_protocol::file::FileKind::Voice;
        }
        file
    }
}
