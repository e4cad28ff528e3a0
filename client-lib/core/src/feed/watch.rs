//! The arguments and the items of a feed of single messages.

use rove_protocol::ids::ConversationId;

use crate::error::Error;
use crate::messages::timeline::{ItemId, TimelineItem};

/// A message that an app shows outside of a timeline, such as a quote, a pin or a search result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct MessageWatch {
    pub conversation: ConversationId,
    /// Use the seq of a posted message. The client knows only the recent ids of own posts.
    pub item: ItemId,
    /// True if the app has the message. The feed then loads it only if it may have changed.
    pub has_copy: bool,
    /// [`TimelineItem::expires_ms`] of the app's copy.
    pub expires_ms: Option<u64>,
}

impl MessageWatch {
    /// Limit of the messages of one feed: several full timelines. The client looks at each of them
    /// after each event.
    pub const LIMIT: usize = 4_096;

    /// Names a message that the feed loads at once.
    pub fn new(conversation: ConversationId, item: impl Into<ItemId>) -> Self {
        Self { conversation, item: item.into(), has_copy: false, expires_ms: None }
    }

    /// Names a message that the app has already.
    pub fn of_copy(conversation: ConversationId, item: impl Into<ItemId>, expires_ms: Option<u64>) -> Self {
        Self { conversation, item: item.into(), has_copy: true, expires_ms }
    }
}

/// The messages of one feed: at most [`MessageWatch::LIMIT`].
#[derive(Debug, Clone)]
pub struct MessageWatches(pub(crate) Vec<MessageWatch>);

impl MessageWatches {
    pub fn new(watches: Vec<MessageWatch>) -> Result<Self, Error> {
        if watches.len() > MessageWatch::LIMIT {
            return Err(Error::InvalidArgument(format!("a feed watches at most {} messages", MessageWatch::LIMIT)));
        }
        Ok(Self(watches))
    }
}

/// The newest version of a watched message.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct WatchedMessage {
    /// The index of its [`MessageWatch`].
    pub index: usize,
    pub conversation: ConversationId,
    /// `None` if the message is gone. A deleted message usually leaves an item without a text.
    pub item: Option<TimelineItem>,
}
