//! The check before delivery: a backend allows, rewrites or refuses the posts of its conversations.
//!
//! Apply makes no call (decision "Closed apply"). The proposer asks the backend, and proposes the
//! verdict with the post. A verdict counts only for a new post, so the first one in the log is
//! final.
//!
//! The reason for a refusal may quote the post, so it is not stored. If the answer to a refused
//! post is lost, the backend is asked again, only for its reason.

use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::file::{Attachments, FileKind, text_of};
use rove_protocol::ids::{AccountId, ConversationId, PartitionId, PostNo, Seq, WriterId};
use rove_protocol::message::{Body as _, Event, Post};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind};
use rove_protocol::wire::List;

use super::Posts;
use super::post::{event_of, post_no_of};
use crate::command::{Actor, ConversationCommand, PostCheck, Verdict};
use crate::conversation::rows::{Digest, Recorded};
use crate::conversation::{ConversationRow, ReadError, View, content, keys, read};
use crate::store::StateRead;

/// Returns whether a post needs a verdict while the check of `backend` is on.
pub fn needs_verdict(backend: AccountId, author: AccountId, post: &Post) -> bool {
    // Apply removes the content of exactly these posts.
    let takes_back = post.kind.retracts(&post.body) && post.extensions.refuse_critical(&[]).is_ok();
    author != backend && post.kind.is_posted() && !takes_back
}

/// Returns the post that only uses up a number.
pub fn void(post_no: PostNo) -> Post {
    Post {
        post_no,
        kind: EventKind::Void,
        refers_to: Seq(0),
        content_type: ContentType::None,
        crypto_epoch: 0,
        mentions: List::default(),
        body: Bytes::new(),
        extensions: Extensions::default(),
    }
}

/// Adds a verdict to the command of a post. Unless the post is allowed, only its number and its
/// digest reach the log.
pub fn with_verdict(mut command: ConversationCommand, verdict: Verdict) -> ConversationCommand {
    let mut digest = None;
    if let Some(post) = post_in(&mut command)
        && verdict != Verdict::Allowed
    {
        digest = Some(Digest::of(post).as_u64());
        *post = void(post_no_of(post)).encode_body().into();
    }
    ConversationCommand::Checked { check: PostCheck { verdict, digest }, command: Box::new(command) }
}

/// The answer of a backend about a post.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Judgement {
    Allowed,
    /// This post takes the place of the client's.
    Replaced(Box<Post>),
    /// The reason is for the sender, and may be empty.
    Refused(String),
    /// See [`Verdict::Unasked`].
    Unasked,
}

impl Judgement {
    /// Returns the judgement that gives a post another text, or `None` if the post has no text that
    /// the server can read. The previews of web pages go too, because they repeat their links.
    pub fn of_text(post: &Post, text: String) -> Option<Self> {
        let mut new = post.clone();
        let content_type = content::shown_type(post.kind, post.content_type, &post.body);
        if text_of(content_type, &post.body).as_ref() == Some(&text) {
            return Some(Self::Allowed);
        }
        match content_type {
            ContentType::Text => new.body = text.into(),
            ContentType::Files => {
                let mut infos = Attachments::decode_body(post.body.clone()).ok()?.files.into_vec();
                // An edit must name the files of its message, which has passed the check.
                if post.kind == EventKind::Message {
                    let all = infos.into_iter().zip(post.extensions.files().ok()?);
                    let files: Vec<_>;
                    (infos, files) = all.filter(|(info, _)| info.kind != FileKind::Link).unzip();
                    new.extensions = new.extensions.with_files(&files);
                }
                if infos.is_empty() {
                    new.content_type = ContentType::Text;
                    new.body = text.into();
                } else {
                    new.body = Attachments { caption: text, files: infos.into() }.encode_body().into();
                }
            }
            _ => return None,
        }
        Some(Self::Replaced(Box::new(new)))
    }

    pub fn delivers(&self) -> bool {
        matches!(self, Self::Allowed | Self::Replaced(_))
    }

    /// Returns the reason of a refusal.
    pub fn reason(&self) -> Option<&str> {
        if let Self::Refused(reason) = self { Some(reason) } else { None }
    }

    /// Adds the verdict to the command of a post, with or without files.
    pub fn add_to(&self, mut command: ConversationCommand) -> ConversationCommand {
        let verdict = match self {
            Self::Allowed => Verdict::Allowed,
            Self::Refused(_) => Verdict::Refused,
            Self::Unasked => Verdict::Unasked,
            Self::Replaced(new) => {
                let sent = post_in(&mut command).map(|post| std::mem::replace(post, new.encode_body().into()));
                let check =
                    PostCheck { verdict: Verdict::Allowed, digest: sent.map(|post| Digest::of(&post).as_u64()) };
                return ConversationCommand::Checked { check, command: Box::new(command) };
            }
        };
        with_verdict(command, verdict)
    }
}

fn post_in(command: &mut ConversationCommand) -> Option<&mut Bytes> {
    match command {
        ConversationCommand::Post { post, .. } | ConversationCommand::FencedPost { post, .. } => Some(post),
        ConversationCommand::WithFiles { command, .. } => post_in(command),
        _ => None,
    }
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

/// The facts for a call to the backend.
#[derive(Debug, Clone)]
pub struct QuestionRows {
    pub row: ConversationRow,
    /// True if the log has refused the post before. Only a reason counts then.
    pub is_repeat: bool,
}

impl Question {
    /// Returns `None` if the verdict is [`Verdict::Unasked`].
    pub fn read(&self, store: &impl StateRead, partition: PartitionId) -> Result<Option<QuestionRows>, ReadError> {
        let recorded = read::app::recorded(store, (partition, self.conversation), self.writer, self.post.post_no)?;
        if recorded.is_some_and(|recorded| recorded != Recorded::Refused(ErrorCode::Forbidden)) {
            return Ok(None);
        }
        let view = View::read(store, partition, self.conversation, self.actor.account)?;
        let view = view.filter(|view| view.member.role.may_post() && !view.row.is_deleted());
        Ok(view.map(|view| QuestionRows { row: view.row, is_repeat: recorded.is_some() }))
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
