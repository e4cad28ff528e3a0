//! Stores the drafts, and gives back the texts that could not be sent.

use rove_client::ids::{ConversationId, Seq};
use rove_client::{DraftSubject, Error, SavedDraft};

use super::{App, UiError};
use crate::explain;
use crate::ui::state::{Action, Outgoing, Overlay, Picker};

impl App {
    /// Stores the drafts of the open conversation that have changed. Returns the reason if one
    /// cannot be stored, such as its length.
    pub(super) async fn save_drafts(&mut self) -> Result<Option<String>, UiError> {
        let Some(open) = &mut self.open else { return Ok(None) };
        let mut obstacle = None;
        for draft in self.state.drafts() {
            if open.saved.get(&draft.thread).map_or(draft.is_empty(), |saved| *saved == draft) {
                continue;
            }
            match self.client.update_draft(open.conversation.id(), draft.clone(), None).await {
                Ok(_) => _ = open.saved.insert(draft.thread, draft),
                Err(error @ Error::Store(_)) => return Err(error.into()),
                Err(_) if draft.is_empty() => {}
                Err(error) => obstacle = Some(explain::error(&error)),
            }
        }
        Ok(obstacle)
    }

    /// Stores the drafts. Returns false, and tells the user, if leaving would lose one.
    pub(super) async fn may_leave(&mut self) -> Result<bool, UiError> {
        let Some(why) = self.save_drafts().await? else { return Ok(true) };
        self.state.notice = Some(format!("shorten or delete your draft first: {why}"));
        Ok(false)
    }

    /// Opens an edit again that the server has rejected, also in an earlier run. The client keeps
    /// its text until the input is free.
    pub(super) async fn resume_refused_edit(&mut self) -> Result<(), UiError> {
        if !self.state.is_idle() {
            return Ok(());
        }
        let Some(open) = self.open.as_ref() else { return Ok(()) };
        let open = open.conversation.clone();
        let Some(edit) = self.client.refused_edits(open.id()).into_iter().next() else { return Ok(()) };
        match edit.seq {
            Some(seq) => self.state.resume_edit(DraftSubject::new(seq.into(), Some(seq)), &edit.text),
            None => self.state.input.paste(&edit.text),
        }
        let cause = open.client().explain_backend_refusal(open.id(), edit.id);
        let why = cause.unwrap_or_else(|| open.explain_refusal(edit.code));
        self.state.notice = Some(format!("edit rejected, text kept: {why}"));
        self.save_drafts().await?;
        open.cancel(edit.id).await?;
        Ok(())
    }

    /// Returns a message that could not be queued to the timeline or thread where it was written.
    pub(super) async fn give_back(
        &mut self,
        (id, root): (ConversationId, Option<Seq>),
        message: Outgoing,
        why: &Error,
    ) {
        let drafts = if self.is_open(id) { self.state.drafts() } else { self.client.drafts(id) };
        let mut draft = drafts.into_iter().find(|draft| draft.thread == root).unwrap_or_else(|| SavedDraft::new(root));
        message.return_to(&mut draft);
        let notice = format!("not sent: {}", explain::error(why));
        if self.is_open(id) {
            self.state.set_draft(draft);
        } else if self.client.update_draft(id, draft, None).await.is_err() {
            let mut page = Picker::new(&notice, &message.text);
            page.add("Copy the text", Action::Copy(message.text));
            self.state.overlay = Some(Overlay::Picker(page));
        }
        self.state.files.attached.entry((id, root)).or_default().extend(message.files);
        (self.state.files.page, self.state.notice) = (None, Some(notice));
    }
}
