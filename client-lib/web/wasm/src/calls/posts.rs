//! The calls that queue a post, or wait for one.
//!
//! The tab chooses the tag of each post. If the engine goes away before it answers, the tab repeats
//! the call with the next engine. A post that the first engine has stored is then in the outbox or
//! among the stored events, because one transaction moves it from there to here. The next engine
//! finds it by its tag. If it finds nothing, the post was never sent, and is queued now.

use rove_client_core::client::{Answer, Command, ItemChange};
use rove_client_core::compose::{LOOK_UP_MS, Message, PostOptions, forwarded, forwarded_item};
use rove_client_core::error::{Error, describe};
use rove_client_core::outbox::{Delivery, Draft, Outcome};
use rove_client_core::timeline::{ItemId, thread_of};
use rove_protocol::ids::{AccountId, ConversationId, PostTag, Seq};
use rove_protocol::registry::ErrorCode;

use super::Call;
use crate::engine::MAX_CALLS;
use crate::failure::{Failure, Result};
use crate::io::Lane;
use crate::show::FileId;
use crate::store;
use crate::value::Value;

impl Call<'_> {
    /// Returns `None` for other calls.
    pub(super) async fn posts(&self) -> Result<Option<Value>> {
        Ok(Some(match self.name {
            "send" | "forward" | "edit" | "delete" | "react" | "retry" => self.post().await?.into(),
            "findPost" => self.find_post().await?.into(),
            "posted" => self.posted().await?.into(),
            _ => return Ok(None),
        }))
    }

    /// Returns the argument `item`.
    pub(super) async fn item(&self) -> Result<Option<ItemId>> {
        self.item_named("item").await
    }

    async fn item_named(&self, name: &str) -> Result<Option<ItemId>> {
        let Some(item) = self.args.get(name)? else { return Ok(None) };
        self.known(self.conversation()?, item).await.map(Some)
    }

    /// Returns an id of the same item that the core knows. The core knows the tags only of those
    /// own messages that it has shown, but a tab may have one from a search or an earlier engine.
    pub(super) async fn known(&self, id: ConversationId, item: ItemId) -> Result<ItemId> {
        let ItemId::Post(tag) = item else { return Ok(item) };
        if self.is_known(id, tag) {
            return Ok(item);
        }
        let me = self.client.core().account().account;
        Ok(store::find_own(&self.client.io, me, id, tag).await?.map_or(item, ItemId::Event))
    }

    /// Returns the post with the argument `tag`, if an engine has stored it.
    async fn find_post(&self) -> Result<Option<ItemId>> {
        let (id, tag) = (self.conversation()?, PostTag(self.args.get("tag")?));
        let own = ItemId::Post(tag);
        Ok((self.known(id, own).await? != own || self.is_known(id, tag)).then_some(own))
    }

    fn is_known(&self, id: ConversationId, tag: PostTag) -> bool {
        !matches!(self.client.core().posted_seq(id, ItemId::Post(tag)), Err(Error::NotFound(_)))
    }

    async fn post(&self) -> Result<ItemId> {
        let (client, id, tag) = (self.client, self.conversation()?, PostTag(self.args.get("tag")?));
        let turn = client.io.turn(Lane::Posts(id)).await;
        if self.args.flag("again")
            && let Some(own) = self.find_post().await?
        {
            return Ok(own);
        }
        let command = Command::Tagged(tag, Box::new(self.post_command(id).await?));
        let call = client.io.next_id();
        let (outcome, queued) = (client.outcomes.expect(call), client.call_as(call, command));
        drop(turn);
        let item = match queued.await {
            Ok(Answer::Queued(item, _)) => item,
            failed => {
                let error = failed.err().unwrap_or(Error::Closed(ErrorCode::None));
                client.outcomes.resolve(call, Err(error.clone()));
                return Err(error.into());
            }
        };
        let mut posts = client.posts.borrow_mut();
        if posts.len() == MAX_CALLS {
            posts.pop_front();
        }
        posts.push_back((item, outcome));
        Ok(item)
    }

    async fn post_command(&self, id: ConversationId) -> Result<Command> {
        let args = self.args;
        let change = match self.name {
            "forward" => {
                let draft = match args.get("id")? {
                    Some(FileId::Attachment(from, item, _)) => forwarded_item(from, &self.message(from, item).await?),
                    _ => forwarded(args.get("text")?, args.flag("formatted")),
                };
                return Ok(Command::Post(id, draft?));
            }
            "send" => {
                let options = PostOptions {
                    reply_to: self.item_named("replyTo").await?,
                    quiet_reply: args.flag("quietReply"),
                    thread: args.get("thread")?,
                    formatted: args.flag("formatted"),
                    automatic: args.flag("automatic"),
                    expires_s: args.get("keepSeconds")?,
                };
                return Ok(options.command(id, self.compose(id, options).await?));
            }
            "edit" => {
                let options = self.client.core().edit_options(id, args.get("item")?);
                ItemChange::Edit(self.compose(id, options).await?)
            }
            "react" => ItemChange::React(args.get("text")?),
            "delete" => ItemChange::Delete,
            _ => ItemChange::Retry,
        };
        Ok(Command::Change(id, self.item().await?.ok_or_else(|| Failure::argument("item"))?, change))
    }

    /// Takes the steps of [`rove_client_core::compose`].
    async fn compose(&self, id: ConversationId, options: PostOptions) -> Result<Draft> {
        let (client, text) = (self.client, self.args.get("text")?);
        let message = match self.args.field("files") {
            _ if self.name == "edit" => Message::edit(text, options),
            Value::Nothing => Message::new(text, options),
            _ => Message::with_files(text, self.attachments()?, options),
        }?;
        let unknown = client.core().unknown_handles(&message);
        client.io.timeout(LOOK_UP_MS, self.find_accounts(unknown)).await;
        let answered = self.author_and_thread(id, options.reply_to).await;
        Ok(client.core().composed(id, message, answered))
    }

    /// Looks up the message that a reply answers: in the feeds, in the store, then at the server.
    async fn author_and_thread(&self, id: ConversationId, item: Option<ItemId>) -> Option<(AccountId, Option<Seq>)> {
        let client = self.client;
        let seq = client.core().posted_seq(id, item?).ok()?;
        let shown = client.core().author_and_thread(id, seq);
        if shown.is_some() {
            return shown;
        }
        if let Ok(Answer::Events(events)) = client.call(Command::Events(id, Seq(seq.0.checked_sub(1)?), 1)).await
            && let Some(stored) = events.first().filter(|stored| stored.seq == seq)
        {
            return Some((stored.event.author, thread_of(&stored.event)));
        }
        match client.io.timeout(LOOK_UP_MS, client.call(Command::Message(id, seq))).await? {
            Ok(Answer::Timeline(items)) => items.last().map(|item| (item.author, item.thread)),
            _ => None,
        }
    }

    /// Waits for the outcome of a post, and returns its position.
    async fn posted(&self) -> Result<Seq> {
        let (client, id, item) = (self.client, self.conversation()?, self.args.get("item")?);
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
            let is_message = self.args.flag("isMessage");
            let reason = if is_message { client.core().explain_refusal(id, code) } else { describe(code) };
            Failure::new("refused", code, reason, 0)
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
