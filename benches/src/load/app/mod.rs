//! A chat app without a screen, on the real client core.
//!
//! The core makes all decisions, so the server gets what it gets from users: an open inbox, marks,
//! typing, presence and heartbeats. Only the shell is lighter than that of `rove-client`: an app is
//! a value without tasks or locks, so that 10,000 of them fit beside the server.
//!
//! An app works only while [`App::step`], [`until`] or [`during`] is awaited.

mod network;
mod store;

use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant, SystemTime};

use rove_client_core::client::{
    Action, Answer, CallId, Client, Command, Event, FeedId, Filter, INITIAL_EVENTS, Now, OUTBOX_POSTS, Options, Shows,
};
use rove_client_core::connection::carriers::{Carriers, QUIC_RETRY_MS};
use rove_client_core::outbox::{Draft, Outcome};
use rove_client_core::requests::reconnect::CAP_MS;
use rove_client_core::storage::store::{AccountRow, Loaded};
use rove_client_core::types::{Carrier, ConversationSummary};
use rove_kit::random::Random;
use rove_protocol::ids::{ConversationId, Seq, WriterId};
use rove_protocol::message::{Body as _, Event as LogEvent};
use rove_protocol::registry::EventKind;
use tokio::time::Sleep;

use super::accounts::Credentials;
use super::error::LoadError;
use super::session::Dialer;
use network::Network;
use store::Store;

/// Time limit of [`until`]. It is far longer than any measured time, also in a debug build.
const TIMEOUT: Duration = Duration::from_secs(90);
const LIST: FeedId = FeedId(0);
/// Rows of the conversation list: a few screens.
const LIST_ROWS: usize = 50;
/// The shown events of a conversation that [`App::forget_old_events`] keeps: a few screens.
const KEPT_EVENTS: u64 = 100;

/// One device of one account. It connects by itself, and keeps its conversation list up to date.
pub struct App {
    core: Client,
    network: Network,
    store: Store,
    /// Events for the core. Each pass adds at most a few for each stream.
    events: VecDeque<Event>,
    started: Instant,
    timer: Pin<Box<Sleep>>,
    /// The time for which `timer` is set.
    wake_ms: Option<u64>,
    random: Random,
    last_call: u64,
    /// The answer to the last command.
    answer: Option<Answer>,
    list: Vec<ConversationSummary>,
    /// The conversation on the screen, and the last seq that [`App::next_message`] has passed.
    screen: (ConversationId, Seq),
    /// The same for the conversations that were on the screen before.
    left_at: BTreeMap<ConversationId, Seq>,
    typing_notices: u64,
}

impl App {
    /// Creates a device with an empty store, which connects to the node of `dialer`.
    pub fn new(credentials: &Credentials, dialer: Arc<Dialer>) -> Result<Self, LoadError> {
        let options = Options {
            name: "rove-bench".to_owned(),
            nodes: vec![dialer.server().to_string()],
            foreground: true,
            outbox_posts: OUTBOX_POSTS,
            initial_events: INITIAL_EVENTS,
            max_backoff_ms: CAP_MS,
            carriers: Carriers::Only(Carrier::Quic),
            quic_retry_ms: QUIC_RETRY_MS,
        };
        let account = AccountRow {
            account: credentials.account,
            device: credentials.device,
            secret: credentials.secret.clone(),
            // Sessions need no token, but an empty one means that the device is revoked.
            refresh_token: "unused".to_owned(),
            ..AccountRow::default()
        };
        let mut random = Random::of(wall_ms(), credentials.device.0);
        let loaded = Loaded { account: Some(account), writer: WriterId(random.bytes()), ..Loaded::default() };
        let mut app = Self {
            core: Client::new(options, loaded),
            network: Network::new(dialer),
            store: Store::default(),
            events: VecDeque::new(),
            started: Instant::now(),
            timer: Box::pin(tokio::time::sleep(Duration::ZERO)),
            wake_ms: None,
            random,
            last_call: 0,
            answer: None,
            list: Vec::new(),
            screen: (ConversationId([0; 16]), Seq(0)),
            left_at: BTreeMap::new(),
            typing_notices: 0,
        };
        app.command(Command::OpenFeed(LIST, Shows::Conversations(Filter::All, LIST_ROWS)))?;
        app.command(Command::Start)?;
        Ok(app)
    }

    pub fn core(&self) -> &Client {
        &self.core
    }

    /// Returns the conversation list as the screen shows it, newest first.
    pub fn list(&self) -> &[ConversationSummary] {
        &self.list
    }

    /// Returns the answer to the last command, once it is there.
    pub fn answer(&self) -> Option<&Answer> {
        self.answer.as_ref()
    }

    /// Whether the app has a session, and all changes from before it.
    pub fn is_synced(&self) -> bool {
        self.core.session_id().is_some() && self.core.is_up_to_date()
    }

    /// Returns the bytes of all streams so far, in both directions.
    pub fn stream_bytes(&self) -> u64 {
        self.network.stream_bytes()
    }

    /// Returns how often the screen has begun to show that somebody is typing.
    pub fn typing_notices(&self) -> u64 {
        self.typing_notices
    }

    /// Gives a command to the core. If it fails later, [`App::step`] returns the error.
    pub fn command(&mut self, command: Command) -> Result<(), LoadError> {
        self.last_call += 1;
        self.answer = None;
        self.events.push_back(Event::Command { call: CallId(self.last_call), command });
        self.handle_events()
    }

    /// Puts a conversation on the screen. The next four functions work on it.
    pub fn open(&mut self, conversation: ConversationId) -> Result<(), LoadError> {
        self.left_at.insert(self.screen.0, self.screen.1);
        self.screen = (conversation, self.left_at.remove(&conversation).unwrap_or(Seq(0)));
        self.command(Command::Open(conversation))
    }

    pub fn start_typing(&mut self) -> Result<(), LoadError> {
        self.command(Command::Typing(self.screen.0, true))
    }

    /// Stops typing, and posts a text.
    pub fn post(&mut self, text: &str) -> Result<(), LoadError> {
        self.command(Command::Typing(self.screen.0, false))?;
        self.command(Command::Post(self.screen.0, Draft::text(EventKind::Message, Seq(0), text)))
    }

    /// Returns the next message that the screen can show: it is stored, and so are all before it.
    /// Marks it as read if it is from another account.
    pub fn next_message(&mut self) -> Result<Option<LogEvent>, LoadError> {
        let Some(cursor) = self.cursor() else { return Ok(None) };
        let id = self.screen.0;
        while let Some((seq, encoded)) = self.store.after(id, self.screen.1).filter(|(seq, _)| *seq <= cursor) {
            self.screen.1 = seq;
            let event = LogEvent::decode_body(encoded)?;
            if event.kind == EventKind::Message {
                if event.author != self.core.account().account {
                    self.command(Command::MarkRead(id, seq.into()))?;
                }
                return Ok(Some(event));
            }
        }
        Ok(None)
    }

    /// Returns the seq up to which the device has all events.
    pub fn cursor(&self) -> Option<Seq> {
        self.core.conversation(self.screen.0).map(|conversation| conversation.row.held.cursor)
    }

    /// Frees old events of the conversation on the screen, so that a long load needs little memory.
    pub fn forget_old_events(&mut self) {
        self.store.forget_before(self.screen.0, Seq(self.screen.1.0.saturating_sub(KEPT_EVENTS)));
    }

    /// Waits for something from the network or for the timer, and handles it. Cancelling this loses
    /// nothing.
    ///
    /// # Errors
    /// Fails if a command has failed, a post was refused, or the client has closed.
    pub async fn step(&mut self) -> Result<(), LoadError> {
        step(std::slice::from_mut(self)).await
    }

    /// Like [`until`], for one app.
    pub async fn until(&mut self, what: &str, is_done: impl Fn(&Self) -> bool) -> Result<(), LoadError> {
        until(std::slice::from_mut(self), what, |apps| Ok(is_done(&apps[0]))).await
    }

    /// Like [`during`], for one app.
    pub async fn during<T>(&mut self, work: impl Future<Output = T>) -> Result<T, LoadError> {
        during(std::slice::from_mut(self), work).await
    }

    fn poll_step(&mut self, context: &mut Context<'_>) -> Poll<Result<(), LoadError>> {
        self.network.poll(context, &mut self.events);
        if self.wake_ms.is_some() && self.timer.as_mut().poll(context).is_ready() {
            self.wake_ms = None;
            self.events.push_back(Event::Woke);
        }
        if self.events.is_empty() { Poll::Pending } else { Poll::Ready(self.handle_events()) }
    }

    fn handle_events(&mut self) -> Result<(), LoadError> {
        let clock_ms = milliseconds(self.started.elapsed());
        let wall_ms = wall_ms();
        let mut is_list_changed = false;
        while let Some(event) = self.events.pop_front() {
            let is_quiet_datagram = matches!(event, Event::Datagram { .. }) && !self.shows_typing(clock_ms);
            self.core.handle(event, Now { clock_ms, wall_ms, random: self.random.bytes() });
            self.typing_notices += u64::from(is_quiet_datagram && self.shows_typing(clock_ms));
            while let Some(action) = self.core.poll_action() {
                is_list_changed |= matches!(action, Action::Updated(_) | Action::ListUpdated);
                self.carry_out(action)?;
            }
        }
        if is_list_changed {
            for change in self.core.list_changes(LIST, wall_ms) {
                change.apply(&mut self.list);
            }
        }
        // A later time can wait until the timer has fired, which saves most changes of the timer.
        if let Some(wake_ms) = self.core.next_wake_ms().filter(|at| self.wake_ms.is_none_or(|set| *at < set)) {
            self.wake_ms = Some(wake_ms);
            self.timer.as_mut().reset((self.started + Duration::from_millis(wake_ms)).into());
        }
        self.core.closed().map_or(Ok(()), |code| Err(LoadError::Refused { what: "the device", code }))
    }

    fn shows_typing(&self, clock_ms: u64) -> bool {
        self.core.conversation(self.screen.0).is_some_and(|conversation| !conversation.typing(clock_ms).is_empty())
    }

    fn carry_out(&mut self, action: Action) -> Result<(), LoadError> {
        match action {
            Action::Write(changes) => {
                self.store.write(&changes);
                self.events.push_back(Event::Stored(Ok(())));
            }
            Action::Read { call, conversation, query } => {
                self.events.push_back(Event::Read { call, rows: Ok(self.store.read(conversation, query)) });
            }
            Action::Done { result: Err(error), .. } | Action::Ended { outcome: Err(error), .. } => {
                return Err(LoadError::App(error.to_string()));
            }
            Action::Done { call, result: Ok(answer) } if call.0 == self.last_call => self.answer = Some(answer),
            Action::Ended { outcome: Ok(Outcome::Refused(code)), .. } => {
                return Err(LoadError::Refused { what: "Post", code });
            }
            Action::Http { .. } | Action::Transfer { .. } => {
                return Err(LoadError::App("the core needs HTTP, which the apps of a load lack".to_owned()));
            }
            other => self.network.carry_out(other),
        }
        Ok(())
    }
}

async fn step(apps: &mut [App]) -> Result<(), LoadError> {
    poll_fn(|context| {
        let mut outcome = Poll::Pending;
        for app in &mut *apps {
            if app.poll_step(context)?.is_ready() {
                outcome = Poll::Ready(Ok(()));
            }
        }
        outcome
    })
    .await
}

/// Runs apps until a condition holds. `what` names the awaited thing in the error.
///
/// # Errors
/// Fails like [`App::step`], with the error of the condition, and after 90 s.
pub async fn until(
    apps: &mut [App],
    what: &str,
    mut is_done: impl FnMut(&mut [App]) -> Result<bool, LoadError>,
) -> Result<(), LoadError> {
    let steps = async {
        while !is_done(apps)? {
            step(apps).await?;
        }
        Ok(())
    };
    let late = |_| Err(LoadError::App(format!("waited {} s for {what}", TIMEOUT.as_secs())));
    tokio::time::timeout(TIMEOUT, steps).await.unwrap_or_else(late)
}

/// Runs apps until `work` is done. Fails like [`App::step`].
pub async fn during<T>(apps: &mut [App], work: impl Future<Output = T>) -> Result<T, LoadError> {
    let mut work = pin!(work);
    loop {
        tokio::select! {
            biased;
            done = &mut work => return Ok(done),
            stepped = step(apps) => stepped?,
        }
    }
}

fn wall_ms() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, milliseconds)
}

fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
