//! Wakes the readers of the event tables of backends.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;
use rove_core::command::Effect;
use rove_protocol::ids::{AccountId, PartitionId};
use tokio::sync::watch::{Receiver, Sender};

/// A backend, and one partition or all.
type Subject = (AccountId, Option<PartitionId>);

/// Has at most one entry for each open request and each task of a webhook.
#[derive(Default)]
pub(super) struct Listeners(Mutex<BTreeMap<Subject, Sender<()>>>);

impl Listeners {
    pub(super) fn subscribe(&self, subject: Subject) -> Receiver<()> {
        let mut all = self.0.lock();
        all.retain(|_, sender| !sender.is_closed());
        all.entry(subject).or_default().subscribe()
    }

    pub(super) fn publish(&self, partition: PartitionId, effects: &[Effect]) {
        let mut woken = BTreeSet::new();
        for effect in effects {
            if let Effect::EventListed { backend } = effect
                && woken.insert(*backend)
            {
                let all = self.0.lock();
                for sender in [None, Some(partition)].into_iter().filter_map(|part| all.get(&(*backend, part))) {
                    sender.send_replace(());
                }
            }
        }
    }

    /// Wakes all readers, because a snapshot has replaced a state.
    pub(super) fn reset(&self) {
        self.0.lock().values().for_each(|sender| sender.send_replace(()));
    }
}
