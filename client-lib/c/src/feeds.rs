//! The feeds of `rove-client`, and its other changing values, as changes of lists of values.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures::stream::{self, LocalBoxStream};
use futures::{Stream, StreamExt as _};
use rove_client::ids::AccountId;
use rove_client::{
    Change, Client, ConnectionState, Conversation, ConversationQuery, Error, FeedState, MessageWatch, Outage,
    TimelineItem,
};
use rove_client_core::feed::timeline::End;
use tokio::sync::{Mutex, watch};

use crate::device::{Demand, Device};
use crate::failure::{Failure, Result};
use crate::types::app::feeds;
use crate::types::{LocalFuture, Show, entry};
use crate::value::{self, Value};

/// How often the feed `encryption` looks at the keys. The client announces no change of them, and
/// 1 s is quick enough for a warning.
const LOOK_AT_KEYS: Duration = Duration::from_secs(1);

/// Each splice has an index, the number of items that it removes, and a list of the new ones.
pub(crate) type Changes = (Vec<(usize, Option<usize>, Value)>, FeedState);

/// The state of the connection, when it began in milliseconds of the Unix epoch, and its outage.
pub(crate) type State = (ConnectionState, u64, Option<Outage>);

type Loading = LocalFuture<'static, std::result::Result<bool, Error>>;

pub(crate) struct Feed {
    changes: Mutex<LocalBoxStream<'static, Result<Changes>>>,
    /// Returns nothing if the feed has no more items at that end.
    more: Box<dyn Fn(End, usize) -> Option<Loading>>,
}

impl Feed {
    fn new(changes: impl Stream<Item = Result<Changes>> + 'static) -> Self {
        Self { changes: Mutex::new(changes.fuse().boxed_local()), more: Box::new(|_, _| None) }
    }

    /// Waits for changes. If the future is dropped, the next call returns them.
    pub(crate) async fn next(&self) -> Result<Changes> {
        self.changes.lock().await.next().await.unwrap_or_else(|| Err(Failure::closed()))
    }

    /// Loads more items, and returns whether the feed has reached this end.
    pub(crate) async fn more(&self, end: End, count: usize) -> Result<bool> {
        let Some(loading) = (self.more)(end, count) else { return Ok(true) };
        Ok(loading.await?)
    }
}

pub(crate) fn list<T: 'static>(feed: rove_client::Feed<T>, show: impl Fn(&T) -> Value + 'static) -> Feed {
    Feed::new(stream::try_unfold((feed, show), async |(mut feed, show)| {
        let splice = |change| match change {
            Change::Reset(items) => (0, None, value::list(items.iter().map(&show))),
            Change::Splice { at, remove, insert } => (at, Some(remove), value::list(insert.iter().map(&show))),
        };
        let splices = feed.next().await?.into_iter().map(splice).collect();
        Ok(Some(((splices, feed.state()), (feed, show))))
    }))
}

pub(crate) fn conversations(client: &Client, query: ConversationQuery) -> Feed {
    let client = client.clone();
    let feed = client.find_conversations(query);
    let shown = list(feed.clone(), move |it| Show::<feeds::conversations>::show(&entry(&client, it.clone())));
    // The list always begins with the newest conversation.
    let more = move |end, count| (end == End::Older).then(|| Box::pin(feed.older(count)) as Loading);
    Feed { more: Box::new(more), ..shown }
}

pub(crate) async fn timeline(
    chat: Conversation,
    open: impl AsyncFnOnce(&Conversation) -> std::result::Result<rove_client::Feed<TimelineItem>, Error>,
) -> Result<Feed> {
    let feed = open(&chat).await?;
    let shown = list(feed.clone(), move |item| Show::<feeds::timeline>::show(&(chat.id(), item, chat.client())));
    let more = move |end, count| match end {
        End::Older => Some(Box::pin(feed.older(count)) as Loading),
        End::Newer => Some(Box::pin(feed.newer(count)) as Loading),
    };
    Ok(Feed { more: Box::new(more), ..shown })
}

pub(crate) fn messages(client: &Client, watches: Vec<MessageWatch>) -> Result<Feed> {
    let client = client.clone();
    Ok(list(client.watch_messages(watches)?, move |message| Show::<feeds::messages>::show(&(message, &client))))
}

pub(crate) fn signals(chat: &Conversation) -> Feed {
    Feed::new(stream::try_unfold(chat.signals(), async |mut signals| {
        let signal = Show::<feeds::signals>::show(&signals.next().await?);
        Ok(Some((replacing(vec![signal]), signals)))
    }))
}

pub(crate) fn summary(chat: Conversation) -> Feed {
    let client = chat.client().clone();
    whole(&client, updates(client.list_updates()), move || {
        let shown = chat.summary().map(|summary| Show::<feeds::summary>::show(&entry(chat.client(), summary)));
        shown.into_iter().collect()
    })
}

pub(crate) fn presence(device: &Arc<Device>, accounts: Vec<AccountId>) -> Result<Feed> {
    let guard = device.demand(Demand::Presence(accounts.clone()));
    let known = device.client.presence()?;
    Ok(whole(&device.client, updates(known.clone()), move || {
        let _while_open = &guard;
        let known = known.borrow().clone();
        let own = known.iter().filter(|(account, _)| accounts.contains(account));
        own.map(|(account, info)| Show::<feeds::presence>::show(&(*account, info))).collect()
    }))
}

pub(crate) fn state(client: &Client) -> Feed {
    let read = client.clone();
    let last = RefCell::new(state_of(client));
    whole(client, stream::pending(), move || {
        let now = state_of(&read);
        let mut last = last.borrow_mut();
        // The time alone is no change.
        if (&now.0, &now.2) != (&last.0, &last.2) {
            *last = now;
        }
        vec![Show::<feeds::state>::show(&*last)]
    })
}

pub(crate) fn state_of(client: &Client) -> State {
    let state = client.state().borrow().clone();
    // The outage may be a moment ahead of the state.
    let is_trying = matches!(state, ConnectionState::Connecting | ConnectionState::Disconnected { .. });
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    (state, u64::try_from(now.as_millis()).unwrap_or(0), if is_trying { client.outage() } else { None })
}

pub(crate) fn encryption(client: &Client) -> Feed {
    let read = client.clone();
    whole(client, stream::repeat(LOOK_AT_KEYS).then(tokio::time::sleep), move || {
        let verified = read.verified_accounts().iter().map(|info| info.account).collect();
        let state = (read.device_keys(), read.changed_identities(), read.key_warning(), verified);
        vec![Show::<feeds::encryption>::show(&state)]
    })
}

/// Yields once for each later change.
fn updates<T>(mut receiver: watch::Receiver<T>) -> impl Stream<Item = ()> {
    receiver.mark_unchanged();
    stream::unfold(receiver, async |mut receiver| receiver.changed().await.ok().map(|()| ((), receiver)))
}

/// Returns a feed that reads its short list again after each of `reasons`, and after each change of
/// the connection. It ends after the client has closed.
fn whole(client: &Client, reasons: impl Stream<Item = ()> + 'static, read: impl Fn() -> Vec<Value> + 'static) -> Feed {
    let state = client.state();
    let reasons = stream::select(reasons, updates(client.state())).boxed_local();
    Feed::new(stream::unfold((state, reasons, read, None), async |(state, mut reasons, read, given)| {
        loop {
            let is_closed = matches!(*state.borrow(), ConnectionState::Closed { .. });
            let list = read();
            if given.as_ref() != Some(&list) {
                return Some((Ok(replacing(list.clone())), (state, reasons, read, Some(list))));
            }
            if is_closed {
                return None;
            }
            reasons.next().await?;
        }
    }))
}

fn replacing(items: Vec<Value>) -> Changes {
    (vec![(0, None, Value::List(items))], FeedState::default())
}
