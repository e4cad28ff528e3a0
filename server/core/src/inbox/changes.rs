//! Finds the changes of inboxes among the effects of applied entries.

use std::collections::BTreeMap;

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, MessageId};

use crate::command::Effect;
use crate::conversation::read::EventPrefix;

/// The kind of a change. It decides how long the entry may wait. Later variants are more urgent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Change {
    /// The account's read position has advanced.
    Read,
    /// A message, an edit, a deletion or a reaction. A client that has the event updates its list
    /// by itself.
    Post,
    /// Other state that the members share, such as the title.
    Shared,
    /// Other state of the account, such as its role. A command of a client may wait for the entry.
    Own,
}

impl Change {
    fn of_event(body: &Bytes) -> Self {
        if EventPrefix::of(body).is_ok_and(|event| event.kind.is_posted()) { Self::Post } else { Self::Shared }
    }
}

/// The changes of one partition in one write of the state.
#[derive(Debug, Default)]
pub struct Changes {
    /// The largest message id of these changes.
    pub newest: MessageId,
    /// The changes for all members: the newest id and the most urgent kind of each conversation.
    pub of_members: BTreeMap<ConversationId, (MessageId, Change)>,
    /// The changes for single accounts, which need not be members.
    pub of_accounts: Vec<(AccountId, ConversationId, MessageId, Change)>,
}

impl Changes {
    pub fn of(effects: &[Effect]) -> Self {
        let mut all = Self::default();
        for effect in effects {
            match effect {
                Effect::Event { conversation, message_id, body, .. } => {
                    all.for_members(*conversation, *message_id, Change::of_event(body));
                }
                Effect::Shared { conversation, changed } => all.for_members(*conversation, *changed, Change::Shared),
                // A removed account is no longer among the members, but must be notified too.
                Effect::Members { conversation, changes } => {
                    let id = all.of_members.get(conversation).map_or(all.newest, |(id, _)| *id);
                    for (account, _) in changes {
                        all.for_account(*account, *conversation, id, Change::Own);
                    }
                }
                Effect::Read { conversation, account, changed, .. } => {
                    all.for_account(*account, *conversation, *changed, Change::Read);
                }
                Effect::Own { conversation, account, changed, .. } => {
                    all.for_account(*account, *conversation, *changed, Change::Own);
                }
                _ => {}
            }
        }
        all
    }

    fn for_members(&mut self, conversation: ConversationId, id: MessageId, change: Change) {
        self.newest = self.newest.max(id);
        let known = self.of_members.entry(conversation).or_insert((id, change));
        *known = (known.0.max(id), known.1.max(change));
    }

    fn for_account(&mut self, account: AccountId, conversation: ConversationId, id: MessageId, change: Change) {
        self.newest = self.newest.max(id);
        self.of_accounts.push((account, conversation, id, change));
    }
}
