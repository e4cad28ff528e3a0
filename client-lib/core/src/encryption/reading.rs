//! How a commit or a message of the log changes the keys, and what the store gets of it.

use bytes::Bytes;
use rove_mls_api::Followed;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, PostTag, Seq};
use rove_protocol::message::{Body as _, CommitInfo, CommitRecord, Event, Post, Unavailable};
use rove_protocol::registry::{ContentType, EventKind};

use super::group::Origin;
use super::plaintext;
use super::{EncryptionNotice, Keyring, MlsError};
use crate::event_facts::unverified;

/// Limit of the remembered tags of a conversation: a post is repeated within its writer's window.
const TAGS: usize = 128;

/// The result of reading the next event of a log.
#[derive(Debug)]
pub(crate) enum Reading {
    /// The event is not encrypted, and is stored as it is.
    Unchanged,
    /// The store gets this event in its place.
    Stores(Event),
    /// The event lacks its commit, or the Welcome for this device. Nothing has changed.
    Fetches,
}

/// A commit of the log.
#[derive(Debug)]
pub(crate) struct Committed {
    pub(crate) seq: Seq,
    pub(crate) message_id: MessageId,
    pub(crate) author: AccountId,
    pub(crate) device: DeviceId,
    /// `None` if it does not decode.
    pub(crate) record: Option<CommitRecord>,
}

/// The way from the device's epoch to that of a commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Way {
    Merge,
    Join,
    Follow,
    /// The commit is not for this device, and the others know that.
    Outside,
    /// The others take the device for a member, but it lacks an earlier commit.
    Lost,
}

impl Keyring {
    /// Reads the event after the cursor. `own` is its post, if the outbox has it.
    pub(crate) fn read(
        &mut self,
        id: ConversationId,
        event: &Event,
        own: Option<(Post, Option<PostTag>)>,
        now_ms: u64,
    ) -> Reading {
        if event.kind == EventKind::Commit {
            return self.read_commit(id, event, now_ms);
        }
        if !event.kind.is_encrypted() || event.content_type == ContentType::Erased {
            return Reading::Unchanged;
        }
        if event.content_type != ContentType::Mls {
            let is_forged = self.forbids_plain(id, event.seq);
            return if is_forged { Reading::Stores(plaintext::unreadable(event, None)) } else { Reading::Unchanged };
        }
        // MLS cannot open own messages.
        let opened = own.and_then(|(post, target)| plaintext::opened(event, post, target));
        Reading::Stores(match opened.map_or_else(|| self.open(id, event), Ok) {
            Ok(opened) if self.is_repeat(id, &opened) => plaintext::hidden(event),
            Ok(opened) => plaintext::dated(opened, now_ms.max(self.wall_ms)),
            Err(instead) => *instead,
        })
    }

    /// Returns the opened event, or else the one that the store gets.
    fn open(&mut self, id: ConversationId, event: &Event) -> Result<Event, Box<Event>> {
        let (me, has_keys) = (self.account, self.own.is_some());
        let is_own = (event.author, event.device) == (me, self.device);
        let group = self.group(id);
        let broken_by = group.broken_by.filter(|by| *by != me);
        if is_own || (group.leaf.is_none() && broken_by.is_none()) {
            group.is_suspect |= has_keys && !is_own;
            let is_first = !std::mem::replace(&mut group.has_marker, true);
            let marker = EncryptionNotice::BeforeDevice.encode();
            return Err(Box::new(plaintext::noted(event, if is_first { marker } else { Bytes::new() })));
        }
        if broken_by.is_some() || event.crypto_epoch != group.epoch {
            group.is_suspect = true;
            return Err(Box::new(plaintext::unreadable(event, broken_by)));
        }
        let opened = self.mls.open(id, event.author, &event.body).ok().and_then(plaintext::decode);
        let opened = opened.and_then(|(post, target)| plaintext::opened(event, post, target));
        self.recall_readers(id);
        let has_left = self.audiences.get(&id).is_some_and(|audience| audience.departed.0.contains(&event.author));
        let opened = match opened {
            Some(opened) if !has_left && !self.is_stranger(id, event.author) => opened,
            _ => return Err(Box::new(plaintext::unreadable(event, None))),
        };
        if self.has_news(id) {
            // The server has left no seq for the notice, which an honest one never does.
            let notice = plaintext::noted(event, self.take_notice(id, event.seq));
            return Err(Box::new(Event { crypto_epoch: 0, ..notice }));
        }
        Ok(if self.is_doubted(id, event.author) { unverified(opened) } else { opened })
    }

    /// Returns the event with the notice about the commits that a range hides, if there are news.
    pub(crate) fn notice_in(&mut self, id: ConversationId, range: &Unavailable, now_ms: u64) -> Option<Event> {
        let group = self.groups.get(&id).filter(|group| (range.from..=range.to).contains(&group.last.seq))?;
        let (last, message_id) = (group.last, MessageId(group.epoch));
        self.has_news(id).then(|| plaintext::hidden_commit(last, message_id, now_ms, self.take_notice(id, last.seq)))
    }

    /// Returns whether an author has recently posted this tag, and remembers it. A server could
    /// make a device seal a post twice.
    fn is_repeat(&mut self, id: ConversationId, event: &Event) -> bool {
        let Some(tag) = event.extensions.tag() else { return false };
        let hash = event.author.0 ^ u64::from_le_bytes(std::array::from_fn(|at| tag.0[at] ^ tag.0[at + 8]));
        let group = self.group(id);
        let (tags, seqs) = (&mut group.tags.0, &mut group.tag_seqs.0);
        if tags.contains(&hash) {
            return true;
        }
        tags.push(hash);
        seqs.push(event.seq);
        tags.drain(..tags.len().saturating_sub(TAGS));
        seqs.drain(..seqs.len().saturating_sub(TAGS));
        false
    }

    fn read_commit(&mut self, id: ConversationId, event: &Event, now_ms: u64) -> Reading {
        if event.seq > self.followed(id) && event.message_id.0 != self.epoch(id) {
            let info = CommitInfo::decode_body(event.body.clone()).ok();
            let lacks_commit = info.as_ref().is_some_and(|info| info.commit.is_empty());
            let record = info.map(|info| CommitRecord::new(info, Bytes::new()));
            let Event { seq, message_id, author, device, .. } = *event;
            let commit = Committed { seq, message_id, author, device, record };
            match self.way(id, &commit) {
                Way::Join => return Reading::Fetches,
                Way::Follow if lacks_commit => return Reading::Fetches,
                _ => self.apply(id, &commit, now_ms),
            }
        }
        Reading::Stores(plaintext::noted(event, self.take_notice(id, event.seq)))
    }

    fn way(&self, id: ConversationId, commit: &Committed) -> Way {
        let group = self.groups.get(&id);
        let is_member = group.is_some_and(|group| group.leaf.is_some());
        let Some(CommitRecord { info, .. }) = &commit.record else {
            return if is_member { Way::Lost } else { Way::Outside };
        };
        let is_next = info.previous == self.epoch(id);
        let is_pending = group.and_then(|group| group.pending.as_ref()).is_some_and(|own| own.nonce == info.nonce);
        let is_welcomed = self.own.is_some() && info.welcomed.iter().any(|one| one.device == self.device);
        if is_pending && is_next && commit.author == self.account && self.is_or_was(commit.device) {
            Way::Merge
        } else if is_welcomed || self.welcomes_former(id, info) {
            Way::Join
        } else if !is_member || info.restarts {
            Way::Outside
        } else if is_next {
            Way::Follow
        } else {
            Way::Lost
        }
    }

    /// Moves to the epoch of a commit. No event of the log lies between the cursor and it.
    pub(crate) fn apply(&mut self, id: ConversationId, commit: &Committed, now_ms: u64) {
        let (way, was_member) = (self.way(id, commit), self.group(id).leaf.is_some());
        self.recall_readers(id);
        if way != Way::Merge {
            self.mls.abandon(id);
        }
        let tree = match self.go(id, way, commit) {
            Ok(Followed::Member) => self.mls.tree(id).map(Some),
            other => other.map(|_| None),
        };
        if !matches!(tree, Ok(Some(_))) {
            self.mls.leave(id);
        }
        let wall_ms = self.wall_ms;
        let group = self.group(id);
        group.begin_epoch(commit.message_id.0);
        group.last = Origin { seq: commit.seq, author: commit.author, device: commit.device };
        group.followed = group.followed.max(commit.seq);
        if group.first == Seq(0) {
            group.first = commit.seq;
        }
        group.leaf = None;
        match tree {
            Ok(Some(tree)) => {
                (group.leaf, group.broken_by, group.is_suspect) = (Some(tree.own), None, false);
                (group.is_compared, group.is_fresh) = (way == Way::Merge, way == Way::Merge);
                if way != Way::Follow {
                    (group.renewed_ms, group.renewed_wall_ms) = (now_ms, Some(wall_ms));
                    group.has_marker &= way == Way::Merge && was_member;
                }
                self.announce(id, &tree.leaves);
                if way == Way::Merge {
                    self.find_without_device(id, true);
                }
            }
            Ok(None) => group.is_suspect |= was_member,
            Err(_) => group.broken_by = Some(commit.author),
        }
    }

    fn go(&mut self, id: ConversationId, way: Way, commit: &Committed) -> Result<Followed, MlsError> {
        match (way, &commit.record) {
            (Way::Merge, _) => self.mls.merge(id).map(|()| Followed::Member),
            (Way::Join, Some(CommitRecord { info, welcome, .. })) => {
                let previous = info.restarts.then_some(info.previous);
                self.mls.join(id, commit.author, previous, welcome).map(|()| Followed::Member)
            }
            (Way::Follow, Some(record)) => self.mls.follow(id, commit.author, &record.info.commit),
            (Way::Outside, _) => Ok(Followed::Removed),
            _ => Err(MlsError("an earlier commit is missing".to_owned())),
        }
    }
}
