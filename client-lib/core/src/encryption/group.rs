//! The state of one encrypted conversation on this device, besides that of MLS.

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, Seq};
use rove_protocol::message::Event;

use super::history::HistoryNotes;
use super::keyring::{Many, stored};
use super::stamps::{OwnPosts, SeenPosts};
use super::{Keyring, PublicKey, Rules};

/// Limit of the remembered tags of a conversation: a post is repeated within its writer's window.
const TAGS: usize = 128;

/// An own commit whose fate is not known yet. It stays until the log has a commit for its epoch, or
/// until it can no longer succeed: the device could not follow it without its secrets.
#[derive(Debug, Clone, Default)]
pub(super) struct Pending {
    pub(super) nonce: [u8; 16],
    pub(super) roster: u64,
    /// The encoded `Commit`. Every attempt sends these bytes.
    pub(super) request: Bytes,
    /// The number of the change that stores it.
    pub(super) change: u64,
    pub(super) is_refused: bool,
}
stored!(Pending { nonce, roster, request }..Self::default());

#[derive(Debug, Clone, Default)]
pub(crate) struct Group {
    /// The message id of the last commit that the device knows.
    pub(super) epoch: u64,
    /// The device has dealt with all commits up to this seq.
    pub(super) followed: Seq,
    /// The first commit; 0 if none is known. Plain texts after it are forged.
    pub(super) first: Seq,
    /// The signature key of this device's leaf in the epoch; `None` if it is not in the tree.
    pub(super) leaf: Option<PublicKey>,
    /// The account whose commit this device could not follow. The others take it for a member, so
    /// only its own restart helps.
    pub(super) broken_by: Option<AccountId>,
    /// True if the device may have been left out, until it has asked the server.
    pub(super) is_suspect: bool,
    /// True if the tree of this epoch was compared with the roster.
    pub(super) is_compared: bool,
    /// The posts that the device has sealed in this epoch.
    pub(super) sealed: u32,
    /// When the key of the own leaf was last renewed, by the server's clock and by the device's.
    pub(super) renewed_ms: u64,
    pub(super) renewed_wall_ms: Option<u64>,
    pub(super) last: Origin,
    /// True if the timeline has a marker for the messages that were closed since the last Welcome.
    pub(super) has_marker: bool,
    /// A notice that an earlier release has not shown. It waits for the next commit.
    pub(super) notice: Bytes,
    /// Hashes of the authors and tags of the newest posts, oldest first.
    pub(super) tags: Many<u64>,
    /// The seqs of the newest of those posts. Version 0.1.0 stored none.
    pub(super) tag_seqs: Many<Seq>,
    pub(super) pending: Option<Pending>,
    pub(crate) own_posts: OwnPosts,
    pub(super) seen_posts: SeenPosts,
    pub(crate) notes: HistoryNotes,

    /// True if the comparison is newer than the start of the session and the last change of a pin.
    pub(super) is_fresh: bool,
    /// True if the tree is known to have no other identities than the verified ones.
    pub(super) is_trusted: bool,
    /// True if the tree is known to have no device that the user has removed.
    pub(super) lacks_removed: bool,
    /// True if a commit for this tree could not be made.
    pub(super) must_restart: bool,
}
stored!(Group {
    epoch, followed, first, leaf, broken_by, is_suspect, is_compared, sealed, renewed_ms, has_marker, notice, tags,
    pending
} added { renewed_wall_ms, last, tag_seqs, own_posts, seen_posts, notes } ..Self::default());

/// Where the commit of an epoch is in the log, and who has made it.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Origin {
    pub(super) seq: Seq,
    pub(super) author: AccountId,
    pub(super) device: DeviceId,
}
stored!(Origin { seq, author, device });

impl Group {
    /// Notes that the server has no further commit for this account up to `seq`. A record may
    /// have expired, so the device compares its epoch with the server's.
    pub(crate) fn pass(&mut self, seq: Seq) {
        (self.followed, self.is_suspect) = (self.followed.max(seq), true);
    }

    /// Handles `WrongEpoch` for a post.
    pub(crate) fn post_refused(&mut self) {
        self.is_compared = false;
    }

    /// Notes that the server has refused the commit. An earlier attempt may still be in the log, so
    /// only the next roster ends it.
    pub(crate) fn commit_refused(&mut self) {
        if let Some(pending) = &mut self.pending {
            pending.is_refused = true;
        }
    }

    /// Returns whether an author has recently posted this tag, and remembers it. A server could
    /// make a device seal a post twice.
    pub(super) fn is_repeat(&mut self, event: &Event) -> bool {
        let Some(tag) = event.extensions.tag() else { return false };
        let hash = event.author.0 ^ u64::from_le_bytes(std::array::from_fn(|at| tag.0[at] ^ tag.0[at + 8]));
        let tags = &mut self.tags.0;
        let seqs = &mut self.tag_seqs.0;
        if tags.contains(&hash) {
            return true;
        }
        tags.push(hash);
        seqs.push(event.seq);
        tags.drain(..tags.len().saturating_sub(TAGS));
        seqs.drain(..seqs.len().saturating_sub(TAGS));
        false
    }

    /// Returns the age of the own leaf's key by the clock that makes it older.
    pub(super) fn key_age_ms(&self, server_ms: u64, wall_ms: u64) -> u64 {
        let by_device = self.renewed_wall_ms.map_or(wall_ms.saturating_sub(self.renewed_ms), |at| at.abs_diff(wall_ms));
        server_ms.saturating_sub(self.renewed_ms).max(by_device)
    }

    /// Returns whether the next post needs a new key for the own leaf.
    pub(super) fn is_worn(&self, rules: &Rules, server_ms: u64, wall_ms: u64) -> bool {
        self.sealed >= rules.posts_per_epoch || self.key_age_ms(server_ms, wall_ms) >= rules.sender_key_ms
    }

    pub(super) fn begin_epoch(&mut self, epoch: u64) {
        (self.epoch, self.sealed, self.pending) = (epoch, 0, None);
        self.lacks_removed = false;
        (self.is_compared, self.is_fresh, self.is_trusted, self.must_restart) = (false, false, false, false);
    }
}

impl Keyring {
    pub(crate) fn epoch(&self, id: ConversationId) -> u64 {
        self.groups.get(&id).map_or(0, |group| group.epoch)
    }

    /// Returns the seq up to which the device has dealt with all commits.
    pub(crate) fn followed(&self, id: ConversationId) -> Seq {
        self.groups.get(&id).map_or(Seq(0), |group| group.followed)
    }

    /// Notes that the device skips the seqs from the first commit to `last`, behind one marker.
    pub(crate) fn skip(&mut self, id: ConversationId, first: Seq, last: Seq) {
        let group = self.group(id);
        (group.first, group.followed, group.has_marker) = (first, last, true);
        self.audience(id).listed = None;
    }

    pub(crate) fn first_commit(&self, id: ConversationId) -> Option<Seq> {
        self.groups.get(&id).map(|group| group.first).filter(|first| *first > Seq(0))
    }

    /// Returns whether a plain text at this seq is forged.
    pub(crate) fn forbids_plain(&self, id: ConversationId, seq: Seq) -> bool {
        self.first_commit(id).is_some_and(|first| seq > first)
            || self.audiences.get(&id).is_some_and(|audience| audience.is_created_here)
    }

    /// Handles the loss of the events after `common`. The roster shows whether the epoch is lost.
    pub(crate) fn log_replaced(&mut self, id: ConversationId, common: Seq) {
        let group = self.group(id);
        group.followed = group.followed.min(common);
        if group.first > common {
            group.first = Seq(0);
        }
        (group.is_suspect, group.is_compared, group.has_marker) = (true, false, false);
        group.own_posts.log_replaced(common);
        group.seen_posts.log_replaced(common);
        group.notes.log_replaced(common, &mut group.seen_posts);
        // An author may send a lost post again, but no post that the log still has.
        let tags = &mut group.tags.0;
        let seqs = &mut group.tag_seqs.0;
        tags.drain(..tags.len().saturating_sub(seqs.len()));
        seqs.retain(|seq| *seq <= common);
        tags.truncate(seqs.len());
        let audience = self.audience(id);
        audience.notices.log_replaced(common);
        if audience.last_departure > common {
            audience.departed.0.clear();
        }
    }

    /// Lets posts that wait for an untrusted tree look at the roster again.
    pub(crate) fn doubt_rosters(&mut self) {
        self.groups.values_mut().for_each(|group| group.is_fresh = false);
    }

    /// Takes the server's epoch, although no commit leads to it from that of the device.
    pub(crate) fn jump_to(&mut self, id: ConversationId, epoch: u64) {
        self.recall_readers(id);
        self.mls.leave(id);
        let me = self.account;
        let group = self.group(id);
        group.begin_epoch(epoch);
        if group.leaf.take().is_some() {
            group.broken_by = Some(me);
        }
    }
}
