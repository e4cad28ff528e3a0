//! How a commit or a message of the log changes the keys, and what the store gets of it.

use bytes::Bytes;
use rove_mls_api::Followed;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, PostTag, Seq};
use rove_protocol::message::{Body as _, CommitInfo, CommitRecord, Event, Post, Unavailable};
use rove_protocol::registry::{ContentType, EventKind, UnavailableReason};

use super::group::{Group, Origin};
use super::plaintext;
use super::stamps::{PostCounts, RETENTION_S, Stamp};
use super::{EncryptionNotice, HistoryNote, Keyring, MlsError};
use crate::event_facts::unverified;

/// The expiry that a server gives to a purged message.
const PURGED_S: u64 = 1;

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

/// The stamp of an opened post, and how its sender counts the post.
struct Stamped {
    stamp: Stamp,
    counts: PostCounts,
}

fn lasts(message: &Event, seconds: u64) -> bool {
    message.extensions.expires_s().is_none_or(|expires_s| expires_s >= seconds)
}

/// Returns whether the timeline shows a message for as long as a timer or a retention allows.
fn has_line(message: &Event, shortest_s: u64) -> bool {
    message.extensions.thread().is_none() && lasts(message, shortest_s)
}

/// Counts a post that was erased before it arrived. A purged message shows as deleted, as it would
/// if the device had opened it (ROVE-6.14-5).
fn read_erased(group: &mut Group, event: &Event, shortest_s: u64) -> Reading {
    let mut stub = event.clone();
    if group.first > Seq(0) && stub.extensions.expires_s() == Some(PURGED_S) && shortest_s > PURGED_S {
        stub.extensions = stub.extensions.with_expiry(None);
    }
    group.seen_posts.unopened(&stub, has_line(&stub, shortest_s));
    Reading::Stores(stub)
}

/// Compares an opened post with its stamp. A message with a false time gets that of its sender.
fn checked(group: &mut Group, mut opened: Event, Stamped { stamp, counts }: &Stamped, now_ms: u64) -> Event {
    let is_message = opened.kind == EventKind::Message;
    let mut note = HistoryNote::of_time(opened.time_ms, stamp.device_ms, stamp.server_ms, now_ms);
    if note.false_time_ms.is_some() {
        opened.time_ms = stamp.device_ms;
    }
    note.missing = group.seen_posts.opened(&opened, stamp, *counts, is_message).try_into().unwrap_or(u32::MAX);
    if is_message && note != HistoryNote::default() {
        group.notes.add(&opened, stamp.device, note);
    }
    // A server whose clock has stopped must not let a message expire before it was written.
    if opened.expires_ms().is_some() {
        opened.time_ms = opened.time_ms.max(note.written_ms.unwrap_or(0));
    }
    opened
}

impl Keyring {
    /// Reads the event after the cursor. `own` is its post, if the outbox has it. `timer_s` is the
    /// conversation's timer, as the user sees it.
    pub(crate) fn read(
        &mut self,
        id: ConversationId,
        event: &Event,
        own: Option<(Post, Option<PostTag>)>,
        now_ms: u64,
        timer_s: Option<u64>,
    ) -> Reading {
        if event.kind == EventKind::Commit {
            return self.read_commit(id, event, now_ms);
        }
        if !event.kind.is_encrypted() {
            return Reading::Unchanged;
        }
        let shortest_s = timer_s.unwrap_or(RETENTION_S).min(RETENTION_S);
        if event.content_type == ContentType::Erased {
            return if self.has_keys() { read_erased(self.group(id), event, shortest_s) } else { Reading::Unchanged };
        }
        if event.content_type != ContentType::Mls {
            let is_forged = self.forbids_plain(id, event.seq);
            return if is_forged { Reading::Stores(plaintext::unreadable(event, None)) } else { Reading::Unchanged };
        }
        // MLS cannot open own messages.
        let opened = own.and_then(|(post, target)| plaintext::opened(event, post, target));
        let stored = opened.map_or_else(|| self.open(id, event, shortest_s), |own| Ok((own, None)));
        let now_ms = now_ms.max(self.wall_ms);
        let group = self.group(id);
        Reading::Stores(match stored {
            Ok((opened, stamped)) if group.is_repeat(&opened) => {
                if let Some(Stamped { stamp, counts }) = stamped {
                    group.seen_posts.repeated(&opened, &stamp, counts);
                }
                plaintext::hidden(event)
            }
            Ok((opened, None)) => plaintext::dated(opened, now_ms),
            Ok((opened, Some(stamp))) => plaintext::dated(checked(group, opened, &stamp, now_ms), now_ms),
            Err(instead) => {
                if instead.kind == EventKind::Message || event.kind != EventKind::Message {
                    group.seen_posts.unopened(event, has_line(&instead, shortest_s));
                }
                *instead
            }
        })
    }

    /// Returns the opened event and its stamp, or else the event that the store gets.
    fn open(
        &mut self,
        id: ConversationId,
        event: &Event,
        shortest_s: u64,
    ) -> Result<(Event, Option<Stamped>), Box<Event>> {
        let me = self.account;
        let has_keys = self.own.is_some();
        let is_own = (event.author, event.device) == (me, self.device);
        let group = self.group(id);
        let broken_by = group.broken_by.filter(|by| *by != me);
        if is_own || (group.leaf.is_none() && broken_by.is_none()) {
            group.is_suspect |= has_keys && !is_own;
            let is_first = !std::mem::replace(&mut group.has_marker, true);
            if !is_own {
                group.seen_posts.honest_gap(event.seq);
            }
            let marker = EncryptionNotice::BeforeDevice.encode();
            return Err(Box::new(plaintext::noted(event, if is_first { marker } else { Bytes::new() })));
        }
        if broken_by.is_some() || event.crypto_epoch != group.epoch {
            group.is_suspect = true;
            return Err(Box::new(plaintext::unreadable(event, broken_by)));
        }
        let unreadable = || Box::new(plaintext::unreadable(event, None));
        let plaintext = self.mls.open(id, event.author, &event.body).ok();
        let (post, target, stamp) = plaintext.and_then(plaintext::decode).ok_or_else(unreadable)?;
        let counts = PostCounts::of(&post);
        let shortest_s = post.extensions.expires_s().unwrap_or(shortest_s).min(shortest_s);
        let opened = plaintext::opened(event, post, target).ok_or_else(unreadable)?;
        self.recall_readers(id);
        let has_left = self.audiences.get(&id).is_some_and(|audience| audience.departed.0.contains(&event.author));
        if has_left || self.is_stranger(id, event.author) {
            return Err(unreadable());
        }
        if self.has_news(id) {
            // The server has left no seq for the notice, which an honest one never does.
            let notice = plaintext::noted(event, self.take_notice(id, event.seq));
            return Err(Box::new(Event { crypto_epoch: 0, ..notice }));
        }
        if event.author != me {
            self.group(id).seen_posts.last_opened = event.seq;
        }
        // A message that the server lets expire too early counts as missing.
        let is_cut = event.kind == EventKind::Message && !lasts(&opened, shortest_s);
        let stamped = if is_cut { None } else { stamp.map(|stamp| Stamped { stamp, counts }) };
        Ok((if self.is_doubted(id, event.author) { unverified(opened) } else { opened }, stamped))
    }

    /// Notes that the cursor passes an unavailable range.
    pub(crate) fn range_passed(&mut self, id: ConversationId, from: Seq, reason: UnavailableReason, is_blocked: bool) {
        let peer = self.audiences.get(&id).and_then(|audience| audience.peer);
        let blocked_at = peer.and_then(|peer| self.actions.last(id, peer)?.head);
        // Without the account's present identity, the device cannot read the record of its blocks.
        let may_be_blocked = is_blocked || (peer.is_some() && self.signer().is_none());
        let has_left = self.audiences.get(&id).is_some_and(|audience| audience.has_left);
        let group = self.group(id);
        let is_outside = reason != UnavailableReason::Hidden && (has_left || group.leaf.is_none());
        let seen = &mut group.seen_posts;
        if is_outside || may_be_blocked || blocked_at >= Some(seen.last_opened) {
            seen.honest_gap(from);
        } else {
            seen.unexplained_gap();
        }
    }

    /// Returns the event with the notice about the commits that a range hides, if there are news.
    pub(crate) fn notice_in(&mut self, id: ConversationId, range: &Unavailable, now_ms: u64) -> Option<Event> {
        let group = self.groups.get(&id).filter(|group| (range.from..=range.to).contains(&group.last.seq))?;
        let last = group.last;
        let message_id = MessageId(group.epoch);
        self.has_news(id).then(|| plaintext::hidden_commit(last, message_id, now_ms, self.take_notice(id, last.seq)))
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
        let way = self.way(id, commit);
        let was_member = self.group(id).leaf.is_some();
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
                if let Some(record) = &commit.record {
                    group.seen_posts.epoch_began(record.info.previous);
                }
                self.announce(id, &tree.leaves);
                if way == Way::Merge {
                    self.audience(id).find_without_device(true);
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
