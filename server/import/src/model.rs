//! The model into which all readers convert.
//!
//! A reader hands people, channels and messages to a [`Collector`], in any order. People and
//! channels stay in memory. Messages are sorted in a temporary file, from which the [`Archive`]
//! reads one channel at a time.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde::Serialize;

use crate::export::Export;
pub use crate::message::{Attachment, Message, Reaction};
use crate::spool::{Sorted, Spool};
use crate::text::Text;
use crate::unknown::UnknownNotices;
use crate::{ChannelKind, Doubts, EMPTY, FILES, MASKED, ORPHANED, Person, PersonId, ReadError, Skipped};

const BESIDE: &str = "a message names this file, but it may be no part of the export, so nothing was imported. Name the \
    ZIP of the export, or a folder that has only the export with its attachments";

#[derive(Debug, Clone, Default)]
pub struct Channel {
    /// The same in every export of the other system.
    pub id: String,
    pub kind: ChannelKind,
    pub title: String,
    /// The members at the time of the export.
    pub members: BTreeSet<PersonId>,
    pub admins: BTreeSet<PersonId>,
    /// The accounts that the operator adds to public channels also join this private one. It is
    /// the only chat of its export, which does not list the members.
    pub takes_added: bool,
    /// The people who have left, as notices say. Some have written nothing.
    pub former: BTreeSet<PersonId>,
    /// The names of further people who have left. The export does not have their ids.
    pub former_names: BTreeSet<String>,
    /// The people who may have left and so are no members, each with the line of the cause.
    pub doubted: BTreeMap<PersonId, u64>,
    pub recognition: Recognition,
    /// The group from which this supergroup was made, if the export has both.
    pub predecessor: Option<ChannelNo>,
}

/// How a later import finds the conversation of a channel.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Recognition {
    #[default]
    Id,
    /// The id is only a title, which other chats may have too.
    Title(Naming),
    /// A group of Telegram that became a supergroup, which has another id.
    Before(Upgrade),
    /// The supergroup.
    After(Upgrade),
}

/// The origin of a title.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Naming {
    Export,
    /// It ends like `(2)`. The id lacks this number, because a second download gets one too.
    Numbered,
    Operator,
}

/// All that an export says in both parts of a group that became a supergroup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Upgrade {
    pub second: u32,
    /// The title at that time.
    pub title: String,
}

impl Upgrade {
    /// Returns the times that the other part may state. Telegram writes the two notices in turn.
    pub fn seconds(&self) -> std::ops::RangeInclusive<u32> {
        self.second.saturating_sub(5)..=self.second.saturating_add(5)
    }
}

/// The position of a channel in its [`Collector`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ChannelNo(usize);

/// A name under which a bot, a bridge or a webhook posts. It gets an account of its own.
#[derive(Debug, Clone, Default)]
pub struct Alias {
    /// The bot or user that posts under the name. Earlier releases made it the author.
    pub poster: PersonId,
    /// The time and the id of the last message under the name, in each channel.
    pub last: BTreeMap<ChannelNo, (u64, String)>,
}

/// The new text of messages by channel and id, or `None` if they are deleted.
type Changes = HashMap<ChannelNo, HashMap<String, Option<Text>>>;

/// Receives all that a reader finds.
pub struct Collector {
    /// The known people. Only members, authors and people who have reacted get an account.
    pub people: BTreeMap<PersonId, Person>,
    pub skipped: Skipped,
    /// Sentences for the summary about what the reader has guessed.
    pub notes: Vec<String>,
    /// Whether the time of a message has no offset, and so depends on the zone that the reader got.
    pub has_local_times: bool,
    pub doubts: Doubts,
    pub unknown_notices: UnknownNotices,
    /// The people whose names identify them only within their chat. Each has the id of the contact
    /// with that name, which version 0.1.0 gave to both.
    pub namesakes: BTreeMap<PersonId, PersonId>,
    aliases: BTreeMap<PersonId, Alias>,
    first_ms: BTreeMap<PersonId, u64>,
    channels: Vec<Channel>,
    /// The time of each channel's last message.
    last_ms: Vec<Option<u64>>,
    numbers: HashMap<String, ChannelNo>,
    export: Option<Export>,
    spool: Spool,
    changes: Changes,
    counts_idle: bool,
    counts: Counts,
    progress: Box<dyn FnMut(u64)>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Counts {
    pub messages: u64,
    pub reactions: u64,
    /// The attached files that the export contains.
    pub files: u64,
}

impl Default for Collector {
    fn default() -> Self {
        Self::new(|_| {})
    }
}

impl Collector {
    /// `progress` gets the number of messages after each one.
    pub fn new(progress: impl FnMut(u64) + 'static) -> Self {
        Self {
            people: BTreeMap::new(),
            skipped: Skipped::default(),
            notes: Vec::new(),
            has_local_times: false,
            doubts: Doubts::default(),
            unknown_notices: UnknownNotices::default(),
            namesakes: BTreeMap::new(),
            aliases: BTreeMap::new(),
            first_ms: BTreeMap::new(),
            channels: Vec::new(),
            last_ms: Vec::new(),
            numbers: HashMap::new(),
            export: None,
            spool: Spool::default(),
            changes: Changes::new(),
            counts_idle: false,
            counts: Counts::default(),
            progress: Box::new(progress),
        }
    }

    /// Sets the export in which the paths of attachments are looked up.
    pub fn files_from(&mut self, export: &Export) {
        self.export = Some(export.clone());
    }

    /// Makes the summary count the [`Self::people`] who get no account.
    pub fn count_idle_people(&mut self) {
        self.counts_idle = true;
    }

    /// Replaces the text of a message, unless it is deleted.
    pub fn edit(&mut self, channel: ChannelNo, id: &str, text: Text) {
        let change = self.changes.entry(channel).or_default().entry(id.to_owned());
        if let Some(old) = change.or_insert_with(|| Some(Text::default())) {
            *old = text;
        }
    }

    pub fn delete(&mut self, channel: ChannelNo, id: &str) {
        self.changes.entry(channel).or_default().insert(id.to_owned(), None);
    }

    /// Finds or adds the channel with this id. A new one is private, and its title is the id.
    pub fn channel(&mut self, id: &str) -> ChannelNo {
        if let Some(number) = self.numbers.get(id) {
            return *number;
        }
        let number = ChannelNo(self.channels.len());
        self.channels.push(Channel { id: id.to_owned(), title: id.to_owned(), ..Channel::default() });
        self.last_ms.push(None);
        self.numbers.insert(id.to_owned(), number);
        number
    }

    /// Returns a channel, whose fields other than the id may change until the end.
    pub fn channel_mut(&mut self, number: ChannelNo) -> &mut Channel {
        &mut self.channels[number.0]
    }

    pub fn channels_mut(&mut self) -> &mut [Channel] {
        &mut self.channels
    }

    /// Returns the person for a name under which `poster` posts.
    pub fn alias(&mut self, poster: &str, name: &str) -> PersonId {
        let id = format!("{poster}/{name}");
        if !self.aliases.contains_key(&id) {
            self.aliases.insert(id.clone(), Alias { poster: poster.to_owned(), last: BTreeMap::new() });
            self.people.insert(id.clone(), Person { username: name.to_owned(), name: name.to_owned() });
        }
        id
    }

    /// Adds a message. Messages with the same time keep their order.
    ///
    /// A file that the export lacks is counted at `location`, and its name is added to the text. A
    /// message without text and files is counted too, and the result is `false`.
    ///
    /// Fails for a file beside a [named](Export::named) one. It may belong to something else, and a
    /// later import could not add it.
    pub fn add(
        &mut self,
        channel: ChannelNo,
        mut message: Message,
        location: impl std::fmt::Display,
    ) -> Result<bool, ReadError> {
        let Message { files, text, .. } = &mut message;
        if let Some(export) = self.export.as_ref().filter(|export| export.named().is_some())
            && let Some(file) = files.iter().find(|file| export.size(&file.path).is_some())
        {
            return Err(export.error(&file.path, BESIDE));
        }
        files.retain(|file| {
            let exists = self.export.as_ref().is_some_and(|export| export.size(&file.path).is_some());
            if !exists {
                text.name_file(&file.name);
                self.skipped.add(FILES, 1, &location);
            }
            exists
        });
        if text.is_blank() && files.is_empty() {
            self.skipped.add(EMPTY, 1, &location);
            self.skipped.add(ORPHANED, message.reactions.len() as u64, &location);
            return Ok(false);
        }
        let masks = text.masks();
        self.skipped.add(MASKED, masks, &location);
        message.is_revised |= masks > 0;
        for person in message.people() {
            if !self.first_ms.contains_key(person) {
                self.first_ms.insert(person.clone(), message.time_ms);
            }
        }
        if let Some(alias) = self.aliases.get_mut(&message.author) {
            let last = alias.last.entry(channel).or_default();
            if message.time_ms >= last.0 {
                *last = (message.time_ms, message.id.clone());
            }
        }
        self.last_ms[channel.0] = self.last_ms[channel.0].max(Some(message.time_ms));
        self.spool.add(channel.0, &message)?;
        self.counts.messages += 1;
        self.counts.reactions += message.reactions.len() as u64;
        self.counts.files += message.files.len() as u64;
        (self.progress)(self.counts.messages);
        Ok(true)
    }

    pub fn finish(mut self) -> Result<Archive, ReadError> {
        let numbered = self.channels.into_iter().enumerate().map(|(index, channel)| (ChannelNo(index), channel));
        let mut channels: Vec<_> = numbered
            .filter(|(number, channel)| channel.kind != ChannelKind::Direct || self.last_ms[number.0].is_some())
            .collect();
        channels.sort_by_key(|(number, _)| self.last_ms[number.0]);
        let members = channels.iter().flat_map(|(_, channel)| &channel.members);
        let active: BTreeSet<_> = self.first_ms.keys().chain(members).cloned().collect();
        self.aliases.retain(|id, _| active.contains(id));
        let people = active.into_iter().map(|id| {
            let unlisted = || Person { username: id.clone(), name: String::new() };
            let person = self.people.remove(&id).unwrap_or_else(unlisted);
            (id, person)
        });
        let people = people.collect();
        for alias in self.aliases.values() {
            self.people.remove(&alias.poster);
        }
        if self.counts_idle {
            for idle in self.people.values() {
                self.skipped.add("users who are in no conversation", 1, &idle.username);
            }
        }
        self.notes.extend(self.doubts.notes());
        Ok(Archive {
            namesakes: self.namesakes,
            joined: HashMap::new(),
            people,
            changes: self.changes,
            aliases: self.aliases,
            channels,
            skipped: self.skipped,
            notes: self.notes,
            unknown_notices: self.unknown_notices,
            first_ms: self.first_ms,
            counts: self.counts,
            end_ms: self.last_ms.into_iter().flatten().max(),
            export: self.export,
            sorted: self.spool.finish()?,
        })
    }
}

/// An export that has been read.
#[derive(Debug)]
pub struct Archive {
    /// All members, authors and people who have reacted.
    pub people: BTreeMap<PersonId, Person>,
    /// The people that are only names.
    pub aliases: BTreeMap<PersonId, Alias>,
    /// See [`Collector::namesakes`].
    pub namesakes: BTreeMap<PersonId, PersonId>,
    /// Ascending by the time of the last message.
    pub channels: Vec<(ChannelNo, Channel)>,
    pub skipped: Skipped,
    pub notes: Vec<String>,
    pub unknown_notices: UnknownNotices,
    /// For each person, the time of the first message that was read with their text or reaction.
    pub first_ms: BTreeMap<PersonId, u64>,
    pub counts: Counts,
    /// The time of the last message.
    pub end_ms: Option<u64>,
    /// Contains the attached files.
    pub export: Option<Export>,
    sorted: Sorted,
    /// The predecessors whose messages a channel has taken.
    joined: HashMap<ChannelNo, ChannelNo>,
    changes: Changes,
}

impl Archive {
    /// Moves the messages and the remaining members of the channel `old` to its successor.
    pub fn join(&mut self, old: ChannelNo, successor: ChannelNo) {
        let Some(index) = self.channels.iter().position(|(number, _)| *number == old) else { return };
        let (_, before) = self.channels.remove(index);
        let Some((_, after)) = self.channels.iter_mut().find(|(number, _)| *number == successor) else { return };
        let stays = |id: &PersonId| !after.former.contains(id) && !after.doubted.contains_key(id);
        after.members.extend(before.members.into_iter().filter(stays));
        after.admins.extend(before.admins.intersection(&after.members).cloned());
        after.former.extend(before.former.difference(&after.members).cloned());
        after.doubted.extend(before.doubted.into_iter().filter(|(id, _)| !after.members.contains(id)));
        self.joined.insert(successor, old);
    }

    /// Reads the messages of a channel, ascending by time.
    pub fn messages(&self, channel: ChannelNo) -> impl Iterator<Item = Result<Message, ReadError>> {
        self.joined.get(&channel).copied().into_iter().chain([channel]).flat_map(|part| self.part(part))
    }

    fn part(&self, channel: ChannelNo) -> impl Iterator<Item = Result<Message, ReadError>> {
        let changes = self.changes.get(&channel);
        self.sorted.messages(channel.0).filter_map(move |mut message| {
            if let Ok(message) = &mut message
                && let Some(change) = changes.and_then(|changes| changes.get(&message.id))
            {
                message.text = change.clone()?;
            }
            Some(message)
        })
    }
}
