//! An open conversation: its newest events, its removed members, and how far the other members have
//! received and read.
//!
//! There is one [`Live`] for each conversation that a client of this node has open. The state
//! writer appends events to its *ring*, a bounded queue in memory. Each stream copies what it has
//! room for, at its own pace; there is no queue for each client.

use std::borrow::Borrow;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Deref;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use rove_protocol::frame::put_frame;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::registry::{FrameType, Role};

use crate::command::Effect;
use crate::conversation::read;

/// Limit of events in the ring: several writes of a very busy conversation. Slower streams read
/// from the store, which still has these events in memory.
const RING_EVENTS: usize = 256;
/// Limit of bytes in the ring: four replay queues ([`rove_protocol::limits::REPLAY_QUEUE`]). A
/// stream copies at most one of them at once.
const RING_BYTES: usize = 64 * 1024;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Positions {
    /// The last seq that one of the member's devices has received.
    pub(super) delivered: Seq,
    pub(super) read: Seq,
    version: u64,
}

/// The last two events that have removed an account since the conversation was opened here; 0 if
/// there is none. They stay when the account returns, because its stream may not have seen them.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Removals {
    pub(super) last: Seq,
    pub(super) before: Seq,
    is_back: bool,
}

#[derive(Debug)]
struct Inner<T> {
    /// Encoded `Event` frames, each with the time of its publication, and with its message if it is
    /// an edit or a reaction. The last one is that of `head`.
    ring: VecDeque<(Bytes, T, Option<Seq>)>,
    ring_bytes: usize,
    /// The last seq published since the conversation was opened here; 0 if there is none.
    head: Seq,
    removals: BTreeMap<AccountId, Removals>,
    /// The hidden events of accounts whose blocks have changed since the conversation was opened
    /// here.
    hidden: BTreeMap<AccountId, Vec<(Seq, Seq)>>,
    /// Whether the members show each other their receipts. `None` until it is known.
    mutual: Option<bool>,
    /// Also of accounts that have left, so that no position moves back when they return.
    positions: BTreeMap<AccountId, Positions>,
    positions_version: u64,
}

#[derive(Debug, PartialEq, Eq)]
pub struct Tail<T> {
    /// Encoded frames, in order, starting with `after + 1`, each with the time of its publication.
    pub frames: Vec<(Bytes, T)>,
    pub head: Seq,
    /// Whether `after + 1` is older than the ring and must be read from the store.
    pub missed: bool,
}

/// `T` is the time of a publication. The shell wakes the streams after each change.
#[derive(Debug)]
pub struct Live<T> {
    inner: Mutex<Inner<T>>,
    /// Whether a stream sends receipts. Large groups have none.
    receipts: AtomicBool,
    /// Whether the partition's state was replaced by a newer one. No more events follow then.
    ended: AtomicBool,
}

impl<T> Default for Live<T> {
    fn default() -> Self {
        let inner = Inner {
            ring: VecDeque::new(),
            ring_bytes: 0,
            head: Seq(0),
            removals: BTreeMap::new(),
            hidden: BTreeMap::new(),
            mutual: None,
            positions: BTreeMap::new(),
            positions_version: 0,
        };
        Self { inner: Mutex::new(inner), receipts: AtomicBool::new(false), ended: AtomicBool::new(false) }
    }
}

impl<T: Copy> Live<T> {
    fn lock(&self) -> MutexGuard<'_, Inner<T>> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Closes every stream: the partition's state was replaced. Clients reopen the conversation.
    pub fn end(&self) {
        self.ended.store(true, Ordering::Release);
    }

    pub fn has_ended(&self) -> bool {
        self.ended.load(Ordering::Acquire)
    }

    fn push(&self, seq: Seq, frame: Bytes, now: T, message: Option<Seq>) {
        let inner = &mut *self.lock();
        if !inner.ring.is_empty() && seq != inner.head.next() {
            // Not expected, because events arrive in order. The store still has every event.
            inner.ring.clear();
            inner.ring_bytes = 0;
        }
        inner.head = seq;
        inner.ring_bytes += frame.len();
        inner.ring.push_back((frame, now, message));
        while inner.ring.len() > RING_EVENTS || (inner.ring_bytes > RING_BYTES && inner.ring.len() > 1) {
            if let Some((oldest, ..)) = inner.ring.pop_front() {
                inner.ring_bytes -= oldest.len();
            }
        }
    }

    /// Forgets all events. Streams read them from the store.
    fn forget(&self) {
        let inner = &mut *self.lock();
        inner.ring.clear();
        inner.ring_bytes = 0;
    }

    /// Returns the events after `after`: at most `max_bytes`, but at least one if there is any.
    pub fn tail(&self, after: Seq, max_bytes: usize) -> Tail<T> {
        self.tail_for(after, max_bytes, |_| true)
    }

    /// Like [`Live::tail`], but stops before a change of a message that the reader may not see.
    pub(super) fn tail_for(&self, after: Seq, max_bytes: usize, may_see: impl Fn(Seq) -> bool) -> Tail<T> {
        let inner = self.lock();
        if inner.head <= after {
            return Tail { frames: Vec::new(), head: inner.head, missed: false };
        }
        let first = inner.head.0 + 1 - inner.ring.len() as u64;
        if after.0 + 1 < first {
            return Tail { frames: Vec::new(), head: inner.head, missed: true };
        }
        let mut bytes = 0;
        let skip = usize::try_from(after.0 + 1 - first).unwrap_or(usize::MAX);
        let frames = inner.ring.iter().skip(skip).take_while(|(frame, _, message)| {
            let fits = bytes == 0 || bytes + frame.len() <= max_bytes;
            bytes += frame.len();
            fits && message.is_none_or(&may_see)
        });
        Tail {
            frames: frames.map(|(frame, time, _)| (frame.clone(), *time)).collect(),
            head: inner.head,
            missed: false,
        }
    }

    pub fn head(&self) -> Seq {
        self.lock().head
    }

    fn members(&self, seq: Seq, changes: &[(AccountId, Role)]) {
        let inner = &mut *self.lock();
        for (account, role) in changes {
            if *role == Role::None {
                let removals = inner.removals.entry(*account).or_default();
                *removals = Removals { last: seq, before: removals.last, is_back: false };
            } else if let Some(removals) = inner.removals.get_mut(account) {
                removals.is_back = true;
            }
        }
    }

    /// Returns the event that removed the account since the conversation was opened here, unless
    /// the account is back.
    pub fn gone(&self, account: AccountId) -> Option<Seq> {
        self.lock().removals.get(&account).filter(|removals| !removals.is_back).map(|removals| removals.last)
    }

    pub(super) fn removals(&self, account: AccountId) -> Removals {
        self.lock().removals.get(&account).copied().unwrap_or_default()
    }

    fn hide(&self, account: AccountId, hidden: &[(Seq, Seq)]) {
        self.lock().hidden.insert(account, hidden.to_vec());
    }

    /// Returns the hidden events of the account, if they have changed since the conversation was
    /// opened here.
    pub(super) fn hidden(&self, account: AccountId) -> Option<Vec<(Seq, Seq)>> {
        self.lock().hidden.get(&account).cloned()
    }

    fn set_mutual(&self, mutual: bool) {
        self.lock().mutual = Some(mutual);
    }

    /// Records whether the members show each other their receipts, as read from the store. A change
    /// that was published before counts more.
    pub(super) fn found_mutual(&self, mutual: bool) {
        self.lock().mutual.get_or_insert(mutual);
    }

    pub fn is_mutual(&self) -> bool {
        self.lock().mutual.unwrap_or(false)
    }

    pub(super) fn want_receipts(&self) {
        self.receipts.store(true, Ordering::Relaxed);
    }

    /// Raises the positions of a member. Returns whether a stream may have a receipt to send.
    pub fn mark(&self, account: AccountId, delivered: Seq, read: Seq) -> bool {
        if !self.receipts.load(Ordering::Relaxed) {
            return false;
        }
        let inner = &mut *self.lock();
        let mark = inner.positions.entry(account).or_default();
        let read = read.max(mark.read);
        let delivered = delivered.max(mark.delivered).max(read);
        if (delivered, read) == (mark.delivered, mark.read) {
            return false;
        }
        inner.positions_version += 1;
        *mark = Positions { delivered, read, version: inner.positions_version };
        true
    }

    /// Returns the newest version, and the positions of other accounts that changed after
    /// `version`.
    pub(super) fn marks_since(&self, version: u64, except: AccountId) -> (Vec<(AccountId, Positions)>, u64) {
        let inner = self.lock();
        if inner.positions_version <= version {
            return (Vec::new(), inner.positions_version);
        }
        let is_member = |account: &AccountId| inner.removals.get(account).is_none_or(|removals| removals.is_back);
        let rose = inner
            .positions
            .iter()
            .filter(|(account, mark)| mark.version > version && **account != except && is_member(account));
        (rose.map(|(account, mark)| (*account, *mark)).collect(), inner.positions_version)
    }
}

/// Passes the effects of one write of the state to the open conversations. `L` is the shell's
/// pointer to a [`Live`].
#[derive(Debug)]
pub struct Publication<L, T> {
    now: T,
    changed: BTreeMap<ConversationId, L>,
    /// The last event of each conversation. A change of members that follows belongs to it.
    seqs: BTreeMap<ConversationId, Seq>,
}

impl<L: Deref<Target: Borrow<Live<T>>>, T: Copy> Publication<L, T> {
    pub fn new(now: T) -> Self {
        Self { now, changed: BTreeMap::new(), seqs: BTreeMap::new() }
    }

    /// Passes on the next effect. `find` returns a conversation if it is open.
    pub fn add(&mut self, effect: &Effect, find: impl FnOnce(ConversationId) -> Option<L>) {
        let id = match *effect {
            Effect::Event { conversation, seq, .. } => {
                self.seqs.insert(conversation, seq);
                conversation
            }
            Effect::Members { conversation, .. }
            | Effect::Erased { conversation }
            | Effect::Read { conversation, .. }
            | Effect::Own { conversation, .. }
            | Effect::Consent { conversation, .. } => conversation,
            Effect::Answer { .. }
            | Effect::Shared { .. }
            | Effect::Privacy { .. }
            | Effect::FilesAttached { .. }
            | Effect::FilesFreed { .. }
            | Effect::EventListed { .. }
            | Effect::Purged => return,
        };
        let pointer = match self.changed.entry(id) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(vacant) => {
                let Some(found) = find(id) else { return };
                vacant.insert(found)
            }
        };
        let live: &Live<T> = (**pointer).borrow();
        match effect {
            Effect::Event { seq, body, .. } => {
                let mut frame = Vec::with_capacity(body.len() + 8);
                put_frame(FrameType::Event, body, &mut frame);
                live.push(*seq, frame.into(), self.now, read::message_of(body));
            }
            Effect::Members { changes, .. } => live.members(self.seqs.get(&id).copied().unwrap_or_default(), changes),
            Effect::Erased { .. } => live.forget(),
            Effect::Read { account, read, .. } => _ = live.mark(*account, *read, *read),
            Effect::Own { account, hidden, .. } => live.hide(*account, hidden),
            Effect::Consent { consent, .. } => live.set_mutual(consent.is_mutual()),
            _ => {}
        }
    }

    /// Returns the conversations whose streams must be woken.
    pub fn changed(&self) -> &BTreeMap<ConversationId, L> {
        &self.changed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(byte: u8, length: usize) -> Bytes {
        Bytes::from(vec![byte; length])
    }

    #[test]
    fn a_stream_gets_the_next_events_that_it_has_room_for() {
        let live = Live::<u64>::default();
        let now = 0;
        for seq in 5..=9u8 {
            live.push(Seq(seq.into()), frame(seq, 10), now, None);
        }
        let tail = live.tail(Seq(6), 25);
        assert_eq!(tail, Tail { frames: vec![(frame(7, 10), now), (frame(8, 10), now)], head: Seq(9), missed: false });
        assert_eq!(live.tail(Seq(8), 1).frames, vec![(frame(9, 10), now)], "one event always fits");
        assert_eq!(live.tail(Seq(9), 100), Tail { frames: Vec::new(), head: Seq(9), missed: false });
    }

    #[test]
    fn a_cursor_older_than_the_ring_is_reported() {
        let live = Live::<u64>::default();
        live.push(Seq(5), frame(5, 10), 0, None);
        assert!(live.tail(Seq(3), 100).missed);
        assert!(!live.tail(Seq(4), 100).missed);
        assert!(!Live::<u64>::default().tail(Seq(3), 100).missed);
    }

    #[test]
    fn the_ring_is_bounded_in_events_and_in_bytes() {
        let live = Live::<u64>::default();
        for seq in 1..=1_000 {
            live.push(Seq(seq), frame(1, 1), 0, None);
        }
        assert_eq!(live.lock().ring.len(), RING_EVENTS);
        for seq in 1_001..=1_010 {
            live.push(Seq(seq), frame(1, 30_000), 0, None);
        }
        let inner = live.lock();
        assert!(inner.ring_bytes <= RING_BYTES);
        assert_eq!(inner.ring_bytes, inner.ring.iter().map(|(frame, ..)| frame.len()).sum::<usize>());
    }

    #[test]
    fn positions_only_rise_and_are_reported_once_to_others() {
        let live = Live::<u64>::default();
        let alice = AccountId(1);
        let bob = AccountId(2);
        assert!(!live.mark(alice, Seq(3), Seq(1)), "no stream sends receipts");
        live.want_receipts();
        assert!(live.mark(alice, Seq(3), Seq(1)));
        assert!(!live.mark(alice, Seq(2), Seq(1)));
        assert_eq!(live.marks_since(0, alice).0, Vec::new());
        let (marks, version) = live.marks_since(0, bob);
        assert_eq!((marks[0].0, marks[0].1.delivered, marks[0].1.read), (alice, Seq(3), Seq(1)));
        assert_eq!(live.marks_since(version, bob).0, Vec::new());
        live.mark(alice, Seq(0), Seq(7));
        assert_eq!(live.marks_since(version, bob).0[0].1.delivered, Seq(7), "a read event counts as delivered");
    }

    #[test]
    fn a_former_member_has_no_receipt_and_returns_with_its_position() {
        let live = Live::<u64>::default();
        let bob = AccountId(2);
        live.want_receipts();
        live.mark(bob, Seq(2), Seq(2));
        live.members(Seq(4), &[(bob, Role::None)]);
        live.mark(bob, Seq(3), Seq(0));
        assert_eq!(live.marks_since(0, AccountId(1)).0, []);
        live.members(Seq(5), &[(bob, Role::Member)]);
        live.mark(bob, Seq(5), Seq(0));
        assert_eq!(live.marks_since(0, AccountId(1)).0[0].1.read, Seq(2));
    }

    #[test]
    fn a_member_that_returns_is_not_gone() {
        let live = Live::<u64>::default();
        let bob = AccountId(2);
        live.members(Seq(4), &[(bob, Role::None)]);
        assert_eq!(live.gone(bob), Some(Seq(4)));
        live.members(Seq(5), &[(bob, Role::Member)]);
        assert_eq!(live.gone(bob), None);
    }
}
