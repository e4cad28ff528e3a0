//! Remembers how far the devices of each member have stored a conversation.
//!
//! Deliveries are not in the log: a write for each would double the cost of a message. Each node
//! keeps the newest ones in memory, and sends those of its own sessions to the other nodes. If a
//! node loses one, the sender sees the message as posted until the recipient reads it, or until
//! the recipient's next session repeats the report.

use std::collections::BTreeMap;

use rove_protocol::ids::{AccountId, ConversationId, Seq};

use super::{NEWS_DELIVERIES, PresenceMessage};

/// Limit of entries in one generation. At about 60 bytes each, both generations take 8 MB.
const GENERATION: usize = 65_536;
/// Limit of entries that wait for the other nodes: many times the reports between two messages.
const WAITING: usize = 16 * NEWS_DELIVERIES;

type Positions = BTreeMap<(ConversationId, AccountId), Seq>;

/// A bounded table of deliveries. When the young generation is full, it replaces the old one.
#[derive(Debug, Default)]
pub struct Deliveries {
    young: Positions,
    old: Positions,
    news: Positions,
}

impl Deliveries {
    /// Returns the last seq that a device of the account has stored; 0 if it is unknown.
    pub fn get(&self, conversation: ConversationId, account: AccountId) -> Seq {
        let key = (conversation, account);
        self.young.get(&key).or_else(|| self.old.get(&key)).copied().unwrap_or_default()
    }

    /// Records a delivery. Returns whether the position has risen.
    pub fn raise(&mut self, conversation: ConversationId, account: AccountId, delivered: Seq) -> bool {
        if delivered <= self.get(conversation, account) {
            return false;
        }
        self.young.insert((conversation, account), delivered);
        if self.young.len() >= GENERATION {
            self.old = std::mem::take(&mut self.young);
        }
        true
    }

    /// Queues the position of an account for the other nodes.
    pub fn announce(&mut self, conversation: ConversationId, account: AccountId) {
        let delivered = self.get(conversation, account);
        if self.news.len() < WAITING {
            self.news.insert((conversation, account), delivered);
        }
    }

    /// Takes the queued positions, as messages for the other nodes.
    pub fn news(&mut self) -> Vec<PresenceMessage> {
        let all: Vec<_> = std::mem::take(&mut self.news).into_iter().map(|((id, of), seq)| (id, of, seq)).collect();
        all.chunks(NEWS_DELIVERIES).map(|some| PresenceMessage::Delivered(some.to_vec())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHAT: ConversationId = ConversationId([0xff; 16]);
    const BOB: AccountId = AccountId(u64::MAX);

    #[test]
    fn a_delivery_only_rises_and_is_announced_once() {
        let mut table = Deliveries::default();
        for (seq, rises) in [(3, true), (3, false), (2, false), (5, true)] {
            assert_eq!(table.raise(CHAT, BOB, Seq(seq)), rises);
            table.announce(CHAT, BOB);
        }
        assert_eq!(table.news(), [PresenceMessage::Delivered(vec![(CHAT, BOB, Seq(5))])]);
        assert_eq!((table.news(), table.get(CHAT, AccountId(1))), (Vec::new(), Seq(0)));
    }

    #[test]
    fn deliveries_are_bounded_and_the_oldest_are_forgotten() {
        let mut table = Deliveries::default();
        let count = 2 * GENERATION as u64 + 10;
        for account in (0..count).map(|back| AccountId(u64::MAX - back)) {
            table.raise(CHAT, account, Seq(u64::MAX));
            table.announce(CHAT, account);
        }
        assert_eq!((table.old.len(), table.young.len(), table.news.len()), (GENERATION, 10, WAITING));
        assert_eq!(table.get(CHAT, BOB), Seq(0));
        assert_eq!(table.get(CHAT, AccountId(u64::MAX - GENERATION as u64)), Seq(u64::MAX));
        for message in table.news() {
            let bytes = message.encode();
            assert!(bytes.len() <= 64 * 1_024, "{} bytes", bytes.len());
            assert_eq!(PresenceMessage::decode(&bytes), Ok(message));
        }
    }
}
