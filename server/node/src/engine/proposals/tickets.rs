//! Finds the caller that waits for an answer.
//!
//! Each command has a ticket: a number in its [`Origin`] that is unique on this node for ever,
//! because its upper bits are the node's [`Life`]. So an answer that is replayed after a restart
//! never reaches a wrong caller.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use parking_lot::Mutex;
use rove_core::cluster::life::Life;
use rove_core::command::{ConversationOutcome, Origin};
use rove_core::directory::DirectoryOutcome;
use rove_protocol::ids::NodeId;
use tokio::sync::oneshot;

/// The most callers that may wait at once. The queues of the directory and the default six
/// partitions hold 114,688 commands.
pub(super) const MAX_TICKETS: usize = 128 * 1024;

/// The number of locks. Callers and the writers that answer them rarely need the same one.
const SHARDS: u8 = 16;

/// The channel to a waiting caller.
pub(in crate::engine) enum Waiter {
    Conversation(oneshot::Sender<ConversationOutcome>),
    Directory(oneshot::Sender<DirectoryOutcome>),
}

/// The waiting callers, by ticket. There are at most [`MAX_TICKETS`].
pub(in crate::engine) struct TicketTable {
    node: NodeId,
    next: AtomicU64,
    waiting: AtomicUsize,
    shards: Box<[Mutex<HashMap<u64, Waiter>>]>,
}

impl TicketTable {
    /// Creates an empty table for this life of the node.
    pub(in crate::engine) fn new(node: NodeId, life: Life) -> Self {
        Self {
            node,
            next: AtomicU64::new(life.first_number()),
            waiting: AtomicUsize::new(0),
            shards: (0..SHARDS).map(|_| Mutex::new(HashMap::new())).collect(),
        }
    }

    /// Returns a new ticket for `waiter`, or `None` if too many callers wait.
    pub(in crate::engine) fn issue(&self, waiter: Waiter) -> Option<Origin> {
        if self.waiting.fetch_add(1, Ordering::Relaxed) >= MAX_TICKETS {
            self.waiting.fetch_sub(1, Ordering::Relaxed);
            return None;
        }
        let ticket = self.next.fetch_add(1, Ordering::Relaxed);
        self.shard(ticket).lock().insert(ticket, waiter);
        Some(Origin { node: self.node, ticket })
    }

    /// Removes and returns the caller that waits for the answer to `origin`. `None` if no caller on
    /// this node waits for it.
    pub(in crate::engine) fn take(&self, origin: Origin) -> Option<Waiter> {
        if origin.node != self.node || origin.ticket == 0 {
            return None;
        }
        let waiter = self.shard(origin.ticket).lock().remove(&origin.ticket)?;
        self.waiting.fetch_sub(1, Ordering::Relaxed);
        Some(waiter)
    }

    /// Answers the caller of a conversation's command. Returns whether it was still waiting.
    pub(in crate::engine) fn answer_conversation(&self, origin: Origin, outcome: ConversationOutcome) -> bool {
        match self.take(origin) {
            Some(Waiter::Conversation(sender)) => sender.send(outcome).is_ok(),
            Some(Waiter::Directory(_)) | None => false,
        }
    }

    /// Answers the caller of a command of the directory. Returns whether it was still waiting.
    pub(in crate::engine) fn answer_directory(&self, origin: Origin, outcome: DirectoryOutcome) -> bool {
        match self.take(origin) {
            Some(Waiter::Directory(sender)) => sender.send(outcome).is_ok(),
            Some(Waiter::Conversation(_)) | None => false,
        }
    }

    /// Ends all waiting calls. Their outcome is unknown.
    pub(in crate::engine) fn abandon_all(&self) {
        for shard in &self.shards {
            let mut shard = shard.lock();
            self.waiting.fetch_sub(shard.len(), Ordering::Relaxed);
            shard.clear();
        }
    }

    pub(in crate::engine) fn waiting(&self) -> usize {
        self.waiting.load(Ordering::Relaxed)
    }

    fn shard(&self, ticket: u64) -> &Mutex<HashMap<u64, Waiter>> {
        // The low bits are a counter, so consecutive tickets use different locks.
        &self.shards[usize::from(ticket.to_le_bytes()[0] % SHARDS)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_reaches_its_caller_once() {
        let table = TicketTable::new(NodeId(1), Life::new(0, 3));
        let (sender, mut receiver) = oneshot::channel();
        let origin = table.issue(Waiter::Conversation(sender)).unwrap();
        assert!(table.answer_conversation(origin, ConversationOutcome::Done));
        assert!(!table.answer_conversation(origin, ConversationOutcome::Done));
        assert_eq!(receiver.try_recv().unwrap(), ConversationOutcome::Done);
        assert_eq!(table.waiting(), 0);
    }

    #[test]
    fn answers_of_an_earlier_boot_or_another_node_are_ignored() {
        let earlier = TicketTable::new(NodeId(1), Life::new(0, 3));
        let table = TicketTable::new(NodeId(1), Life::new(1, 1));
        let (sender, mut receiver) = oneshot::channel();
        let (other, _other) = oneshot::channel();
        let now = table.issue(Waiter::Conversation(sender)).unwrap();
        let then = earlier.issue(Waiter::Conversation(other)).unwrap();
        assert!(!table.answer_conversation(then, ConversationOutcome::Done));
        assert!(!table.answer_conversation(Origin { node: NodeId(2), ..now }, ConversationOutcome::Done));
        assert!(receiver.try_recv().is_err());
        assert_eq!(table.waiting(), 1);
    }
}
