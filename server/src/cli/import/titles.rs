//! Finds the conversation of a chat whose id is only its title.
//!
//! The chats with one title get the ids `title`, `title\n2` and so on. Each is compared in turn.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use jiff::Timestamp;
use rove_import::model::{Archive, Channel, ChannelNo, Naming};
use rove_import::{ChannelKind, PersonId};
use rove_protocol::ids::{AccountId, ConversationId, WriterId};
use rove_protocol::limits;
use rove_server_api::admin::import::earlier::{Existing, digest_of};

use super::compare::{Comparison, Conflict, Exported, Verdict, compare};
use super::homes::{Finder, Home, Omission};
use super::people::Namesake;
use super::planner::{group_with, writer_of};
use super::{ImportError, public_title, title_of};

const APART: &str = "An earlier import has a chat with such a title, but other messages or people. These chats get \
    their own conversations";
const CONTINUED: &str = "These chats share no message with the earlier import of their title. They continue it, \
    because the people or --title match";
const MOVED: &str = "The earlier conversation of these chats has a member who is not in them, or messages of another \
    chat. New messages go into a separate group";
const UNCLEAR: &str = "An earlier import has another message in the place of these. They may be edited or new, and are \
    counted as imported before. A new --source imports the whole chat again";

/// A chat of the export.
struct Chat<'a> {
    archive: &'a Archive,
    channel: &'a Channel,
    naming: Naming,
    messages: Vec<Exported>,
    /// The id of each message.
    ids: Vec<String>,
    /// The authors, and the present and former members.
    people: BTreeSet<PersonId>,
}

/// A conversation that may have the chat.
struct Candidate {
    id: String,
    existing: Existing,
    comparison: Comparison,
    /// The ids of the conversation's messages.
    writers: HashSet<WriterId>,
    /// The chat may continue the conversation.
    fits: bool,
}

/// Returns the id of a person who is known only within one chat.
fn within(chat: &str, person: &str) -> String {
    format!("{person}\n{chat}")
}

/// Returns the chat for [`within`] that stands for a direct conversation.
fn direct_scope(id: &str) -> String {
    format!("{id}\ndirect")
}

impl Finder<'_> {
    pub(super) fn by_title(
        &mut self,
        archive: &Archive,
        (number, channel): &(ChannelNo, Channel),
        naming: Naming,
    ) -> Result<Home, ImportError> {
        let people = channel.members.iter().chain(&channel.former).chain(channel.doubted.keys()).cloned().collect();
        let mut chat = Chat { archive, channel, naming, messages: Vec::new(), ids: Vec::new(), people };
        for message in archive.messages(*number) {
            let message = message?;
            let text = message.text.render(|_| None).text;
            // A longer text is stored in pieces.
            let is_comparable = message.files.is_empty() && text.len() <= limits::BODY && !message.is_revised;
            let digest = is_comparable.then(|| digest_of(text.as_bytes()));
            let writer = writer_of(&message.id, 0);
            let author = message.author;
            chat.people.insert(author.clone());
            chat.messages.push(Exported { writer, author, time_ms: message.time_ms, digest });
            chat.ids.push(message.id);
        }
        let mut others = Vec::new();
        let mut free = channel.id.clone();
        for next in 2u64.. {
            let key = self.earlier.key(&free);
            match self.earlier.conversation(group_with(key))? {
                _ if self.homes.values().any(|home| home.key == key) => self.doubts.add(APART, &channel.title),
                Some(existing) => others.push(self.candidate(&chat, &free, group_with(key), existing)?),
                None => break,
            }
            free = format!("{}\n{next}", channel.id);
        }
        let best =
            (0..others.len()).rev().filter(|at| others[*at].fits).max_by_key(|at| others[*at].comparison.found.len());
        let chosen = best.map(|at| others.remove(at));
        let is_direct = channel.kind == ChannelKind::Direct;
        match &chosen {
            Some(chosen) if chosen.comparison.found.is_empty() => self.doubts.add(CONTINUED, &channel.title),
            None if others.iter().any(|other| other.comparison.found.is_empty()) => {
                self.doubts.add(APART, &channel.title);
            }
            _ => {}
        }
        if chosen.is_none() || !is_direct {
            others.extend(self.direct(&chat)?);
        }
        let id = chosen.as_ref().map_or(&free, |chosen| &chosen.id);
        let mut home = Home::new(self.earlier.key(id), chosen.as_ref().map(|chosen| chosen.existing.clone()));
        let is_home = |index: &usize| chosen.as_ref().is_some_and(|chosen| chosen.comparison.found.contains_key(index));
        for other in &others {
            let Comparison { verdict, found, .. } = &other.comparison;
            if let (Verdict::Shifted(minutes), false) = (verdict, (0..chat.messages.len()).any(|at| is_home(&at))) {
                return Err(ImportError::OtherZone { title: channel.title.clone(), minutes: *minutes });
            }
            if is_direct && other.fits {
                continue;
            }
            let Some(end) = found.keys().next_back() else { continue };
            for index in (0..=*end).filter(|index| !is_home(index)) {
                let omission = home.omitted.entry(chat.messages[index].writer).or_insert(Omission::Lost);
                *omission = if found.contains_key(&index) { Omission::Repeated } else { *omission };
                self.doubts.add(MOVED, &channel.title);
            }
        }
        if let Some(own) = chosen.as_ref().or(others.last().filter(|other| is_direct && other.fits)) {
            self.resolve_conflicts(&chat, own, &mut home);
        }
        let scope = if is_direct && chosen.is_none() { direct_scope(&channel.id) } else { id.clone() };
        let is_new_group = chosen.is_none() && !is_direct;
        self.note_namesakes(&chat, &scope, &others.iter().chain(&chosen).collect::<Vec<_>>(), is_new_group)?;
        Ok(home)
    }

    fn resolve_conflicts(&mut self, chat: &Chat<'_>, own: &Candidate, home: &mut Home) {
        for (index, conflict) in &own.comparison.conflicts {
            let Exported { writer, author, time_ms, .. } = &chat.messages[*index];
            match conflict {
                Conflict::Moved => {
                    home.omitted.insert(*writer, Omission::Repeated);
                }
                Conflict::New => {
                    let id = &chat.ids[*index];
                    let mut spares = (1..u32::MAX).map(|number| format!("{id} {number}"));
                    let free = spares.find(|spare| !own.writers.contains(&writer_of(spare, 0)));
                    home.new_ids.extend(free.map(|free| (id.clone(), free)));
                }
                Conflict::Unclear => {
                    let time = Timestamp::from_millisecond(time_ms.cast_signed()).unwrap_or_default();
                    self.doubts.add(UNCLEAR, format_args!("{author} at {time}"));
                }
            }
        }
    }

    /// Returns the accounts that earlier imports of the chat `id` may have given to the people.
    fn accounts(&self, chat: &Chat<'_>, id: &str) -> Result<BTreeMap<PersonId, AccountId>, ImportError> {
        let mut accounts = BTreeMap::new();
        for person in &chat.people {
            let linked = match self.earlier.linked(&within(id, person))? {
                None => self.earlier.linked(chat.archive.namesakes.get(person).unwrap_or(person))?,
                own => own,
            };
            accounts.extend(linked.as_ref().or(self.same.get(person)).map(|it| (person.clone(), it.account)));
        }
        Ok(accounts)
    }

    fn candidate(
        &self,
        chat: &Chat<'_>,
        id: &str,
        conversation: ConversationId,
        existing: Existing,
    ) -> Result<Candidate, ImportError> {
        let channel = chat.channel;
        let accounts = self.accounts(chat, id)?;
        let stored = self.earlier.messages(conversation, existing.head, u64::MAX)?;
        let of = |person| accounts.get(person).copied();
        let present: BTreeSet<_> = existing.members.iter().map(|member| member.account).collect();
        let authors: BTreeSet<_> = stored.iter().map(|one| one.author).collect();
        let staying: BTreeSet<_> = channel.members.iter().filter_map(of).chain(self.added.iter().copied()).collect();
        let gone: BTreeSet<_> = channel.former.iter().chain(channel.doubted.keys()).filter_map(of).collect();
        let comparison = compare(&chat.messages, &stored, &accounts, &(&(&present | &authors) | &gone));
        // Versions up to 0.1.1 masked no title.
        let titles = [public_title(&channel.title), title_of(&channel.title)];
        let has_title = titles.iter().any(|title| title.to_lowercase() == existing.title.to_lowercase());
        let is_related = match comparison.verdict {
            Verdict::Same => true,
            // A group that holds a direct chat has both handles as its title.
            Verdict::Disjoint if channel.kind == ChannelKind::Direct && has_title => false,
            Verdict::Disjoint if chat.naming == Naming::Operator => accounts.values().any(|one| present.contains(one)),
            Verdict::Disjoint => {
                let readers = if stored.is_empty() { present.clone() } else { &present & &authors };
                has_title
                    && readers.is_subset(&(&staying | &gone))
                    && (stored.is_empty()
                        || channel.members.iter().all(|one| of(one).is_some_and(|it| present.contains(&it))))
            }
            _ => false,
        };
        let has_news = chat.messages.len().checked_sub(1).is_some_and(|last| !comparison.found.contains_key(&last));
        let must_go = &gone - &staying;
        let is_stuck = existing.members.iter().any(|one| !one.is_removable && must_go.contains(&one.account));
        // Version 0.1.0 appended a chat to any other with its title. The result looks like one
        // chat whose beginning the export lacks, so only the operator can tell them apart.
        let ours: BTreeSet<_> = accounts.values().chain(comparison.found.values()).chain(&staying).collect();
        let is_appended =
            chat.naming != Naming::Operator && present.intersection(&authors).any(|author| !ours.contains(author));
        let has_third = channel.kind == ChannelKind::Direct && !present.is_subset(&staying);
        Ok(Candidate {
            id: id.to_owned(),
            existing,
            comparison,
            writers: stored.iter().map(|one| one.writer).collect(),
            fits: is_related && !(has_news && (is_stuck || is_appended || has_third)),
        })
    }

    /// Compares the chat with the direct conversation of its first two authors.
    fn direct(&mut self, chat: &Chat<'_>) -> Result<Option<Candidate>, ImportError> {
        let Channel { id, title, kind, members, .. } = chat.channel;
        let scope = direct_scope(id);
        let accounts = self.accounts(chat, &scope)?;
        let mut pair = chat.messages.iter().map(|one| &one.author).chain(members).filter_map(|one| accounts.get(one));
        let pair = pair.next().and_then(|one| Some(ConversationId::direct(*one, *pair.find(|other| *other != one)?)));
        let Some(pair) = pair else { return Ok(None) };
        let Some(existing) = self.earlier.conversation(pair)? else { return Ok(None) };
        let has_key = existing.key == self.earlier.key(id);
        let is_continued = *kind == ChannelKind::Direct && has_key;
        let candidate = self.candidate(chat, &scope, pair, existing)?;
        match candidate.comparison.verdict {
            Verdict::Same | Verdict::Shifted(_) => {}
            // Version 0.1.0 also put a group of two authors here.
            Verdict::Mixed if has_key => {}
            _ if !is_continued => return Ok(None),
            Verdict::Disjoint if chat.naming != Naming::Numbered => self.doubts.add(CONTINUED, title),
            _ => return Err(ImportError::OtherContact(title.clone())),
        }
        Ok(Some(Candidate { fits: is_continued, ..candidate }))
    }

    /// A namesake keeps the account that has its messages. A new group does not get the account
    /// that version 0.1.0 gave to everybody with the name.
    fn note_namesakes(
        &mut self,
        chat: &Chat<'_>,
        scope: &str,
        candidates: &[&Candidate],
        is_new_group: bool,
    ) -> Result<(), ImportError> {
        let last = chat.messages.len().saturating_sub(1);
        let is_repeat = candidates.iter().any(|candidate| candidate.comparison.found.contains_key(&last));
        for person in &chat.people {
            let link = within(scope, person);
            let contact = chat.archive.namesakes.get(person);
            if contact.is_none() && self.earlier.linked(&link)?.is_none() {
                continue;
            }
            let avoided = if is_new_group && !is_repeat { contact } else { None };
            let avoided = avoided.map(|id| self.earlier.linked(id)).transpose()?.flatten();
            let mut account = None;
            for candidate in candidates.iter().filter(|candidate| !candidate.comparison.found.is_empty()) {
                for id in contact.into_iter().chain([&within(&candidate.id, person)]) {
                    let Some(linked) = self.earlier.linked(id)? else { continue };
                    if avoided.as_ref() == Some(&linked) {
                        continue;
                    }
                    let mut found = candidate.comparison.found.iter();
                    let has_written =
                        found.any(|(at, author)| *author == linked.account && chat.messages[*at].author == *person);
                    let is_member = candidate.existing.members.iter().any(|one| one.account == linked.account);
                    if has_written || (is_repeat && is_member) {
                        account = Some(linked);
                    }
                }
            }
            self.namesakes.insert(person.clone(), Namesake { link, account, is_repeat });
        }
        Ok(())
    }
}
