//! Posts whose mentions depend on something that the device does not know yet.
//!
//! The bytes of a numbered post never change. So such a post gets its number only when it is
//! resolved, and later posts wait behind it.

use rove_protocol::ids::{AccountId, Seq};

use super::post_state::Unresolved;
use super::{Change, Draft, Effects, Item, LocalId, Outbox};

impl Unresolved {
    /// Gives a reply the author and the thread of the message that it answers.
    pub(crate) fn answers(&mut self, reply: &mut Draft, (author, thread): (AccountId, Option<Seq>), me: AccountId) {
        let thread = reply.extensions.thread().or(thread);
        reply.extensions = std::mem::take(&mut reply.extensions).with_thread(thread);
        self.kept.extend((self.mentions_author && author != me).then_some(author));
        self.lacks_target = false;
    }
}

impl Outbox {
    /// Returns the unresolved posts among the next ones to send. There are none before `Opened`,
    /// which tells whether the conversation was encrypted in the meantime.
    pub(crate) fn to_resolve(&self) -> Vec<(Item, Unresolved)> {
        let is_open = self.stream.as_ref().is_some_and(|stream| stream.is_opened);
        let next = self.entries.iter().take(if is_open { self.window } else { 0 }).filter(|entry| !entry.unchecked);
        next.filter_map(|entry| entry.item.draft.state.unresolved.clone().map(|open| (entry.item.clone(), open)))
            .collect()
    }

    /// Replaces the draft of a post of [`Outbox::to_resolve`].
    pub(crate) fn complete(&mut self, local: LocalId, draft: Draft, effects: &mut Effects) {
        if let Some(entry) = self.entries.iter_mut().find(|entry| entry.item.local == local) {
            entry.item.draft = draft;
            effects.changes.push(Change::Put(entry.item.clone()));
        }
    }
}
