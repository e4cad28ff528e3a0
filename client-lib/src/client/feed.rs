//! Feeds: lists that an app receives as changes.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use rove_client_core::client::{Client as Core, Command, ConversationQuery, FeedId, Shows};
use rove_client_core::feed::timeline::End;
use rove_client_core::feed::{Change, FeedState};
use rove_client_core::messages::timeline::TimelineItem;
use rove_client_core::types::{ConnectionState, ConversationSummary, Person, Version};
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::registry::ErrorCode;
use tokio::sync::watch;

use super::{Client, Conversation};
use crate::Error;
use crate::system::wall_ms;

/// A list that an app shows: the conversations, the timeline of one conversation, or its members.
///
/// The app keeps a list of its own and applies the changes to it. If an item changes several times
/// before the app asks, the app receives only the last state. So a slow screen costs no memory.
///
/// Clones share the same feed, so an app can scroll with one clone while another one waits for
/// changes. Each change is returned once, to one of the clones.
///
/// ```no_run
/// # async fn run(conversation: rove_client::Conversation) -> Result<(), rove_client::Error> {
/// let mut items = Vec::new();
/// let mut timeline = conversation.timeline(50).await?;
/// loop {
///     for change in timeline.next().await? {
///         change.apply(&mut items);
///     }
///     println!("{} messages on the screen", items.len());
/// }
/// # }
/// ```
pub struct Feed<T> {
    open: Arc<Open>,
    version: watch::Receiver<Version>,
    take: fn(&mut Core, FeedId) -> Vec<Change<T>>,
    state: FeedState,
}

impl<T> Clone for Feed<T> {
    fn clone(&self) -> Self {
        let open = self.open.clone();
        let version = self.version.clone();
        Self { open, version, take: self.take, state: self.state }
    }
}

/// Closes the feed on drop.
struct Open {
    client: Client,
    id: FeedId,
    /// Keeps the conversation open while the feed exists.
    _conversation: Option<Conversation>,
}

impl Drop for Open {
    fn drop(&mut self) {
        self.client.inner.submit(Command::CloseFeed(self.id));
    }
}

impl<T> fmt::Debug for Feed<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Feed").field("id", &self.open.id).finish_non_exhaustive()
    }
}

impl<T> Feed<T> {
    pub(super) fn open(
        client: &Client,
        shows: Shows,
        version: watch::Receiver<Version>,
        conversation: Option<Conversation>,
        take: fn(&mut Core, FeedId) -> Vec<Change<T>>,
    ) -> Self {
        Self::open_with(client, |id| Command::OpenFeed(id, shows), version, conversation, take)
    }

    pub(super) fn open_with(
        client: &Client,
        command: impl FnOnce(FeedId) -> Command,
        version: watch::Receiver<Version>,
        conversation: Option<Conversation>,
        take: fn(&mut Core, FeedId) -> Vec<Change<T>>,
    ) -> Self {
        static LAST: AtomicU64 = AtomicU64::new(0);
        let id = FeedId(LAST.fetch_add(1, Ordering::Relaxed));
        client.inner.submit(command(id));
        Self {
            open: Arc::new(Open { client: client.clone(), id, _conversation: conversation }),
            version,
            take,
            state: FeedState::default(),
        }
    }

    /// Waits for changes. The first change contains the whole list. If the future is dropped, the
    /// next call returns the changes.
    ///
    /// # Errors
    /// [`Error::Closed`] if the client is closed and all changes were returned.
    pub async fn next(&mut self) -> Result<Vec<Change<T>>, Error> {
        let inner = &self.open.client.inner;
        let mut connection = inner.connection.subscribe();
        loop {
            let closed = match &*connection.borrow_and_update() {
                ConnectionState::Closed { code } => Some(*code),
                _ => None,
            };
            self.version.borrow_and_update();
            let changes = {
                let mut core = inner.client_now();
                let changes = (self.take)(&mut core, self.open.id);
                self.state = core.feed_state(self.open.id);
                changes
            };
            if !changes.is_empty() {
                return Ok(changes);
            }
            if let Some(code) = closed {
                return Err(Error::Closed(code));
            }
            let changed = tokio::select! {
                changed = self.version.changed() => changed,
                changed = connection.changed() => changed,
            };
            changed.map_err(|_| Error::Closed(ErrorCode::None))?;
        }
    }

    /// Returns whether the list contains the newest item. If it does, new items appear
    /// automatically.
    ///
    /// If the user has scrolled far back in a timeline, a new timeline is the quickest way to the
    /// newest message.
    pub fn is_newest(&self) -> bool {
        self.state.is_newest
    }

    /// Returns the state of the list after the last changes: whether a timeline has older items,
    /// and its first unread message.
    pub fn state(&self) -> FeedState {
        self.state
    }

    fn more(&self, end: End, items: usize) -> impl Future<Output = Result<bool, Error>> + Send + use<T> {
        let open = self.open.clone();
        async move { open.client.api().more(open.id, end, items).await }
    }
}

impl Client {
    /// Returns the seq from which a conversation, or the thread of this root, has unread messages.
    pub fn unread_from(&self, conversation: ConversationId, thread: Option<Seq>) -> Option<Seq> {
        self.inner.client_listing(conversation).unread_from(conversation, thread)
    }
}

impl Feed<ConversationSummary> {
    pub(crate) fn conversations(client: &Client, shows: Shows) -> Self {
        let version = client.inner.list.subscribe();
        Self::open(client, shows, version, None, |core, id| core.list_changes(id, wall_ms()))
    }

    pub(crate) fn matching(client: &Client, query: ConversationQuery) -> Self {
        let command = |id| Command::OpenList(id, Box::new(query));
        let version = client.inner.list.subscribe();
        Self::open_with(client, command, version, None, |core, id| core.list_changes(id, wall_ms()))
    }

    /// Extends the list by up to `conversations` conversations. Returns whether the list is then
    /// complete.
    ///
    /// # Errors
    /// [`Error::Closed`] if the client is closed.
    pub fn older(&self, conversations: usize) -> impl Future<Output = Result<bool, Error>> + Send + use<> {
        self.more(End::Older, conversations)
    }
}

impl Feed<TimelineItem> {
    /// Opens a timeline, and loads its first items.
    pub(crate) async fn timeline(conversation: &Conversation, shows: Shows, items: usize) -> Result<Self, Error> {
        let client = &conversation.client;
        let feed =
            Self::open(client, shows, conversation.updates(), Some(conversation.clone()), Core::timeline_changes);
        client.api().load_feed(feed.open.id, shows, items).await?;
        Ok(feed)
    }

    /// Loads up to `items` older items from the store and the server. Returns whether the list
    /// contains the first item of the conversation.
    ///
    /// A timeline has at most 1,000 items. If there are more, the newest ones are removed, and
    /// [`Feed::newer`] loads them again.
    ///
    /// # Errors
    /// - [`Error::Timeout`] if there is no connection.
    /// - [`Error::Server`] if the server refuses, with its reason.
    /// - [`Error::Store`] if the store fails.
    pub fn older(&self, items: usize) -> impl Future<Output = Result<bool, Error>> + Send + use<> {
        self.more(End::Older, items)
    }

    /// Loads up to `items` newer items, after a jump or [`Feed::older`]. Returns whether the
    /// list contains the newest item. If it does, new items appear automatically.
    pub fn newer(&self, items: usize) -> impl Future<Output = Result<bool, Error>> + Send + use<> {
        self.more(End::Newer, items)
    }
}

impl Feed<Person> {
    pub(crate) fn people(conversation: &Conversation) -> Self {
        let client = &conversation.client;
        let shows = Shows::People(conversation.id());
        Self::open(client, shows, conversation.updates(), Some(conversation.clone()), Core::people_changes)
    }
}
