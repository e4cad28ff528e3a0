//! Lets typing notices wait for a session's next packet (decision "Typing waits for a packet").
//!
//! One task sends the notices that no packet has taken along. A timer in each session would wake
//! its task once more for every notice.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::message::{Message as _, Typing};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::{Hub, Subscriber};

/// How long a notice waits at least. A person often reads a message and begins to answer at once,
/// and the receipt takes up to 20 ms and a round of the log.
const WAIT: Duration = Duration::from_millis(30);
/// The least time between two looks at the waiting notices.
const STEP: Duration = Duration::from_millis(20);
/// Limit of the notices that wait for one session. More fill a packet of their own.
const WAITING: usize = 32;

/// The notices for one session: the newest of each account in each conversation.
#[derive(Default)]
pub(crate) struct WaitingNotices(Mutex<Vec<((ConversationId, AccountId), Bytes)>>);

/// The sessions that have had a first notice, in the order in which they are due.
#[derive(Default)]
pub(super) struct TypingQueue {
    sessions: Mutex<VecDeque<(Instant, Weak<Subscriber>)>>,
    added: Notify,
}

impl Subscriber {
    /// Gives the waiting notices to the connection. Call it when a packet leaves anyway.
    pub(crate) fn send_typing(&self) {
        // Under the lock, so that a newer notice cannot overtake these.
        for (_, notice) in self.typing.0.lock().drain(..) {
            self.link.datagram(notice);
        }
    }
}

impl Hub {
    pub(super) fn queue_typing<'a>(&self, typing: &Typing, sessions: impl Iterator<Item = &'a Arc<Subscriber>>) {
        let key = (typing.conversation, typing.account);
        let notice = Bytes::from(typing.to_frame());
        for session in sessions {
            let mut waiting = session.typing.0.lock();
            if waiting.is_empty() {
                self.typing.add(session);
            }
            waiting.retain(|(other, _)| *other != key);
            waiting.push((key, notice.clone()));
            let is_full = waiting.len() >= WAITING;
            drop(waiting);
            if is_full {
                session.send_typing();
            }
        }
    }

    /// Sends the notices that are due. Never returns.
    pub(in crate::edge) async fn send_due_typing(&self) {
        let queue = &self.typing;
        loop {
            let due = queue.sessions.lock().front().map(|(due, _)| *due);
            match due {
                Some(due) => tokio::time::sleep_until(due.max(Instant::now() + STEP)).await,
                None => queue.added.notified().await,
            }
            let now = Instant::now();
            while let Some(session) = queue.take_due(now) {
                session.upgrade().inspect(|session| session.send_typing());
                tokio::task::coop::consume_budget().await;
            }
        }
    }
}

impl TypingQueue {
    fn add(&self, session: &Arc<Subscriber>) {
        let mut sessions = self.sessions.lock();
        sessions.push_back((Instant::now() + WAIT, Arc::downgrade(session)));
        if sessions.len() == 1 {
            self.added.notify_one();
        }
    }

    fn take_due(&self, now: Instant) -> Option<Weak<Subscriber>> {
        let mut sessions = self.sessions.lock();
        if sessions.front()?.0 <= now { sessions.pop_front().map(|(_, session)| session) } else { None }
    }
}
