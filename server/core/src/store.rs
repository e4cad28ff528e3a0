//! The interface between the state machines of conversations and their store: ordered keys and
//! atomic batches.
//!
//! Keys begin with the partition (two bytes, big endian) and a table byte. So the state of a
//! partition is one range of keys, and a snapshot is a scan. A batch is atomic but not durable:
//! changes that were not flushed before a crash are applied again from the log
//! (decision "Separate log and state").
//!
//! [`memory`] is a store for tests and the simulator. [`contract`] is the test suite that every
//! store must pass.

pub mod contract;
mod counting;
pub mod memory;

use std::sync::Arc;

use bytes::Bytes;
use rove_protocol::ids::PartitionId;

pub use counting::CountingStore;
pub use memory::MemoryStore;

/// The store failed. The node stops applying entries, because it must not guess a state that it
/// cannot read or write.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    #[error("the store is corrupt: {0}")]
    Corrupt(String),
    #[error("the store failed: {0}")]
    Failed(String),
    /// A [thin replica](crate::thin) has not got rows from another node. Only readers get this
    /// error, and they may try again.
    #[error("the history cannot be read now: {0}")]
    Unavailable(String),
}

/// Read access to the state.
pub trait StateRead {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError>;

    /// Visits the keys in `[from, to)`, ascending or descending, until `visit` returns false. The
    /// scan sees one moment of the store, regardless of concurrent writes. An empty or inverted
    /// range visits nothing.
    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        descending: bool,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), StoreError>;

    /// Returns whether the history of a partition is read from other nodes.
    fn is_thin(&self, _partition: PartitionId) -> bool {
        false
    }
}

/// Write access to the state.
pub trait StateStore: StateRead {
    /// Makes all changes of the batch in order, or none. They are visible at once, and durable
    /// after a flush. After an error, the batch counts as not written.
    fn write(&self, batch: &WriteBatch) -> Result<(), StoreError>;
}

/// A change of one key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Op {
    Put(Bytes, Bytes),
    /// Does nothing if the key does not exist.
    Delete(Bytes),
}

/// Changes that are written together.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WriteBatch {
    /// Made in this order: the last change of a key counts.
    pub ops: Vec<Op>,
}

impl WriteBatch {
    pub fn is_empty(&self) -> bool {
        self.ops.is_empty()
    }

    pub fn put(&mut self, key: impl Into<Bytes>, value: impl Into<Bytes>) {
        self.ops.push(Op::Put(key.into(), value.into()));
    }

    pub fn delete(&mut self, key: impl Into<Bytes>) {
        self.ops.push(Op::Delete(key.into()));
    }

    /// Puts a row, or deletes it if `value` is `None`.
    pub fn set(&mut self, key: Bytes, value: Option<Bytes>) {
        match value {
            Some(value) => self.put(key, value),
            None => self.delete(key),
        }
    }

    /// Returns the total size of all keys and values.
    pub fn bytes(&self) -> usize {
        let size = |op: &Op| match op {
            Op::Put(key, value) => key.len() + value.len(),
            Op::Delete(key) => key.len(),
        };
        self.ops.iter().map(size).sum()
    }
}

macro_rules! read_through {
    ($($type:ty),*) => {$(
        impl<T: StateRead + ?Sized> StateRead for $type {
            fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
                (**self).get(key)
            }
            fn scan(
                &self,
                from: &[u8],
                to: &[u8],
                descending: bool,
                visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
            ) -> Result<(), StoreError> {
                (**self).scan(from, to, descending, visit)
            }
            fn is_thin(&self, partition: PartitionId) -> bool {
                (**self).is_thin(partition)
            }
        }
    )*};
}
read_through!(&T, Arc<T>);

macro_rules! write_through {
    ($($type:ty),*) => {$(
        impl<T: StateStore + ?Sized> StateStore for $type {
            fn write(&self, batch: &WriteBatch) -> Result<(), StoreError> {
                (**self).write(batch)
            }
        }
    )*};
}
write_through!(&T, Arc<T>);
