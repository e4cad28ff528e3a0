//! The feeds and conversations that tabs hold open.
//!
//! A tab numbers its handles itself. Each call of a feed describes the feed, and the first one
//! opens it. So a tab continues with a new engine as if nothing had happened, and gets a whole
//! list.

use std::cell::RefCell;
use std::rc::Rc;

use rove_client_core::client::{Command, ConversationQuery, FeedId, Shows, streamed_changes};
use rove_client_core::error::Error;
use rove_client_core::feed::timeline::{End, LINES};
use rove_client_core::feed::{Change, FeedState};
use rove_client_core::types::PresenceInfo;
use rove_protocol::limits;

use crate::calls::Call;
use crate::client::Client;
use crate::encryption;
use crate::failure::{Failure, Result};
use crate::handles::{Handle, Held, Kind};
use crate::io::until;
use crate::types::Show;
use crate::types::app::feeds;
use crate::value::{Value, list};

include!(concat!(env!("OUT_DIR"), "/feeds.rs"));

/// Limit of the handles of all tabs. A page has about ten, so more point to a leak.
pub(crate) const MAX_HELD: usize = 1_024;

/// The index of a change, the number of items that it removes, and a list of the new ones.
type Splice = (usize, Option<usize>, Value);

impl Client {
    /// Releases one handle of a tab, or all.
    pub(crate) fn release(self: &Rc<Self>, tab: u64, number: Option<u64>) {
        for held in self.held.take() {
            if held.tab != tab || number.is_some_and(|number| number != held.number) {
                self.held.borrow_mut().push(held);
                continue;
            }
            if let Kind::Feed(feed, _) | Kind::List(feed, _) | Kind::Messages(feed, _) | Kind::Streamed(feed, _) =
                held.kind
            {
                self.submit(Command::CloseFeed(feed));
            }
            if let Some(id) = held.kind.conversation() {
                self.submit(Command::Release(id));
            }
        }
        merge(self, false);
        self.changed();
    }
}

/// Tells the core what all tabs together want. Each tab that comes on screen is reported, because
/// the core then checks the connection.
fn merge(client: &Rc<Client>, has_come_on_screen: bool) {
    let mut is_foreground = false;
    let mut is_listening = false;
    let mut watched = Vec::new();
    for held in client.held.borrow().iter().rev() {
        match &held.kind {
            Kind::Foreground => is_foreground = true,
            Kind::Listening => is_listening = true,
            Kind::Presence(accounts) => {
                for account in accounts {
                    if watched.len() < limits::WATCHED_ACCOUNTS && !watched.contains(account) {
                        watched.push(*account);
                    }
                }
            }
            _ => {}
        }
    }
    client.submit(Command::Listening(is_listening));
    if client.is_foreground.replace(is_foreground) != is_foreground || has_come_on_screen {
        client.submit(Command::Foreground(is_foreground));
    }
    client.submit(Command::Watch(watched));
}

impl Call<'_> {
    /// Waits for the changes of a feed. Also returns its state after them.
    pub(crate) async fn next(&self, handle: u64) -> Result<(Vec<Splice>, FeedState)> {
        let client = self.client;
        let held = self.feed(handle).await?;
        let next = || match self.find(handle) {
            Some(_) => Some(changes(client, &held)).filter(|changes| !changes.is_empty()).map(Ok),
            None => Some(Err(Failure::closed())),
        };
        let changes = client.watch(next).await?;
        Ok((
            changes,
            if let Kind::Feed(feed, _) = held.kind { client.core().feed_state(feed) } else { FeedState::default() },
        ))
    }

    /// Loads more items, and returns whether the feed has reached this end.
    pub(crate) async fn more(&self, handle: u64, end: End, count: usize) -> Result<bool> {
        match self.feed(handle).await?.kind {
            // The list of conversations always begins with the newest one.
            Kind::List(..) if end == End::Newer => Ok(true),
            Kind::Feed(feed, _) | Kind::List(feed, _) => Ok(self.api.more(feed, end, count.min(LINES)).await?),
            _ => Ok(true),
        }
    }

    fn find(&self, number: u64) -> Option<Held> {
        let is_it = |held: &&Held| held.tab == self.tab.number && held.number == number;
        self.client.held.borrow().iter().find(is_it).cloned()
    }

    pub(crate) fn hold(&self, number: u64, kind: Kind) -> Result<Held> {
        let client = self.client;
        if let Some(held) = self.find(number) {
            return Ok(held);
        }
        if client.held.borrow().len() >= MAX_HELD {
            return Err(
                Error::InvalidArgument("too many feeds and conversations are open; close some".to_owned()).into()
            );
        }
        let loaded = RefCell::default();
        let given = RefCell::default();
        let held = Rc::new(Handle { tab: self.tab.number, number, kind, loaded, given });
        client.held.borrow_mut().push(held.clone());
        if let Some(id) = held.kind.conversation() {
            client.submit(Command::Open(id));
        }
        match held.kind {
            Kind::Feed(feed, shows) => client.submit(Command::OpenFeed(feed, shows)),
            Kind::List(feed, ref query) => client.submit(Command::OpenList(feed, query.clone())),
            Kind::Messages(feed, ref watches) => client.submit(Command::WatchMessages(feed, watches.clone())),
            Kind::Streamed(feed, id) => client.submit(Command::WatchStreamed(feed, id)),
            Kind::Foreground | Kind::Listening | Kind::Presence(_) => {
                merge(client, matches!(held.kind, Kind::Foreground));
            }
            _ => {}
        }
        Ok(held)
    }

    /// Returns the feed of this call when it has its first items. Opens it if it is new.
    async fn feed(&self, number: u64) -> Result<Held> {
        let held = if let Some(held) = self.find(number) {
            held
        } else {
            let opening = self.of_feeds(self.args.get("shows")?, self.args)?;
            let (kind, items) = opening.ok_or_else(|| Failure::argument("shows"))?;
            let held = self.hold(number, kind)?;
            let loaded = match held.kind {
                Kind::Feed(feed, shows) => self.api.load_feed(feed, shows, items.min(LINES)).await,
                _ => Ok(()),
            };
            held.loaded.replace(Some(loaded.map_err(Failure::from)));
            self.client.io.changed();
            held
        };
        // Other kinds of handles never load.
        if matches!(held.kind, Kind::Foreground | Kind::Listening | Kind::Conversation(_)) {
            return Err(Failure::argument("handle"));
        }
        until(|| held.loaded.borrow().clone()).await?;
        Ok(held)
    }

    /// Describes a new feed of conversations.
    fn matching(&self, query: ConversationQuery) -> (Kind, usize) {
        (Kind::List(FeedId(self.client.io.next_id()), Box::new(query)), 0)
    }

    /// Describes a new feed of the core, which begins with about `items` items.
    fn list(&self, shows: Shows, items: usize) -> (Kind, usize) {
        (Kind::Feed(FeedId(self.client.io.next_id()), shows), items)
    }
}

/// Returns what has changed since the last call.
fn changes(client: &Client, held: &Handle) -> Vec<Splice> {
    let mut items = Vec::new();
    match &held.kind {
        Kind::List(feed, _) | Kind::Feed(feed, Shows::Conversations(..)) => {
            let changes = client.core.borrow_mut().list_changes(*feed, client.io.wall_ms.get());
            return splices(changes, |summary| Show::<feeds::conversations>::show(&client.entry(summary)));
        }
        Kind::Feed(feed, Shows::People(_)) => {
            let changes = client.core.borrow_mut().people_changes(*feed);
            return splices(changes, |person| Show::<feeds::people>::show(&person));
        }
        Kind::Feed(
            feed,
            Shows::Timeline(id) | Shows::TimelineAt(id, _) | Shows::Thread(id, _) | Shows::Unread(id, _),
        ) => {
            let changes = client.core.borrow_mut().timeline_changes(*feed);
            return splices(changes, |item| Show::<feeds::timeline>::show(&(*id, &item, &client.core)));
        }
        Kind::Feed(feed, Shows::Signals(_)) => {
            while let Some(signal) = client.core.borrow_mut().next_signal(*feed) {
                items.push(Show::<feeds::signals>::show(&signal));
            }
            return unless_empty(items);
        }
        Kind::Feed(feed, Shows::TotalUnread) => {
            items.extend(client.core.borrow_mut().new_total(*feed).as_ref().map(Show::<feeds::total_unread>::show));
            return unless_empty(items);
        }
        Kind::Messages(feed, _) => {
            let changes = client.core.borrow_mut().watched_changes(*feed);
            return splices(changes, |message| Show::<feeds::messages>::show(&(&message, &client.core)));
        }
        Kind::Streamed(feed, _) => {
            let changes = streamed_changes(&mut client.core.borrow_mut(), *feed);
            return splices(changes, |message| Show::<feeds::streamed>::show(&message));
        }
        Kind::Summary(id) => {
            if let Some(summary) = client.summary(*id) {
                items.push(Show::<feeds::summary>::show(&client.entry(summary)));
            }
        }
        Kind::Presence(accounts) => {
            let core = client.core();
            for (account, status, last_seen_ms) in core.presence().iter().filter(|(of, ..)| accounts.contains(of)) {
                let info = PresenceInfo { status, last_seen_ms, profile_status: core.status(account).cloned() };
                items.push(Show::<feeds::presence>::show(&(account, &info)));
            }
        }
        Kind::State => items.push(Show::<feeds::state>::show(&*client.state.borrow())),
        Kind::Encryption => {
            let core = client.core();
            let state = (
                encryption::status(&core),
                core.changed_identities(),
                core.key_warning(),
                core.trust().verified_accounts(),
            );
            items.push(Show::<feeds::encryption>::show(&state));
        }
        Kind::Foreground | Kind::Listening | Kind::Conversation(_) => return Vec::new(),
    }
    let items = Value::List(items);
    let is_same = held.given.replace(Some(items.clone())).as_ref() == Some(&items);
    if is_same { Vec::new() } else { vec![(0, None, items)] }
}

/// Returns a change that replaces the whole list, if there are items.
fn unless_empty(items: Vec<Value>) -> Vec<Splice> {
    if items.is_empty() { Vec::new() } else { vec![(0, None, Value::List(items))] }
}

fn splices<T>(changes: Vec<Change<T>>, show: impl Fn(T) -> Value) -> Vec<Splice> {
    let mut splices = Vec::new();
    for change in changes {
        let (at, remove, insert) = match change {
            Change::Reset(items) => (0, None, items),
            Change::Splice { at, remove, insert } => (at, Some(remove), insert),
        };
        splices.push((at, remove, list(insert.into_iter().map(&show))));
    }
    splices
}
