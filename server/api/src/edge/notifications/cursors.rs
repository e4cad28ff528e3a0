//! The position of a notification stream, encoded as the id of its `synced` events.
//!
//! An id has one inbox cursor for each partition: everything up to that message id was sent. A
//! client can resume at any node, and no node stores anything for a disconnected client. Only the
//! time part of a message id is kept, which is unique in a partition (decision "Message ids").
//!
//! ```text
//! version: 1 byte, account: 8 bytes, then 7 bytes for each partition; all in base64url
//! 6 partitions: 68 characters; 256 partitions: 2,402 characters
//! ```

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rove_protocol::ids::{AccountId, MessageId, PartitionId};

const VERSION: u8 = 1;
/// Bytes of an inbox cursor: the time part of a message id has 51 bits.
const CURSOR: usize = 7;

/// One inbox cursor for each partition. They never go back, except in [`Cursors::forget`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Cursors {
    account: AccountId,
    /// Time parts of message ids, starting with partition 1.
    times: Vec<u64>,
}

fn time(id: MessageId) -> u64 {
    id.0 >> MessageId::SHARD_BITS
}

impl Cursors {
    pub(super) fn at(account: AccountId, ids: &[MessageId]) -> Self {
        Self { account, times: ids.iter().copied().map(time).collect() }
    }

    /// Decodes an id. `None` if it is invalid, belongs to another account, or comes from a cluster
    /// with another number of partitions.
    pub(crate) fn parse(text: &str, account: AccountId, partitions: u16) -> Option<Self> {
        let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
        let (&version, rest) = bytes.split_first()?;
        let (owner, cursors) = rest.split_first_chunk()?;
        let fits = version == VERSION
            && u64::from_be_bytes(*owner) == account.0
            && cursors.len() == CURSOR * usize::from(partitions);
        let time = |cursor: &[u8]| cursor.iter().fold(0, |time, byte| time << 8 | u64::from(*byte));
        fits.then(|| Self { account, times: cursors.chunks(CURSOR).map(time).collect() })
    }

    pub(crate) fn text(&self) -> String {
        let mut bytes = Vec::with_capacity(9 + CURSOR * self.times.len());
        bytes.push(VERSION);
        bytes.extend(self.account.0.to_be_bytes());
        for time in &self.times {
            bytes.extend(&time.to_be_bytes()[8 - CURSOR..]);
        }
        URL_SAFE_NO_PAD.encode(bytes)
    }

    /// Raises the cursors to these message ids. Lower ids of a stale replica change nothing.
    pub(super) fn raise(&mut self, ids: &[MessageId]) {
        for (cursor, id) in self.times.iter_mut().zip(ids) {
            *cursor = (*cursor).max(time(*id));
        }
    }

    pub(super) fn covers(&self, partition: PartitionId, id: MessageId) -> bool {
        time(id) <= time(self.after(partition))
    }

    /// Returns the largest message id that may have been sent.
    pub(super) fn after(&self, partition: PartitionId) -> MessageId {
        let index = usize::from(partition.0).checked_sub(1);
        index.and_then(|index| self.times.get(index)).map_or(MessageId(0), |time| MessageId::last(*time))
    }

    /// Resets the cursor of a partition, so that everything is sent again.
    pub(super) fn forget(&mut self, partition: PartitionId) {
        if let Some(cursor) = usize::from(partition.0).checked_sub(1).and_then(|index| self.times.get_mut(index)) {
            *cursor = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALICE: AccountId = AccountId(7);

    fn id(time: u64) -> MessageId {
        MessageId(time << MessageId::SHARD_BITS | 5)
    }

    #[test]
    fn ids_round_trip_and_are_short() {
        let largest = MessageId(u64::MAX >> 1);
        for (partitions, characters) in [(1, 22), (6, 68), (256, 2_402)] {
            let cursors = Cursors::at(ALICE, &vec![largest; partitions]);
            let text = cursors.text();
            assert_eq!(text.len(), characters);
            assert_eq!(Cursors::parse(&text, ALICE, u16::try_from(partitions).unwrap()), Some(cursors));
        }
    }

    #[test]
    fn ids_of_other_accounts_and_clusters_are_rejected() {
        let text = Cursors::at(ALICE, &[id(1), id(2)]).text();
        assert!(Cursors::parse(&text, ALICE, 2).is_some());
        assert_eq!(Cursors::parse(&text, AccountId(8), 2), None);
        assert_eq!(Cursors::parse(&text, ALICE, 3), None);
        let newer = URL_SAFE_NO_PAD.encode([2; 23]);
        for text in ["", "AQ", "0", "Zoë", &text[1..], &format!("{text}AAAA"), &newer] {
            assert_eq!(Cursors::parse(text, ALICE, 2), None, "{text}");
        }
    }

    #[test]
    fn cursors_never_go_back() {
        let mut cursors = Cursors::at(ALICE, &[id(5), id(5)]);
        cursors.raise(&[id(3), id(9)]);
        assert_eq!(cursors, Cursors::at(ALICE, &[id(5), id(9)]));
        let covered = |time| cursors.covers(PartitionId(1), id(time));
        assert_eq!([5, 6].map(covered), [true, false]);
        assert!(cursors.after(PartitionId(1)) >= id(5) && cursors.after(PartitionId(1)) < id(6));
    }
}
