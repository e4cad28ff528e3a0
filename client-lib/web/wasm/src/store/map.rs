//! Scans and commits through TypeScript.

use std::ops::Range;

use bytes::Bytes;
use rove_client_core::error::Error;
use rove_client_core::storage::key::{Key, Keys};
use rove_client_core::storage::map::{Order, OrderedMap, PAGE, Row, Transaction, damaged};

use super::Result;
use crate::io::Io;
use crate::value::{Value, record};

/// The keys from the start up to, but not including, the end.
pub(super) type ByteKeys = Range<Vec<u8>>;
pub(super) type ByteRow = (Vec<u8>, Bytes);

/// Returns the keys with this first byte.
pub(super) fn table(number: u8) -> ByteKeys {
    vec![number]..vec![number + 1]
}

/// Returns the first key after `key`.
pub(super) fn next(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}

pub(super) fn to_bytes(keys: &Keys) -> ByteKeys {
    keys.start().to_bytes()..next(&keys.end().to_bytes())
}

fn is_secret(key: &Key) -> bool {
    matches!(key, Key::Account | Key::Encryption(_))
}

enum Step {
    Put(ByteRow),
    Delete(ByteKeys),
}

/// The store, with the steps of a transaction that is not committed yet.
pub(super) struct Map<'a> {
    io: &'a Io,
    /// Each with whether it is about a secret.
    steps: Vec<(Step, bool)>,
}

impl<'a> Map<'a> {
    pub(super) fn new(io: &'a Io) -> Self {
        Self { io, steps: Vec::new() }
    }

    pub(super) fn put_bytes(&mut self, key: Vec<u8>, value: Bytes, is_secret: bool) {
        self.steps.push((Step::Put((key, value)), is_secret));
    }

    pub(super) fn delete_bytes(&mut self, keys: ByteKeys, is_secret: bool) {
        self.steps.push((Step::Delete(keys), is_secret));
    }

    pub(super) async fn commit(self, durable: bool) -> Result<()> {
        let changes = self.steps.into_iter().map(|(step, secret)| match step {
            Step::Put((key, value)) => {
                record! { "type": "put", "key": Bytes::from(key), "value": value, "secret": secret }
            }
            Step::Delete(Range { start, end }) => {
                record! { "type": "delete", "from": Bytes::from(start), "to": Bytes::from(end), "secret": secret }
            }
        });
        let write = record! { "type": "write", "changes": Value::List(changes.collect()), "durable": durable };
        self.io.ask(write).await.map(drop).map_err(|failed| Error::store(failed.text))
    }

    /// Returns the first `limit` rows of a range. It asks for them page by page.
    pub(super) async fn scan_bytes(&self, mut keys: ByteKeys, order: Order, limit: usize) -> Result<Vec<ByteRow>> {
        let mut all = Vec::new();
        while all.len() < limit && !keys.is_empty() {
            let wanted = PAGE.min(limit - all.len());
            let mut page = self.stored(&keys, order, wanted).await?;
            // The page has all stored rows of `covered`.
            let mut covered = keys.clone();
            match (page.get(wanted - 1), order) {
                (None, _) => keys.end.clear(),
                (Some((last, _)), Order::Ascending) => {
                    covered.end = next(last);
                    keys.start = next(last);
                }
                (Some((last, _)), Order::Descending) => {
                    covered.start.clone_from(last);
                    keys.end.clone_from(last);
                }
            }
            self.replay(&covered, &mut page, order);
            all.append(&mut page);
        }
        all.truncate(limit);
        Ok(all)
    }

    async fn stored(&self, keys: &ByteKeys, order: Order, limit: usize) -> Result<Vec<ByteRow>> {
        let from = Bytes::from(keys.start.clone());
        let to = Bytes::from(keys.end.clone());
        let scan =
            record! { "type": "scan", "from": from, "to": to, "limit": limit, "reverse": order == Order::Descending };
        let answer = self.io.ask(scan).await.map_err(|failed| Error::store(failed.text))?;
        let mut rows = Vec::new();
        for row in answer.to::<&[Value]>().ok_or_else(damaged)? {
            let Some([Value::Bytes(key), Value::Bytes(value)]) = row.to::<&[Value]>() else { return Err(damaged()) };
            rows.push((key.to_vec(), value.clone()));
        }
        Ok(rows)
    }

    /// Applies the steps to the stored rows of a range.
    fn replay(&self, covered: &ByteKeys, rows: &mut Vec<ByteRow>, order: Order) {
        for (step, _) in &self.steps {
            match step {
                Step::Put(row) if covered.contains(&row.0) => {
                    rows.retain(|(key, _)| *key != row.0);
                    let at = rows.partition_point(|(key, _)| (*key < row.0) == (order == Order::Ascending));
                    rows.insert(at, row.clone());
                }
                Step::Delete(keys) if keys.start < covered.end && covered.start < keys.end => {
                    rows.retain(|(key, _)| !keys.contains(key));
                }
                Step::Put(_) | Step::Delete(_) => {}
            }
        }
    }
}

impl OrderedMap for Map<'_> {
    async fn scan(&self, keys: Keys, order: Order, limit: usize) -> Result<Vec<Row>> {
        let mut rows = Vec::new();
        for (key, value) in self.scan_bytes(to_bytes(&keys), order, limit).await? {
            rows.push((Key::from_bytes(&key).ok_or_else(damaged)?, value));
        }
        Ok(rows)
    }
}

impl Transaction for Map<'_> {
    fn put(&mut self, key: Key, value: &Bytes) -> Result<()> {
        self.put_bytes(key.to_bytes(), value.clone(), is_secret(&key));
        Ok(())
    }

    fn delete(&mut self, keys: Keys) -> Result<()> {
        self.delete_bytes(to_bytes(&keys), is_secret(keys.start()));
        Ok(())
    }
}
