//! The check before delivery: a back end allows or refuses the posts of its conversations.
//!
//! Apply makes no call (D8). The proposer asks the back end, and proposes the verdict with the
//! post. A verdict counts only for a new post, so the first one in the log is final.

use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId, Seq, WriterId};
use rove_protocol::message::{Body as _, Event, Post};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind};
use rove_protocol::wire::List;

use super::Posts;
use super::post::{event_of, post_no_of};
use crate::command::{Actor, ConversationCommand, PostCheck, Verdict};
use crate::conversation::rows::Digest;
use crate::conversation::{ConversationRow, ReadError, View, keys, read};
use crate::store::StateRead;

/// Returns whether a post needs a verdict while the check of `backend` is on.
pub fn needs_verdict(backend: AccountId, author: AccountId, post: &Post) -> bool {
    // Apply removes the content of exactly these posts.
    let takes_back = post.kind.retracts(&post.body) && post.extensions.refuse_critical(&[]).is_ok();
    author != backend && post.kind.is_posted() && !takes_back
}

/// Adds a verdict to the command of a post. Unless the post is allowed, only its number and its
/// digest reach the log.
pub fn with_verdict(mut command: ConversationCommand, verdict: Verdict) -> ConversationCommand {
    let mut digest = None;
    if let ConversationCommand::Post { post, .. } | ConversationCommand::FencedPost { post, .. } = &mut command
        && verdict != Verdict::Allowed
    {
        digest = Some(Digest::of(post).as_u64());
        let void = Post {
            post_no: post_no_of(post),
            kind: EventKind::Void,
            refers_to: Seq(0),
            content_type: ContentType::None,
            crypto_epoch: 0,
            mentions: List::default(),
            body: Bytes::new(),
            extensions: Extensions::default(),
        };
        *post = void.encode_body().into();
    }
    ConversationCommand::Checked { check: PostCheck { verdict, digest }, command: Box::new(command) }
}

/// A post that needs a verdict.
#[derive(Debug, Clone)]
pub struct Question {
    pub backend: AccountId,
    pub conversation: ConversationId,
    pub actor: Actor,
    pub writer: WriterId,
    pub post: Post,
}

impl Question {
    /// Returns the row of the conversation, or `None` if the verdict is [`Verdict::Unasked`].
    pub fn read(&self, store: &impl StateRead, partition: PartitionId) -> Result<Option<ConversationRow>, ReadError> {
        if self.post.post_no <= read::last_post_no(store, partition, self.conversation, self.writer)? {
            return Ok(None);
        }
        let view = View::read(store, partition, self.conversation, self.actor.account)?;
        Ok(view.filter(|view| view.member.role.may_post() && !view.row.is_deleted()).map(|view| view.row))
    }

    /// Returns the post as an event without seq, id and time.
    pub fn event(&self) -> Event {
        event_of(self.actor, self.writer, self.post.clone())
    }
}

impl<S: StateRead> Posts<'_, '_, S> {
    /// Returns the digest of the post that the client has sent.
    pub(super) fn digest_of_post(&self, bytes: &[u8]) -> Digest {
        self.terms.checked.and_then(|check| check.digest).map_or_else(|| Digest::of(bytes), Digest::from_u64)
    }

    /// Returns why the check stops a new post. `Unavailable` leaves its number free.
    pub(super) fn check_refusal(
        &mut self,
        id: ConversationId,
        backend: Option<AccountId>,
        author: AccountId,
        post: &Post,
    ) -> Result<Option<ErrorCode>, ReadError> {
        Ok(match (self.terms.checked.map(|check| check.verdict), backend) {
            (Some(Verdict::Refused), _) => Some(ErrorCode::Forbidden),
            (Some(Verdict::Unasked), _) => {
                let member = self.tx.find_member(id, author)?;
                let may_post =
                    member.is_some_and(|member| member.role.may_post()) && !self.tx.conversation(id)?.is_deleted();
                Some(if may_post { ErrorCode::Unavailable } else { ErrorCode::Forbidden })
            }
            // The proposer lags, and does not know the check yet.
            (None, Some(backend)) if needs_verdict(backend, author, post) => {
                self.tx.is_shut((keys::GATE_CHECK, backend.0))?.then_some(ErrorCode::Unavailable)
            }
            (Some(Verdict::Allowed) | None, _) => None,
        })
    }
}
