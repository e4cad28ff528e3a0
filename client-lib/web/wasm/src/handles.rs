//! What a tab holds open. `feeds` opens and releases it.

use std::cell::RefCell;
use std::rc::Rc;

use rove_client_core::client::{ConversationQuery, FeedId, Shows};
use rove_client_core::feed::watch::MessageWatches;
use rove_protocol::ids::{AccountId, ConversationId};

use crate::failure::Result;
use crate::value::Value;

pub(crate) enum Kind {
    /// The tab is on screen.
    Foreground,
    /// The tab notifies its user, also while it is hidden.
    Listening,
    Conversation(ConversationId),
    /// A feed of the core, which arrives as changes.
    Feed(FeedId, Shows),
    /// A feed of the core with conversations.
    List(FeedId, Box<ConversationQuery>),
    /// A feed of the core with single messages.
    Messages(FeedId, MessageWatches),
    /// A feed of the core with streamed messages.
    Streamed(FeedId, ConversationId),
    // These feeds are short, and arrive whole.
    Summary(ConversationId),
    Presence(Vec<AccountId>),
    State,
    Encryption,
}

impl Kind {
    /// Returns the conversation that has to be kept up to date.
    pub(crate) fn conversation(&self) -> Option<ConversationId> {
        match self {
            Self::Conversation(id)
            | Self::Summary(id)
            | Self::Streamed(_, id)
            | Self::Feed(
                _,
                Shows::Timeline(id)
                | Shows::TimelineAt(id, _)
                | Shows::Thread(id, _)
                | Shows::Unread(id, _)
                | Shows::People(id)
                | Shows::Signals(id),
            ) => Some(*id),
            _ => None,
        }
    }
}

pub(crate) type Held = Rc<Handle>;

pub(crate) struct Handle {
    pub(crate) tab: u64,
    pub(crate) number: u64,
    pub(crate) kind: Kind,
    /// The result of loading the first items.
    pub(crate) loaded: RefCell<Option<Result<()>>>,
    /// The whole list that the tab has.
    pub(crate) given: RefCell<Option<Value>>,
}
