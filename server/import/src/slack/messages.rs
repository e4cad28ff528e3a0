//! Reads the folder of one channel.

use std::collections::HashMap;
use std::io;

use rove_protocol::file::FileKind;
use serde_json::Value;

use super::markup::Writer;
use super::{Names, OTHER_FILES, UNUSABLE, UPLOADS, each, person};
use crate::cards::{self, Markup as _};
use crate::export::Export;
use crate::fields::Fields as _;
use crate::model::{Attachment, ChannelNo, Collector, Message};
use crate::text::{Style, Text};
use crate::{ChannelKind, DELETED, EDITED, MALFORMED, NOTICES, ORPHANED, Person, PersonId, REPAIRED, ReadError, emoji};

/// The subtypes of messages that a person or a bot has written.
const WRITTEN: [&str; 9] = [
    "bot_message",
    "me_message",
    "thread_broadcast",
    "reply_broadcast",
    "file_share",
    "file_comment",
    "file_mention",
    "slackbot_response",
    "assistant_app_thread",
];
/// The beginnings of the subtypes that Slack writes by itself.
const NOTICE_KINDS: [&str; 11] = [
    "channel_",
    "group_",
    "bot_",
    "pinned_",
    "unpinned_",
    "reminder_",
    "huddle_",
    "sh_room_",
    "app_",
    "joiner_",
    "tabbed_",
];
const EDITS: &str = "records of edits; messages have their last text";

pub(super) struct History<'a> {
    export: &'a Export,
    /// The folder of the workspace. It is empty or ends with `/`.
    workspace: String,
    folder: String,
    channel: ChannelNo,
    names: &'a mut Names,
    into: &'a mut Collector,
    /// The file that is being read.
    location: String,
    /// The time of the newest known edit of a message.
    edited_ms: HashMap<String, u64>,
}

impl<'a> History<'a> {
    pub(super) fn new(
        export: &'a Export,
        workspace: String,
        folder: &str,
        channel: ChannelNo,
        names: &'a mut Names,
        into: &'a mut Collector,
    ) -> Self {
        let folder = format!("{workspace}{folder}");
        Self { export, workspace, folder, channel, names, into, location: String::new(), edited_ms: HashMap::new() }
    }

    pub(super) fn read(mut self) -> Result<(), ReadError> {
        let export = self.export;
        let folder = self.folder.clone();
        let listing = export.list(&folder)?;
        for entry in listing.unusable {
            self.into.skipped.add_named(UNUSABLE, format_args!("{folder}/{entry}"));
        }
        for inner in listing.folders.iter().filter(|name| *name != "attachments") {
            self.into.skipped.add_named(super::UNLISTED, format_args!("{folder}/{inner}"));
        }
        for file in listing.files {
            let name = format!("{folder}/{file}");
            self.location = export.location(&name).display().to_string();
            let is_json = file.rsplit_once('.').is_some_and(|(_, ending)| ending.eq_ignore_ascii_case("json"));
            let no_list = Err(io::ErrorKind::InvalidInput.into());
            match if is_json { each(export, &name, |item| self.entry(item))? } else { no_list } {
                Ok(()) => {}
                // A damaged day stops the import: its messages could not be inserted later.
                Err(error)
                    if error.kind() != io::ErrorKind::InvalidInput
                        || (is_json && file.starts_with(|first: char| first.is_ascii_digit())) =>
                {
                    return Err(export.error(&name, error));
                }
                Err(_) => self.into.skipped.add_named(OTHER_FILES, name),
            }
        }
        Ok(())
    }

    fn skip(&mut self, what: &'static str, count: u64) {
        self.into.skipped.add(what, count, &self.location);
    }

    fn entry(&mut self, item: Result<(Value, bool), ()>) -> Result<(), ReadError> {
        let (entry, is_repaired) = item.unwrap_or_default();
        self.skip(REPAIRED, is_repaired.into());
        let reason = match entry.text("subtype") {
            Some("message_changed") => self.edit(&entry),
            Some("message_deleted") => {
                if let Some(id) = entry.text("deleted_ts").or(entry["original"].text("ts")) {
                    self.into.delete(self.channel, id);
                }
                DELETED
            }
            Some("tombstone") => DELETED,
            Some(kind) if !WRITTEN.contains(&kind) && NOTICE_KINDS.iter().any(|it| kind.starts_with(it)) => NOTICES,
            Some(kind) if !WRITTEN.contains(&kind) => {
                self.into.skipped.add_named("messages of unknown subtypes", kind);
                self.into.unknown_notices.add(kind, &self.location);
                self.skip_reactions(&entry);
                return Ok(());
            }
            _ => match self.message(&entry) {
                Ok(message) => return self.into.add(self.channel, message, &self.location).map(drop),
                Err(reason) => reason,
            },
        };
        self.skip(reason, 1);
        self.skip_reactions(&entry);
        Ok(())
    }

    fn skip_reactions(&mut self, entry: &Value) {
        self.skip(ORPHANED, entry.list("reactions").iter().map(|one| one.list("users").len() as u64).sum());
    }

    /// Follows the record of an edit, which only some exports have. Returns the reason to skip it.
    fn edit(&mut self, record: &Value) -> &'static str {
        let new = if record["message"].is_object() { &record["message"] } else { record };
        if let Some(id) = record["message"].text("ts").or(record["original"].text("ts"))
            && let Some(time_ms) = record.text("ts").and_then(milliseconds)
            && self.edited_ms.get(id).is_none_or(|known_ms| *known_ms < time_ms)
        {
            self.edited_ms.insert(id.to_owned(), time_ms);
            let text = self.text(new);
            self.into.edit(self.channel, id, text);
        }
        EDITS
    }

    /// Converts an entry, or returns the reason to skip it.
    fn message(&mut self, entry: &Value) -> Result<Message, &'static str> {
        // The time in seconds, with six decimals, is also the id.
        let id = if entry["ts"].is_number() { Some(entry["ts"].to_string()) } else { entry.text("ts").map(Into::into) };
        let (time_ms, id) = id.as_deref().and_then(milliseconds).zip(id).ok_or(MALFORMED)?;
        let (author, mut text) = self.author(entry).ok_or("messages without an author")?;
        text.append(self.text(entry), Style::PLAIN);
        if let Some(time_ms) = entry["edited"].text("ts").and_then(milliseconds) {
            self.edited_ms.insert(id.clone(), time_ms);
            self.skip(EDITED, 1);
        }
        let mut files = Vec::new();
        // Exports from before 2018 have one file in a message, and repeat it in each comment.
        let single = Some(&entry["file"]).filter(|file| file.is_object() && entry["comment"].is_null());
        for file in entry.list("files").iter().chain(single) {
            match file.first(&["external_url", "url_private"]) {
                Some(address) if file.flag("is_external") => {
                    text.line();
                    text.link(file.first(&["title", "name"]).unwrap_or_default(), address, Style::PLAIN);
                }
                _ => files.push(self.file(file)),
            }
        }
        let mut reactions = Vec::new();
        let mut unnamed = 0;
        for reaction in entry.list("reactions") {
            let name = reaction.text("name");
            let before = reactions.len();
            reactions.extend(reaction.texts("users").filter_map(|user| Some((self.names.person(user).into(), name?))));
            let count = reaction.number("count").unwrap_or(0).max(reaction.list("users").len() as u64);
            unnamed = count.saturating_sub((reactions.len() - before) as u64).saturating_add(unnamed);
        }
        self.skip("reactions whose people the export does not name", unnamed);
        Ok(Message {
            thread: entry.text("thread_ts").filter(|root| *root != id).map(str::to_owned),
            id,
            author,
            time_ms,
            text,
            reactions: emoji::reactions(reactions),
            files,
            is_automatic: entry.text("bot_id").is_some() || entry["subtype"] == "bot_message",
            is_revised: false,
        })
    }

    /// Returns the author, and the beginning of the text if it must name the author.
    fn author(&mut self, entry: &Value) -> Option<(PersonId, Text)> {
        let uploader = || entry.list("files").first().unwrap_or(&entry["file"]).text("user");
        let bot = entry.text("bot_id");
        let shown = entry.text("username");
        let user = entry.text("user").or(entry["comment"].text("user")).or(bot).or_else(uploader);
        let poster = self.names.person(user.or(shown.and(Some("bot")))?).to_owned();
        let is_bot = bot.is_some() || user.is_none() || entry["subtype"] == "bot_message";
        let bot_name = entry["bot_profile"].text("name").or(bot.and_then(|bot| Some(&**self.names.bots.get(bot)?)));
        if !self.into.people.contains_key(&poster) {
            // Only the message has the name of a guest from another workspace.
            let guest = entry["user_profile"].text("name").or(if is_bot { None } else { shown });
            let own = bot_name.or((poster == "USLACKBOT").then_some("Slackbot"));
            let own = own.map(|name| Person { username: name.to_owned(), name: name.to_owned() });
            let known = guest.map(|name| person(name, &entry["user_profile"])).or(own);
            self.into.people.extend(known.map(|known| (poster.clone(), known)));
        }
        let known = self.into.people.get(&poster);
        let is_own = |name: &str| known.is_some_and(|known| known.username == name || known.name == name);
        let Some(name) = shown.filter(|name| is_bot && !is_own(name)) else { return Some((poster, Text::default())) };
        // Only its members can write in a direct conversation.
        let channel = self.into.channel_mut(self.channel);
        if channel.kind == ChannelKind::Direct && channel.members.contains(&poster) {
            return Some((poster, Text::label(name)));
        }
        Some((self.into.alias(&poster, name), Text::default()))
    }

    fn text(&mut self, entry: &Value) -> Text {
        let plain = entry["text"].as_str().unwrap_or_default();
        let mut writer = Writer::new(self.names, self.into, self.channel, &self.location, plain);
        // Beside blocks, the text is only for notifications.
        let mut text = writer.blocks(entry.list("blocks"));
        if text.is_blank() || writer.has_lost_text {
            let whole = if entry["mrkdwn"] == false { writer.unmarked(plain) } else { writer.text(plain) };
            let is_typed = entry.list("blocks").iter().all(|block| block["type"] == "rich_text");
            if is_typed && !whole.is_blank() {
                text = whole;
            } else if !text.plain().contains(&whole.plain()) {
                text.paragraph(whole, Style::PLAIN);
            }
        }
        if entry["subtype"] == "me_message" {
            let action = std::mem::take(&mut text);
            text.append(action, Style { italic: true, ..Style::PLAIN });
        }
        cards::append(&mut text, entry.list("attachments"), &mut writer);
        text
    }

    /// Finds a file in the places that Slack, slackdump and mmetl use.
    fn file(&self, file: &Value) -> Attachment {
        let id = file.text("id");
        let name = file.first(&["name", "title"]).unwrap_or("unknown");
        let mut locations = Vec::new();
        let address = file.first(&["url_private_download", "url_private"]);
        locations.extend(address.filter(|path| !path.contains("://")).map(|path| format!("{}/{path}", self.folder)));
        if let Some(id) = id {
            locations.push(format!("{}/attachments/{id}-{name}", self.folder));
            for folder in [format!("{}{UPLOADS}/{id}", self.workspace), format!("{UPLOADS}/{id}")] {
                locations.push(format!("{folder}/{name}"));
                // The stored name lacks the characters that file systems refuse.
                let stored = self.export.list(&folder).unwrap_or_default().files;
                locations.extend(stored.first().map(|stored| format!("{folder}/{stored}")));
            }
        }
        let number = |field| file.number(field).and_then(|number| number.try_into().ok()).unwrap_or(0);
        Attachment {
            name: name.to_owned(),
            path: locations.into_iter().find(|location| self.export.size(location).is_some()).unwrap_or_default(),
            kind: if file["subtype"] == "slack_audio" { FileKind::Voice } else { FileKind::File },
            width: number("original_w"),
            height: number("original_h"),
            duration_ms: number("duration_ms"),
        }
    }
}

fn milliseconds(ts: &str) -> Option<u64> {
    let (seconds, fraction) = ts.split_once('.').unwrap_or((ts, ""));
    format!("{seconds}{fraction:0<3.3}").parse().ok()
}
