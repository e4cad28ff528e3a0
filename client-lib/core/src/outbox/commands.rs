//! Queues, cancels and rewrites posts for the user.

use rove_protocol::ids::PostTag;
use rove_protocol::registry::{EventKind, PostExtension};

use super::outcomes::cancel_queued;
use super::{Cancel, Change, Delivery, Draft, Effects, Entry, Item, LocalId, Outbox, OutboxFull, Outcome};

impl Outbox {
    /// Queues a post. Its local id and its tag must be unique.
    pub fn enqueue(
        &mut self,
        (local, tag): (LocalId, PostTag),
        mut draft: Draft,
        now_ms: u64,
        effects: &mut Effects,
    ) -> Result<(), OutboxFull> {
        let mut queued = self.entries.len() + self.waiting.len();
        if queued >= self.limit && draft.kind.retracts(&draft.body) {
            // Retractions have a limit of their own, because a quota can keep the outbox full.
            queued = self.entries.iter().filter(|entry| entry.item.takes_back()).count();
        }
        if queued >= self.limit {
            return Err(OutboxFull { limit: self.limit });
        }
        // The retry of a lost post is a new post.
        draft.state.is_acknowledged = false;
        draft.state.sealed = None;
        draft.state.is_yielding = false;
        self.may_have_deferred |= draft.state.deferred.is_some();
        let tag = Some(tag);
        let writer = self.writer;
        let item = Item { local, tag, writer, number: None, draft, created_ms: now_ms, void: None };
        if item.draft.needs_upload() {
            effects.changes.push(Change::Put(item.clone()));
            self.waiting.push(Entry::new(item));
        } else {
            self.push(Entry::new(item), effects);
        }
        Ok(())
    }

    /// Cancels a post, or removes a refused one.
    pub fn cancel(&mut self, local: LocalId, effects: &mut Effects) -> Cancel {
        if self.kept.get(&local).is_some_and(|kept| matches!(kept.outcome, Outcome::Refused(_))) {
            self.kept.remove(&local);
            effects.changes.push(Change::Cancel(local));
            return Cancel::Done;
        }
        self.stop_waiting(local);
        cancel_queued(&mut self.entries, local, effects)
    }

    /// Replaces the text, data and mentions of a post. Returns false if it has a number, or if
    /// it may already be in the log.
    pub fn rewrite(&mut self, local: LocalId, draft: Draft, effects: &mut Effects) -> bool {
        let is_it = |entry: &&mut Entry| entry.item.local == local && entry.is_unsent();
        let Some(entry) = self.entries.iter_mut().chain(&mut self.waiting).find(is_it) else { return false };
        entry.item.draft.take_text(draft);
        effects.changes.push(Change::Put(entry.item.clone()));
        true
    }

    /// Gives an edit that keeps the data that of the last queued edit of its message. `message` is
    /// the tag of that message, if it is in the outbox too.
    pub(crate) fn after_queued_edits(&self, edit: Draft, message: Option<PostTag>) -> Draft {
        let is_of_message = |earlier: &Draft| {
            earlier.state.deferred.map_or(earlier.refers_to == edit.refers_to, |tag| Some(tag) == message)
        };
        let last = self.pending().into_iter().rfind(|post| {
            post.draft.kind == EventKind::Edit
                && !matches!(post.delivery, Delivery::Refused(_))
                && is_of_message(post.draft)
        });
        match last {
            Some(last) => edit.after(last.draft),
            None => edit,
        }
    }
}

impl Draft {
    /// Gives an edit that keeps the data that of an earlier version of its message. On the wire,
    /// every edit has the whole data (ROVE-15.2-1).
    pub(crate) fn after(mut self, earlier: &Self) -> Self {
        if self.state.keeps_data {
            self.extensions = self.extensions.with_data(earlier.extensions.data().as_ref());
            self.state.keeps_data = earlier.state.keeps_data;
        }
        self
    }

    /// Takes the text, the data and the mentions of an edit.
    pub(super) fn take_text(&mut self, edit: Self) {
        let everyone = edit.extensions.has(PostExtension::Everyone) && !self.forwarded;
        let extensions = std::mem::take(&mut self.extensions).with_flag(PostExtension::Everyone, everyone);
        let extensions =
            extensions.with_flag(PostExtension::Here, everyone && edit.extensions.has(PostExtension::Here));
        self.extensions = extensions.with_data(edit.extensions.data().as_ref());
        self.state.keeps_data = edit.state.keeps_data;
        // A reply may still lack the message that it answers.
        self.state.unresolved = self.state.unresolved.take().filter(|open| open.lacks_target).or(edit.state.unresolved);
        (self.body, self.mentions) = (edit.body, edit.mentions);
    }
}
