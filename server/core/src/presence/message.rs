//! The messages that nodes exchange about presence, typing, signals, deliveries and streamed
//! messages.
//!
//! A node reports only its own sessions. News, digests and pages describe the set of accounts that
//! are online on the node at a [`Stamp`]. Receivers ignore messages that are older than the newest
//! one, so the order of arrival does not matter. If a message was lost, the next
//! [`PresenceMessage::Digest`] shows that, and the receiver requests the accounts with
//! [`PresenceMessage::Want`].

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::limits;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use crate::streamed::StreamedNote;

/// Limit of accounts in a [`PresenceMessage::Page`]. At ten bytes or less for each: 40 KiB of the
/// 64 KiB that a message may have.
pub const PAGE_ACCOUNTS: usize = 4_096;
/// Limit of accounts that went online in a [`PresenceMessage::News`], and limit of those that went
/// offline. At thirty bytes or less for both: 60 KiB.
pub const NEWS_ACCOUNTS: usize = 2_000;
/// Limit of entries in a [`PresenceMessage::Delivered`]. At forty bytes or less for each: 60 KiB.
pub const NEWS_DELIVERIES: usize = 1_500;

/// The version of a node's set of online accounts. Ordered: a higher stamp is newer.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Stamp {
    /// Increases with each start of the node.
    pub incarnation: u64,
    /// Increases with each account that goes online or offline.
    pub version: u64,
}

/// A digest of a set of accounts. Two different sets have the same digest with a probability of 1
/// in 2⁶⁴.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Digest {
    count: u64,
    /// The sum of the accounts' hashes. A change costs only one hash.
    sum: u64,
}

impl Digest {
    pub(super) fn add(&mut self, account: AccountId) {
        self.count = self.count.wrapping_add(1);
        self.sum = self.sum.wrapping_add(xxh3_64(&account.0.to_le_bytes()));
    }

    pub(super) fn remove(&mut self, account: AccountId) {
        self.count = self.count.wrapping_sub(1);
        self.sum = self.sum.wrapping_sub(xxh3_64(&account.0.to_le_bytes()));
    }
}

/// A member of a conversation types, or has stopped. The sender has checked that `members` may know
/// it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TypingNotice {
    pub conversation: ConversationId,
    pub account: AccountId,
    pub typing: bool,
    /// The members to notify: those with sessions on the receiving node.
    pub members: Vec<AccountId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PresenceMessage {
    /// Accounts that went online or offline.
    News {
        stamp: Stamp,
        came: Vec<AccountId>,
        /// With the time when each account was last online, in milliseconds of the Unix epoch.
        went: Vec<(AccountId, u64)>,
    },
    /// A digest of all online accounts.
    Digest {
        stamp: Stamp,
        digest: Digest,
    },
    /// Requests the online accounts from this one on.
    Want {
        from: AccountId,
    },
    /// All online accounts between `from` and `to`, both included.
    Page {
        stamp: Stamp,
        from: AccountId,
        to: AccountId,
        /// Ascending.
        online: Vec<AccountId>,
    },
    Typing(TypingNotice),
    /// Online accounts whose apps went to the background or returned. If this message is lost, a
    /// push notification is late, or sent without need.
    Attention {
        away: Vec<AccountId>,
        back: Vec<AccountId>,
    },
    /// How far devices on the sending node have stored conversations. The sender has checked that
    /// the accounts are members. Nodes of older releases drop this message.
    Delivered(Vec<(ConversationId, AccountId, Seq)>),
    /// The frame of a signal. The sending node has checked that `members` may get it. Nodes of
    /// older releases drop this message.
    Signal {
        sender: AccountId,
        members: Vec<AccountId>,
        frame: Bytes,
    },
    /// See [`crate::streamed`]. Nodes of older releases drop this message.
    Streamed(Vec<StreamedNote>),
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PresenceMessageError {
    /// The message is truncated, or of a kind that this version does not know.
    #[error("the message is malformed: {0}")]
    Malformed(#[from] postcard::Error),
    #[error("the message is too long")]
    TooLong,
    /// A page is not ascending, or contains an account outside of its range.
    #[error("the accounts of the page are not in order")]
    Disordered,
}

impl PresenceMessage {
    pub(super) fn stamp(&self) -> Option<Stamp> {
        match self {
            Self::News { stamp, .. } | Self::Digest { stamp, .. } | Self::Page { stamp, .. } => Some(*stamp),
            Self::Want { .. }
            | Self::Typing(_)
            | Self::Attention { .. }
            | Self::Delivered(_)
            | Self::Signal { .. }
            | Self::Streamed(_) => None,
        }
    }

    /// Encodes the message in at most 64 KiB.
    pub fn encode(&self) -> Vec<u8> {
        // Only types that serde cannot describe fail, and this one contains only numbers.
        postcard::to_allocvec(self).unwrap_or_default()
    }

    /// Decodes a message. Ignores bytes at the end, which later versions may add.
    pub fn decode(bytes: &[u8]) -> Result<Self, PresenceMessageError> {
        let (message, _) = postcard::take_from_bytes::<Self>(bytes)?;
        match &message {
            Self::News { came, went, .. } if came.len() > NEWS_ACCOUNTS || went.len() > NEWS_ACCOUNTS => {
                Err(PresenceMessageError::TooLong)
            }
            Self::Page { online, .. } if online.len() > PAGE_ACCOUNTS => Err(PresenceMessageError::TooLong),
            Self::Page { from, to, online, .. } => {
                let ascending = online.windows(2).all(|pair| pair[0] < pair[1]);
                let within = from <= to && online.iter().all(|account| from <= account && account <= to);
                if ascending && within { Ok(message) } else { Err(PresenceMessageError::Disordered) }
            }
            Self::Attention { away, back } if away.len() > NEWS_ACCOUNTS || back.len() > NEWS_ACCOUNTS => {
                Err(PresenceMessageError::TooLong)
            }
            Self::Typing(typing) if typing.members.len() > limits::TYPING_MEMBERS as usize => {
                Err(PresenceMessageError::TooLong)
            }
            Self::Signal { members, frame, .. }
                if members.len() > limits::TYPING_MEMBERS as usize || frame.len() > limits::DATAGRAM =>
            {
                Err(PresenceMessageError::TooLong)
            }
            Self::Delivered(all) if all.len() > NEWS_DELIVERIES => Err(PresenceMessageError::TooLong),
            _ => Ok(message),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const STAMP: Stamp = Stamp { incarnation: u64::MAX, version: u64::MAX };

    fn accounts(count: usize) -> Vec<AccountId> {
        (0..count).map(|back| AccountId(u64::MAX - (count - back) as u64)).collect()
    }

    fn page(from: u64, to: u64, online: &[u64]) -> PresenceMessage {
        let online = online.iter().map(|id| AccountId(*id)).collect();
        PresenceMessage::Page { stamp: STAMP, from: AccountId(from), to: AccountId(to), online }
    }

    #[test]
    fn the_largest_messages_fit_and_read_back() {
        let all = accounts(PAGE_ACCOUNTS);
        let news = accounts(NEWS_ACCOUNTS);
        let went = news.iter().map(|account| (*account, u64::MAX)).collect();
        for message in [
            PresenceMessage::Page { stamp: STAMP, from: AccountId(0), to: AccountId(u64::MAX), online: all },
            PresenceMessage::News { stamp: STAMP, came: news, went },
        ] {
            let bytes = message.encode();
            assert!(bytes.len() <= 64 * 1_024, "{} bytes", bytes.len());
            assert_eq!(PresenceMessage::decode(&bytes), Ok(message));
        }
    }

    #[test]
    fn invalid_presence_messages_are_rejected() {
        let typing = TypingNotice {
            conversation: ConversationId([1; 16]),
            account: AccountId(1),
            typing: true,
            members: accounts(101),
        };
        for (message, error) in [
            (page(0, 9, &[2, 1]), PresenceMessageError::Disordered),
            (page(0, 9, &[2, 2]), PresenceMessageError::Disordered),
            (page(3, 9, &[2]), PresenceMessageError::Disordered),
            (page(0, 9, &[10]), PresenceMessageError::Disordered),
            (page(9, 0, &[]), PresenceMessageError::Disordered),
            (
                PresenceMessage::News { stamp: STAMP, came: accounts(NEWS_ACCOUNTS + 1), went: Vec::new() },
                PresenceMessageError::TooLong,
            ),
            (PresenceMessage::Typing(typing), PresenceMessageError::TooLong),
        ] {
            assert_eq!(PresenceMessage::decode(&message.encode()), Err(error), "{message:?}");
        }
        assert_eq!(PresenceMessage::decode(&page(0, 9, &[1, 9]).encode()), Ok(page(0, 9, &[1, 9])));
    }

    proptest! {
        #[test]
        fn decoding_any_bytes_does_not_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
            let _ = PresenceMessage::decode(&bytes);
        }
    }
}
