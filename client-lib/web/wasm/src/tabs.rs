//! Gives each tab its client, and replaces the client at a log-in or a log-out.
//!
//! A tab first attaches, or logs in. A call of a tab that has not done so fails with `interrupted`:
//! the tab has used an earlier engine, and attaches again.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use rove_client_core::carriers::{Carriers, QUIC_RETRY_MS};
use rove_client_core::client::{
    Answer, Command, Credentials, INITIAL_EVENTS, IdTokenLogIn, OUTBOX_POSTS, Options, Proof,
};
use rove_client_core::error::Error;
use rove_client_core::reconnect::CAP_MS;
use rove_client_core::store::Loaded;
use rove_client_core::types::Carrier;
use rove_protocol::ids::{DeviceId, WriterId};
use rove_protocol::registry::ErrorCode;

use crate::calls::Call;
use crate::client::Client;
use crate::failure::{Failure, Result};
use crate::io::{Io, Lane, Turn};
use crate::origin::Origin;
use crate::transfers::files;
use crate::value::{Value, list, record};
use crate::{feeds, show, store};

/// How long queued posts may take when the engine closes. They need one round trip.
const CLOSE_MS: u64 = 1_000;
/// Time-out for revoking the device when logging out, because the user waits for it.
const LOG_OUT_MS: u64 = 5_000;

pub(crate) struct Tab {
    id: String,
    /// Marks the handles of the tab.
    pub(crate) number: u64,
    /// An error if the tab could not attach.
    client: Result<Rc<Client>>,
    pub(crate) is_gone: Cell<bool>,
}

pub(crate) struct Tabs {
    io: Rc<Io>,
    app: String,
    carriers: Carriers,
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
        let (id, name, args) = (input.get("tab")?, input.get("name")?, input.field("args"));
        match name {
            "attach" => return self.add(id, self.attach(args).await),
            "signUp" | "logIn" | "logInWithIdToken" => return self.add(id, self.enter(name, args).await),
            "resetPassword" => {
                drop(turn);
                return self.reset_password(args).await;
            }
            _ => {}
        }
        let tab = self.find(id).ok_or_else(interrupted)?;
        if name == "logOut" {
            return self.log_out(&tab).await;
        }
        let client = tab.client.as_ref().map_err(Failure::clone)?;
        drop(turn);
        let result = match name {
            _ if client.has_ended() => Err(Failure::closed()),
            "deleteAccount" => self.delete_account(client, args).await,
            _ => Call { client, tab: &tab, name, args }.run().await,
        };
        // The tab repeats the call with the next engine. It must not see this one's end.
        let is_lost = result.is_err() || name == "next";
        if self.is_closed.get() && is_lost { Err(interrupted()) } else { result }
    }

    /// Remembers the client of a tab, and describes it.
    fn add(&self, id: &str, client: Result<Rc<Client>>) -> Result<Value> {
        let has_it = |tab: &Rc<Tab>| matches!((&tab.client, &client), (Ok(old), Ok(new)) if Rc::ptr_eq(old, new));
        // A tab that attaches twice keeps its handles.
        if !self.find(id).is_some_and(|tab| has_it(&tab)) {
            self.release(id);
            let (id, number) = (id.to_owned(), self.io.next_id());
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
        Ok(record! {
            "server": &account.server,
            "account": account.account,
            "handle": &account.handle,
            "device": account.device,
            "state": show::state(&client),
        })
    }

    fn find(&self, id: &str) -> Option<Rc<Tab>> {
        self.attached.borrow().iter().find(|tab| tab.id == id).cloned()
    }

    fn release(&self, id: &str) {
        let Some(tab) = self.find(id) else { return };
        self.attached.borrow_mut().retain(|other| other.number != tab.number);
        tab.is_gone.set(true);
        if let Ok(client) = &tab.client {
            feeds::release(client, &tab, None);
        }
    }

    fn new_client(&self, origin: Origin, loaded: Loaded) -> Rc<Client> {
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
        Client::new(&self.io, self.clients.replace(self.clients.get() + 1), origin, options, loaded)
    }

    fn start(&self, client: Rc<Client>) -> Rc<Client> {
        self.current.replace(Some(client.clone()));
        self.io.act(files(record! { "type": "keepFiles", "hashes": list(client.core().sealed_files()) }));
        client.submit(Command::Start);
        client
    }

    /// Returns the client of the store. A tab that had one before names its device.
    async fn attach(&self, args: &Value) -> Result<Rc<Client>> {
        let client = if let Some(client) = self.current() {
            client
        } else {
            let loaded = store::load(&self.io).await?;
            let origin = Origin::parse(&loaded.account.as_ref().ok_or(Error::NotLoggedIn)?.server)?;
            self.start(self.new_client(origin, loaded))
        };
        let device = client.core().account().device;
        if args.get::<Option<DeviceId>>("device")?.is_some_and(|earlier| earlier != device) {
            return Err(Error::NotLoggedIn.into());
        }
        Ok(client)
    }

    async fn enter(&self, name: &str, args: &Value) -> Result<Rc<Client>> {
        let origin = Origin::parse(args.get("server")?)?;
        let server = origin.server.clone();
        let device_name = args.get::<Option<String>>("deviceName")?.unwrap_or_else(|| self.app.clone());
        let command = if name == "logInWithIdToken" {
            let (id_token, handle) = (args.get("idToken")?, args.get("handle")?);
            Command::LogInWithIdToken(IdTokenLogIn { server, id_token, handle, device_name })
        } else {
            let (handle, password, invitation) = (args.get("handle")?, args.get("password")?, args.get("invitation")?);
            let credentials = Credentials { server, handle, password, device_name, invitation };
            if name == "signUp" { Command::SignUp(credentials) } else { Command::LogIn(credentials) }
        };
        let account = match self.current() {
            Some(client) => Some(client.core().account().clone()),
            None => store::load(&self.io).await?.account,
        };
        if account.is_some_and(|account| !account.is_revoked()) {
            return Err(Error::AlreadyLoggedIn.into());
        }
        // Rows may be left from a device that was logged out, or whose secrets are lost.
        let writer = WriterId(self.io.random());
        self.wipe(Some(writer)).await?;
        let client = self.new_client(origin, Loaded { writer, ..Loaded::default() });
        if let Err(error) = client.call(command).await {
            client.end().await;
            return Err(Failure::entering(error));
        }
        Ok(self.start(client))
    }

    async fn reset_password(&self, args: &Value) -> Result<Value> {
        let command = Command::ResetPassword { code: args.get("code")?, new_password: args.get("newPassword")? };
        let client = self.new_client(Origin::parse(args.get("server")?)?, Loaded::default());
        let answer = client.call(command).await;
        client.end().await;
        Ok(answer.map_err(Failure::entering)?.into())
    }

    /// Returns whether the server has revoked the device.
    async fn log_out(&self, tab: &Tab) -> Result<Value> {
        // Another tab has logged out before, and the store may have a new account by now.
        let Some(client) = tab.client.as_ref().ok().filter(|client| !client.has_ended()) else {
            return Ok(true.into());
        };
        let answer = self.io.timeout(LOG_OUT_MS, client.call(Command::LogOut)).await;
        self.wipe(None).await?;
        // A device that was revoked before counts as revoked.
        Ok(answer.is_some_and(|answer| answer.err().is_none_or(|error| error.is_signed_out())).into())
    }

    async fn delete_account(&self, client: &Rc<Client>, args: &Value) -> Result<Value> {
        let proof = match args.get("idToken")? {
            Some(id_token) => Proof::IdToken(id_token),
            None => Proof::Password(args.get("password")?),
        };
        let erase_at: Answer = client.call(Command::DeleteAccount(proof)).await?;
        let _turn = self.io.turn(Lane::Tabs).await;
        if !client.has_ended() {
            self.wipe(None).await?;
        }
        Ok(erase_at.into())
    }

    /// Ends the client, and empties the store. With a writer, the store is ready for a log-in.
    async fn wipe(&self, writer: Option<WriterId>) -> Result<()> {
        if let Some(client) = self.current() {
            client.end().await;
            self.current.take();
        }
        self.io.act(files(record! { "type": "forgetFiles" }));
        Ok(store::reset(&self.io, writer).await?)
    }

    async fn close(&self) {
        self.is_closed.set(true);
        if let Some(client) = self.current() {
            self.io.timeout(CLOSE_MS, client.call(Command::Settle)).await;
            client.end().await;
        }
    }
}
