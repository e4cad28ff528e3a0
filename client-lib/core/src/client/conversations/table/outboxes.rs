//! The queued posts of the conversations, and the commands that wait for their outcome.

use rove_protocol::ids::{ConversationId, PostTag, Seq, WriterId};
use rove_protocol::registry::{ErrorCode, EventKind};

use super::changed::Changed;
use super::{Concern, Table, expiring, timer};
use crate::client::io::{Io, Waiting};
use crate::client::{Action, Answer, CallId, Note};
use crate::error::{Error, describe_wait};
use crate::messages::drafts::Drafts;
use crate::messages::timeline::{ItemId, LocalId};
use crate::outbox::{Cancel, Delivery, Draft, Effects, Outbox, Outcome, Pending};
use crate::storage::store::Change;

/// The app is told about limits that last longer. 1 min: limits on bursts end within seconds.
const LONG_LIMIT_MS: u64 = 60_000;

/// Where an item is.
pub(crate) enum Location {
    Log(Seq),
    Outbox(LocalId, Delivery),
}

impl Table {
    pub(crate) fn writer(&self) -> WriterId {
        self.all.writer
    }

    /// Returns the limit of queued posts in one conversation.
    pub(crate) fn outbox_posts(&self) -> usize {
        self.all.outbox_posts
    }

    pub(crate) fn next_local(&mut self) -> LocalId {
        self.last_local += 1;
        LocalId(self.last_local)
    }

    /// Returns an outbox for a step of sending. The effects of the step go to
    /// [`Self::outbox_effects`], which records them for the app.
    pub(crate) fn outbox(&mut self, id: ConversationId) -> &mut Outbox {
        &mut self.all.untracked(id).outbox
    }

    pub(crate) fn outbox_effects(&mut self, io: &mut Io, id: ConversationId, mut effects: Effects) {
        let conv = self.all.untracked(id);
        if conv.outbox.may_have_deferred() {
            for (edit, message) in conv.outbox.settle_deferred(&mut effects) {
                let calls = conv.calls.remove(&edit).unwrap_or_default();
                conv.calls.entry(message).or_default().extend(calls);
            }
            if !effects.changes.is_empty() {
                self.record(id, Changed::Sendable);
            }
        }
        let row = &self.all.untracked(id).row;
        if !effects.resolved.is_empty() && row.drafts.subjects().any(|subject| subject.seq.is_none()) {
            let drafts = (row.drafts.clone(), row.draft.clone());
            self.set_drafts(io, id, drafts);
        }
        for change in effects.changes {
            io.write(Change::Outbox { conversation: id, change });
        }
        let conv = self.all.edit(id);
        for &(local, outcome) in &effects.resolved {
            self.stats.posted += u64::from(matches!(outcome, Outcome::Posted { .. }));
            for call in conv.calls.remove(&local).unwrap_or_default() {
                io.act(Action::Ended { call, outcome: Ok(outcome) });
            }
        }
        self.record(id, Changed::Outbox(effects.resolved));
        if effects.needs_writer {
            self.mint_writer(io);
        }
    }

    /// Stores the drafts of a conversation, with the seqs of their subjects.
    pub(crate) fn set_drafts(&mut self, io: &mut Io, id: ConversationId, (mut drafts, text): (Drafts, String)) {
        drafts.locate(&|item| if let Location::Log(seq) = self.find_item(id, item)? { Some(seq) } else { None });
        let conv = self.all.untracked(id);
        if !conv.is_dropped() && (conv.row.drafts != drafts || conv.row.draft != text) {
            let row = &mut self.all.edit(id).row;
            (row.drafts, row.draft) = (drafts, text);
            self.store_row(io, id);
        }
    }

    /// Creates a new writer for the whole store (decision "Writers").
    pub(crate) fn mint_writer(&mut self, io: &mut Io) {
        let writer = WriterId(io.random_bytes());
        io.act(Action::Note(Note::WriterMinted(writer)));
        self.all.writer = writer;
        self.stats.writers_minted += 1;
        io.write(Change::Writer(writer));
        for id in self.ids() {
            let mut effects = Effects::default();
            self.outbox(id).set_writer(writer, &mut effects);
            if effects != Effects::default() {
                self.outbox_effects(io, id, effects);
            }
            self.record(id, Changed::Sendable);
        }
    }

    /// Queues a post. The command is answered when the post is stored, and gets its outcome later.
    pub(crate) fn enqueue(
        &mut self,
        io: &mut Io,
        call: CallId,
        id: ConversationId,
        tag: PostTag,
        mut draft: Draft,
    ) -> Result<LocalId, Error> {
        let at_ms = if draft.kind == EventKind::Edit { expiring::time_of(self, id, draft.refers_to) } else { None };
        // A retry gets a verdict of its own.
        draft.state.moderation = None;
        draft.set_lifetime(at_ms, self.get(id).and_then(timer::seconds));
        let local = LocalId(self.last_local + 1);
        let mut effects = Effects::default();
        let conv = self.all.untracked(id);
        if conv.is_dropped() {
            return Err(Error::NotFound("this conversation: it was deleted, or withdrawn from you".to_owned()));
        }
        conv.outbox
            .enqueue((local, tag), draft, io.wall_ms(), &mut effects)
            .map_err(|full| Error::OutboxFull { limit: full.limit })?;
        conv.calls.entry(local).or_default().push(call);
        conv.transit.was_requested = false;
        self.last_local = local.0;
        self.outbox_effects(io, id, effects);
        self.report_limit(io, id);
        self.record(id, Changed::Queued);
        io.queued_when_stored(call, id, local, ItemId::Post(tag));
        Ok(local)
    }

    /// Notes that a new post repeats a refused one, which is shown until the new one is stored.
    pub(crate) fn set_retry(&mut self, id: ConversationId, again: LocalId, refused: LocalId) {
        self.all.untracked(id).retried.insert(again, refused);
    }

    pub(crate) fn has_retry(&self, id: ConversationId, refused: LocalId) -> bool {
        self.get(id).is_some_and(|conv| conv.retried.values().any(|original| *original == refused))
    }

    /// Handles the end of the write for which a command waits. A post that is not stored is
    /// cancelled.
    pub(crate) fn post_written(&mut self, io: &mut Io, waiting: &Waiting, is_stored: bool) {
        let Some((id, local)) = waiting.post else { return };
        let conv = self.all.untracked(id);
        let refused = conv.retried.remove(&local);
        if !is_stored {
            // Other commands that wait for this post receive `Cancelled`.
            conv.calls.entry(local).or_default().retain(|call| *call != waiting.call);
            let mut effects = Effects::default();
            conv.outbox.cancel(local, &mut effects);
            self.outbox_effects(io, id, effects);
        } else if let Some(refused) = refused {
            self.cancel_post(io, id, refused);
        }
    }

    /// Replaces a post that was never sent, and gives its outcome to the command too. Returns false
    /// if it was sent.
    pub(crate) fn rewrite(
        &mut self,
        io: &mut Io,
        call: CallId,
        id: ConversationId,
        local: LocalId,
        draft: Draft,
    ) -> bool {
        let conv = self.all.untracked(id);
        let mut effects = Effects::default();
        if !conv.outbox.rewrite(local, draft, &mut effects) {
            return false;
        }
        conv.calls.entry(local).or_default().push(call);
        self.outbox_effects(io, id, effects);
        true
    }

    pub(crate) fn cancel_post(&mut self, io: &mut Io, id: ConversationId, local: LocalId) -> Cancel {
        let mut effects = Effects::default();
        let cancelled = self.all.edit(id).outbox.cancel(local, &mut effects);
        self.outbox_effects(io, id, effects);
        self.record(id, Changed::Sendable);
        cancelled
    }

    pub(crate) fn take_back(&mut self, io: &mut Io, call: CallId, id: ConversationId, local: LocalId, item: ItemId) {
        self.all.edit(id).calls.entry(local).or_default().push(call);
        let cancelled = self.cancel_post(io, id, local);
        // A refused post has reported its outcome already, so this command reports its own.
        if cancelled == Cancel::Done && self.all.edit(id).calls.remove(&local).is_some() {
            let outcome = Ok(Outcome::Refused(ErrorCode::Cancelled));
            io.act(Action::Ended { call, outcome });
        }
        io.done_when_stored(call, Answer::Queued(item, local));
    }

    pub(crate) fn find_item(&self, id: ConversationId, item: ItemId) -> Option<Location> {
        let conv = self.all.get(id)?;
        let is_it = |pending: &Pending<'_>| match item {
            ItemId::Post(tag) => pending.tag == Some(tag),
            ItemId::Queued(local) => pending.local == local,
            ItemId::Event(_) => false,
        };
        match (item, conv.outbox.pending().into_iter().find(is_it)) {
            (ItemId::Event(seq), _) | (_, Some(Pending { seq: Some(seq), .. })) => Some(Location::Log(seq)),
            (_, Some(pending)) => Some(Location::Outbox(pending.local, pending.delivery)),
            (ItemId::Post(tag), None) => {
                let of_draft = || conv.row.drafts.subjects().find(|subject| subject.item == item)?.seq;
                self.own_messages.seq(id, tag).or_else(of_draft).map(Location::Log)
            }
            (ItemId::Queued(_), None) => None,
        }
    }

    /// Gives the result of its uploads to a waiting post.
    pub(crate) fn end_wait(&mut self, io: &mut Io, id: ConversationId, local: LocalId, result: Result<(), ErrorCode>) {
        let newest = self.next_local();
        let mut effects = Effects::default();
        let conv = self.all.edit(id);
        match result {
            Ok(()) => conv.outbox.uploaded(local, newest, &mut effects),
            Err(code) => conv.outbox.upload_failed(local, newest, code, &mut effects),
        }
        if effects.resolved.is_empty()
            && let Some(calls) = conv.calls.remove(&local)
        {
            conv.calls.insert(newest, calls);
        }
        self.outbox_effects(io, id, effects);
        self.record(id, Changed::Sendable);
    }

    /// Returns how many bytes of a post's files are sent.
    pub(crate) fn uploaded(&self, local: LocalId) -> u64 {
        self.uploaded.get(&local).copied().unwrap_or(0)
    }

    /// Sets how many bytes of a post's files are sent. 0 also ends the upload.
    pub(crate) fn set_uploaded(&mut self, id: ConversationId, (local, item): (LocalId, ItemId), sent: u64) {
        let before = if sent == 0 { self.uploaded.remove(&local) } else { self.uploaded.insert(local, sent) };
        if before.unwrap_or(0) != sent {
            self.show_again(id);
            self.record(id, Changed::Uploaded(item));
        }
    }

    /// Notes that a limit of the server, such as the daily quota, delays the posts of a
    /// conversation.
    pub(crate) fn posts_limited(&mut self, io: &mut Io, id: ConversationId, retry_after_ms: u32) {
        // The posts after a refused one get only a short wait.
        let until_ms = &mut self.all.edit(id).transit.limited_until_ms;
        *until_ms = (*until_ms).max(io.now_ms() + u64::from(retry_after_ms));
        self.report_limit(io, id);
    }

    pub(crate) fn post_limit(&self, io: &Io, id: ConversationId) -> Option<Error> {
        let conv = self.all.get(id).filter(|conv| conv.outbox.queued() > 0)?;
        let wait_ms = conv.transit.limited_until_ms.saturating_sub(io.now_ms());
        let retry_after_ms = u32::try_from(wait_ms).unwrap_or(u32::MAX);
        (wait_ms > LONG_LIMIT_MS).then(|| Error::Server {
            code: ErrorCode::RateLimited,
            message: format!("limit reached: queued messages are sent in {}", describe_wait(retry_after_ms)),
            retry_after_ms,
            cause: None,
        })
    }

    /// Tells the commands that wait for an outcome about a long limit. Their posts stay queued.
    fn report_limit(&mut self, io: &mut Io, id: ConversationId) {
        let Some(error) = self.post_limit(io, id) else { return };
        let conv = self.all.edit(id);
        let exempt = conv.outbox.exempt_from_quota(io.now_ms() + LONG_LIMIT_MS);
        for (local, calls) in std::mem::take(&mut conv.calls) {
            if exempt.contains(&local) {
                conv.calls.insert(local, calls);
                continue;
            }
            for call in calls {
                io.act(Action::Ended { call, outcome: Err(error.clone()) });
            }
        }
    }

    /// Tells the commands that wait for an outcome why the posts from `first` on stay queued.
    pub(crate) fn report_held(&mut self, io: &mut Io, id: ConversationId, first: LocalId, error: &Error) {
        for call in self.all.untracked(id).calls.split_off(&first).into_values().flatten() {
            io.act(Action::Ended { call, outcome: Err(error.clone()) });
        }
    }

    /// Stores the acknowledgements of posts whose events the session has not brought.
    pub(crate) fn store_acknowledged(&mut self, io: &mut Io) {
        for id in self.ids_with(Concern::Sending) {
            let mut effects = Effects::default();
            self.outbox(id).store_acknowledged(&mut effects);
            for change in effects.changes {
                io.write(Change::Outbox { conversation: id, change });
            }
        }
    }

    /// Tells the commands that wait for an outcome that the client is closed. Their posts stay in
    /// the store.
    pub(crate) fn end_calls(&mut self, io: &mut Io, code: ErrorCode) {
        for id in self.ids_with(Concern::Sending) {
            for call in std::mem::take(&mut self.all.untracked(id).calls).into_values().flatten() {
                io.act(Action::Ended { call, outcome: Err(Error::Closed(code)) });
            }
        }
    }
}
