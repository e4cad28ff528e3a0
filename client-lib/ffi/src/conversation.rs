//! A conversation that the app has open.

use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::{BoxFuture, Shared};
use rove_client::registry::ErrorCode as Registered;
use rove_client::{Conversation as RustConversation, Error, Outcome, PostHandle, PostOptions, describe};

use crate::error::{Obstacle, RoveError};
use crate::feed::{PeopleFeed, StreamedFeed, TimelineFeed};
use crate::runtime::{run, wait};
use crate::signals::Signals;
use crate::slot::Slot;
use crate::types::app::{Risk, TextSpan};
use crate::types::{ItemId, Show as _, accepted, custom_data, take};

/// A conversation that the app has open. The client keeps it up to date until it is closed.
#[derive(uniffi::Object)]
pub struct Conversation {
    slot: Slot<RustConversation>,
}

impl Conversation {
    pub(crate) fn new(conversation: RustConversation) -> Self {
        Self { slot: Slot::new("the conversation", conversation) }
    }

    pub(crate) fn get(&self) -> Result<RustConversation, RoveError> {
        self.slot.get()
    }
}

#[uniffi::export]
impl Conversation {
    /// Returns the id of the conversation.
    pub fn id(&self) -> Result<String, RoveError> {
        Ok(self.get()?.id().to_string())
    }

    /// Sends a message. When this returns, the message is stored on this device; it is sent as soon
    /// as there is a connection.
    ///
    /// To reply to a message, pass the `id` of its item as `reply_to`, not its position. `@handle`
    /// in the text mentions that account, `@everyone` all members. A message has 1 to 16,384 bytes.
    ///
    /// In a group, a reply mentions the author that it answers, unless `quiet_reply` is true.
    /// `thread` is the position of a thread's root. With `formatted`, Markdown styles such as bold
    /// apply. Bots set `automatic`, so that other bots do not answer. With `keep_seconds`, the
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
        self.send_data(text, reply_to, thread, formatted, automatic, quiet_reply, keep_seconds, None, None).await
    }

    /// Like `send`, with custom data. `data` is a JSON text of at most 4,096 bytes, and `data_type`
    /// is the app's name for its sort. Give both, or neither.
    #[uniffi::method(default(
        reply_to = None, thread = None, formatted = false, automatic = false, quiet_reply = false, keep_seconds = None,
        data_type = None, data = None
    ))]
    #[allow(clippy::too_many_arguments, reason = "the other languages have named arguments with defaults")]
    pub async fn send_data(
        &self,
        text: String,
        reply_to: Option<String>,
        thread: Option<i64>,
        formatted: bool,
        automatic: bool,
        quiet_reply: bool,
        keep_seconds: Option<i64>,
        data_type: Option<String>,
        data: Option<String>,
    ) -> Result<Arc<Post>, RoveError> {
        let data = custom_data(data_type.as_deref(), data.as_deref())?;
        let conversation = self.get()?;
        let options =
            PostOptions { formatted, automatic, quiet_reply, ..post_options(reply_to, thread, keep_seconds)? };
        run(async move { conversation.post_data(&text, data.as_ref(), options).await })
            .await
            .map(|post| Post::new(post, Sent::Message))
    }

    /// Sends the `text` of another message to this conversation, marked as forwarded. The copy does
    /// not name the original author, and `@handle` in it mentions nobody. Pass `is_formatted` of
    /// the original as `formatted`.
    ///
    /// In a plain conversation, the text of any encrypted message on this device needs `accept`
    /// with `Risk::Disclosure`. `forward_files` names the original instead, also one without files.
    #[uniffi::method(default(formatted = false, accept = None))]
    pub async fn forward(&self, text: String, formatted: bool, accept: Option<Risk>) -> Result<Arc<Post>, RoveError> {
        let conversation = self.get()?.accepting(accepted(accept)?);
        run(async move { conversation.forward(&text, formatted).await })
            .await
            .map(|post| Post::new(post, Sent::Message))
    }

    /// Replaces the text of an own message, or the caption of its files. Its custom data stays.
    pub async fn edit(&self, item: String, text: String) -> Result<Arc<Post>, RoveError> {
        let conversation = self.get()?;
        run(async move { conversation.edit(take::<_, ItemId>(&item)?, &text).await })
            .await
            .map(|post| Post::new(post, Sent::Edit))
    }

    /// Like `edit`, and replaces the custom data. Null for both the type and the data removes it.
    pub async fn edit_data(
        &self,
        item: String,
        text: String,
        data_type: Option<String>,
        data: Option<String>,
    ) -> Result<Arc<Post>, RoveError> {
        let data = custom_data(data_type.as_deref(), data.as_deref())?;
        let conversation = self.get()?;
        run(async move { conversation.edit_data(take::<_, ItemId>(&item)?, &text, data.as_ref()).await })
            .await
            .map(|post| Post::new(post, Sent::Edit))
    }

    /// Deletes an own message for all members.
    pub async fn delete(&self, item: String) -> Result<Arc<Post>, RoveError> {
        let conversation = self.get()?;
        run(async move { conversation.delete(take::<_, ItemId>(&item)?).await })
            .await
            .map(|post| Post::new(post, Sent::Deletion))
    }

    /// Reacts to a message. An empty text removes this account's reactions.
    pub async fn react(&self, item: String, reaction: String) -> Result<Arc<Post>, RoveError> {
        let conversation = self.get()?;
        run(async move { conversation.react(take::<_, ItemId>(&item)?, &reaction).await })
            .await
            .map(|post| Post::new(post, Sent::Reaction))
    }

    /// Sends a refused message again, as the newest one.
    pub async fn retry(&self, item: String) -> Result<Arc<Post>, RoveError> {
        let conversation = self.get()?;
        run(async move { conversation.retry(take::<_, ItemId>(&item)?).await })
            .await
            .map(|post| Post::new(post, Sent::Message))
    }

    /// Returns the timeline of the conversation as a feed, with the oldest item first. At first
    /// it has the last `items` items.
    #[uniffi::method(default(items = 50))]
    pub async fn timeline(&self, items: i32) -> Result<Arc<TimelineFeed>, RoveError> {
        let conversation = self.get()?;
        let items = take(&items)?;
        let client = conversation.client().clone();
        let id = conversation.id();
        Ok(TimelineFeed::new(run(async move { conversation.timeline(items).await }).await?, client, id))
    }

    /// Returns the timeline around a position as a feed, at first with about `items` items.
    #[uniffi::method(default(items = 50))]
    pub async fn timeline_at(&self, position: i64, items: i32) -> Result<Arc<TimelineFeed>, RoveError> {
        let conversation = self.get()?;
        let seq = take(&position)?;
        let items = take(&items)?;
        let client = conversation.client().clone();
        let id = conversation.id();
        Ok(TimelineFeed::new(run(async move { conversation.timeline_at(seq, items).await }).await?, client, id))
    }

    /// Returns the timeline, or the thread with the root `thread`, around its first unread message.
    /// Without one, the feed has the last items. Report the items on the screen with `mark_seen`.
    #[uniffi::method(default(thread = None, items = 50))]
    pub async fn unread_timeline(&self, thread: Option<i64>, items: i32) -> Result<Arc<TimelineFeed>, RoveError> {
        let conversation = self.get()?;
        let items = take(&items)?;
        let thread = take(&thread)?;
        let client = conversation.client().clone();
        let id = conversation.id();
        Ok(TimelineFeed::new(run(async move { conversation.unread_timeline(thread, items).await }).await?, client, id))
    }

    /// Returns a thread as a feed: the message at the position `root`, then its replies.
    pub async fn thread(&self, root: i64) -> Result<Arc<TimelineFeed>, RoveError> {
        let conversation = self.get()?;
        let root = take(&root)?;
        let client = conversation.client().clone();
        let id = conversation.id();
        Ok(TimelineFeed::new(run(async move { conversation.thread(root).await }).await?, client, id))
    }

    /// Returns the other members as a feed: how far they have received and read, and whether they
    /// are typing.
    pub fn people(&self) -> Result<Arc<PeopleFeed>, RoveError> {
        let conversation = self.get()?;
        Ok(PeopleFeed::new(conversation.people(), conversation.client().clone(), ()))
    }

    /// Returns the messages that the app's backend is still writing, oldest first. Show them after
    /// the timeline. A message leaves this feed when the timeline gets its item.
    pub fn streamed_messages(&self) -> Result<Arc<StreamedFeed>, RoveError> {
        let conversation = self.get()?;
        Ok(StreamedFeed::new(conversation.streamed_messages(), conversation.client().clone(), ()))
    }

    /// Returns the signals of the other members from now on.
    pub fn signals(&self) -> Result<Arc<Signals>, RoveError> {
        Ok(Arc::new(Signals::new(self.get()?.signals())))
    }

    /// Notifies the other members that the user is typing, or has stopped. Call it for every key
    /// press.
    pub fn set_typing(&self, typing: bool) -> Result<(), RoveError> {
        self.get()?.set_typing(typing);
        Ok(())
    }

    /// Closes the conversation. It stays in the list of conversations, which still shows new
    /// messages.
    pub fn close(&self) {
        self.slot.take();
    }
}

/// Splits a text into spans, for the preview of a composer. Marks count only with `formatted`.
#[uniffi::export]
pub fn spans(text: String, formatted: bool) -> Vec<TextSpan> {
    rove_client::spans(&text, formatted).show()
}

/// Converts the options of a message that can be invalid.
pub(crate) fn post_options(
    reply_to: Option<String>,
    thread: Option<i64>,
    keep_seconds: Option<i64>,
) -> Result<PostOptions, RoveError> {
    Ok(PostOptions {
        reply_to: take(&reply_to)?,
        thread: take(&thread)?,
        expires_s: take(&keep_seconds)?,
        ..PostOptions::default()
    })
}

/// What a post does, for the text of its error.
pub(crate) enum Sent {
    Message,
    Edit,
    Deletion,
    Reaction,
}

impl Sent {
    /// Explains why the server refuses the post.
    fn refusal(&self, code: Registered, explanation: Option<String>) -> String {
        let what = match self {
            Self::Message => "the message",
            Self::Edit => "the edit",
            Self::Deletion => "the deletion",
            Self::Reaction => "the reaction",
        };
        let reason = explanation.unwrap_or_else(|| match (self, code) {
            (Self::Reaction, Registered::Forbidden) => {
                "this account is not a member of the conversation, or may only read it".to_owned()
            }
            (Self::Edit, Registered::Forbidden) => "only its author can edit a message".to_owned(),
            (Self::Deletion, Registered::Forbidden) => {
                "only its author and the admins of the group can delete a message".to_owned()
            }
            (_, Registered::InvalidArgument) => "the item is not a message".to_owned(),
            (_, code) => describe(code),
        });
        format!("the server refuses {what}: {reason}")
    }
}

type ExplainedOutcome = (Outcome, Option<String>);

/// A message that is being sent, or a change of one.
#[derive(uniffi::Object)]
pub struct Post {
    sent: Sent,
    item: String,
    /// Shared, because the app may ask several times and may stop waiting.
    outcome: Shared<BoxFuture<'static, Result<ExplainedOutcome, Error>>>,
}

impl Post {
    pub(crate) fn new(post: PostHandle, sent: Sent) -> Arc<Self> {
        Arc::new(Self { sent, item: post.item().to_string(), outcome: post.explained_outcome().boxed().shared() })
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
            (Outcome::Posted { seq, .. }, _) => Ok(seq.show()),
            (Outcome::Refused(code), explanation) => {
                let reason = self.sent.refusal(code, explanation);
                Err(RoveError::Refused {
                    code: code.show(),
                    reason,
                    retry_after_ms: 0,
                    obstacle: Obstacle::of_code(code),
                })
            }
        }
    }
}
