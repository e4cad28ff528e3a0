//! Stamps seal a sender's time and its count of earlier posts. Readers check them for cuts
//! (ROVE-14.5-11 to 14.5-13).
//!
//! A post counts the device's earlier ones instead of naming the last. A chain of names would break
//! at each post that is deleted before the reader gets it, or refused after the next one is sealed.

use rove_protocol::ids::{AccountId, DeviceId, Seq};
use rove_protocol::message::{Event, Post};
use rove_protocol::registry::EventKind;

use super::keyring::{Many, stored};
use super::{DAY_MS, PublicKey};

/// How far two times may differ. 10 min: far more than the clocks of nodes do.
pub(super) const TOLERANCE_MS: u64 = 600_000;
/// The shortest retention of a server.
pub(super) const RETENTION_S: u64 = DAY_MS / 1_000;
/// Limit of the senders of a conversation: the leaves of the largest group.
const SENDERS: usize = 800;
/// Limit of the sealed posts without an outcome: more than the window of a stream.
const UNANSWERED: usize = 1_024;
/// Limit of the own posts whose seqs are known. If a restore loses more, the earlier ones are no
/// longer checked. 32: each write of the conversation's keys repeats them.
const RECENT: usize = 32;

/// Numbers of posts, by what an honest server may leave of them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct PostCounts {
    /// Messages outside of threads that last at least a day. A deleted one leaves a line.
    lasting: u64,
    /// The other messages.
    brief: u64,
    /// Edits and reactions.
    changes: u64,
}
stored!(PostCounts { lasting, brief, changes });

impl PostCounts {
    pub(super) fn of(post: &Post) -> Self {
        let is_message = post.kind == EventKind::Message;
        let is_brief =
            post.extensions.thread().is_some() || post.extensions.expires_s().is_some_and(|s| s < RETENTION_S);
        Self {
            lasting: u64::from(is_message && !is_brief),
            brief: u64::from(is_message && is_brief),
            changes: u64::from(!is_message),
        }
    }

    fn zip(self, other: Self, combine: fn(u64, u64) -> u64) -> Self {
        Self {
            lasting: combine(self.lasting, other.lasting),
            brief: combine(self.brief, other.brief),
            changes: combine(self.changes, other.changes),
        }
    }

    fn plus(self, other: Self) -> Self {
        self.zip(other, u64::saturating_add)
    }

    fn minus(self, other: Self) -> Self {
        self.zip(other, u64::saturating_sub)
    }

    fn total(self) -> u64 {
        self.lasting.saturating_add(self.brief).saturating_add(self.changes)
    }
}

/// The part of a plaintext that places its post in the history.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Stamp {
    /// The time of sealing by the sender's own clock, and by the server's as the sender knows it.
    pub(super) device_ms: u64,
    pub(super) server_ms: u64,
    pub(super) device: DeviceId,
    /// The epoch in which the device began to count.
    since: u64,
    /// The earlier posts that the server has accepted.
    posted: PostCounts,
    /// The earlier posts that have no outcome yet.
    unanswered: PostCounts,
    /// The time that the server has given to the last accepted message; 0 if there is none.
    previous_ms: u64,
    /// Rises each time that the device begins to count.
    round: u64,
    /// The posts of the round before that a restore has left in the log.
    kept: PostCounts,
}
stored!(Stamp { device_ms, server_ms, device, since, posted, unanswered, previous_ms, round, kept });

#[derive(Debug, Clone, Copy)]
struct RecentPost {
    seq: Seq,
    /// The count up to this post.
    posted: PostCounts,
}
stored!(RecentPost { seq, posted });

#[derive(Debug, Clone, Copy)]
struct UnansweredPost {
    /// Its id in the outbox.
    local: u64,
    counts: PostCounts,
}
stored!(UnansweredPost { local, counts });

/// The posts that this device has sealed in a conversation with its present leaf.
#[derive(Debug, Clone, Default)]
pub(crate) struct OwnPosts {
    leaf: Option<PublicKey>,
    since: u64,
    posted: PostCounts,
    previous_ms: u64,
    round: u64,
    kept: PostCounts,
    recent: Many<RecentPost>,
    unanswered: Many<UnansweredPost>,
}
stored!(OwnPosts { leaf, since, posted, previous_ms, round, kept, recent, unanswered });

impl OwnPosts {
    /// Begins to count again if the leaf is new: the store may be a copy, or another device.
    pub(super) fn set_leaf(&mut self, leaf: Option<PublicKey>, epoch: u64) {
        if self.leaf != leaf {
            let kept = if self.leaf.is_none() { self.kept } else { PostCounts::default() };
            *self = Self { leaf, since: epoch, round: self.round + 1, kept, ..Self::default() };
        }
    }

    /// Returns the stamp of the next post, without its times.
    pub(super) fn stamp(&mut self, device: DeviceId, local: u64, post: &Post) -> Stamp {
        let waiting = &mut self.unanswered.0;
        // After `WrongEpoch`, this post and all later ones are sealed again.
        waiting.truncate(waiting.iter().position(|post| post.local == local).unwrap_or(UNANSWERED));
        let unanswered = waiting.iter().fold(PostCounts::default(), |sum, post| sum.plus(post.counts));
        waiting.push(UnansweredPost { local, counts: PostCounts::of(post) });
        let Self { since, posted, previous_ms, round, kept, .. } = *self;
        Stamp { device, since, posted, unanswered, previous_ms, round, kept, ..Stamp::default() }
    }

    /// Takes the outcome of a post: its seq and time, unless it was refused.
    pub(crate) fn answered(&mut self, local: u64, posted: Option<(Seq, u64)>) {
        let Some(index) = self.unanswered.0.iter().position(|post| post.local == local) else { return };
        let counts = self.unanswered.0.remove(index).counts;
        if let Some((seq, time_ms)) = posted {
            self.posted = self.posted.plus(counts);
            let recent = &mut self.recent.0;
            let seq = recent.last().map_or(seq, |last| last.seq.max(seq));
            recent.push(RecentPost { seq, posted: self.posted });
            recent.drain(..recent.len().saturating_sub(RECENT));
            if counts.changes == 0 {
                self.previous_ms = time_ms;
            }
        }
    }

    /// Begins to count again with the next post, if the server has lost one.
    pub(super) fn log_replaced(&mut self, common: Seq) {
        // A reader may have counted a lost post whose answer has not arrived.
        let may_have_lost = !self.unanswered.0.is_empty() || self.recent.0.last().is_some_and(|post| post.seq > common);
        if may_have_lost || self.leaf.is_none() {
            self.recent.0.retain(|post| post.seq <= common);
            self.kept = self.recent.0.last().map(|post| post.posted).unwrap_or_default();
            self.unanswered.0.clear();
            self.leaf = None;
        }
    }
}

/// The counts of the posts that a reader has got from one device.
#[derive(Debug, Clone, Copy, Default)]
struct Sender {
    account: AccountId,
    device: DeviceId,
    /// The highest numbers that the device can name without a gap.
    counts: PostCounts,
    newest_ms: u64,
    /// False until the first stamp. The device may have posted before the reader began.
    has_stamp: bool,
    /// True after an opened post that was no repeat.
    has_new_post: bool,
    round: u64,
    /// The part of `counts` since the last stamp. It may belong to the next round.
    unopened: PostCounts,
    /// The missing posts that no message in the timeline warns of.
    unreported: u64,
    /// Those that only a thread or a disappearing message warns of. A lasting one repeats that.
    briefly_reported: u64,
}
stored!(Sender {
    account,
    device,
    counts,
    newest_ms,
    has_stamp,
    has_new_post,
    round,
    unopened,
    unreported,
    briefly_reported
});

impl Sender {
    /// Follows the device into the round of a stamp. Posts that a restore has lost cover no cut.
    fn enter_round(&mut self, stamp: &Stamp) {
        let before = std::mem::replace(&mut self.round, stamp.round);
        if !self.has_stamp || before == stamp.round {
            return;
        }
        if before.checked_add(1) == Some(stamp.round) {
            self.unreported = self.unreported.saturating_add(stamp.kept.minus(self.counts).total());
        }
        // An earlier round comes from an old copy of the store.
        self.counts = if before < stamp.round { self.unopened } else { stamp.posted.plus(stamp.unanswered) };
    }
}

/// The posts of other devices that this one has read without an honest gap between them.
#[derive(Debug, Clone, Default)]
pub(crate) struct SeenPosts {
    senders: Many<Sender>,
    /// The device has read all later epochs from their beginning. `None` after a gap.
    after_epoch: Option<u64>,
    /// True if the server has hidden events without a reason, until a post is found missing.
    has_hidden: bool,
    /// The seq of the last opened post of another account.
    pub(super) last_opened: Seq,
    /// Where the last honest gap begins, and the senders before it. A restore may remove its line.
    gap: Seq,
    before_gap: Many<Sender>,
}
stored!(SeenPosts { senders, after_epoch, has_hidden, last_opened, gap, before_gap });

impl SeenPosts {
    /// Notes that the device is in the tree of the epoch after `previous`.
    pub(super) fn epoch_began(&mut self, previous: u64) {
        self.after_epoch.get_or_insert(previous);
    }

    /// Notes missing events that the timeline shows, or that the user's block explains.
    pub(super) fn honest_gap(&mut self, from: Seq) {
        let senders = std::mem::take(&mut self.senders);
        if senders.0.iter().any(|sender| sender.has_stamp) {
            self.gap = from;
            self.before_gap = senders;
        }
        self.after_epoch = None;
        self.has_hidden = false;
    }

    /// Handles the loss of the events after `common`.
    pub(super) fn log_replaced(&mut self, common: Seq) {
        self.last_opened = self.last_opened.min(common);
        if self.gap > common {
            self.gap = Seq(0);
            self.senders = std::mem::take(&mut self.before_gap);
            self.after_epoch = None;
        }
    }

    /// Lets the next message of a device repeat a warning that has left the timeline.
    pub(super) fn warn_again(&mut self, account: AccountId, device: DeviceId, missing: u32) {
        if let Some(sender) = self.sender(account, device) {
            sender.unreported = sender.unreported.saturating_add(missing.into());
        }
    }

    pub(super) fn unexplained_gap(&mut self) {
        self.has_hidden = true;
    }

    fn sender(&mut self, account: AccountId, device: DeviceId) -> Option<&mut Sender> {
        let all = &mut self.senders.0;
        let index = all.iter().position(|sender| sender.account == account && sender.device == device);
        if index.is_none() && all.len() < SENDERS {
            all.push(Sender { account, device, ..Sender::default() });
            return all.last_mut();
        }
        all.get_mut(index?)
    }

    /// Counts a post that is erased or unreadable. `has_line`: the timeline shows that it existed.
    pub(super) fn unopened(&mut self, event: &Event, has_line: bool) {
        let is_message = event.kind == EventKind::Message;
        // The server can invent such events, so they take the place of no sender.
        let Some(sender) = self.sender(event.author, event.device) else {
            self.after_epoch = None;
            return;
        };
        let post = PostCounts {
            lasting: u64::from(is_message && has_line),
            brief: u64::from(is_message),
            changes: u64::from(!is_message),
        };
        sender.counts = sender.counts.plus(post);
        sender.unopened = sender.unopened.plus(post);
        if is_message {
            sender.newest_ms = sender.newest_ms.max(event.time_ms);
        }
    }

    /// Counts a repeat only at the beginning of a device, which may have the queue of a former one.
    /// Otherwise a post that the server has falsely refused would count twice, and cover a cut.
    pub(super) fn repeated(&mut self, event: &Event, stamp: &Stamp, post: PostCounts) {
        if !self
            .sender(event.author, stamp.device)
            .is_some_and(|sender| sender.has_new_post && sender.round == stamp.round)
        {
            self.opened(event, stamp, post, false);
            if let Some(sender) = self.sender(event.author, stamp.device) {
                sender.has_new_post = false;
            }
        }
    }

    /// Counts an opened post. If it `has_line` for a warning, returns how many earlier posts are
    /// missing. Otherwise the next message gets the warning.
    pub(super) fn opened(&mut self, event: &Event, stamp: &Stamp, post: PostCounts, has_line: bool) -> u64 {
        let Event { author, time_ms, .. } = *event;
        if self.sender(author, stamp.device).is_none() {
            let invented = self.senders.0.iter().position(|sender| !sender.has_stamp);
            self.senders.0.remove(invented.unwrap_or(0));
            self.after_epoch = None;
        }
        let has_read_all = self.after_epoch.is_some_and(|epoch| epoch < stamp.since);
        let most = stamp.posted.plus(stamp.unanswered);
        // A refused post takes no seq, so it does not explain a hidden one.
        let least = if self.has_hidden { most } else { stamp.posted };
        let Some(sender) = self.sender(author, stamp.device) else { return 0 };
        sender.enter_round(stamp);
        sender.unopened = PostCounts::default();
        if !std::mem::replace(&mut sender.has_stamp, true) && !has_read_all {
            sender.counts = most;
            sender.newest_ms = time_ms.max(stamp.previous_ms);
        }
        sender.has_new_post = true;
        let mut missing = 0;
        if has_line {
            let is_previous_backdated = sender.newest_ms.saturating_add(TOLERANCE_MS) < stamp.previous_ms;
            missing = least.minus(sender.counts).total().max(is_previous_backdated.into());
            missing = missing.saturating_add(std::mem::take(&mut sender.unreported));
            sender.briefly_reported = sender.briefly_reported.saturating_add(missing);
            if post.lasting > 0 {
                missing = std::mem::take(&mut sender.briefly_reported);
            }
            sender.counts = sender.counts.zip(least, u64::max);
            sender.newest_ms = sender.newest_ms.max(stamp.previous_ms);
        }
        if post.changes == 0 {
            sender.newest_ms = sender.newest_ms.max(time_ms);
        }
        sender.counts = sender.counts.zip(most, u64::min).plus(post);
        self.has_hidden &= missing == 0;
        missing
    }
}
