//! The *chunk map*: which keys are in which chunk of a partition's last backup.
//!
//! A *run* is a range of keys whose rows are all in one chunk. Runs do not overlap, and each row is
//! in one. So a chunk is unchanged if no key of its runs was written, and all other rows are in the
//! gaps between the runs of such chunks. This holds whatever the rows mean.

use std::ops::Range;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::written::Written;

/// The name of a chunk: a hash of its content.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ChunkId(pub [u8; 16]);

#[derive(Debug, Clone, Copy)]
pub(super) struct Chunk {
    pub(super) id: ChunkId,
    /// The end of its layer. `None` for the rows outside of the layers.
    pub(super) until: Option<u64>,
    pub(super) bytes: u64,
}

/// The chunks of a partition at one moment, with their runs.
#[derive(Debug, Default)]
pub struct ChunkMap {
    /// The time of the last full read.
    pub(super) read_ms: u64,
    pub(super) chunks: Vec<Chunk>,
    /// One list for each range of [`events_first`](crate::conversation::read::events_first).
    pub(super) runs: [Runs; 3],
}

/// The chunk map of a partition's last cut, and the keys that were written since.
#[derive(Debug, Default)]
pub struct Basis {
    pub(super) map: Arc<ChunkMap>,
    written: Vec<Range<Vec<u8>>>,
}

impl Basis {
    /// `written` must have every key that was written between the moment of `map` and that of the
    /// rows which are cut now. Returns `None` if the record has overflowed.
    pub fn new(map: Arc<ChunkMap>, written: &Written) -> Option<Self> {
        Some(Self { map, written: written.ranges()? })
    }

    /// Returns a test whether a key in `[from, to)` was written. `from` must ascend between calls.
    pub(super) fn is_written(&self) -> impl FnMut(&[u8], &[u8]) -> bool {
        let mut ranges = self.written.iter().peekable();
        move |from, to| {
            while ranges.next_if(|range| *range.end <= *from).is_some() {}
            ranges.peek().is_some_and(|range| *range.start < *to)
        }
    }

    /// Returns for each chunk whether it is unchanged.
    pub(super) fn unchanged(&self) -> Vec<bool> {
        let mut unchanged = vec![true; self.map.chunks.len()];
        for runs in &self.map.runs {
            let mut cursor = runs.cursor();
            let mut is_written = self.is_written();
            while let Some(Run { keys, chunk }) = cursor.advance() {
                unchanged[*chunk] &= !is_written(&keys.start, &keys.end);
            }
        }
        unchanged
    }
}

#[derive(Debug, Default)]
pub(super) struct Run {
    pub(super) keys: Range<Vec<u8>>,
    /// A position in [`ChunkMap::chunks`].
    pub(super) chunk: usize,
}

/// Ascending runs. Each key is stored without the bytes that it shares with the key before it.
#[derive(Debug, Default)]
pub(super) struct Runs {
    heads: Vec<Head>,
    suffixes: Vec<u8>,
    last: Vec<u8>,
}

#[derive(Debug)]
struct Head {
    chunk: u32,
    /// The numbers of shared and of stored bytes, for the start and the end.
    keys: [(u16, u16); 2],
}

impl Runs {
    /// Appends a run. Returns `None` if its numbers do not fit; the list is then unusable.
    pub(super) fn push(&mut self, Run { keys, chunk }: &Run) -> Option<()> {
        let keys = [self.push_key(&keys.start)?, self.push_key(&keys.end)?];
        self.heads.push(Head { chunk: (*chunk).try_into().ok()?, keys });
        Some(())
    }

    fn push_key(&mut self, key: &[u8]) -> Option<(u16, u16)> {
        let shared = self.last.iter().zip(key).take_while(|(last, next)| last == next).count();
        self.suffixes.extend_from_slice(&key[shared..]);
        key.clone_into(&mut self.last);
        Some((shared.try_into().ok()?, (key.len() - shared).try_into().ok()?))
    }

    pub(super) fn bytes(&self) -> usize {
        size_of_val(&self.heads[..]) + self.suffixes.len()
    }

    pub(super) fn shrink(&mut self) {
        self.heads.shrink_to_fit();
        self.suffixes.shrink_to_fit();
    }

    pub(super) fn cursor(&self) -> Cursor<'_> {
        Cursor { heads: self.heads.iter(), suffixes: &self.suffixes, run: Run::default() }
    }
}

pub(super) struct Cursor<'a> {
    heads: std::slice::Iter<'a, Head>,
    suffixes: &'a [u8],
    run: Run,
}

impl Cursor<'_> {
    /// Returns the next run.
    pub(super) fn advance(&mut self) -> Option<&Run> {
        let Head { chunk, keys: [start, end] } = self.heads.next()?;
        let mut read = |key: &mut Vec<u8>, before: &[u8], (shared, stored): (u16, u16)| {
            let (suffix, rest) = self.suffixes.split_at(stored.into());
            before[..shared.into()].clone_into(key);
            key.extend_from_slice(suffix);
            self.suffixes = rest;
        };
        let keys = &mut self.run.keys;
        read(&mut keys.start, &keys.end, *start);
        read(&mut keys.end, &keys.start, *end);
        self.run.chunk = *chunk as usize;
        Some(&self.run)
    }

    /// Returns the chunk whose run has `key`. The keys must ascend between calls.
    pub(super) fn find(&mut self, key: &[u8]) -> Option<usize> {
        while *self.run.keys.end <= *key {
            self.advance()?;
        }
        (*self.run.keys.start <= *key).then_some(self.run.chunk)
    }
}
