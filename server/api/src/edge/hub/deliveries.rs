//! Deliveries: how far the devices of the members have stored a conversation, at any node.
//!
//! A position goes to the table of this node, to the conversation if it is open here, and to the
//! other nodes. A stream that opens later reads the table. Each stream decides whose positions its
//! account may see.

use rove_protocol::ids::{AccountId, ConversationId, Seq};

use super::Hub;

impl Hub {
    /// Returns the last seq that a device of the account has stored; 0 if this node does not know.
    pub(crate) fn delivered_to(&self, conversation: ConversationId, account: AccountId) -> Seq {
        self.deliveries.lock().get(conversation, account)
    }

    /// Records the report of a session on this node. The caller has checked that the account is a
    /// member, and that the conversation has receipts.
    pub(crate) fn delivered(&self, conversation: ConversationId, account: AccountId, seq: Seq) {
        if self.remember_delivery(conversation, account, seq) {
            self.show_delivery(conversation, account, seq);
        }
    }

    /// Records the reports of sessions on another node.
    pub(super) fn delivered_elsewhere(&self, all: &[(ConversationId, AccountId, Seq)]) {
        for &(conversation, account, seq) in all {
            let has_risen = self.deliveries.lock().raise(conversation, account, seq);
            if has_risen {
                self.show_delivery(conversation, account, seq);
            }
        }
    }

    /// Keeps a position, and queues it for the other nodes. Returns whether it has risen.
    pub(super) fn remember_delivery(&self, conversation: ConversationId, account: AccountId, seq: Seq) -> bool {
        if !self.privacy(account).activity {
            return false;
        }
        let mut deliveries = self.deliveries.lock();
        let has_risen = deliveries.raise(conversation, account, seq);
        if has_risen && self.peers.get().is_some() {
            deliveries.announce(conversation, account);
            self.presence_news.notify_one();
        }
        has_risen
    }

    /// The table has the position before this call. So a stream that opens meanwhile gets it too.
    fn show_delivery(&self, conversation: ConversationId, account: AccountId, seq: Seq) {
        if let Some(live) = self.live(conversation)
            && live.gone(account).is_none()
            && live.mark(account, seq, Seq(0))
        {
            live.wake();
        }
    }
}
