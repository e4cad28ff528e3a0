//! Adds up what is unread. It keeps only the unread conversations, so the others cost nothing.

use rove_protocol::ids::ConversationId;

use crate::types::TotalUnread;

#[derive(Debug, Default)]
pub(crate) struct Total {
    /// The unread messages and mentions, ascending by conversation.
    unread: Vec<(ConversationId, (u64, u64))>,
    /// The total that the app has received.
    given: Option<TotalUnread>,
}

impl Total {
    /// Takes the unread messages and mentions of a conversation, or `None` if it does not count.
    pub(crate) fn update(&mut self, id: ConversationId, counts: Option<(u64, u64)>) {
        match (self.unread.binary_search_by_key(&id, |(id, _)| *id), counts) {
            (Ok(at), Some(counts)) => self.unread[at].1 = counts,
            (Ok(at), None) => _ = self.unread.remove(at),
            (Err(at), Some(counts)) => self.unread.insert(at, (id, counts)),
            (Err(_), None) => {}
        }
    }

    /// Returns the total, unless the last call has returned the same.
    pub(crate) fn changed(&mut self) -> Option<TotalUnread> {
        let mut total = TotalUnread { conversations: self.unread.len() as u64, ..TotalUnread::default() };
        for (_, (messages, mentions)) in &self.unread {
            total.messages = total.messages.saturating_add(*messages);
            total.mentions += mentions;
        }
        (self.given.replace(total) != Some(total)).then_some(total)
    }
}
