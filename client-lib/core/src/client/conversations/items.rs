//! Posts, replies, edits, deletions, reactions and retries. An [`ItemId`] identifies a
//! message, even before it is posted.

use std::collections::BTreeMap;

use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{ConversationId, PostTag, Seq};
use rove_protocol::limits;
use rove_protocol::message::Event;
use rove_protocol::registry::{ContentType, EventKind};

use super::Conversations;
use super::features::pages::has_related;
use super::table::{Location, mentions, view};
use crate::client::io::Io;
use crate::client::{Answer, CallId};
use crate::error::{Error, not_empty};
use crate::files;
use crate::outbox::{Cancel, Delivery, Draft};
use crate::preference::Flag;
use crate::timeline::{ItemId, LocalId};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ItemChange {
    Reply(Draft),
    /// Replace the text, or the caption of files. The mentions follow the text.
    Edit(Draft),
    Delete,
    /// React to it. An empty text removes this account's reactions.
    React(String),
    Retry,
}

/// Edits that wait until their message is loaded, with the tags of their commands.
pub(super) type Edits = BTreeMap<CallId, (Draft, Option<PostTag>)>;

fn refused(why: &str) -> Error {
    Error::InvalidArgument(why.to_owned())
}

fn not_found(item: ItemId) -> Error {
    Error::NotFound(format!("message {item} in this conversation; load it with the timeline first"))
}

/// Returns `edit` with the body that gives its text to a message of this type and body.
fn edited(edit: Draft, content_type: ContentType, body: &Bytes) -> Result<Draft, Error> {
    if content_type != ContentType::Files {
        not_empty(&edit.caption())?;
        return Ok(edit);
    }
    let (content_type, body) = files::with_text(content_type, body, edit.caption());
    Ok(Draft { content_type, body, ..edit })
}

impl Conversations {
    pub(crate) fn post(&mut self, io: &mut Io, call: CallId, id: ConversationId, draft: Draft) {
        if let Err(error) = self.try_post(io, call, id, draft) {
            io.done(call, Err(error));
        }
    }

    fn try_post(&mut self, io: &mut Io, call: CallId, id: ConversationId, draft: Draft) -> Result<LocalId, Error> {
        if let Some(code) = self.base.exchange.closed() {
            return Err(Error::Closed(code));
        }
        if draft.body.len() > limits::BODY {
            return Err(Error::TooLong { what: "the message", limit: limits::BODY });
        }
        view::check_consent(&self.base.table, id)?;
        self.check_keys(id, draft.kind)?;
        let tag = self.tag.unwrap_or_else(|| PostTag(io.random_bytes()));
        self.base.table.enqueue(io, call, id, tag, draft)
    }

    pub(crate) fn save_draft(&mut self, io: &mut Io, call: CallId, id: ConversationId, text: String) {
        if text.len() > limits::BODY {
            return io.done(call, Err(Error::TooLong { what: "the draft", limit: limits::BODY }));
        }
        if self.base.table.get_or_add(id).row.draft != text {
            self.base.table.edit(id).row.draft = text;
            self.base.table.store_row(io, id);
        }
        io.done_when_stored(call, Answer::Done);
    }

    pub(crate) fn posted_seq(&self, id: ConversationId, item: ItemId) -> Result<Seq, Error> {
        match self.base.table.find_item(id, item) {
            Some(Location::Log(seq)) => Ok(seq),
            Some(Location::Outbox(..)) => Err(refused("the message is being sent: wait until it is posted")),
            None => Err(not_found(item)),
        }
    }

    pub(crate) fn mark_read(&mut self, io: &mut Io, call: CallId, id: ConversationId, item: ItemId) {
        let seq = match self.base.table.find_item(id, item) {
            Some(Location::Log(seq)) => seq,
            // An own message that is not posted has no position.
            Some(Location::Outbox(..)) => Seq(0),
            None => return io.done(call, Err(not_found(item))),
        };
        self.base.table.set_flag(io, id, Flag::MarkedUnread, 0);
        self.base.table.mark_read(io, id, seq);
        io.done_when_stored(call, Answer::Done);
    }

    pub(crate) fn change_item(
        &mut self,
        io: &mut Io,
        call: CallId,
        id: ConversationId,
        item: ItemId,
        change: ItemChange,
    ) {
        if let Some(code) = self.base.exchange.closed() {
            return io.done(call, Err(Error::Closed(code)));
        }
        let Some(location) = self.base.table.find_item(id, item) else {
            return io.done(call, Err(not_found(item)));
        };
        match (location, change) {
            (Location::Log(refers_to), ItemChange::Reply(draft)) => {
                self.post(io, call, id, Draft { refers_to, ..draft });
            }
            (Location::Log(refers_to), ItemChange::Edit(draft)) => {
                let (mentions, extensions) = (Vec::new(), Extensions::default());
                self.edit(io, call, id, Draft { kind: EventKind::Edit, refers_to, mentions, extensions, ..draft });
            }
            (Location::Log(seq), ItemChange::Delete) => {
                self.post(io, call, id, Draft::text(EventKind::Deletion, seq, ""));
            }
            (Location::Log(seq), ItemChange::React(text)) => {
                self.post(io, call, id, Draft::text(EventKind::Reaction, seq, &rove_text::emoji(&text)));
            }
            (Location::Outbox(local, Delivery::Refused(_)), ItemChange::Retry)
                if !self.base.table.has_retry(id, local) =>
            {
                self.retry(io, call, id, local);
            }
            (Location::Outbox(local, _), ItemChange::Delete) => self.base.table.take_back(io, call, id, local, item),
            (Location::Outbox(local, Delivery::Queued), ItemChange::Edit(draft)) => {
                self.rewrite(io, call, id, (local, item), draft);
            }
            (Location::Outbox(..), ItemChange::Reply(_) | ItemChange::Edit(_) | ItemChange::React(_)) => {
                io.done(call, Err(refused("the message is being sent: wait until it is posted")));
            }
            (_, ItemChange::Retry) => {
                io.done(call, Err(refused("the message was not refused, or a retry is already queued")));
            }
        }
    }

    /// Queues an edit. It depends on the files and the format of its message, so the message is
    /// loaded first, unless it is in memory or out of reach.
    fn edit(&mut self, io: &mut Io, call: CallId, id: ConversationId, draft: Draft) {
        let (seq, conv) = (draft.refers_to, self.base.table.get(id));
        let posts = conv.map(|conv| conv.outbox.pending()).unwrap_or_default();
        if let Some(post) = posts.iter().find(|post| post.seq == Some(seq)) {
            let edit = self.edit_of(post.draft, draft);
            return self.post_if_valid(io, call, id, edit);
        }
        let last = conv.and_then(|conv| conv.last.as_ref()).filter(|last| last.seq == seq);
        let message = last.or(self.feeds.shown_event(id, seq)).cloned();
        let is_stored = conv.is_some_and(|conv| conv.row.held.floor < seq && seq <= conv.row.held.cursor);
        if message.is_none() && (is_stored || has_related(&self.base)) {
            self.edits.insert(call, (draft, self.tag));
            // The files of a message never change, so a store that is behind is good enough.
            return if is_stored {
                self.pages.read_message(io, call, id, seq);
            } else {
                self.pages.load_message(io, &self.base, call, id, seq);
            };
        }
        self.post_edit(io, call, id, draft, message.as_ref());
    }

    pub(super) fn post_edit(
        &mut self,
        io: &mut Io,
        call: CallId,
        id: ConversationId,
        draft: Draft,
        message: Option<&Event>,
    ) {
        let edit = match message {
            Some(message) => self.edit_of(&Draft::of(message.clone()), draft),
            None => edited(draft, ContentType::Text, &Bytes::new()),
        };
        self.post_if_valid(io, call, id, edit);
    }

    /// Returns an edit with the files of its message, and with the mentions of its text.
    fn edit_of(&self, message: &Draft, edit: Draft) -> Result<Draft, Error> {
        let edit = Draft { extensions: Extensions::default().with_files(&message.files()), ..edit };
        edited(mentions::with_mentions(&self.base.table, message, edit), message.content_type, &message.body)
    }

    fn post_if_valid(&mut self, io: &mut Io, call: CallId, id: ConversationId, draft: Result<Draft, Error>) {
        match draft {
            Ok(draft) => self.post(io, call, id, draft),
            Err(error) => io.done(call, Err(error)),
        }
    }

    /// Queues a refused post again, as the newest one. The refused post is shown until the new one
    /// is stored.
    fn retry(&mut self, io: &mut Io, call: CallId, id: ConversationId, refused: LocalId) {
        let pending =
            self.base.table.get_or_add(id).outbox.pending().into_iter().find(|pending| pending.local == refused);
        let Some(draft) = pending.map(|pending| pending.draft.clone()) else { return };
        match self.try_post(io, call, id, draft) {
            Ok(again) => self.base.table.set_retry(id, again, refused),
            Err(error) => io.done(call, Err(error)),
        }
    }

    /// Replaces the text of a post that was never sent.
    fn rewrite(
        &mut self,
        io: &mut Io,
        call: CallId,
        id: ConversationId,
        (local, item): (LocalId, ItemId),
        mut draft: Draft,
    ) {
        let pending = self.base.table.get(id).map(|conv| conv.outbox.pending()).unwrap_or_default();
        if let Some(old) = pending.iter().find(|pending| pending.local == local) {
            draft.mentions = mentions::after_edit(&self.base.table, old.draft, &draft);
            draft = match edited(draft, old.draft.content_type, &old.draft.body) {
                Ok(draft) => draft,
                Err(error) => return io.done(call, Err(error)),
            };
        }
        if draft.body.len() > limits::BODY {
            return io.done(call, Err(Error::TooLong { what: "the message", limit: limits::BODY }));
        }
        if !self.base.table.rewrite(io, call, id, local, draft) {
            return io.done(call, Err(refused("the message is being sent: wait until it is posted")));
        }

        io.done_when_stored(call, Answer::Queued(item, local));
    }

    pub(crate) fn cancel(&mut self, io: &mut Io, call: CallId, id: ConversationId, item: ItemId) {
        let cancelled = match self.base.table.find_item(id, item) {
            Some(Location::Outbox(local, _)) => self.base.table.cancel_post(io, id, local),
            Some(Location::Log(_)) | None => Cancel::TooLate,
        };
        io.done_when_stored(call, Answer::Cancelled(cancelled));
    }
}
