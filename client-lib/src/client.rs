//! The client: how it starts and ends, and the state of its connection. The submodules add more
//! calls, and the handles that share a client: conversations and feeds.
//!
//! The methods decide nothing: [`rove_client_core::api`] does. `calls.rs` is generated from
//! `client-lib/sdk`, and has the plain calls with their documentation.

mod account;
mod avatars;
#[rustfmt::skip]
mod calls;
mod conversation;
mod data;
mod encryption;
mod feed;
mod log_out;
mod push;
mod search;
mod unsent;
pub(crate) mod users;
mod watches;

use std::fmt;
use std::net::UdpSocket;
use std::sync::Arc;
use std::time::Duration;

use rove_client_core::api::Api;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, WriterId};
use rove_protocol::limits;
use rove_protocol::registry::ErrorCode;
use tokio::sync::watch;

pub use self::conversation::{Conversation, PostHandle};
pub use self::data::Signals;
pub use self::feed::Feed;
use crate::address::authority;
use crate::inner::{Inner, Native, remove_orphans};
use crate::net::Network;
use crate::store::{Extent, Store};
use crate::system::{random_bytes, wall_ms};
use crate::{Error, Options, Risk, ServerAddress, SharedEndpoint};
use rove_client_core::client::{Command, Filter, Shows};
use rove_client_core::first_page;
use rove_client_core::storage::store::Loaded;
use rove_client_core::types::{ClientStats, ConnectionState, ConversationSummary, PresenceMap, Version};

/// Timeout for the network when the client closes. The goodbye needs one round trip; if it is
/// lost, the session's lease expires.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// One device of one account, with its local store and its connection.
///
/// Clones share the same client. The connection ends when the last clone and the last
/// [`Conversation`] are dropped.
///
/// Where a method's documentation names an [`ErrorCode`], the error is an [`Error::Server`] with
/// that code. The same holds for [`Conversation`].
///
/// ```no_run
/// use rove_client::{Client, ConnectionState, Options, StoreLocation};
///
/// # async fn run() -> Result<(), rove_client::Error> {
/// // The first time:
/// let options = Options::new(StoreLocation::File("alice.db".into()));
/// let server = "rove://chat.example".parse()?;
/// let client = Client::sign_up(&server, "alice", "correct horse", options).await?;
/// client.close().await;
/// // Later, with or without a network:
/// let client = Client::open(Options::new(StoreLocation::File("alice.db".into()))).await?;
/// let mut state = client.state();
/// while !matches!(*state.borrow_and_update(), ConnectionState::Connected { .. }) {
///     if state.changed().await.is_err() {
///         break;
///     }
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Client {
    pub(crate) inner: Arc<Inner>,
    pub(crate) guard: Arc<Guard>,
    /// See [`Client::accepting`].
    pub(crate) accept: Option<Risk>,
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client")
            .field("account", &self.account())
            .field("device", &self.device())
            .finish_non_exhaustive()
    }
}

/// Closes the client when the last clone is dropped.
pub(crate) struct Guard {
    api: Api<Native>,
    handle: String,
}

impl Drop for Guard {
    fn drop(&mut self) {
        self.api.0.0.close_in_background();
    }
}

async fn open_store(options: &Options) -> Result<(Store, Loaded), Error> {
    open_extent(options, Extent::Whole).await
}

/// Opens the store, after it has completed an interrupted logout.
async fn open_extent(options: &Options, extent: Extent) -> Result<(Store, Loaded), Error> {
    let (store, loaded) = open_as_it_is(options, extent).await?;
    if !loaded.is_logging_out() {
        return Ok((store, loaded));
    }
    Box::pin(log_out::complete(&store, &loaded)).await?;
    open_as_it_is(options, extent).await
}

/// Opens the store on a thread for blocking work.
async fn open_as_it_is(options: &Options, extent: Extent) -> Result<(Store, Loaded), Error> {
    let location = options.store.clone();
    let secrets = options.secrets.clone();
    tokio::task::spawn_blocking(move || Store::open(&location, secrets, WriterId(random_bytes()), extent))
        .await
        .map_err(Error::store)?
}

impl Client {
    /// Opens a UDP socket that several clients of this process can share, see [`SharedEndpoint`].
    pub fn shared_endpoint() -> Result<SharedEndpoint, Error> {
        Ok(SharedEndpoint(crate::endpoint::Endpoint::open()))
    }

    /// Opens the store of a device that is logged in, and connects in the background. Works
    /// offline: stored conversations can be read and posts can be queued at once.
    ///
    /// # Errors
    /// - [`Error::NotLoggedIn`] if no account is logged in with this store.
    /// - [`Error::StoreLocked`] if another client has the store open.
    /// - [`Error::StoreVersion`] if a newer version of the library has written the store.
    /// - [`Error::Store`] if the disk or the database fails, or if the store has encryption keys
    ///   and the crate was built without the feature `encryption`.
    pub async fn open(options: Options) -> Result<Self, Error> {
        Self::start(options, Extent::Whole).await
    }

    /// Like [`Client::open`], but returns as soon as `extent` is loaded.
    pub(crate) async fn start(options: Options, extent: Extent) -> Result<Self, Error> {
        let client = Self::load(options, extent).await?;
        client.inner.load_in_background();
        remove_orphans(&client.inner).await;
        client.inner.submit(Command::Start);
        client.keep_archives();
        client.finish_log_outs_in_background();
        Ok(client)
    }

    /// Opens an existing store without connecting.
    pub(crate) async fn open_without_session(options: Options) -> Result<Self, Error> {
        Self::load(options, Extent::Whole).await
    }

    pub(crate) async fn load(options: Options, extent: Extent) -> Result<Self, Error> {
        let (store, loaded) = open_extent(&options, extent).await?;
        if loaded.account.as_ref().is_some_and(|account| account.secret.is_empty()) {
            return Err(Error::NotLoggedIn);
        }
        Self::of_store(store, loaded, options)
    }

    /// Opens a store without connecting, also if the secrets of its device are lost. Returns `None`
    /// if it has no account.
    pub(crate) async fn open_logged_out(options: Options) -> Result<Option<Self>, Error> {
        let (store, loaded) = open_store(&options).await?;
        loaded.account.is_some().then(|| Self::of_store(store, loaded, options)).transpose()
    }

    fn of_store(store: Store, loaded: Loaded, options: Options) -> Result<Self, Error> {
        let account = loaded.account.as_ref().ok_or(Error::NotLoggedIn)?;
        let server: ServerAddress = account.server.parse()?;
        let handle = account.handle.clone();
        let network = Network::of_store(&server.trust, options.endpoint.as_ref())?;
        Self::new(store, loaded, handle, server, network, options)
    }

    pub(crate) fn new(
        store: Store,
        loaded: Loaded,
        handle: String,
        server: ServerAddress,
        network: Network,
        options: Options,
    ) -> Result<Self, Error> {
        let inner = Inner::new(store, loaded, server, network, options)?;
        let guard = Guard { api: Api(Native(inner.clone())), handle };
        Ok(Self { inner, guard: Arc::new(guard), accept: None })
    }

    pub(crate) fn api(&self) -> &Api<Native> {
        &self.guard.api
    }

    /// Returns a handle of this client whose calls accept a risk, as do those of the conversations
    /// that it opens. Use it for the one call that the user has agreed to.
    ///
    /// ```no_run
    /// # use rove_client::{Client, Error};
    /// # async fn run(client: Client, agrees: impl Fn(&str) -> bool) -> Result<bool, Error> {
    /// match client.log_out().await {
    ///     Err(Error::NeedsConsent { risk, harm }) if agrees(&harm) => client.accepting(risk).log_out().await,
    ///     result => result,
    /// }
    /// # }
    /// ```
    #[must_use]
    pub fn accepting(&self, risk: impl Into<Option<Risk>>) -> Self {
        Self { accept: risk.into(), ..self.clone() }
    }

    /// Returns the id of the account.
    pub fn account(&self) -> AccountId {
        self.inner.client_now().account().account
    }

    /// Returns the id of this device.
    pub fn device(&self) -> DeviceId {
        self.inner.client_now().account().device
    }

    /// Returns the account's handle, as given when signing up or logging in.
    pub fn handle(&self) -> &str {
        &self.guard.handle
    }

    /// Returns the server's `HOST:PORT`, for a link.
    fn authority(&self) -> String {
        authority(&self.inner.server.host, self.inner.server.port)
    }

    /// Returns a receiver for the state of the connection.
    pub fn state(&self) -> watch::Receiver<ConnectionState> {
        self.inner.connection.subscribe()
    }

    /// Returns why the attempts to connect fail. `None` while the client is connected or paused,
    /// and before an attempt has failed. [`Client::state`] also announces each change of it.
    pub fn outage(&self) -> Option<crate::Outage> {
        self.inner.client_now().outage().cloned()
    }

    /// Waits until the client is connected. There is no time limit.
    ///
    /// # Errors
    /// [`Error::Closed`] if the client is closed.
    pub async fn connected(&self) -> Result<(), Error> {
        self.inner.wait_connected().await
    }

    /// Waits until the list of conversations and the unread counts are up to date. There is no time
    /// limit.
    ///
    /// # Errors
    /// [`Error::Closed`] if the client is closed.
    pub async fn synced(&self) -> Result<(), Error> {
        let mut list = self.inner.list.subscribe();
        let mut connection = self.state();
        loop {
            self.inner.wait_connected().await?;
            if self.inner.client().is_up_to_date() {
                return Ok(());
            }
            let changed = tokio::select! {
                changed = list.changed() => changed,
                changed = connection.changed() => changed,
            };
            changed.map_err(|_| Error::Closed(ErrorCode::None))?;
        }
    }

    /// Returns whether this device has ever loaded the list of conversations. Until then, an empty
    /// list does not mean that the account has none.
    pub fn has_loaded_list(&self) -> bool {
        self.inner.client().has_loaded_list()
    }

    /// Returns the list of conversations as a feed: favourites first, then by the newest message.
    /// The list starts with 100 conversations; [`Feed::older`] adds more.
    pub fn conversations(&self, filter: Filter) -> Feed<ConversationSummary> {
        Feed::conversations(self, Shows::Conversations(filter, first_page::ROWS))
    }

    /// Returns a counter that increases when a [`Client::summary`] may have changed.
    pub fn list_updates(&self) -> watch::Receiver<Version> {
        self.inner.list.subscribe()
    }

    /// Returns the conversations of [`Filter::All`] as they are now, in the order of the feed.
    pub fn conversation_list(&self) -> Vec<ConversationSummary> {
        self.conversation_list_of(Filter::All)
    }

    /// Returns the entry of one conversation, if this device knows it.
    pub fn summary(&self, id: ConversationId) -> Option<ConversationSummary> {
        let client = self.inner.client();
        client.conversation(id).map(|conv| client.summary(conv, wall_ms()))
    }

    /// Returns the conversations that match a filter as they are now, in the order of the feed.
    pub fn conversation_list_of(&self, filter: Filter) -> Vec<ConversationSummary> {
        let client = self.inner.client();
        let mut list: Vec<_> = client.conversations().filter(|conv| client.belongs(filter, conv)).collect();
        list.sort_by_key(|conv| std::cmp::Reverse((conv.rank(), conv.row.id)));
        list.into_iter().map(|conv| client.summary(conv, wall_ms())).collect()
    }

    /// Opens a conversation and keeps it up to date while a handle to it exists. A conversation
    /// that is in the store opens offline.
    ///
    /// # Errors
    /// If the conversation is not in the store, the errors of [`Client::details`].
    pub async fn open_conversation(&self, id: ConversationId) -> Result<Conversation, Error> {
        self.inner.loaded().await?;
        let is_known = self.inner.client().conversation(id).is_some();
        if !is_known {
            self.details(id, AccountId(0)).await?;
        }
        Ok(Conversation::open(self.clone(), id))
    }

    /// Moves the connection to another network. Call this when the system reports a network change.
    ///
    /// The client also notices changes by itself: on Linux, macOS and Windows at once, on phones
    /// within a second. A report of a change that it has noticed costs one heartbeat. After a call
    /// with a `socket`, the client stays on it until the next call or [`Client::resume`].
    ///
    /// The connection moves to `socket`, or to a new socket on the system's default route. The
    /// client checks at once that the new path works. The session, its streams and all requests in
    /// progress continue. [`Client::trace`] shows how long the server took to answer on the new
    /// path.
    ///
    /// A WebSocket cannot move. Its session continues on a new connection, over QUIC if the new
    /// network allows it.
    ///
    /// # Errors
    /// - [`Error::Socket`] if `socket` cannot be used.
    /// - [`Error::InvalidArgument`] if `socket` is given to a client with a shared socket.
    pub fn network_changed(&self, socket: Option<UdpSocket>) -> Result<(), Error> {
        // The operating system may call the app on a thread without a Tokio runtime.
        let _runtime = self.inner.runtime.enter();
        self.inner.network_changed(socket)
    }

    /// Sets whether the app is on screen. If it is, the client sends heartbeats, appears online to
    /// other accounts, and receives who is typing.
    pub fn set_foreground(&self, foreground: bool) {
        self.inner.submit(Command::Foreground(foreground));
        self.inner.on_screen.send_replace(foreground);
    }

    /// Sets whether the app needs its messages at once while it is off the screen, as on a desktop.
    /// The client then keeps sending heartbeats. Presence and pushes do not change.
    pub fn set_listening(&self, listening: bool) {
        self.inner.submit(Command::Listening(listening));
    }

    /// Closes all connections, the store's files and the socket until [`Client::resume`]. Call this
    /// before the system suspends the app: iOS kills a suspended app that holds a file lock.
    ///
    /// Returns after a few seconds at most. Earlier calls are complete by then, and later calls
    /// wait for [`Client::resume`]. The pause completes even if the future is dropped.
    ///
    /// # Errors
    /// [`Error::Closed`] if the client is closed.
    pub async fn pause(&self) -> Result<(), Error> {
        let inner = self.inner.clone();
        self.inner.run_to_completion(async move { inner.pause(CLOSE_TIMEOUT).await }).await
    }

    /// Opens the store again after [`Client::pause`], and connects at once. Feeds and other handles
    /// continue to work.
    ///
    /// # Errors
    /// [`Error::StoreLocked`] and [`Error::Store`]. The client then stays paused.
    pub async fn resume(&self) -> Result<(), Error> {
        let inner = self.inner.clone();
        self.inner.run_to_completion(async move { inner.resume().await }).await
    }

    /// Replaces the set of accounts whose presence, name and status the client watches.
    ///
    /// # Errors
    /// [`Error::InvalidArgument`] for more than 256 accounts.
    pub fn watch_presence(&self, accounts: &[AccountId]) -> Result<(), Error> {
        if accounts.len() > limits::WATCHED_ACCOUNTS {
            return Err(Error::InvalidArgument(format!(
                "at most {} accounts can be watched",
                limits::WATCHED_ACCOUNTS
            )));
        }
        self.inner.submit(Command::Watch(accounts.to_vec()));
        Ok(())
    }

    /// Returns a receiver for the presence of the watched accounts. Never fails at present.
    pub fn presence(&self) -> Result<watch::Receiver<Arc<PresenceMap>>, Error> {
        Ok(self.inner.presence.subscribe())
    }

    pub(crate) fn access_token(&self) -> String {
        self.inner.client().account().access_token.clone()
    }

    /// Returns a counter of the entries of [`Client::trace`], for an app that shows new entries as
    /// they arrive.
    ///
    /// ```no_run
    /// # async fn run(client: rove_client::Client) {
    /// let (mut updates, mut shown) = (client.trace_updates(), 0);
    /// loop {
    ///     updates.borrow_and_update();
    ///     for entry in client.trace().into_iter().filter(move |entry| entry.number > shown) {
    ///         println!("{} {:?}", entry.time_ms, entry.event);
    ///         shown = entry.number;
    ///     }
    ///     if updates.changed().await.is_err() {
    ///         return;
    ///     }
    /// }
    /// # }
    /// ```
    pub fn trace_updates(&self) -> watch::Receiver<Version> {
        self.inner.trace.subscribe()
    }

    /// Returns when a wait for the server should end: after `base`, rounded up to 250 ms, or later
    /// on a slow link. Race it against a call without a timeout, such as [`Client::synced`].
    pub async fn time_out(&self, base: Duration) {
        self.api().time_out(u64::try_from(base.as_millis()).unwrap_or(u64::MAX)).await;
    }

    /// Returns statistics for tests, benchmarks and support.
    pub fn stats(&self) -> ClientStats {
        self.inner.stats()
    }

    /// Closes the client. If it is connected, queued posts have one second to be sent. The others
    /// stay in the store.
    pub async fn close(self) {
        self.api().settle().await;
        self.end().await;
    }

    async fn end(&self) {
        self.inner.end().await;
        self.close_network().await;
    }

    /// Waits until the last packets are sent, at most [`CLOSE_TIMEOUT`].
    pub(crate) async fn close_network(&self) {
        // If the goodbye is lost, the session's lease expires.
        let _ = tokio::time::timeout(CLOSE_TIMEOUT, self.inner.network.wait_idle()).await;
    }
}
