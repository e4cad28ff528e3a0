//! Turns a conversation of a backup into the import of a new group.
//!
//! No seq is used twice, so devices need nothing special. The copy shows nobody a message that the
//! original hid, and lacks what authors have taken back since the backup.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::file::Attachments;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Event, MembersChanged};
use rove_protocol::registry::{ContentType, ConversationKind, EventKind, PostExtension, Role};
use serde::{Deserialize, Serialize};

use super::erasure::STEP_BYTES;
use super::files::files_of;
use super::{ReadError, content, read};
use crate::command::import::{self, Import, ImportedPost, MessageDetails, Step, Target};
use crate::directory::Digest;
use crate::store::StateRead;

/// The changes of a conversation after a backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LaterChanges {
    /// The new text of a message. `None` if it was deleted, or that text is erased too.
    pub texts: BTreeMap<u64, Option<String>>,
    /// The messages whose reactions an account has changed.
    pub reactions: BTreeSet<(Seq, AccountId)>,
    /// The accounts whose role has changed. `true` for those that are still members.
    pub members: BTreeMap<u64, bool>,
    /// The accounts that must not see the history: erased ones, and those of a withdrawal.
    pub excluded: BTreeSet<AccountId>,
    /// `true` if the conversation is now encrypted, or one member blocks the other.
    pub is_closed: bool,
    /// The seq after which further changes follow.
    pub next: Option<Seq>,
}

impl LaterChanges {
    /// Reads the changes after `after` from the running cluster, and what concerns `accounts`.
    pub fn read(
        store: &impl StateRead,
        (partition, id): (PartitionId, ConversationId),
        after: Seq,
        accounts: &[AccountId],
    ) -> Result<Self, ReadError> {
        let mut changes = Self::default();
        let Some(row) = read::conversation(store, partition, id)? else { return Ok(changes) };
        changes.is_closed = is_closed(&row);
        if !row.is_deleted() {
            for account in accounts.iter().copied() {
                if read::member(store, partition, id, account)?.is_some_and(|member| member.is_withdrawn()) {
                    changes.excluded.insert(account);
                }
            }
        }
        for stored in read::events(store, partition, id, after.min(row.head).next(), row.head, STEP_BYTES / 4)? {
            let event = stored.decode()?;
            match event.kind {
                EventKind::Deletion => _ = changes.texts.insert(event.refers_to.0, None),
                EventKind::Edit => _ = changes.texts.insert(event.refers_to.0, content::text(&event)),
                EventKind::Reaction => _ = changes.reactions.insert((event.refers_to, event.author)),
                // The last event of a deleted group removes nobody by choice.
                EventKind::MembersChanged if !(row.is_deleted() && event.seq == row.head) => {
                    let all = MembersChanged::decode_body(event.body).map(|body| body.changes).unwrap_or_default();
                    changes.members.extend(all.iter().map(|one| (one.account.0, one.role != Role::None)));
                }
                _ => {}
            }
            changes.next = (stored.seq < row.head).then_some(stored.seq);
        }
        Ok(changes)
    }

    pub fn add(&mut self, later: Self) {
        self.texts.extend(later.texts);
        self.reactions.extend(later.reactions);
        self.members.extend(later.members);
        self.excluded.extend(later.excluded);
        self.is_closed |= later.is_closed;
        self.next = later.next;
    }
}

fn is_closed(row: &super::ConversationRow) -> bool {
    row.is_encrypted() || row.peers.iter().any(|peer| row.is_blocked_by(*peer))
}

#[derive(Debug, thiserror::Error)]
pub enum RecoveryError {
    #[error("this backup does not have the conversation, or has it only as a deleted one; choose another backup")]
    Absent,
    #[error("the conversation is encrypted, or one of its two members blocks the other; it cannot be recovered")]
    Closed,
    #[error("the conversation has no member left who could own the new group")]
    NoMember,
    #[error(transparent)]
    Read(#[from] ReadError),
}

/// The messages that a recovery leaves out.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct LeftOut {
    /// Deleted or edited after the backup.
    pub taken_back: u64,
    /// With a timer, which the copy would lose.
    pub disappearing: u64,
    /// Neither text nor files, or older than the history of every remaining member.
    pub other: u64,
}

/// A conversation in a backup.
pub struct Original<'a, S> {
    store: &'a S,
    place: (PartitionId, ConversationId),
    row: super::ConversationRow,
    /// The members, and the former ones who have posted.
    accounts: BTreeMap<AccountId, super::MemberRow>,
}

impl<'a, S: StateRead> Original<'a, S> {
    pub fn read(store: &'a S, partition: PartitionId, id: ConversationId) -> Result<Self, RecoveryError> {
        let row =
            read::conversation(store, partition, id)?.filter(|row| !row.is_deleted()).ok_or(RecoveryError::Absent)?;
        if is_closed(&row) {
            return Err(RecoveryError::Closed);
        }
        let members = read::members(store, partition, id, AccountId(0), usize::MAX)?.into_iter().collect();
        let mut original = Self { store, place: (partition, id), row, accounts: members };
        let mut last = Seq(0);
        while let events = original.events_after(last)?
            && let Some(end) = events.last()
        {
            last = end.seq;
            for author in events.iter().filter(|event| event.kind.is_posted()).map(|event| event.author) {
                if !original.accounts.contains_key(&author) {
                    original.accounts.extend(read::member(store, partition, id, author)?.map(|row| (author, row)));
                }
            }
        }
        Ok(original)
    }

    pub fn head(&self) -> Seq {
        self.row.head
    }

    pub fn accounts(&self) -> Vec<AccountId> {
        self.accounts.keys().copied().collect()
    }

    fn events_after(&self, after: Seq) -> Result<Vec<Event>, ReadError> {
        let (partition, id) = self.place;
        let stored = read::events(self.store, partition, id, after.next(), self.row.head, STEP_BYTES)?;
        stored.iter().map(read::StoredEvent::decode).collect()
    }

    /// Gives `send` the parts of the import, in order. `key` names the new group. A part has files
    /// only in its last step.
    pub fn copy<E: From<RecoveryError>>(
        &self,
        key: [u8; 16],
        later: &LaterChanges,
        mut send: impl FnMut(&Import, Seq) -> Result<(), E>,
    ) -> Result<LeftOut, E> {
        if later.is_closed {
            return Err(RecoveryError::Closed.into());
        }
        let mut stays = self.stays(later);
        let stayers = stays.iter().filter(|stay| stay.until.is_none());
        let first =
            *stayers.min_by_key(|stay| (stay.from, std::cmp::Reverse(stay.role))).ok_or(RecoveryError::NoMember)?;
        let name = if self.row.kind == ConversationKind::Group { self.row.title.as_str() } else { "Conversation" };
        let title = format!("{} (recovered)", rove_text::cut(name, limits::TITLE - 16));
        let mut part = Import {
            key,
            creator: first.account,
            target: Target::Group { title },
            time_ms: 0,
            members: Vec::new(),
            steps: Vec::new(),
            append_late: true,
        };
        let mut leaves: BTreeSet<_> = stays.iter().filter_map(|stay| Some((stay.until?, stay.account))).collect();
        stays.sort_by_key(|stay| std::cmp::Reverse(stay.from));
        let mut flush = |part: &mut Import, seq| {
            if !part.members.is_empty() || !part.steps.is_empty() {
                send(part, seq)?;
            }
            part.members.clear();
            part.steps.clear();
            Ok::<_, E>(())
        };
        let mut left_out = LeftOut::default();
        let mut last = Seq(0);
        while last < self.row.head {
            for event in self.events_after(last).map_err(RecoveryError::from)? {
                last = event.seq;
                if last < first.from {
                    left_out.other += u64::from(event.kind == EventKind::Message && event.without_text().is_some());
                    continue;
                }
                while let Some(stay) = stays.pop_if(|stay| stay.from <= last) {
                    if !part.steps.is_empty() || part.members.len() == limits::MEMBERS_PER_REQUEST {
                        flush(&mut part, last)?;
                    }
                    part.time_ms = event.time_ms;
                    part.members.push((stay.account, stay.role));
                }
                while let Some(&(until, account)) = leaves.first().filter(|(until, _)| *until < last) {
                    leaves.remove(&(until, account));
                    part.steps.push(Step::Leave(account));
                }
                let step = self.step(&event, key, later, &mut left_out).map_err(RecoveryError::from)?;
                let has_files = step.as_ref().is_some_and(|step| !step.files().is_empty());
                part.steps.extend(step);
                if has_files {
                    flush(&mut part, last)?;
                }
            }
            flush(&mut part, last)?;
        }
        part.steps.extend(leaves.into_iter().map(|(_, account)| Step::Leave(account)));
        flush(&mut part, last)?;
        Ok(left_out)
    }

    /// Returns the last time of each account in the conversation. An import has no second one.
    fn stays(&self, later: &LaterChanges) -> Vec<Stay> {
        let stay = |(account, member): (&AccountId, &super::MemberRow)| {
            let (from, to) = *read::visible(member, self.row.head).last()?;
            let has_left = !member.is_member() || later.members.get(&account.0) == Some(&false);
            // An import removes only ordinary members, and adds none that only read.
            let role = if has_left || !member.role.may_post() { Role::Member } else { member.role };
            Some(Stay { account: *account, role, from, until: has_left.then_some(to) })
        };
        let admitted = |(account, member): &(&AccountId, &super::MemberRow)| {
            !later.excluded.contains(account) && !member.is_withdrawn()
        };
        self.accounts.iter().filter(admitted).filter_map(stay).collect()
    }

    fn step(
        &self,
        event: &Event,
        key: [u8; 16],
        later: &LaterChanges,
        left_out: &mut LeftOut,
    ) -> Result<Option<Step>, ReadError> {
        let writer_of = |seq: Seq| WriterId::derived(&Digest::of_parts(&[b"recovered", &key, &seq.0.to_be_bytes()]).0);
        let post = |shown: &Event, text, parent: Option<Seq>| ImportedPost {
            writer: writer_of(event.seq),
            kind: event.kind,
            author: event.author,
            time_ms: event.time_ms,
            parent: parent.map(writer_of),
            text,
            mentions: shown.mentions.iter().map(|one| one.account).collect(),
            is_formatted: shown.extensions.is_formatted(),
            is_automatic: shown.extensions.has(PostExtension::Automatic),
        };
        if event.content_type == ContentType::Erased {
            return Ok(None);
        }
        if event.kind == EventKind::Reaction && !later.reactions.contains(&(event.refers_to, event.author)) {
            let text = content::text(event).filter(|text| !text.is_empty());
            return Ok(text.map(|text| Step::Post(post(event, text, Some(event.refers_to)))));
        }
        if event.kind != EventKind::Message {
            return Ok(None);
        }
        let edit = read::last_edit(self.store, self.place, event.seq)?.map(|stored| stored.decode()).transpose()?;
        let shown = edit.as_ref().unwrap_or(event);
        let text = match later.texts.get(&event.seq.0) {
            _ if event.expires_ms().is_some() => Err(&mut left_out.disappearing),
            Some(text) => text.clone().ok_or(&mut left_out.taken_back),
            None => Ok(content::text(shown).unwrap_or_default()),
        };
        let Ok(text) = text.map_err(|count| *count += 1) else { return Ok(None) };
        let files = files_of(event);
        let data = event.extensions.data().map(|data| (data.data_type, data.json));
        let attachments = if files.is_empty() { None } else { Attachments::decode_body(event.body.clone()).ok() };
        let step = match attachments {
            Some(attachments) => {
                let body = Attachments { caption: text, ..attachments }.encode_body();
                Some(Step::Files { post: post(shown, String::new(), event.extensions.thread()), files, body })
            }
            None if text.is_empty() && data.is_none() => None,
            None => {
                let reply_to = Some(event.refers_to).filter(|seq| seq.0 > 0 && Some(*seq) != event.extensions.thread());
                let details = MessageDetails { reply_to: reply_to.map(writer_of), data, ..MessageDetails::default() };
                Some(Step::Detailed { post: post(shown, text, event.extensions.thread()), details: Box::new(details) })
            }
        };
        let step = step.filter(|step| step.bytes() <= import::STEP_BYTES);
        left_out.other += u64::from(step.is_none());
        Ok(step)
    }
}

/// The events that an account sees in the copy.
#[derive(Debug, Clone, Copy)]
struct Stay {
    account: AccountId,
    role: Role,
    from: Seq,
    /// `None` for a member.
    until: Option<Seq>,
}
