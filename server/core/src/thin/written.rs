//! A result: what a whole replica has written and published for some entries.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use crate::command::Effect;
use crate::store::{Op, WriteBatch};
use crate::versioned::{self, VersionedError};

const VERSION: u8 = 1;

/// The result of the entries `after + 1 ..= last`, encoded. Replicas cut their writes at different
/// entries, so the results of two replicas may overlap.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Written {
    pub after: u64,
    pub last: u64,
    /// The hash of `bytes`.
    pub(super) digest: u64,
    pub(super) bytes: Bytes,
}

#[derive(Deserialize)]
pub(super) struct Content {
    /// Each changed row as it is after the last entry. `None` deletes the row.
    pub(super) rows: Vec<(Bytes, Option<Bytes>)>,
    pub(super) effects: Vec<Effect>,
    /// For each entry, the number of effects up to its last one.
    pub(super) ends: Vec<usize>,
}

#[derive(Serialize)]
struct ContentRef<'a> {
    rows: Vec<(&'a Bytes, Option<&'a Bytes>)>,
    effects: &'a [Effect],
    ends: &'a [usize],
}

impl Written {
    /// Encodes a write that ends with the entry `last`. `ends` has a number for each of its
    /// entries: that of the effects up to the entry's last one.
    pub fn new(last: u64, batch: &WriteBatch, effects: &[Effect], ends: &[usize]) -> Self {
        let rows = batch.ops.iter().map(|op| match op {
            Op::Put(key, value) => (key, Some(value)),
            Op::Delete(key) => (key, None),
        });
        let bytes = versioned::encode(VERSION, &ContentRef { rows: rows.collect(), effects, ends });
        Self { after: last.saturating_sub(ends.len() as u64), last, digest: xxh3_64(&bytes), bytes: bytes.into() }
    }

    pub fn size(&self) -> usize {
        self.bytes.len()
    }

    /// Returns whether a state at `index` can continue with this result.
    pub fn continues(&self, index: u64) -> bool {
        (self.after..self.last).contains(&index)
    }

    pub(super) fn content(&self) -> Result<Content, VersionedError> {
        versioned::decode(VERSION, &self.bytes)
    }
}
