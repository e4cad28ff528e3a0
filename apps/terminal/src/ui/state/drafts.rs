//! The unfinished writing of the open conversation: a draft for its timeline, and one for each
//! thread. A draft includes the message that it answers or edits.

use rove_client::ids::Seq;
use rove_client::{DraftSubject, SavedDraft};

use super::{Focus, Outgoing, Selection, State, Step};

impl Outgoing {
    /// Gives this message back to its draft, because it could not be queued.
    pub fn return_to(&self, draft: &mut SavedDraft) {
        let mut sent = SavedDraft::new(draft.thread);
        // The text must not become a command.
        sent.text = if self.text.starts_with('/') { format!("/{}", self.text) } else { self.text.clone() };
        sent.verbatim = !self.formatted;
        sent.reply = self.reply_to.map(|seq| DraftSubject::new(seq.into(), Some(seq)));
        draft.restore(sent);
    }
}

impl State {
    /// Returns the draft of the timeline or thread on the screen.
    pub fn draft(&self) -> SavedDraft {
        let selection = self.selection.as_ref();
        let input = self.aside.as_ref().or(selection.and_then(|it| it.draft.as_ref())).unwrap_or(&self.input);
        let mut draft = SavedDraft::new(self.root());
        (draft.text, draft.verbatim) = (input.text().to_owned(), input.is_literal && !input.is_empty());
        match selection {
            Some(selection) => selection.composer(draft, &self.input).draft().clone(),
            None => draft,
        }
    }

    /// Returns all drafts of the open conversation, also those that have become empty.
    pub fn drafts(&self) -> Vec<SavedDraft> {
        self.parked.values().cloned().chain([self.draft()]).collect()
    }

    /// Returns whether a thread that is not on the screen has a draft.
    pub fn has_draft_in(&self, root: Seq) -> bool {
        self.parked.get(&Some(root)).is_some_and(|draft| !draft.is_empty())
    }

    /// Replaces the draft of the timeline or of a thread.
    pub fn set_draft(&mut self, draft: SavedDraft) {
        if draft.thread != self.root() {
            self.parked.insert(draft.thread, draft);
            return;
        }
        self.clear_input();
        self.input.insert(&draft.text);
        self.input.is_literal = draft.verbatim;
        if let Some(subject) = draft.edit {
            self.resume_edit(subject, draft.edit_text.as_deref().unwrap_or_default());
        } else if let Some(subject) = draft.reply {
            self.selection = Some(Selection::unloaded(subject, Step::Reply));
            self.refresh_selection();
        }
    }

    /// Returns whether the input is free, so that an edit can open without interrupting the user.
    pub fn is_idle(&self) -> bool {
        self.selection.is_none() && self.input.is_empty() && self.focus == Focus::Input
    }

    /// Opens an edit with this text. An empty text stands for that of the message.
    pub fn resume_edit(&mut self, subject: DraftSubject, text: &str) {
        let mut selection = Selection::unloaded(subject, Step::Edit);
        selection.draft = Some(std::mem::take(&mut self.input));
        self.selection = Some(selection);
        self.input.insert(text);
        self.refresh_selection();
    }

    /// Keeps the draft, before the pane shows another thread or the timeline.
    pub(super) fn park_draft(&mut self) {
        self.parked.insert(self.root(), self.draft());
        self.clear_input();
    }

    pub(super) fn resume_draft(&mut self) {
        if let Some(draft) = self.parked.remove(&self.root()) {
            self.set_draft(draft);
        }
    }

    pub(super) fn clear_input(&mut self) {
        self.deselect();
        self.input.take();
        self.aside = None;
    }

    /// Begins a command. An unsent message waits, or Enter would post it with the command.
    pub(super) fn begin_command(&mut self, line: &str) {
        let is_message = !self.input.is_empty() && !self.is_command();
        let input = std::mem::take(&mut self.input);
        if is_message {
            match &mut self.aside {
                Some(aside) => aside.append(input.text()),
                None => self.aside = Some(input),
            }
        }
        self.focus = Focus::Input;
        self.input.insert(line);
    }

    /// Shows the waiting message again, once the command has left the input.
    pub(super) fn end_command(&mut self) {
        if self.input.is_empty()
            && !matches!(self.step(), Some(Step::Edit | Step::React))
            && let Some(input) = self.aside.take()
        {
            self.input = input;
        }
    }
}
