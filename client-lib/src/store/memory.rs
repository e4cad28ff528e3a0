//! A store in memory, for tests and for replaying logs. It contains only the events, because the
//! client reads nothing else back.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use bytes::Bytes;
use parking_lot::Mutex;
use rove_client_core::messages::timeline::UnavailableRange;
use rove_protocol::ids::{ConversationId, Seq};

use rove_client_core::storage::store::Change;

#[derive(Debug, Default)]
struct Log {
    events: BTreeMap<Seq, Bytes>,
    /// The referenced seq, and the seq of the event itself.
    references: BTreeSet<(Seq, Seq)>,
    unavailable: BTreeMap<Seq, UnavailableRange>,
}

#[derive(Debug, Default)]
pub(crate) struct MemoryStore(Mutex<BTreeMap<ConversationId, Log>>);

impl MemoryStore {
    pub(super) fn write(&self, changes: &[Change]) {
        let mut logs = self.0.lock();
        for change in changes {
            match change {
                Change::Event { conversation, seq, refers_to, encoded } => {
                    let log = logs.entry(*conversation).or_default();
                    log.events.insert(*seq, encoded.clone());
                    if refers_to.0 > 0 {
                        log.references.insert((*refers_to, *seq));
                    }
                }
                Change::Unavailable { conversation, range } => {
                    logs.entry(*conversation).or_default().unavailable.insert(range.from, *range);
                }
                Change::Erase { conversation, erasure } => {
                    let log = logs.entry(*conversation).or_default();
                    let seqs: Vec<Seq> = match erasure.message() {
                        Some(seq) => {
                            let changes = log.references.range((seq, Seq(0))..=(seq, Seq(u64::MAX)));
                            changes.map(|(_, change)| *change).chain([seq]).collect()
                        }
                        None => log.events.keys().copied().collect(),
                    };
                    for seq in seqs {
                        if let Some(rest) = log.events.get(&seq).and_then(|event| erasure.apply_to_row(event)) {
                            log.events.insert(seq, rest);
                        }
                    }
                }
                Change::Forget(conversation) => {
                    logs.remove(conversation);
                }
                Change::Remove { conversation, from, to } => {
                    let (log, stays) = (logs.entry(*conversation).or_default(), |seq: &Seq| seq < from || seq > to);
                    log.events.retain(|seq, _| stays(seq));
                    log.references.retain(|(_, seq)| stays(seq));
                    log.unavailable.retain(|first, _| stays(first));
                }
                // These are read only when a store is opened, which a store in memory never is.
                Change::Account(_)
                | Change::Writer(_)
                | Change::Conversation(_)
                | Change::Expires { .. }
                | Change::Expired { .. }
                | Change::Keys { .. }
                | Change::Outbox { .. }
                | Change::Inbox(..)
                | Change::Name(_)
                | Change::ForgetNames
                | Change::Decisions(_)
                | Change::Nodes(_)
                | Change::NetworksWithoutUdp(_) => {}
            }
        }
    }

    pub(super) fn events_after(&self, id: ConversationId, after: Seq, limit: usize) -> Vec<(Seq, Bytes)> {
        let logs = self.0.lock();
        let Some(log) = logs.get(&id) else { return Vec::new() };
        let range = (Bound::Excluded(after), Bound::Unbounded);
        log.events.range(range).take(limit).map(|(seq, event)| (*seq, event.clone())).collect()
    }

    pub(super) fn events_before(&self, id: ConversationId, before: Seq, limit: usize) -> Vec<(Seq, Bytes)> {
        let logs = self.0.lock();
        let Some(log) = logs.get(&id) else { return Vec::new() };
        let newest = log.events.range(..before).rev().take(limit);
        let mut events: Vec<_> = newest.map(|(seq, event)| (*seq, event.clone())).collect();
        events.reverse();
        events
    }

    pub(super) fn referring(&self, id: ConversationId, from: Seq, to: Seq) -> Vec<(Seq, Bytes)> {
        let logs = self.0.lock();
        let Some(log) = logs.get(&id) else { return Vec::new() };
        let mut events: Vec<_> = log
            .references
            .range((from, Seq(0))..=(to, Seq(u64::MAX)))
            .filter_map(|(_, seq)| log.events.get(seq).map(|event| (*seq, event.clone())))
            .collect();
        events.sort_by_key(|(seq, _)| *seq);
        events
    }

    pub(super) fn unavailable(&self, id: ConversationId, from: Seq, to: Seq) -> Vec<UnavailableRange> {
        let logs = self.0.lock();
        logs.get(&id).map_or_else(Vec::new, |log| log.unavailable.range(from..=to).map(|(_, range)| *range).collect())
    }

    pub(super) fn wipe(&self) {
        self.0.lock().clear();
    }
}
