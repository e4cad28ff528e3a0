//! The receipts of a conversation: how far each member has received and read. These positions only
//! rise (I11).

use std::collections::BTreeMap;

use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::message::Event;

use crate::messages::timeline::{Content, event_content};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Positions {
    /// The last seq that one of the member's devices has.
    pub delivered: Seq,
    pub read: Seq,
}

#[derive(Debug, Clone, Default)]
pub struct Receipts(BTreeMap<AccountId, Positions>);

impl Receipts {
    /// Merges a receipt. Returns whether anything has changed. A position that was read was also
    /// delivered.
    pub fn update(&mut self, account: AccountId, delivered: Seq, read: Seq) -> bool {
        let marks = self.0.entry(account).or_default();
        let new = Positions { delivered: marks.delivered.max(delivered).max(read), read: marks.read.max(read) };
        let changed = new != *marks;
        *marks = new;
        changed
    }

    /// Returns the members whose read position has reached a message. See also [`exclude`].
    pub fn readers(&self, message: Seq) -> Vec<AccountId> {
        self.iter().filter(|(_, marks)| marks.read >= message).map(|(account, _)| account).collect()
    }

    pub fn clear(&mut self) {
        self.0.clear();
    }

    pub fn iter(&self) -> impl Iterator<Item = (AccountId, Positions)> + '_ {
        self.0.iter().map(|(account, marks)| (*account, *marks))
    }
}

/// Removes the author of a message from its readers, and the accounts that joined or left later.
/// The read position of a new member begins after messages that the member never sees.
///
/// Call it with the message and with each later event.
pub fn exclude(readers: &mut Vec<AccountId>, message: Seq, event: &Event) {
    if event.seq == message {
        readers.retain(|reader| *reader != event.author);
    } else if let Content::MembersChanged(changes) = event_content(event) {
        readers.retain(|reader| changes.iter().all(|(account, _)| account != reader));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_only_rise_and_a_read_event_is_delivered() {
        let mut receipts = Receipts::default();
        assert!(receipts.update(AccountId(1), Seq(5), Seq(2)));
        assert!(!receipts.update(AccountId(1), Seq(4), Seq(1)));
        assert!(receipts.update(AccountId(1), Seq(0), Seq(9)));
        let all: Vec<_> = receipts.iter().collect();
        assert_eq!(all, [(AccountId(1), Positions { delivered: Seq(9), read: Seq(9) })]);
    }
}
