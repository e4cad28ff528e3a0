//! Collects the subjects whose access has changed, for the journal of the backups.
//!
//! The directory and the conversations each have their own collection. Their writers report a change
//! after its rows are visible, and before its caller is answered.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use rove_core::backup::journal::AccessSubject;
use rove_core::cluster::placement::DIRECTORY;
use rove_core::command::Effect;
use rove_core::conversation::history::partition_of;
use rove_core::conversation::read::access::ConversationSubject;
use rove_core::store::{Op, WriteBatch};
use rove_protocol::ids::PartitionId;
use tokio::sync::Notify;

/// Limit of the subjects that wait for the store: about 10 MB. A snapshot has the others.
const SUBJECTS: usize = 200_000;

#[derive(Debug, Default)]
pub struct Changed {
    pub subjects: BTreeSet<(PartitionId, AccessSubject)>,
    /// Whether any other subject may have changed too.
    pub is_incomplete: bool,
}

impl Changed {
    fn add(&mut self, partition: PartitionId, subject: AccessSubject) {
        if self.subjects.len() < SUBJECTS {
            self.subjects.insert((partition, subject));
        } else {
            self.is_incomplete = true;
        }
    }

    fn is_empty(&self) -> bool {
        self.subjects.is_empty() && !self.is_incomplete
    }
}

#[derive(Debug, Default)]
pub struct AccessChanges {
    /// `None` while the node writes no journal.
    changed: Mutex<Option<Changed>>,
    grown: Notify,
}

impl AccessChanges {
    /// Returns the changes since the last call. The first call begins to collect them.
    pub fn take(&self) -> Changed {
        self.changed.lock().replace(Changed::default()).unwrap_or_default()
    }

    pub fn stop(&self) {
        *self.changed.lock() = None;
    }

    pub fn is_empty(&self) -> bool {
        self.changed.lock().as_ref().is_none_or(Changed::is_empty)
    }

    /// Waits until there is a change.
    pub async fn wait(&self) {
        while self.is_empty() {
            self.grown.notified().await;
        }
    }

    /// Reports that anything may have changed, for example by a snapshot from a peer.
    pub fn of_everything(&self) {
        self.report(|changed| changed.is_incomplete = true);
    }

    pub(crate) fn of_directory(&self, subjects: Vec<AccessSubject>) {
        self.report(|changed| subjects.into_iter().for_each(|subject| changed.add(DIRECTORY, subject)));
    }

    pub(crate) fn of_write<'a>(&self, batch: &WriteBatch, effects: impl Iterator<Item = (PartitionId, &'a [Effect])>) {
        self.report(|changed| {
            for Op::Put(key, _) | Op::Delete(key) in &batch.ops {
                if let Some((subject, partition)) = ConversationSubject::of_key(key).zip(partition_of(key)) {
                    changed.add(partition, AccessSubject::Conversation(subject));
                }
            }
            for (partition, effects) in effects {
                let mut add = |subject| changed.add(partition, AccessSubject::Conversation(subject));
                for effect in effects {
                    ConversationSubject::of_effect(effect, &mut add);
                }
            }
        });
    }

    /// Collects outside the lock, which all writers share.
    fn report(&self, collect: impl FnOnce(&mut Changed)) {
        if self.changed.lock().is_none() {
            return;
        }
        let mut new = Changed::default();
        collect(&mut new);
        if !new.is_empty()
            && let Some(changed) = &mut *self.changed.lock()
        {
            changed.is_incomplete |= new.is_incomplete;
            for (partition, subject) in new.subjects {
                changed.add(partition, subject);
            }
            self.grown.notify_one();
        }
    }
}
