//! The I/O around the client core: gives events to the core and carries out its actions.
//!
//! 1. An event arrives: a command of the app, bytes from the network, a result from the disk, or
//!    the timer.
//! 2. [`Inner::handle`] gives it to the core and carries out the resulting actions, all under one
//!    lock. Nothing blocks there: network and disk operations run in tasks, which report their
//!    results as new events.
//! 3. After the lock is released, the app is notified of changes.

mod acks;
mod actions;
mod connection;
mod download;
mod fetch;
mod files;
mod loading;
mod portions;
mod roaming;
mod routes;
mod shell;
mod upload;
mod writing;

use std::collections::{HashMap, VecDeque};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Once};
use std::time::{Duration, Instant};

use futures::FutureExt as _;
use parking_lot::{Mutex, MutexGuard, ReentrantMutex};
use rove_client_core::client::{
    Answer, CallId, Client as Core, Command, ConnectionId, Event, Now, Options as CoreOptions, StreamId,
};
use rove_client_core::connection::carriers::Carriers;
use rove_client_core::files::TransferId;
use rove_client_core::outbox::Outcome;
use rove_client_core::storage::store::Loaded;
use rove_client_core::types::{ClientStats, ConnectionState, PresenceMap, Version};
use rove_protocol::ids::ConversationId;
use rove_protocol::registry::ErrorCode;
use rove_quic::Connection;
use tokio::runtime::Handle;
use tokio::sync::{Notify, OwnedMutexGuard, oneshot, watch};
use tokio::task::JoinHandle;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

use crate::files::Folder;
use crate::net::{Network, network_name};
use crate::store::Store;
use crate::system::{instant, wall_ms};
use crate::{Error, Options, ServerAddress};
use connection::{ConnectionHandle, StreamHandle};
pub(crate) use download::{Download, avatar, save};
pub(crate) use files::{Sealed, remove_orphans};
use loading::Loading;
pub(crate) use shell::{Done, Native};

type OutcomeSender = oneshot::Sender<Result<Outcome, Error>>;

pub(crate) struct Inner {
    state: Mutex<State>,
    loads_once: Once,
    /// Cancelled when the whole store is loaded, or that has failed.
    has_loaded: CancellationToken,
    pub(crate) store: Store,
    transactions: portions::Transactions,
    pub(crate) folder: Folder,
    pub(crate) network: Network,
    pub(crate) server: ServerAddress,
    pub(crate) connection: watch::Sender<ConnectionState>,
    /// Counts changes of the list of conversations.
    pub(crate) list: watch::Sender<Version>,
    pub(crate) presence: watch::Sender<Arc<PresenceMap>>,
    /// Counts the entries of the trace.
    pub(crate) trace: watch::Sender<Version>,
    /// The number of messages that are not in the store yet.
    pub(crate) composing: watch::Sender<usize>,
    /// Whether the app is in the foreground.
    pub(crate) on_screen: watch::Sender<bool>,
    /// Whether a task will empty the store's WAL.
    is_scrub_planned: AtomicBool,
    /// Held while the client moves to another network, so that two reports cause one move.
    moving: ReentrantMutex<()>,
    /// Held by the thread that notifies the app of changes.
    pub(crate) notifying: Mutex<()>,
    /// Wakes the timer task because the core needs an earlier wake-up.
    earlier: Notify,
    /// Cancelled when the app closes or drops the client.
    pub(crate) stop: CancellationToken,
    tasks: TaskTracker,
    pub(crate) runtime: Handle,
    /// Held while the client pauses or resumes.
    pausing: tokio::sync::Mutex<()>,
    /// Held while the account is deleted. The server may end the session before it answers.
    pub(crate) deleting: tokio::sync::Mutex<()>,
    /// One lock for each conversation, held until a new message is queued.
    turns: Mutex<HashMap<ConversationId, Arc<tokio::sync::Mutex<()>>>>,
    started: Instant,
}

struct State {
    core: Core,
    /// Present while `core` has only the first page.
    loading: Option<Loading>,
    last_call: u64,
    calls: HashMap<CallId, oneshot::Sender<Result<Answer, Error>>>,
    outcomes: HashMap<CallId, OutcomeSender>,
    news: VecDeque<News>,
    updates: HashMap<ConversationId, watch::Sender<Version>>,
    connections: HashMap<ConnectionId, ConnectionHandle>,
    streams: HashMap<StreamId, StreamHandle>,
    /// The requests of uploads. Removing one aborts it.
    transfers: HashMap<TransferId, DropGuard>,
    /// The connection of the current or the last session.
    session: Option<Connection>,
    rebinds: u64,
    acks: acks::Acks,
    /// The next wake-up of the timer task.
    wake_ms: Option<u64>,
}

enum News {
    Connection(ConnectionState),
    Presence(PresenceMap),
    Trace,
    List,
    Conversation(watch::Sender<Version>),
    Done(oneshot::Sender<Result<Answer, Error>>, Result<Answer, Error>),
    Ended(OutcomeSender, Result<Outcome, Error>),
}

#[cfg(feature = "encryption")]
fn core_of_build(options: CoreOptions, loaded: Loaded) -> Result<Core, Error> {
    let rules = rove_client_core::encryption::Rules::default();
    Core::with_encryption(options, loaded, Box::new(rove_mls::OpenMls::new()), rules)
}

#[cfg(not(feature = "encryption"))]
fn core_of_build(options: CoreOptions, loaded: Loaded) -> Result<Core, Error> {
    if !loaded.keys.is_empty() {
        return Err(rove_client_core::encryption::unsupported_store());
    }
    Ok(Core::new(options, loaded))
}

fn new_core(options: CoreOptions, loaded: Loaded) -> Result<Core, Error> {
    let mut core = core_of_build(options, loaded)?;
    core.allow_quiet_heartbeats();
    Ok(core)
}

impl Inner {
    pub(crate) fn new(
        store: Store,
        loaded: Loaded,
        server: ServerAddress,
        network: Network,
        options: Options,
    ) -> Result<Arc<Self>, Error> {
        let core = CoreOptions {
            name: options.name,
            nodes: server.nodes(),
            foreground: options.foreground,
            outbox_posts: options.outbox_posts.max(1),
            initial_events: options.initial_events,
            max_backoff_ms: u64::try_from(options.max_backoff.as_millis()).unwrap_or(u64::MAX),
            carriers: Carriers::Both,
            quic_retry_ms: u64::try_from(options.quic_retry.as_millis()).unwrap_or(u64::MAX),
        };
        network.trust(&loaded.trusted_address(&server.to_string()));
        let loading = Loading::of(&core, &loaded);
        let has_loaded = CancellationToken::new();
        if loading.is_none() {
            has_loaded.cancel();
        }
        let state = State {
            loading,
            core: new_core(core, loaded)?,
            last_call: 0,
            calls: HashMap::new(),
            outcomes: HashMap::new(),
            news: VecDeque::new(),
            updates: HashMap::new(),
            connections: HashMap::new(),
            streams: HashMap::new(),
            transfers: HashMap::new(),
            session: None,
            rebinds: 0,
            acks: acks::Acks::default(),
            wake_ms: None,
        };
        let inner = Arc::new(Self {
            state: Mutex::new(state),
            loads_once: Once::new(),
            has_loaded,
            store,
            transactions: portions::Transactions::default(),
            folder: Folder::new(&options.store, options.cache_bytes),
            network,
            server,
            connection: watch::Sender::new(ConnectionState::Connecting),
            list: watch::Sender::new(0),
            presence: watch::Sender::new(Arc::default()),
            trace: watch::Sender::new(0),
            composing: watch::Sender::new(0),
            on_screen: watch::Sender::new(options.foreground),
            is_scrub_planned: AtomicBool::new(false),
            moving: ReentrantMutex::new(()),
            notifying: Mutex::new(()),
            earlier: Notify::new(),
            stop: CancellationToken::new(),
            tasks: TaskTracker::new(),
            runtime: Handle::current(),
            pausing: tokio::sync::Mutex::new(()),
            deleting: tokio::sync::Mutex::new(()),
            turns: Mutex::default(),
            started: instant(),
        });
        inner.name_network();
        inner.spawn(keep_time(inner.clone()));
        inner.watch_network();
        inner.resume_scrub();
        Ok(inner)
    }

    /// Returns the milliseconds since the client was created, from a monotonic clock.
    pub(crate) fn now_ms(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    #[allow(clippy::disallowed_methods, reason = "I/O code may use random numbers")]
    fn now(&self) -> Now {
        Now { clock_ms: self.now_ms(), wall_ms: wall_ms(), random: rand::random() }
    }

    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        // Tokio has several kilobytes of code for each type of task, so all tasks have one type.
        self.tasks.spawn_on(futures::FutureExt::boxed(task), &self.runtime);
    }

    /// Runs `work` on a thread for blocking work. The client waits for it when it ends.
    pub(crate) fn spawn_blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Arc<Self>) -> T + Send + 'static,
    ) -> JoinHandle<T> {
        let inner = self.clone();
        let work: Box<dyn FnOnce() -> T + Send> = Box::new(move || work(&inner));
        self.tasks.spawn_blocking_on(work, &self.runtime)
    }

    fn stop(&self) {
        self.stop.cancel();
        self.network.lines.drop_all();
        // The timer task may still wait for a wake-up that the core no longer needs.
        self.earlier.notify_one();
    }

    /// Closes the client without waiting for the end.
    pub(crate) fn close_in_background(self: &Arc<Self>) {
        self.submit(Command::Close);
        self.stop();
    }

    /// Closes the client. Waits until all data is in the store and every task has ended.
    pub(crate) async fn end(self: &Arc<Self>) {
        if let Err(error) = self.call(Command::Close).await {
            // The data that may be lost here is not essential: the server sends it again.
            tracing::warn!(%error, "the store failed while the client was closing");
        }
        self.stop();
        self.tasks.close();
        self.tasks.wait().await;
        // The app may keep handles of the closed client and open the store again.
        let close = |inner: &Arc<Self>| {
            inner.folder.close();
            inner.store.pause();
        };
        _ = self.spawn_blocking(close).await;
    }

    /// Runs a future to its end, even if the caller drops the returned one.
    pub(crate) async fn run_to_completion<T: Send + 'static>(
        &self,
        work: impl Future<Output = Result<T, Error>> + Send + 'static,
    ) -> Result<T, Error> {
        let mut work = Box::pin(work);
        // The first poll happens here, so that concurrent calls keep their order.
        let begun = {
            let _runtime = self.runtime.enter();
            work.as_mut().now_or_never()
        };
        if let Some(done) = begun {
            return done;
        }
        let (sender, done) = oneshot::channel();
        self.spawn(async move { _ = sender.send(work.await) });
        done.await.unwrap_or(Err(Error::Closed(ErrorCode::None)))
    }

    /// Closes all connections, then the store's files and the socket.
    pub(crate) async fn pause(self: Arc<Self>, timeout: Duration) -> Result<(), Error> {
        let _pausing = self.pausing.lock().await;
        // If the command fails because the client is closed, its files still have to be closed.
        let paused = self.call(Command::Pause).await;
        let store = self.store.clone();
        let network = self.network.pause(timeout);
        let closed = tokio::task::spawn_blocking(move || store.pause());
        let (closed, ()) = tokio::join!(closed, network);
        closed.map_err(Error::store)?;
        paused.map(|_| ())
    }

    pub(crate) async fn resume(self: Arc<Self>) -> Result<(), Error> {
        let _pausing = self.pausing.lock().await;
        if self.client_now().is_closed() {
            return Err(Error::Closed(ErrorCode::None));
        }
        let store = self.store.clone();
        let opened = tokio::task::spawn_blocking(move || store.resume()).await;
        opened.map_err(Error::store)??;
        self.resume_scrub();
        self.network.resume();
        self.name_network();
        self.call(Command::Resume).await.map(|_| ())
    }

    pub(crate) fn handle(self: &Arc<Self>, event: Event) {
        self.handle_with(self.state.lock(), event);
    }

    fn handle_with(self: &Arc<Self>, mut guard: MutexGuard<'_, State>, event: Event) {
        if guard.loading.as_ref().is_some_and(Loading::is_full) {
            MutexGuard::unlocked(&mut guard, || self.load_whole());
        }
        acks::before_event(&mut guard, self.now_ms());
        self.run(&mut guard, VecDeque::from([event]));
        drop(guard);
        self.notify_app();
    }

    fn run(self: &Arc<Self>, state: &mut State, mut events: VecDeque<Event>) {
        while let Some(event) = events.pop_front() {
            let Some(event) = self.unless_loading(state, event) else { continue };
            state.core.handle_with_uptime(event, self.now(), &crate::uptime::read);
            while let Some(action) = state.core.poll_action() {
                events.extend(self.carry_out(state, action));
            }
        }
        let wake_ms = state.core.next_wake_ms();
        if wake_ms.is_some_and(|wake_ms| state.wake_ms.is_none_or(|armed_ms| wake_ms < armed_ms)) {
            state.wake_ms = wake_ms;
            self.earlier.notify_one();
        }
    }

    /// Notifies the app of changes. The state is not locked here, for two reasons: an app that
    /// borrows a watched value blocks the sender, and it may call the client.
    fn notify_app(&self) {
        while !self.state.lock().news.is_empty() {
            // The thread that holds the lock checks for more news afterwards.
            let Some(_notifying) = self.notifying.try_lock() else { return };
            let news = std::mem::take(&mut self.state.lock().news);
            for news in news {
                match news {
                    News::Connection(state) => _ = self.connection.send_replace(state),
                    News::Presence(map) => _ = self.presence.send_replace(Arc::new(map)),
                    News::Trace => self.trace.send_modify(|version| *version += 1),
                    News::List => self.list.send_modify(|version| *version += 1),
                    News::Conversation(updates) => updates.send_modify(|version| *version += 1),
                    // The receiver may have been dropped.
                    News::Done(sender, result) => _ = sender.send(result),
                    News::Ended(sender, outcome) => _ = sender.send(outcome),
                }
            }
        }
    }

    fn command(self: &Arc<Self>, command: Command, outcome: Option<OutcomeSender>) -> Done {
        let (sender, done) = oneshot::channel();
        let mut state = self.state.lock();
        state.last_call += 1;
        let call = CallId(state.last_call);
        state.calls.insert(call, sender);
        state.outcomes.extend(outcome.map(|outcome| (call, outcome)));
        self.handle_with(state, Event::Command { call, command });
        Done(done)
    }

    /// Gives a command to the core without waiting for its result.
    pub(crate) fn submit(self: &Arc<Self>, command: Command) {
        drop(self.command(command, None));
    }

    /// Gives a command to the core before this function returns.
    pub(crate) fn call(self: &Arc<Self>, command: Command) -> Done {
        self.command(command, None)
    }

    /// Gives a post to the core before this function returns. The future waits until the post is
    /// stored, and `outcome` receives the server's answer.
    pub(crate) fn post(self: &Arc<Self>, command: Command, outcome: OutcomeSender) -> Done {
        self.command(command, Some(outcome))
    }

    /// Waits until earlier messages of this conversation are in the outbox. They may still wait for
    /// the accounts that they mention.
    pub(crate) async fn turn(&self, id: ConversationId) -> OwnedMutexGuard<()> {
        let turn = self.turns.lock().entry(id).or_default().clone();
        turn.lock_owned().await
    }

    /// Waits for a session. Fails if the client is closed.
    pub(crate) async fn wait_connected(&self) -> Result<(), Error> {
        let mut connection = self.connection.subscribe();
        let state = connection
            .wait_for(|state| matches!(state, ConnectionState::Connected { .. } | ConnectionState::Closed { .. }))
            .await
            .map_err(|_| Error::Closed(ErrorCode::None))?;
        match &*state {
            ConnectionState::Closed { code } => Err(Error::Closed(*code)),
            _ => Ok(()),
        }
    }

    pub(crate) fn updates(&self, id: ConversationId) -> watch::Receiver<Version> {
        self.state.lock().updates.entry(id).or_insert_with(|| watch::Sender::new(0)).subscribe()
    }

    /// Tells the core which network the device uses now.
    pub(crate) fn name_network(self: &Arc<Self>) {
        self.submit(Command::SetNetwork(network_name(&self.server)));
    }

    pub(crate) fn stats(&self) -> ClientStats {
        let state = self.state.lock();
        let rtt = state.session.as_ref().map_or(Duration::ZERO, Connection::rtt);
        ClientStats { rtt, rebinds: state.rebinds, ..state.core.stats() }
    }

    /// Reports a new connection to the core. Returns false if the core has cancelled the attempt.
    pub(crate) fn connected(self: &Arc<Self>, id: ConnectionId, connection: &Connection, event: Event) -> bool {
        let mut state = self.state.lock();
        let Some(handle) = state.connections.get_mut(&id) else { return false };
        handle.connection = Some(connection.clone());
        self.handle_with(state, event);
        true
    }

    pub(crate) fn lost(self: &Arc<Self>, id: ConnectionId, event: Event) {
        let mut state = self.state.lock();
        state.connections.remove(&id);
        state.streams.retain(|_, stream| stream.connection != id);
        self.handle_with(state, event);
    }
}

fn connection_of(state: &State, id: ConnectionId) -> Option<&Connection> {
    state.connections.get(&id).and_then(|handle| handle.connection.as_ref())
}

/// Wakes the core at the times that it requests, until the client has ended.
async fn keep_time(inner: Arc<Inner>) {
    loop {
        let wake_ms = {
            let mut state = inner.state.lock();
            state.wake_ms = state.core.next_wake_ms();
            state.wake_ms
        };
        let wake = async {
            match wake_ms {
                Some(ms) => tokio::time::sleep_until((inner.started + Duration::from_millis(ms)).into()).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = wake => inner.handle(Event::Woke),
            () = inner.earlier.notified() => {}
            // The core may still wait for the goodbye.
            () = inner.stop.cancelled(), if wake_ms.is_none() => return,
        }
    }
}
