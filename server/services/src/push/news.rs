//! Records new messages for the push task. The state writer adds them, and the push task takes
//! them.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use rove_core::command::Effect;
use rove_core::conversation::read::{self, EventPrefix};
use rove_core::push::bots::KnownPeople;
use rove_core::push::{CONVERSATIONS, Recent};
use rove_core::store::StateRead;
use rove_protocol::ids::{AccountId, ConversationId, MessageId, PartitionId, Seq};
use rove_protocol::registry::EventKind;
use rove_server_node::engine::EffectSink;
use tokio::sync::Notify;

/// The changes in a partition since the last [`Records::take`].
#[derive(Debug, Default)]
pub(super) struct Changes {
    /// The first new message of each conversation.
    pub(super) messages: BTreeMap<ConversationId, (Seq, MessageId)>,
    pub(super) newest: MessageId,
    /// The first message that was not recorded, because there were too many conversations.
    pub(super) missed: Option<MessageId>,
}

/// The recorded changes of all partitions that this node leads.
#[derive(Debug)]
pub struct News {
    pub(super) people: Arc<Records>,
    pub(super) bots: Arc<Records>,
    pub(super) known: RwLock<KnownPeople>,
    /// Indexed by partition. Followers keep it too, for the time when they begin to lead.
    recent: Box<[Mutex<Recent>]>,
}

/// The changes that one push task has not taken yet.
#[derive(Debug)]
pub(super) struct Records {
    /// Indexed by partition. `None` if this node does not lead.
    partitions: Box<[Mutex<Option<Changes>>]>,
    wake: Notify,
}

impl News {
    /// Creates the records for this many conversation partitions. This node leads none of them yet.
    pub fn new(partitions: u16) -> Self {
        let recent = (0..=partitions).map(|_| Mutex::default()).collect();
        let [people, bots] = [(); 2].map(|()| Arc::new(Records::new(partitions)));
        Self { people, bots, known: RwLock::default(), recent }
    }

    /// Notes where the record of recent events begins in partitions that have had none yet.
    pub(super) fn begin(&self, state: &impl StateRead) {
        for (partition, recent) in (0..).map(PartitionId).zip(&self.recent).skip(1) {
            if let Ok(row) = read::partition(state, partition) {
                recent.lock().begin(MessageId::last(row.map_or(0, |row| row.last_hi)));
            }
        }
    }

    /// Returns the conversations with events after `settled`. `None` if not all are known.
    pub(super) fn since(&self, partition: PartitionId, settled: MessageId) -> Option<Vec<ConversationId>> {
        self.recent.get(usize::from(partition.0))?.lock().since(settled)
    }
}

impl Records {
    fn new(partitions: u16) -> Self {
        Self { partitions: (0..=partitions).map(|_| Mutex::default()).collect(), wake: Notify::new() }
    }

    /// Starts or stops recording the changes of a partition.
    pub(super) fn lead(&self, partition: PartitionId, leads: bool) {
        if let Some(notes) = self.partitions.get(usize::from(partition.0)) {
            *notes.lock() = leads.then(Changes::default);
        }
    }

    pub(super) fn take(&self, partition: PartitionId) -> Changes {
        let notes = self.partitions.get(usize::from(partition.0));
        notes.and_then(|notes| notes.lock().as_mut().map(std::mem::take)).unwrap_or_default()
    }

    pub(super) async fn woken(&self) {
        self.wake.notified().await;
    }

    pub(super) fn wake(&self) {
        self.wake.notify_one();
    }

    /// Records the first event of each conversation that needs a look, judged by peers and body.
    fn record(&self, partition: PartitionId, effects: &[Effect], needs_look: impl Fn([AccountId; 2], &Bytes) -> bool) {
        let Some(notes) = self.partitions.get(usize::from(partition.0)) else { return };
        let mut notes = notes.lock();
        let Some(changes) = notes.as_mut() else { return };
        let before = changes.messages.len();
        for effect in effects {
            match effect {
                Effect::Event { conversation, seq, message_id, body, peers } => {
                    changes.newest = changes.newest.max(*message_id);
                    if changes.messages.contains_key(conversation) || !needs_look(*peers, body) {
                        continue;
                    }
                    if changes.messages.len() < CONVERSATIONS {
                        changes.messages.insert(*conversation, (*seq, *message_id));
                    } else {
                        changes.missed.get_or_insert(*message_id);
                    }
                }
                Effect::Read { changed, .. } | Effect::Own { changed, .. } | Effect::Shared { changed, .. } => {
                    changes.newest = changes.newest.max(*changed);
                }
                Effect::Answer { .. }
                | Effect::Members { .. }
                | Effect::Erased { .. }
                | Effect::Consent { .. }
                | Effect::FilesAttached { .. }
                | Effect::FilesFreed { .. }
                | Effect::EventListed { .. }
                | Effect::Purged
                | Effect::Privacy { .. } => {}
            }
        }
        let woken = before == 0 && !changes.messages.is_empty();
        drop(notes);
        if woken {
            self.wake.notify_one();
        }
    }
}

impl EffectSink for News {
    fn publish(&self, partition: PartitionId, effects: &[Effect]) {
        // This comes first. A new leader starts its records and then reads the recent events, so it
        // finds each event in one of the two.
        if let Some(recent) = self.recent.get(usize::from(partition.0)) {
            let mut recent = recent.lock();
            for effect in effects {
                if let Effect::Event { conversation, message_id, .. } = effect {
                    recent.event(*conversation, *message_id);
                }
            }
        }
        // The event was only just encoded, so it can be decoded.
        self.people.record(partition, effects, |_, body| {
            EventPrefix::of(body).is_ok_and(|event| event.kind == EventKind::Message)
        });
        let known = self.known.read();
        self.bots.record(partition, effects, |peers, body| known.needs_look(peers, body));
    }

    fn reset(&self, partition: PartitionId, last_hi: u64) {
        if let Some(recent) = self.recent.get(usize::from(partition.0)) {
            *recent.lock() = Recent::after(MessageId::last(last_hi));
        }
        // Only a follower receives a snapshot. If this node becomes the leader later, it reads the
        // state again.
        self.people.lead(partition, false);
        self.bots.lead(partition, false);
    }
}

#[cfg(test)]
mod tests {
    use rove_core::store::MemoryStore;

    use super::*;

    const PARTITION: PartitionId = PartitionId(1);

    #[test]
    fn a_follower_knows_the_recent_conversations_until_a_snapshot() {
        let news = News::new(1);
        let conversation = ConversationId([1; 16]);
        news.begin(&MemoryStore::new());
        assert_eq!(news.since(PARTITION, MessageId::last(0)), Some(Vec::new()));
        let event = Effect::Event {
            conversation,
            seq: Seq(2),
            message_id: MessageId::last(5),
            body: Bytes::new(),
            peers: [AccountId(0); 2],
        };
        news.publish(PARTITION, &[event]);
        assert_eq!(news.since(PARTITION, MessageId::last(4)), Some(vec![conversation]));
        news.reset(PARTITION, 9);
        assert_eq!(news.since(PARTITION, MessageId::last(8)), None, "the snapshot may have unsettled messages");
    }
}
