//! The calls that queue a post, or wait for one.
//!
//! The tab chooses the tag of each post. If the engine goes away before it answers, the tab repeats
//! the call with the next engine. A post that the first engine has stored is then in the outbox or
//! among the stored events, because one transaction moves it from there to here. The next engine
//! finds it by its tag. If it finds nothing, the post was never sent, and is queued now.

use rove_client_core::api::Api;
use rove_client_core::client::{BackendView, Command, ItemChange};
use rove_client_core::compose::{Message, PostOptions};
use rove_client_core::error::{Error, describe};
use rove_client_core::files::Attachment;
use rove_client_core::messages::timeline::ItemId;
use rove_client_core::outbox::{Delivery, Outcome};
use rove_client_core::risk::Risk;
use rove_protocol::ids::{ConversationId, PostTag, Seq};
use rove_protocol::message::CustomData;
use rove_protocol::registry::ErrorCode;

use super::Call;
use crate::client::Shell;
use crate::failure::{Failure, Result};
use crate::io::{Lane, MAX_CALLS};
use crate::store;
use crate::types::{DataEdit, FileId};

/// A conversation, the tag of a post, and whether an earlier engine may have stored the post.
type Posting = (ConversationId, PostTag, bool);

pub(super) enum Post<'a> {
    Message(&'a str, Option<Vec<Attachment>>, PostOptions, Option<CustomData>),
    /// The text and its format, or a file of the original.
    Forward {
        text: &'a str,
        formatted: bool,
        file: Option<FileId>,
        was_encrypted: Option<bool>,
        accept: Option<Risk>,
    },
    Edit(ItemId, &'a str, DataEdit),
    Change(ItemId, ItemChange),
}

impl Call<'_> {
    /// Returns an id of the same item that the core knows. The core knows the tags only of those
    /// own messages that it has shown, but a tab may have one from a search or an earlier engine.
    pub(super) async fn known(&self, id: ConversationId, item: ItemId) -> Result<ItemId> {
        let ItemId::Post(tag) = item else { return Ok(item) };
        if self.is_known(id, tag) {
            return Ok(item);
        }
        // The event may wait for its transaction. A read of nothing ends after that.
        self.api.events_after(id, Seq(0), 0).await?;
        let me = self.client.core().account().account;
        Ok(store::find_own(&self.client.io, me, id, tag).await?.map_or(item, ItemId::Event))
    }

    /// Returns the post with this tag, if an engine has stored it.
    pub(super) async fn find_post(&self, id: ConversationId, tag: PostTag) -> Result<Option<ItemId>> {
        let own = ItemId::Post(tag);
        Ok((self.known(id, own).await? != own || self.is_known(id, tag)).then_some(own))
    }

    fn is_known(&self, id: ConversationId, tag: PostTag) -> bool {
        !matches!(self.client.core().posted_seq(id, ItemId::Post(tag)), Err(Error::NotFound(_)))
    }

    pub(super) async fn post(&self, (id, tag, is_repeat): Posting, post: Post<'_>) -> Result<ItemId> {
        let client = self.client;
        let turn = client.io.turn(Lane::Posts(id)).await;
        if is_repeat && let Some(own) = self.find_post(id, tag).await? {
            return Ok(own);
        }
        let command = Command::Tagged(tag, Box::new(self.post_command(id, post).await?));
        let call = client.io.next_id();
        let outcome = client.outcomes.expect(call);
        let queued = client.call_as(call, command);
        drop(turn);
        let queued = Api::<Shell>::queued(queued).await;
        let (item, _) = queued.inspect_err(|error| client.outcomes.resolve(call, Err(error.clone())))?;
        let mut posts = client.posts.borrow_mut();
        if posts.len() == MAX_CALLS {
            posts.pop_front();
        }
        posts.push_back((item, outcome));
        Ok(item)
    }

    async fn post_command(&self, id: ConversationId, post: Post<'_>) -> Result<Command> {
        let message = match post {
            Post::Message(text, files, mut options, data) => {
                if let Some(item) = options.reply_to {
                    options.reply_to = Some(self.known(id, item).await?);
                }
                files
                    .map_or_else(|| Message::new(text, options), |files| Message::with_files(text, files, options))?
                    .with_data(data.as_ref())
            }
            Post::Edit(item, text, DataEdit::Keep) => self.api.edited(id, self.known(id, item).await?, text),
            Post::Edit(item, text, DataEdit::Replace(data)) => {
                self.api.edited(id, self.known(id, item).await?, text)?.with_data(data.as_ref())
            }
            Post::Forward { file: Some(FileId::Attachment(from, item, _)), accept, .. } => {
                return Ok(self.api.forward(id, from, self.known(from, item).await?, accept).await?);
            }
            Post::Forward { text, formatted, was_encrypted, accept, .. } => {
                return Ok(self.api.forward_text(id, (text, formatted), was_encrypted, accept).await?);
            }
            Post::Change(item, change) => return Ok(Command::Change(id, self.known(id, item).await?, change)),
        };
        Ok(self.api.compose(id, message?).await)
    }

    /// Waits for the outcome of a post, and returns its position.
    pub(super) async fn posted(&self, id: ConversationId, item: ItemId, is_message: bool) -> Result<Seq> {
        let client = self.client;
        let slot = client.posts.borrow().iter().rfind(|(of, _)| *of == item).map(|(_, slot)| slot.clone());
        let outcome = if let Some(slot) = slot {
            self.wait(|| slot.borrow().is_some()).await?;
            let outcome = slot.borrow().clone();
            match outcome.unwrap_or(Err(Error::Closed(ErrorCode::None)))? {
                Outcome::Posted { seq, .. } => Ok(seq),
                Outcome::Refused(code) => Err(code),
            }
        } else {
            self.earlier_outcome(id, item).await?
        };
        outcome.map_err(|code| {
            let core = client.core();
            if is_message
                && code == ErrorCode::NoKeys
                && let Err(error) = core.encryption_status().check()
            {
                return error.into();
            }
            let other = || if is_message { core.explain_refusal(id, code) } else { describe(code) };
            let cause =
                if code == ErrorCode::Forbidden { BackendView::of(&core).explain_forbidden(id, item) } else { None };
            Failure::new("refused", code, cause.unwrap_or_else(other), 0)
        })
    }

    /// Waits for the outcome of a post that an earlier engine has queued.
    async fn earlier_outcome(&self, id: ConversationId, item: ItemId) -> Result<std::result::Result<Seq, ErrorCode>> {
        let delivery = || {
            let core = self.client.core();
            let pending = core.conversation(id)?.outbox.pending();
            pending.iter().find(|post| post.tag.map(ItemId::Post) == Some(item)).map(|post| post.delivery)
        };
        self.wait(|| !matches!(delivery(), Some(Delivery::Queued | Delivery::Sent))).await?;
        if let Some(Delivery::Refused(code)) = delivery() {
            return Ok(Err(code));
        }
        let item = self.known(id, item).await?;
        Ok(self.client.core().posted_seq(id, item).map_err(|_| ErrorCode::Cancelled))
    }
}
