//! A conversation at the server, and what each device gets of it.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, DeviceId, MessageId, PostNo, Seq, WriterId};
use rove_protocol::message::{CommitRecord, Event, Message as _, Post, Posted, Settings, Unavailable};
use rove_protocol::registry::{ContentType, EventKind, UnavailableReason};
use rove_protocol::wire::List;

use super::erasures::JournalEntry;
use crate::dishonest::Fault;
use crate::kinds::Counts;

/// What a device gets in place of an event.
#[derive(Clone)]
pub(super) enum Disguise {
    Range(UnavailableReason),
    Event(Event),
}

#[derive(Clone)]
pub(super) struct Entry {
    pub(super) event: Event,
    /// The lie that the event is for all devices.
    pub(super) lie: Option<Fault>,
    pub(super) record: Option<CommitRecord>,
    /// The message that an edit is truly for.
    pub(super) edits: Option<Seq>,
    /// The devices of the accounts that have joined later.
    pub(super) outsiders: BTreeSet<DeviceId>,
    pub(super) disguises: BTreeMap<DeviceId, (Fault, Disguise)>,
}

impl Entry {
    /// Returns the event that a device gets.
    pub(super) fn event_for(&self, device: DeviceId) -> Result<&Event, UnavailableReason> {
        match self.disguises.get(&device) {
            None if self.outsiders.contains(&device) => Err(UnavailableReason::NotMember),
            None => Ok(&self.event),
            Some((_, Disguise::Event(event))) => Ok(event),
            Some((_, Disguise::Range(reason))) => Err(*reason),
        }
    }

    pub(super) fn lie_to(&self, device: DeviceId) -> Option<Fault> {
        self.disguises.get(&device).map(|(lie, _)| *lie).or(self.lie)
    }

    /// Returns the frame for a device, and counts its lie.
    pub(super) fn frame(&self, device: DeviceId, fired: &mut Counts<Fault>) -> Vec<u8> {
        if let Some(lie) = self.lie_to(device) {
            fired.count(lie);
        }
        match self.event_for(device) {
            Ok(event) => event.to_frame(),
            Err(reason) => Unavailable { from: self.event.seq, to: self.event.seq, reason }.to_frame(),
        }
    }

    /// Gives a device another event, with the seq, the id and the time of this one.
    pub(super) fn replace(&mut self, device: DeviceId, lie: Fault, other: Event) {
        let Event { seq, message_id, time_ms, .. } = self.event;
        self.disguises.insert(device, (lie, Disguise::Event(Event { seq, message_id, time_ms, ..other })));
    }
}

#[derive(Default)]
pub(super) struct Log {
    pub(super) is_group: bool,
    pub(super) is_deleted: bool,
    /// The accounts that users have chosen.
    pub(super) members: Vec<AccountId>,
    pub(super) settings: Settings,
    pub(super) entries: Vec<Entry>,
    pub(super) journal: Vec<JournalEntry>,
    /// The messages that a lie may have left without a text.
    pub(super) emptied: BTreeSet<Seq>,
    /// The outcome of each post number. `None` is `WrongEpoch`.
    pub(super) outcomes: BTreeMap<WriterId, Vec<Option<Posted>>>,
    pub(super) epoch: u64,
    pub(super) roster: u64,
    /// Whether the last commit was made for this roster number.
    pub(super) is_current: bool,
    /// The moles in the roster, each with the lie that has put it there.
    pub(super) listed: BTreeMap<usize, Fault>,
    /// The account whose leaves the other accounts do not get.
    pub(super) omitted: Option<AccountId>,
    /// The lies in the description of the conversation.
    pub(super) mislabels: BTreeSet<Fault>,
    /// The lie in the answers to all commits or posts.
    pub(super) obstruction: Option<Fault>,
    /// The lie in the answer to the next claim.
    pub(super) next_claim: Option<Fault>,
}

impl Log {
    pub(super) fn head(&self) -> Seq {
        Seq(self.entries.len() as u64)
    }

    pub(super) fn after(&self, seq: Seq) -> &[Entry] {
        &self.entries[self.entries.partition_point(|entry| entry.event.seq <= seq)..]
    }

    pub(super) fn change_roster(&mut self) {
        (self.roster, self.is_current) = (self.roster + 1, false);
    }

    pub(super) fn is_called_encrypted(&self) -> bool {
        self.settings.is_encrypted() && !self.mislabels.contains(&Fault::DeniedSwitch)
    }

    pub(super) fn last_post_no(&self, writer: WriterId) -> PostNo {
        PostNo(self.outcomes.get(&writer).map_or(0, Vec::len) as u64)
    }
}

/// Returns an event that no post has made.
pub(super) fn system(kind: EventKind, author: AccountId, body: impl Into<Bytes>) -> Event {
    Event {
        seq: Seq(0),
        message_id: MessageId(0),
        time_ms: 0,
        kind,
        author,
        device: DeviceId(0),
        writer: WriterId::default(),
        post_no: PostNo(0),
        refers_to: Seq(0),
        content_type: ContentType::System,
        crypto_epoch: 0,
        mentions: List::default(),
        body: body.into(),
        extensions: Extensions::default(),
    }
}

/// Returns an event that only fills its seq.
pub(super) fn void(author: AccountId) -> Event {
    Event { content_type: ContentType::None, ..system(EventKind::Void, author, Bytes::new()) }
}

pub(super) fn posted(post: Post, author: AccountId, device: DeviceId) -> Event {
    let Post { post_no, kind, refers_to, content_type, crypto_epoch, mentions, body, extensions } = post;
    Event { device, post_no, refers_to, content_type, crypto_epoch, mentions, extensions, ..system(kind, author, body) }
}
