//! The composer of the client core, for the models of Kotlin and Swift.

use parking_lot::Mutex;
use rove_client::{Composer, ComposerMessage, DraftSubject};

use crate::error::RoveError;
use crate::types::app::{FileKind, ItemKind, MessageWatch, SavedDraft, TimelineItem, WatchedMessage};
use crate::types::{Show, take};

impl ComposerMessage for TimelineItem {
    fn written_text(&self) -> &str {
        &self.text
    }

    fn is_caption(&self) -> bool {
        self.files.iter().any(|file| file.kind != FileKind::Link)
    }

    fn expires(&self) -> bool {
        self.expires_ms.is_some()
    }
}

/// The content of a `ComposerCore`.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct ComposerContent {
    /// The text of the field.
    pub text: String,
    pub can_send: bool,
    /// The message that the field edits.
    pub edited: Option<TimelineItem>,
    /// The message that the next new message answers.
    pub answered: Option<TimelineItem>,
    /// Watch these messages, and pass each list to `ComposerCore::follow_messages`.
    pub watches: Vec<MessageWatch>,
}

/// The arguments of `Client::update_draft`.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct DraftSave {
    pub draft: SavedDraft,
    pub base: Option<SavedDraft>,
}

impl From<rove_client::DraftSave> for DraftSave {
    fn from(save: rove_client::DraftSave) -> Self {
        Self { draft: save.draft.show(), base: save.base.show() }
    }
}

/// The rules of the field in which a user writes. It has no I/O, so every call returns at once.
/// Apps in Kotlin and Swift use `ComposerModel`, which adds the calls of the client.
#[derive(uniffi::Object)]
pub struct ComposerCore {
    conversation: String,
    composer: Mutex<Composer<TimelineItem>>,
}

fn subject_of(item: &TimelineItem) -> Result<DraftSubject, RoveError> {
    Ok(DraftSubject::new(take(&item.id)?, take(&item.position)?))
}

#[uniffi::export]
impl ComposerCore {
    /// Creates an empty field for the conversation with this id.
    #[uniffi::constructor]
    pub fn new(conversation: String) -> Self {
        let composer = Composer::new(rove_client::SavedDraft::new(None)).with_ended_edits_first();
        Self { conversation, composer: Mutex::new(composer) }
    }

    /// Returns the content. Read it after each other call.
    pub fn content(&self) -> ComposerContent {
        let composer = self.composer.lock();
        let watch = |subject: DraftSubject| {
            // The item of a timeline shows an unsent edit, which a loaded message lacks.
            let copy = composer.message(subject.item).filter(|item| item.kind == ItemKind::Message);
            MessageWatch {
                conversation: self.conversation.clone(),
                position: subject.seq.show(),
                id: Some(subject.item.show()),
                has_copy: copy.is_some(),
                expires_ms: copy.and_then(|item| item.expires_ms),
            }
        };
        ComposerContent {
            text: composer.text().to_owned(),
            can_send: composer.can_send(),
            edited: composer.edited().cloned(),
            answered: composer.answered().cloned(),
            watches: composer.subjects().map(watch).collect(),
        }
    }

    /// Takes the text of the field. Returns the value for `set_typing`, or nothing during an edit.
    pub fn set_text(&self, text: String) -> Option<bool> {
        self.composer.lock().set_text(&text)
    }

    /// Makes the next new message a reply.
    pub fn reply(&self, item: TimelineItem) -> Result<(), RoveError> {
        self.composer.lock().reply(subject_of(&item)?, item);
        Ok(())
    }

    /// Puts an own message into the field. The earlier text comes back afterwards.
    pub fn edit(&self, item: TimelineItem) -> Result<(), RoveError> {
        self.composer.lock().edit(subject_of(&item)?, item);
        Ok(())
    }

    /// Drops the edit, or else the reply.
    pub fn cancel(&self) {
        self.composer.lock().cancel();
    }

    /// Empties the field, and returns the edit or else the message to post, if there is one.
    pub fn submit(&self) -> Option<SavedDraft> {
        self.composer.lock().submit().show()
    }

    /// Takes the outcome of the oldest open `submit`. A failed post returns to the field.
    pub fn submitted(&self, is_stored: bool) {
        self.composer.lock().submitted(is_stored);
    }

    /// Takes a list of the feed that was opened with `watches`.
    pub fn follow_messages(&self, watches: Vec<MessageWatch>, messages: Vec<WatchedMessage>) -> Result<(), RoveError> {
        for message in messages {
            let index: usize = take(&message.index)?;
            if let Some(id) = watches.get(index).and_then(|watch| watch.id.as_ref()) {
                let newest = message.item.filter(|item| item.kind == ItemKind::Message);
                self.composer.lock().follow_message(take(id)?, newest);
            }
        }
        Ok(())
    }

    /// Takes the drafts of the summary, unless the field has changes that they lack.
    pub fn follow_stored(&self, drafts: Vec<SavedDraft>) -> Result<(), RoveError> {
        let drafts: Vec<_> = take(&drafts)?;
        self.composer.lock().follow_stored(&drafts);
        Ok(())
    }

    /// Returns the save that is due. There is none while another save or a post is being stored.
    pub fn begin_save(&self) -> Option<DraftSave> {
        self.composer.lock().begin_save().map(DraftSave::from)
    }

    /// Takes the outcome of `begin_save`.
    pub fn end_save(&self, is_stored: bool) {
        self.composer.lock().end_save(is_stored);
    }

    /// Returns the save that adds the text of a refused edit to the drafts of the summary.
    pub fn recovery(&self, drafts: Vec<SavedDraft>, text: String) -> Result<DraftSave, RoveError> {
        let drafts: Vec<_> = take(&drafts)?;
        Ok(self.composer.lock().recovery(&drafts, &text).into())
    }
}
