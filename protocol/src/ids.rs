//! A type for each kind of id, so that they cannot be confused.

use std::fmt;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::error::DecodeError;
use crate::wire::{Reader, Wire};

/// The number of shards of a cluster. Never changes: the first 12 bits of a conversation's id are
/// its shard.
pub const SHARDS: u16 = 4_096;

macro_rules! int_id {
    ($(#[$meta:meta])* $name:ident($type:ty)) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(pub $type);

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!(stringify!($name), "({})"), self.0)
            }
        }
        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                // Keeps the width and fill of the format string.
                fmt::Display::fmt(&self.0, f)
            }
        }
        impl std::str::FromStr for $name {
            type Err = std::num::ParseIntError;
            fn from_str(text: &str) -> Result<Self, Self::Err> {
                text.parse().map(Self)
            }
        }
        impl Wire for $name {
            fn put(&self, out: &mut Vec<u8>) {
                self.0.put(out);
            }
            fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
                <$type>::take(reader).map(Self)
            }
        }
    };
}

macro_rules! bytes_id {
    ($(#[$meta:meta])* $name:ident) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(pub [u8; 16]);

        /// The order of the bytes. The derived one would call `memcmp` for each key of a map.
        impl Ord for $name {
            #[inline]
            fn cmp(&self, other: &Self) -> std::cmp::Ordering {
                u128::from_be_bytes(self.0).cmp(&u128::from_be_bytes(other.0))
            }
        }
        impl PartialOrd for $name {
            #[inline]
            fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
                Some(self.cmp(other))
            }
        }
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!(stringify!($name), "({})"), self)
            }
        }
        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&hex::encode(self.0))
            }
        }
        impl std::str::FromStr for $name {
            type Err = hex::FromHexError;
            fn from_str(text: &str) -> Result<Self, Self::Err> {
                let mut bytes = [0; 16];
                hex::decode_to_slice(text, &mut bytes)?;
                Ok(Self(bytes))
            }
        }
        impl Wire for $name {
            fn put(&self, out: &mut Vec<u8>) {
                self.0.put(out);
            }
            fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
                <[u8; 16]>::take(reader).map(Self)
            }
        }
    };
}

int_id! {
    /// A person or a bot. 0 is no account.
    AccountId(u64)
}
int_id! {
    /// A device of an account. 0 is no device.
    DeviceId(u64)
}
int_id! {
    /// An authenticated connection, unique on its node.
    SessionId(u64)
}
int_id! {
    /// A server of the cluster. 0 is no node.
    NodeId(u64)
}
int_id! {
    /// The position of an event in its conversation's log: 1, 2, 3, … 0 is before the first event.
    Seq(u64)
}
int_id! {
    /// The number of a post, counted for each writer and conversation: 1, 2, 3, … 0 is before the
    /// first.
    PostNo(u64)
}
int_id! {
    /// A group of conversations, one of [`SHARDS`].
    ShardId(u16)
}
int_id! {
    /// A Raft group. 0 is the directory; the others hold shards.
    PartitionId(u16)
}
int_id! {
    /// The id of an event in the cluster. Rises with time within a partition
    /// (decision "Message ids"). 0 is before the first.
    MessageId(u64)
}
int_id! {
    /// Assigns a response to its request. Unique among the client's unanswered requests.
    RequestId(u64)
}
bytes_id! {
    /// A conversation: 128 bits derived from its creators, so that a repeated request finds the
    /// same one.
    ConversationId
}
bytes_id! {
    /// One incarnation of a client's store (decision "Writers"). Random, and replaced whenever the
    /// store may be a copy.
    WriterId
}

impl WriterId {
    /// The beginning of writers that a server derives, for example from an idempotency key. Members
    /// can guess such a writer, so clients must not be able to take it first.
    const DERIVED: [u8; 6] = *b"server";

    /// Returns the writer for a digest, of which the first 10 bytes count.
    pub fn derived(digest: &[u8]) -> Self {
        let mut bytes = Self::DERIVED.iter().chain(digest).copied();
        Self(std::array::from_fn(|_| bytes.next().unwrap_or(0)))
    }

    pub fn is_derived(self) -> bool {
        self.0.starts_with(&Self::DERIVED)
    }
}

bytes_id! {
    /// Identifies a post under any writer and post number. Random, created when the post is queued,
    /// and never changed. A client whose store was restored from an old copy uses it to find its
    /// queued posts in the log.
    PostTag
}

impl Seq {
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl PostNo {
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl MessageId {
    pub const SHARD_BITS: u32 = 12;
    /// Bits of the counter, which is between the milliseconds and the shard.
    pub const COUNTER_BITS: u32 = 10;

    /// Returns the id of a new event and the partition's new time part `hi`
    /// (decision "Message ids"). `hi` is the time with a counter, and always higher than `last_hi`,
    /// even if the clock goes back.
    ///
    /// The id has 41 bits of milliseconds, 10 of counter and 12 of shard. It fits a positive `i64`
    /// until September 2039.
    #[must_use]
    pub fn mint(last_hi: u64, now_ms: u64, shard: ShardId) -> (Self, u64) {
        let hi = (last_hi + 1).max(now_ms << Self::COUNTER_BITS);
        (Self((hi << Self::SHARD_BITS) | u64::from(shard.0 & (SHARDS - 1))), hi)
    }

    /// Returns the largest id with the time part `hi`.
    #[must_use]
    pub const fn last(hi: u64) -> Self {
        Self((hi << Self::SHARD_BITS) | ((1 << Self::SHARD_BITS) - 1))
    }

    /// Returns the smallest possible id of an event at `ms`, to find events by date.
    #[must_use]
    pub const fn at_or_after(ms: u64) -> Self {
        Self(ms << (Self::COUNTER_BITS + Self::SHARD_BITS))
    }

    /// Returns the time in milliseconds of the Unix epoch. After a burst of events it may be ahead
    /// of the clock.
    #[must_use]
    pub const fn millis(self) -> u64 {
        self.0 >> (Self::COUNTER_BITS + Self::SHARD_BITS)
    }

    #[must_use]
    pub const fn shard(self) -> ShardId {
        ShardId((self.0 & 0xfff) as u16)
    }
}

impl ConversationId {
    /// Returns the id of the direct conversation of two accounts, in either order.
    #[must_use]
    pub fn direct(one: AccountId, other: AccountId) -> Self {
        let (low, high) = if one <= other { (one, other) } else { (other, one) };
        Self::derive(b"rove/1 direct", &[&low.0.to_be_bytes(), &high.0.to_be_bytes()])
    }

    /// Returns the id of the group that `creator` created with `nonce`.
    #[must_use]
    pub fn group(creator: AccountId, nonce: [u8; 16]) -> Self {
        Self::derive(b"rove/1 group", &[&creator.0.to_be_bytes(), &nonce])
    }

    /// Returns the SHA-256 of the parts, cut to 16 bytes. The label separates direct conversations
    /// from groups.
    fn derive(label: &[u8], parts: &[&[u8]]) -> Self {
        let mut hash = Sha256::new();
        hash.update(label);
        for part in parts {
            hash.update(part);
        }
        let digest = hash.finalize();
        let mut id = [0; 16];
        id.copy_from_slice(&digest[..16]);
        Self(id)
    }

    #[must_use]
    pub const fn shard(self) -> ShardId {
        ShardId(u16::from_be_bytes([self.0[0], self.0[1]]) >> 4)
    }
}

/// The SHA-256 of a file as the server stores it. It is also the file's name.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct FileHash(pub [u8; 32]);

impl fmt::Display for FileHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

impl fmt::Debug for FileHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "FileHash({self})")
    }
}

impl std::str::FromStr for FileHash {
    type Err = hex::FromHexError;
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut bytes = [0; 32];
        hex::decode_to_slice(text, &mut bytes)?;
        Ok(Self(bytes))
    }
}

impl Wire for FileHash {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
    }
    fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
        Wire::take(reader).map(Self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_direct_conversation_is_the_same_from_both_sides() {
        let alice = AccountId(7);
        let bob = AccountId(9);
        assert_eq!(ConversationId::direct(alice, bob), ConversationId::direct(bob, alice));
        assert_ne!(ConversationId::direct(alice, bob), ConversationId::direct(alice, alice));
    }

    #[test]
    fn message_ids_rise_within_a_millisecond_and_when_the_clock_goes_back() {
        let (first, hi) = MessageId::mint(0, 1_000, ShardId(5));
        let (second, hi) = MessageId::mint(hi, 1_000, ShardId(5));
        let (third, _) = MessageId::mint(hi, 900, ShardId(4_095));
        assert!(first < second && second < third);
        assert_eq!((first.millis(), first.shard()), (1_000, ShardId(5)));
        assert_eq!(third.shard(), ShardId(4_095));
    }

    #[test]
    fn message_ids_fit_an_i64_for_41_bits_of_milliseconds() {
        let (id, _) = MessageId::mint(0, (1 << 41) - 1, ShardId(4_095));
        assert!(i64::try_from(id.0).is_ok());
    }

    proptest::proptest! {
        #[test]
        fn ids_have_the_order_of_their_bytes(one: [u8; 16], mut other: [u8; 16], common in 0..=16_usize) {
            other[..common].copy_from_slice(&one[..common]);
            proptest::prop_assert_eq!(ConversationId(one).cmp(&ConversationId(other)), one.cmp(&other));
        }
    }

    #[test]
    fn ids_parse_from_their_text() {
        let id = ConversationId::group(AccountId(1), [3; 16]);
        assert_eq!(id.to_string().parse::<ConversationId>().unwrap(), id);
        assert!("xyz".parse::<ConversationId>().is_err());
    }
}
