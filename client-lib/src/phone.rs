//! A client that follows the life of a phone app.
//!
//! [`rove_client_core::connection::lifecycle`] decides, and `driver` carries its actions out. This
//! file has the calls of the app.

mod driver;
mod outdated;
mod push;
mod suspension;
mod unreadable;
mod users;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use rove_client_core::connection::lifecycle::{Event, Lifecycle, Task};
use rove_protocol::ids::ConversationId;
use tokio_util::sync::DropGuard;

use self::driver::{Hold, Shared};
use crate::endpoint::check_permission;
use crate::{Client, Conversation, Error, Loss, Options, Proof, Risk, ServerAddress, Unsent};

/// The system's scheduler of jobs. Its functions are called on any thread, and must return quickly.
/// They are not called while a job runs.
pub trait PhoneSystem: Send + Sync {
    /// Asks the system to call [`Phone::run_job`] when there is a network, also after the process
    /// has ended. `unsent` is empty if the job only has to finish a logout.
    fn schedule_job(&self, unsent: Unsent);

    /// Withdraws that request, because everything is sent.
    fn cancel_job(&self);
}

/// The client of a phone app, with the rules for the screen, the network and the background.
///
/// The app reports the events of the system. The phone pauses and resumes its client, keeps sending
/// for 20 s after the app has left the screen, and asks for a job if posts are still queued. Do not
/// call [`Client::pause`], [`Client::resume`] or [`Client::set_foreground`] on its client.
///
/// A process has one phone for each store. Clones share it.
#[derive(Clone)]
#[non_exhaustive]
pub struct Phone {
    shared: Arc<Shared>,
    accept: Option<Risk>,
    _stop: Arc<DropGuard>,
}

impl fmt::Debug for Phone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Phone").field("store", &self.shared.options.store).finish_non_exhaustive()
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

impl Phone {
    /// Creates a phone, and opens nothing yet. [`Options::foreground`] says whether the app is on
    /// screen now. Push notifications need [`Options::secrets`] and a store on disk.
    ///
    /// # Panics
    /// Outside a Tokio runtime.
    pub fn new(options: Options, system: Arc<dyn PhoneSystem>) -> Self {
        let shared = Shared::start(options, system);
        Self { _stop: Arc::new(shared.stop.clone().drop_guard()), shared, accept: None }
    }

    /// Returns a handle whose [`Phone::log_out`] accepts a risk, like [`Client::accepting`].
    #[must_use]
    pub fn accepting(&self, risk: impl Into<Option<Risk>>) -> Self {
        Self { accept: risk.into(), ..self.clone() }
    }

    /// Returns the client, or `None` if no account is logged in. The first call opens the store,
    /// which needs no network.
    ///
    /// With many conversations, the call returns when the first 100 rows of
    /// [`Filter::All`](crate::Filter::All) are loaded. Calls that need more wait for the rest. If
    /// that is damaged, the client closes with the code `Internal`, and this call then fails. The
    /// closed client knows only those rows.
    ///
    /// # Errors
    /// The errors of [`Client::open`] and [`Client::resume`]; see [`Error::obstacle`]. The next
    /// call tries again.
    pub async fn client(&self) -> Result<Option<Client>, Error> {
        self.shared.client().await
    }

    /// Creates an account, like [`Client::sign_up`].
    pub async fn sign_up(
        &self,
        server: &ServerAddress,
        handle: &str,
        password: &str,
        invitation: Option<String>,
    ) -> Result<Client, Error> {
        let options = self.shared.options_now()?;
        let options =
            Options { invitation: invitation.or_else(|| options.invitation.clone()), accept: self.accept, ..options };
        self.enter(options.foreground, Client::sign_up(server, handle, password, options).boxed()).await
    }

    /// Adds this device to an account, like [`Client::log_in`].
    pub async fn log_in(&self, server: &ServerAddress, handle: &str, password: &str) -> Result<Client, Error> {
        let options = Options { accept: self.accept, ..self.shared.options_now()? };
        self.enter(options.foreground, Client::log_in(server, handle, password, options).boxed()).await
    }

    /// Logs in with an ID token, like [`Client::log_in_with_id_token`].
    pub async fn log_in_with_id_token(
        &self,
        server: &ServerAddress,
        id_token: &str,
        handle: Option<&str>,
    ) -> Result<Client, Error> {
        let options = Options { accept: self.accept, ..self.shared.options_now()? };
        self.enter(options.foreground, Client::log_in_with_id_token(server, id_token, handle, options).boxed()).await
    }

    /// Logs in, and never empties the store, like [`Client::log_in_again`].
    pub async fn log_in_again(&self, server: &ServerAddress, handle: &str, proof: Proof) -> Result<Client, Error> {
        let options = self.shared.options_now()?;
        self.enter(options.foreground, Client::log_in_again(server, handle, proof, options).boxed()).await
    }

    async fn enter(&self, foreground: bool, enter: BoxFuture<'_, Result<Client, Error>>) -> Result<Client, Error> {
        let hold = Hold::new(&self.shared, Task::Call);
        let opening = self.shared.opening.lock().await;
        if self.shared.open_client(&opening).await.is_some() {
            return Err(Error::AlreadyLoggedIn);
        }
        Ok(self.shared.opened(hold.in_time(enter).await?, foreground))
    }

    /// Returns what a log-out would lose, like [`Client::prepare_log_out`]. If the device was
    /// logged out, the login of another account loses the same.
    pub async fn prepare_log_out(&self) -> Result<Loss, Error> {
        let hold = Hold::new(&self.shared, Task::Call);
        if let Some(client) = hold.client_for_log_out().await? {
            return hold.in_time(client.prepare_log_out().map(Ok).boxed()).await;
        }
        let _opening = self.shared.opening.lock().await;
        let Some(client) = self.shared.open_for_log_out().await? else {
            return Ok(Loss::default());
        };
        let loss = client.prepare_log_out().await;
        client.close().await;
        Ok(loss)
    }

    /// Logs this device out, like [`Client::log_out`], and forgets the secret of its push
    /// notifications. Returns whether the server has revoked the device. If not, the phone finishes
    /// the logout when it has a network, also in a job, and the push notifications end then.
    ///
    /// It also empties the store of a device that was logged out, or whose secrets cannot be read,
    /// and then returns false.
    ///
    /// # Errors
    /// Those of [`Client::log_out`]. After [`Error::NeedsConsent`], nothing has changed.
    pub async fn log_out(&self) -> Result<bool, Error> {
        let hold = Hold::new(&self.shared, Task::Call);
        if let Some(client) = hold.client_for_log_out().await? {
            client.accepting(self.accept).begin_log_out().await?;
        }
        let _opening = self.shared.opening.lock().await;
        if let Some(client) = self.shared.take_client() {
            self.forget_push().await;
            let is_revoked = client.accepting(self.accept).log_out().await;
            if !matches!(is_revoked, Ok(true)) {
                self.shared.report(Event::LogOutLeft);
                self.shared.until(Lifecycle::is_at_rest).await;
            }
            return is_revoked;
        }
        if let Some(client) = self.shared.open_for_log_out().await? {
            let begun = client.accepting(self.accept).begin_log_out().await;
            client.inner.end().await;
            begun?;
            client.inner.store.wipe().await?;
        }
        self.forget_push().await;
        Ok(false)
    }

    async fn forget_push(&self) {
        if let Err(error) = self.shared.forget_push().await {
            tracing::warn!(%error, "the secret for notifications stays, and the logout makes it invalid");
        }
    }

    /// Runs a call of the client, which would otherwise wait while the client is paused. The phone
    /// resumes the client, and afterwards sends queued posts for up to 20 s.
    pub async fn while_running<T>(&self, call: impl Future<Output = T>) -> T {
        let _hold = Hold::new(&self.shared, Task::Call);
        let result = call.await;
        self.shared.report(Event::Stored);
        result
    }

    /// Reports that the app has come to the screen, or has left it.
    pub fn set_on_screen(&self, is_on_screen: bool) {
        self.shared.report(Event::Screen(is_on_screen));
    }

    /// Reports another default network, or with `false` that there is none.
    pub fn set_network(&self, is_available: bool) {
        self.shared.report(Event::Network(is_available));
    }

    /// Reports that the system takes back the time in the background. [`Phone::run_job`] and
    /// [`Phone::reply`] stop sending, and the client pauses unless the app is on screen. A login or
    /// [`Phone::prepare_log_out`] then fails with [`Error::Timeout`].
    pub fn time_is_up(&self) {
        self.shared.report(Event::TimeIsUp);
    }

    /// Waits until the system may suspend the app, or the app is on screen again.
    pub async fn asleep(&self) {
        self.shared.until(|phone, now_ms| phone.is_on_screen() || phone.is_asleep(now_ms)).await;
    }

    /// Sends the queue for a job of the system, and returns what is left. The pause afterwards adds
    /// up to 3 s to `timeout`. If posts are left or the call fails, ask the system for another run.
    ///
    /// # Errors
    /// The errors of [`Phone::client`], [`Error::Socket`] if all sockets are forbidden, and those
    /// of the network if an earlier logout is still not finished.
    pub async fn run_job(&self, timeout: Duration) -> Result<Unsent, Error> {
        let hold = Hold::new(&self.shared, Task::Job(millis(timeout)));
        let job = async {
            match hold.client().await? {
                Some(client) => {
                    check_permission()?;
                    Ok(hold.send_queued(&client).await)
                }
                None => Ok(Unsent::default()),
            }
        };
        let (left, log_outs) = tokio::join!(job, hold.finish_log_outs());
        let left = left.and_then(|left| if left.is_empty() { log_outs.map(|()| left) } else { Ok(left) });
        hold.end(left.as_ref().is_ok_and(Unsent::is_empty)).await;
        left
    }

    /// Queues a text that the user has typed into a notification, marks the conversation as read,
    /// and sends the queue like [`Phone::run_job`]. The posts that are left get a job.
    ///
    /// # Errors
    /// Nothing is queued after an error: those of [`Phone::client`] and [`Conversation::post`], and
    /// [`Error::NotLoggedIn`].
    pub async fn reply(&self, id: ConversationId, text: &str, timeout: Duration) -> Result<Unsent, Error> {
        let hold = Hold::new(&self.shared, Task::Send(millis(timeout)));
        let reply = async {
            let client = hold.client().await?.ok_or(Error::NotLoggedIn)?;
            // The conversation may have begun while the app was closed. The server checks the id.
            let conversation = Conversation::open(client.clone(), id);
            conversation.post(text).await?;
            hold.send_queued(&client).await;
            // The messages of the notification have arrived with the reply's own event.
            if let Err(error) = conversation.mark_read(conversation.cursor()).await {
                tracing::debug!(%error, "the conversation stays unread");
            }
            Ok(hold.send_queued(&client).await)
        };
        let left = reply.await;
        hold.end(true).await;
        left
    }
}
