//! The login of a backend's user on a phone, which then follows that user's store.

use std::fmt::Display;
use std::time::Duration;

use futures::FutureExt as _;
use rove_client_core::connection::lifecycle::Task;

use super::Phone;
use super::driver::{Hold, Shared};
use crate::client::users::{UserLogIn, with_tokens};
use crate::files::blocking;
use crate::store::users::{named_store, set_current_store};
use crate::{Client, Error, Options, ServerAddress, StoreLocation};

/// How long a switch of the user waits for the end of the previous user's push notifications.
const END_PUSH: Duration = Duration::from_secs(3);

impl Shared {
    async fn set_current(&self, store: &StoreLocation) -> Result<(), Error> {
        let StoreLocation::File(named) = self.options.store.clone() else { return Ok(()) };
        let StoreLocation::File(store) = store.clone() else { return Ok(()) };
        blocking(move || set_current_store(&named, &store)).await
    }

    /// Ends the push notifications of the previous user, who stays logged in. Without a network,
    /// the registration of the next user displaces them.
    async fn end_push(&self, previous: Options) -> Result<(), Error> {
        if !self.has_push().await {
            return Ok(());
        }
        self.forget_push().await?;
        if let Ok(client) = Box::pin(Client::open(Options { foreground: false, ..previous })).await {
            _ = tokio::time::timeout(END_PUSH, client.unregister_push()).await;
            client.close().await;
        }
        Ok(())
    }

    async fn switch_to(&self, log_in: &UserLogIn<'_>, token: Option<String>) -> Result<Client, Error> {
        let previous = self.options_now()?;
        let found = log_in.find_store().await?;
        // From here on, the phone opens nothing of another person, also if the login fails.
        let next = if found.1 { &found.0 } else { &log_in.own };
        if *next != previous.store {
            self.set_current(next).await?;
            self.end_push(previous).await?;
        }
        let is_adopting = found.0 != *next;
        let client = log_in.enter(found, token).await?;
        if is_adopting && client.inner.store.path().is_some_and(|path| *path == named_store(path)) {
            self.set_current(&self.options.store).await?;
        }
        Ok(client)
    }
}

impl Phone {
    /// Returns the client of one of your backend's users, like [`Client::log_in_as_user`].
    ///
    /// The phone closes the client of another user, and ends that user's push notifications. Their
    /// unsent posts wait for their next login. From then on, also after a restart,
    /// [`Phone::client`], jobs and notifications use the store of this user.
    pub async fn log_in_as_user<Token, Failure>(
        &self,
        server: &ServerAddress,
        user_id: &str,
        fetch_token: impl FnMut() -> Token,
    ) -> Result<Client, Error>
    where
        Token: Future<Output = Result<String, Failure>>,
        Failure: Display,
    {
        with_tokens(fetch_token, |token| self.open_as_user(server, user_id, token).boxed()).await
    }

    /// Makes one attempt of [`Phone::log_in_as_user`], like [`Client::open_as_user`].
    pub async fn open_as_user(
        &self,
        server: &ServerAddress,
        user_id: &str,
        token: Option<String>,
    ) -> Result<Client, Error> {
        let hold = Hold::new(&self.shared, Task::Call);
        let opening = self.shared.opening.lock().await;
        let options = Options { accept: self.accept, ..self.shared.named_options() };
        let foreground = options.foreground;
        let log_in = UserLogIn::new(server, user_id, options)?;
        if let Some(client) = self.shared.open_client(&opening).await {
            if log_in.is_served_by(&client) && client.api().is_accepted().await {
                return Ok(client);
            }
            self.shared.take_client();
            client.close().await;
        }
        let client = hold.in_time(self.shared.switch_to(&log_in, token).boxed()).await?;
        Ok(self.shared.opened(client, foreground))
    }
}
