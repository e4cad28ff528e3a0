//! Posts, replies, edits, deletions, reactions and retries. An [`ItemId`] identifies a
//! message, even before it is posted.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, PostTag, Seq};
use rove_protocol::limits;
use rove_protocol::message::Event;
use rove_protocol::registry::{ContentType, ErrorCode, EventKind};

use super::Conversations;
use crate::client::io::Io;
use crate::client::{Action, Answer, CallId};
use crate::error::{Error, describe_wait, not_empty};
use crate::files;
use crate::outbox::{Cancel, Delivery, Draft, Effects, Outcome, Pending};
use crate::preference::Flag;
use crate::timeline::{ItemId, LocalId, thread_of};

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

/// The app is told about limits that last longer. 1 min: limits on bursts end within seconds.
const LONG_LIMIT_MS: u64 = 60_000;

/// The most own messages in [`OwnMessages`]: about 200 kB.
const OWN_MESSAGES: usize = 4_096;

/// The seqs of own messages by tag. The app identifies own messages by their tags.
#[derive(Debug, Default)]
pub(super) struct OwnMessages {
    seqs: BTreeMap<PostTag, (ConversationId, Seq)>,
    order: VecDeque<PostTag>,
}

impl OwnMessages {
    /// Forgets the messages of a conversation after `last`.
    pub(super) fn forget(&mut self, conversation: ConversationId, last: Seq) {
        self.seqs.retain(|_, (of, seq)| *of != conversation || *seq <= last);
        self.order.retain(|tag| self.seqs.contains_key(tag));
    }

    fn insert(&mut self, tag: PostTag, conversation: ConversationId, seq: Seq) {
        if self.seqs.contains_key(&tag) {
            return;
        }
        if self.order.len() == OWN_MESSAGES
            && let Some(oldest) = self.order.pop_front()
        {
            self.seqs.remove(&oldest);
        }
        self.seqs.insert(tag, (conversation, seq));
        self.order.push_back(tag);
    }
}

/// Edits that wait until their message is loaded, with the tags of their commands.
pub(super) type Edits = BTreeMap<CallId, (Draft, Option<PostTag>)>;

enum Place {
    Log(Seq),
    Outbox(LocalId, Delivery),
}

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
        if let Some(code) = self.closed {
            return self.done(io, call, Err(Error::Closed(code)));
        }
        if draft.body.len() > limits::BODY {
            return self.done(io, call, Err(Error::TooLong { what: "the message", limit: limits::BODY }));
        }
        if let Err(error) = self.check_consent(id).and_then(|()| self.check_keys(id, draft.kind)) {
            return self.done(io, call, Err(error));
        }
        let (local, tag) = (LocalId(self.last_local + 1), self.tag.unwrap_or_else(|| PostTag(io.random_bytes())));
        let wall_ms = io.wall_ms();
        let mut effects = Effects::default();
        let conv = self.conv(id);
        if let Err(full) = conv.outbox.enqueue((local, tag), draft, wall_ms, &mut effects) {
            return self.done(io, call, Err(Error::OutboxFull { limit: full.limit }));
        }
        conv.calls.entry(local).or_default().push(call);
        conv.was_requested = false;
        self.last_local = local.0;
        self.outbox_effects(io, id, effects);
        self.report_limit(io, id);
        self.subscriptions.wanted.used(id);
        self.wake(io, id);
        self.updated.insert(id);
        io.queued_when_stored(call, id, local, ItemId::Post(tag));
    }

    pub(crate) fn save_draft(&mut self, io: &mut Io, call: CallId, id: ConversationId, text: String) {
        if text.len() > limits::BODY {
            return self.done(io, call, Err(Error::TooLong { what: "the draft", limit: limits::BODY }));
        }
        let row = &mut self.conv(id).row;
        if row.draft != text {
            row.draft = text;
            self.row_changed(io, id);
            self.updated.insert(id);
        }
        self.done_when_stored(io, call, Answer::Done);
    }

    /// Notes that a limit of the server, such as the daily quota, delays the posts of a
    /// conversation.
    pub(super) fn posts_limited(&mut self, io: &mut Io, id: ConversationId, retry_after_ms: u32) {
        self.conv(id).limited_until_ms = io.now_ms() + u64::from(retry_after_ms);
        self.report_limit(io, id);
    }

    pub(crate) fn post_limit(&self, io: &Io, id: ConversationId) -> Option<Error> {
        let conv = self.all.get(&id).filter(|conv| conv.outbox.queued() > 0)?;
        let wait_ms = conv.limited_until_ms.saturating_sub(io.now_ms());
        let retry_after_ms = u32::try_from(wait_ms).unwrap_or(u32::MAX);
        (wait_ms > LONG_LIMIT_MS).then(|| Error::Server {
            code: ErrorCode::RateLimited,
            message: format!("limit reached: queued messages are sent in {}", describe_wait(retry_after_ms)),
            retry_after_ms,
        })
    }

    /// Tells the commands that wait for an outcome about a long limit. Their posts stay queued.
    fn report_limit(&mut self, io: &mut Io, id: ConversationId) {
        let Some(error) = self.post_limit(io, id) else { return };
        for call in std::mem::take(&mut self.conv(id).calls).into_values().flatten() {
            io.act(Action::Ended { call, outcome: Err(error.clone()) });
        }
    }

    fn find_item(&self, id: ConversationId, item: ItemId) -> Option<Place> {
        let conv = self.all.get(&id)?;
        let is_it = |pending: &Pending<'_>| match item {
            ItemId::Post(tag) => pending.tag == Some(tag),
            ItemId::Queued(local) => pending.local == local,
            ItemId::Event(_) => false,
        };
        match (item, conv.outbox.pending().into_iter().find(is_it)) {
            (ItemId::Event(seq), _) | (_, Some(Pending { seq: Some(seq), .. })) => Some(Place::Log(seq)),
            (_, Some(pending)) => Some(Place::Outbox(pending.local, pending.delivery)),
            (ItemId::Post(tag), None) => {
                self.own_messages.seqs.get(&tag).filter(|(of, _)| *of == id).map(|(_, seq)| Place::Log(*seq))
            }
            (ItemId::Queued(_), None) => None,
        }
    }

    pub(crate) fn posted_seq(&self, id: ConversationId, item: ItemId) -> Result<Seq, Error> {
        match self.find_item(id, item) {
            Some(Place::Log(seq)) => Ok(seq),
            Some(Place::Outbox(..)) => Err(refused("the message is being sent: wait until it is posted")),
            None => Err(not_found(item)),
        }
    }

    pub(crate) fn author_and_thread(&self, id: ConversationId, seq: Seq) -> Option<(AccountId, Option<Seq>)> {
        self.shown_event(id, seq).map(|event| (event.author, thread_of(event)))
    }

    pub(super) fn shown_event(&self, id: ConversationId, seq: Seq) -> Option<&Event> {
        let mut timelines = self.feeds.timelines.values().filter(|(of, _)| *of == id);
        timelines.find_map(|(_, timeline)| timeline.event_at(seq))
    }

    /// Remembers the seq of an own message. If several have the same tag, the first one counts.
    pub(super) fn remember(&mut self, id: ConversationId, event: &Event) {
        if let Some(tag) = event.extensions.tag().filter(|_| event.author == self.me.account) {
            self.own_messages.insert(tag, id, event.seq);
        }
    }

    pub(crate) fn mark_read(&mut self, io: &mut Io, call: CallId, id: ConversationId, item: ItemId) {
        let seq = match self.find_item(id, item) {
            Some(Place::Log(seq)) => seq,
            // An own message that is not posted has no position.
            Some(Place::Outbox(..)) => Seq(0),
            None => return self.done(io, call, Err(not_found(item))),
        };
        self.clear_flag(io, id, Flag::MarkedUnread);
        let row = &mut self.conv(id).row;
        // The user cannot have read events that this device does not have.
        let read = seq.min(row.held.cursor);
        if read > row.read {
            row.read = read;
            self.row_changed(io, id);
            self.wake(io, id);
            self.updated.insert(id);
        }
        self.done_when_stored(io, call, Answer::Done);
    }

    pub(crate) fn change_item(
        &mut self,
        io: &mut Io,
        call: CallId,
        id: ConversationId,
        item: ItemId,
        change: ItemChange,
    ) {
        if let Some(code) = self.closed {
            return self.done(io, call, Err(Error::Closed(code)));
        }
        let Some(place) = self.find_item(id, item) else {
            return self.done(io, call, Err(not_found(item)));
        };
        match (place, change) {
            (Place::Log(refers_to), ItemChange::Reply(draft)) => self.post(io, call, id, Draft { refers_to, ..draft }),
            (Place::Log(refers_to), ItemChange::Edit(draft)) => {
                let (mentions, extensions) = (Vec::new(), Extensions::default());
                self.edit(io, call, id, Draft { kind: EventKind::Edit, refers_to, mentions, extensions, ..draft });
            }
            (Place::Log(seq), ItemChange::Delete) => self.post(io, call, id, Draft::text(EventKind::Deletion, seq, "")),
            (Place::Log(seq), ItemChange::React(text)) => {
                self.post(io, call, id, Draft::text(EventKind::Reaction, seq, &rove_text::emoji(&text)));
            }
            (Place::Outbox(local, Delivery::Refused(_)), ItemChange::Retry)
                if !self.conv(id).retried.values().any(|refused| *refused == local) =>
            {
                self.retry(io, call, id, local);
            }
            (Place::Outbox(local, _), ItemChange::Delete) => self.take_back(io, call, id, local, item),
            (Place::Outbox(local, Delivery::Queued), ItemChange::Edit(draft)) => {
                self.rewrite(io, call, id, (local, item), draft);
            }
            (Place::Outbox(..), ItemChange::Reply(_) | ItemChange::Edit(_) | ItemChange::React(_)) => {
                self.done(io, call, Err(refused("the message is being sent: wait until it is posted")));
            }
            (_, ItemChange::Retry) => {
                self.done(io, call, Err(refused("the message was not refused, or a retry is already queued")));
            }
        }
    }

    /// Queues an edit. It depends on the files and the format of its message, so the message is
    /// loaded first, unless it is in memory or out of reach.
    fn edit(&mut self, io: &mut Io, call: CallId, id: ConversationId, draft: Draft) {
        let (seq, conv) = (draft.refers_to, self.all.get(&id));
        let posts = conv.map(|conv| conv.outbox.pending()).unwrap_or_default();
        if let Some(post) = posts.iter().find(|post| post.seq == Some(seq)) {
            let edit = self.edit_of(post.draft, draft);
            return self.post_if_valid(io, call, id, edit);
        }
        let last = conv.and_then(|conv| conv.last.as_ref()).filter(|last| last.seq == seq);
        let message = last.or(self.shown_event(id, seq)).cloned();
        let is_stored = conv.is_some_and(|conv| conv.row.held.floor < seq && seq <= conv.row.held.cursor);
        if message.is_none() && (is_stored || self.has_related() == Some(true)) {
            self.edits.insert(call, (draft, self.tag));
            // The files of a message never change, so a store that is behind is good enough.
            return if is_stored { self.read_message(io, call, id, seq) } else { self.load_message(io, call, id, seq) };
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
        edited(self.with_mentions(message, edit), message.content_type, &message.body)
    }

    fn post_if_valid(&mut self, io: &mut Io, call: CallId, id: ConversationId, draft: Result<Draft, Error>) {
        match draft {
            Ok(draft) => self.post(io, call, id, draft),
            Err(error) => self.done(io, call, Err(error)),
        }
    }

    /// Queues a refused post again, as the newest one. The refused post is shown until the new one
    /// is stored.
    fn retry(&mut self, io: &mut Io, call: CallId, id: ConversationId, refused: LocalId) {
        let pending = self.conv(id).outbox.pending().into_iter().find(|pending| pending.local == refused);
        let Some(draft) = pending.map(|pending| pending.draft.clone()) else { return };
        let again = LocalId(self.last_local + 1);
        self.post(io, call, id, draft);
        if self.last_local == again.0 {
            self.conv(id).retried.insert(again, refused);
        }
    }

    /// Handles the end of writing a retry. If it is stored, the refused original is removed.
    pub(super) fn retried(&mut self, io: &mut Io, id: ConversationId, again: LocalId, is_stored: bool) {
        if let Some(refused) = self.conv(id).retried.remove(&again).filter(|_| is_stored) {
            self.cancel_post(io, id, refused);
        }
    }

    pub(super) fn cancel_post(&mut self, io: &mut Io, id: ConversationId, local: LocalId) -> Cancel {
        let mut effects = Effects::default();
        let cancelled = self.conv(id).outbox.cancel(local, &mut effects);
        self.outbox_effects(io, id, effects);
        self.wake(io, id);
        self.updated.insert(id);
        cancelled
    }

    fn take_back(&mut self, io: &mut Io, call: CallId, id: ConversationId, local: LocalId, item: ItemId) {
        self.conv(id).calls.entry(local).or_default().push(call);
        let cancelled = self.cancel_post(io, id, local);
        // A refused post has reported its outcome already, so this command reports its own.
        if cancelled == Cancel::Done && self.conv(id).calls.remove(&local).is_some() {
            let outcome = Ok(Outcome::Refused(ErrorCode::Cancelled));
            io.act(Action::Ended { call, outcome });
        }
        self.done_when_stored(io, call, Answer::Queued(item, local));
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
        let pending = self.all.get(&id).map(|conv| conv.outbox.pending()).unwrap_or_default();
        if let Some(old) = pending.iter().find(|pending| pending.local == local) {
            draft.mentions = self.mentions_after_edit(old.draft, &draft);
            draft = match edited(draft, old.draft.content_type, &old.draft.body) {
                Ok(draft) => draft,
                Err(error) => return self.done(io, call, Err(error)),
            };
        }
        if draft.body.len() > limits::BODY {
            return self.done(io, call, Err(Error::TooLong { what: "the message", limit: limits::BODY }));
        }
        let mut effects = Effects::default();
        let conv = self.conv(id);
        if !conv.outbox.rewrite(local, draft, &mut effects) {
            return self.done(io, call, Err(refused("the message is being sent: wait until it is posted")));
        }
        conv.calls.entry(local).or_default().push(call);
        self.outbox_effects(io, id, effects);
        self.updated.insert(id);
        self.done_when_stored(io, call, Answer::Queued(item, local));
    }

    pub(crate) fn cancel(&mut self, io: &mut Io, call: CallId, id: ConversationId, item: ItemId) {
        let cancelled = match self.find_item(id, item) {
            Some(Place::Outbox(local, _)) => self.cancel_post(io, id, local),
            Some(Place::Log(_)) | None => Cancel::TooLate,
        };
        self.done_when_stored(io, call, Answer::Cancelled(cancelled));
    }
}
