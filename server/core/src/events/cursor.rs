//! The position of a backend in all partitions. The backend stores it, and any node can go on.

use rove_protocol::ids::PartitionId;
use xxhash_rust::xxh3::xxh3_64;

use super::gap::{Gap, Reader};
use crate::command::event_table::Position;
use crate::conversation::ReadError;
use crate::conversation::event_table::{EventTable, Listed};
use crate::store::StateRead;
use crate::versioned;

/// Backends store cursors, so later releases must read this format.
const VERSION: u8 = 1;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Start {
    Oldest,
    Now,
}

/// Why a cursor cannot go on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stale {
    Gap(Gap),
    /// The cluster lacks events that the cursor has passed, as after the rollback of a disk.
    Diverged,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cursor {
    reader: Reader,
    /// The last restore when the cursor began, or 0.
    restored_ms: u64,
    /// One for each partition, from 1.
    positions: Vec<Position>,
}

impl Cursor {
    pub fn new(store: &impl StateRead, reader: Reader, partitions: u16, start: Start) -> Result<Self, ReadError> {
        let position = |partition| {
            let row = EventTable::open(store, PartitionId(partition), reader.backend)?.row;
            Ok(if start == Start::Now { row.last } else { row.trimmed })
        };
        let positions = (1..=partitions).map(position).collect::<Result<_, ReadError>>()?;
        Ok(Self { reader, restored_ms: reader.restored_ms(), positions })
    }

    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = versioned::encode(VERSION, &(self.restored_ms, &self.positions));
        bytes.extend(checksum(self.reader, &bytes));
        bytes
    }

    /// Returns `None` if the bytes are damaged, or from another backend or cluster.
    pub fn decode(bytes: &[u8], reader: Reader, partitions: u16) -> Option<Self> {
        let (bytes, _) = bytes.split_last_chunk().filter(|(bytes, sum)| **sum == checksum(reader, bytes))?;
        let (restored_ms, positions): (u64, Vec<Position>) = versioned::decode(VERSION, bytes).ok()?;
        (positions.len() == usize::from(partitions)).then_some(Self { reader, restored_ms, positions })
    }

    /// Returns at most `limit` events from a snapshot. The oldest come first, so no partition waits
    /// for another. The replicas of `lagging` may be older than the cursor.
    pub fn next(
        &self,
        store: &impl StateRead,
        lagging: &[PartitionId],
        limit: usize,
    ) -> Result<Result<Vec<Listed>, Stale>, ReadError> {
        if self.restored_ms != self.reader.restored_ms() {
            return Ok(Err(Gap::of_restore(self.reader.restore, self.restored_ms).map_or(Stale::Diverged, Stale::Gap)));
        }
        let mut events = Vec::new();
        for (position, partition) in self.positions.iter().copied().zip((1..).map(PartitionId)) {
            let table = EventTable::open(store, partition, self.reader.backend)?;
            if let Some(gap) = Gap::of_trimming(position, table.row.trimmed) {
                return Ok(Err(Stale::Gap(gap)));
            }
            let is_behind = table.row.last.number < position.number && lagging.contains(&partition);
            if !is_behind && !table.has(position)? {
                return Ok(Err(Stale::Diverged));
            }
            events.extend(table.after(position.number, limit)?);
            events.sort_by_key(|event| event.position.id);
            events.truncate(limit);
        }
        Ok(Ok(events))
    }

    /// Moves past the first events of [`Cursor::next`].
    pub fn pass(&mut self, events: &[Listed]) {
        for event in events {
            self.positions[usize::from(event.partition.0) - 1] = event.position;
        }
    }
}

/// Guards against mistakes only: a forged cursor reads nothing that its key could not read anyway.
fn checksum(reader: Reader, bytes: &[u8]) -> [u8; 8] {
    xxh3_64(&[&reader.backend.0.to_be_bytes()[..], &reader.created_ms.to_be_bytes(), bytes].concat()).to_be_bytes()
}
