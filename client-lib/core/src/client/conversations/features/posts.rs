//! Posts, replies, edits, deletions, reactions and retries. An [`ItemId`] identifies a
//! message, even before it is posted.

use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{ConversationId, PostTag, Seq};
use rove_protocol::kinds::EventRelation;
use rove_protocol::limits;
use rove_protocol::message::Event;
use rove_protocol::registry::{ContentType, EventKind, PostExtension};

use super::feeds::Feeds;
use super::loader::{Handle, Loader};
use super::pages::{self, LoadedMessage, PageSource};
use crate::client::conversations::base::Base;
use crate::client::conversations::table::{Conversation, Location, mentions, view};
use crate::client::io::Io;
use crate::client::{Answer, CallId};
use crate::conversation::preference::Flag;
use crate::encryption::IS_BUILT;
use crate::error::{Error, not_empty};
use crate::files;
use crate::messages::drafts::SavedDraft;
use crate::messages::timeline::{ItemId, LocalId};
use crate::outbox::{Cancel, Delivery, Draft, Effects, Pending, PostState, Unresolved};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ItemChange {
    Reply(Draft),
    /// Replace the text or the caption of files, and the data unless the draft keeps it. The
    /// mentions follow the text.
    Edit(Draft),
    Delete,
    /// React to it. An empty text removes this account's reactions.
    React(String),
    Retry,
}

/// The command that a post comes from.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Origin {
    pub(crate) call: CallId,
    /// The tag of [`Command::Tagged`](crate::client::Command::Tagged).
    pub(crate) tag: Option<PostTag>,
    /// Whether a command may soon give the device keys, so that an encrypted post may wait.
    pub(crate) expects_keys: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Posts {
    /// Edits and removals of reactions that wait until their message is loaded.
    edits: Vec<WaitingEdit>,
}

#[derive(Debug)]
struct WaitingEdit {
    origin: Origin,
    draft: Draft,
    message: Handle<Result<LoadedMessage, Error>>,
}

fn refused(why: &str) -> Error {
    Error::InvalidArgument(why.to_owned())
}

fn being_sent() -> Error {
    refused("the message is being sent: wait until it is posted")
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

fn only_data(draft: &Draft) -> Extensions {
    Extensions::default().with_data(draft.extensions.data().as_ref())
}

/// A sealed body contains the data too, so text and data share one limit there.
fn check_size(base: &Base, id: ConversationId, draft: &Draft) -> Result<(), Error> {
    if draft.body.len() > limits::BODY {
        return Err(Error::TooLong { what: "the message", limit: limits::BODY });
    }
    let data = draft.extensions.get(PostExtension::Data.0).map_or(0, Bytes::len);
    if draft.body.len() + data > limits::BODY && base.table.get(id).is_some_and(Conversation::is_encrypted) {
        return Err(Error::TooLong { what: "the encrypted message with its data", limit: limits::BODY });
    }
    Ok(())
}

impl Posts {
    pub(crate) fn change_item(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        shown: (&Feeds, &mut Loader),
        origin: Origin,
        (id, item): (ConversationId, ItemId),
        change: ItemChange,
    ) {
        if let Some(code) = base.exchange.closed() {
            return io.done(origin.call, Err(Error::Closed(code)));
        }
        let Some(location) = base.table.find_item(id, item) else {
            return io.done(origin.call, Err(not_found(item)));
        };
        match (location, change) {
            (Location::Log(refers_to), ItemChange::Reply(draft)) => {
                post(io, base, origin, id, Draft { refers_to, ..draft });
            }
            (Location::Log(refers_to), ItemChange::Edit(draft)) => {
                let extensions = only_data(&draft);
                let mut state = PostState::default();
                state.keeps_data = draft.state.keeps_data;
                let draft =
                    Draft { kind: EventKind::Edit, refers_to, mentions: Vec::new(), extensions, state, ..draft };
                self.edit(io, base, shown, origin, id, draft);
            }
            (Location::Log(seq), ItemChange::Delete) => {
                post(io, base, origin, id, Draft::text(EventKind::Deletion, seq, ""));
            }
            (Location::Log(seq), ItemChange::React(text)) => {
                let draft = Draft::text(EventKind::Reaction, seq, &rove_text::emoji(&text));
                let cannot_seal =
                    |conv: &Conversation| conv.is_encrypted() && !(conv.gets_events() && conv.row.role.may_post());
                if IS_BUILT && text.is_empty() && base.table.get(id).is_some_and(cannot_seal) {
                    return self.load_message(shown.1, PageSource::Store, origin, id, draft);
                }
                post(io, base, origin, id, draft);
            }
            (Location::Outbox(local, Delivery::Refused(_)), ItemChange::Retry) if !base.table.has_retry(id, local) => {
                retry(io, base, origin, id, local);
            }
            (Location::Outbox(local, _), ItemChange::Delete) => base.table.take_back(io, origin.call, id, local, item),
            (Location::Outbox(local, _), ItemChange::Edit(draft)) => {
                if let Err(error) = edit_unposted(io, base, origin, id, (local, item), draft) {
                    io.done(origin.call, Err(error));
                }
            }
            (Location::Outbox(local, _), ItemChange::Reply(draft)) => {
                let reply = reply_to_unposted(base, id, (local, item), draft);
                post_if_valid(io, base, origin, id, reply);
            }
            (Location::Outbox(..), ItemChange::React(_)) => io.done(origin.call, Err(being_sent())),
            (_, ItemChange::Retry) => {
                io.done(origin.call, Err(refused("the message was not refused, or a retry is already queued")));
            }
        }
    }

    /// Queues an edit. It depends on the files, the data and the format of its message, so the
    /// message is loaded first, unless it is in memory or out of reach.
    fn edit(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        (feeds, loader): (&Feeds, &mut Loader),
        origin: Origin,
        id: ConversationId,
        draft: Draft,
    ) {
        let seq = draft.refers_to;
        let conv = base.table.get(id);
        let posts = conv.map(|conv| conv.outbox.pending()).unwrap_or_default();
        if let Some(post) = posts.iter().find(|post| post.seq == Some(seq)) {
            let edit = edit_of(base, post.draft, after_queued_edits(base, id, draft, post.tag));
            return post_if_valid(io, base, origin, id, edit);
        }
        let last = conv.and_then(|conv| conv.last.as_ref()).filter(|last| last.seq == seq);
        let message = last.cloned().or_else(|| feeds.newest_event(id, seq));
        let is_stored = conv.is_some_and(|conv| conv.row.held.floor < seq && seq <= conv.row.held.cursor);
        if message.is_none() && (is_stored || base.exchange.session().is_some()) {
            // A store that is behind is good enough: a message never gains a file, and its data is
            // what the user has seen.
            let source = if is_stored { PageSource::Store } else { PageSource::Server };
            return self.load_message(loader, source, origin, id, draft);
        }
        post_edit(io, base, origin, id, draft, message.as_ref());
    }

    fn load_message(
        &mut self,
        loader: &mut Loader,
        source: PageSource,
        origin: Origin,
        id: ConversationId,
        draft: Draft,
    ) {
        let seq = draft.refers_to;
        let message =
            loader.start_for(origin.call, async move |mut load| pages::message(&mut load, source, id, seq).await);
        self.edits.push(WaitingEdit { origin, draft, message });
    }

    /// Continues the edits whose message is loaded, or could not be loaded.
    pub(crate) fn continue_edits(&mut self, io: &mut Io, base: &mut Base, expects_keys: bool) {
        for WaitingEdit { origin, draft, mut message } in self.edits.extract_if(.., |edit| !edit.message.is_running()) {
            let origin = Origin { expects_keys, ..origin };
            match message.take() {
                Some(Ok(message)) if IS_BUILT && draft.kind.relation() == EventRelation::Annotates => {
                    delete_reactions(io, base, origin, &message, draft);
                }
                Some(Ok(message)) => {
                    post_edit(io, base, origin, message.conversation, draft, message.newest().as_ref());
                }
                Some(Err(error)) => io.done(origin.call, Err(error)),
                None => {}
            }
        }
    }
}

pub(crate) fn post(io: &mut Io, base: &mut Base, origin: Origin, id: ConversationId, draft: Draft) {
    if let Err(error) = try_post(io, base, origin, id, draft) {
        io.done(origin.call, Err(error));
    }
}

fn try_post(io: &mut Io, base: &mut Base, origin: Origin, id: ConversationId, draft: Draft) -> Result<LocalId, Error> {
    if let Some(code) = base.exchange.closed() {
        return Err(Error::Closed(code));
    }
    match draft.kind.relation() {
        EventRelation::Annotates => view::check_reaction(&base.table, id, draft.kind.row(), &draft.body)?,
        EventRelation::Item | EventRelation::Replaces | EventRelation::Erases => {}
    }
    check_size(base, id, &draft)?;
    if !base.table.get(id).is_some_and(|conv| conv.outbox.is_retraction(&draft)) {
        view::check_consent(&base.table, id)?;
    }
    // An unknown kind may have a text.
    let needs_keys = (draft.kind.is_encrypted() || !draft.kind.is_posted())
        && base.table.get(id).is_some_and(Conversation::is_encrypted);
    if needs_keys && !origin.expects_keys {
        base.table.encryption_status().check()?;
    }
    let tag = origin.tag.unwrap_or_else(|| PostTag(io.random_bytes()));
    base.table.enqueue(io, origin.call, id, tag, draft)
}

pub(crate) fn save_draft(io: &mut Io, base: &mut Base, call: CallId, id: ConversationId, text: String) {
    if text.len() > limits::BODY {
        return io.done(call, Err(Error::TooLong { what: "the draft", limit: limits::BODY }));
    }
    if base.table.get_or_add(id).row.draft != text {
        base.table.edit(id).row.draft = text;
        base.table.store_row(io, id);
    }
    io.done_when_stored(call, Answer::Done);
}

pub(crate) fn update_draft(
    io: &mut Io,
    base: &mut Base,
    call: CallId,
    id: ConversationId,
    (draft, seen): (SavedDraft, Option<SavedDraft>),
) {
    let row = base.table.get(id).map(|conv| &conv.row).ok_or_else(|| Error::NotFound("this conversation".to_owned()));
    match row.and_then(|row| row.drafts.updated(&row.draft, draft, seen.as_ref())) {
        Ok(drafts) => base.table.set_drafts(io, id, drafts),
        Err(error) => return io.done(call, Err(error)),
    }
    io.done_when_stored(call, Answer::Done);
}

pub(crate) fn posted_seq(base: &Base, id: ConversationId, item: ItemId) -> Result<Seq, Error> {
    match base.table.find_item(id, item) {
        Some(Location::Log(seq)) => Ok(seq),
        Some(Location::Outbox(..)) => Err(being_sent()),
        None => Err(not_found(item)),
    }
}

pub(crate) fn mark_read(io: &mut Io, base: &mut Base, call: CallId, id: ConversationId, item: ItemId) {
    let seq = match base.table.find_item(id, item) {
        Some(Location::Log(seq)) => seq,
        // An own message that is not posted has no position.
        Some(Location::Outbox(..)) => Seq(0),
        None => return io.done(call, Err(not_found(item))),
    };
    base.table.set_flag(io, id, Flag::MarkedUnread, 0);
    base.table.mark_read(io, id, seq);
    io.done_when_stored(call, Answer::Done);
}

/// Deletes the account's reactions one by one, in place of an empty one. The server cannot see that
/// a sealed reaction is empty, and would demand the right to react.
fn delete_reactions(io: &mut Io, base: &mut Base, origin: Origin, message: &LoadedMessage, empty: Draft) {
    let id = message.conversation;
    let me = base.table.me().account;
    let mut effects = Effects::default();
    let mut deletions = message.annotations(empty.kind, me).map(|seq| Draft::text(EventKind::Deletion, seq, ""));
    let last = deletions.next().unwrap_or(empty);
    for deletion in deletions {
        let ids = (base.table.next_local(), PostTag(io.random_bytes()));
        // A full outbox refuses the last one too, which the command reports.
        _ = base.table.outbox(id).enqueue(ids, deletion, io.wall_ms(), &mut effects);
    }
    base.table.outbox_effects(io, id, effects);
    post(io, base, origin, id, last);
}

fn post_edit(io: &mut Io, base: &mut Base, origin: Origin, id: ConversationId, draft: Draft, message: Option<&Event>) {
    let mut draft = after_queued_edits(base, id, draft, None);
    if message.is_none() && base.exchange.session().is_none() {
        draft.state.unresolved = Some(Unresolved { lacks_target: true, ..Unresolved::default() });
    }
    let edit = match message {
        Some(message) => edit_of(base, &Draft::of(message.clone()), draft),
        None => edited(draft, ContentType::Text, &Bytes::new()),
    };
    post_if_valid(io, base, origin, id, edit);
}

fn after_queued_edits(base: &Base, id: ConversationId, edit: Draft, message: Option<PostTag>) -> Draft {
    match base.table.get(id) {
        Some(conv) => conv.outbox.after_queued_edits(edit, message),
        None => edit,
    }
}

/// Returns an edit with the files of its message, the data that it keeps, and the mentions of its
/// text.
fn edit_of(base: &Base, message: &Draft, edit: Draft) -> Result<Draft, Error> {
    let edit = edit.after(message);
    let edit = Draft { extensions: only_data(&edit).with_files(&message.files()), state: PostState::default(), ..edit };
    edited(mentions::with_mentions(&base.table, message, edit), message.content_type, &message.body)
}

fn post_if_valid(io: &mut Io, base: &mut Base, origin: Origin, id: ConversationId, draft: Result<Draft, Error>) {
    match draft {
        Ok(draft) => post(io, base, origin, id, draft),
        Err(error) => io.done(origin.call, Err(error)),
    }
}

/// Queues a refused post again, as the newest one. The refused post is shown until the new one
/// is stored.
fn retry(io: &mut Io, base: &mut Base, origin: Origin, id: ConversationId, refused: LocalId) {
    let pending = base.table.get_or_add(id).outbox.pending().into_iter().find(|pending| pending.local == refused);
    let Some(draft) = pending.map(|pending| pending.draft.clone()) else { return };
    match try_post(io, base, origin, id, draft) {
        Ok(again) => base.table.set_retry(id, again, refused),
        Err(error) => io.done(origin.call, Err(error)),
    }
}

fn unposted(base: &Base, id: ConversationId, (local, item): (LocalId, ItemId)) -> Result<Pending<'_>, Error> {
    let pending = base.table.get(id).map(|conv| conv.outbox.pending()).unwrap_or_default();
    pending.into_iter().find(|pending| pending.local == local).ok_or_else(|| not_found(item))
}

/// Replaces the text of a post that was never sent. Other messages get a deferred edit.
fn edit_unposted(
    io: &mut Io,
    base: &mut Base,
    origin: Origin,
    id: ConversationId,
    (local, item): (LocalId, ItemId),
    draft: Draft,
) -> Result<(), Error> {
    let Pending { draft: old, tag, .. } = unposted(base, id, (local, item))?;
    let old = old.clone();
    let draft = after_queued_edits(base, id, draft, tag).after(&old);
    let new = edited(mentions::rewritten(&base.table, &old, draft.clone()), old.content_type, &old.body)?;
    check_size(base, id, &new)?;
    if base.table.rewrite(io, origin.call, id, local, new) {
        io.done_when_stored(origin.call, Answer::Queued(item, local));
        return Ok(());
    }
    if old.kind != EventKind::Message {
        return Err(being_sent());
    }
    let tag = tag.ok_or_else(being_sent)?;
    let edit = edit_of(base, &old, Draft { kind: EventKind::Edit, mentions: Vec::new(), ..draft })?;
    try_post(io, base, origin, id, edit.defer(tag)).map(drop)
}

/// Returns a deferred reply. Later posts overtake a message with files, so none can wait for it.
fn reply_to_unposted(
    base: &Base,
    id: ConversationId,
    post: (LocalId, ItemId),
    mut reply: Draft,
) -> Result<Draft, Error> {
    let Pending { draft: message, tag, .. } = unposted(base, id, post)?;
    let me = base.table.me().account;
    if message.kind != EventKind::Message || message.needs_upload() {
        return Err(being_sent());
    }
    let tag = tag.ok_or_else(being_sent)?;
    let mut open = reply.state.unresolved.clone().unwrap_or_default();
    open.answers(&mut reply, (me, message.extensions.thread()), me);
    reply.refers_to = reply.extensions.thread().unwrap_or_default();
    Ok(mentions::resolved(&base.table, reply, open).defer(tag))
}

pub(crate) fn cancel(io: &mut Io, base: &mut Base, call: CallId, id: ConversationId, item: ItemId) {
    let cancelled = match base.table.find_item(id, item) {
        Some(Location::Outbox(local, _)) => base.table.cancel_post(io, id, local),
        Some(Location::Log(_)) | None => Cancel::TooLate,
    };
    io.done_when_stored(call, Answer::Cancelled(cancelled));
}
