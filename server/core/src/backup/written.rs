//! Records which keys of a partition were written, in limited memory.
//!
//! The record may name more keys than were written, but never fewer. It knows nothing of the
//! tables, so it also covers those of later features.

use std::collections::HashMap;
use std::hash::{BuildHasher, Hasher};
use std::ops::Range;

use rove_protocol::ids::PartitionId;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::conversation::read;

/// Limit of the stems of a partition: 11 to 22 MiB. That is about 200,000 conversations with posts
/// between two backups.
const STEMS: usize = 229_376;
/// The longest stem. It distinguishes all keys of a post.
const STEM_BYTES: usize = 39;

/// The bytes of a key between its table and its last byte, then zeros, then their number. So up to
/// 256 consecutive events share a stem.
type Stem = [u8; STEM_BYTES + 1];

/// The written keys of one partition.
#[derive(Debug)]
pub struct Written {
    partition: PartitionId,
    /// By the number of the table. `None` means that any key of the table may be written.
    tables: Vec<Option<Stems>>,
    /// Whether any key of the partition may be written.
    is_all: bool,
    room: usize,
    seed: Seeded,
}

/// The lowest and the highest byte after each stem.
type Stems = HashMap<Stem, (u8, u8), Seeded>;

impl Written {
    /// Returns an empty record. Clients choose parts of keys, so `seed` must be secret.
    pub fn new(partition: PartitionId, seed: u64) -> Self {
        Self::with_limit(partition, seed, STEMS)
    }

    pub(super) fn with_limit(partition: PartitionId, seed: u64, stems: usize) -> Self {
        Self { partition, tables: Vec::new(), is_all: false, room: stems, seed: Seeded(seed) }
    }

    /// Records that a key of this partition was put or deleted.
    pub fn add(&mut self, key: &[u8]) {
        match key {
            [_, _, table] => self.add_table(usize::from(*table)),
            [_, _, table, rest @ ..] => {
                let mut stem = [0; STEM_BYTES + 1];
                let length = STEM_BYTES.min(rest.len() - 1);
                stem[..length].copy_from_slice(&rest[..length]);
                stem[STEM_BYTES] = u8::try_from(length).unwrap_or(0);
                self.add_stem(usize::from(*table), stem, (rest[length], rest[length]));
            }
            _ => self.is_all = true,
        }
    }

    /// Adds the keys of another record of this partition.
    pub fn merge(&mut self, other: Self) {
        self.is_all |= other.is_all;
        for (table, stems) in other.tables.into_iter().enumerate() {
            match stems {
                Some(stems) => sorted(&stems).into_iter().for_each(|(stem, next)| self.add_stem(table, *stem, *next)),
                None => self.add_table(table),
            }
        }
    }

    fn table(&mut self, table: usize) -> &mut Option<Stems> {
        if self.tables.len() <= table {
            self.tables.resize(table + 1, Some(Stems::with_hasher(self.seed)));
        }
        &mut self.tables[table]
    }

    fn add_table(&mut self, table: usize) {
        self.room += self.table(table).take().map_or(0, |stems| stems.len());
    }

    fn add_stem(&mut self, table: usize, stem: Stem, (low, high): (u8, u8)) {
        if self.is_all || (self.room == 0 && !self.make_room()) {
            return;
        }
        let Some(stems) = self.table(table) else { return };
        let before = stems.len();
        let next = stems.entry(stem).or_insert((low, high));
        *next = (next.0.min(low), next.1.max(high));
        self.room -= stems.len() - before;
    }

    /// Counts the table with the most stems as written in full. Events are most of a partition, so
    /// they come last, and then the whole partition counts. Returns whether there is room.
    #[cold]
    fn make_room(&mut self) -> bool {
        let [(events, _), ..] = read::events_first(self.partition);
        let tables = self.tables.iter().enumerate().filter(|(table, _)| *table != usize::from(events[2]));
        if let Some((1.., table)) = tables.filter_map(|(table, stems)| Some((stems.as_ref()?.len(), table))).max() {
            self.add_table(table);
        } else {
            (self.is_all, self.tables) = (true, Vec::new());
        }
        !self.is_all
    }

    /// Returns ranges that have all written keys, or `None` for the whole partition. They ascend by
    /// their starts, and may overlap.
    pub(super) fn ranges(&self) -> Option<Vec<Range<Vec<u8>>>> {
        if self.is_all {
            return None;
        }
        let first = self.partition.0.to_be_bytes();
        let mut ranges = Vec::new();
        for (stems, table) in self.tables.iter().zip(0..=u8::MAX) {
            let key = |stem: &[u8], next: &[u8]| [&first[..], &[table], stem, next].concat();
            let Some(stems) = stems else {
                ranges.push(key(&[], &[])..after_all(key(&[], &[])));
                continue;
            };
            for (stem, (low, high)) in stems {
                let stem = &stem[..usize::from(stem[STEM_BYTES])];
                ranges.push(key(stem, &[*low])..after_all(key(stem, &[*high])));
            }
        }
        ranges.sort_unstable_by(|one, other| (&one.start, &one.end).cmp(&(&other.start, &other.end)));
        Some(ranges)
    }
}

/// Returns the stems in an order that does not depend on the seed.
fn sorted(stems: &Stems) -> Vec<(&Stem, &(u8, u8))> {
    let mut sorted: Vec<_> = stems.iter().collect();
    sorted.sort_unstable();
    sorted
}

/// Returns the first key after all keys with this prefix. Partition 65,535 does not exist, so there
/// is one.
fn after_all(mut prefix: Vec<u8>) -> Vec<u8> {
    while prefix.pop_if(|last| *last == u8::MAX).is_some() {}
    if let Some(last) = prefix.last_mut() {
        *last += 1;
    }
    prefix
}

/// Hashes a stem with XXH3. Each post pays for about three hashes, and that of the standard library
/// needs five times the instructions.
#[derive(Debug, Clone, Copy)]
struct Seeded(u64);

impl BuildHasher for Seeded {
    type Hasher = Self;

    fn build_hasher(&self) -> Self {
        *self
    }
}

impl Hasher for Seeded {
    fn write(&mut self, bytes: &[u8]) {
        self.0 = xxh3_64_with_seed(bytes, self.0);
    }

    /// Skips the length, which is the same for all stems.
    fn write_usize(&mut self, _: usize) {}

    fn finish(&self) -> u64 {
        self.0
    }
}
