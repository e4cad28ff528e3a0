//! A conversation that the app has open.

use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::{BoxFuture, Shared};
use rove_client::registry::{ErrorCode as Registered, Role as RustRole};
use rove_client::{Cancel, Conversation as RustConversation, Error, Outcome, PostHandle, PostOptions, describe, ids};

use crate::error::RoveError;
use crate::feed::{PeopleFeed, TimelineFeed};
use crate::group::in_range;
use crate::items::{TimelineItem, item_id};
use crate::runtime::{run, wait};
use crate::slot::Slot;
use crate::threads::seq;
use crate::types::{Member, account_id, count, signed};

/// A conversation that the app has open. The client keeps it up to date until it is closed.
#[derive(uniffi::Object)]
pub struct Conversation {
    pub(crate) slot: Slot<RustConversation>,
}

impl Conversation {
    pub(crate) fn new(conversation: RustConversation) -> Self {
        Self { slot: Slot::new("the conversation", conversation) }
    }
}

/// The result of `cancel`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum Cancelled {
    /// The message was never sent, or it was refused.
    Done,
    /// The message is being sent. The timeline will show whether it was cancelled in time.
    Requested,
    /// The message is already posted. Delete it instead.
    TooLate,
}

/// A page of a conversation's members.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct MemberPage {
    /// The number of members of the conversation, not only of this page.
    pub count: i32,
    pub members: Vec<Member>,
}

#[uniffi::export]
impl Conversation {
    /// Returns the id of the conversation.
    pub fn id(&self) -> Result<String, RoveError> {
        Ok(self.slot.get()?.id().to_string())
    }

    /// Sends a message. When this returns, the message is stored on this device; it is sent as soon
    /// as there is a connection.
    ///
    /// To reply to a message, pass the `id` of its item as `reply_to`, not its position. `@handle`
    /// in the text mentions that account, `@everyone` all members. A message has 1 to 16,384 bytes.
    ///
    /// In a group, a reply mentions the author that it answers, unless `quiet_reply` is true.
    /// `thread` is the position of a thread's root. With `formatted`, marks for bold text and code
    /// count. Bots set `automatic`, so that other bots do not answer. With `keep_seconds`, the
    /// message disappears after this time, or earlier by a setting of the conversation.
    #[uniffi::method(default(
        reply_to = None, thread = None, formatted = false, automatic = false, quiet_reply = false, keep_seconds = None
    ))]
    #[allow(clippy::too_many_arguments, reason = "the other languages have named arguments with defaults")]
    pub async fn send(
        &self,
        text: String,
        reply_to: Option<String>,
        thread: Option<i64>,
        formatted: bool,
        automatic: bool,
        quiet_reply: bool,
        keep_seconds: Option<i64>,
    ) -> Result<Arc<Post>, RoveError> {
        let conversation = self.slot.get()?;
        let sent = Sent::message(&conversation);
        let options =
            PostOptions { formatted, automatic, quiet_reply, ..post_options(reply_to, thread, keep_seconds)? };
        run(async move { conversation.post_with(&text, options).await }).await.map(|post| Post::new(post, sent))
    }

    /// Sends the `text` of another message to this conversation, marked as forwarded. The copy does
    /// not name the original author, and `@handle` in it mentions nobody. Pass `is_formatted` of
    /// the original as `formatted`.
    #[uniffi::method(default(formatted = false))]
    pub async fn forward(&self, text: String, formatted: bool) -> Result<Arc<Post>, RoveError> {
        let conversation = self.slot.get()?;
        let sent = Sent::message(&conversation);
        run(async move { conversation.forward(&text, formatted).await }).await.map(|post| Post::new(post, sent))
    }

    /// Replaces the text of an own message, or the caption of its files.
    pub async fn edit(&self, item: String, text: String) -> Result<Arc<Post>, RoveError> {
        let conversation = self.slot.get()?;
        run(async move { conversation.edit(item_id(&item)?, &text).await })
            .await
            .map(|post| Post::new(post, Sent::Edit))
    }

    /// Deletes an own message for all members.
    pub async fn delete(&self, item: String) -> Result<Arc<Post>, RoveError> {
        let conversation = self.slot.get()?;
        run(async move { conversation.delete(item_id(&item)?).await }).await.map(|post| Post::new(post, Sent::Deletion))
    }

    /// Reacts to a message. An empty text removes this account's reactions.
    pub async fn react(&self, item: String, reaction: String) -> Result<Arc<Post>, RoveError> {
        let conversation = self.slot.get()?;
        run(async move { conversation.react(item_id(&item)?, &reaction).await })
            .await
            .map(|post| Post::new(post, Sent::Reaction))
    }

    /// Sends a refused message again, as the newest one.
    pub async fn retry(&self, item: String) -> Result<Arc<Post>, RoveError> {
        let conversation = self.slot.get()?;
        let sent = Sent::message(&conversation);
        run(async move { conversation.retry(item_id(&item)?).await }).await.map(|post| Post::new(post, sent))
    }

    /// Cancels a message that is not posted yet, or removes a refused one from the timeline.
    pub async fn cancel(&self, item: String) -> Result<Cancelled, RoveError> {
        let conversation = self.slot.get()?;
        Ok(match run(async move { conversation.cancel(item_id(&item)?).await }).await? {
            Cancel::Done => Cancelled::Done,
            Cancel::Requested => Cancelled::Requested,
            Cancel::TooLate => Cancelled::TooLate,
        })
    }

    /// Returns the timeline of the conversation as a feed, with the oldest item first. At first
    /// it has the last `items` items.
    #[uniffi::method(default(items = 50))]
    pub async fn timeline(&self, items: i32) -> Result<Arc<TimelineFeed>, RoveError> {
        let conversation = self.slot.get()?;
        let timeline = run(async move { conversation.timeline(count(items)).await }).await?;
        Ok(Arc::new(TimelineFeed::new(timeline)))
    }

    /// Returns the other members as a feed: how far they have received and read, and whether they
    /// are typing.
    pub fn people(&self) -> Result<Arc<PeopleFeed>, RoveError> {
        Ok(Arc::new(PeopleFeed::new(self.slot.get()?.people())))
    }

    /// Returns the last items as they are now, oldest first. Works without a connection.
    #[uniffi::method(default(last = 50))]
    pub async fn items(&self, last: i32) -> Result<Vec<TimelineItem>, RoveError> {
        let conversation = self.slot.get()?;
        let items = run(async move { conversation.items(count(last)).await }).await?;
        Ok(items.into_iter().map(TimelineItem::from).collect())
    }

    /// Marks all messages up to this item as read.
    pub async fn mark_read(&self, item: String) -> Result<(), RoveError> {
        let conversation = self.slot.get()?;
        run(async move { conversation.mark_read(item_id(&item)?).await }).await
    }

    /// Notifies the other members that the user is typing, or has stopped. Call it for every key
    /// press.
    pub fn set_typing(&self, typing: bool) -> Result<(), RoveError> {
        self.slot.get()?.set_typing(typing);
        Ok(())
    }

    /// Returns the text that `save_draft` saved last.
    pub fn draft(&self) -> Result<String, RoveError> {
        Ok(self.slot.get()?.draft())
    }

    /// Saves an unsent text on this device.
    pub async fn save_draft(&self, text: String) -> Result<(), RoveError> {
        let conversation = self.slot.get()?;
        run(async move { conversation.save_draft(&text).await }).await
    }

    /// Returns a page of the members: those after the account `after`, or the first ones.
    #[uniffi::method(default(after = None))]
    pub async fn members(&self, after: Option<String>) -> Result<MemberPage, RoveError> {
        let conversation = self.slot.get()?;
        let after = after.map_or(Ok(ids::AccountId(0)), |after| account_id(&after))?;
        let details = run(async move { conversation.client().details(conversation.id(), after).await }).await?;
        let members = details.members.into_iter().map(Member::from).collect();
        Ok(MemberPage { count: i32::try_from(details.member_count).unwrap_or(i32::MAX), members })
    }

    /// Adds members to a group, changes their roles, or removes them (`Role::None`). At most 500 at
    /// once.
    pub async fn change_members(&self, changes: Vec<Member>) -> Result<(), RoveError> {
        let conversation = self.slot.get()?;
        let change = |member: Member| Ok((account_id(&member.account)?, RustRole::try_from(member.role)?));
        let changes = changes.into_iter().map(change).collect::<Result<Vec<_>, RoveError>>()?;
        run(async move { conversation.client().change_members(conversation.id(), &changes).await }).await
    }

    /// Closes the conversation. It stays in the list of conversations, which still shows new
    /// messages.
    pub fn close(&self) {
        self.slot.take();
    }
}

/// Converts the options of a message that can be invalid.
pub(crate) fn post_options(
    reply_to: Option<String>,
    thread: Option<i64>,
    keep_seconds: Option<i64>,
) -> Result<PostOptions, RoveError> {
    Ok(PostOptions {
        reply_to: reply_to.as_deref().map(item_id).transpose()?,
        thread: thread.map(seq).transpose()?,
        expires_s: in_range(keep_seconds)?,
        ..PostOptions::default()
    })
}

/// What a post does, for the text of its error.
pub(crate) enum Sent {
    /// With the meaning of `Forbidden` in its conversation.
    Message {
        forbidden: String,
    },
    Edit,
    Deletion,
    Reaction,
}

impl Sent {
    pub(crate) fn message(conversation: &RustConversation) -> Self {
        Self::Message { forbidden: conversation.explain_refusal(Registered::Forbidden) }
    }

    /// Explains why the server refuses the post.
    fn refusal(&self, code: Registered) -> String {
        let what = match self {
            Self::Message { .. } => "the message",
            Self::Edit => "the edit",
            Self::Deletion => "the deletion",
            Self::Reaction => "the reaction",
        };
        let reason = match (self, code) {
            (Self::Message { forbidden }, Registered::Forbidden) => forbidden.clone(),
            (Self::Reaction, Registered::Forbidden) => {
                "this account is not a member of the conversation, or may only read it".to_owned()
            }
            (Self::Edit, Registered::Forbidden) => "only its author can edit a message".to_owned(),
            (Self::Deletion, Registered::Forbidden) => {
                "only its author and the admins of the group can delete a message".to_owned()
            }
            (_, Registered::InvalidArgument) => "the item is not a message".to_owned(),
            (_, code) => describe(code),
        };
        format!("the server refuses {what}: {reason}")
    }
}

/// A message that is being sent, or a change of one.
#[derive(uniffi::Object)]
pub struct Post {
    sent: Sent,
    item: String,
    /// Shared, because the app may ask several times and may stop waiting.
    outcome: Shared<BoxFuture<'static, Result<Outcome, Error>>>,
}

impl Post {
    pub(crate) fn new(post: PostHandle, sent: Sent) -> Arc<Self> {
        Arc::new(Self { sent, item: post.item().to_string(), outcome: post.outcome().boxed().shared() })
    }
}

#[uniffi::export]
impl Post {
    /// Returns the id of the message, not the item itself: the `id` of its item in the timeline.
    pub fn item(&self) -> String {
        self.item.clone()
    }

    /// Waits until the server has stored the message, and returns its position. There is no time
    /// limit. It fails with `RoveError::Refused` if the server refuses the message.
    ///
    /// With `ErrorCode::RateLimited`, the message stays queued and is sent after `retry_after_ms`.
    /// Do not send it again.
    pub async fn posted(&self) -> Result<i64, RoveError> {
        let outcome = self.outcome.clone();
        match wait(async move { Ok(outcome.await?) }).await? {
            Outcome::Posted { seq, .. } => Ok(signed(seq.0)),
            Outcome::Refused(code) => {
                Err(RoveError::Refused { code: code.into(), reason: self.sent.refusal(code), retry_after_ms: 0 })
            }
        }
    }
}
