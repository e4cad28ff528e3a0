//! The state of one session for the fan-out: its changed conversations, its open ones, and how to
//! wake it.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use parking_lot::Mutex;
use rove_core::fanout::Held;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, SessionId};
use rove_protocol::registry::ErrorCode;
use tokio::sync::Notify;

use crate::edge::profiles::ChangedProfiles;

/// Limit of a dirty set. A session with more changes checks all of its conversations.
const DIRTY: usize = 1_024;

pub(crate) trait Link: Send + Sync {
    fn close(&self, code: ErrorCode, reason: &str);
    fn datagram(&self, datagram: Bytes);
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Dirty {
    pub(crate) conversations: BTreeSet<ConversationId>,
    /// Whether there were too many changes to list. Then everything after the inbox cursors is
    /// checked.
    pub(crate) all: bool,
    pub(crate) version: u64,
}

#[derive(Debug, Default)]
struct Inbox {
    listening: bool,
    dirty: Dirty,
}

/// An authenticated session, or a notification stream.
pub(crate) struct Subscriber {
    pub(crate) session: SessionId,
    pub(crate) account: AccountId,
    pub(crate) device: DeviceId,
    pub(crate) link: Box<dyn Link>,
    /// Notified when the inbox has changed.
    pub(crate) inbox_wake: Notify,
    pub(crate) presence_wake: Notify,
    /// Notified when other accounts may show their presence to this one than before.
    pub(crate) watch_again: Notify,
    /// The accounts that the client wants to watch.
    /// Locked during a check, so that an older result never replaces a newer one.
    pub(crate) watched: tokio::sync::Mutex<BTreeSet<AccountId>>,
    pub(crate) profiles: ChangedProfiles,
    inbox: Mutex<Inbox>,
    open: Mutex<BTreeMap<ConversationId, (Held, usize)>>,
}

impl Subscriber {
    pub(crate) fn new(session: SessionId, account: AccountId, device: DeviceId, link: Box<dyn Link>) -> Self {
        Self {
            session,
            account,
            device,
            link,
            inbox_wake: Notify::new(),
            presence_wake: Notify::new(),
            watch_again: Notify::new(),
            watched: tokio::sync::Mutex::default(),
            profiles: ChangedProfiles::default(),
            inbox: Mutex::default(),
            open: Mutex::default(),
        }
    }

    /// Starts to collect changes for the inbox stream.
    pub(crate) fn listen(&self) {
        *self.inbox.lock() = Inbox { listening: true, dirty: Dirty::default() };
    }

    pub(crate) fn stop_listening(&self) {
        *self.inbox.lock() = Inbox::default();
    }

    /// Marks a conversation as changed. Returns false if there is no inbox stream.
    pub(crate) fn mark(&self, conversation: ConversationId) -> bool {
        let inbox = &mut *self.inbox.lock();
        if !inbox.listening {
            return false;
        }
        inbox.dirty.version += 1;
        if !inbox.dirty.all && inbox.dirty.conversations.insert(conversation) && inbox.dirty.conversations.len() > DIRTY
        {
            inbox.dirty.conversations = BTreeSet::new();
            inbox.dirty.all = true;
        }
        true
    }

    /// Marks every conversation as changed, if there is an inbox stream.
    pub(crate) fn mark_all(&self) {
        let inbox = &mut *self.inbox.lock();
        if inbox.listening {
            inbox.dirty.version += 1;
            inbox.dirty.conversations = BTreeSet::new();
            inbox.dirty.all = true;
        }
    }

    pub(crate) fn take_dirty(&self) -> Dirty {
        let inbox = &mut *self.inbox.lock();
        let version = inbox.dirty.version;
        std::mem::replace(&mut inbox.dirty, Dirty { version, ..Dirty::default() })
    }

    pub(crate) fn inbox_version(&self) -> u64 {
        self.inbox.lock().dirty.version
    }

    pub(crate) fn opened(&self, conversation: ConversationId, held: Held) {
        let mut open = self.open.lock();
        let (how, streams) = open.entry(conversation).or_insert((held, 0));
        *how = held;
        *streams += 1;
    }

    pub(crate) fn closed(&self, conversation: ConversationId) {
        let mut open = self.open.lock();
        if let Some((_, streams)) = open.get_mut(&conversation) {
            *streams -= 1;
            if *streams == 0 {
                open.remove(&conversation);
            }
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
    fn a_conversation_that_changes_often_is_reported_once() {
        let (subscriber, _) = subscriber(1, 1, 1);
        assert!(!subscriber.mark(conversation(1)), "there is no inbox stream");
        subscriber.listen();
        for _ in 0..5 {
            assert!(subscriber.mark(conversation(1)));
        }
        let dirty = subscriber.take_dirty();
        assert_eq!((dirty.conversations.len(), dirty.all, dirty.version), (1, false, 5));
        assert_eq!(subscriber.take_dirty(), Dirty { version: 5, ..Dirty::default() });
    }

    #[test]
    fn the_dirty_set_is_bounded() {
        let (subscriber, _) = subscriber(1, 1, 1);
        subscriber.listen();
        for id in 0..5_000 {
            subscriber.mark(conversation(id));
        }
        let dirty = subscriber.take_dirty();
        assert!(dirty.all && dirty.conversations.len() <= DIRTY);
        assert!(!subscriber.take_dirty().all);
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
