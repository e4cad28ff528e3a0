//! Applies posts. Each post number of a writer is used once, and a repeat always gets the same
//! outcome (decisions "Writers", "Outcomes of posts").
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
//! - posts whose files must be checked again, or that lack the verdict of their backend

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, PostNo, Seq, WriterId};
use rove_protocol::kinds::EventRelation;
use rove_protocol::message::{Body as _, Event, Post};
use rove_protocol::registry::{ErrorCode, EventKind};
use rove_protocol::wire::varint_prefix;

use super::Posts;
use super::messages::{Extras, Messages};
use crate::apply_version::WITH_SAFE_DEFAULTS;
use crate::command::{Actor, ConversationOutcome, FileCheck, PostedOutcome, RefusedOutcome};
use crate::conversation::erasure::Eraser;
use crate::conversation::files::Files;
use crate::conversation::membership::Admissions;
use crate::conversation::rows::{Digest, Recorded, RecordedPost, Row as _};
use crate::conversation::state::{End, advance};
use crate::conversation::unread::Unread;
use crate::conversation::{ReadError, read};
use crate::store::StateRead;

#[derive(Clone, Copy)]
struct Writer {
    device: DeviceId,
    last: PostNo,
}

impl<S: StateRead> Posts<'_, '_, S> {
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
        let known = self.writers.get(self.tx, key)?.map(|row| Writer { device: row.device, last: row.last });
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
        if self.tx.is_actor_blocked(actor)? {
            return refused(no, ErrorCode::Revoked);
        }
        let Some(row) = self.tx.find_conversation(conversation)? else {
            return refused(no, ErrorCode::NotFound);
        };
        let end = End::of(row);
        let backend = row.backend();
        let is_deleted = row.is_deleted();
        let is_preserved = row.is_preserved();
        let lacks_consent = row.lacks_consent(actor.account, post.kind);
        let encryption = if post.kind.is_encrypted() { row.encryption() } else { None };
        // The first post of the asked account accepts the request.
        let accepts = row.asker().is_some_and(|asker| asker != actor.account);
        let member = self.tx.find_member(conversation, actor.account)?;
        // An account that was never a member must not learn that the conversation exists.
        let Some((seen, raised)) = member.map(|member| (member.seen, member.fence())) else {
            return refused(no, ErrorCode::NotFound);
        };
        if known.is_some() && bound.is_none() {
            return refused(no, ErrorCode::WriterTaken);
        }
        if no <= last {
            let found = self.writers.recorded(self.tx, key, last, no)?;
            if found.digest == digest {
                return self.repeat(conversation, last, no, found.recorded);
            }
            // Unless a post met its own cancellation, two copies of a store share this writer. The
            // sender's later posts may be on their way with free numbers, and must not overtake.
            let is_cancellation =
                post.kind == EventKind::Void || matches!(found.recorded, Recorded::Refused(ErrorCode::Cancelled));
            if !is_cancellation && fence == raised && self.tx.version() >= WITH_SAFE_DEFAULTS {
                self.raise_fence(conversation, actor.account)?;
            }
            return refused(no, ErrorCode::PostNoReused);
        }
        if no > last.next() {
            return refused(no, ErrorCode::Gap);
        }
        if fence < raised {
            return Ok(ConversationOutcome::Fenced(raised));
        }

        let refusal = if is_deleted || (is_preserved && self.loses_evidence(conversation, writer, &post)?) {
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
            Files::new(self.tx).file_refusal(conversation, actor.account, &post, check)?
        };
        match refusal {
            Some(ErrorCode::Unavailable) => return refused(no, ErrorCode::Unavailable),
            Some(code) => return self.reject_permanently(key, actor, no, digest, code),
            None => {}
        }
        let kind = post.kind;
        let target = post.refers_to;
        let event = Eraser::new(self.tx).without_lost_text(conversation, event_of(actor, writer, post))?;
        let extras = Extras::of(&event, self.tx.version());
        let draft = self.tx.draft(conversation, end, event);
        if !draft.fits() {
            return self.reject_permanently(key, actor, no, digest, ErrorCode::BodyTooLarge);
        }
        let time_ms = self.tx.time_ms();
        let counts = self.tx.counts();
        let row = self.tx.conversation_mut(conversation)?;
        advance(row, &draft, time_ms, counts);
        let seq = row.head;
        let message_id = row.last_message_id;
        self.tx.append(conversation, draft)?;
        self.writers.consume(self.tx, key, actor.device, RecordedPost { digest, recorded: Recorded::Posted(seq) })?;
        if accepts {
            Admissions::new(self.tx).accept(conversation)?;
        }
        let read = match kind.relation() {
            _ if !counts => false,
            EventRelation::Item => {
                Messages::new(self.tx).announce(conversation, actor.account, seq, &extras)?;
                extras.thread.is_none() && Unread::new(self.tx).see_own(conversation, actor.account, seen, end)?
            }
            EventRelation::Replaces | EventRelation::Erases | EventRelation::Annotates => {
                Messages::new(self.tx).refer(conversation, kind, target, seq)?;
                false
            }
        };
        Ok(ConversationOutcome::Posted(PostedOutcome { post_no: no, seq, message_id, time_ms, read }))
    }

    pub(crate) fn raise_fence(
        &mut self,
        id: ConversationId,
        account: AccountId,
    ) -> Result<ConversationOutcome, ReadError> {
        let apply = self.tx.version();
        if self.tx.find_member(id, account)?.is_some() {
            let member = self.tx.member_mut(id, account)?;
            member.raise_fence();
            let row = member.encode(apply);
            self.tx.hash_member(id, account, &row);
        }
        Ok(ConversationOutcome::Done)
    }

    /// Returns the recorded outcome of a number that is used up.
    fn repeat(
        &mut self,
        conversation: ConversationId,
        last: PostNo,
        no: PostNo,
        recorded: Recorded,
    ) -> Result<ConversationOutcome, ReadError> {
        match recorded {
            Recorded::Posted(seq) => {
                let event = read::EventPrefix::of(&self.tx.event(conversation, seq)?.body())?;
                let message_id = event.message_id;
                let time_ms = event.time_ms;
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
        self.writers.consume(self.tx, key, actor.device, RecordedPost { digest, recorded: Recorded::Refused(code) })?;
        Ok(refused(no, code, true, no.next()))
    }
}

/// Converts a post to an event. Seq, message id and time are set later.
pub(super) fn event_of(actor: Actor, writer: WriterId, post: Post) -> Event {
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
pub(super) fn post_no_of(bytes: &[u8]) -> PostNo {
    PostNo(varint_prefix(bytes).ok().flatten().map_or(0, |(value, _)| value))
}
