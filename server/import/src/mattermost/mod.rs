//! Reads a bulk export of Mattermost: one JSON object in each line, and attached files in `data/`.
//! Channels and users come before the posts, and a post contains its replies.

#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, HashMap};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::Path;

use serde_json::Value;

use crate::cards::{self, Markup};
use crate::export::Export;
use crate::fields::Fields as _;
use crate::model::{Attachment, ChannelNo, Collector, Message};
use crate::private::masked_title;
use crate::records::json;
use crate::text::{Style, Text};
use crate::{
    ChannelKind, DELETED, EDITED, MALFORMED, NOTICES, ORPHANED, PINS, PUBLIC_AND_PRIVATE, Person, REPAIRED, ReadError,
    TOPICS, emoji, markdown,
};

const ADVICE: &str = "not a Mattermost export; name its ZIP, its folder or its .jsonl file";
/// Bytes of the name of a user or a channel.
const NAME: usize = 64;

struct Reader<'a> {
    export: &'a Export,
    into: &'a mut Collector,
    /// The listed channels by `team/name`, each with its title if other channels may show it.
    titles: HashMap<String, Option<String>>,
    /// Posts have no ids. This counts the posts with the same channel, author and time, by a hash.
    simultaneous: HashMap<u64, u32>,
    /// The team of the present post.
    team: String,
    line: u64,
}

pub fn read(path: &Path, into: &mut Collector) -> Result<(), ReadError> {
    let mut export = Export::open(path)?;
    let found = export.find(|name| name.rsplit_once('.').is_some_and(|it| it.1 == "jsonl") || name == "export.json")?;
    let name = match &found[..] {
        [] => return Err(ReadError::new(path, ADVICE)),
        [name] => name,
        _ => found
            .iter()
            .find(|name| *name == "import.jsonl")
            .ok_or_else(|| ReadError::new(path, format!("it has several exports; name one of {}", found.join(", "))))?,
    };
    into.files_from(&export);
    into.count_idle_people();
    let mut lines = export.lines(name)?;
    let (titles, simultaneous, team) = Default::default();
    let mut reader = Reader { export: &export, into, titles, simultaneous, team, line: 0 };
    let mut has_version = false;
    while let Some((number, line)) = lines.next_json().map_err(|error| export.error(name, error))? {
        if line.trim_ascii().is_empty() {
            continue;
        }
        let (line, is_repaired) = json::<Value>(line).unwrap_or_default();
        has_version |= line["type"] == "version" && line["version"] == 1;
        if !has_version {
            break;
        }
        reader.line = number;
        reader.count(REPAIRED, is_repaired.into());
        reader.line(&line)?;
    }
    name_teams(into);
    if has_version { Ok(()) } else { Err(export.error(name, ADVICE)) }
}

/// Adds the team to the titles if there are several teams, because each has its "Town Square".
fn name_teams(into: &mut Collector) {
    let team_of = |id: &str| id.split_once('/').map(|(team, _)| team.to_owned());
    if into.channels_mut().iter().filter_map(|channel| team_of(&channel.id)).collect::<BTreeSet<_>>().len() > 1 {
        for channel in into.channels_mut() {
            if let Some(team) = team_of(&channel.id) {
                channel.title = format!("{} ({team})", channel.title);
            }
        }
    }
}

impl Markup for Reader<'_> {
    fn text(&mut self, text: &str) -> Text {
        markdown::convert(text, &|rest, before| self.named(rest, before))
    }

    fn skip(&mut self, what: &'static str) {
        self.count(what, 1);
    }
}

impl Reader<'_> {
    fn count(&mut self, what: &'static str, count: u64) {
        self.into.skipped.add(what, count, format_args!("line {}", self.line));
    }

    fn line(&mut self, line: &Value) -> Result<(), ReadError> {
        let kind = line["type"].as_str().unwrap_or_default();
        let is_valid = match kind {
            "channel" => self.channel(&line[kind]).is_some(),
            "user" | "bot" => self.user(&line[kind]).is_some(),
            "post" | "direct_post" => return self.post(&line[kind]),
            // Each direct post names its members.
            "direct_channel" => {
                self.count(TOPICS, line[kind].text("header").is_some().into());
                true
            }
            "version" | "team" => true,
            "" => false,
            _ => {
                self.into.skipped.add_named("lines that are not messages, such as custom emoji and roles", kind);
                true
            }
        };
        self.count(MALFORMED, (!is_valid).into());
        Ok(())
    }

    /// Returns a channel. It is private unless a line says otherwise.
    fn team_channel(&mut self, team: &str, name: &str) -> ChannelNo {
        let number = self.into.channel(&format!("{team}/{name}"));
        let channel = self.into.channel_mut(number);
        if channel.title == channel.id {
            name.clone_into(&mut channel.title);
        }
        number
    }

    fn channel(&mut self, listed: &Value) -> Option<()> {
        let name = listed.text("name")?;
        let number = self.team_channel(listed.text("team")?, name);
        let channel = self.into.channel_mut(number);
        listed.text("display_name").unwrap_or(name).clone_into(&mut channel.title);
        let is_repeated = self.titles.contains_key(&channel.id);
        let kind = if listed["type"] == "O" { ChannelKind::Public } else { ChannelKind::Private };
        let is_both = std::mem::replace(&mut channel.kind, kind) != kind && is_repeated;
        let is_public = kind == ChannelKind::Public && !is_both;
        let title = is_public.then(|| masked_title(&channel.title).unwrap_or_else(|| channel.title.clone()));
        self.titles.insert(channel.id.clone(), title);
        if is_both {
            channel.kind = ChannelKind::Private;
            self.into.doubts.add(PUBLIC_AND_PRIVATE, name);
        }
        self.count(TOPICS, ["header", "purpose"].iter().filter_map(|field| listed.text(field)).count() as u64);
        Some(())
    }

    fn user(&mut self, user: &Value) -> Option<()> {
        let username = user.text("username")?;
        for team in user.list("teams") {
            for membership in team.list("channels") {
                let Some((team, name)) = team.text("name").zip(membership.text("name")) else { continue };
                let number = self.team_channel(team, name);
                let channel = self.into.channel_mut(number);
                channel.members.insert(username.to_owned());
                if membership.text("roles").is_some_and(|roles| roles.contains("channel_admin")) {
                    channel.admins.insert(username.to_owned());
                }
            }
        }
        let names: Vec<_> = ["first_name", "last_name"].iter().filter_map(|field| user.text(field)).collect();
        let name =
            if names.is_empty() { user.first(&["display_name", "nickname"]).unwrap_or("") } else { &names.join(" ") };
        let person = Person { username: username.to_owned(), name: name.to_owned() };
        if self.into.people.insert(username.to_owned(), person).is_some_and(|known| ![name, ""].contains(&&*known.name))
        {
            self.into.doubts.add("These users are listed twice with different names, and get one account", username);
        }
        self.count("pictures of profiles", user.text("profile_image").is_some().into());
        Some(())
    }

    fn post(&mut self, post: &Value) -> Result<(), ReadError> {
        let members: BTreeSet<String> = post.texts("channel_members").map(str::to_owned).collect();
        let channel = match post.text("team").zip(post.text("channel")) {
            Some((team, name)) => self.team_channel(team, name),
            None if !members.is_empty() => {
                let number = self.into.channel(&members.iter().map(String::as_str).collect::<Vec<_>>().join(","));
                let channel = self.into.channel_mut(number);
                (channel.kind, channel.members) = (ChannelKind::Direct, members);
                number
            }
            None => {
                self.count(MALFORMED, 1 + post.list("replies").len() as u64);
                return Ok(());
            }
        };
        post.text("team").unwrap_or_default().clone_into(&mut self.team);
        let root = self.message(channel, post, 0, None)?;
        for reply in post.list("replies") {
            self.message(channel, reply, post.number("create_at").unwrap_or(0), root.clone())?;
        }
        Ok(())
    }

    /// Adds a message to a channel and returns its id, unless it is skipped.
    fn message(
        &mut self,
        channel: ChannelNo,
        post: &Value,
        earliest_ms: u64,
        thread: Option<String>,
    ) -> Result<Option<String>, ReadError> {
        let props = &post["props"];
        let reactions = post.list("reactions");
        let is_notice = post.text("type").is_some_and(|kind| kind.starts_with("system_"));
        let origin = if is_notice { None } else { post.text("user").zip(post.number("create_at")) };
        let Some((user, time_ms)) = origin else {
            self.skip(if is_notice { NOTICES } else { MALFORMED });
            self.count(ORPHANED, reactions.len() as u64);
            return Ok(None);
        };
        let time_ms = time_ms.max(earliest_ms);
        let id = self.id(channel, post, user, time_ms);
        if post.number("delete_at") > Some(0) {
            self.skip(DELETED);
            self.count(ORPHANED, reactions.len() as u64);
            return Ok(None);
        }
        let mut author = user.to_owned();
        let mut text = Text::default();
        match props.text("override_username").filter(|name| *name != user) {
            // Only its members can write in a direct conversation, and any user can set this field.
            Some(name) if self.into.channel_mut(channel).kind == ChannelKind::Direct || !props.flag("from_webhook") => {
                text = Text::label(name);
            }
            Some(name) => author = self.into.alias(user, name),
            None => {}
        }
        text.append(self.text(post["message"].as_str().unwrap_or_default()), Style::PLAIN);
        cards::append(&mut text, props.list("attachments"), self);
        text.paragraph(self.text(props.text("card").unwrap_or_default()), Style::PLAIN);
        let named = reactions.iter().filter_map(|one| Some((one.text("user")?.to_owned(), one.text("emoji_name")?)));
        let message = Message {
            id: id.clone(),
            author,
            time_ms,
            text,
            thread,
            reactions: emoji::reactions(named),
            files: post.list("attachments").iter().map(|file| self.file(file.text("path").unwrap_or(""))).collect(),
            is_automatic: props.flag("from_webhook") || props.flag("from_bot"),
            is_revised: false,
        };
        self.count(MALFORMED, (reactions.len() - message.reactions.len()) as u64);
        self.count(EDITED, (post.number("edit_at") > Some(0)).into());
        self.count(PINS, post.flag("is_pinned").into());
        Ok(self.into.add(channel, message, format_args!("line {}", self.line))?.then_some(id))
    }

    /// Returns the id of the next post. The first release gave no number to a post in which it
    /// found no text, so these posts have numbers of their own.
    fn id(&mut self, channel: ChannelNo, post: &Value, user: &str, time_ms: u64) -> String {
        let has_card = post["props"].list("attachments").iter().any(|card| card.first(&["fallback", "text"]).is_some());
        let had_text = post.text("message").is_some() || has_card || !post.list("attachments").is_empty();
        let mut hasher = DefaultHasher::new();
        (channel, user, time_ms, had_text).hash(&mut hasher);
        let nth = self.simultaneous.entry(hasher.finish()).or_default();
        *nth += 1;
        format!("{time_ms} {user} {nth}{}", if had_text { "" } else { " card" })
    }

    fn file(&self, path: &str) -> Attachment {
        // A `.jsonl` file may lie in a home folder, whose hidden files are no part of the export.
        let is_hidden = path.split(['/', '\\']).rev().skip(1).any(|folder| folder.len() > 1 && folder.starts_with('.'));
        let beside = (!is_hidden && !path.trim_start_matches("./").starts_with('.')).then(|| path.to_owned());
        let found =
            [format!("data/{path}")].into_iter().chain(beside).find(|location| self.export.size(location).is_some());
        let name = path.rsplit(['/', '\\']).next().filter(|name| !name.is_empty()).unwrap_or("unknown");
        Attachment::new(name, found.unwrap_or_default())
    }

    /// Converts `@user` or `~channel`. Punctuation can be the end of a name or of a sentence.
    fn named(&self, rest: &str, before: &str) -> Option<(Text, usize)> {
        const PUNCTUATION: [char; 3] = ['.', '-', '_'];
        let is_part = |letter: &char| letter.is_ascii_alphanumeric() || PUNCTUATION.contains(letter);
        let word = rest[1..].chars().take(NAME + 1).take_while(is_part).collect::<String>().to_ascii_lowercase();
        if !rove_text::may_begin_mention(before) {
            return None;
        }
        let mut name = word.as_str();
        loop {
            let mut text = Text::default();
            if rest.starts_with('~') {
                if let Some(Some(title)) = self.titles.get(&format!("{}/{name}", self.team)) {
                    text.push(&format!("#{title}"));
                }
            } else if self.into.people.contains_key(name) && rove_text::may_end_mention(&rest[1 + name.len()..]) {
                text.mention(name, name, Style::PLAIN);
            }
            if !text.is_blank() {
                return Some((text, 1 + name.len()));
            }
            name = name.strip_suffix(PUNCTUATION)?;
        }
    }
}
