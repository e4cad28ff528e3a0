//! Feeds: lists that an app receives as changes.
//!
//! An app may cancel a call after the changes were taken from the feed. So each set of changes has
//! a number, and the next call contains the number of the last set that the app has applied:
//!
//! - If the app lacks one set, it receives that set again.
//! - If it lacks more, it receives the whole list. So a new loop starts with the current list.
//!
//! An app with one loop sees every number, whichever calls it cancels.

use std::sync::Arc;

use futures::FutureExt as _;
use parking_lot::Mutex;
use rove_client::{Change, Client, Feed, FeedState};
use tokio_util::sync::CancellationToken;

use crate::error::RoveError;
use crate::runtime::{run, wait};
use crate::slot::Slot;
use crate::types::app::{ConversationSummary, Person, StreamedMessage, TimelineItem, TotalUnread, WatchedMessage};
use crate::types::{ConversationId, Show, entry, take};

/// A feed, with the changes that the app may not have applied yet.
struct Open<T> {
    /// Used to load more items while another call waits for changes.
    feed: Slot<Feed<T>>,
    /// Has the parts of a summary or an item that the feed lacks.
    client: Slot<Client>,
    given: Mutex<Given<T>>,
    /// Held by the call that waits for new changes. Other calls can still return existing ones.
    waiting: tokio::sync::Mutex<()>,
    closed: CancellationToken,
}

struct Given<T> {
    /// The number of the newest set of changes.
    number: i64,
    /// The newest set of changes.
    changes: Vec<Change<T>>,
    /// The list after all changes.
    items: Vec<T>,
    state: FeedState,
    /// The newest set has changed since a call received it. So two loops with its number may have
    /// different lists.
    amended: bool,
}

/// The number of the changes, the changes, and the state after them.
type Numbered<T> = (i64, Vec<Change<T>>, FeedState);

impl<T: Clone> Given<T> {
    fn new() -> Self {
        Self { number: 0, changes: Vec::new(), items: Vec::new(), state: FeedState::default(), amended: false }
    }

    fn apply(&mut self, changes: Vec<Change<T>>, state: FeedState) {
        for change in changes {
            change.apply(&mut self.items);
        }
        self.state = state;
    }

    fn add(&mut self, changes: Vec<Change<T>>, state: FeedState) {
        self.apply(changes.clone(), state);
        self.number += 1;
        self.changes = if std::mem::take(&mut self.amended) { self.whole() } else { changes };
    }

    /// Adds changes for a call that has received nothing. It may repeat a cancelled call, so the
    /// newest set keeps its number.
    fn add_for_first_call(&mut self, changes: Vec<Change<T>>, state: FeedState) {
        if self.number == 0 {
            return self.add(changes, state);
        }
        self.apply(changes, state);
        (self.changes, self.amended) = (self.whole(), true);
    }

    /// Returns the changes after the set `received`. `None` if there are none.
    fn lacking(&mut self, received: i64) -> Option<Numbered<T>> {
        if self.amended && self.number == received {
            self.add(Vec::new(), self.state);
        }
        let changes = || if self.number == received.saturating_add(1) { self.changes.clone() } else { self.whole() };
        (self.number != received).then(|| (self.number, changes(), self.state))
    }

    fn whole(&self) -> Vec<Change<T>> {
        vec![Change::Reset(self.items.clone())]
    }
}

impl<T: Clone + Send + 'static> Open<T> {
    fn new(feed: Feed<T>, client: Client) -> Arc<Self> {
        Arc::new(Self {
            feed: Slot::new("the feed", feed),
            client: Slot::new("the feed", client),
            given: Mutex::new(Given::new()),
            waiting: tokio::sync::Mutex::new(()),
            closed: CancellationToken::new(),
        })
    }

    /// Waits for the changes after the set `received`. Returns `None` if the feed or the client is
    /// closed.
    async fn next(self: Arc<Self>, received: i64) -> Result<Option<Numbered<T>>, RoveError> {
        let closed = self.closed.clone();
        let next = async move {
            if received == 0 {
                self.catch_up();
            }
            if let Some(lacking) = self.lacking(received) {
                return Ok(Some(lacking));
            }
            let _waiting = self.waiting.lock().await;
            // Another call may have received changes while this one waited for the lock.
            if let Some(lacking) = self.lacking(received) {
                return Ok(Some(lacking));
            }
            let Ok(mut feed) = self.feed.get() else { return Ok(None) };
            match feed.next().await.map_err(RoveError::from) {
                Ok(changes) => self.given.lock().add(changes, feed.state()),
                // The state of the connection shows the reason.
                Err(RoveError::Closed { .. } | RoveError::LoggedOut { .. }) => return Ok(None),
                Err(error) => return Err(error),
            }
            Ok(self.lacking(received))
        };
        wait(async move { closed.run_until_cancelled(next).await.unwrap_or(Ok(None)) }).await
    }

    /// Takes the changes that came while no call was waiting. An error is left to the next wait.
    fn catch_up(&self) {
        if let (Ok(_waiting), Ok(mut feed)) = (self.waiting.try_lock(), self.feed.get())
            && let Some(Ok(changes)) = feed.next().now_or_never()
        {
            self.given.lock().add_for_first_call(changes, feed.state());
        }
    }

    fn lacking(&self, received: i64) -> Option<Numbered<T>> {
        self.given.lock().lacking(received)
    }

    fn close(&self) {
        self.feed.take();
        self.client.take();
        self.closed.cancel();
    }
}

/// Defines the feed for one type of item, because UniFFI has no generic types. `$show` makes an
/// item from the client, the feed's value of the type `$place`, and an item of the core.
macro_rules! feed {
    ($(#[doc = $doc:literal])+ $feed:ident, $changes:ident, $change:ident, $item:ident, $place:ty, $show:expr) => {
        /// A change of a list. Apply changes in the order in which they arrive.
        #[derive(Debug, Clone, PartialEq, Eq, uniffi::Enum)]
        pub enum $change {
            /// Replaces the whole list.
            Reset { items: Vec<$item> },
            /// Replaces `remove` items, starting at the index `at`.
            Splice { at: i32, remove: i32, insert: Vec<$item> },
        }

        impl $change {
            fn new(change: Change<rove_client::$item>, client: &Client, place: $place) -> Self {
                match change.map(|item| $show(client, place, item)) {
                    Change::Reset(items) => Self::Reset { items },
                    Change::Splice { at, remove, insert } => {
                        Self::Splice { at: at.show(), remove: remove.show(), insert }
                    }
                }
            }
        }

        /// A set of changes to apply together.
        #[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
        pub struct $changes {
            /// Pass it to the next call to confirm these changes.
            pub number: i64,
            pub changes: Vec<$change>,
            /// Whether the list contains the newest item. If it does, new items appear
            /// automatically.
            pub is_newest: bool,
            /// True if this is a timeline in which `older` can load more.
            #[uniffi(default = false)]
            pub has_older: bool,
            /// The id of the message at which `unread_timeline` has opened. It stays once read.
            #[uniffi(default = None)]
            pub first_unread: Option<String>,
        }

        $(#[doc = $doc])+
        #[derive(uniffi::Object)]
        pub struct $feed {
            open: Arc<Open<rove_client::$item>>,
            place: $place,
        }

        impl $feed {
            pub(crate) fn new(feed: Feed<rove_client::$item>, client: Client, place: $place) -> Arc<Self> {
                Arc::new(Self { open: Open::new(feed, client), place })
            }
        }

        impl Drop for $feed {
            fn drop(&mut self) {
                self.open.close();
            }
        }

        #[uniffi::export]
        impl $feed {
            /// Waits for changes. `received` is the number of the last changes that the app has
            /// applied. With 0, the first change contains the whole list. Returns nothing if the
            /// feed or the client is closed.
            pub async fn next(&self, received: i64) -> Result<Option<$changes>, RoveError> {
                let next = self.open.clone().next(received).await?;
                let Ok(client) = self.open.client.get() else { return Ok(None) };
                Ok(next.map(|(number, changes, state)| $changes {
                    number,
                    changes: changes.into_iter().map(|change| $change::new(change, &client, self.place)).collect(),
                    is_newest: state.is_newest,
                    has_older: state.has_older,
                    first_unread: state.first_unread.map(|id| id.to_string()),
                }))
            }

            /// Closes the feed.
            pub fn close(&self) {
                self.open.close();
            }
        }
    };
}

feed! {
    /// The list of conversations: favourites first, then by the newest message.
    ConversationFeed, ConversationChanges, ConversationChange, ConversationSummary, (),
    |client, (), summary| entry(client, summary).show()
}

feed! {
    /// The timeline of a conversation, oldest item first. Own messages that are not posted yet are
    /// at the end.
    TimelineFeed, TimelineChanges, TimelineChange, TimelineItem, ConversationId,
    |client: &Client, id: ConversationId, item: rove_client::TimelineItem| (id, &item, client).show()
}

feed! {
    /// The other members of a conversation: how far they have received and read, and whether they
    /// are typing.
    PeopleFeed, PeopleChanges, PeopleChange, Person, (),
    |_, (), person: rove_client::Person| person.show()
}

feed! {
    /// A list with one item: what is unread in all conversations.
    UnreadFeed, UnreadChanges, UnreadChange, TotalUnread, (),
    |_, (), total: rove_client::TotalUnread| total.show()
}

feed! {
    /// The watched messages that were loaded or are gone.
    MessageFeed, MessageChanges, MessageChange, WatchedMessage, (),
    |client: &Client, (), message: rove_client::WatchedMessage| (&message, client).show()
}

feed! {
    /// The messages that the app's backend is still writing, oldest first.
    StreamedFeed, StreamedChanges, StreamedChange, StreamedMessage, (),
    |_, (), message: rove_client::StreamedMessage| message.show()
}

#[uniffi::export]
impl ConversationFeed {
    /// Extends the list by up to `items` conversations; it starts with 100. Returns whether the
    /// list is then complete.
    pub async fn older(&self, items: i32) -> Result<bool, RoveError> {
        run(self.open.feed.get()?.older(take(&items)?)).await
    }
}

#[uniffi::export]
impl TimelineFeed {
    /// Loads up to `items` older items from this device and the server. Returns whether the list
    /// contains the first item of the conversation.
    ///
    /// The list has at most 1,000 items. If there are more, the newest ones are removed, and
    /// `newer` loads them again.
    pub async fn older(&self, items: i32) -> Result<bool, RoveError> {
        run(self.open.feed.get()?.older(take(&items)?)).await
    }

    /// Loads up to `items` newer items, after `timeline_at` or `older`. Returns whether the list
    /// contains the newest item.
    pub async fn newer(&self, items: i32) -> Result<bool, RoveError> {
        run(self.open.feed.get()?.newer(take(&items)?)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Tries every order of six steps: a new item, or a call of a loop, which may be cancelled.
    #[test]
    fn loops_get_the_right_list_and_a_single_one_gets_every_number() {
        for mut steps in 0..5_usize.pow(6) {
            let mut given = Given::new();
            let mut items = Vec::new();
            let mut pending = vec![Change::Reset(Vec::new())];
            let mut loops = [(0, Vec::new()), (0, Vec::new())];
            let mut single = true;
            for item in 0..6 {
                let step = steps % 5 / 2;
                let cancelled = steps % 5 % 2 == 1;
                steps /= 5;
                let Some((received, list)) = loops.get_mut(step) else {
                    pending.push(Change::Splice { at: items.len(), remove: 0, insert: vec![item] });
                    items.push(item);
                    continue;
                };
                single &= step == 0;
                if *received == 0 && !pending.is_empty() {
                    given.add_for_first_call(std::mem::take(&mut pending), FeedState::default());
                }
                if given.lacking(*received).is_none() && !pending.is_empty() {
                    given.add(std::mem::take(&mut pending), FeedState::default());
                }
                match given.lacking(*received) {
                    None => assert_eq!(*list, items),
                    Some(_) if cancelled => {}
                    Some((number, changes, _)) => {
                        assert!(!single || number == *received + 1, "{number} follows {received}");
                        for change in changes {
                            change.apply(list);
                        }
                        assert_eq!(list, if *received == 0 { &items } else { &given.items });
                        *received = number;
                    }
                }
            }
        }
    }
}
