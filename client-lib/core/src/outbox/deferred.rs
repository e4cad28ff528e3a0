//! Edits of own messages that have no seq yet, and replies to them.
//!
//! The bytes of a message cannot change once it may have reached the server. So such a post is
//! *deferred*: it names the message by its tag, gets no number, and later posts wait behind it.
//!
//! | the message | a deferred edit | a deferred reply |
//! |---|---|---|
//! | has its event in the store | gets its seq | gets its seq |
//! | turns out to be unsent | becomes its text | waits |
//! | is refused | becomes its text, for a retry | loses its quote |
//! | is cancelled | is cancelled | loses its quote |

use rove_protocol::ids::{PostTag, Seq};
use rove_protocol::registry::{ErrorCode, EventKind};

use super::{Change, Delivery, Draft, Effects, Item, LocalId, Outbox, Outcome, Pending};

impl Draft {
    pub(crate) fn defer(mut self, message: PostTag) -> Self {
        self.state.deferred = Some(message);
        self
    }
}

impl Pending<'_> {
    /// Returns whether this post gives its text to a message that is still in the outbox.
    pub(crate) fn edits(&self, message: &Pending<'_>) -> bool {
        self.draft.kind == EventKind::Edit
            && !matches!(self.delivery, Delivery::Refused(_))
            && self
                .draft
                .state
                .deferred
                .map_or(message.seq == Some(self.draft.refers_to), |tag| message.tag == Some(tag))
    }
}

impl Outbox {
    pub(crate) fn may_have_deferred(&self) -> bool {
        self.may_have_deferred
    }

    fn deferred_posts(&self) -> Vec<Item> {
        if !self.may_have_deferred {
            return Vec::new();
        }
        let items = self.kept.values().map(|kept| &kept.item).chain(self.all().map(|entry| &entry.item));
        items.filter(|item| item.draft.state.deferred.is_some()).cloned().collect()
    }

    /// Changes a post that has no number, or is refused.
    fn change_draft(&mut self, local: LocalId, change: &dyn Fn(&mut Draft), effects: &mut Effects) {
        let entry = self.entries.iter_mut().chain(&mut self.waiting).find(|entry| entry.item.local == local);
        if let Some(kept) = self.kept.get_mut(&local) {
            change(&mut kept.item.draft);
            if let (None, Outcome::Refused(code)) = (&entry, kept.outcome) {
                effects.changes.push(Change::Put(kept.item.clone()));
                effects.changes.push(Change::Refused(local, code));
            }
        }
        if let Some(entry) = entry {
            change(&mut entry.item.draft);
            effects.changes.push(Change::Put(entry.item.clone()));
        }
    }

    fn release(&mut self, local: LocalId, refers_to: Seq, effects: &mut Effects) {
        let change = |draft: &mut Draft| {
            draft.state.deferred = None;
            draft.refers_to = refers_to;
        };
        self.change_draft(local, &change, effects);
    }

    /// Gives the seq of a message to the posts that wait for it, in the transaction that removes
    /// the message from the outbox. An encrypted edit needs its event, so `Posted` is too early.
    pub(super) fn release_deferred(&mut self, message: Option<PostTag>, seq: Seq, effects: &mut Effects) {
        for post in self.deferred_posts().iter().filter(|post| post.draft.state.deferred == message) {
            self.release(post.local, seq, effects);
        }
    }

    /// Handles the deferred posts whose messages are unsent, refused or cancelled.
    ///
    /// Returns the edits that have become the text of an unsent message, each with that message.
    pub(crate) fn settle_deferred(&mut self, effects: &mut Effects) -> Vec<(LocalId, LocalId)> {
        let posts = self.deferred_posts();
        let mut merged = Vec::new();
        self.may_have_deferred = !posts.is_empty();
        for Item { local, draft, .. } in posts.into_iter().filter(|post| post.void.is_none()) {
            let tag = draft.state.deferred;
            let is_edit = draft.kind == EventKind::Edit;
            let kept = self.kept.values().find(|kept| kept.item.tag == tag).map(|kept| (kept.item.local, kept.outcome));
            let queued = self.all().find(|entry| entry.item.tag == tag && !entry.reported);
            let (message, refusal) = match (kept, queued) {
                (Some((message, Outcome::Refused(code))), _) => (Some(message), Some(code)),
                (None, None) => (None, Some(ErrorCode::Cancelled)),
                (None, Some(entry)) if is_edit && entry.is_unsent() => (Some(entry.item.local), None),
                _ => continue,
            };
            if !is_edit {
                self.release(local, draft.refers_to, effects);
                continue;
            }
            if let Some(message) = message {
                self.change_draft(message, &|old| old.take_text(draft.clone()), effects);
            }
            self.entries.retain(|entry| entry.item.local != local);
            effects.changes.push(Change::Cancel(local));
            match (self.kept.remove(&local), refusal) {
                (Some(_), _) => {}
                (None, Some(code)) => effects.resolved.push((local, Outcome::Refused(code))),
                (None, None) => merged.extend(message.map(|message| (local, message))),
            }
        }
        merged
    }
}
