//! Calls of the first release that have a replacement. They stay for the programs that use them.

#![allow(deprecated, reason = "this module defines the deprecated items")]

use std::cmp::Reverse;
use std::fmt;

use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::registry::ErrorCode;
use tokio::sync::watch;

use crate::system::wall_ms;
use crate::{
    Client, ConnectionState, Conversation, ConversationSummary, Error, Filter, LocalId, PostHandle, TimelineItem,
    Version,
};

/// How far another member has received and read.
#[deprecated(note = "use `Person`, from `Conversation::people`")]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReceiptInfo {
    /// The member.
    pub account: AccountId,
    /// The last seq that one of the member's devices has received.
    pub delivered: Seq,
    /// The last seq that the member has read.
    pub read: Seq,
}

impl Conversation {
    /// Returns up to `limit` items before `before` from the store, oldest first.
    #[deprecated(note = "use `Conversation::items_before`")]
    pub async fn timeline_before(&self, before: Seq, limit: usize) -> Result<Vec<TimelineItem>, Error> {
        self.items_before(before, limit).await
    }

    /// Returns the other members that are typing, ascending.
    #[deprecated(note = "use `Conversation::people`")]
    pub fn typing(&self) -> Vec<AccountId> {
        let now_ms = self.client.inner.now_ms();
        self.look(|conv| conv.typing(now_ms))
    }

    /// Returns how far the other members have received and read, ascending by account.
    #[deprecated(note = "use `Conversation::people`")]
    pub fn receipts(&self) -> Vec<ReceiptInfo> {
        self.look(|conv| {
            conv.receipts
                .iter()
                .map(|(account, marks)| ReceiptInfo { account, delivered: marks.delivered, read: marks.read })
                .collect()
        })
    }
}

impl PostHandle {
    /// Returns the id of the post in the outbox, for [`Conversation::cancel`]. It equals
    /// [`TimelineItem::local`] while the post is there.
    #[deprecated(note = "use `PostHandle::item`")]
    pub fn local(&self) -> LocalId {
        self.local
    }
}

/// The list of conversations, and a way to wait for its changes.
#[deprecated(note = "use the feed of `Client::conversations`, or `Client::conversation_list`")]
#[derive(Clone)]
pub struct Conversations {
    client: Client,
    version: watch::Receiver<Version>,
}

impl fmt::Debug for Conversations {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Conversations").field("version", &*self.version.borrow()).finish_non_exhaustive()
    }
}

impl Conversations {
    /// Returns the list of a client. Replaces the call `client.conversations()?`.
    pub fn new(client: &Client) -> Self {
        Self { client: client.clone(), version: client.inner.list.subscribe() }
    }

    /// Returns the list as it is now, ordered by the newest message. It includes requests and
    /// archived conversations, but no declined or blocked ones.
    pub fn list(&self) -> Vec<ConversationSummary> {
        let core = self.client.inner.client();
        let mut all: Vec<_> = core.conversations().filter(|conv| core.belongs(Filter::AnyStanding, conv)).collect();
        all.sort_by_key(|conv| Reverse((conv.row.last_message_id, conv.row.id)));
        let summaries = all.into_iter().map(|conv| core.summary(conv, wall_ms()));
        summaries.filter(|summary| !summary.standing.is_unwanted()).collect()
    }

    /// Waits until the list may have changed since the last call, or since [`Conversations::new`].
    ///
    /// # Errors
    /// [`Error::Closed`] if the client is closed.
    pub async fn changed(&mut self) -> Result<(), Error> {
        let mut state = self.client.state();
        let closed = async {
            match state.wait_for(|state| matches!(state, ConnectionState::Closed { .. })).await.as_deref() {
                Ok(ConnectionState::Closed { code }) => *code,
                _ => ErrorCode::None,
            }
        };
        tokio::select! {
            biased;
            changed = self.version.changed() => changed.map_err(|_| Error::Closed(ErrorCode::None)),
            code = closed => Err(Error::Closed(code)),
        }
    }
}
