//! The feed of single messages.

use rove_client_core::client::{Client as Core, Command};
use rove_client_core::feed::watch::MessageWatches;

use super::{Client, Feed};
use crate::{Error, MessageWatch, WatchedMessage};

impl Client {
    /// Returns a feed of single messages, such as quotes, pins or search results. It follows their
    /// edits, deletions and expiry, also in closed conversations, but not their reactions or
    /// replies.
    ///
    /// The list begins empty, and gets an entry for each message that was loaded or is gone, in the
    /// order of `watches`. A load that needs the server waits for a connection.
    ///
    /// # Errors
    /// [`Error::InvalidArgument`] for more than [`MessageWatch::LIMIT`] messages.
    pub fn watch_messages(&self, watches: Vec<MessageWatch>) -> Result<Feed<WatchedMessage>, Error> {
        let watches = MessageWatches::new(watches)?;
        let command = |feed| Command::WatchMessages(feed, watches);
        Ok(Feed::open_with(self, command, self.inner.list.subscribe(), None, Core::watched_changes))
    }
}
