//! The files that wait for the bucket.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use rove_protocol::file::FileHash;
use rove_protocol::ids::ConversationId;
use tokio::sync::Notify;

use super::BucketStatus;
use super::objects::ObjectError;

/// Limit of the files in each queue: 4 MB. Above it, a walk finds them later.
const QUEUED: usize = 65_536;

pub(super) type Name = (ConversationId, FileHash);

#[derive(Debug, Default)]
pub(super) struct Backlog {
    /// The files whose rows have changed.
    pub(super) changed: Queue,
    /// The files without a row. They have their own queue, so that a store which refuses to delete
    /// does not keep new files from being copied.
    pub(super) deleted: Queue,
    pub(super) pushed: Notify,
    is_failing: AtomicBool,
}

impl Backlog {
    pub(super) fn push(&self, conversation: ConversationId, sha256: FileHash) {
        self.changed.push((conversation, sha256));
        self.pushed.notify_one();
    }

    pub(super) fn status(&self) -> BucketStatus {
        let waiting = self.changed.files.lock().len() + self.deleted.files.lock().len();
        BucketStatus { waiting: waiting as u64, is_failing: self.is_failing.load(Ordering::Relaxed) }
    }

    pub(super) fn failed(&self, error: &ObjectError) {
        if !self.is_failing.swap(true, Ordering::Relaxed) {
            tracing::warn!(
                %error,
                "the bucket fails: new files may stay on the disk, deleted ones in the bucket, and old ones may \
                 not be downloaded. Check the object store and [media.bucket]; the node then catches up by itself"
            );
        }
    }

    pub(super) fn caught_up(&self) {
        if self.is_failing.swap(false, Ordering::Relaxed) {
            tracing::info!("the node has caught up with the bucket");
        }
    }
}

#[derive(Debug, Clone, Copy, Default)]
struct Entry {
    changes: u64,
    /// Lower ranks go first: 0 after a change, 1 after a walk, and one more with each failure.
    rank: u32,
}

/// A file that was taken from a queue. It stays there until [`Queue::end`].
#[derive(Debug, Clone, Copy)]
pub(super) struct Item {
    pub(super) name: Name,
    changes: u64,
}

#[derive(Debug, Default)]
pub(super) struct Queue {
    files: Mutex<BTreeMap<Name, Entry>>,
    has_overflowed: AtomicBool,
}

impl Queue {
    pub(super) fn push(&self, name: Name) {
        let mut files = self.files.lock();
        if files.len() < QUEUED {
            let entry = files.entry(name).or_default();
            *entry = Entry { changes: entry.changes + 1, rank: 0 };
        } else {
            self.has_overflowed.store(true, Ordering::Release);
        }
    }

    /// Adds a file that a walk has found. Half of the queue stays free for changes.
    pub(super) fn offer(&self, name: Name) {
        let mut files = self.files.lock();
        if files.len() < QUEUED / 2 {
            files.entry(name).or_insert(Entry { changes: 0, rank: 1 });
        } else {
            self.has_overflowed.store(true, Ordering::Release);
        }
    }

    /// Returns whether files were left out, once the queue has room for them again.
    pub(super) fn needs_walk(&self) -> bool {
        self.files.lock().len() < QUEUED / 4 && self.has_overflowed.swap(false, Ordering::AcqRel)
    }

    /// Returns the next files. Those that fail again and again come last.
    pub(super) fn next(&self, most: usize) -> Vec<Item> {
        let mut files: Vec<_> = self.files.lock().iter().map(|(name, entry)| (*name, *entry)).collect();
        files.sort_by_key(|(_, entry)| entry.rank);
        files.into_iter().take(most).map(|(name, entry)| Item { name, changes: entry.changes }).collect()
    }

    /// Notes the result of the work on a file, unless its row has changed again in the meantime.
    pub(super) fn end(&self, item: Item, is_done: bool) {
        let mut files = self.files.lock();
        let Some(entry) = files.get_mut(&item.name).filter(|entry| entry.changes == item.changes) else { return };
        entry.rank = entry.rank.saturating_add(1);
        if is_done {
            files.remove(&item.name);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(number: usize) -> Name {
        (ConversationId((number as u128).to_be_bytes()), FileHash([0; 32]))
    }

    #[test]
    fn failed_files_come_last_and_a_file_that_changed_again_stays() {
        let queue = Queue::default();
        (1..=3).for_each(|number| queue.push(name(number)));
        let items = queue.next(3);
        queue.push(name(2));
        for (item, is_done) in items.into_iter().zip([false, true, true]) {
            queue.end(item, is_done);
        }
        assert_eq!(queue.next(3).iter().map(|item| item.name).collect::<Vec<_>>(), [name(2), name(1)]);
    }

    #[test]
    fn a_walk_leaves_room_for_changes_and_is_repeated_when_there_is_room() {
        let queue = Queue::default();
        (0..QUEUED).for_each(|number| queue.offer(name(number)));
        queue.push(name(QUEUED));
        assert!(queue.next(1)[0].name == name(QUEUED) && !queue.needs_walk());
        queue.next(QUEUED).into_iter().for_each(|item| queue.end(item, true));
        assert!(queue.needs_walk() && !queue.needs_walk());
    }
}
