//! The repeatable login of a backend's user. [`rove_client_core::storage::user_store`] chooses the
//! store.

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use rove_client_core::client::{Command, IdTokenLogIn};
use rove_client_core::storage::handover::{Emptying, Handover};
use rove_client_core::storage::store::AccountRow;
use rove_client_core::storage::user_store::{StoreClaim, check_user_id};
use rove_protocol::ids::WriterId;
use rove_protocol::transport::TransportError;
use tokio::sync::OwnedMutexGuard;

use super::account::device_name;
use super::{Client, Guard, open_extent, open_store};
use crate::store::users::own_store;
use crate::store::{Extent, locked_stores};
use crate::system::random_bytes;
use crate::{Error, Options, ServerAddress, StoreLocation};

/// How long a login waits for a store that this process is closing. That takes up to 2 s.
const CLOSING: Duration = Duration::from_secs(3);

/// The client of one user's store. A login holds the lock, so logins of this user take turns.
type SharedClient = Arc<tokio::sync::Mutex<Weak<Guard>>>;

/// The users who log in or have a client in this process, by their own stores.
static USERS: Mutex<Vec<(PathBuf, SharedClient)>> = Mutex::new(Vec::new());

async fn take_turn(own: &Path) -> OwnedMutexGuard<Weak<Guard>> {
    let shared = {
        let mut users = USERS.lock();
        users.retain(|(_, it)| Arc::strong_count(it) > 1 || it.try_lock().is_ok_and(|it| it.strong_count() > 0));
        let known = users.iter().find(|(path, _)| path == own).map(|(_, shared)| shared.clone());
        known.unwrap_or_else(|| {
            let new = SharedClient::default();
            users.push((own.to_owned(), new.clone()));
            new
        })
    };
    shared.lock_owned().await
}

fn upgrade(guard: &Weak<Guard>) -> Option<Client> {
    guard.upgrade().map(|guard| Client { inner: guard.api.0.0.clone(), guard, accept: None })
}

/// Returns whether another user of this process has adopted a store, and has it open.
fn is_adopted(named: &Path) -> bool {
    let named = std::path::absolute(named).ok();
    let clients: Vec<_> = USERS.lock().iter().filter_map(|(_, shared)| upgrade(&*shared.try_lock().ok()?)).collect();
    clients.iter().any(|client| client.inner.store.path() == named.as_deref())
}

/// Fetches a token only if `attempt` needs one, and another one if the server refuses the first.
pub(crate) async fn with_tokens<Token, Failure, Attempt>(
    mut fetch_token: impl FnMut() -> Token,
    mut attempt: impl FnMut(Option<String>) -> Attempt,
) -> Result<Client, Error>
where
    Token: Future<Output = Result<String, Failure>>,
    Failure: Display,
    Attempt: Future<Output = Result<Client, Error>>,
{
    let no_token = |failure: Failure| TransportError::Lost(format!("the app could not fetch a token: {failure}"));
    match attempt(None).await {
        Err(Error::NotLoggedIn) => {}
        opened => return opened,
    }
    let token = fetch_token().await.map_err(no_token)?;
    match attempt(Some(token)).await {
        Err(error) if error.is_signed_out() => {}
        entered => return entered,
    }
    let token = fetch_token().await.map_err(no_token)?;
    attempt(Some(token)).await
}

/// The arguments of a user's login.
pub(crate) struct UserLogIn<'a> {
    server: &'a ServerAddress,
    user_id: &'a str,
    options: Options,
    /// The user's own store. `options` has the named one.
    pub(crate) own: StoreLocation,
}

impl<'a> UserLogIn<'a> {
    pub(crate) fn new(server: &'a ServerAddress, user_id: &'a str, options: Options) -> Result<Self, Error> {
        check_user_id(user_id)?;
        let own = match &options.store {
            StoreLocation::File(named) => StoreLocation::File(own_store(named, user_id)?),
            StoreLocation::Memory => StoreLocation::Memory,
        };
        Ok(Self { server, user_id, options, own })
    }

    fn with_store(&self, store: &StoreLocation) -> Options {
        Options { store: store.clone(), ..self.options.clone() }
    }

    /// Returns whether an open client is the one that this login would open.
    pub(crate) fn is_served_by(&self, client: &Client) -> bool {
        let has_user = client.own_user_id().as_deref() == Some(self.user_id);
        let core = client.inner.client_now();
        has_user && !core.is_closed() && !core.was_logged_out() && core.account().server == self.server.to_string()
    }

    /// Returns the store to use, and whether it opens without a token.
    pub(crate) async fn find_store(&self) -> Result<(StoreLocation, bool), Error> {
        for store in [&self.own, &self.options.store] {
            let StoreLocation::File(path) = store else { continue };
            if matches!(path.try_exists(), Ok(false)) || is_adopted(path) {
                continue;
            }
            if let Ok(path) = std::path::absolute(path) {
                // A client that was dropped closes in the background.
                _ = tokio::time::timeout(CLOSING, locked_stores().wait_for(|locked| !locked.contains(&path))).await;
            }
            let (_, loaded) = open_extent(&self.with_store(store), Extent::FirstPage).await?;
            match StoreClaim::of(&loaded, &self.server.to_string(), self.user_id, true) {
                StoreClaim::Other => {}
                claim => return Ok((store.clone(), claim == StoreClaim::LoggedIn)),
            }
        }
        Ok((self.own.clone(), false))
    }

    /// Opens the store of [`Self::find_store`], or logs in with it. Fails with
    /// [`Error::NotLoggedIn`] if that needs a token.
    pub(crate) async fn enter(
        &self,
        (store, is_logged_in): (StoreLocation, bool),
        token: Option<String>,
    ) -> Result<Client, Error> {
        if is_logged_in {
            let client = Box::pin(Client::open(self.with_store(&store))).await?;
            if client.api().is_accepted().await {
                return Ok(client);
            }
            client.close().await;
        }
        let token = token.ok_or(Error::NotLoggedIn)?;
        if store == StoreLocation::Memory {
            let client = Box::pin(self.log_in_without_store(None, token)).await?;
            // Without the user id in the answer, the check has started the client.
            if client.inner.client().account().user_id.is_some() {
                client.inner.submit(Command::Start);
            }
            client.keep_archives();
            return Ok(client);
        }
        Box::pin(self.log_in(store, token)).await
    }

    async fn log_in_without_store(&self, handover: Option<Handover<'_>>, id_token: String) -> Result<Client, Error> {
        let options = self.with_store(&StoreLocation::Memory);
        let log_in = IdTokenLogIn {
            server: self.server.to_string(),
            id_token,
            handle: None,
            device_name: device_name(&options),
        };
        let (store, mut loaded) = open_store(&options).await?;
        let mut address = self.server.to_string();
        if let Some(handover) = handover {
            address = handover.address(&address);
            loaded.decisions = handover.for_log_in(&address).decisions;
        }
        let client = Client::enter_empty(
            (store, loaded),
            &address.parse()?,
            Box::new(|api| api.log_in_with_id_token(log_in)),
            options,
        )
        .await?;
        if let Err(error) = client.api().confirm_user(self.user_id).await {
            client.end().await;
            return Err(error);
        }
        Ok(client)
    }

    /// Changes the store only after the server has accepted the user.
    async fn log_in(&self, mut location: StoreLocation, token: String) -> Result<Client, Error> {
        let (mut store, mut loaded) = open_store(&self.with_store(&location)).await?;
        let handover = Handover::new(&loaded, true);
        let entered = self.log_in_without_store(handover, token).await?;
        let account = entered.inner.client().account().clone();
        let kept = handover.and_then(|handover| handover.keep(&account, WriterId(random_bytes())));
        if kept.is_none() && location != self.own {
            location = self.own.clone();
            (store, loaded) = open_store(&self.with_store(&location)).await?;
        }
        if kept.is_none()
            && let Some(handover) = Handover::new(&loaded, true)
            && let Err(error) = handover.check_emptying(Emptying::Allowed(self.options.accept))
        {
            entered.log_out().await?;
            return Err(error);
        }
        entered.inner.end().await;
        let options = self.with_store(&location);
        if kept.is_none() && (loaded.account.is_some() || !loaded.conversations.is_empty() || !loaded.keys.is_empty()) {
            store.wipe().await?;
            store = open_store(&options).await?.0;
        }
        let account = AccountRow { user_id: Some(self.user_id.to_owned()), ..account };
        let client = Client::open_as_device(store, kept, account, options).await?;
        client.finish_log_outs_now().await;
        Ok(client)
    }

    /// Waits for the other logins of this user in the process.
    async fn turn(&self) -> Option<OwnedMutexGuard<Weak<Guard>>> {
        let StoreLocation::File(own) = &self.own else { return None };
        Some(take_turn(&std::path::absolute(own).ok()?).await)
    }

    /// Returns the client that this process has for the user, or else a new one.
    async fn attempt(&self, earlier: Option<Client>, token: Option<String>) -> Result<Client, Error> {
        match earlier {
            Some(client) if self.is_served_by(&client) => return Ok(client),
            Some(client) => client.close().await,
            None => {}
        }
        self.enter(self.find_store().await?, token).await
    }
}

impl Client {
    /// Returns the client of one of your backend's users. Call it at each start of the app.
    ///
    /// If the user is logged in on this device, the call needs no token and no network. It waits up
    /// to 2 s for the server, so that a device that was logged out can log in again. Otherwise it
    /// calls `fetch_token`, and once more if the server refuses the token.
    ///
    /// Each user has a store of its own beside [`Options::store`], so no user sees or deletes the
    /// data of another one. If another login has filled the named store for this user, that store
    /// is used. While the user's client is open in this process, the call returns a clone of it.
    ///
    /// ```no_run
    /// # use rove_client::{Client, Options, StoreLocation};
    /// # async fn token_from_backend() -> std::io::Result<String> { Ok(String::new()) }
    /// # async fn run() -> Result<(), rove_client::Error> {
    /// let options = Options::new(StoreLocation::File("chat.db".into()));
    /// let server = "rove://chat.example".parse()?;
    /// let client = Client::log_in_as_user(&server, "42", token_from_backend, options).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// - [`Error::InvalidArgument`] if the token is that of another user. No device stays logged
    ///   in.
    /// - [`Error::Server`] with `Unauthenticated` if the server refuses both tokens.
    /// - [`Error::Server`] with `Forbidden` if the user's store has unsent posts or keys for
    ///   another server.
    /// - [`Error::NeedsConsent`] if it has encrypted or unsent messages of an account that was
    ///   logged out, such as a deleted one with this user id. See [`Options::accept`].
    /// - [`Error::Transport`] with the text of the error of `fetch_token`.
    /// - The errors of the store and of the network.
    pub async fn log_in_as_user<Token, Failure>(
        server: &ServerAddress,
        user_id: &str,
        fetch_token: impl FnMut() -> Token,
        options: Options,
    ) -> Result<Self, Error>
    where
        Token: Future<Output = Result<String, Failure>>,
        Failure: Display,
    {
        let log_in = UserLogIn::new(server, user_id, options)?;
        let mut turn = log_in.turn().await;
        let mut earlier = turn.as_deref().and_then(upgrade);
        let client = with_tokens(fetch_token, |token| Box::pin(log_in.attempt(earlier.take(), token))).await?;
        client.share(turn.as_deref_mut());
        Ok(client)
    }

    /// Makes one attempt of [`Client::log_in_as_user`], for apps that cannot pass a function.
    ///
    /// # Errors
    /// [`Error::NotLoggedIn`] if the user has to log in and there is no token, and the errors of
    /// [`Client::log_in_as_user`].
    pub async fn open_as_user(
        server: &ServerAddress,
        user_id: &str,
        token: Option<String>,
        options: Options,
    ) -> Result<Self, Error> {
        let log_in = UserLogIn::new(server, user_id, options)?;
        let mut turn = log_in.turn().await;
        let client = Box::pin(log_in.attempt(turn.as_deref().and_then(upgrade), token)).await?;
        client.share(turn.as_deref_mut());
        Ok(client)
    }

    fn share(&self, shared: Option<&mut Weak<Guard>>) {
        if let Some(shared) = shared {
            *shared = Arc::downgrade(&self.guard);
        }
    }
}
