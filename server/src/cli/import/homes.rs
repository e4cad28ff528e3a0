//! Finds the conversation into which each channel goes: its home. Changes nothing on the node.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use rove_import::model::{Archive, Channel, ChannelNo, Recognition, Upgrade};
use rove_import::private::masked_name;
use rove_import::{ChannelKind, Doubts, PersonId};
use rove_protocol::ids::{AccountId, WriterId};
use rove_server_api::admin::import::earlier::{Existing, Key, Member};

use super::ImportError;
use super::earlier::Earlier;
use super::people::{Accounts, Namesake};
use super::planner::{group_with, writer_of};

const JOINED: &str = "These groups became supergroups. Both parts are one group";
const SPLIT: &str = "These groups became supergroups, but their parts stay two groups: the supergroup was imported \
    first, is public, or has lost the owner of the old group";
const ONE_PART: &str = "These groups became supergroups, and no other part was found. To get one group, import the \
    older part first";
pub(super) const OUTSIDERS: &str = "These accounts are no members in the export, but read its new messages unless \
    they are removed before the import";
const ABSENT: &str = "These people are not in their existing group. They join it, unless they have left it before; \
    then their new messages are skipped";

pub(super) struct Home {
    /// The key of the channel as a group.
    pub(super) key: Key,
    pub(super) existing: Option<Existing>,
    /// Further ids by which later imports find the group.
    pub(super) aliases: Vec<String>,
    /// The messages that do not go into this conversation.
    pub(super) omitted: HashMap<WriterId, Omission>,
    /// Replacements for the ids of new messages that other messages have in this conversation.
    pub(super) new_ids: HashMap<String, String>,
    /// The members of the existing group who have left, as the export says.
    pub(super) leaving: BTreeSet<AccountId>,
    /// The handles of those who would read the new messages, and are no members in the export.
    pub(super) outsiders: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Omission {
    /// Another conversation has the message, or this one has it under another id.
    Repeated,
    /// The conversation that has the later messages lacks this one.
    Lost,
}

impl Home {
    pub(super) fn new(key: Key, existing: Option<Existing>) -> Self {
        let key = existing.as_ref().map_or(key, |existing| existing.key);
        Self {
            key,
            existing,
            aliases: Vec::new(),
            omitted: HashMap::new(),
            new_ids: HashMap::new(),
            leaving: BTreeSet::new(),
            outsiders: Vec::new(),
        }
    }

    pub(super) fn omission(&self, message: &str) -> Option<Omission> {
        if self.omitted.is_empty() { None } else { self.omitted.get(&writer_of(message, 0)).copied() }
    }
}

pub(super) struct Finder<'a> {
    pub(super) earlier: Earlier<'a>,
    /// The accounts of `--same`.
    pub(super) same: &'a Accounts,
    /// The accounts of `--member` and `--owner`.
    pub(super) added: BTreeSet<AccountId>,
    pub(super) doubts: &'a mut Doubts,
    pub(super) homes: BTreeMap<ChannelNo, Home>,
    pub(super) namesakes: BTreeMap<PersonId, Namesake>,
}

/// Returns the alias of the part "before" or "after" an upgrade. It must never change.
fn alias(part: &str, second: u32, title: &str) -> String {
    format!("{part} {second} {title}")
}

impl Finder<'_> {
    pub(super) fn find(&mut self, archive: &mut Archive) -> Result<(), ImportError> {
        for numbered @ (number, channel) in &archive.channels {
            let key = self.earlier.key(&channel.id);
            let home = match channel.recognition {
                Recognition::Title(naming) => self.by_title(archive, numbered, naming)?,
                _ if channel.kind == ChannelKind::Direct => Home::new(key, None),
                _ => Home::new(key, self.earlier.group(&channel.id)?),
            };
            self.homes.insert(*number, home);
        }
        let parts = archive
            .channels
            .iter()
            .filter(|(_, one)| matches!(one.recognition, Recognition::Before(_) | Recognition::After(_)));
        let mut parts: Vec<_> = parts.cloned().collect();
        // A supergroup may take the home of its predecessor.
        parts.sort_by_key(|(_, channel)| channel.predecessor.is_none());
        for (number, channel) in &parts {
            self.upgraded(archive, *number, channel)?;
        }
        (0..archive.channels.len()).try_for_each(|index| self.check_members(archive, index))
    }

    fn part(&self, part: &str, upgrade: &Upgrade) -> Result<Option<Existing>, ImportError> {
        let mut groups = upgrade.seconds().map(|second| self.earlier.group(&alias(part, second, &upgrade.title)));
        Ok(groups.find_map(Result::transpose).transpose()?)
    }

    /// Joins a supergroup with its old group, which this export or an earlier import may have.
    fn upgraded(&mut self, archive: &mut Archive, number: ChannelNo, channel: &Channel) -> Result<(), ImportError> {
        let (Recognition::Before(upgrade) | Recognition::After(upgrade)) = &channel.recognition else { return Ok(()) };
        let Some(mut home) = self.homes.remove(&number) else { return Ok(()) };
        let is_after = matches!(channel.recognition, Recognition::After(_));
        let [own_part, other_part] = if is_after { ["after", "before"] } else { ["before", "after"] };
        let partner = archive
            .channels
            .iter()
            .find(|(other, one)| channel.predecessor == Some(*other) || one.predecessor == Some(number));
        let partner = partner.map(|(other, one)| (*other, one.id.clone()));
        let other = match partner.as_ref().and_then(|(other, _)| self.homes.get(other)?.existing.clone()) {
            None => self.part(other_part, upgrade)?,
            known => known,
        };
        let is_one = match (&home.existing, &other) {
            (Some(own), other) => other.as_ref().is_some_and(|other| other.key == own.key),
            _ if !is_after || channel.kind == ChannelKind::Public => false,
            (None, Some(old)) => self.departed(channel, old)?.iter().all(|member| member.is_removable),
            (None, None) => partner.is_some(),
        };
        if is_one {
            home = Home::new(home.key, other.clone());
            if is_after && let Some((old, id)) = partner.clone() {
                archive.join(old, number);
                self.homes.remove(&old);
                home.aliases.extend([id, alias(other_part, upgrade.second, &upgrade.title)]);
            }
        }
        let note = if other.is_none() && partner.is_none() { ONE_PART } else { SPLIT };
        self.doubts.add(if is_one { JOINED } else { note }, &channel.title);
        home.aliases.extend([channel.id.clone(), alias(own_part, upgrade.second, &upgrade.title)]);
        if let Some(other) = other {
            // The export of a supergroup may repeat the old messages under other ids.
            let until_ms = u64::from(upgrade.second) * 1000;
            let stored = self.earlier.messages(group_with(other.key), other.head, until_ms)?;
            let writers: BTreeSet<_> = stored.iter().map(|one| one.writer).collect();
            let mut times = HashMap::<u64, u32>::new();
            for one in &stored {
                *times.entry(one.time_ms).or_default() += 1;
            }
            for message in archive.messages(number) {
                let message = message?;
                // The ids after the upgrade are positive numbers.
                let count =
                    times.get_mut(&message.time_ms).filter(|count| **count > 0 && message.id.parse::<u32>().is_err());
                if let Some(count) = count {
                    *count -= 1;
                    let writer = writer_of(&message.id, 0);
                    home.omitted
                        .extend((!is_one || !writers.contains(&writer)).then_some((writer, Omission::Repeated)));
                }
            }
        }
        self.homes.insert(number, home);
        Ok(())
    }

    fn account(&self, person: &PersonId) -> Result<Option<AccountId>, ImportError> {
        let namesake = self.namesakes.get(person);
        let linked = self.earlier.linked(namesake.map_or(person, |namesake| &namesake.link))?;
        let account = linked.as_ref().or(self.same.get(person)).or(namesake.and_then(|one| one.account.as_ref()));
        Ok(account.map(|account| account.account))
    }

    fn accounts_of<'p>(&self, people: impl Iterator<Item = &'p PersonId>) -> Result<BTreeSet<AccountId>, ImportError> {
        people.filter_map(|person| self.account(person).transpose()).collect()
    }

    /// Returns the members of a group who have left or may have left, as the export says.
    fn departed<'e>(&self, channel: &Channel, group: &'e Existing) -> Result<Vec<&'e Member>, ImportError> {
        let gone = self.accounts_of(channel.former.iter().chain(channel.doubted.keys()))?;
        let masked: BTreeSet<_> = channel.former_names.iter().filter_map(|name| masked_name(name)).collect();
        let is_named = |member: &Member| channel.former_names.contains(&member.name) || masked.contains(&member.name);
        Ok(group.members.iter().filter(|one| gone.contains(&one.account) || is_named(one)).collect())
    }

    /// Compares the members of a private channel with those of its existing group.
    fn check_members(&mut self, archive: &mut Archive, index: usize) -> Result<(), ImportError> {
        let (number, channel) = &archive.channels[index];
        let home = if channel.kind == ChannelKind::Private { self.homes.get(number) } else { None };
        let Some(group) = home.and_then(|home| home.existing.clone()) else { return Ok(()) };
        let mut posters = BTreeSet::new();
        let mut last = None;
        for message in archive.messages(*number) {
            let message = message?;
            posters.extend(message.people().cloned());
            let id = home.and_then(|home| home.new_ids.get(&message.id)).unwrap_or(&message.id);
            last = Some(writer_of(id, 0));
        }
        let present: BTreeSet<_> = group.members.iter().map(|member| member.account).collect();
        let is_new = |last| self.earlier.admin.is_wanted(group_with(group.key), last, 0, true);
        if !last.map_or(Ok(false), is_new)? {
            // Without new messages, a mere doubt removes nobody.
            let channel = &mut archive.channels[index].1;
            for person in channel.doubted.keys().filter(|person| posters.contains(*person)) {
                if self.account(person)?.is_some_and(|account| present.contains(&account)) {
                    channel.members.insert(person.clone());
                }
            }
            return Ok(());
        }
        let mut staying = if channel.takes_added { self.added.clone() } else { BTreeSet::new() };
        for person in &channel.members {
            let account = self.account(person)?;
            if account.is_some_and(|it| !present.contains(&it))
                && let Some(known) = archive.people.get(person)
            {
                self.doubts.add(ABSENT, format_args!("{} in {}", known.username, channel.title));
            }
            staying.extend(account);
        }
        let mut leaving = self.accounts_of(posters.difference(&channel.members))?;
        leaving.extend(self.departed(channel, &group)?.iter().map(|member| member.account));
        leaving.retain(|account| present.contains(account) && !staying.contains(account));
        let mut outsiders = Vec::new();
        for member in group.members.iter().filter(|member| !staying.contains(&member.account)) {
            if !(member.is_removable && leaving.contains(&member.account)) {
                self.doubts.add(OUTSIDERS, format_args!("{} in {}", member.handle, channel.title));
                outsiders.push(member.handle.clone());
            }
        }
        if let Some(home) = self.homes.get_mut(number) {
            (home.leaving, home.outsiders) = (leaving, outsiders);
        }
        Ok(())
    }
}
