//! Unfinished writing: one draft for a conversation, and one for each of its threads.
//!
//! Several windows may show one draft. Each names the version that it has seen last, so the client
//! can merge their changes. If two windows have changed a text, both texts stay.

use bytes::Bytes;
use rove_protocol::error::DecodeError;
use rove_protocol::ids::Seq;
use rove_protocol::registry::ErrorCode;
use rove_protocol::wire::{Reader, Wire};

use crate::error::Error;
use crate::messages::timeline::ItemId;

/// Limit of the drafts of one conversation, because each new message writes them again. 256 KiB
/// are 16 messages, so a pasted text that is too long stays while the user shortens it.
pub const DRAFT_BYTES: usize = 256 << 10;

/// The content of a composer. Mentions are part of the text, as `@handle`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SavedDraft {
    /// The root of the thread, or `None` for the conversation itself.
    pub thread: Option<Seq>,
    /// The text of the next new message. It waits here during an edit.
    pub text: String,
    /// True if marks such as `**bold**` must not count, because the text was pasted.
    pub verbatim: bool,
    /// The message that `text` answers.
    pub reply: Option<DraftSubject>,
    /// The own message that the user is editing.
    pub edit: Option<DraftSubject>,
    /// The new text of `edit`. `None` until the user changes it.
    pub edit_text: Option<String>,
}

/// The message that a draft answers or edits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct DraftSubject {
    /// Replies and edits accept this id as long as the draft has it, also after a restart.
    pub item: ItemId,
    /// The client sets it when the message is posted.
    pub seq: Option<Seq>,
}

/// An edit that the server has refused. No timeline shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct RefusedEdit {
    /// The id with which `Conversation::cancel` dismisses the edit.
    pub id: ItemId,
    /// The seq of the message, unless the server has lost the message.
    pub seq: Option<Seq>,
    pub text: String,
    pub code: ErrorCode,
    /// The reason, if the moderation of the app's backend has refused the edit. It may be empty.
    pub moderation_reason: Option<String>,
}

impl DraftSubject {
    pub fn new(item: ItemId, seq: Option<Seq>) -> Self {
        Self { item, seq }
    }
}

fn id(subject: Option<DraftSubject>) -> Option<ItemId> {
    subject.map(|subject| subject.item)
}

pub(super) fn append(text: &mut String, more: &str) {
    if !text.is_empty() && !more.is_empty() {
        text.push('\n');
    }
    text.push_str(more);
}

/// Returns the lines of `text` before `end`, if its last lines are `end`.
fn lines_before<'a>(text: &'a str, end: &str) -> Option<&'a str> {
    if end.is_empty() { None } else { text.strip_suffix(end)?.strip_suffix('\n') }
}

/// Applies the change from `base` to `new` to a stored text.
fn merge_text(stored: &str, base: &str, new: &str) -> String {
    if stored == base {
        return new.to_owned();
    }
    // A window repeats its call if the answer is lost.
    if new == base || new == stored || lines_before(stored, new).is_some() {
        return stored.to_owned();
    }
    let mut text = match lines_before(stored, base) {
        // The window has not seen the result of its last merge.
        Some(others) => others,
        None if stored.starts_with(new) => return stored.to_owned(),
        None if new.starts_with(stored) => "",
        None => stored,
    }
    .to_owned();
    append(&mut text, new);
    text
}

impl SavedDraft {
    /// Creates an empty draft.
    pub fn new(thread: Option<Seq>) -> Self {
        Self { thread, ..Self::default() }
    }

    /// Returns whether the draft has no text, no reply and no edit.
    pub fn is_empty(&self) -> bool {
        self.text.is_empty() && self.reply.is_none() && self.edit.is_none()
    }

    /// Ends an edit that cannot be finished. A text that the user has changed moves to `text`.
    pub fn end_edit(&mut self) {
        self.edit = None;
        append(&mut self.text, &self.edit_text.take().unwrap_or_default());
    }

    /// Applies the changes from `base` to `new`, and keeps those of other windows.
    fn merge(&mut self, base: &Self, new: Self) {
        // A text keeps its quote and its format when the other window has sent an earlier version.
        let is_theirs = self.text != base.text && !self.text.is_empty() && new.text.is_empty();
        let is_mine = new.text != base.text && !base.text.is_empty() && self.text.is_empty();
        if is_mine || (id(new.reply) != id(base.reply) && !(is_theirs && new.reply.is_none())) {
            self.reply = new.reply;
        }
        if is_mine || (new.verbatim != base.verbatim && !is_theirs) {
            self.verbatim = new.verbatim;
        }
        self.text = merge_text(&self.text, &base.text, &new.text);

        let has_changed = |draft: &Self| (id(draft.edit), &draft.edit_text) != (id(base.edit), &base.edit_text);
        if !has_changed(&new) {
            return;
        }
        if has_changed(self) {
            if id(self.edit) == id(new.edit) {
                let old =
                    if id(base.edit) == id(new.edit) { base.edit_text.as_deref().unwrap_or_default() } else { "" };
                self.edit_text = match (self.edit_text.take(), new.edit_text) {
                    (Some(stored), Some(new)) => Some(merge_text(&stored, old, &new)),
                    (stored, new) => stored.or(new),
                };
                return;
            }
            if new.edit.is_none() {
                return;
            }
            self.end_edit();
        }
        (self.edit, self.edit_text) = (new.edit, new.edit_text);
    }
}

/// The drafts of a conversation, ascending by thread, as its row has them.
///
/// The text outside of threads is not here. The methods get it as `text`, which is
/// [`ConversationRow::draft`](crate::storage::store::ConversationRow::draft).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Drafts(Vec<SavedDraft>);

impl Drafts {
    pub(crate) fn get(&self, text: &str, thread: Option<Seq>) -> SavedDraft {
        let mut draft = self.0.iter().find(|draft| draft.thread == thread).cloned().unwrap_or(SavedDraft::new(thread));
        if thread.is_none() {
            text.clone_into(&mut draft.text);
        }
        draft
    }

    /// Returns the drafts that are not empty.
    pub(crate) fn all(&self, text: &str) -> Vec<SavedDraft> {
        let own = Some(self.get(text, None)).filter(|draft| !draft.is_empty());
        own.into_iter().chain(self.0.iter().filter(|draft| draft.thread.is_some()).cloned()).collect()
    }

    fn set(&mut self, text: &mut String, mut draft: SavedDraft) {
        self.0.retain(|other| other.thread != draft.thread);
        draft.verbatim &= !draft.text.is_empty();
        if draft.thread.is_none() {
            *text = std::mem::take(&mut draft.text);
        }
        if !draft.is_empty() || draft.verbatim {
            self.0.insert(self.0.partition_point(|other| other.thread < draft.thread), draft);
        }
    }

    /// Returns the drafts and the text after a window's change. Without `base`, `new` replaces the
    /// draft of its thread.
    pub(crate) fn updated(
        &self,
        text: &str,
        new: SavedDraft,
        base: Option<&SavedDraft>,
    ) -> Result<(Self, String), Error> {
        let invalid = |why: &str| Err(Error::InvalidArgument(why.to_owned()));
        if new.thread == Some(Seq(0)) || base.is_some_and(|base| base.thread != new.thread) {
            return invalid("a draft and its base must name the same thread, and no thread has the root 0");
        }
        if new.edit.is_none() && new.edit_text.is_some() {
            return invalid("a draft with an edited text must name the message that it edits");
        }
        let mut draft = self.get(text, new.thread);
        match base {
            Some(base) => draft.merge(base, new),
            None => draft = new,
        }
        let mut drafts = self.clone();
        let mut changed = text.to_owned();
        drafts.set(&mut changed, draft);
        if drafts.encode().len() + changed.len() > DRAFT_BYTES.max(self.encode().len() + text.len()) {
            return Err(Error::TooLong { what: "the draft, with the others of its conversation,", limit: DRAFT_BYTES });
        }
        Ok((drafts, changed))
    }

    pub(crate) fn subjects(&self) -> impl Iterator<Item = DraftSubject> {
        self.0.iter().flat_map(|draft| [draft.reply, draft.edit]).flatten()
    }

    /// Removes the edits of expired messages, whose texts they repeat.
    pub(crate) fn drop_edits(&mut self, has_expired: &dyn Fn(Seq) -> bool) {
        for draft in &mut self.0 {
            if draft.edit.take_if(|edit| edit.seq.is_some_and(has_expired)).is_some() {
                draft.edit_text = None;
            }
        }
        self.0.retain(|draft| !draft.is_empty() || draft.verbatim);
    }

    /// Gives the subjects the seqs that `seq_of` knows.
    pub(crate) fn locate(&mut self, seq_of: &dyn Fn(ItemId) -> Option<Seq>) {
        for subject in self.0.iter_mut().flat_map(|draft| [&mut draft.reply, &mut draft.edit]).flatten() {
            subject.seq = seq_of(subject.item).or(subject.seq);
        }
    }

    /// Removes the references to the lost events after `common`, whose seqs other events will get.
    /// All texts stay.
    pub(crate) fn detach(&mut self, text: &mut String, common: Seq) {
        let is_lost = |subject: &DraftSubject| subject.seq > Some(common);
        for mut draft in std::mem::take(self).all(text) {
            draft.reply.take_if(|subject| is_lost(subject));
            if draft.thread > Some(common) {
                draft.end_edit();
                append(text, &draft.text);
                continue;
            }
            if draft.edit.as_ref().is_some_and(is_lost) {
                draft.end_edit();
            }
            self.set(text, draft);
        }
    }

    /// Returns the bytes for a store. Each draft has a length, so it can grow at its end.
    pub fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        for draft in &self.0 {
            let mut one = Vec::new();
            draft.thread.put(&mut one);
            draft.text.put(&mut one);
            draft.verbatim.put(&mut one);
            for subject in [draft.reply, draft.edit] {
                id(subject).map(|item| item.to_string()).put(&mut one);
                subject.and_then(|subject| subject.seq).put(&mut one);
            }
            draft.edit_text.put(&mut one);
            Wire::put(&Bytes::from(one), &mut out);
        }
        out.into()
    }

    /// Reads the bytes of [`Drafts::encode`], up to the first damaged draft.
    pub fn decode(bytes: Bytes) -> Self {
        let mut reader = Reader::new(bytes);
        Self(std::iter::from_fn(|| take_draft(&mut reader).ok()).collect())
    }
}

fn take_subject(reader: &mut Reader) -> Result<Option<DraftSubject>, DecodeError> {
    let item: Option<String> = Wire::take(reader)?;
    let seq = Wire::take(reader)?;
    Ok(item.and_then(|item| item.parse().ok()).map(|item| DraftSubject { item, seq }))
}

fn take_draft(reader: &mut Reader) -> Result<SavedDraft, DecodeError> {
    let reader = &mut Reader::new(Wire::take(reader)?);
    Ok(SavedDraft {
        thread: Wire::take(reader)?,
        text: Wire::take(reader)?,
        verbatim: Wire::take(reader)?,
        reply: take_subject(reader)?,
        edit: take_subject(reader)?,
        edit_text: Wire::take(reader)?,
    })
}

#[cfg(test)]
mod tests;
