//! The outbox of one conversation. It keeps posts until they are in the log, and sends them in
//! order. Each post appears in the log once (decisions "Writers", "Outcomes of posts"), with the
//! exceptions at the end of this text.
//!
//! # How a post is sent
//!
//! Posts are numbered 1, 2, 3, … for each conversation and *writer*. The writer is a random id that
//! belongs to the client's store.
//!
//! 1. **Queue.** [`Outbox::enqueue`] stores the post with a random tag.
//! 2. **Number.** [`Outbox::number`] assigns the writer's next number, and stores it before the
//!    post is sent. This store never assigns the number again.
//! 3. **Send.** [`Outbox::next_to_send`] returns the posts in order. After a lost connection,
//!    unanswered posts are sent again under the same numbers, to any node. The cluster keeps the
//!    outcome of every number, so a repeat is not appended again.
//! 4. **Answer.** The server answers `Posted` or `Refused`. If the reason for `Refused` is
//!    temporary, for example an overloaded server, the client sends this post and all later ones
//!    again after a backoff. If an answer is lost, the client learns the result from the post's
//!    event in the log.
//! 5. **Remove.** A post leaves the store in the transaction that moves the cursor past its event.
//!    A post that was refused permanently stays until the user dismisses it, or its timer ends.
//!
//! Numbers have no gaps. If a post is cancelled after it got a number, a *void* is sent instead: it
//! uses up the number and appends nothing.
//!
//! A post with files gets its number only when the server has them. Later posts overtake it. In
//! an encrypted conversation, a post is sealed when it gets its number (`sealing`). A post with
//! unknown handles gets its number when they are looked up (`unresolved`). An edit or a reply gets
//! its number when its message has a seq (`deferred`). Retractions overtake the posts that wait for
//! the quota (`yielding`).
//!
//! # When the store is an old copy
//!
//! A phone that is restored from a backup has an old copy of the store. The copy has the same
//! writer, and does not know what happened after the backup. For example:
//!
//! - At the time of the backup, the last number is 6. Message A is in the outbox and has no number
//!   yet.
//! - The phone sends A as number 7, and another message as number 8. Then the backup is restored.
//! - Now A is in the outbox again, and the store would assign 7 and 8 again.
//!
//! The client recovers in three steps:
//!
//! 1. It opens the conversation, and sends `Confirm`. The server answers that the writer's last
//!    number is 8. The store knows only 6, so another copy of the store has used the writer. The
//!    client creates a new writer.
//! 2. It reads the log from its cursor to the head, finds A by its tag, and removes A from the
//!    outbox.
//! 3. It sends new posts under the new writer, from number 1.
//!
//! These rules make it work in all cases:
//!
//! - **A tag identifies a post**, under any writer and number. If an event of this account has the
//!   tag of a queued post, it is that post ([`Outbox::own_event`]).
//! - **Only a linearizable read is a proof.** `Opened` comes at once, from a replica that may lag
//!   and lack the posts. `Confirmed` has the same values after a linearizable read
//!   ([`Outbox::confirmed`]). Without a leader it does not come, but then no post could enter the
//!   log anyway.
//! - **Old posts wait for the log.** Posts that were in the store when the program started are not
//!   sent until the client has every event up to the confirmed head ([`Outbox::caught_up`]). If
//!   another copy has posted them, their events come after the stored cursor, because a post is
//!   removed together with the move of the cursor (step 5 of "How a post is sent"). Posts that were
//!   queued since the start cannot be in the log. They wait only for older posts before them.
//! - **A fence stops late posts.** A post of an earlier run may still be on its way, for example in
//!   a paused node. So the client has the server raise the account's fence before that read
//!   ([`Outbox::has_old_posts`]). The log rejects posts that were sent with a lower fence.
//! - **The server checks the writer before a number is assigned.** After each start of the program,
//!   the server must first confirm the writer's last number. If it is higher than in the store, the
//!   client creates a new writer ([`Outbox::set_writer`]). Posts without a number move to the new
//!   writer at once. With a number that is too low, the server would refuse some posts as reused
//!   and accept later ones, so they would be out of order. Most copies are recognised earlier: the
//!   database and a file beside it both contain the writer, and backups leave the file out.
//! - **A numbered post keeps its writer and number** until the server has answered, because it may
//!   be in the log. If the server knows the number, it answers with the outcome of that post. It
//!   answers `PostNoReused` if another post has the number: for example, two copies of the store
//!   were in use at the same time, and both have assigned this number. Then this post and all later
//!   ones move to the client's current writer, in their order.
//! - **Later posts wait for that answer**, so that the order is kept. The exception are posts with
//!   numbers that the server has reported as used: they are repeats, and append nothing
//!   ([`Outbox::next_to_send`]).
//!
//! A stream has one writer. So the client opens the conversation's stream for the writer of the
//! oldest post ([`Outbox::open_writer`]), and opens it again for the next writer.
//!
//! # Exceptions
//!
//! A post can appear twice in two cases:
//!
//! - The server can no longer send its event (`Unavailable`), so the client does not see the tag.
//!   If the post has a number, the answer to the number decides. If not, the post is sent again: a
//!   duplicate is better than a loss.
//! - Two copies of the store are in use at the same time, as on a cloned phone. Both send the posts
//!   that both have queued.

mod answers;
mod commands;
mod deferred;
mod ending;
mod expiring;
mod item;
mod lost;
mod outcomes;
mod post_state;
mod retracting;
mod sealing;
mod sending;
mod settling;
mod unresolved;
mod waiting;
mod yielding;

use std::collections::{BTreeMap, VecDeque};

use rove_protocol::ids::{PostNo, PostTag, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::registry::ErrorCode;

pub use answers::backoff_ms;
pub(crate) use expiring::RefusedTimers;
pub use item::{Change, Delivery, Draft, Effects, Item, LocalId, Outcome};
pub use post_state::PostState;
pub(crate) use post_state::Unresolved;
pub use sealing::Privacy;

/// Limit of refused posts that are kept until the user dismisses them. The oldest go first. A
/// larger outbox keeps as many as it can queue, because a group that closes refuses them all.
pub const REFUSED_KEPT: usize = 100;

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the outbox is full: {limit} posts are queued; wait until some are sent")]
pub struct OutboxFull {
    pub limit: usize,
}

/// The result of cancelling a post.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cancel {
    /// The post was not sent and never will be, or it was refused and is removed now.
    Done,
    /// The post may have been sent already. Its [`Outcome`] shows whether it was cancelled in time.
    Requested,
    /// The post is in the log, or is unknown.
    TooLate,
}

#[derive(Debug, Clone)]
struct Entry {
    item: Item,
    /// The post may already be in the log: it was in the store when this run began, or it was on
    /// its way when the account left.
    unchecked: bool,
    /// A copy was sent and got no final answer, so it may still enter the log.
    may_arrive: bool,
    /// The number is on disk, so the post may be sent. For a post that waits for its files: the
    /// post is on disk.
    stored: bool,
    /// `item.void` is on disk, so the void may be sent.
    void_stored: bool,
    /// The number is useless: it belongs to another post, or the server lost the numbers before it.
    disputed: bool,
    /// The void came too late: the server has other bytes under this number, probably the post
    /// itself. So the post is sent again unchanged, to get its outcome.
    as_it_was: bool,
    /// The post has got `WrongEpoch`, or has yielded. It needs a new number and new bytes.
    is_stale: bool,
    /// The app knows that the post was refused. Only the number still has to be used up.
    reported: bool,
    /// How often the server has missed a file of the post in this run.
    uploads_again: u8,
}

impl Entry {
    fn new(item: Item) -> Self {
        Self {
            item,
            unchecked: false,
            may_arrive: false,
            stored: false,
            void_stored: false,
            disputed: false,
            as_it_was: false,
            is_stale: false,
            reported: false,
            uploads_again: 0,
        }
    }

    /// Returns whether the post cannot be in the log, and is still to be sent.
    fn is_unsent(&self) -> bool {
        self.item.number.is_none() && self.item.void.is_none() && !self.unchecked
    }

    /// Removes the number, and moves the post to `writer`.
    fn unbind(&mut self, writer: WriterId) {
        self.item.writer = writer;
        self.item.number = None;
        self.item.draft.state.sealed = None;
        self.item.draft.state.is_yielding = false;
        self.is_stale = false;
        self.may_arrive = false;
        (self.unchecked, self.stored, self.disputed, self.as_it_was) = (false, false, false, false);
    }
}

/// A post that has its outcome and is still shown.
#[derive(Debug, Clone)]
struct Kept {
    item: Item,
    outcome: Outcome,
}

impl Kept {
    fn is_shown(&self, hidden_ms: u64) -> bool {
        self.expires_ms().is_none_or(|at_ms| hidden_ms < at_ms)
    }

    /// Returns when a refused post disappears.
    fn expires_ms(&self) -> Option<u64> {
        match self.outcome {
            Outcome::Refused(_) => self.item.draft.state.lifetime.as_ref()?.at_ms,
            Outcome::Posted { .. } => None,
        }
    }
}

/// The conversation's current stream, as far as posts are concerned.
#[derive(Debug, Clone)]
struct Stream {
    writer: WriterId,
    is_opened: bool,
    /// The client has requested the next field.
    confirming: bool,
    /// The writer's last number at the server, and the head of the log, from a linearizable read
    /// that began after the stream.
    confirmed: Option<(PostNo, Seq)>,
    /// Whether the client has every event up to the confirmed head.
    seen_all: bool,
    /// The server keeps the stream open, although the account has left.
    retracts: bool,
    /// Lower numbers were sent on this stream.
    next: PostNo,
    /// Sent and unanswered, in order.
    in_flight: VecDeque<InFlight>,
    /// A post was refused temporarily. Once all posts in flight are answered, sending starts again
    /// at the first unanswered one.
    rewinding: bool,
    retry_at_ms: u64,
    /// Until then, only retractions and voids are sent.
    quota_until_ms: Option<u64>,
    refusals: u32,
}

#[derive(Debug, Clone, Copy)]
struct InFlight {
    number: PostNo,
    /// The first unanswered number when this post was sent. The server had answered all lower ones.
    first: PostNo,
    /// As the post was sent. A void may have replaced it since.
    needs_quota: bool,
}

/// A pending post, as the timeline shows it.
#[derive(Debug, Clone, Copy)]
pub struct Pending<'a> {
    pub local: LocalId,
    pub tag: Option<PostTag>,
    pub draft: &'a Draft,
    /// When the post was queued, in milliseconds of the Unix epoch.
    pub created_ms: u64,
    pub delivery: Delivery,
    /// Present if the post is in the log and its event has not arrived yet.
    pub seq: Option<Seq>,
}

impl Pending<'_> {
    /// Returns the reason, if the backend's moderation has refused the post. It may be empty.
    pub fn moderation_reason(&self) -> Option<&str> {
        match self.delivery {
            Delivery::Refused(ErrorCode::Forbidden) => self.draft.state.moderation.as_deref(),
            _ => None,
        }
    }
}

#[derive(Debug, Clone)]
pub struct Outbox {
    writer: WriterId,
    verified: bool,
    /// False if no post is deferred, which saves a pass through all posts at each step.
    may_have_deferred: bool,
    privacy: Privacy,
    limit: usize,
    window: usize,
    last_numbers: BTreeMap<WriterId, PostNo>,
    entries: VecDeque<Entry>,
    /// Posts whose files the server may not have yet, ascending by local id.
    waiting: Vec<Entry>,
    kept: BTreeMap<LocalId, Kept>,
    /// The app does not see the refused posts that expire up to this time.
    hidden_ms: u64,
    /// Boxed, because few of an account's conversations have a stream.
    stream: Option<Box<Stream>>,
}

impl Outbox {
    /// Creates an empty outbox for at most `limit` queued posts.
    pub fn new(writer: WriterId, limit: usize) -> Self {
        Self {
            writer,
            verified: false,
            may_have_deferred: false,
            privacy: Privacy::Plain,
            limit,
            window: limits::UNANSWERED_POSTS,
            last_numbers: BTreeMap::new(),
            entries: VecDeque::new(),
            waiting: Vec::new(),
            kept: BTreeMap::new(),
            hidden_ms: 0,
            stream: None,
        }
    }

    /// Restores a post from the store. The caller restores them in the order of their local ids.
    pub fn restore_item(&mut self, mut item: Item, refused: Option<ErrorCode>) {
        self.may_have_deferred |= item.draft.state.deferred.is_some();
        if let Some(code) = refused {
            self.kept.insert(item.local, Kept { item, outcome: Outcome::Refused(code) });
            return;
        }
        if item.number.is_none() {
            item.writer = self.writer;
        }
        // The app knows that the post was refused. The number still has to be used up.
        let refused = item.void.filter(|code| *code != ErrorCode::Cancelled);
        if let Some(code) = refused {
            self.kept.insert(item.local, Kept { item: item.clone(), outcome: Outcome::Refused(code) });
        }
        let reported = refused.is_some();
        let waits = item.number.is_none() && item.void.is_none() && item.draft.needs_upload();
        let entry = Entry { unchecked: true, stored: true, void_stored: true, reported, ..Entry::new(item) };
        if waits {
            self.waiting.push(entry);
        } else {
            self.entries.insert(yielding::restored_index(&self.entries, &entry.item), entry);
        }
    }

    pub fn restore_number(&mut self, writer: WriterId, last: PostNo) {
        self.last_numbers.insert(writer, last);
    }

    pub fn writer(&self) -> WriterId {
        self.writer
    }

    /// Returns all posts without a final answer.
    fn all(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter().chain(&self.waiting)
    }

    /// Returns the number of posts whose outcome was not reported yet.
    pub fn queued(&self) -> usize {
        self.all().filter(|entry| !entry.reported).count()
    }

    /// Returns whether every post is answered and every number is used up.
    pub fn is_empty(&self) -> bool {
        self.all().next().is_none()
    }

    /// Returns whether there is any post, also a refused one or one that waits for its event.
    pub(crate) fn has_rows(&self) -> bool {
        !self.is_empty() || !self.kept.is_empty()
    }

    /// Returns whether a post of an earlier run may already be in the log. The client must then
    /// read the log from its cursor, without skipping a part.
    pub fn is_unchecked(&self) -> bool {
        self.all().any(|entry| entry.unchecked)
    }

    pub fn in_flight(&self) -> usize {
        self.stream.as_ref().map_or(0, |stream| stream.in_flight.len())
    }

    /// Returns the posts to show after the events of the log, in the order in which they were
    /// queued.
    pub fn pending(&self) -> Vec<Pending<'_>> {
        let mut pending: Vec<Pending<'_>> = Vec::new();
        for entry in self.all().filter(|entry| !entry.reported && entry.item.void.is_none()) {
            let delivery = if entry.item.number.is_some() { Delivery::Sent } else { Delivery::Queued };
            pending.push(item_view(&entry.item, delivery, None));
        }
        for kept in self.kept.values().filter(|kept| kept.is_shown(self.hidden_ms)) {
            let (delivery, seq) = match kept.outcome {
                Outcome::Posted { seq, .. } => (Delivery::Posted, Some(seq)),
                Outcome::Refused(code) => (Delivery::Refused(code), None),
            };
            pending.push(item_view(&kept.item, delivery, seq));
        }
        pending.sort_by_key(|item| item.local);
        pending
    }
}

fn item_view(item: &Item, delivery: Delivery, seq: Option<Seq>) -> Pending<'_> {
    Pending { local: item.local, tag: item.tag, draft: &item.draft, created_ms: item.created_ms, delivery, seq }
}
