//! Reads the inbox entries of an account.

use std::cell::RefCell;
use std::collections::BTreeMap;

use bytes::Bytes;
use rove_protocol::ids::{AccountId, MessageId, PartitionId};
use rove_protocol::message::InboxLine;

use super::Located;
use super::line::line;
use crate::cluster::placement::ShardMap;
use crate::conversation::{ReadError, View, is_member_key};
use crate::fanout::Held;
use crate::store::{StateRead, StoreError};

/// Limit of the bytes in [`SharedRows`]: the rows of some hundred conversations.
const SHARED_BYTES: usize = 256 * 1024;

#[derive(Debug, Clone)]
pub struct Entry {
    pub line: InboxLine,
    /// The id of the newest change that the entry contains.
    pub id: MessageId,
    /// The id of the last change of a block in this conversation, or 0.
    pub block: MessageId,
}

/// Reads entries, and orders them by partition and id. `blocked` has the accounts that the account
/// blocks, ascending. `store` must be a snapshot, so that all entries show the same moment.
pub fn entries(
    store: &impl StateRead,
    shards: &ShardMap,
    account: AccountId,
    wanted: &[(Located, Held)],
    blocked: &[AccountId],
) -> Result<Vec<Entry>, ReadError> {
    let mut found = Vec::with_capacity(wanted.len());
    for &((partition, id), held) in wanted {
        let Some(view) = View::read(store, partition, id, account)? else { continue };
        let view = view.without_blocked_invitation(store, shards, account)?;
        let line = line(store, partition, id, &view, account, held, blocked)?;
        found.push(Entry { id: line.last_message_id.max(view.changed()), block: view.member.block_changed(), line });
    }
    found.sort_by_key(|entry| (entry.line.partition, entry.id));
    Ok(found)
}

/// A snapshot for the entries of many accounts. It reads the rows that members share only once.
/// Events are stored in their encoded form, so all entries copy the same bytes.
pub struct SharedRows<S> {
    snapshot: S,
    known: RefCell<Known>,
}

#[derive(Default)]
struct Known {
    rows: BTreeMap<Vec<u8>, Option<Bytes>>,
    bytes: usize,
}

impl<S> SharedRows<S> {
    pub fn new(snapshot: S) -> Self {
        Self { snapshot, known: RefCell::default() }
    }
}

impl<S: StateRead> StateRead for SharedRows<S> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        if is_member_key(key) {
            return self.snapshot.get(key);
        }
        let mut known = self.known.borrow_mut();
        if let Some(row) = known.rows.get(key) {
            return Ok(row.clone());
        }
        let row = self.snapshot.get(key)?;
        if known.bytes < SHARED_BYTES {
            known.bytes += key.len() + row.as_ref().map_or(0, Bytes::len);
            known.rows.insert(key.to_vec(), row.clone());
        }
        Ok(row)
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        descending: bool,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), StoreError> {
        self.snapshot.scan(from, to, descending, visit)
    }

    fn is_thin(&self, partition: PartitionId) -> bool {
        self.snapshot.is_thin(partition)
    }
}
