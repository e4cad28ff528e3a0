//! Converts one chat: its people, the ids and times of its messages, replies and reactions.

use std::collections::BTreeMap;
use std::fmt;

use jiff::SignedDuration;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use serde_json::Value;

use super::members::Members;
use super::upgrades::Part;
use super::{Context, content, integer};
use crate::dates::Timeline;
use crate::model::{ChannelNo, Message, Naming, Reaction, Recognition, Upgrade};
use crate::private::masked_title;
use crate::text::Text;
use crate::{ChannelKind, EDITED, MALFORMED, NOTICES, ORPHANED, PINS, PersonId, REPAIRED, ReadError};

pub(super) const UNSUPPORTED: &str = "messages that Telegram Desktop could not export";
pub(super) const FOREIGN: &str = "messages of the chats \"Replies\" and \"Verification Codes\"";
pub(super) const LOST_REPLIES: &str = "links of replies to messages outside of the chat's export; the text is kept";
pub(super) const UNNAMED_REACTIONS: &str = "reactions whose people the export does not name";
pub(super) const CUSTOM_REACTIONS: &str = "reactions with a custom emoji or with stars";
const ONLY_NAMES: &str = "The export has no ids for these names. People who share one get one account";
/// The beginnings of the actions that change no members, apart from pins and new topics.
const HARMLESS: [&str; 17] = [
    "edit_",
    "delete_group_photo",
    "clear_history",
    "phone_call",
    "group_call",
    "invite_to_group_call",
    "set_",
    "topic_edit",
    "take_screenshot",
    "score_in_game",
    "joined_telegram",
    "proximity_reached",
    "suggest_profile_photo",
    "boost_apply",
    "giveaway_",
    "send_",
    "allow_sending_messages",
];

/// Until 2021, the bits above these told the kind of a chat or a user.
const BARE_ID: i64 = 0xffff_ffff;

#[derive(Default)]
pub(super) struct Header {
    pub(super) name: Option<String>,
    pub(super) kind: String,
    pub(super) id: Option<i64>,
    /// The export has only this chat.
    pub(super) is_alone: bool,
    /// The owner of the export has left the chat.
    pub(super) is_left: bool,
}

/// Identifies a message in all exports.
#[derive(Clone, Copy)]
enum Key {
    /// Channels and supergroups number their messages.
    Id(i32),
    /// In other chats, each user has other numbers. So the key is the second, and the position
    /// within it.
    Time(u32, u32),
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Id(id) => write!(f, "{id}"),
            Self::Time(second, position) => write!(f, "{second} {position}"),
        }
    }
}

fn id_of(person: &Value) -> Option<PersonId> {
    let old = |number: i64| format!("{}{}", if number >> 32 >= 2 { "channel" } else { "user" }, number & BARE_ID);
    integer(person).map(old).or_else(|| person.as_str().map(str::to_owned))
}

pub(super) struct Chat {
    number: ChannelNo,
    has_shared_ids: bool,
    is_foreign: bool,
    /// The export has numbers as the ids of people.
    is_old: bool,
    timeline: Timeline,
    /// The root of the thread that a reply to each message joins.
    roots: BTreeMap<i32, Key>,
    /// The number of messages so far in each second.
    seconds: BTreeMap<u32, u32>,
    members: Members,
    creator: Option<PersonId>,
    /// The time at which the chat became a supergroup, and its title then if the notice has it.
    upgrade: Option<(u32, Option<String>)>,
    /// The negative ids by their second. A supergroup gives them to the messages of its old group.
    early: BTreeMap<u32, Vec<String>>,
}

impl Chat {
    pub(super) fn new(header: &Header, context: &mut Context<'_>) -> Self {
        // The id is set at the end, because it depends on the members.
        let placeholder = format!("chat {}", context.into.channels_mut().len());
        Self {
            number: context.into.channel(&placeholder),
            has_shared_ids: ["supergroup", "channel"].iter().any(|kind| header.kind.ends_with(kind))
                || header.kind.is_empty(),
            is_foreign: ["replies", "verification_codes"].contains(&header.kind.as_str()),
            is_old: false,
            timeline: Timeline::new(context.zone.cloned().unwrap_or(TimeZone::UTC)),
            roots: BTreeMap::new(),
            seconds: BTreeMap::new(),
            members: Members::default(),
            creator: None,
            upgrade: None,
            early: BTreeMap::new(),
        }
    }

    pub(super) fn message(
        &mut self,
        value: Option<(Value, bool)>,
        line: u64,
        context: &mut Context<'_>,
    ) -> Result<(), ReadError> {
        let location = format!("{}:{line}", context.path.display());
        let (value, is_damaged) = value.unwrap_or_default();
        let reason = match (value["type"].as_str(), value["action"].as_str()) {
            _ if self.is_foreign => FOREIGN,
            (Some("unsupported"), _) => UNSUPPORTED,
            (Some("service"), Some("pin_message")) => PINS,
            (Some("service"), action) if action != Some("topic_created") => {
                let action = action.unwrap_or_default();
                if !self.service(action, &value, line, context) {
                    context.into.unknown_notices.add(action, &location);
                }
                NOTICES
            }
            _ => match self.convert(&value, &location, context) {
                Some((id, key, message)) => {
                    context.into.skipped.add(REPAIRED, is_damaged.into(), &location);
                    if context.into.add(self.number, message, &location)? {
                        self.roots.extend(id.map(|id| (id, key)));
                    }
                    return Ok(());
                }
                None => MALFORMED,
            },
        };
        context.into.skipped.add(reason, 1, &location);
        for reaction in value["reactions"].as_array().into_iter().flatten() {
            context.into.skipped.add(ORPHANED, reaction["count"].as_u64().unwrap_or(0), &location);
        }
        Ok(())
    }

    /// Returns the message's id in the export, the root for replies to it, and the message.
    fn convert(
        &mut self,
        value: &Value,
        location: &str,
        context: &mut Context<'_>,
    ) -> Option<(Option<i32>, Key, Message)> {
        let id = integer(&value["id"]).and_then(|id| i32::try_from(id).ok());
        let second = self.second(value, context)?;
        // The messages of a forum's topic are replies to its creation, so it becomes a thread.
        let is_topic = value["type"] == "service";
        let author = self.person(value, if is_topic { ["actor", "actor_id"] } else { ["from", "from_id"] }, context)?;
        let key = if let Some(id) = id
            && self.has_shared_ids
        {
            if id < 0 {
                self.early.entry(second).or_default().push(id.to_string());
            }
            Key::Id(id)
        } else {
            let position = self.seconds.entry(second).or_default();
            *position += 1;
            Key::Time(second, *position)
        };
        let parent = integer(&value["reply_to_message_id"]).and_then(|parent| i32::try_from(parent).ok());
        let root = if value["reply_to_peer_id"].is_null() {
            parent.and_then(|parent| self.roots.get(&parent)).copied()
        } else {
            None
        };
        let (text, files) = if is_topic {
            let title = value["title"].as_str().unwrap_or_default();
            (Text::from(&*format!("[topic: {}]", masked_title(title).as_deref().unwrap_or(title))), Vec::new())
        } else {
            content::of(value, context.owner.as_ref(), &mut |what| context.into.skipped.add(what, 1, location))
        };
        // Old exports write the year 1970 for "never".
        let is_edited = value["edited"].as_str().is_some_and(|time| !time.starts_with("19"));
        context.into.skipped.add(EDITED, is_edited.into(), location);
        context.into.skipped.add(LOST_REPLIES, (parent.is_some() && root.is_none()).into(), location);
        let message = Message {
            id: key.to_string(),
            author,
            time_ms: u64::from(second) * 1000,
            text,
            thread: root.map(|root| root.to_string()),
            reactions: self.reactions(&value["reactions"], location, context),
            files,
            ..Message::default()
        };
        Some((id, root.unwrap_or(key), message))
    }

    fn second(&mut self, value: &Value, context: &mut Context<'_>) -> Option<u32> {
        if let Some(second) = integer(&value["date_unixtime"]) {
            return second.try_into().ok();
        }
        let date = value["date"].as_str()?;
        if let Ok(time) = date.parse::<jiff::Timestamp>() {
            return time.as_second().try_into().ok();
        }
        let instant = self.timeline.next(date.parse::<DateTime>().ok()?, None, SignedDuration::ZERO)?;
        context.into.has_local_times = true;
        (instant.written_ms / 1000).try_into().ok()
    }

    /// Returns the person in two fields of `value`, who thereby is a member.
    fn person(&mut self, value: &Value, [name, id]: [&str; 2], context: &mut Context<'_>) -> Option<PersonId> {
        let name = value[name].as_str();
        self.is_old |= integer(&value[id]).is_some();
        // The first exports have only names.
        let id = id_of(&value[id]).or_else(|| {
            context.into.doubts.add(ONLY_NAMES, name?);
            Some(format!("name {}", name?))
        })?;
        context.know(&id, name);
        self.members.know(&id, name.unwrap_or_default());
        self.members.enter(&id);
        Some(id)
    }

    fn reactions(&mut self, reactions: &Value, location: &str, context: &mut Context<'_>) -> Vec<Reaction> {
        let mut found = Vec::new();
        for reaction in reactions.as_array().into_iter().flatten() {
            let count = reaction["count"].as_u64().unwrap_or(0);
            let Some(emoji) = reaction["emoji"].as_str() else {
                context.into.skipped.add(CUSTOM_REACTIONS, count, location);
                continue;
            };
            let before = found.len();
            let emoji = emojis::get(emoji).map_or(emoji, emojis::Emoji::as_str);
            for recent in reaction["recent"].as_array().into_iter().flatten() {
                found.extend(
                    self.person(recent, ["from", "from_id"], context).map(|person| Reaction::new(person, emoji)),
                );
            }
            context.into.skipped.add(UNNAMED_REACTIONS, count.saturating_sub((found.len() - before) as u64), location);
        }
        found
    }

    /// Follows who leaves, because a former member must not read later messages. Returns whether
    /// the action is known.
    fn service(&mut self, action: &str, value: &Value, line: u64, context: &mut Context<'_>) -> bool {
        let listed = value["members"].as_array().into_iter().flatten().map(|name| name.as_str().unwrap_or_default());
        let actor = id_of(&value["actor_id"]);
        let actor_name = value["actor"].as_str().unwrap_or_default();
        if let Some(actor) = &actor {
            self.members.know(actor, actor_name);
        }
        match action {
            "create_group" | "create_channel" => self.creator = self.person(value, ["actor", "actor_id"], context),
            "invite_members" => listed.for_each(|name| self.members.invite(name, line)),
            "remove_members" => {
                for name in listed {
                    self.members.remove(name, if name == actor_name { actor.as_deref() } else { None }, line);
                }
            }
            "migrate_to_supergroup" | "migrate_from_group" => {
                let title = value["title"].as_str().map(str::to_owned).or(self.upgrade.take().and_then(|it| it.1));
                self.upgrade = self.second(value, context).map(|second| (second, title));
            }
            _ if action.starts_with("join_group") => {
                if let Some(actor) = actor.filter(|id| context.into.people.contains_key(id)) {
                    self.members.enter(&actor);
                }
            }
            _ => return HARMLESS.iter().any(|start| action.starts_with(start)),
        }
        true
    }

    pub(super) fn finish(mut self, header: &Header, context: &mut Context<'_>) {
        let id = header.id.map(|id| if self.is_old { id & BARE_ID } else { id });
        match &context.owner {
            Some(owner) if !header.is_left => self.members.enter(&owner.id),
            // The export of a chat that the owner has left may have only the owner's messages.
            Some(owner) if self.has_shared_ids && self.members.present.iter().any(|id| *id != owner.id) => {
                self.members.leave(&owner.id);
            }
            _ => {}
        }
        let (kind, id) = match (header.kind.as_str(), id) {
            // A direct conversation without messages is dropped.
            _ if self.is_foreign => (ChannelKind::Direct, header.kind.clone()),
            ("personal_chat" | "bot_chat" | "saved_messages", _) => {
                let is_named =
                    header.kind == "saved_messages" || self.members.present.iter().any(|id| id.starts_with("name "));
                if !is_named
                    && self.members.present.len() < 2
                    && let Some(peer) = id.map(|id| format!("user{id}"))
                {
                    context.know(&peer, header.name.as_deref());
                    self.members.present.insert(peer);
                }
                // The id of the export is only that of the other person.
                (ChannelKind::Direct, self.members.present.iter().map(String::as_str).collect::<Vec<_>>().join(" "))
            }
            (kind, id) => {
                let id = id.map_or_else(
                    || format!("name {}", header.name.as_deref().unwrap_or_default()),
                    |id| id.to_string(),
                );
                let prefix = if kind == "private_group" { "chat" } else { "channel" };
                (
                    if kind.starts_with("public") { ChannelKind::Public } else { ChannelKind::Private },
                    format!("{prefix}{id}"),
                )
            }
        };
        let channel = context.into.channel_mut(self.number);
        channel.title = header.name.clone().filter(|name| !name.trim().is_empty()).unwrap_or_else(|| id.clone());
        channel.admins = self.creator.into_iter().collect();
        (channel.id, channel.kind, channel.takes_added) = (id, kind, header.is_alone);
        if header.id.is_none() && kind != ChannelKind::Direct {
            channel.recognition = Recognition::Title(Naming::Export);
        }
        let upgrade = if kind == ChannelKind::Direct { None } else { self.upgrade };
        let Some((second, title)) = upgrade else {
            return self.members.finish(channel);
        };
        if !self.has_shared_ids {
            for (second, count) in self.seconds {
                self.early
                    .insert(second, (1..=count).map(|position| Key::Time(second, position).to_string()).collect());
            }
        }
        let upgrade = Upgrade { second, title: title.unwrap_or_else(|| channel.title.clone()) };
        let Self { number, has_shared_ids: is_supergroup, members, early, .. } = self;
        context.parts.push(Part { number, upgrade, is_supergroup, members, early });
    }
}
