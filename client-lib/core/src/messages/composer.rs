//! The rules of the field in which a user writes: replies, edits, sending, and when to save.
//!
//! JavaScript has no synchronous access to this code, which runs on another thread. `writing.ts` of
//! the screen models repeats the changes of the draft, and both pass `composer/cases.json`.

use std::collections::VecDeque;
use std::mem::take;

use rove_protocol::registry::FileKind;

use super::drafts::{DraftSubject, SavedDraft, append};
use super::timeline::{ItemId, TimelineItem};

/// Limit of the posts between the field and the store: far more than a user sends during a write.
const SUBMISSIONS: usize = 1_000;

/// The app's form of a message that a [`Composer`] answers or edits.
pub trait ComposerMessage {
    /// Returns the text with its marks.
    fn written_text(&self) -> &str;

    /// Returns whether the text belongs to files, so that it may be empty.
    fn is_caption(&self) -> bool;

    /// Returns whether the message has an expiry, which also covers the draft of its edit.
    fn expires(&self) -> bool {
        false
    }
}

impl ComposerMessage for TimelineItem {
    fn written_text(&self) -> &str {
        self.text().unwrap_or_default()
    }

    fn is_caption(&self) -> bool {
        self.files.iter().any(|file| file.info.kind != FileKind::Link)
    }

    fn expires(&self) -> bool {
        self.expires_ms.is_some()
    }
}

/// The arguments of `Client::update_draft`.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct DraftSave {
    pub draft: SavedDraft,
    pub base: Option<SavedDraft>,
}

/// The state of the field in which a user writes. It has no I/O, so the field never waits.
///
/// | the app | and then calls |
/// |---|---|
/// | posts the result of [`Self::submit`] | [`Self::submitted`] |
/// | stores the result of [`Self::begin_save`] after each change | [`Self::end_save`] |
/// | watches [`Self::subjects`] | [`Self::follow_message`] |
/// | reads the stored draft after each change and each save | [`Self::follow_stored`] |
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Composer<M = TimelineItem> {
    draft: SavedDraft,
    /// The stored version from which `draft` comes. `None` until it is loaded or written.
    base: Option<SavedDraft>,
    /// The version that is being stored.
    saving: Option<SavedDraft>,
    /// The posts that are not stored yet, oldest first. The stored draft keeps their texts.
    submissions: VecDeque<SavedDraft>,
    /// The number of failed posts at the front of `submissions`. They return together, in order.
    failed: usize,
    /// The loaded messages that `draft` and `submissions` answer or edit.
    messages: Vec<(ItemId, M)>,
    ended_edits_first: bool,
}

fn is_about(subject: Option<DraftSubject>, id: ItemId) -> bool {
    subject.is_some_and(|subject| subject.item == id)
}

impl SavedDraft {
    /// Puts back a message or an edit that could not be sent, before any newer text. An edit opens
    /// again, unless the user has begun another one.
    pub fn restore(&mut self, sent: Self) {
        let mut text = sent.text;
        if sent.edit.is_some() && self.edit.is_none() {
            self.edit = sent.edit;
            self.edit_text = sent.edit_text;
        } else {
            append(&mut text, &sent.edit_text.unwrap_or_default());
        }
        append(&mut text, &self.text);
        self.text = text;
        self.reply = self.reply.or(sent.reply);
        self.verbatim |= sent.verbatim;
    }
}

impl<M: ComposerMessage> Composer<M> {
    /// Creates a field with this content, which is usually [`SavedDraft::new`].
    pub fn new(draft: SavedDraft) -> Self {
        Self {
            draft,
            base: None,
            saving: None,
            submissions: VecDeque::new(),
            failed: 0,
            messages: Vec::new(),
            ended_edits_first: false,
        }
    }

    /// Puts the text of an interrupted edit before the waiting text, and not after it.
    #[must_use]
    pub fn with_ended_edits_first(self) -> Self {
        Self { ended_edits_first: true, ..self }
    }

    pub fn draft(&self) -> &SavedDraft {
        &self.draft
    }

    /// Returns the text of the field.
    pub fn text(&self) -> &str {
        match self.edited() {
            Some(message) => self.draft.edit_text.as_deref().unwrap_or(message.written_text()),
            None => &self.draft.text,
        }
    }

    /// Returns the message that the field edits. A stored edit waits until its message is loaded.
    pub fn edited(&self) -> Option<&M> {
        self.message(self.draft.edit?.item)
    }

    /// Returns the message that the next new message answers, if it is loaded.
    pub fn answered(&self) -> Option<&M> {
        self.message(self.draft.reply?.item)
    }

    /// Returns the messages whose changes [`Self::follow_message`] needs.
    pub fn subjects(&self) -> impl Iterator<Item = DraftSubject> {
        self.draft.edit.into_iter().chain(self.draft.reply)
    }

    /// Returns whether the field has more than spaces, or edits a caption.
    pub fn can_send(&self) -> bool {
        let has_content = !self.text().trim().is_empty() || self.edited().is_some_and(M::is_caption);
        has_content && self.submissions.len() < SUBMISSIONS
    }

    /// Takes the text of the field. Returns whether the user is typing, or `None` during an edit,
    /// which the other members must not take for a new message.
    pub fn set_text(&mut self, text: &str) -> Option<bool> {
        if let Some(message) = self.edited() {
            // A copy of the unchanged text would outlive a deletion of its message.
            self.draft.edit_text = if text == message.written_text() { None } else { Some(text.to_owned()) };
            return None;
        }
        text.clone_into(&mut self.draft.text);
        self.draft.verbatim &= !text.is_empty();
        Some(!text.is_empty())
    }

    /// Makes the next new message a reply. The changed text of an open edit stays.
    pub fn reply(&mut self, subject: DraftSubject, message: M) {
        self.end_edit();
        self.draft.reply = Some(subject);
        self.keep(subject.item, message);
    }

    /// Puts an own message into the field. The earlier text and its reply come back afterwards.
    pub fn edit(&mut self, subject: DraftSubject, message: M) {
        if !is_about(self.draft.edit, subject.item) {
            self.end_edit();
        }
        self.draft.edit = Some(subject);
        self.keep(subject.item, message);
    }

    /// Drops the edit, or else the reply.
    pub fn cancel(&mut self) {
        if self.edited().is_some() {
            self.draft.edit = None;
            self.draft.edit_text = None;
        } else {
            self.draft.reply = None;
        }
        self.forget_unused();
    }

    /// Empties the field, and returns the edit or else the message to post. An edit without a
    /// change only ends.
    pub fn submit(&mut self) -> Option<SavedDraft> {
        if !self.can_send() {
            return None;
        }
        let mut sent = SavedDraft::new(self.draft.thread);
        if let Some(message) = self.edited() {
            if self.draft.edit_text.is_none() || self.text().trim_end() == message.written_text() {
                self.cancel();
                return None;
            }
            sent.edit = self.draft.edit.take();
            sent.edit_text = self.draft.edit_text.take();
        } else {
            sent.text = take(&mut self.draft.text);
            sent.verbatim = take(&mut self.draft.verbatim);
            sent.reply = self.draft.reply.take();
        }
        self.submissions.push_back(sent.clone());
        Some(sent)
    }

    /// Takes the outcome of the oldest open [`Self::submit`]. A failed post returns to the field.
    pub fn submitted(&mut self, is_stored: bool) {
        if is_stored {
            self.submissions.remove(self.failed);
        } else {
            self.failed += 1;
        }
        if self.failed >= self.submissions.len() {
            self.failed = 0;
            while let Some(sent) = self.submissions.pop_back() {
                self.draft.restore(sent);
            }
        }
        self.forget_unused();
    }

    /// Takes the newest version of a subject. `None` ends its reply or edit. The user's text stays,
    /// unless it edits a message that has expired.
    pub fn follow_message(&mut self, id: ItemId, newest: Option<M>) {
        if let Some(newest) = newest {
            if self.message(id).is_none_or(|known| known.written_text() != newest.written_text()) {
                self.keep(id, newest);
            }
            return;
        }
        if self.message(id).is_some_and(M::expires) {
            // No save follows, so the client decides. It erases the stored edit with an expired
            // message. After a deletion or a wrong clock, the edit returns from the store.
            for draft in self.base.iter_mut().chain([&mut self.draft]).filter(|draft| is_about(draft.edit, id)) {
                draft.edit = None;
                draft.edit_text = None;
            }
        } else if is_about(self.draft.edit, id) {
            self.end_edit();
        }
        if is_about(self.draft.reply, id) {
            self.draft.reply = None;
        }
        self.messages.retain(|(known, _)| *known != id);
    }

    /// Takes the stored drafts of the conversation, unless the field has changes that they lack.
    pub fn follow_stored(&mut self, stored: &[SavedDraft]) {
        let is_saved = self.base.as_ref().map_or(self.draft.is_empty(), |base| *base == self.draft);
        if is_saved && !self.is_busy() {
            self.draft = self.own_draft(stored);
            self.base = Some(self.draft.clone());
            self.forget_unused();
        }
    }

    /// Returns the save that is due. There is none while another save or a post is being stored.
    pub fn begin_save(&mut self) -> Option<DraftSave> {
        if self.is_busy() || self.base.as_ref() == Some(&self.draft) {
            return None;
        }
        let mut base = self.base.clone();
        if base.is_none() && self.draft.text.is_empty() {
            // A reply that begins before the draft is loaded keeps the stored text.
            base = Some(SavedDraft::new(self.draft.thread));
        }
        self.saving = Some(self.draft.clone());
        Some(DraftSave { draft: self.draft.clone(), base })
    }

    /// Takes the outcome of [`Self::begin_save`].
    pub fn end_save(&mut self, is_stored: bool) {
        if let Some(saved) = self.saving.take()
            && is_stored
        {
            self.base = Some(saved);
        }
    }

    /// Returns the save that adds the text of a refused edit to the stored draft. It bypasses the
    /// field, because the app may dismiss the edit only when the store has the text.
    pub fn recovery(&self, stored: &[SavedDraft], text: &str) -> DraftSave {
        let base = self.own_draft(stored);
        let mut draft = base.clone();
        draft.restore(SavedDraft { text: text.to_owned(), ..SavedDraft::default() });
        DraftSave { draft, base: Some(base) }
    }

    fn own_draft(&self, stored: &[SavedDraft]) -> SavedDraft {
        let thread = self.draft.thread;
        stored.iter().find(|draft| draft.thread == thread).cloned().unwrap_or(SavedDraft::new(thread))
    }

    fn is_busy(&self) -> bool {
        self.saving.is_some() || !self.submissions.is_empty()
    }

    fn end_edit(&mut self) {
        if self.ended_edits_first
            && let Some(typed) = &mut self.draft.edit_text
        {
            std::mem::swap(typed, &mut self.draft.text);
        }
        self.draft.end_edit();
    }

    /// Returns the message of a subject, if it is loaded.
    pub fn message(&self, id: ItemId) -> Option<&M> {
        self.messages.iter().find(|(known, _)| *known == id).map(|(_, message)| message)
    }

    fn keep(&mut self, id: ItemId, message: M) {
        self.messages.retain(|(known, _)| *known != id);
        self.messages.push((id, message));
        self.forget_unused();
    }

    fn forget_unused(&mut self) {
        self.messages.retain(|(id, _)| {
            let mut drafts = self.submissions.iter().chain([&self.draft]);
            drafts.any(|draft| is_about(draft.edit, *id) || is_about(draft.reply, *id))
        });
    }
}

#[cfg(test)]
mod tests;
