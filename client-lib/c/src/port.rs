//! One client of the C API. It logs in and out, and passes all other calls to its session.

use std::rc::Rc;
use std::sync::Arc;

use rove_client::{Client, Error, Options, Phone, Proof, Risk};
use tokio::runtime::Handle;
use tokio::sync::RwLock;
use tokio_util::sync::CancellationToken;

use crate::failure::{Failure, Result};
use crate::feeds::{State, state_of};
use crate::fields;
use crate::session::{Session, Started, fields_of_call};
use crate::store::Store;
use crate::value::Value;

include!(concat!(env!("OUT_DIR"), "/entries.rs"));

const OPTIONS: [&str; 5] = ["store", "app", "deviceName", "askAboutReaders", "ignoreUnknownFields"];

#[derive(Clone, Copy)]
enum Secret<'a> {
    Stored,
    NewAccount { server: &'a str, handle: &'a str, password: &'a str, invitation: Option<&'a str> },
    Password { server: &'a str, handle: &'a str, password: &'a str, keeps: bool },
    IdToken { server: &'a str, id_token: &'a str, handle: Option<&'a str>, keeps: bool },
    User { server: &'a str, user_id: &'a str, id_token: Option<&'a str> },
}

pub(crate) struct Port {
    store: Arc<Store>,
    asks_about_readers: Option<bool>,
    checks_fields: bool,
    /// A login holds the lock, so that the calls after it find its session.
    session: RwLock<Option<Rc<Session>>>,
    closing: CancellationToken,
}

impl Port {
    pub(crate) fn open(given: &Value) -> Result<Self> {
        fields::check(given, &OPTIONS)?;
        let app: Option<String> = given.get("app")?;
        let device_name = given.get("deviceName")?;
        let options = |store| {
            let defaults = Options::new(store);
            Options { name: app.unwrap_or_else(|| defaults.name.clone()), device_name, ..defaults }
        };
        let store = match given.get::<Option<&str>>("store")? {
            Some(path) => Store::at(path.as_ref(), options)?,
            None => Store::of_app()?,
        };
        let asks_about_readers = given.get("askAboutReaders")?;
        let checks_fields = !given.flag("ignoreUnknownFields");
        Ok(Self {
            store,
            asks_about_readers,
            checks_fields,
            session: RwLock::default(),
            closing: CancellationToken::new(),
        })
    }

    pub(crate) fn runtime(&self) -> Handle {
        self.store.runtime.clone()
    }

    pub(crate) async fn run(&self, name: &str, given: &Value) -> Result<Value> {
        if self.checks_fields {
            let entry = fields::of_call(entries_calls::FIELDS, name).map(<[_]>::to_vec);
            entry.or_else(|| fields_of_call(name, given)).map_or(Ok(()), |known| fields::check(given, &known))?;
        }
        match entries_calls::start(self, name, given)? {
            Some(started) => started.await,
            None => self.session().await?.run(name, given).await,
        }
    }

    /// Fails all calls that have no time limit.
    pub(crate) fn end_waits(&self) {
        self.closing.cancel();
    }

    pub(crate) async fn close(self) {
        if let Some(session) = self.session.into_inner() {
            let device = session.device().clone();
            drop(session);
            self.store.leave(device).await;
        }
    }

    async fn session(&self) -> Result<Rc<Session>> {
        let advice = "this client has no account yet: call `attach`, or log in";
        let missing = || Failure::new("loggedOut", Error::NotLoggedIn.code(), advice.to_owned(), 0);
        self.session.read().await.clone().ok_or_else(missing)
    }

    async fn enter(&self, secret: Secret<'_>, accept: Option<Risk>) -> Result<(Client, State)> {
        let mut session = self.session.write().await;
        let device = self
            .store
            .enter(async || Box::pin(log_in(&self.store.phone.accepting(accept), secret)).await)
            .await
            .map_err(Failure::entering)?;
        let client = device.client.clone();
        let entered = Session::new(self.store.clone(), device, self.closing.child_token());
        if let Some(earlier) = session.replace(Rc::new(entered)) {
            earlier.end();
        }
        if let Some(asks) = self.asks_about_readers {
            // A library without encryption has no readers to ask about.
            _ = client.ask_about_readers(asks).await;
        }
        let state = state_of(&client);
        Ok((client, state))
    }

    async fn log_out(&self, accept: Option<Risk>) -> Result<bool> {
        Ok(self.store.clone().log_out(self.session().await?.device().clone(), accept).await?)
    }
}

async fn log_in(phone: &Phone, secret: Secret<'_>) -> std::result::Result<Client, Error> {
    match secret {
        Secret::Stored => phone.client().await?.ok_or(Error::NotLoggedIn),
        Secret::NewAccount { server, handle, password, invitation } => {
            phone.sign_up(&server.parse()?, handle, password, invitation.map(Into::into)).await
        }
        Secret::Password { server, handle, password, keeps: true } => {
            log_in_again(phone, server, handle, Proof::Password(password.into())).await
        }
        Secret::Password { server, handle, password, .. } => phone.log_in(&server.parse()?, handle, password).await,
        Secret::IdToken { server, id_token, handle, keeps: true } => {
            log_in_again(phone, server, handle.unwrap_or_default(), Proof::IdToken(id_token.into())).await
        }
        Secret::IdToken { server, id_token, handle, .. } => {
            phone.log_in_with_id_token(&server.parse()?, id_token, handle).await
        }
        Secret::User { server, user_id, id_token } => {
            phone.open_as_user(&server.parse()?, user_id, id_token.map(Into::into)).await
        }
    }
}

/// A store that is still logged in becomes a further device, so its client has to close first.
async fn log_in_again(phone: &Phone, server: &str, handle: &str, proof: Proof) -> std::result::Result<Client, Error> {
    let server = server.parse()?;
    if let Some(client) = phone.client().await? {
        client.close().await;
    }
    phone.log_in_again(&server, handle, proof).await
}

fn proof(password: Option<&str>, id_token: Option<&str>) -> Result<Proof> {
    let password = password.map(|password| Proof::Password(password.into()));
    password.xor(id_token.map(|token| Proof::IdToken(token.into()))).ok_or_else(|| Failure::argument("password"))
}
