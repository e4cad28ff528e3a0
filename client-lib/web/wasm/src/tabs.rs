//! Gives each tab its client, and replaces the client at a login or a log-out.
//!
//! A tab first attaches, or logs in. A call of a tab that has not done so fails with `interrupted`:
//! the tab has used an earlier engine, and attaches again.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use rove_client_core::client::{Command, Credentials, INITIAL_EVENTS, IdTokenLogIn, OUTBOX_POSTS, Options, Proof};
use rove_client_core::connection::carriers::{Carriers, QUIC_RETRY_MS};
use rove_client_core::error::Error;
use rove_client_core::requests::reconnect::CAP_MS;
use rove_client_core::risk::Risk;
use rove_client_core::storage::handover::{Emptying, Handover, other_account};
use rove_client_core::storage::store::{AccountRow, Change, Loaded};
use rove_client_core::storage::user_store::{StoreClaim, check_user_id};
use rove_client_core::types::Carrier;
use rove_protocol::ids::{AccountId, DeviceId, WriterId};
use rove_protocol::registry::ErrorCode;

use crate::calls::{Call, Started, Tab};
use crate::client::{Client, State};
use crate::encryption;
use crate::failure::{Failure, Result};
use crate::io::{Io, Lane, Turn};
use crate::origin::Origin;
use crate::store;
use crate::transfers::files;
use crate::value::{Value, list, record};

include!(concat!(env!("OUT_DIR"), "/tabs.rs"));

/// The server, the account, its handle, the device, the state of the connection, and the user id.
type Attached = (String, AccountId, String, DeviceId, State, Option<String>);

#[derive(Clone, Copy)]
struct LogIn<'a> {
    server: &'a str,
    device_name: Option<&'a str>,
    invitation: Option<&'a str>,
    display_name: Option<&'a str>,
    checks_pins: bool,
    emptying: Emptying,
}

enum Secret<'a> {
    NewAccount { handle: &'a str, password: &'a str },
    Password { handle: &'a str, password: &'a str },
    IdToken { id_token: &'a str, handle: Option<&'a str> },
    User { user_id: &'a str, id_token: &'a str },
}

/// A call that gives the tab `id` its client, or replaces the client.
struct Entry<'a> {
    tabs: &'a Tabs,
    id: &'a str,
}

pub(crate) struct Tabs {
    io: Rc<Io>,
    app: String,
    carriers: Carriers,
    asks_about_readers: Option<bool>,
    is_browser: bool,
    current: RefCell<Option<Rc<Client>>>,
    attached: RefCell<Vec<Rc<Tab>>>,
    /// The number of clients so far.
    clients: Cell<u64>,
    is_closed: Cell<bool>,
}

fn interrupted() -> Failure {
    Failure::new("interrupted", ErrorCode::None, "the client has moved to another tab".to_owned(), 0)
}

impl Tabs {
    pub(crate) fn new(io: Rc<Io>, start: &Value) -> Result<Self> {
        let app: Option<&str> = start.get("app")?;
        let names: Vec<&str> = start.get("carriers")?;
        let carriers = match (names.contains(&"webtransport"), names.contains(&"websocket")) {
            (true, true) => Carriers::Both,
            (true, false) => Carriers::Only(Carrier::Quic),
            (false, _) => Carriers::Only(Carrier::WebSocket),
        };
        Ok(Self {
            io,
            app: app.unwrap_or(concat!("rove-client ", env!("CARGO_PKG_VERSION"), " (web)")).to_owned(),
            carriers,
            asks_about_readers: start.get("askAboutReaders")?,
            is_browser: start.flag("isBrowser"),
            current: RefCell::default(),
            attached: RefCell::default(),
            clients: Cell::new(0),
            is_closed: Cell::new(false),
        })
    }

    pub(crate) fn current(&self) -> Option<Rc<Client>> {
        self.current.borrow().clone()
    }

    /// Handles an input of the type `call`, `release` or `close`.
    pub(crate) async fn take(&self, input: &Value) -> Result<Value> {
        let turn = self.io.turn(Lane::Tabs).await;
        if self.is_closed.get() {
            return Err(interrupted());
        }
        match input.get("type")? {
            "close" => self.close().await,
            "release" => self.release(input.get("tab")?),
            _ => return self.call(input, turn).await,
        }
        Ok(Value::Nothing)
    }

    /// Only the calls that replace the client keep their `turn` until they end.
    async fn call(&self, input: &Value, turn: Turn<'_>) -> Result<Value> {
        let id = input.get("tab")?;
        let name = input.get::<&str>("name")?;
        let args = input.field("args");
        let entry = Entry { tabs: self, id };
        let result = if let Some(started) = entry.of_tabs(name, args)? {
            // These two wait for the server, and leave the client as it is until then.
            let _turn = (!matches!(name, "resetPassword" | "deleteAccount")).then_some(turn);
            started.await
        } else {
            let tab = self.find(id).ok_or_else(interrupted)?;
            let client = tab.client.as_ref().map_err(Failure::clone)?;
            drop(turn);
            let call = Call { client, api: client.api(), tab: &tab, args };
            if client.has_ended() { Err(Failure::closed()) } else { call.run(name).await }
        };
        // The tab repeats the call with the next engine. It must not see this one's end.
        let is_lost = result.is_err() || name == "next";
        if self.is_closed.get() && is_lost { Err(interrupted()) } else { result }
    }

    /// Remembers the client of a tab, and describes it.
    fn add(&self, id: &str, client: Result<Rc<Client>>) -> Result<Attached> {
        let has_it = |tab: &Rc<Tab>| matches!((&tab.client, &client), (Ok(old), Ok(new)) if Rc::ptr_eq(old, new));
        // A tab that attaches twice keeps its handles.
        if !self.find(id).is_some_and(|tab| has_it(&tab)) {
            self.release(id);
            let id = id.to_owned();
            let number = self.io.next_id();
            self.attached.borrow_mut().push(Rc::new(Tab {
                id,
                number,
                client: client.clone(),
                is_gone: Cell::new(false),
            }));
        }
        let client = client?;
        let core = client.core();
        let account = core.account();
        let state = client.state.borrow().clone();
        Ok((
            account.server.clone(),
            account.account,
            account.handle.clone(),
            account.device,
            state,
            core.user_id(account.account),
        ))
    }

    fn find(&self, id: &str) -> Option<Rc<Tab>> {
        self.attached.borrow().iter().find(|tab| tab.id == id).cloned()
    }

    fn release(&self, id: &str) {
        let Some(tab) = self.find(id) else { return };
        self.attached.borrow_mut().retain(|other| other.number != tab.number);
        tab.is_gone.set(true);
        if let Ok(client) = &tab.client {
            client.release(tab.number, None);
        }
    }

    fn new_client(&self, origin: Origin, loaded: Loaded) -> Result<Rc<Client>> {
        let options = Options {
            name: self.app.clone(),
            nodes: origin.nodes(),
            // Each tab reports whether it is on screen.
            foreground: false,
            outbox_posts: OUTBOX_POSTS,
            initial_events: INITIAL_EVENTS,
            max_backoff_ms: CAP_MS,
            carriers: self.carriers,
            quic_retry_ms: QUIC_RETRY_MS,
        };
        let core = encryption::new_core(options, loaded)?;
        Ok(Client::new(&self.io, self.clients.replace(self.clients.get() + 1), origin, core))
    }

    fn start(&self, client: Rc<Client>) -> Rc<Client> {
        self.current.replace(Some(client.clone()));
        self.io.act(files(record! { "type": "keepFiles", "hashes": list(client.core().sealed_files()) }));
        if encryption::HAS_ENCRYPTION
            && let Some(asks) = self.asks_about_readers
        {
            // The core has it at once, and so before it seals the posts of the outbox.
            drop(client.api().ask_about_readers(asks));
        }
        if self.is_browser {
            client.submit(Command::InBrowser);
        }
        client.submit(Command::Start);
        if encryption::HAS_ENCRYPTION {
            let api = client.api();
            self.io.spawn(async move { api.keep_archives().await });
        }
        client
    }

    /// Loads the store, after it has completed earlier logouts.
    async fn load(&self) -> Result<Loaded> {
        let mut loaded = store::load(&self.io).await?;
        if loaded.is_logging_out() {
            self.wipe_after_log_out(
                loaded.account.as_ref().map(|account| (loaded.trusted_address(&account.server), account)),
            )
            .await?;
            loaded = Loaded::default();
        }
        let io = self.io.clone();
        // After a failure, the next start or login tries again.
        let finish = async move { _ = store::log_outs::finish(&io).await };
        // Without an account, the engine may end right after this call.
        if loaded.account.is_none() {
            finish.await;
        } else {
            self.io.spawn(finish);
        }
        Ok(loaded)
    }

    /// Empties the store. `unrevoked` has the address and the account of a device that the server
    /// still has.
    async fn wipe_after_log_out(&self, unrevoked: Option<(String, &AccountRow)>) -> Result<()> {
        self.end_client().await;
        if let Some((server, account)) = unrevoked {
            // A full disk must not prevent the logout.
            _ = store::log_outs::add(&self.io, server, account).await;
        }
        self.wipe(None).await
    }

    fn open(&self, loaded: Loaded) -> Result<Rc<Client>> {
        let origin = Origin::parse(&loaded.account.as_ref().ok_or(Error::NotLoggedIn)?.server)?;
        Ok(self.start(self.new_client(origin, loaded)?))
    }

    /// Returns the client of the store if this user is logged in with it. It starts no other one.
    async fn open_as_user(&self, LogIn { server, checks_pins, .. }: LogIn<'_>, user_id: &str) -> Result<Rc<Client>> {
        check_user_id(user_id)?;
        let loaded = self.load().await?;
        match StoreClaim::of(&loaded, &Origin::parse(server)?.server, user_id, checks_pins) {
            StoreClaim::LoggedIn => {}
            StoreClaim::NeedsLogIn => return Err(Error::NotLoggedIn.into()),
            StoreClaim::Other => return Err(other_account().into()),
        }
        let client = self.current().map_or_else(|| self.open(loaded), Ok)?;
        if client.api().is_accepted().await { Ok(client) } else { Err(Error::NotLoggedIn.into()) }
    }

    /// Returns the client of the store. A tab that had one before names its device.
    async fn attach(&self, earlier: Option<DeviceId>) -> Result<Rc<Client>> {
        let client = match self.current() {
            Some(client) => client,
            None => self.open(self.load().await?)?,
        };
        let device = client.core().account().device;
        if earlier.is_some_and(|earlier| earlier != device) {
            return Err(Error::NotLoggedIn.into());
        }
        Ok(client)
    }

    /// Logs in. A refused login leaves the store of an earlier device as it is.
    async fn enter(&self, log_in: LogIn<'_>, secret: Secret<'_>) -> Result<Rc<Client>> {
        let LogIn { server, checks_pins, emptying, .. } = log_in;
        let server = Origin::parse(server)?.server;
        let loaded = self.load().await?;
        let is_logged_in = match self.current() {
            Some(client) => !client.core().was_logged_out(),
            None => loaded.account.as_ref().is_some_and(|account| !account.is_revoked()),
        };
        let user_id = if let Secret::User { user_id, .. } = secret { Some(user_id) } else { None };
        if is_logged_in && emptying != Emptying::Forbidden && user_id.is_none() {
            return Err(Error::AlreadyLoggedIn.into());
        }
        let handover = Handover::new(&loaded, checks_pins);
        let writer = WriterId(self.io.random());
        if let (Some(handover), Secret::NewAccount { .. }) = (handover, &secret) {
            handover.check_emptying(emptying)?;
        }
        if handover.is_none() {
            // A store that cannot be written must fail before the server creates an account.
            self.wipe(Some(writer)).await?;
        }
        let origin = Origin::parse(&handover.map_or_else(|| server.clone(), |handover| handover.address(&server)))?;
        let known = handover.map(|handover| handover.for_log_in(&origin.server)).unwrap_or_default();
        let entered = self.enter_without_store(self.new_client(origin, known)?, server, log_in, secret).await?;
        let mut account = entered.core().account().clone();
        account.user_id = user_id.map(Into::into).or(account.user_id);
        let kept = handover.and_then(|handover| handover.keep(&account, writer));
        let is_foreign = handover.is_some() && kept.is_none();
        if is_foreign && let Some(Err(error)) = handover.map(|handover| handover.check_emptying(emptying)) {
            entered.api().log_out().await;
            entered.end().await;
            return Err(error.into());
        }
        entered.end().await;
        self.end_client().await;
        if is_foreign {
            self.wipe(Some(writer)).await?;
        }
        let (mut changes, revokes) = kept.map(|kept| (kept.changes, kept.revokes)).unwrap_or_default();
        changes.push(Change::Account(Box::new(account)));
        store::write(&self.io, &changes).await?;
        let client = self.attach(None).await?;
        client.api().finish_log_in(revokes).await;
        Ok(client)
    }

    /// Logs in with a new client. The account's row names `server`.
    async fn enter_without_store(
        &self,
        client: Rc<Client>,
        server: String,
        LogIn { device_name, invitation, display_name, .. }: LogIn<'_>,
        secret: Secret<'_>,
    ) -> Result<Rc<Client>> {
        let device_name = device_name.unwrap_or(&self.app).to_owned();
        client.has_store.set(false);
        let entered = match secret {
            Secret::NewAccount { handle, password } | Secret::Password { handle, password } => {
                let handle = handle.into();
                let password = password.into();
                let invitation = invitation.map(Into::into);
                let name = display_name.map(Into::into);
                let credentials = Credentials { server, handle, password, device_name, invitation, name };
                let is_new = matches!(secret, Secret::NewAccount { .. });
                if is_new { client.api().sign_up(credentials) } else { client.api().log_in(credentials) }
            }
            Secret::IdToken { id_token, handle } => {
                let id_token = id_token.into();
                let handle = handle.map(Into::into);
                client.api().log_in_with_id_token(IdTokenLogIn { server, id_token, handle, device_name })
            }
            Secret::User { id_token, .. } => {
                let id_token = id_token.into();
                client.api().log_in_with_id_token(IdTokenLogIn { server, id_token, handle: None, device_name })
            }
        };
        let mut entered = entered.await;
        if let (Ok(()), Secret::User { user_id, .. }) = (&entered, secret) {
            entered = client.api().confirm_user(user_id).await;
        }
        if let Err(error) = entered {
            client.end().await;
            return Err(Failure::entering(error));
        }
        Ok(client)
    }

    async fn end_client(&self) {
        if let Some(client) = self.current() {
            client.end().await;
            self.current.take();
        }
    }

    /// Ends the client, and empties the store. With a writer, the store is ready for a login.
    async fn wipe(&self, writer: Option<WriterId>) -> Result<()> {
        self.end_client().await;
        self.io.act(files(record! { "type": "forgetFiles" }));
        Ok(store::reset(&self.io, writer).await?)
    }

    async fn close(&self) {
        self.is_closed.set(true);
        if let Some(client) = self.current() {
            client.api().settle().await;
            client.end().await;
        }
    }
}

impl Entry<'_> {
    async fn attach(&self, device: Option<DeviceId>) -> Result<Attached> {
        self.tabs.add(self.id, self.tabs.attach(device).await)
    }

    async fn enter(&self, log_in: LogIn<'_>, secret: Secret<'_>) -> Result<Attached> {
        self.tabs.add(self.id, self.tabs.enter(log_in, secret).await)
    }

    async fn open_as_user(&self, log_in: LogIn<'_>, user_id: &str) -> Result<Attached> {
        self.tabs.add(self.id, self.tabs.open_as_user(log_in, user_id).await)
    }

    async fn reset_password(&self, server: &str, code: &str, new_password: &str) -> Result<String> {
        let client = self.tabs.new_client(Origin::parse(server)?, Loaded::default())?;
        let handle = client.api().reset_password(code, new_password).await;
        client.end().await;
        handle.map_err(Failure::entering)
    }

    fn client(&self) -> Result<Result<Rc<Client>>> {
        Ok(self.tabs.find(self.id).ok_or_else(interrupted)?.client.clone())
    }

    /// Returns whether the server has revoked the device.
    async fn log_out(&self, accept: Option<Risk>) -> Result<bool> {
        // Another tab has logged out before, and the store may have a new account by now.
        let Some(client) = self.client()?.ok().filter(|client| !client.has_ended()) else { return Ok(true) };
        client.api().begin_log_out(accept).await?;
        let is_revoked = client.api().log_out().await;
        let account = client.core().account().clone();
        let server = client.core().trusted_address(&account.server);
        self.tabs.wipe_after_log_out(if is_revoked { None } else { Some((server, &account)) }).await?;
        Ok(is_revoked)
    }

    async fn delete_account(
        &self,
        password: Option<&str>,
        id_token: Option<&str>,
        accept: Option<Risk>,
    ) -> Result<u64> {
        let client = self.client()??;
        let proof = match id_token {
            Some(id_token) => Proof::IdToken(id_token.to_owned()),
            None => Proof::Password(password.ok_or_else(|| Failure::argument("password"))?.to_owned()),
        };
        let erase_at_ms = client.api().delete_account(proof, accept).await?;
        let _turn = self.tabs.io.turn(Lane::Tabs).await;
        if !client.has_ended() {
            self.tabs.wipe(None).await?;
        }
        Ok(erase_at_ms)
    }
}
