//! The keys of a store.
//!
//! As bytes, a key is the number of its table, then its parts in big-endian order. So keys and
//! their bytes have the same order.

use std::ops::RangeInclusive;

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId, PostNo, Seq, WriterId};

use crate::outbox::LocalId;

/// The bytes of the longest key, except for [`Key::Encryption`].
const KEY_BYTES: usize = 41;

macro_rules! keys {
    ($($(#[$doc:meta])* $table:literal => $name:ident $(($($part:ident: $type:ty),+))?,)*) => {
        /// The key of a row.
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Key {
            $($(#[$doc])* $name $(($($type),+))?,)*
        }

        impl Key {
            pub fn to_bytes(&self) -> Vec<u8> {
                let mut out = Vec::with_capacity(KEY_BYTES);
                match self {
                    $(Self::$name $(($($part),+))? => {
                        out.push($table);
                        $($(KeyPart::put($part, &mut out);)+)?
                    })*
                }
                out
            }

            /// Returns `None` for bytes that are no key of the core.
            pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
                let (table, mut rest) = bytes.split_first()?;
                match table {
                    $($table => Some(Self::$name $(($(<$type as KeyPart>::take(&mut rest)?),+))?),)*
                    _ => None,
                }
            }
        }
    };
}

// The numbers ascend, and never change. Stores of 0.1.2 have 3, 4 and 14. A browser has its own
// rows under 0 and from 64. A client loads all tables before the events when it starts.
keys! {
    /// The value has secrets.
    1 => Account,
    2 => Writer,
    /// The highest local id. With a counter in the key, no write has to read the old value first.
    5 => LastLocal(local: LocalId),
    6 => Conversation(id: ConversationId),
    7 => Outbox(local: LocalId),
    8 => Refused(local: LocalId),
    /// The highest post number of a writer: another counter.
    9 => LastNumber(id: ConversationId, writer: WriterId, number: PostNo),
    10 => Inbox(partition: PartitionId),
    11 => Name(account: AccountId),
    12 => Expiring(id: ConversationId, seq: Seq),
    /// A row of the keyring, or a lost message. An old value must not stay readable on the disk.
    13 => Encryption(name: Bytes),
    /// The number of a [`Fact`](super::store::Fact).
    15 => Fact(number: u8),
    32 => Event(id: ConversationId, seq: Seq),
    /// A copy of an event under its [`target`](crate::messages::timeline::target), so that one scan
    /// finds all edits and reactions of a page. A platform may index the events instead.
    33 => Reference(id: ConversationId, target: Seq, seq: Seq),
    /// The range that begins at this seq.
    34 => Unavailable(id: ConversationId, from: Seq),
}

/// A range of keys.
pub type Keys = RangeInclusive<Key>;

/// All seqs of a log.
pub const WHOLE_LOG: RangeInclusive<Seq> = Seq(0)..=Seq(u64::MAX);

impl Key {
    /// Returns the range that has only this key.
    #[must_use]
    pub fn alone(self) -> Keys {
        self.clone()..=self
    }

    /// Returns a range of a table whose keys are a conversation and a seq.
    pub fn of_log(table: fn(ConversationId, Seq) -> Self, id: ConversationId, seqs: &RangeInclusive<Seq>) -> Keys {
        table(id, *seqs.start())..=table(id, *seqs.end())
    }

    /// Returns the keys of the events that refer to these seqs.
    pub fn referring(id: ConversationId, targets: &RangeInclusive<Seq>) -> Keys {
        Self::Reference(id, *targets.start(), Seq(0))..=Self::Reference(id, *targets.end(), Seq(u64::MAX))
    }

    /// Returns the keys of the rows that a client has in memory.
    pub fn loaded() -> Keys {
        Self::Account..=Self::Fact(u8::MAX)
    }

    pub fn inbox() -> Keys {
        Self::Inbox(PartitionId(0))..=Self::Inbox(PartitionId(u16::MAX))
    }

    /// Returns the seq of an event, under either of its keys.
    pub(super) fn seq(&self) -> Seq {
        match self {
            Self::Event(_, seq) | Self::Reference(_, _, seq) => *seq,
            _ => Seq(0),
        }
    }
}

trait KeyPart: Sized {
    fn put(&self, out: &mut Vec<u8>);
    fn take(rest: &mut &[u8]) -> Option<Self>;
}

fn take_array<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    rest.split_off(..N)?.try_into().ok()
}

macro_rules! number_parts {
    ($($type:ident),*) => {$(
        impl KeyPart for $type {
            fn put(&self, out: &mut Vec<u8>) {
                out.extend(u64::from(self.0).to_be_bytes());
            }

            fn take(rest: &mut &[u8]) -> Option<Self> {
                u64::from_be_bytes(take_array(rest)?).try_into().ok().map(Self)
            }
        }
    )*};
}
number_parts!(AccountId, LocalId, PartitionId, PostNo, Seq);

macro_rules! id_parts {
    ($($type:ident),*) => {$(
        impl KeyPart for $type {
            fn put(&self, out: &mut Vec<u8>) {
                out.extend(self.0);
            }

            fn take(rest: &mut &[u8]) -> Option<Self> {
                take_array(rest).map(Self)
            }
        }
    )*};
}
id_parts!(ConversationId, WriterId);

impl KeyPart for u8 {
    fn put(&self, out: &mut Vec<u8>) {
        out.push(*self);
    }

    fn take(rest: &mut &[u8]) -> Option<Self> {
        rest.split_off_first().copied()
    }
}

/// Only as the last part.
impl KeyPart for Bytes {
    fn put(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self);
    }

    fn take(rest: &mut &[u8]) -> Option<Self> {
        Some(Self::copy_from_slice(std::mem::take(rest)))
    }
}
