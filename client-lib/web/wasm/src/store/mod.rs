//! The rows of the core in an ordered map of bytes, so that TypeScript knows no schema.
//!
//! A key is the number of its [`Table`], then ids in big-endian order. A value is in the encoding
//! of the protocol. One write of the core is one transaction.
//!
//! An event that refers to another one is stored twice: under its own seq, and under that of its
//! target. So one scan finds all edits and reactions of a page.

mod load;
pub(crate) mod log_outs;
mod read;
mod rows;
mod search;
#[cfg(test)]
mod tests;
mod write;

use bytes::Bytes;
use rove_client_core::error::Error;
use rove_protocol::ids::ConversationId;

use crate::io::{FailedAction, Io};
use crate::value::{Value, record};
pub(crate) use load::{has_keys, load};
pub(crate) use read::{find_own, read};
pub(crate) use search::search;
pub(crate) use write::{reset, write};

/// The version of the keys and the values. A store of a newer version does not open.
const VERSION: u32 = 1;
/// The version from the first row of [`Table::Keys`] until the log-out. A library without
/// encryption would move the cursors past commits. Other stores keep their version, so an app can
/// still go back to that library.
const VERSION_WITH_KEYS: u32 = 2;
/// The rows of one scan: at most about 8 MB of events, and usually 100 kB.
const PAGE: usize = 512;

type Result<T> = std::result::Result<T, Error>;
/// The answer of TypeScript to a scan.
type Scanned = std::result::Result<Value, FailedAction>;

/// The first byte of a key. The comments name the rest of the key. Never change a number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Table {
    Version = 0,
    /// It has secrets.
    Account = 1,
    Writer = 2,
    Nodes = 3,
    NetworksWithoutUdp = 4,
    /// The highest local id. With a counter in the key, no write has to read the old value first.
    LastLocal = 5,
    /// Conversation.
    Conversation = 6,
    /// Local id.
    Outbox = 7,
    /// Local id.
    Refused = 8,
    /// Conversation, writer, and the highest post number.
    LastNumber = 9,
    /// Partition.
    Inbox = 10,
    /// Account.
    Name = 11,
    /// Conversation and seq.
    Expiring = 12,
    /// The core's name of the row. The values are secrets.
    Keys = 13,
    Decisions = 14,
    /// Conversation and seq. All loaded tables come before this one.
    Event = 32,
    /// Conversation, the seq of the target, and the seq of the event.
    Reference = 33,
    /// Conversation and first seq.
    Unavailable = 34,
    /// The time of the logout. These rows outlast the emptying of the store, so it is the last table.
    LogOut = 254,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Key(Vec<u8>);

impl Table {
    /// The tables whose rows the core keeps in memory.
    const LOADED: [Self; 14] = [
        Self::Account,
        Self::Writer,
        Self::Nodes,
        Self::NetworksWithoutUdp,
        Self::LastLocal,
        Self::Conversation,
        Self::Outbox,
        Self::Refused,
        Self::LastNumber,
        Self::Inbox,
        Self::Name,
        Self::Expiring,
        Self::Keys,
        Self::Decisions,
    ];

    fn key(self) -> Key {
        Key(vec![self as u8])
    }

    fn of(self, conversation: ConversationId) -> Key {
        self.key().bytes(&conversation.0)
    }
}

impl Key {
    fn bytes(&self, bytes: &[u8]) -> Self {
        Self([&self.0, bytes].concat())
    }

    fn number(&self, number: u64) -> Self {
        self.bytes(&number.to_be_bytes())
    }

    fn is_secret(&self) -> bool {
        self.0.first().is_some_and(|table| [Table::Account as u8, Table::Keys as u8].contains(table))
    }

    /// Returns the first key after all keys that begin with this one.
    fn end(&self) -> Self {
        let mut key = self.0.clone();
        while key.pop_if(|byte| *byte == u8::MAX).is_some() {}
        if let Some(last) = key.last_mut() {
            *last += 1;
        }
        Self(key)
    }
}

impl From<&Key> for Value {
    fn from(key: &Key) -> Self {
        Self::Bytes(key.0.clone().into())
    }
}

struct Row {
    key: Key,
    value: Bytes,
}

fn damaged() -> Error {
    Error::store("a row is damaged")
}

/// Reads the keys from `from` up to, but not including, `to`, page by page.
struct Scan<'a> {
    io: &'a Io,
    from: Key,
    to: Key,
    reverse: bool,
    /// How many more rows are wanted.
    left: usize,
}

impl<'a> Scan<'a> {
    fn new(io: &'a Io, from: Key, to: Key) -> Self {
        Self { io, from, to, reverse: false, left: usize::MAX }
    }

    /// Reads the keys that begin with `prefix`.
    fn within(io: &'a Io, prefix: &Key) -> Self {
        Self::new(io, prefix.clone(), prefix.end())
    }

    fn reversed(self) -> Self {
        Self { reverse: true, ..self }
    }

    /// Returns the next rows, or `None` after the last one.
    async fn page(&mut self) -> Result<Option<Vec<Row>>> {
        let Some(asked) = self.ask() else { return Ok(None) };
        self.take(asked.await).map(Some)
    }

    /// Requests the next rows at once, unless there are none. The answer goes to [`Self::take`].
    fn ask(&self) -> Option<impl Future<Output = Scanned> + use<>> {
        let limit = self.left.min(PAGE);
        if limit == 0 || self.from >= self.to {
            return None;
        }
        let scan =
            record! { "type": "scan", "from": &self.from, "to": &self.to, "limit": limit, "reverse": self.reverse };
        Some(self.io.ask(scan))
    }

    fn take(&mut self, answer: Scanned) -> Result<Vec<Row>> {
        let limit = self.left.min(PAGE);
        let answer = answer.map_err(|failed| Error::store(failed.text))?;
        let mut rows = Vec::new();
        for row in answer.to::<&[Value]>().ok_or_else(damaged)? {
            let Some([Value::Bytes(key), Value::Bytes(value)]) = row.to::<&[Value]>() else { return Err(damaged()) };
            rows.push(Row { key: Key(key.to_vec()), value: value.clone() });
        }
        match rows.last().filter(|_| rows.len() == limit) {
            None => self.left = limit,
            Some(last) if self.reverse => self.to = last.key.clone(),
            Some(last) => self.from = last.key.bytes(&[0]),
        }
        self.left -= limit;
        Ok(rows)
    }

    async fn all(mut self) -> Result<Vec<Row>> {
        let mut all = Vec::new();
        while let Some(mut rows) = self.page().await? {
            all.append(&mut rows);
        }
        Ok(all)
    }
}
