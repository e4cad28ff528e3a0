//! Applies posts. Each post number of a writer is used once, and a repeat always gets the same
//! outcome (D1, D7).
//!
//! A repeat gets the recorded outcome of its number. A new post uses up the writer's next number,
//! also if it is rejected, for example because it is too long. These posts are the exception: they
//! use up no number and nothing is stored for them, so they cannot fill the disk:
//!
//! - posts of a revoked device or of a suspended account, and posts whose writer belongs to another
//!   device
//! - posts to a conversation that does not exist, or that the account was never in
//! - posts whose number is higher than the next one
//! - posts that were sent before the account's fence was raised
//! - posts whose files must be checked again, or that lack the verdict of their back end

use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::file::text_of;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, PostNo, Seq, WriterId};
use rove_protocol::kinds::{EventRelation, EventSender};
use rove_protocol::message::{Body, Event, Post};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, Role};
use rove_protocol::wire::varint_prefix;

use super::messages::Extras;
use crate::apply_version::{WITH_JOURNAL, WITH_READABLE_POSTS, WITH_THREADS};
use crate::command::{Actor, ConversationOutcome, FileCheck, PostedOutcome, RefusedOutcome};
use crate::conversation::erasure::erase::decoded;
use crate::conversation::machine::{Applier, End, advance};
use crate::conversation::rows::{
    Digest, Encryption, PAGE, Recorded, RecordedPost, ReferenceRow, Row, WriterPageRow, WriterRow,
};
use crate::conversation::{MemberRow, ReadError, content, keys, read};
use crate::store::StateRead;

#[derive(Clone, Copy)]
struct Writer {
    device: DeviceId,
    last: PostNo,
}

impl<S: StateRead> Applier<'_, S> {
    pub(crate) fn post(
        &mut self,
        conversation: ConversationId,
        actor: Actor,
        writer: WriterId,
        bytes: &Bytes,
        fence: u64,
        check: Option<FileCheck>,
    ) -> Result<ConversationOutcome, ReadError> {
        let key = (conversation, writer);
        let digest = self.digest_of_post(bytes);
        let known = self
            .rows
            .writers
            .get(self.store, self.rows.partition, key)?
            .map(|row| Writer { device: row.device, last: row.last });
        let bound = known.filter(|writer| writer.device == actor.device);
        let last = bound.map_or(PostNo(0), |writer| writer.last);
        let refused = |post_no, code| Ok(refused(post_no, code, false, last.next()));

        let mut post = match Post::decode_body(bytes.clone()) {
            Ok(post) => post,
            // The edge has already decoded the post. If this binary disagrees with it, it reports
            // an error and changes nothing.
            Err(error) => return refused(post_no_of(bytes), error.code()),
        };
        let no = post.post_no;
        if self.is_actor_blocked(actor)? {
            return refused(no, ErrorCode::Revoked);
        }
        let Some(row) = self.rows.conversations.get(self.store, self.rows.partition, conversation)? else {
            return refused(no, ErrorCode::NotFound);
        };
        let (end, backend) = (End::of(row), row.backend());
        let is_deleted = row.is_deleted();
        let lacks_consent = row.lacks_consent(actor.account, post.kind);
        let encryption = row.encryption().filter(|_| post.kind.is_encrypted());
        // The first post of the asked account accepts the request.
        let accepts = row.asker().is_some_and(|asker| asker != actor.account);
        let member = self.rows.members.get(self.store, self.rows.partition, (conversation, actor.account))?;
        // An account that was never a member must not learn that the conversation exists.
        let Some((seen, raised)) = member.map(|member| (member.seen, member.fence())) else {
            return refused(no, ErrorCode::NotFound);
        };
        if known.is_some() && bound.is_none() {
            return refused(no, ErrorCode::WriterTaken);
        }
        if no <= last {
            return self.repeat(key, last, no, digest);
        }
        if no > last.next() {
            return refused(no, ErrorCode::Gap);
        }
        if fence < raised {
            return Ok(ConversationOutcome::Fenced(raised));
        }

        let refusal = if is_deleted {
            Some(ErrorCode::Forbidden)
        } else if let Some(code) = self.check_refusal(conversation, backend, actor.account, &post)? {
            Some(code)
        } else if self.takes_back(conversation, actor.account, &mut post, encryption.is_some())? {
            None
        } else if lacks_consent {
            Some(ErrorCode::Forbidden)
        } else if let Some(code) = self.refusal(conversation, end.head, actor, &mut post, encryption)? {
            Some(code)
        } else {
            self.file_refusal(conversation, actor.account, &post, check)?
        };
        match refusal {
            Some(ErrorCode::Unavailable) => return refused(no, ErrorCode::Unavailable),
            Some(code) => return self.reject_permanently(key, actor, no, digest, code),
            None => {}
        }
        let (kind, target) = (post.kind, post.refers_to);
        let event = self.without_lost_text(conversation, event_of(actor, writer, post))?;
        let extras = Extras::of(&event, self.row.apply_version);
        let draft = self.draft(conversation, end, event);
        if !draft.fits() {
            return self.reject_permanently(key, actor, no, digest, ErrorCode::BodyTooLarge);
        }
        let (time_ms, counts) = (self.row.last_time_ms, self.counts());
        let row = self
            .rows
            .conversations
            .get_mut(self.store, self.rows.partition, conversation)?
            .ok_or(ReadError::Inconsistent("a conversation's row is missing"))?;
        advance(row, &draft, time_ms, counts);
        let (seq, message_id) = (row.head, row.last_message_id);
        self.append(conversation, draft)?;
        self.consume(key, actor.device, RecordedPost { digest, recorded: Recorded::Posted(seq) })?;
        if accepts {
            self.accept(conversation)?;
        }
        let read = match kind.relation() {
            _ if !counts => false,
            EventRelation::Item => {
                self.announce(conversation, actor.account, seq, &extras)?;
                extras.thread.is_none() && self.see_own(conversation, actor.account, seen, end)?
            }
            EventRelation::Replaces | EventRelation::Erases | EventRelation::Annotates => {
                self.refer(conversation, kind, target, seq)?;
                false
            }
        };
        Ok(ConversationOutcome::Posted(PostedOutcome { post_no: no, seq, message_id, time_ms, read }))
    }

    /// Returns whether a post takes back a text of its author, which needs no right. A deletion and
    /// an empty reaction keep only their tag, so that they cannot carry a text.
    fn takes_back(
        &self,
        id: ConversationId,
        author: AccountId,
        post: &mut Post,
        must_be_sealed: bool,
    ) -> Result<bool, ReadError> {
        let is_plain = [ContentType::None, ContentType::Text].contains(&post.content_type) && post.crypto_epoch == 0;
        if !self.has_journal() || !post.kind.retracts(&post.body) || post.extensions.refuse_critical(&[]).is_err() {
            return Ok(false);
        }
        (post.body, post.mentions) = (Bytes::new(), Vec::new().into());
        post.extensions = Extensions::with_tag(post.extensions.tag());
        let Some(target) = self.find_event(id, post.refers_to)?.filter(|_| is_plain && !must_be_sealed) else {
            return Ok(false);
        };
        match post.kind.relation() {
            EventRelation::Annotates => self.has_reacted(id, post.refers_to, author),
            EventRelation::Erases => {
                let target = decoded(&target)?;
                Ok(target.author == author && target.kind.is_deletable() && target.without_text().is_some())
            }
            EventRelation::Item | EventRelation::Replaces => Ok(false),
        }
    }

    pub(crate) fn raise_fence(
        &mut self,
        id: ConversationId,
        account: AccountId,
    ) -> Result<ConversationOutcome, ReadError> {
        let partition = self.rows.partition;
        if let Some(member) = self.rows.members.get_mut(self.store, partition, (id, account))? {
            member.raise_fence();
            self.hash.row(&keys::member(partition, id, account), &member.encode(self.row.apply_version));
        }
        Ok(ConversationOutcome::Done)
    }

    /// Links an edit, deletion or reaction to its target, and to the events that the target belongs
    /// to.
    pub(crate) fn refer(
        &mut self,
        id: ConversationId,
        kind: EventKind,
        target: Seq,
        seq: Seq,
    ) -> Result<(), ReadError> {
        let mut owner = Some(target);
        while let Some(at) = owner {
            self.put_reference(id, at, seq);
            owner = self.owner_of(id, at)?;
        }
        match kind.relation() {
            EventRelation::Item => {}
            EventRelation::Replaces => self.mention_anew(id, seq)?,
            EventRelation::Erases => self.retract(id, target)?,
            EventRelation::Annotates => self.expire_with(id, target, seq)?,
        }
        self.erase_for(id, seq)
    }

    /// Returns the message of a reaction, or the root of a reply.
    fn owner_of(&self, id: ConversationId, seq: Seq) -> Result<Option<Seq>, ReadError> {
        if self.row.apply_version < WITH_THREADS {
            return Ok(None);
        }
        let event = decoded(&self.event(id, seq)?)?;
        match event.kind.relation() {
            EventRelation::Annotates => Ok(Some(event.refers_to)),
            EventRelation::Item | EventRelation::Replaces | EventRelation::Erases => self.thread_of(id, &event),
        }
    }

    pub(crate) fn put_reference(&mut self, id: ConversationId, target: Seq, seq: Seq) {
        let key = keys::reference(self.rows.partition, id, target, seq);
        self.append_row(key, ReferenceRow.encode(self.row.apply_version));
    }

    /// Returns the reason to reject the writer's next post permanently, or `None`. See also
    /// [`Applier::admit`]. `encryption` is given if the post must be sealed.
    fn refusal(
        &mut self,
        conversation: ConversationId,
        head: Seq,
        actor: Actor,
        post: &mut Post,
        encryption: Option<Encryption>,
    ) -> Result<Option<ErrorCode>, ReadError> {
        if post.kind == EventKind::Void {
            return Ok(Some(ErrorCode::Cancelled));
        }
        let member = self
            .rows
            .members
            .get(self.store, self.rows.partition, (conversation, actor.account))?
            .ok_or(ReadError::Inconsistent("a member's row is missing"))?;
        if !member.role.may_post() {
            return Ok(Some(ErrorCode::Forbidden));
        }
        if let Err(code) = content::fit_to_kind(post, encryption.is_some(), self.row.apply_version) {
            return Ok(Some(code));
        }
        let must_be_readable = encryption.is_none() && self.row.apply_version >= WITH_READABLE_POSTS;
        // The author of a reply need not see the root, which `admit` checks.
        let names_root = self.row.apply_version >= WITH_THREADS
            && post.kind == EventKind::Message
            && post.extensions.thread() == Some(post.refers_to);
        let refers = if names_root { Refers::ToNothing } else { reference(head, member, post, self.row.apply_version) };
        let role = member.role;
        if let Some(code) = self.admit(conversation, (actor.account, role), post)? {
            return Ok(Some(code));
        }
        if let Some(encryption) = encryption
            && !self.is_current(conversation, encryption, post)?
        {
            return Ok(Some(ErrorCode::WrongEpoch));
        }
        match refers {
            Refers::ToNothing => Ok(None),
            Refers::Wrongly(code) => Ok(Some(code)),
            Refers::To(seq) => {
                let row = self.event(conversation, seq)?;
                let target = read::EventPrefix::of(&row.body())?;
                // Clients would ignore it, and still show the edit that it erases.
                let hides = must_be_readable && is_edit_without_text(post) && content::text(&decoded(&row)?).is_some();
                let refusal = may_refer(post.kind, target.kind, target.author == actor.account, role).err();
                Ok(refusal.or(hides.then_some(ErrorCode::InvalidArgument)))
            }
        }
    }

    /// Returns the recorded outcome of a number that is used up.
    fn repeat(
        &mut self,
        key: (ConversationId, WriterId),
        last: PostNo,
        no: PostNo,
        digest: Digest,
    ) -> Result<ConversationOutcome, ReadError> {
        let (page, position) = ((no.0 - 1) / PAGE, ((no.0 - 1) % PAGE) as usize);
        let found = if page == last.0 / PAGE {
            let row = self.rows.writers.get(self.store, self.rows.partition, key)?;
            row.and_then(|row| row.open.get(position).copied())
        } else {
            let row = self.appended_row(&keys::writer_page(self.rows.partition, key.0, key.1, page))?;
            row.map(|row| WriterPageRow::decode(&row)).transpose()?.and_then(|row| row.outcomes.get(position).copied())
        };
        let found = found.ok_or(ReadError::Inconsistent("the outcome of a post is missing"))?;
        if found.digest != digest {
            return Ok(refused(no, ErrorCode::PostNoReused, false, last.next()));
        }
        match found.recorded {
            Recorded::Posted(seq) => {
                let event = read::EventPrefix::of(&self.event(key.0, seq)?.body())?;
                let (message_id, time_ms) = (event.message_id, event.time_ms);
                Ok(ConversationOutcome::Posted(PostedOutcome { post_no: no, seq, message_id, time_ms, read: false }))
            }
            Recorded::Refused(code) => Ok(refused(no, code, true, last.next())),
        }
    }

    fn reject_permanently(
        &mut self,
        key: (ConversationId, WriterId),
        actor: Actor,
        no: PostNo,
        digest: Digest,
        code: ErrorCode,
    ) -> Result<ConversationOutcome, ReadError> {
        self.consume(key, actor.device, RecordedPost { digest, recorded: Recorded::Refused(code) })?;
        Ok(refused(no, code, true, no.next()))
    }

    /// Uses up the writer's next number. Binds a new writer to its device.
    fn consume(
        &mut self,
        key: (ConversationId, WriterId),
        device: DeviceId,
        post: RecordedPost,
    ) -> Result<(), ReadError> {
        let partition = self.rows.partition;
        if self.rows.writers.get(self.store, partition, key)?.is_none() {
            self.rows.writers.put(key, WriterRow { device, last: PostNo(0), open: Vec::new() });
        }
        let row = self
            .rows
            .writers
            .get_mut(self.store, partition, key)?
            .ok_or(ReadError::Inconsistent("a writer's row is missing"))?;
        row.last = row.last.next();
        row.open.push(post);
        let (last, device) = (row.last, row.device);
        let full = row.last.0.is_multiple_of(PAGE).then(|| std::mem::take(&mut row.open));
        self.hash.row([key.0.0, key.1.0].as_flattened(), &change_of_writer(last, device, post));
        if let Some(outcomes) = full {
            let page = last.0 / PAGE - 1;
            let value = WriterPageRow { outcomes }.encode(self.row.apply_version);
            self.append_row(keys::writer_page(partition, key.0, key.1, page), value);
        }
        Ok(())
    }
}

/// Returns the bytes that are hashed for a post's change of the writer's row. They describe the
/// change completely.
fn change_of_writer(last: PostNo, device: DeviceId, post: RecordedPost) -> [u8; 40] {
    let (tag, value) = match post.recorded {
        Recorded::Posted(seq) => (0u64, seq.0),
        Recorded::Refused(code) => (1, u64::from(code.0)),
    };
    let mut bytes = [0; 40];
    for (part, number) in bytes.chunks_exact_mut(8).zip([last.0, device.0, tag, value, post.digest.as_u64()]) {
        part.copy_from_slice(&number.to_le_bytes());
    }
    bytes
}

fn is_edit_without_text(post: &Post) -> bool {
    post.kind.relation() == EventRelation::Replaces
        && text_of(content::shown_type(post.kind, post.content_type, &post.body), &post.body).is_none()
}

/// The reference of a post, as far as it can be checked without reading the target.
enum Refers {
    ToNothing,
    To(Seq),
    Wrongly(ErrorCode),
}

fn reference(head: Seq, member: &MemberRow, post: &Post, apply: u16) -> Refers {
    let must_be_read = match post.kind.row().sender {
        EventSender::Member | EventSender::Author | EventSender::AuthorOrManager => post.kind.belongs_to_message(),
        EventSender::Server if post.kind != EventKind::Commit || apply >= WITH_JOURNAL => {
            return Refers::Wrongly(ErrorCode::InvalidArgument);
        }
        EventSender::Server | EventSender::Unknown => return Refers::Wrongly(ErrorCode::Unsupported),
    };
    match post.refers_to {
        Seq(0) if must_be_read => Refers::Wrongly(ErrorCode::InvalidArgument),
        Seq(0) => Refers::ToNothing,
        // An event that does not exist and one that the member may not see get the same answer.
        seq if seq > head || !member.may_see(seq) => Refers::Wrongly(ErrorCode::InvalidArgument),
        seq if must_be_read => Refers::To(seq),
        _ => Refers::ToNothing,
    }
}

/// Checks that a member may refer to an event of the kind `target`, which may be its `own`.
fn may_refer(kind: EventKind, target: EventKind, own: bool, role: Role) -> Result<(), ErrorCode> {
    let fits = match kind.relation() {
        EventRelation::Item => true,
        EventRelation::Replaces | EventRelation::Annotates => target == EventKind::Message,
        EventRelation::Erases => target.is_deletable(),
    };
    let allowed = match kind.row().sender {
        EventSender::Member => true,
        EventSender::Author => own,
        EventSender::AuthorOrManager => own || role.may_manage(),
        EventSender::Server | EventSender::Unknown => false,
    };
    if !fits {
        return Err(ErrorCode::InvalidArgument);
    }
    if allowed { Ok(()) } else { Err(ErrorCode::Forbidden) }
}

/// Converts a post to an event. Seq, message id and time are set later.
pub(in crate::conversation) fn event_of(actor: Actor, writer: WriterId, post: Post) -> Event {
    Event {
        seq: Seq(0),
        message_id: MessageId(0),
        time_ms: 0,
        kind: post.kind,
        author: actor.account,
        device: actor.device,
        writer,
        post_no: post.post_no,
        refers_to: post.refers_to,
        content_type: post.content_type,
        crypto_epoch: post.crypto_epoch,
        mentions: post.mentions,
        body: post.body,
        extensions: post.extensions,
    }
}

fn refused(post_no: PostNo, code: ErrorCode, consumed: bool, expected: PostNo) -> ConversationOutcome {
    ConversationOutcome::Refused(RefusedOutcome { post_no, code, consumed, expected })
}

/// Returns the number of a post that does not decode, or 0. The number is the first field and may
/// still be readable.
pub(in crate::conversation) fn post_no_of(bytes: &[u8]) -> PostNo {
    PostNo(varint_prefix(bytes).ok().flatten().map_or(0, |(value, _)| value))
}
