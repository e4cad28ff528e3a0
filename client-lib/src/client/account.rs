//! The account: sign-up, login, the reset of a password, and deletion.

use std::sync::Arc;

use rove_client_core::api::{Api, Reply};
use rove_client_core::client::{Command, Credentials, IdTokenLogIn, Proof};
use rove_client_core::storage::handover::{Emptying, Handover, Kept};
use rove_client_core::storage::store::{AccountRow, Change, Loaded};
use rove_protocol::ids::WriterId;

use super::{Client, open_store};
use crate::files::blocking;
use crate::inner::{Done, Native};
use crate::net::Network;
use crate::store::Store;
use crate::system::random_bytes;
use crate::{Error, Loss, Options, ServerAddress, StoreLocation};

/// Makes the call that brings an account into the store.
pub(super) type Enter = Box<dyn FnOnce(&Api<Native>) -> Reply<Done, ()> + Send>;

/// What a login does with the store of another account.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Foreign {
    /// The account is new, so the store is always another one's.
    SignUp,
    Empty,
    Refuse,
}

pub(super) fn device_name(options: &Options) -> String {
    options.device_name.clone().unwrap_or_else(|| options.name.clone())
}

fn credentials(server: &ServerAddress, handle: &str, password: &str, options: &Options) -> Credentials {
    Credentials {
        server: server.to_string(),
        handle: handle.to_owned(),
        password: password.to_owned(),
        device_name: device_name(options),
        invitation: options.invitation.clone(),
        name: None,
    }
}

impl Client {
    /// Creates an account with this device as its first one, and connects.
    ///
    /// # Errors
    /// - [`Error::Server`] with `NameTaken` if another account has the handle, or with
    ///   `InvalidArgument` for an invalid handle or password.
    /// - [`Error::Server`] with `Forbidden` if sign-up is closed, or [`Options::invitation`] is not
    ///   valid.
    /// - [`Error::AlreadyLoggedIn`] if an account is logged in with this store.
    /// - [`Error::NeedsConsent`] if the store has encrypted or unsent messages of another account.
    ///   See [`Options::accept`].
    /// - The errors of the store and of the network.
    pub async fn sign_up(
        server: &ServerAddress,
        handle: &str,
        password: &str,
        options: Options,
    ) -> Result<Self, Error> {
        let credentials = credentials(server, handle, password, &options);
        Self::enter(server, Box::new(|api| api.sign_up(credentials)), Foreign::SignUp, options).await
    }

    /// Adds this device to an existing account, and connects.
    ///
    /// If the store is that of a device that was logged out, the same account keeps its messages,
    /// keys and unsent posts. Another account gets an empty store.
    ///
    /// # Errors
    /// - [`Error::Server`] with `Unauthenticated` for a wrong handle or password.
    /// - [`Error::AlreadyLoggedIn`] if an account is logged in with this store.
    /// - [`Error::NeedsConsent`] if the store has encrypted or unsent messages of another account.
    ///   See [`Options::accept`].
    /// - The errors of the store and of the network.
    pub async fn log_in(server: &ServerAddress, handle: &str, password: &str, options: Options) -> Result<Self, Error> {
        let credentials = credentials(server, handle, password, &options);
        Self::enter(server, Box::new(|api| api.log_in(credentials)), Foreign::Empty, options).await
    }

    /// Logs in with an ID token of the server's OIDC issuer or a token from your backend, and
    /// connects. The first login with OIDC creates the account, and only then `handle` is used.
    /// [`Client::handle`] returns the actual handle. With a backend, prefer
    /// [`Client::log_in_as_user`].
    ///
    /// # Errors
    /// - [`Error::Server`] with `Unauthenticated` if the server rejects the token.
    /// - [`Error::Server`] with `NameTaken` or `InvalidArgument`: try again with another handle.
    /// - [`Error::Server`] with `NotFound` if the server has no issuer.
    /// - [`Error::AlreadyLoggedIn`] if an account is logged in with this store.
    /// - [`Error::NeedsConsent`] if the store has encrypted or unsent messages of another account.
    ///   See [`Options::accept`].
    /// - The errors of the store and of the network.
    pub async fn log_in_with_id_token(
        server: &ServerAddress,
        id_token: &str,
        handle: Option<&str>,
        options: Options,
    ) -> Result<Self, Error> {
        let log_in = IdTokenLogIn {
            server: server.to_string(),
            id_token: id_token.to_owned(),
            handle: handle.map(str::to_owned),
            device_name: device_name(&options),
        };
        Self::enter(server, Box::new(|api| api.log_in_with_id_token(log_in)), Foreign::Empty, options).await
    }

    /// Logs in like [`Client::log_in`], but never empties the store. With an ID token, `handle` may
    /// be empty.
    ///
    /// It also works with a store that is logged in, such as one with
    /// [`EncryptionStatus::Replaced`](crate::EncryptionStatus::Replaced). That store becomes a
    /// further device of the account.
    ///
    /// # Errors
    /// - [`Error::Server`] with `Forbidden` if the store belongs to another account or server.
    /// - The other errors of a login.
    pub async fn log_in_again(
        server: &ServerAddress,
        handle: &str,
        proof: Proof,
        options: Options,
    ) -> Result<Self, Error> {
        let enter: Enter = match proof {
            Proof::Password(password) => {
                let credentials = credentials(server, handle, &password, &options);
                Box::new(|api| api.log_in(credentials))
            }
            Proof::IdToken(id_token) => {
                let handle = (!handle.is_empty()).then(|| handle.to_owned());
                let device_name = device_name(&options);
                let log_in = IdTokenLogIn { server: server.to_string(), id_token, handle, device_name };
                Box::new(|api| api.log_in_with_id_token(log_in))
            }
        };
        Self::enter(server, enter, Foreign::Refuse, options).await
    }

    /// Returns whether the server has rejected this device, now or in an earlier run. The store
    /// stays, for the next login of its account.
    pub fn was_logged_out(&self) -> bool {
        self.inner.client_now().was_logged_out()
    }

    /// Adds the messages that are still being prepared to the loss that the core knows.
    pub(super) async fn loss_after_sending(&self) -> Loss {
        let composing = self.finish_composing().await;
        let mut loss = self.api().prepare_log_out().await;
        loss.unsent += composing;
        loss
    }

    async fn enter(server: &ServerAddress, enter: Enter, foreign: Foreign, options: Options) -> Result<Self, Error> {
        let (mut store, mut loaded) = open_store(&options).await?;
        if foreign != Foreign::Refuse && loaded.account.as_ref().is_some_and(|account| !account.is_revoked()) {
            return Err(Error::AlreadyLoggedIn);
        }
        if let Some(handover) = Handover::new(&loaded, true) {
            return Box::pin(Self::take_over(store, handover, server, (enter, foreign), options)).await;
        }
        if !loaded.conversations.is_empty() || !loaded.keys.is_empty() {
            // No account can claim these rows.
            store.wipe().await?;
            (store, loaded) = open_store(&options).await?;
        }
        let client = Self::enter_empty((store, loaded), server, enter, options).await?;
        client.inner.submit(Command::Start);
        client.keep_archives();
        client.finish_log_outs_now().await;
        client.finish_log_outs_in_background();
        Ok(client)
    }

    /// Logs in with an empty store. The client has no session yet.
    pub(super) async fn enter_empty(
        (store, loaded): (Store, Loaded),
        server: &ServerAddress,
        enter: Enter,
        options: Options,
    ) -> Result<Self, Error> {
        let network = Network::new(&server.trust, options.endpoint.as_ref())?;
        let mut client = Self::new(store, loaded, String::new(), server.clone(), network, options)?;
        if let Err(error) = enter(client.api()).await {
            // Release the store for the next attempt, and delete the data of this one.
            client.inner.end().await;
            client.inner.store.wipe().await?;
            return Err(error);
        }
        // The client has no clones yet.
        if let Some(guard) = Arc::get_mut(&mut client.guard) {
            guard.handle.clone_from(&client.inner.client().account().handle);
        }
        Ok(client)
    }

    /// Logs in with the store of an earlier device. A refused login leaves the store as it is.
    async fn take_over(
        mut store: Store,
        handover: Handover<'_>,
        server: &ServerAddress,
        (enter, foreign): (Enter, Foreign),
        options: Options,
    ) -> Result<Self, Error> {
        let emptying = if foreign == Foreign::Refuse { Emptying::Forbidden } else { Emptying::Allowed(options.accept) };
        if foreign == Foreign::SignUp {
            handover.check_emptying(emptying)?;
        }
        let address = handover.address(&server.to_string());
        let in_memory = Options { store: StoreLocation::Memory, ..options.clone() };
        let (memory, empty) = open_store(&in_memory).await?;
        let loaded = Loaded { decisions: handover.for_log_in(&address).decisions, ..empty };
        let entered = Self::enter_empty((memory, loaded), &address.parse()?, enter, in_memory).await?;
        let account = entered.inner.client().account().clone();
        let kept = handover.keep(&account, WriterId(random_bytes()));
        if kept.is_none()
            && let Err(error) = handover.check_emptying(emptying)
        {
            entered.log_out().await?;
            return Err(error);
        }
        entered.inner.end().await;
        if kept.is_none() {
            store.wipe().await?;
            store = open_store(&options).await?.0;
        }
        Self::open_as_device(store, kept, account, options).await
    }

    /// Gives a store to the device that has logged in without one, and opens it.
    pub(super) async fn open_as_device(
        store: Store,
        kept: Option<Kept>,
        account: AccountRow,
        options: Options,
    ) -> Result<Self, Error> {
        let (changes, revokes) = kept.map(|kept| (kept.changes, kept.revokes)).unwrap_or_default();
        blocking(move || {
            let written = store.write(&changes).and_then(|()| store.write(&[Change::Account(Box::new(account))]));
            store.pause();
            written
        })
        .await?;
        let client = Self::open(options).await?;
        client.api().finish_log_in(revokes).await;
        Ok(client)
    }

    /// Sets a new password for an owner who has forgotten the old one. `code` is one of the
    /// account's password reset codes, or a code from the operator of the server. All devices of
    /// the account are logged out. Returns the handle, for [`Client::log_in`].
    ///
    /// # Errors
    /// - [`Error::Server`] with `Unauthenticated` if the code is wrong, used or expired.
    /// - The errors of the network.
    pub async fn reset_password(server: &ServerAddress, code: &str, new_password: &str) -> Result<String, Error> {
        let options = Options::new(StoreLocation::Memory);
        let (store, loaded) = open_store(&options).await?;
        let network = Network::new(&server.trust, None)?;
        let client = Self::new(store, loaded, String::new(), server.clone(), network, options)?;
        let handle = client.api().reset_password(code, new_password).await;
        client.inner.end().await;
        handle
    }

    /// Deletes the account: logs out all its devices, empties the store and closes the client.
    /// It first saves the history, as [`Client::log_out`] does.
    ///
    /// Returns when the server erases the account and its messages, in milliseconds of the Unix
    /// epoch. A login before that time cancels the deletion.
    ///
    /// # Errors
    /// - [`Error::Server`] with `Forbidden` if the proof is wrong. The client then stays open.
    /// - [`Error::NeedsConsent`] as in [`Client::begin_log_out`].
    /// - [`Error::Store`] if the store cannot be emptied.
    /// - The errors of the network.
    pub async fn delete_account(&self, proof: Proof) -> Result<u64, Error> {
        let client = self.clone();
        let delete = async move {
            let _deleting = client.inner.deleting.lock().await;
            let erase_at_ms = client.api().delete_account(proof, client.accept).await?;
            client.end().await;
            client.inner.store.wipe().await?;
            Ok(erase_at_ms)
        };
        // A separate task empties the store even if the caller drops the future.
        self.inner.runtime.spawn(delete).await.map_err(Error::store)?
    }
}
