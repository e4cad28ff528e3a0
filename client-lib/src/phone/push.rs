//! Registers a phone for push notifications, and reads them.

use std::sync::Arc;
use std::time::Duration;

use rove_client_core::connection::lifecycle::Event;

use super::Phone;
use super::driver::Shared;
use crate::files::blocking;
use crate::store::users::current_store;
use crate::store::{pushes_of, secrets_failed};
use crate::{Client, Error, Notification, PushRegistration, SecretStore, StoreLocation, read_notification};

/// The name of the [`NotificationAccess`](crate::NotificationAccess) in the app's secret store.
const ACCESS: &str = "push";

#[derive(Default)]
pub(super) struct Push {
    registration: Option<PushRegistration>,
    failure: Option<Error>,
}

fn needs(option: &str) -> Error {
    Error::InvalidArgument(format!("push notifications need {option}; add it to the options"))
}

impl Shared {
    async fn with_secrets<T: Send + 'static>(
        &self,
        call: impl FnOnce(&dyn SecretStore) -> Result<T, String> + Send + 'static,
    ) -> Result<T, Error> {
        let secrets = self.options.secrets.clone().ok_or_else(|| needs("a secret store"))?;
        blocking(move || call(&*secrets).map_err(secrets_failed)).await
    }

    pub(super) async fn register_push(self: Arc<Self>, client: Client) {
        let registration = self.push.lock().registration.clone();
        let register = async {
            client.inner.loaded().await?;
            let access = client.register_push(registration.ok_or_else(|| needs("an address"))?).await?.to_string();
            self.with_secrets(move |secrets| secrets.put(ACCESS, access.as_bytes())).await
        };
        let failure = register.await.err();
        if let Some(error) = &failure {
            tracing::warn!(%error, "this device gets no push notifications yet");
        }
        let is_done = failure.is_none();
        self.push.lock().failure = failure;
        self.report(Event::PushRegistered(is_done));
    }

    /// Returns false if this device is certainly not registered.
    pub(super) async fn has_push(&self) -> bool {
        self.options.secrets.is_some() && !matches!(self.with_secrets(|secrets| secrets.get(ACCESS)).await, Ok(None))
    }

    pub(super) async fn forget_push(&self) -> Result<(), Error> {
        match self.options.secrets {
            Some(_) => self.with_secrets(|secrets| secrets.delete(ACCESS)).await,
            None => Ok(()),
        }
    }
}

impl Phone {
    /// Sets the address of this device for push notifications. Call it at each start, and whenever
    /// the system gives another token, also before a login and in the background.
    ///
    /// The phone registers the address as soon as it can, and again after each login. It keeps the
    /// secret for [`Phone::read_push`] in the app's secret store, under the name `push`.
    pub fn set_push(&self, registration: PushRegistration) {
        let before = self.shared.push.lock().registration.replace(registration.clone());
        if before == Some(registration) {
            return;
        }
        self.shared.report(Event::PushChanged);
        let shared = self.shared.clone();
        self.shared.spawn(async move {
            if let Err(error) = shared.client().await {
                shared.push.lock().failure = Some(error);
            }
        });
    }

    /// Returns why the last registration has failed, for example because the server has no keys for
    /// this push service. The phone tries again by itself.
    pub fn push_failure(&self) -> Option<Error> {
        self.shared.push.lock().failure.clone()
    }

    /// Returns the messages to show for a push, like [`read_notification`]. It does not lock or
    /// change the store, so an extension of the app may call it. It writes to the folder
    /// `FILE.pushes`.
    ///
    /// # Errors
    /// Those of [`read_notification`] and of the secret store, and [`Error::NotLoggedIn`] if this
    /// device is not registered. Show nothing of the push then: it may be for the previous user,
    /// whose logout this call finishes.
    pub async fn read_push(&self, payload: &[u8], timeout: Duration) -> Result<Notification, Error> {
        let StoreLocation::File(store) = &self.shared.options.store else { return Err(needs("a store on disk")) };
        let Some(access) = self.shared.with_secrets(|secrets| secrets.get(ACCESS)).await? else {
            // The push may be for a user who has logged out, and it shows that there is a network.
            _ = tokio::time::timeout(timeout, self.shared.finish_log_outs()).await;
            return Err(Error::NotLoggedIn);
        };
        let store = &current_store(store)?;
        // An update of the app may have moved its files since the registration.
        let access = String::from_utf8_lossy(&access).parse::<crate::NotificationAccess>()?.with_store(store);
        read_notification(&access, payload, &pushes_of(store), timeout).await
    }
}
