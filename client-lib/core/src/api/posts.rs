//! Composing and cancelling posts.
//!
//! A post takes three steps. The shell lets later posts of the conversation wait for the first two,
//! so that posts keep the order of their calls.
//!
//! 1. A call of this module returns the command, after its look-ups.
//! 2. The shell gives the command to the client, and prepares to receive
//!    [`Action::Ended`](crate::client::Action::Ended).
//! 3. [`Api::queued`] waits until the post is stored.

use rove_protocol::ids::{AccountId, ConversationId, Seq};

use super::reply::only;
use super::{Api, Reply, Shell};
use crate::client::{Answer, Client, Command, ItemChange};
use crate::compose::{Message, PostOptions};
use crate::error::Error;
use crate::messages::drafts::SavedDraft;
use crate::messages::timeline::{ItemId, LocalId, thread_of};
use crate::outbox::{Cancel, Pending};
use crate::types::Unsent;

/// Timeout of a look-up, because the message is not stored yet. 1 s is several round trips. After
/// that, the client looks again while the message is in the outbox.
const LOOK_UP_MS: u64 = 1_000;
/// The time between two looks at the outboxes while [`Api::send_queued`] waits: a short round trip.
const LOOK_MS: u64 = 50;

/// Returns the command for a message. `answered` is the author and the thread of the message that
/// a reply answers.
fn command(core: &Client, id: ConversationId, message: Message, answered: Option<(AccountId, Option<Seq>)>) -> Command {
    let options = message.options;
    let replaces = message.replaces;
    let draft = core.composed(id, message, answered);
    match replaces {
        Some(item) => Command::Change(id, item, ItemChange::Edit(draft)),
        None => options.command(id, draft),
    }
}

impl<S: Shell> Api<S> {
    /// Returns the new text of an own message, for [`Api::compose`]. A formatted message stays
    /// formatted. The message keeps its data, unless [`Message::with_data`] follows.
    pub fn edited(&self, id: ConversationId, item: ItemId, text: &str) -> Result<Message, Error> {
        let is_it =
            |post: &Pending<'_>| post.tag.map(ItemId::Post) == Some(item) && post.draft.extensions.is_formatted();
        let formatted =
            self.0.look(|core| core.conversation(id).is_some_and(|conv| conv.outbox.pending().iter().any(is_it)));
        let message = Message::edit(text, PostOptions { formatted, ..PostOptions::default() })?;
        Ok(Message { replaces: Some(item), ..message.keeping_data() })
    }

    /// Returns the command that queues a message. Looks up the message that a reply answers, for at
    /// most 1 s. For other messages, the first poll completes it.
    pub async fn compose(&self, id: ConversationId, message: Message) -> Command {
        let answered = self.author_and_thread(id, message.options.reply_to).await;
        self.0.look(|core| command(core, id, message, answered))
    }

    /// Looks up the message that a reply answers: in the feeds, in the store, then at the server.
    async fn author_and_thread(&self, id: ConversationId, item: Option<ItemId>) -> Option<(AccountId, Option<Seq>)> {
        let seq = self.posted_seq(id, item?).ok()?;
        if let Some(shown) = self.0.look(|core| core.author_and_thread(id, seq)) {
            return Some(shown);
        }
        if let Ok(events) = self.events_after(id, Seq(seq.0.checked_sub(1)?), 1).await
            && let Some(stored) = events.first().filter(|stored| stored.seq == seq)
        {
            return Some((stored.event.author, thread_of(&stored.event)));
        }
        self.within(LOOK_UP_MS, self.message(id, seq)).await?.ok()?.map(|item| (item.author, item.thread))
    }

    /// Waits until a post is stored. Returns its id in the timeline, and its id in the outbox.
    pub fn queued(post: S::Pending) -> Reply<S::Pending, (ItemId, LocalId)> {
        Reply::new(Ok(post), only!(Answer::Queued(item, local) => (item, local)))
    }

    /// Waits until all queued posts and their files are sent, at most for `timeout_ms`, and returns
    /// what is left. Read positions then get a second too.
    pub async fn send_queued(&self, timeout_ms: u64) -> Result<Unsent, Error> {
        let send = async {
            while self.0.look(|core| !core.is_closed() && !core.unsent().is_empty()) {
                self.0.sleep(LOOK_MS).await;
            }
            self.settle().await;
        };
        self.within(timeout_ms, send).await;
        self.0.look(|core| core.closed().map_or_else(|| Ok(core.unsent()), |code| Err(Error::Closed(code))))
    }

    /// Cancels a queued post, or dismisses a refused one.
    pub fn cancel(&self, id: ConversationId, item: ItemId) -> Reply<S::Pending, Cancel> {
        self.ask(Ok(Command::Cancel(id, item)), only!(Answer::Cancelled(cancelled) => cancelled))
    }

    /// Stores a draft, or only its changes since `base`. Returns the stored draft.
    pub async fn update_draft(
        &self,
        id: ConversationId,
        draft: SavedDraft,
        base: Option<SavedDraft>,
    ) -> Result<SavedDraft, Error> {
        let thread = draft.thread;
        self.run(Command::UpdateDraft(id, Box::new((draft, base)))).await?;
        let stored = self.0.look(|core| core.conversation(id).map(|conv| conv.row.drafts.get(&conv.row.draft, thread)));
        Ok(stored.unwrap_or(SavedDraft::new(thread)))
    }

    /// Stores a text that the user has not sent yet.
    pub fn save_draft(&self, id: ConversationId, text: &str) -> Reply<S::Pending, ()> {
        self.run(Command::SaveDraft(id, text.to_owned()))
    }
}
