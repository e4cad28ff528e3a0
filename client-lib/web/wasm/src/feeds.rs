//! The feeds and conversations that tabs hold open.
//!
//! A tab numbers its handles itself. Each call of a feed describes the feed, and the first one
//! opens it. So a tab continues with a new engine as if nothing had happened, and gets a whole
//! list.

use std::cell::RefCell;
use std::rc::Rc;

use rove_client_core::client::{Answer, Command, FeedId, Filter, Shows};
use rove_client_core::error::Error;
use rove_client_core::feed::Change;
use rove_client_core::feed::timeline::{End, LINES};
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::limits;

use crate::calls::Call;
use crate::client::Client;
use crate::failure::{Failure, Result};
use crate::io::until;
use crate::show;
use crate::tabs::Tab;
use crate::value::{Value, list, record};

/// Limit of the handles of all tabs. A page has about ten, so more point to a leak.
pub(crate) const MAX_HELD: usize = 1_024;

const FILTERS: [(&str, Filter); 9] = [
    ("all", Filter::All),
    ("unread", Filter::Unread),
    ("direct", Filter::Direct),
    ("groups", Filter::Groups),
    ("requests", Filter::Requests),
    ("declined", Filter::Declined),
    ("anyStanding", Filter::AnyStanding),
    ("archived", Filter::Archived),
    ("favourites", Filter::Favourites),
];

enum Kind {
    /// The tab is on screen.
    Foreground,
    Conversation(ConversationId),
    /// A feed of the core, which arrives as changes.
    Feed(FeedId, Shows),
    // These feeds are short, and arrive whole.
    Summary(ConversationId),
    Presence(Vec<AccountId>),
    State,
}

impl Kind {
    /// Returns the conversation that has to be kept up to date.
    fn conversation(&self) -> Option<ConversationId> {
        match self {
            Self::Conversation(id)
            | Self::Summary(id)
            | Self::Feed(
                _,
                Shows::Timeline(id) | Shows::TimelineAt(id, _) | Shows::Thread(id, _) | Shows::People(id),
            ) => Some(*id),
            _ => None,
        }
    }
}

pub(crate) type Held = Rc<Handle>;

pub(crate) struct Handle {
    tab: u64,
    number: u64,
    kind: Kind,
    /// The result of loading the first items.
    loaded: RefCell<Option<Result<()>>>,
    /// The whole list that the tab has.
    given: RefCell<Option<Value>>,
}

/// Releases one handle of a tab, or all.
pub(crate) fn release(client: &Rc<Client>, tab: &Tab, number: Option<u64>) {
    for held in client.held.take() {
        if held.tab != tab.number || number.is_some_and(|number| number != held.number) {
            client.held.borrow_mut().push(held);
            continue;
        }
        if let Kind::Feed(feed, _) = held.kind {
            client.submit(Command::CloseFeed(feed));
        }
        if let Some(id) = held.kind.conversation() {
            client.submit(Command::Release(id));
        }
    }
    merge(client, false);
    client.changed();
}

/// Tells the core what all tabs together want. Each tab that comes on screen is reported, because
/// the core then checks the connection.
fn merge(client: &Rc<Client>, has_come_on_screen: bool) {
    let (mut is_foreground, mut watched) = (false, Vec::new());
    for held in client.held.borrow().iter().rev() {
        match &held.kind {
            Kind::Foreground => is_foreground = true,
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
    if client.is_foreground.replace(is_foreground) != is_foreground || has_come_on_screen {
        client.submit(Command::Foreground(is_foreground));
    }
    client.submit(Command::Watch(watched));
}

impl Call<'_> {
    /// Handles the calls about handles. Returns `None` for others.
    pub(crate) async fn handles(&self) -> Result<Option<Value>> {
        let (client, args) = (self.client, self.args);
        match self.name {
            "foreground" => _ = self.hold(Kind::Foreground)?,
            "hold" => _ = self.hold(Kind::Conversation(self.conversation()?))?,
            "release" => release(client, self.tab, Some(args.get("handle")?)),
            "next" => {
                let held = self.feed().await?;
                let next = || {
                    if self.find().is_some() { changes(client, &held).map(Ok) } else { Some(Err(Failure::closed())) }
                };
                return client.watch(next).await.map(Some);
            }
            "older" | "newer" => {
                let end = if self.name == "older" { End::Older } else { End::Newer };
                let (count, held) = (args.get::<usize>("count")?.min(LINES), self.feed().await?);
                return Ok(Some(match held.kind {
                    // The list of conversations always begins with the newest one.
                    Kind::Feed(_, Shows::Conversations(..)) if end == End::Newer => true.into(),
                    Kind::Feed(feed, _) => client.call(Command::More(feed, end, count)).await?.into(),
                    _ => Answer::End(true).into(),
                }));
            }
            _ => return Ok(None),
        }
        Ok(Some(Value::Nothing))
    }

    fn find(&self) -> Option<Held> {
        let number = self.args.field("handle").to();
        let is_it = |held: &&Held| held.tab == self.tab.number && Some(held.number) == number;
        self.client.held.borrow().iter().find(is_it).cloned()
    }

    fn hold(&self, kind: Kind) -> Result<Held> {
        let client = self.client;
        if let Some(held) = self.find() {
            return Ok(held);
        }
        if client.held.borrow().len() >= MAX_HELD {
            return Err(
                Error::InvalidArgument("too many feeds and conversations are open; close some".to_owned()).into()
            );
        }
        let (number, loaded, given) = (self.args.get("handle")?, RefCell::default(), RefCell::default());
        let held = Rc::new(Handle { tab: self.tab.number, number, kind, loaded, given });
        client.held.borrow_mut().push(held.clone());
        if let Some(id) = held.kind.conversation() {
            client.submit(Command::Open(id));
        }
        match held.kind {
            Kind::Feed(feed, shows) => client.submit(Command::OpenFeed(feed, shows)),
            Kind::Foreground | Kind::Presence(_) => merge(client, matches!(held.kind, Kind::Foreground)),
            _ => {}
        }
        Ok(held)
    }

    /// Returns the feed of this call when it has its first items. Opens it if it is new.
    async fn feed(&self) -> Result<Held> {
        let held = if let Some(held) = self.find() {
            held
        } else {
            let held = self.hold(self.kind()?)?;
            held.loaded.replace(Some(self.load(&held.kind).await));
            self.client.io.changed();
            held
        };
        // Other kinds of handles never load.
        if matches!(held.kind, Kind::Foreground | Kind::Conversation(_)) {
            return Err(Failure::argument("handle"));
        }
        until(|| held.loaded.borrow().clone()).await?;
        Ok(held)
    }

    fn kind(&self) -> Result<Kind> {
        let (args, id) = (self.args, || self.conversation());
        let shows = match args.get("shows")? {
            "conversations" => Shows::Conversations(args.choice("filter", &FILTERS)?, args.get("items")?),
            "timeline" => match args.get::<Option<Seq>>("position")? {
                Some(seq) => Shows::TimelineAt(id()?, seq),
                None => Shows::Timeline(id()?),
            },
            "thread" => Shows::Thread(id()?, args.get("position")?),
            "people" => Shows::People(id()?),
            "summary" => return Ok(Kind::Summary(id()?)),
            "presence" => return Ok(Kind::Presence(args.get("accounts")?)),
            "state" => return Ok(Kind::State),
            _ => return Err(Failure::argument("shows")),
        };
        Ok(Kind::Feed(FeedId(self.client.io.next_id()), shows))
    }

    /// Loads the first items of a timeline.
    async fn load(&self, kind: &Kind) -> Result<()> {
        let (client, &Kind::Feed(feed, shows)) = (self.client, kind) else { return Ok(()) };
        let items = self.args.get::<Option<usize>>("items")?.unwrap_or(LINES).min(LINES);
        let older = match shows {
            Shows::Timeline(_) | Shows::Thread(..) => items,
            Shows::TimelineAt(id, seq) => {
                client.call(Command::More(feed, End::Newer, items / 2)).await?;
                if !client.core().can_load_before(id, seq) {
                    return Ok(());
                }
                items / 2
            }
            Shows::Conversations(..) | Shows::People(_) => return Ok(()),
        };
        client.call(Command::More(feed, End::Older, older)).await?;
        Ok(())
    }
}

/// Returns what has changed since the last call, as `Changes` of `web/src/feed.ts`.
fn changes(client: &Client, held: &Handle) -> Option<Value> {
    let wall_ms = client.io.wall_ms.get();
    let whole = |items: Value| {
        let is_same = held.given.replace(Some(items.clone())).as_ref() == Some(&items);
        if is_same { Vec::new() } else { vec![splice(0, None, items)] }
    };
    let changes = match &held.kind {
        Kind::Feed(feed, Shows::Conversations(..)) => {
            let changes = client.core.borrow_mut().list_changes(*feed, wall_ms);
            splices(changes, |summary| show::summary(client, summary))
        }
        Kind::Feed(feed, Shows::People(_)) => splices(client.core.borrow_mut().people_changes(*feed), Value::from),
        Kind::Feed(feed, Shows::Timeline(id) | Shows::TimelineAt(id, _) | Shows::Thread(id, _)) => {
            splices(client.core.borrow_mut().timeline_changes(*feed), |item| show::item(*id, item))
        }
        Kind::Summary(id) => whole(list(show::summary_of(client, *id))),
        Kind::Presence(accounts) => whole(show::presence(&client.core(), accounts)),
        Kind::State => whole(list([show::state(client)])),
        Kind::Foreground | Kind::Conversation(_) => Vec::new(),
    };
    let is_newest = if let Kind::Feed(feed, _) = held.kind { client.core().is_newest(feed) } else { true };
    (!changes.is_empty()).then(|| record! { "changes": Value::List(changes), "isNewest": is_newest })
}

fn splices<T>(changes: Vec<Change<T>>, show: impl Fn(T) -> Value) -> Vec<Value> {
    let mut splices = Vec::new();
    for change in changes {
        let (at, remove, insert) = match change {
            Change::Reset(items) => (0, None, items),
            Change::Splice { at, remove, insert } => (at, Some(remove), insert),
        };
        splices.push(splice(at, remove, list(insert.into_iter().map(&show))));
    }
    splices
}

fn splice(at: usize, remove: Option<usize>, insert: Value) -> Value {
    record! { "at": at, "remove": remove, "insert": insert }
}
