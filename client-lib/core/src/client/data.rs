//! Reads what an app adds to the chat: bots, user ids and signals. Also its policy and badge.

use rove_protocol::ids::AccountId;
use rove_protocol::message::{Policy, Signal};

use super::{Client, FeedId};
use crate::types::TotalUnread;

impl Client {
    /// Returns whether an account is a bot. False until the device has loaded its profile once.
    pub fn is_bot(&self, account: AccountId) -> bool {
        self.conversations.base.table.profiles().is_bot(account)
    }

    /// Returns the id that the app's backend has for an account, if the device has its profile.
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
