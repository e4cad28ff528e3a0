//! Reads what an app adds to the chat: data, user ids and signals. Also its policy and badge.

use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::message::{CustomData, Event, Policy, Signal};
use rove_protocol::registry::{EventKind, PostExtension};

use super::conversations::lost;
use super::{Client, FeedId};
use crate::messages::timeline::{ItemId, TimelineItem};
use crate::outbox::{Delivery, Pending};
use crate::types::TotalUnread;

/// Returns whether an item shows the text of this post.
fn shows(item: &TimelineItem, post: &Pending<'_>) -> bool {
    if post.draft.kind != EventKind::Edit {
        return !item.edited && post.tag.map(ItemId::Post) == Some(item.id);
    }
    item.edited
        && post.draft.state.deferred.map_or(item.seq == Some(post.draft.refers_to), |tag| item.id == ItemId::Post(tag))
        && !matches!(post.delivery, Delivery::Refused(_))
        && item.text() == Some(&post.draft.caption())
}

impl Client {
    /// Returns the data of a message that is queued, in an open timeline, the last one of its
    /// conversation, or recently loaded.
    pub fn item_data(&self, id: ConversationId, item: &TimelineItem) -> Option<CustomData> {
        item.text()?;
        let table = &self.conversations.base.table;
        if let Some(event) = lost::of(table, id).and_then(|lost| lost.event_of(item)) {
            return event.extensions.data();
        }
        let conv = table.get(id)?;
        if item.mine
            && (item.local.is_some() || item.edited)
            && let Some(post) = conv.outbox.pending().iter().rfind(|post| shows(item, post))
        {
            return post.draft.extensions.data();
        }
        // The post may have entered the log since the app got its item.
        let seq = item.seq.or_else(|| self.posted_seq(id, item.id).ok())?;
        let is_whole = |event: &&Event| event.seq == seq && !event.extensions.has(PostExtension::Replaced);
        match self.conversations.feeds.newest_event(id, seq).iter().chain(conv.shown_last()).find(is_whole) {
            Some(event) => event.extensions.data(),
            None => self.io.loaded_data.get(id, seq),
        }
    }

    /// Returns whether an account is a bot. False until the device has loaded its profile once.
    pub fn is_bot(&self, account: AccountId) -> bool {
        self.conversations.base.table.profiles().app_info(account).is_some_and(|info| info.is_bot)
    }

    /// Returns the id that the app's back end has for an account, if the device has its profile.
    pub fn user_id(&self, account: AccountId) -> Option<String> {
        let table = &self.conversations.base.table;
        let own = if account == table.me().account { self.account().user_id.as_deref() } else { None };
        own.or_else(|| table.profiles().user_id(account)).map(str::to_owned)
    }

    /// Returns the policy that the server has announced last. `None` before the first session.
    pub fn policy(&self) -> Option<Policy> {
        self.io.policy
    }

    /// Takes the oldest signal of a feed.
    pub fn next_signal(&mut self, feed: FeedId) -> Option<Signal> {
        self.conversations.feeds.next_signal(feed)
    }

    /// Returns the totals of a feed, unless the last call has returned the same.
    pub fn new_total(&mut self, feed: FeedId) -> Option<TotalUnread> {
        self.conversations.feeds.new_total(feed)
    }
}
