//! The state of one session for the fan-out: its changed conversations, its open ones, and how to
//! wake it.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use parking_lot::Mutex;
use rove_core::fanout::Held;
use rove_core::inbox::{Change, Dirty, Inbox, Located, Published, Step, Taken};
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, PartitionId, SessionId};
use rove_protocol::registry::ErrorCode;
use tokio::sync::Notify;

use super::doubts::Doubts;
use super::typing::WaitingNotices;
use crate::edge::requests::profiles::ChangedProfiles;

pub trait Link: Send + Sync {
    fn close(&self, code: ErrorCode, reason: &str);
    fn datagram(&self, datagram: Bytes);
}

/// An authenticated session, or a notification stream.
pub struct Subscriber {
    pub(crate) session: SessionId,
    pub(crate) account: AccountId,
    pub(crate) device: DeviceId,
    pub(crate) link: Box<dyn Link>,
    /// Notified when the dirty set is due earlier than before.
    pub(crate) inbox_wake: Notify,
    pub(crate) presence_wake: Notify,
    /// Notified when other accounts may show their presence to this one than before.
    pub(crate) watch_again: Doubts,
    /// The accounts that the client wants to watch.
    /// Locked during a check, so that an older result never replaces a newer one.
    pub(crate) watched: tokio::sync::Mutex<BTreeSet<AccountId>>,
    pub(crate) profiles: ChangedProfiles,
    pub(super) typing: WaitingNotices,
    /// `None` without an inbox stream.
    dirty: Mutex<Option<Dirty>>,
    open: Mutex<BTreeMap<ConversationId, (Held, usize)>>,
}

impl Subscriber {
    pub fn new(session: SessionId, account: AccountId, device: DeviceId, link: Box<dyn Link>) -> Self {
        Self {
            session,
            account,
            device,
            link,
            inbox_wake: Notify::new(),
            presence_wake: Notify::new(),
            watch_again: Doubts::default(),
            watched: tokio::sync::Mutex::default(),
            profiles: ChangedProfiles::default(),
            typing: WaitingNotices::default(),
            dirty: Mutex::default(),
            open: Mutex::default(),
        }
    }

    /// Starts to collect changes for the inbox stream.
    pub fn listen(&self, now_ms: u64) {
        *self.dirty.lock() = Some(Dirty::new(now_ms));
    }

    pub(crate) fn stop_listening(&self) {
        *self.dirty.lock() = None;
    }

    /// Marks a conversation as changed, if there is an inbox stream. Returns whether to wake it.
    pub fn mark(&self, located: Located, change: Change, now_ms: u64) -> bool {
        // `held` is read under the lock, so that a later `end_wait` finds this change.
        self.dirty.lock().as_mut().is_some_and(|dirty| dirty.mark(located, change, self.held(located.1), now_ms))
    }

    /// Marks a whole partition as changed, if there is an inbox stream.
    pub(crate) fn mark_partition(&self, partition: PartitionId) {
        if let Some(dirty) = &mut *self.dirty.lock() {
            dirty.mark_partition(partition);
        }
    }

    pub(crate) fn poll(&self, inbox: &mut Inbox, published: &Published, now_ms: u64) -> Step {
        self.dirty.lock().as_mut().map_or(Step::Wait(None), |dirty| inbox.poll(dirty, published, now_ms))
    }

    pub(crate) fn take_dirty(&self, now_ms: u64) -> Taken {
        self.dirty.lock().as_mut().map(|dirty| dirty.take(now_ms)).unwrap_or_default()
    }

    pub(crate) fn inbox_version(&self, now_ms: u64) -> u64 {
        self.dirty.lock().as_ref().map_or(0, |dirty| dirty.version(now_ms))
    }

    pub fn opened(&self, conversation: ConversationId, held: Held) {
        let mut open = self.open.lock();
        let (how, streams) = open.entry(conversation).or_insert((held, 0));
        *how = held;
        *streams += 1;
    }

    pub(crate) fn closed(&self, conversation: ConversationId) {
        let mut open = self.open.lock();
        if let Some((how, streams)) = open.get_mut(&conversation) {
            *streams -= 1;
            if *streams == 0 {
                open.remove(&conversation);
            } else if matches!(how, Held::Quiet(..)) {
                // The quiet stream may be the one that has ended. Otherwise its next mark tells.
                *how = Held::Live;
            }
        }
        drop(open);
        self.end_wait(conversation);
    }

    /// Changes how the session has a conversation open.
    pub fn hold(&self, conversation: ConversationId, held: Held) {
        self.open.lock().entry(conversation).and_modify(|(how, _)| *how = held);
        if !matches!(held, Held::Quiet(..)) {
            self.end_wait(conversation);
        }
    }

    fn end_wait(&self, conversation: ConversationId) {
        if self.dirty.lock().as_mut().is_some_and(|dirty| dirty.end_wait(conversation)) {
            self.inbox_wake.notify_one();
        }
    }

    /// Returns how the session gets the events of a conversation.
    pub(crate) fn held(&self, conversation: ConversationId) -> Held {
        self.open.lock().get(&conversation).map_or(Held::Closed, |(held, _)| *held)
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::sync::Arc;

    use rove_core::command::Actor;
    use rove_protocol::ids::Seq;

    use super::*;

    #[derive(Default)]
    pub(crate) struct Fake {
        pub(crate) closed: Mutex<Option<ErrorCode>>,
        pub(crate) datagrams: Mutex<Vec<Bytes>>,
    }

    impl Link for Arc<Fake> {
        fn close(&self, code: ErrorCode, _reason: &str) {
            *self.closed.lock() = Some(code);
        }
        fn datagram(&self, datagram: Bytes) {
            self.datagrams.lock().push(datagram);
        }
    }

    pub(crate) fn subscriber(id: u64, account: u64, device: u64) -> (Arc<Subscriber>, Arc<Fake>) {
        let fake = Arc::new(Fake::default());
        let link = Box::new(fake.clone());
        (Arc::new(Subscriber::new(SessionId(id), AccountId(account), DeviceId(device), link)), fake)
    }

    fn conversation(id: u16) -> ConversationId {
        let mut bytes = [0; 16];
        bytes[..2].copy_from_slice(&id.to_be_bytes());
        ConversationId(bytes)
    }

    #[test]
    fn only_an_inbox_stream_is_woken_and_only_once() {
        let (subscriber, _) = subscriber(1, 1, 1);
        let mark = || subscriber.mark((PartitionId(1), conversation(1)), Change::Post, 0);
        assert!(!mark());
        subscriber.listen(0);
        assert_eq!([mark(), mark()], [true, false]);
        assert_eq!(subscriber.take_dirty(0).conversations.len(), 1);
    }

    #[test]
    fn the_entry_of_a_stream_is_due_when_its_quiet_ends() {
        let (subscriber, _) = subscriber(1, 1, 1);
        let quiet = |read| Held::Quiet(Actor { account: AccountId(1), device: DeviceId(1) }, Seq(read));
        subscriber.listen(0);
        subscriber.opened(conversation(1), quiet(0));
        subscriber.hold(conversation(1), quiet(5));
        subscriber.mark((PartitionId(1), conversation(1)), Change::Read(Seq(5)), 2_000);
        assert_eq!(subscriber.inbox_version(9_000), 0);
        subscriber.hold(conversation(1), Held::Live);
        assert_eq!(subscriber.inbox_version(9_000), 1);
    }

    #[test]
    fn rove_6_5_4_the_quiet_of_a_stream_does_not_outlast_it() {
        let (subscriber, _) = subscriber(1, 1, 1);
        subscriber.listen(0);
        subscriber.opened(conversation(1), Held::Live);
        subscriber.opened(conversation(1), Held::Quiet(Actor { account: AccountId(1), device: DeviceId(1) }, Seq(5)));
        subscriber.closed(conversation(1));
        subscriber.mark((PartitionId(1), conversation(1)), Change::Read(Seq(5)), 2_000);
        assert_eq!(subscriber.inbox_version(9_000), 1);
    }

    #[test]
    fn a_conversation_open_twice_is_open_until_both_streams_are_gone() {
        let (subscriber, _) = subscriber(1, 1, 1);
        subscriber.opened(conversation(1), Held::Live);
        subscriber.opened(conversation(1), Held::Live);
        subscriber.closed(conversation(1));
        assert_eq!(subscriber.held(conversation(1)), Held::Live);
        subscriber.closed(conversation(1));
        assert_eq!(subscriber.held(conversation(1)), Held::Closed);
    }
}
