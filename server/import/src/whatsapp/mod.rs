//! Reads a chat that WhatsApp has exported as text, on Android or iOS.
//!
//! The format depends on the language and the region of the phone, and has no ids. The reader goes
//! through the file several times: for its `Layout`, for the order of its dates and its authors,
//! and for the messages.

mod content;
mod entries;
mod marks;
mod markup;
mod members;
mod names;
mod phrases;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use jiff::tz::TimeZone;

use self::content::{Content, Media, OWN};
use self::entries::{Entry, Layout};
use self::marks::Marks;
use self::members::{JITTER, Members, Notice};
use self::names::{Names, cleaned, contact};
use crate::dates::{DateOrder, Evidence, Timeline, WENT_BACK, at};
use crate::export::Export;
use crate::model::{Attachment, ChannelNo, Collector, Message, Naming, Recognition};
use crate::{ChannelKind, DELETED, EDITED, MALFORMED, NOTICES, REPAIRED, ReadError};

const OMITTED: &str = "pictures and other media that the export has omitted";
const WITHHELD: &str = "messages whose content WhatsApp does not export";
const AFTER_NOTICE: &str = "lines after a notice, which may be the rest of a message into which it was pasted";
const UNUSED_FILES: &str = "files of the export that no message names";
const MARKED: &str = "These messages begin with the invisible mark of a notice, but read like none, and are imported";
const UNCLEAR: &str = "These people wrote nothing after an unknown notice named them. They stay members, unless you \
    pass --left USER";
const SPELLINGS: &str = "These names differ only in case, and are taken as different people";
const COLONS: &str = "All messages of these authors begin like `Name: `. If their names contain a colon, several \
    people may share an account; rename the contacts, and export again";
const NO_AUTHORS: &str = "These texts before a colon are taken as notices, and not as authors";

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
    let given = options.title.as_deref().map(cleaned).filter(|title| !title.is_empty());
    let forms: [fn(&str) -> &str; 2] = [without_number, |name| name];
    let stated: Vec<_> =
        forms.into_iter().filter_map(|form| stated_title(&stems(&export.location(&name), form))).collect();
    let survey = Survey::of(&export, &name, layout, Marks::new(&stated, given.as_deref()), into)?;
    let order = match (options.date_order, &survey.evidence.orders()[..]) {
        (Some(order), _) => survey.evidence.check(order).map_err(|problem| export.error(&name, problem))?,
        (None, [order]) => *order,
        (None, orders) => return Err(export.error(&name, survey.evidence.problem(orders))),
    };
    let found = |form: fn(&str) -> &str| title_of(&export.location(&name), survey.announcer.as_deref(), form);
    let bare = found(without_number);
    let whole = found(|name| name);
    let (id, title, naming) = match given {
        Some(title) => (contact(&title).0, title, Naming::Operator),
        None if whole == bare => (contact(&bare).0, bare, Naming::Export),
        None if survey.announcer.as_ref() == Some(&bare) => (contact(&bare).0, bare, Naming::Numbered),
        None => (contact(&bare).0, whole, Naming::Numbered),
    };
    let names = Names::of(&survey.authors);
    let channel = into.channel(&id);
    let authors: BTreeSet<_> = survey.authors.iter().map(|author| names.id(author)).collect();
    // The export of two people has the name of the other.
    let is_pair = authors.len() == 2 && survey.authors.iter().any(|author| contact(author).0 == id);
    for author in &survey.authors {
        let own = names.id(author);
        let (shared, person) = contact(author);
        if own != shared {
            if !own.starts_with('~') {
                into.doubts.add(SPELLINGS, &own);
            }
            into.namesakes.insert(own.clone(), shared);
        }
        into.people.entry(own).or_insert(person);
    }
    let files = files_beside(&export, &name)?;
    let mut reader = Reader {
        export: &export,
        name: &name,
        title: &title,
        members: Members::new(Names::of(&survey.authors)),
        names,
        survey,
        order,
        channel,
        into,
        timeline: Timeline::new(options.zone.clone()),
        minutes: BTreeMap::new(),
        unused_files: files.clone(),
    };
    entries::read(&export, &name, layout, |entry| reader.entry(&entry))?;
    let Reader { members, unused_files, .. } = reader;
    // A member may have typed the name of any file in a folder such as Downloads.
    if !export.is_zip()
        && let Some(other) = unused_files.first()
        && let Some(file) = files.difference(&unused_files).find(|name| !is_named_by_whatsapp(name))
    {
        let problem = format!(
            "a message names this file, but the folder also has files of no message, such as {other:?}, so nothing \
             was imported. Name the ZIP of the export, or a folder that has only the chat with its attachments"
        );
        return Err(export.error(file, problem));
    }
    for file in unused_files {
        into.skipped.add_named(UNUSED_FILES, file);
    }
    if is_pair && !members.is_group {
        into.notes.extend(members.unknown.map(|(count, line)| {
            format!(
                "{count} notices were not understood (first: line {line}). The chat is taken as a direct one. If it is \
                 a group, give another --title."
            )
        }));
        let channel = into.channel_mut(channel);
        (channel.kind, channel.members) = (ChannelKind::Direct, authors);
    } else {
        into.notes.extend(members.unknown.map(|(count, line)| {
            format!("{count} notices were not understood (first: line {line}). They change no members.")
        }));
        for (id, line) in members.unclear() {
            into.doubts.add(UNCLEAR, format_args!("{id} (line {line})"));
        }
        into.notes.extend(members.owner_left.map(|line| {
            format!("The owner of the phone left in line {line}, but stays a member: the notice has no name.")
        }));
        members.finish(|id| authors.contains(id), into.channel_mut(channel));
    }
    let channel = into.channel_mut(channel);
    (channel.title, channel.recognition, channel.takes_added) = (title, Recognition::Title(naming), true);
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

/// Returns the other files of a folder or ZIP. A text that the operator has named may lie anywhere.
fn files_beside(export: &Export, chat: &str) -> Result<BTreeSet<String>, ReadError> {
    let files = if export.named().is_some() { Vec::new() } else { export.list("")?.files };
    Ok(files.iter().filter(|name| *name != chat).map(|name| rove_text::nfc(name)).collect())
}

/// Recognises names such as `IMG-20240531-WA0001.jpg` of Android, and `00000012-tides.pdf` of iOS.
fn is_named_by_whatsapp(name: &str) -> bool {
    let is_number = |part: &str| part.len() == 8 && part.bytes().all(|byte| byte.is_ascii_digit());
    match name.split('-').collect::<Vec<_>>()[..] {
        [_, date, number] if is_number(date) && number.starts_with("WA") => true,
        [number, _, ..] => is_number(number) && number.starts_with('0'),
        _ => false,
    }
}

/// Finds the name of the chat in that of its file, folder or ZIP, or else in its first notice.
fn title_of(path: &Path, announcer: Option<&str>, form: fn(&str) -> &str) -> String {
    let names = stems(path, form);
    let title = stated_title(&names).or(announcer.map(str::to_owned)).or(names.into_iter().next());
    title.unwrap_or_else(|| "WhatsApp".to_owned())
}

fn stated_title(stems: &[String]) -> Option<String> {
    stems.iter().take(2).find_map(|name| phrases::chat_name(name))
}

/// Returns the names of the file and of the folders around it, without their endings.
fn stems(path: &Path, form: fn(&str) -> &str) -> Vec<String> {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let names = path.iter().rev().take(3).map(|name| {
        let name = cleaned(&name.to_string_lossy());
        let stem =
            [".txt", ".zip", ".TXT", ".ZIP"].iter().find_map(|ending| name.strip_suffix(ending)).unwrap_or(&name);
        form(stem).to_owned()
    });
    names.filter(|name| !name.starts_with("_chat") && !name.is_empty()).collect()
}

/// Removes the number that a second download gets.
fn without_number(name: &str) -> &str {
    let copy = name.strip_suffix(')').and_then(|name| name.rsplit_once('('));
    copy.filter(|(_, number)| number.parse::<u8>().is_ok()).map_or(name, |(name, _)| name.trim_end())
}

#[derive(Default)]
struct Survey {
    evidence: Evidence,
    authors: BTreeSet<String>,
    /// The beginnings of notices with a colon, such as `Ada removed Work` before `: Ben`.
    false_authors: BTreeSet<String>,
    /// The file has the marks of iOS, which some editors remove.
    has_marks: bool,
    /// On iOS, the first notice has the name of the chat as its author.
    announcer: Option<String>,
    marks: Marks,
}

impl Survey {
    fn of(export: &Export, name: &str, layout: Layout, marks: Marks, into: &mut Collector) -> Result<Self, ReadError> {
        let mut survey = Self { marks, ..Self::default() };
        // For each author, the numbers of messages without and with a label such as `Ben: `.
        let mut labels = BTreeMap::<String, [u64; 2]>::new();
        let strays = entries::read(export, name, layout, |entry| {
            let author = match (&entry.author, content::of(&entry, &|_| false)) {
                (Some(author), Content::Notice | Content::Marked { .. }) => {
                    if entry.index < 3 {
                        survey.announcer.get_or_insert_with(|| cleaned(author));
                    }
                    survey.marks.see_marked(author, &entry);
                    None
                }
                (author, _) => author.as_deref(),
            };
            survey.evidence.see(entry.day, entry.line, author.is_some());
            survey.has_marks |= entry.text.starts_with(OWN);
            if let Some(author) = author {
                survey.marks.see_message(author);
                let has_label = entry.text.split_once(": ").is_some_and(|(label, _)| label.split(' ').count() <= 3);
                labels.entry(cleaned(author)).or_default()[usize::from(has_label && !entry.text.contains(OWN))] += 1;
            }
            Ok(())
        })?;
        for (author, counts) in &labels {
            let is_actor = |name: &str| labels.contains_key(name) || phrases::is_owner(name);
            let mut changes = [phrases::LEFT, phrases::CAME].into_iter().flat_map(|all| phrases::readings(author, all));
            let mut splits = author.match_indices(' ').map(|(at, _)| author.split_at(at));
            if changes.any(|(actor, _)| is_actor(actor))
                || splits.any(|(actor, deed)| is_actor(actor) && phrases::is_harmless(deed))
            {
                into.doubts.add(NO_AUTHORS, author);
                survey.false_authors.insert(author.clone());
                continue;
            } else if counts[0] == 0 && counts[1] > 1 {
                into.doubts.add(COLONS, author);
            }
            survey.authors.insert(author.clone());
        }
        if survey.has_marks {
            survey.add_marked_authors(export, name, layout)?;
        }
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

    /// Adds the people whose messages all begin with the mark of a notice.
    fn add_marked_authors(&mut self, export: &Export, name: &str, layout: Layout) -> Result<(), ReadError> {
        let read = entries::read(export, name, layout, |entry| {
            if let (Some(author), Content::Marked { .. }) = (&entry.author, content::of(&entry, &|_| false))
                && self.marks.is_message(author, &entry)
                && !self.false_authors.contains(&cleaned(author))
            {
                self.authors.insert(cleaned(author));
            }
            Ok(())
        });
        read.map(drop)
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
    title: &'a str,
    names: Names,
    members: Members,
    /// The number of messages so far in each minute, without and with the mark of a notice.
    minutes: BTreeMap<u32, [u32; 2]>,
    unused_files: BTreeSet<String>,
}

impl Reader<'_> {
    fn entry(&mut self, entry: &Entry) -> Result<(), ReadError> {
        let path = self.export.location(self.name);
        let location = format_args!("{}:{}", path.display(), entry.line);
        let local = entry.day.date(self.order, None).map(|date| at(date, entry.second));
        let line = entry.line;
        let time = local.unwrap_or_default();
        let exists = |name: &str| self.path_of(name).is_some();
        let (content, is_marked) = match (&entry.author, content::of(entry, &exists)) {
            (Some(author), Content::Marked { text, is_edited }) if self.survey.marks.is_message(author, entry) => {
                (Content::Said { text, media: None, is_edited }, true)
            }
            (_, content) => (content, false),
        };
        let (Some(author), Content::Deleted | Content::Withheld | Content::Said { .. }) = (&entry.author, &content)
        else {
            let text = &cleaned(&entry.text);
            let is_sure =
                !text.contains(": ") && entry.author.as_ref().is_none_or(|author| self.announces(author, text));
            // A line after a notice is the rest of a message into which the notice was pasted.
            let first = &cleaned(entry.text.split(['\n', '\r']).next().unwrap_or_default());
            self.notice(&Notice { text: first, line, time, is_sure: is_sure && first == text }, location);
            let later = entry.text.split(['\n', '\r']).skip(1).filter(|line| !line.trim().is_empty());
            self.into.skipped.add(AFTER_NOTICE, later.count() as u64, location);
            return Ok(());
        };
        let Some(mut instant) = local.and_then(|local| self.timeline.next(local, None, JITTER)) else {
            self.into.skipped.add(MALFORMED, 1, location);
            return Ok(());
        };
        // The id has neither the author nor the seconds. So it survives a renamed contact and a new
        // phone. A deleted message keeps its number. Marked messages have numbers of their own,
        // because versions up to 0.1.1 gave them none.
        let minute = u32::try_from(instant.written_ms / 60_000).unwrap_or(u32::MAX);
        let number = &mut self.minutes.entry(minute).or_default()[usize::from(is_marked)];
        *number += 1;
        let id = format!("{minute} {number}{}", if is_marked { " marked" } else { "" });
        let written = cleaned(author);
        let author = self.names.id(author);
        if self.survey.false_authors.contains(&written) {
            self.notice(&Notice { text: &written, line, time, is_sure: false }, location);
            return Ok(());
        }
        if !self.members.wrote(&author, time, line) {
            // A former member reads up to their last message, so it must not move to a later time.
            instant.ordered_ms = instant.written_ms;
        }
        // A notice of iOS can look like omitted media, or like a message if the marks are lost.
        if entry.is_ios && (entry.text.starts_with(OWN) || !self.survey.has_marks) {
            let text = &cleaned(&entry.text);
            if self.announces(&written, text) {
                self.members.departure(&Notice { text, line, time, is_sure: false });
            }
        }
        let Content::Said { text, media, is_edited } = content else {
            self.into.skipped.add(if content == Content::Deleted { DELETED } else { WITHHELD }, 1, location);
            return Ok(());
        };
        let text = markup::text(&text, &|name| self.names.find(name).or_else(|| self.names.find(&format!("~{name}"))));
        let time_ms = instant.ordered_ms;
        let mut message = Message { id, author, time_ms, text, is_revised: is_marked, ..Message::default() };
        if is_marked {
            self.into.doubts.add(MARKED, format_args!("line {line}"));
        }
        match media {
            Some(Media::Attached(name)) => {
                self.unused_files.remove(&rove_text::nfc(&name));
                message.files.push(self.attachment(&name));
            }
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

    fn notice(&mut self, notice: &Notice<'_>, location: std::fmt::Arguments<'_>) {
        self.into.skipped.add(NOTICES, 1, location);
        if !self.members.notice(notice) {
            self.into.unknown_notices.add(notice.text, location);
        }
    }

    /// On iOS, the author of a notice is the chat, or a person that the notice names.
    fn announces(&self, author: &str, text: &str) -> bool {
        let author = cleaned(author);
        author == self.title || !self.survey.authors.contains(&author) || text.contains(&author)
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
