//! Finds the account's own messages by their tags.

use std::collections::{BTreeMap, VecDeque};

use rove_protocol::ids::{ConversationId, PostTag, Seq};

/// The most own messages in [`OwnMessages`]: about 200 kB.
const OWN_MESSAGES: usize = 4_096;

/// The seqs of own messages by tag. The app identifies own messages by their tags.
#[derive(Debug, Default)]
pub(super) struct OwnMessages {
    seqs: BTreeMap<PostTag, (ConversationId, Seq)>,
    order: VecDeque<PostTag>,
}

impl OwnMessages {
    /// Forgets the messages of a conversation after `last`.
    pub(super) fn forget(&mut self, conversation: ConversationId, last: Seq) {
        self.seqs.retain(|_, (of, seq)| *of != conversation || *seq <= last);
        self.order.retain(|tag| self.seqs.contains_key(tag));
    }

    pub(super) fn insert(&mut self, tag: PostTag, conversation: ConversationId, seq: Seq) {
        if self.seqs.contains_key(&tag) {
            return;
        }
        if self.order.len() == OWN_MESSAGES
            && let Some(oldest) = self.order.pop_front()
        {
            self.seqs.remove(&oldest);
        }
        self.seqs.insert(tag, (conversation, seq));
        self.order.push_back(tag);
    }

    pub(super) fn seq(&self, conversation: ConversationId, tag: PostTag) -> Option<Seq> {
        self.seqs.get(&tag).filter(|(of, _)| *of == conversation).map(|(_, seq)| *seq)
    }
}
