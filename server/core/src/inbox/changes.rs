//! Finds the changes of inboxes among the effects of applied entries.

use std::collections::BTreeMap;

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, Seq};
use rove_protocol::message::{Body as _, Event, InboxLine};
use rove_protocol::registry::EventKind;

use crate::command::{ConversationOutcome, Effect};
use crate::conversation::read::EventPrefix;

/// The kind of a change. It decides how long the entry may wait. Later variants are more urgent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Change {
    /// The account's read position has advanced to this seq.
    Read(Seq),
    /// A new message outside of threads. Its event tells other accounts all that the entry would.
    /// Has its seq if it has moved its author's read position.
    Message(AccountId, DeviceId, Option<Seq>),
    /// Other messages, an edit, a deletion or a reaction. A client that has the event updates its
    /// list by itself, except for threads and for messages that it lacks.
    Post,
    /// Other state that the members share, such as the title.
    Shared,
    /// Other state of the account, such as its role. A command of a client may wait for the entry.
    Own,
}

impl Change {
    fn of_event(body: &Bytes, is_read: bool) -> Self {
        let Some(event) = Event::decode_body(body.clone()).ok().filter(|event| event.kind.is_posted()) else {
            return Self::Shared;
        };
        let is_plain = event.kind == EventKind::Message
            && event.extensions.thread().is_none()
            && !InboxLine::is_backdated(event.message_id, event.time_ms);
        if is_plain { Self::Message(event.author, event.device, is_read.then_some(event.seq)) } else { Self::Post }
    }

    /// Returns a kind that is as urgent as both, for every member.
    fn and(self, other: Self) -> Self {
        if self == other { self } else { self.max(other).max(Self::Post) }
    }
}

/// Returns the id of a post that has moved its author's read position.
fn read_by_author(effect: &Effect) -> Option<MessageId> {
    let Effect::Answer { outcome: ConversationOutcome::Posted(posted), .. } = effect else { return None };
    posted.read.then_some(posted.message_id)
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
        // The ids of a partition ascend.
        let read: Vec<_> = effects.iter().filter_map(read_by_author).collect();
        for effect in effects {
            match effect {
                Effect::Event { conversation, message_id, body, .. } => {
                    let is_read = read.binary_search(message_id).is_ok();
                    // No post is more urgent than `Post`, so the rest of a burst is not decoded.
                    let is_further_post =
                        all.of_members.get(conversation).is_some_and(|(_, so_far)| *so_far >= Change::Post)
                            && EventPrefix::of(body).is_ok_and(|event| event.kind.is_posted());
                    let change = if is_further_post { Change::Post } else { Change::of_event(body, is_read) };
                    all.for_members(*conversation, *message_id, change);
                }
                Effect::Shared { conversation, changed } => all.for_members(*conversation, *changed, Change::Shared),
                // A removed account is no longer among the members, but must be notified too.
                Effect::Members { conversation, changes } => {
                    let id = all.of_members.get(conversation).map_or(all.newest, |(id, _)| *id);
                    for (account, _) in changes {
                        all.for_account(*account, *conversation, id, Change::Own);
                    }
                }
                Effect::Read { conversation, account, changed, read } => {
                    all.for_account(*account, *conversation, *changed, Change::Read(*read));
                }
                Effect::Own { conversation, account, changed, .. } => {
                    all.for_account(*account, *conversation, *changed, Change::Own);
                }
                _ => {}
            }
        }
        // A reply that accepts a request has changed a standing. A consent alone causes no entry.
        for effect in effects {
            if let Effect::Consent { conversation, .. } = effect
                && let Some((_, change)) = all.of_members.get_mut(conversation)
            {
                *change = change.and(Change::Post);
            }
        }
        all
    }

    fn for_members(&mut self, conversation: ConversationId, id: MessageId, change: Change) {
        self.newest = self.newest.max(id);
        let known = self.of_members.entry(conversation).or_insert((id, change));
        *known = (known.0.max(id), known.1.and(change));
    }

    fn for_account(&mut self, account: AccountId, conversation: ConversationId, id: MessageId, change: Change) {
        self.newest = self.newest.max(id);
        self.of_accounts.push((account, conversation, id, change));
    }
}
