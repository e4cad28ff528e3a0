//! Posts whose mentions depend on something that the device does not know yet.
//!
//! The bytes of a numbered post never change. So such a post gets its number only when it is
//! resolved, and later posts wait behind it.

use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::limits;
use rove_protocol::wire::{Reader, Wire};

use super::item::UNRESOLVED;
use super::{Change, Draft, Effects, Item, LocalId, Outbox};

/// The look-ups that a draft waits for. The store keeps them with the draft.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Unresolved {
    /// The device lacks the message that the post answers or edits.
    pub(crate) lacks_target: bool,
    /// The post is a reply that mentions the author of that message.
    pub(crate) mentions_author: bool,
    /// True if the text has marks such as `**bold**`. An edit has the format of its message.
    pub(crate) formatted: bool,
    /// The mentions that do not come from the text.
    pub(crate) kept: Vec<AccountId>,
}

impl Unresolved {
    /// Gives a reply the author and the thread of the message that it answers.
    pub(crate) fn answers(&mut self, reply: &mut Draft, (author, thread): (AccountId, Option<Seq>), me: AccountId) {
        let thread = reply.extensions.thread().or(thread);
        reply.extensions = std::mem::take(&mut reply.extensions).with_thread(thread);
        self.kept.extend((self.mentions_author && author != me).then_some(author));
        self.lacks_target = false;
    }
}

impl Draft {
    pub(crate) fn unresolved(&self) -> Option<Unresolved> {
        let reader = &mut Reader::new(self.extensions.get(UNRESOLVED.0)?.clone());
        Some(Unresolved {
            lacks_target: Wire::take(reader).ok()?,
            mentions_author: Wire::take(reader).ok()?,
            formatted: Wire::take(reader).ok()?,
            kept: std::iter::from_fn(|| Wire::take(reader).ok()).take(limits::MENTIONS).collect(),
        })
    }

    pub(crate) fn set_unresolved(&mut self, unresolved: Option<Unresolved>) {
        let extensions = std::mem::take(&mut self.extensions);
        self.extensions = match unresolved {
            Some(Unresolved { lacks_target, mentions_author, formatted, kept }) => {
                let flags = [lacks_target, mentions_author, formatted];
                let value = flags.iter().flat_map(Wire::to_bytes).chain(kept.iter().flat_map(Wire::to_bytes));
                extensions.with(UNRESOLVED.0, value.collect())
            }
            None => extensions.with_flag(UNRESOLVED, false),
        };
    }
}

impl Outbox {
    /// Returns the unresolved posts among the next ones to send. There are none before `Opened`,
    /// which tells whether the conversation was encrypted in the meantime.
    pub(crate) fn to_resolve(&self) -> Vec<(Item, Unresolved)> {
        let is_open = self.stream.as_ref().is_some_and(|stream| stream.opened.is_some());
        let next = self.entries.iter().take(if is_open { self.window } else { 0 }).filter(|entry| !entry.unchecked);
        next.filter_map(|entry| entry.item.draft.unresolved().map(|open| (entry.item.clone(), open))).collect()
    }

    /// Replaces the draft of a post of [`Outbox::to_resolve`].
    pub(crate) fn complete(&mut self, local: LocalId, draft: Draft, effects: &mut Effects) {
        if let Some(entry) = self.entries.iter_mut().find(|entry| entry.item.local == local) {
            entry.item.draft = draft;
            effects.changes.push(Change::Put(entry.item.clone()));
        }
    }
}
