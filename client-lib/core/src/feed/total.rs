//! Adds up what is unread. It keeps only the unread conversations, so the others cost nothing.

use rove_protocol::ids::ConversationId;

use crate::types::TotalUnread;

/// The part that one conversation adds to the total.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Share {
    pub(crate) counts: TotalUnread,
    /// The end of a mute, which changes the counts, in milliseconds of the Unix epoch.
    pub(crate) until_ms: Option<u64>,
}

#[derive(Debug, Default)]
pub(crate) struct Total {
    /// Ascending by conversation.
    shares: Vec<(ConversationId, Share)>,
    /// No share ends before this time.
    next_end_ms: Option<u64>,
    /// The total that the app has received.
    given: Option<TotalUnread>,
}

impl Total {
    pub(crate) fn update(&mut self, id: ConversationId, share: Share) {
        self.next_end_ms = self.next_end_ms.into_iter().chain(share.until_ms).min();
        match (self.shares.binary_search_by_key(&id, |(id, _)| *id), share == Share::default()) {
            (Ok(at), false) => self.shares[at].1 = share,
            (Ok(at), true) => _ = self.shares.remove(at),
            (Err(at), false) => self.shares.insert(at, (id, share)),
            (Err(_), true) => {}
        }
    }

    pub(crate) fn next_end_ms(&self) -> Option<u64> {
        self.next_end_ms
    }

    /// Returns the conversations whose mutes have ended. The caller must update them.
    pub(crate) fn take_ended(&mut self, wall_ms: u64) -> Vec<ConversationId> {
        if self.next_end_ms.is_none_or(|end_ms| wall_ms < end_ms) {
            return Vec::new();
        }
        let ends = self.shares.iter().filter_map(|(id, share)| Some((*id, share.until_ms?)));
        self.next_end_ms = ends.clone().map(|(_, end_ms)| end_ms).filter(|end_ms| wall_ms < *end_ms).min();
        ends.filter(|(_, end_ms)| *end_ms <= wall_ms).map(|(id, _)| id).collect()
    }

    /// Returns the total, unless the last call has returned the same.
    pub(crate) fn changed(&mut self) -> Option<TotalUnread> {
        let mut total = TotalUnread::default();
        for (_, Share { counts, .. }) in &self.shares {
            total.messages = total.messages.saturating_add(counts.messages);
            total.mentions += counts.mentions;
            total.conversations += counts.conversations;
            total.unmuted += counts.unmuted;
            total.requests += counts.requests;
        }
        (self.given.replace(total) != Some(total)).then_some(total)
    }
}
