//! The time of a partition, its message ids, and the work that is due later.

use bytes::Bytes;
use rove_protocol::ids::{ConversationId, MessageId, Seq, ShardId};

use super::Transaction;
use crate::command::Expiry;
use crate::conversation::rows::{ExpiryRow, Row as _, SweepRow};
use crate::conversation::{ReadError, keys};
use crate::store::StateRead;

/// The clock of a partition before it was set back.
#[derive(Clone, Copy)]
#[must_use]
pub(crate) struct SavedClock {
    time_ms: u64,
    last_hi: u64,
    /// The time part that precedes the next message id of the present.
    before_next: u64,
}

impl<S: StateRead> Transaction<'_, S> {
    /// Returns the time of new events.
    pub(crate) fn time_ms(&self) -> u64 {
        self.row.last_time_ms
    }

    /// Returns the time of the entry. Unlike the partition's time, it recovers from a clock that
    /// was ahead.
    pub(crate) fn entry_ms(&self) -> u64 {
        self.entry_ms
    }

    /// Gives new events an earlier time until [`Self::restore_clock`]. Their message ids are still
    /// those of the present.
    pub(crate) fn set_clock_back(&mut self, id: ConversationId, time_ms: u64) -> SavedClock {
        let saved =
            SavedClock { time_ms: self.row.last_time_ms, last_hi: self.row.last_hi, before_next: self.mint(id).1 - 1 };
        self.row.last_time_ms = time_ms.min(saved.time_ms);
        self.row.last_hi = saved.before_next;
        saved
    }

    pub(crate) fn restore_clock(&mut self, saved: SavedClock) {
        self.row.last_time_ms = saved.time_ms;
        if self.row.last_hi == saved.before_next {
            // No message id was used.
            self.row.last_hi = saved.last_hi;
        }
    }

    /// Returns false only if the partition has no event.
    pub(crate) fn has_used_ids(&self) -> bool {
        self.row.last_hi > 0
    }

    /// Uses up the next message id.
    pub(crate) fn next_id(&mut self, shard: ShardId) -> MessageId {
        let (id, hi) = MessageId::mint(self.row.last_hi, self.row.last_time_ms, shard);
        self.row.last_hi = hi;
        id
    }

    /// Returns the next message id of the partition, for a change of `conversation`, and the id's
    /// time part (decision "Message ids").
    pub(crate) fn mint(&self, conversation: ConversationId) -> (MessageId, u64) {
        MessageId::mint(self.row.last_hi, self.row.last_time_ms, conversation.shard())
    }

    /// Returns the message id for a change of a member's own state. 0 in apply versions without
    /// such ids.
    pub(crate) fn next_change_id(&mut self, id: ConversationId) -> MessageId {
        if self.counts() { self.next_id(id.shard()) } else { MessageId(0) }
    }

    pub(crate) fn put_expiry(&mut self, expiry: Expiry) {
        self.append_row(keys::expiry(self.rows.partition, expiry), ExpiryRow.encode(self.row.apply_version));
    }

    /// Leaves work to the next command for expiries.
    pub(crate) fn postpone(&mut self, conversation: ConversationId, work: SweepRow) {
        let seq = Seq(self.next_change_id(conversation).0);
        let key = keys::expiry(self.rows.partition, Expiry { time_ms: self.entry_ms, conversation, seq });
        self.append_row(key, work.encode(self.row.apply_version));
    }

    /// Removes an expiry or postponed work. Returns its row, unless it was already removed.
    pub(crate) fn take_expiry(&mut self, expiry: Expiry) -> Result<Option<Bytes>, ReadError> {
        let key = keys::expiry(self.rows.partition, expiry);
        let row = self.appended_row(&key)?;
        if row.is_some() {
            self.delete_row(key);
        }
        Ok(row)
    }
}
