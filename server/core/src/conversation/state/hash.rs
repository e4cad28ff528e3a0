//! The state hash, by which replicas prove that they have the same rows.

use xxhash_rust::xxh3::Xxh3;

/// Hashes the changes of an entry, chained to the previous hash.
///
/// The hashed bytes of a change determine the row that it makes. Events, members, gates and
/// memberships are hashed as whole rows. For rows that every post changes, only the change is
/// hashed. So equal hashes mean equal rows, and no row is encoded just for its hash.
pub(crate) struct ChangeHash(Xxh3);

impl ChangeHash {
    pub(crate) fn new(before: u64, index: u64) -> Self {
        let mut hash = Xxh3::new();
        hash.update(&before.to_le_bytes());
        hash.update(&index.to_le_bytes());
        Self(hash)
    }

    pub(super) fn time(&mut self, time_ms: u64) {
        self.0.update(&time_ms.to_le_bytes());
    }

    /// Adds a row or a change of a row.
    pub(super) fn row(&mut self, key: &[u8], value: &[u8]) {
        self.0.update(&(key.len() as u64).to_le_bytes());
        self.0.update(key);
        self.0.update(&(value.len() as u64).to_le_bytes());
        self.0.update(value);
    }

    pub(crate) fn finish(self) -> u64 {
        self.0.digest()
    }
}
