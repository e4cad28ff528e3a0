//! The keys of the history tables, which a [thin replica](crate::thin) lacks.

use rove_protocol::ids::{PartitionId, Seq};

use super::{event, event_of, key, table};

/// The tables that grow with each message, ascending. Thin replicas have no copy of them on disk,
/// so this list is a part of the data format.
const HISTORY: [u8; 5] = [table::WRITER_PAGE, table::EVENT, table::EXPIRY, table::COMMIT_PART, table::ARCHIVE];

/// The tables that a range of keys covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Covers {
    Shared,
    /// A part of one history table.
    History,
    Both,
}

pub fn is_history(key: &[u8]) -> bool {
    key.get(2).is_some_and(|table| HISTORY.contains(table))
}

pub fn is_event(key: &[u8]) -> bool {
    key.get(2) == Some(&table::EVENT)
}

pub(crate) fn is_commit_part(key: &[u8]) -> bool {
    key.get(2) == Some(&table::COMMIT_PART)
}

pub fn partition_of(key: &[u8]) -> Option<PartitionId> {
    key.first_chunk().map(|bytes| PartitionId(u16::from_be_bytes(*bytes)))
}

/// Returns the range `[from, to)` of each history table, ascending.
pub fn ranges(partition: PartitionId) -> [(Vec<u8>, Vec<u8>); HISTORY.len()] {
    HISTORY.map(|table| (key(partition, table, &[]), key(partition, table + 1, &[])))
}

pub fn covers(from: &[u8], to: &[u8]) -> Covers {
    let Some([high, low]) = from.first_chunk().copied() else { return Covers::Both };
    let mut tables = HISTORY.iter().map(|table| ([high, low, *table], [high, low, table + 1]));
    match tables.find(|(first, end)| from < &end[..] && &first[..] < to) {
        None => Covers::Shared,
        Some((first, end)) if &first[..] <= from && to <= &end[..] => Covers::History,
        Some(_) => Covers::Both,
    }
}

/// Returns the key of the row which records that a replica lacks history. Only this row differs
/// between the shared tables of two replicas.
pub fn mark(partition: PartitionId) -> Vec<u8> {
    key(partition, table::MARK, &[])
}

/// Returns the key of the next event, if `from` and `to` are keys of events in one conversation.
pub(crate) fn next_event(from: &[u8], to: &[u8]) -> Option<Vec<u8>> {
    let partition = partition_of(from)?;
    let (id, seq) = event_of(from)?;
    let is_alike = from == event(partition, id, seq) && to == event(partition, id, event_of(to)?.1);
    is_alike.then(|| event(partition, id, Seq(seq.0.saturating_add(1))))
}

#[cfg(test)]
mod tests {
    use rove_protocol::ids::ConversationId;

    use super::super::{conversations, events, partition_range};
    use super::*;

    const PARTITION: PartitionId = PartitionId(3);

    #[test]
    fn a_range_covers_history_or_shared_tables_or_both() {
        let of = |(from, to): (Vec<u8>, Vec<u8>)| covers(&from, &to);
        assert_eq!(of(conversations(PARTITION, None)), Covers::Shared);
        assert_eq!(of((key(PARTITION, table::WRITER, &[]), key(PARTITION, table::WRITER_PAGE, &[]))), Covers::Shared);
        assert_eq!(of(events(PARTITION, None)), Covers::History);
        assert_eq!(of(partition_range(PARTITION)), Covers::Both);
        assert!(
            ranges(PARTITION).is_sorted() && ranges(PARTITION).into_iter().all(|range| of(range) == Covers::History)
        );
    }

    #[test]
    fn only_events_of_one_conversation_have_a_next_one() {
        let at = |id, seq| event(PARTITION, ConversationId([id; 16]), Seq(seq));
        assert_eq!(next_event(&at(1, 255), &at(1, 300)), Some(at(1, 256)));
        assert_eq!(next_event(&at(1, 255), &at(2, 300)), None);
        assert_eq!(next_event(&at(1, 255), &events(PARTITION, None).1), None);
    }
}
