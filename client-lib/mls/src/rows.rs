//! The stored state, as an ordered map that knows its changed keys.
//!
//! A key is a [`Slot`] and the name of a value in it. A value is [`FORMAT`], the content in
//! postcard, and the XXH3 of both. OpenMLS trusts its state, so damage must not reach it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use bytes::Bytes;
use rove_mls_api::{MlsError, RowChange};
use rove_protocol::ids::ConversationId;
use serde::Serialize;
use xxhash_rust::xxh3::xxh3_64;
use zeroize::Zeroizing;

use crate::{ensure, error};

/// The version of a value. It must rise if an upgrade of OpenMLS changes an encoding.
const FORMAT: u8 = 1;
/// The first byte of the keys of all batches.
const BATCHES: u8 = 1;
/// The length of the prefix of a batch.
const BATCH_PREFIX: usize = 9;

/// The rows that one transaction writes, or without a value deletes.
pub(crate) type Writes = BTreeMap<Bytes, Option<Bytes>>;

/// Rows that are deleted together.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Slot {
    /// The secrets of key packages.
    Batch(u64),
    /// The group of a conversation, with its waiting commit.
    Group(ConversationId),
    /// The group that waits to replace it.
    Restart(ConversationId),
}

impl Slot {
    pub(crate) fn key(self, name: &[u8]) -> Bytes {
        match self {
            Self::Batch(batch) => [&[BATCHES][..], &batch.to_be_bytes(), name].concat(),
            Self::Group(id) => [&[2][..], &id.0, name].concat(),
            Self::Restart(id) => [&[3][..], &id.0, name].concat(),
        }
        .into()
    }
}

/// Returns the value of a row, which is zeroed when its last copy is dropped. With enough
/// `capacity`, no reallocation leaves secrets behind.
pub(crate) fn encode(content: &(impl Serialize + ?Sized), capacity: usize) -> Result<Bytes, MlsError> {
    let mut value = Vec::with_capacity(capacity);
    value.push(FORMAT);
    let mut value = Zeroizing::new(postcard::to_extend(content, value).map_err(error)?);
    let checksum = xxh3_64(&value);
    value.extend_from_slice(&checksum.to_le_bytes());
    Ok(Bytes::from_owner(value))
}

/// Returns the encoded content of a value.
pub(crate) fn content(value: &[u8]) -> Result<&[u8], MlsError> {
    let whole = value.split_last_chunk().filter(|(rest, checksum)| xxh3_64(rest).to_le_bytes() == **checksum);
    let (format, content) =
        whole.and_then(|(rest, _)| rest.split_first()).ok_or_else(|| error("the stored keys are damaged"))?;
    ensure(*format == FORMAT, "a newer version has stored the keys")?;
    Ok(content)
}

#[derive(Default)]
pub(crate) struct Rows {
    values: BTreeMap<Bytes, Bytes>,
    changed: BTreeSet<Bytes>,
}

impl Rows {
    pub(crate) fn new(rows: Vec<(Bytes, Bytes)>) -> Self {
        Self { values: rows.into_iter().collect(), changed: BTreeSet::new() }
    }

    pub(crate) fn get(&self, key: &[u8]) -> Option<&Bytes> {
        self.values.get(key)
    }

    fn under(&self, prefix: Bytes) -> impl Iterator<Item = (&Bytes, &Bytes)> {
        let rest = self.values.range::<[u8], _>((Bound::Included(&prefix[..]), Bound::Unbounded));
        rest.take_while(move |(key, _)| key.starts_with(&prefix))
    }

    pub(crate) fn keys(&self, slot: Slot) -> impl Iterator<Item = &Bytes> {
        self.under(slot.key(&[])).map(|(key, _)| key)
    }

    pub(crate) fn has(&self, slot: Slot) -> bool {
        self.keys(slot).next().is_some()
    }

    /// Returns the key of the row with this name in any batch. A device has few batches.
    pub(crate) fn find_package(&self, name: &[u8]) -> Option<&Bytes> {
        let mut keys = self.under(Bytes::from_static(&[BATCHES])).map(|(key, _)| key);
        keys.find(|key| key.get(BATCH_PREFIX..) == Some(name))
    }

    pub(crate) fn apply(&mut self, writes: Writes) {
        for (key, value) in writes {
            if self.values.get(&key) == value.as_ref() {
                continue;
            }
            match value {
                Some(value) => self.values.insert(key.clone(), value),
                None => self.values.remove(&key),
            };
            self.changed.insert(key);
        }
    }

    pub(crate) fn clear(&mut self, slot: Slot) {
        self.apply(self.keys(slot).map(|key| (key.clone(), None)).collect());
    }

    /// Moves the rows of `from` in the place of those of `to`.
    pub(crate) fn rename(&mut self, from: Slot, to: Slot) {
        let prefix = from.key(&[]);
        let moved = self.under(prefix.clone()).map(|(key, value)| (to.key(&key[prefix.len()..]), Some(value.clone())));
        let moved = moved.collect();
        self.clear(from);
        self.clear(to);
        self.apply(moved);
    }

    pub(crate) fn take_changes(&mut self) -> Vec<RowChange> {
        let changed = std::mem::take(&mut self.changed);
        changed.into_iter().map(|key| (key.clone(), self.values.get(&key).cloned())).collect()
    }
}
