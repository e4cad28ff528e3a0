//! The inbox cursors: for each partition, the message id up to which the device has received all
//! inbox entries. After a reconnect, the client requests only later entries
//! (decision "Message ids").
//!
//! Message ids rise within a partition, but inbox entries arrive in any order. An entry with a high
//! id may come before one with a lower id. So the inbox cursors move only when the server reports
//! that it has sent all changes.

use std::collections::BTreeMap;

use rove_protocol::ids::{MessageId, PartitionId};

use crate::small;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct InboxCursors {
    synced: BTreeMap<PartitionId, MessageId>,
    /// The ids before the last `InboxSynced`, for the cursors that have not moved yet.
    complete: BTreeMap<PartitionId, MessageId>,
    pending: BTreeMap<PartitionId, MessageId>,
}

impl InboxCursors {
    pub fn new(synced: impl IntoIterator<Item = (PartitionId, MessageId)>) -> Self {
        Self { synced: small::tree(synced), ..Self::default() }
    }

    pub fn cursors(&self) -> impl Iterator<Item = (PartitionId, MessageId)> + '_ {
        self.synced.iter().map(|(partition, id)| (*partition, *id))
    }

    /// Forgets the entries of the previous stream if it ended before the inbox was complete. Call
    /// it when a new stream is opened.
    pub fn opened(&mut self) {
        self.pending.clear();
        self.complete.clear();
    }

    pub fn line(&mut self, partition: PartitionId, last: MessageId) {
        let newest = self.pending.entry(partition).or_default();
        *newest = last.max(*newest);
    }

    /// Notes that all changes have arrived, so that the inbox cursors may move.
    pub fn synced(&mut self) {
        for (partition, id) in std::mem::take(&mut self.pending) {
            let newest = self.complete.entry(partition).or_default();
            *newest = id.max(*newest);
        }
    }

    /// Returns whether all changes of a partition up to this id have arrived.
    pub(crate) fn has_reached(&self, partition: PartitionId, id: MessageId) -> bool {
        self.complete.get(&partition).max(self.synced.get(&partition)).copied().unwrap_or_default() >= id
    }

    /// Moves the inbox cursors, except for those of held partitions. Returns those that moved. They
    /// must not be stored before the entries.
    pub fn advance(&mut self, is_held: impl Fn(PartitionId) -> bool) -> Vec<(PartitionId, MessageId)> {
        let mut moved = Vec::new();
        if self.complete.is_empty() {
            return moved;
        }
        for (partition, id) in std::mem::take(&mut self.complete) {
            if is_held(partition) {
                self.complete.insert(partition, id);
                continue;
            }
            let cursor = self.synced.entry(partition).or_default();
            if id > *cursor {
                *cursor = id;
                moved.push((partition, id));
            }
        }
        moved
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn synced(inbox: &mut InboxCursors) -> Vec<(PartitionId, MessageId)> {
        inbox.synced();
        inbox.advance(|_| false)
    }

    #[test]
    fn a_held_cursor_moves_later_and_not_after_the_end_of_its_stream() {
        for (is_reopened, moved) in [(false, vec![(PartitionId(1), MessageId(90))]), (true, vec![])] {
            let mut inbox = InboxCursors::default();
            inbox.line(PartitionId(1), MessageId(90));
            inbox.line(PartitionId(2), MessageId(7));
            inbox.synced();
            assert_eq!(inbox.advance(|partition| partition == PartitionId(1)), [(PartitionId(2), MessageId(7))]);
            if is_reopened {
                inbox.opened();
            }
            inbox.line(PartitionId(1), MessageId(95));
            assert_eq!(inbox.advance(|_| false), moved);
        }
    }

    #[test]
    fn a_cursor_moves_only_when_all_entries_have_arrived() {
        let mut inbox = InboxCursors::new([(PartitionId(1), MessageId(10))]);
        inbox.line(PartitionId(1), MessageId(90));
        inbox.line(PartitionId(1), MessageId(50));
        inbox.line(PartitionId(2), MessageId(7));
        assert_eq!(inbox.cursors().collect::<Vec<_>>(), [(PartitionId(1), MessageId(10))]);
        assert_eq!(synced(&mut inbox), [(PartitionId(1), MessageId(90)), (PartitionId(2), MessageId(7))]);
        assert_eq!(synced(&mut inbox), []);
    }

    #[test]
    fn entries_of_an_interrupted_stream_do_not_count() {
        let mut inbox = InboxCursors::default();
        inbox.line(PartitionId(1), MessageId(90));
        inbox.opened();
        inbox.line(PartitionId(1), MessageId(50));
        assert_eq!(synced(&mut inbox), [(PartitionId(1), MessageId(50))]);
    }

    #[test]
    fn a_cursor_never_goes_back() {
        let mut inbox = InboxCursors::new([(PartitionId(1), MessageId(10))]);
        inbox.line(PartitionId(1), MessageId(9));
        assert_eq!(synced(&mut inbox), []);
    }
}
