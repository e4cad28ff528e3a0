//! Converts a channel of an export to commands. This module does no I/O.
//!
//! The messages are read twice: a [`Survey`] finds the members, who must join first. Then each
//! message becomes its [`Piece`]s.

use std::collections::{BTreeMap, BTreeSet};

use rove_core::command::import::{Import, ImportedPost, Target};
use rove_core::directory::Digest;
use rove_import::model::{Attachment, Channel, Message};
use rove_import::{ChannelKind, PersonId, Skipped};
use rove_protocol::ids::{AccountId, ConversationId, WriterId};
use rove_protocol::limits;
use rove_protocol::registry::{EventKind, Role};
use rove_server_api::admin::import::Account;

use super::homes::Home;
use super::{NewMembersSee, public_title, title_of};

/// The longest text that is the caption of its files. Their names need the other half of a body.
const CAPTION: usize = limits::BODY / 2;
pub(super) const OF_SKIPPED_PEOPLE: &str = "messages of skipped people";

pub(super) struct Planner {
    pub(super) accounts: BTreeMap<PersonId, Account>,
    /// The accounts that the operator adds to public channels.
    pub(super) added: Vec<(AccountId, Role)>,
    /// The time of the export's last message. Empty channels are created with it, so that the
    /// messages of the next export can follow.
    pub(super) end_ms: u64,
    pub(super) append_late: bool,
    /// The rule of the channels to which the operator can add accounts.
    pub(super) history: NewMembersSee,
}

/// The accounts that post in a channel. Messages are counted from 1.
#[derive(Default)]
pub(super) struct Survey {
    pub(super) messages: u64,
    first_ms: Option<u64>,
    /// The last message that each account has written or reacted to.
    last: BTreeMap<AccountId, u64>,
    /// The first message of each account that no program has written.
    first: BTreeMap<AccountId, u64>,
}

pub(super) struct History {
    pub(super) title: String,
    /// The command that creates the conversation as a group, without members and steps.
    pub(super) group: Import,
    /// The other account, if the channel is a direct conversation of two.
    peer: Option<AccountId>,
    pub(super) members: Vec<(AccountId, Role)>,
    /// The former members, by the number of the message after which they leave, or 0.
    pub(super) leaving: BTreeMap<u64, Vec<AccountId>>,
}

/// A post, and the files that it is to get.
pub(super) struct Piece {
    pub(super) post: ImportedPost,
    pub(super) files: Vec<Attachment>,
}

/// Returns whether the operator decides who reads a channel. Private channels stay private.
pub(super) fn is_open(channel: &Channel) -> bool {
    channel.kind == ChannelKind::Public || (channel.takes_added && channel.kind != ChannelKind::Direct)
}

impl Planner {
    pub(super) fn note(&self, survey: &mut Survey, message: &Message) {
        survey.messages += 1;
        survey.first_ms.get_or_insert(message.time_ms);
        let Some(author) = self.accounts.get(&message.author) else { return };
        if !message.is_automatic {
            survey.first.entry(author.account).or_insert(survey.messages);
        }
        for one in message.people().filter_map(|person| self.accounts.get(person)) {
            survey.last.insert(one.account, survey.messages);
        }
    }

    /// Returns `None` if the channel is skipped.
    pub(super) fn history(
        &self,
        channel: &Channel,
        home: &Home,
        survey: &Survey,
        skipped: &mut Skipped,
    ) -> Option<History> {
        let is_direct = channel.kind == ChannelKind::Direct;
        let listed = || channel.members.iter().filter_map(|person| self.accounts.get(person));
        let handles = || listed().map(|one| one.handle.as_str()).collect::<Vec<_>>().join(", ");
        let title = public_title(&if is_direct { handles() } else { channel.title.clone() });
        let mut roles = self.roles(channel, survey);
        let owner = roles.iter().find(|(_, role)| **role == Role::Owner).map(|(account, _)| *account);
        let authors = survey.first.iter().filter(|(account, _)| roles.contains_key(account));
        let first_author = authors.min_by_key(|(_, first)| **first).map(|(account, _)| *account);
        // As a group of one, the conversation would repeat what an earlier run has imported.
        let lacks_peer = is_direct && channel.members.len() == 2 && listed().count() < 2;
        let creator = if lacks_peer { None } else { owner.or(first_author).or(roles.keys().next().copied()) };
        let Some(creator) = creator else {
            let what =
                if lacks_peer { "direct conversations with a skipped person" } else { "channels without members" };
            skipped.add(what, 1, &title);
            skipped.add("messages of skipped conversations", survey.messages, &title);
            return None;
        };
        let peer = roles.keys().copied().find(|other| is_direct && channel.members.len() == 2 && *other != creator);

        // A former member of a private channel must not read what was written later.
        let mut leaving = BTreeMap::<_, Vec<_>>::new();
        for (account, last) in &survey.last {
            roles.entry(*account).or_insert_with(|| {
                leaving.entry(*last).or_default().push(*account);
                Role::Member
            });
        }
        leaving.insert(0, home.leaving.iter().copied().filter(|account| !roles.contains_key(account)).collect());
        let too_many = (roles.len() as u64).saturating_sub(limits::MEMBERS.into());
        skipped.add("members beyond the limit of a group", too_many, &title);
        let group = Import {
            key: home.key,
            creator,
            target: Target::Group { title: title.clone() },
            time_ms: survey.first_ms.unwrap_or(self.end_ms),
            members: Vec::new(),
            steps: Vec::new(),
            append_late: self.append_late,
        };
        Some(History { title, group, peer, members: roles.into_iter().collect(), leaving })
    }

    /// Returns the accounts that are members after the import.
    fn roles(&self, channel: &Channel, survey: &Survey) -> BTreeMap<AccountId, Role> {
        let listed = channel.members.iter().filter_map(|person| {
            let is_owner = channel.kind == ChannelKind::Direct || channel.admins.contains(person);
            Some((self.accounts.get(person)?.account, if is_owner { Role::Owner } else { Role::Member }))
        });
        let mut members: Vec<_> = listed.collect();
        if channel.kind == ChannelKind::Public {
            members.extend(survey.last.keys().map(|account| (*account, Role::Member)));
        }
        if is_open(channel) {
            members.extend(self.added.iter().copied());
        }
        let mut roles = BTreeMap::new();
        for (account, role) in members {
            let highest = roles.entry(account).or_insert(role);
            *highest = role.max(*highest);
        }
        roles
    }

    /// Returns a message and its reactions. A message with too much text or too many files becomes
    /// several.
    pub(super) fn pieces(&self, message: &Message, title: &str, skipped: &mut Skipped) -> Vec<Piece> {
        let Some(author) = self.accounts.get(&message.author) else {
            skipped.add(OF_SKIPPED_PEOPLE, 1, title);
            return Vec::new();
        };
        let mut mentions = BTreeSet::new();
        let rendered = message.text.render(|person| {
            let mentioned = self.accounts.get(person)?;
            mentions.insert(mentioned.account);
            Some(&mentioned.handle)
        });
        let parent = message.thread.as_ref().map(|root| writer_of(root, 0));
        let mut groups = message.files.chunks(limits::FILES_PER_POST);
        let first_group = if rendered.text.len() <= CAPTION { groups.next() } else { None };
        let mut parts: Vec<(String, &[Attachment])> = match first_group {
            Some(files) => vec![(rendered.text.clone(), files)],
            None => rendered.pieces(limits::BODY).into_iter().map(|text| (text, &[][..])).collect(),
        };
        parts.extend(groups.map(|files| (String::new(), files)));
        let piece = |(number, (text, files)): (usize, (String, &[Attachment]))| {
            let post = ImportedPost {
                writer: writer_of(&message.id, number),
                kind: EventKind::Message,
                author: author.account,
                time_ms: message.time_ms,
                parent,
                mentions: mentions.iter().copied().take(if text.is_empty() { 0 } else { limits::MENTIONS }).collect(),
                text,
                is_formatted: rendered.is_formatted,
                is_automatic: message.is_automatic,
            };
            Piece { post, files: files.to_vec() }
        };
        let mut pieces: Vec<_> = parts.into_iter().enumerate().map(piece).collect();
        for reaction in &message.reactions {
            let Some(person) = self.accounts.get(&reaction.person) else {
                skipped.add("reactions of skipped people", 1, title);
                continue;
            };
            let post = ImportedPost {
                writer: WriterId::derived(&key_of(&[&message.id, &reaction.person, &reaction.id])),
                kind: EventKind::Reaction,
                author: person.account,
                time_ms: message.time_ms,
                parent: Some(writer_of(&message.id, 0)),
                text: title_of(&rove_text::emoji(&reaction.emoji)),
                mentions: Vec::new(),
                is_formatted: false,
                is_automatic: false,
            };
            pieces.push(Piece { post, files: Vec::new() });
        }
        pieces
    }
}

impl History {
    /// Returns the command that creates the channel as a direct conversation, if it can be one.
    pub(super) fn direct(&self, key: [u8; 16]) -> Option<Import> {
        self.peer.map(|peer| Import { key, target: Target::Direct { peer }, ..self.group.clone() })
    }
}

/// Returns the id of the imported group with a key.
pub(super) fn group_with(key: [u8; 16]) -> ConversationId {
    ConversationId::group(AccountId(0), key)
}

pub(super) fn writer_of(message: &str, piece: usize) -> WriterId {
    WriterId::derived(&key_of(&[message, &piece.to_string()]))
}

/// Derives an id. Repeats are recognised by it, so the derivation must never change.
pub(super) fn key_of(parts: &[&str]) -> [u8; 16] {
    let digest = Digest::of_parts(&parts.iter().map(|part| part.as_bytes()).collect::<Vec<_>>());
    std::array::from_fn(|index| digest.0[index])
}
