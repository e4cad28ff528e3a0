//! The client of a phone app. The adapters for Android and iOS feed it with events.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures::TryFutureExt as _;
use rove_client::ids::Seq;
use rove_client::{Phone as RustPhone, PushRegistration, ServerAddress};

use crate::client::{Client, proof};
use crate::error::RoveError;
use crate::notification::{Notification, PushTarget};
use crate::options::Options;
use crate::runtime::{handle, run, wait};
use crate::types::app::{Loss, QuietHours, Risk, Unsent};
use crate::types::{Show as _, accepted, take};

/// The system's scheduler of jobs. Its functions are called on any thread, and must return quickly.
/// They are not called while a job runs.
#[uniffi::export(with_foreign)]
pub trait PhoneSystem: Send + Sync {
    /// Asks the system to call `Phone::run_job` when there is a network, also after the process has
    /// ended. `unsent` is empty if the job only has to finish a logout.
    fn schedule_job(&self, unsent: Unsent);

    /// Withdraws that request, because everything is sent.
    fn cancel_job(&self);
}

struct System(Arc<dyn PhoneSystem>);

/// UniFFI turns an exception of the app into a panic, which must not stop the phone.
fn survive(call: impl FnOnce()) {
    if std::panic::catch_unwind(std::panic::AssertUnwindSafe(call)).is_err() {
        tracing::error!("the scheduler of jobs has failed; queued posts wait until the app runs");
    }
}

impl rove_client::PhoneSystem for System {
    fn schedule_job(&self, unsent: rove_client::Unsent) {
        survive(|| self.0.schedule_job(unsent.show()));
    }

    fn cancel_job(&self) {
        survive(|| self.0.cancel_job());
    }
}

fn duration(ms: i32) -> Duration {
    Duration::from_millis(u64::try_from(ms).unwrap_or(0))
}

/// The client of a phone app, with the rules for the screen, the network and the background.
///
/// The phone pauses and resumes its client, keeps sending for 20 s after the app has left the
/// screen, and asks for a job if posts are still queued. Do not call `Client::pause`,
/// `Client::resume` or `Client::set_foreground` on its client. A process has one phone for each
/// store.
#[derive(uniffi::Object)]
pub struct Phone(
    RustPhone,
    #[cfg(feature = "c")]
    #[allow(dead_code, reason = "a guard")]
    rove_c::AppPhone,
);

impl Phone {
    async fn entered<F>(
        &self,
        server: &str,
        enter: impl FnOnce(RustPhone, ServerAddress) -> F,
    ) -> Result<Arc<Client>, RoveError>
    where
        F: Future<Output = Result<rove_client::Client, rove_client::Error>> + Send + 'static,
    {
        let server = server.parse::<ServerAddress>()?;
        let address = server.nodes().join(", ");
        let client = enter(self.0.clone(), server).map_err(move |error| RoveError::entering(error, &address));
        Ok(Arc::new(Client::new(run(client).await?)))
    }
}

#[uniffi::export]
impl Phone {
    /// Creates a phone, and opens nothing yet. The option `foreground` says whether the app is on
    /// screen now. Push notifications need the option `secrets`.
    #[uniffi::constructor]
    pub fn new(options: Options, system: Arc<dyn PhoneSystem>) -> Result<Self, RoveError> {
        let runtime = handle()?;
        let _runtime = runtime.enter();
        #[cfg(feature = "c")]
        let store = std::path::PathBuf::from(&options.store);
        let phone = RustPhone::new(options.try_into()?, Arc::new(System(system)));
        #[cfg(feature = "c")]
        return Ok(Self(phone.clone(), rove_c::AppPhone::new(phone, store, runtime.clone())));
        #[cfg(not(feature = "c"))]
        Ok(Self(phone))
    }

    /// Returns the client, or nothing if no account is logged in. The first call opens the store,
    /// which needs no network. After a failure, the next call tries again.
    pub async fn client(&self) -> Result<Option<Arc<Client>>, RoveError> {
        let phone = self.0.clone();
        Ok(run(async move { phone.client().await }).await?.map(|client| Arc::new(Client::new(client))))
    }

    /// Creates an account, like `Client::sign_up`.
    #[uniffi::method(default(invitation = None))]
    pub async fn sign_up(
        &self,
        server: String,
        handle: String,
        password: String,
        invitation: Option<String>,
    ) -> Result<Arc<Client>, RoveError> {
        self.entered(
            &server,
            |phone, server| async move { phone.sign_up(&server, &handle, &password, invitation).await },
        )
        .await
    }

    /// Adds this device to an account, like `Client::log_in`.
    pub async fn log_in(&self, server: String, handle: String, password: String) -> Result<Arc<Client>, RoveError> {
        self.entered(&server, |phone, server| async move { phone.log_in(&server, &handle, &password).await }).await
    }

    /// Logs in with an ID token, like `Client::log_in_with_id_token`.
    pub async fn log_in_with_id_token(
        &self,
        server: String,
        id_token: String,
        handle: Option<String>,
    ) -> Result<Arc<Client>, RoveError> {
        self.entered(&server, |phone, server| async move {
            phone.log_in_with_id_token(&server, &id_token, handle.as_deref()).await
        })
        .await
    }

    /// Makes one attempt of `log_in_as_user`, like `Client::open_as_user`.
    pub async fn open_as_user(
        &self,
        server: String,
        user_id: String,
        token: Option<String>,
    ) -> Result<Arc<Client>, RoveError> {
        self.entered(&server, |phone, server| async move { phone.open_as_user(&server, &user_id, token).await }).await
    }

    /// Logs in, and never empties the store, like `Client::log_in_again`.
    #[uniffi::method(default(password = None, id_token = None))]
    pub async fn log_in_again(
        &self,
        server: String,
        handle: String,
        password: Option<String>,
        id_token: Option<String>,
    ) -> Result<Arc<Client>, RoveError> {
        let proof = proof(password, id_token)?;
        self.entered(&server, |phone, server| async move { phone.log_in_again(&server, &handle, proof).await }).await
    }

    /// Returns what a logout would lose, like `Client::prepare_log_out`. If the device was logged
    /// out, the login of another account loses the same.
    pub async fn prepare_log_out(&self) -> Result<Loss, RoveError> {
        let phone = self.0.clone();
        Ok(run(async move { phone.prepare_log_out().await }).await?.show())
    }

    /// Logs this device out, like `Client::log_out`, and forgets the secret of its push
    /// notifications. Returns whether the server has revoked the device. If not, the phone finishes
    /// the logout when it has a network, also in a job.
    ///
    /// It also empties the store of a device that was logged out, and then returns false.
    #[uniffi::method(default(accept = None))]
    pub async fn log_out(&self, accept: Option<Risk>) -> Result<bool, RoveError> {
        let phone = self.0.accepting(accepted(accept)?);
        run(async move { phone.log_out().await }).await
    }

    /// Reports that the app has come to the screen, or has left it.
    pub fn set_on_screen(&self, is_on_screen: bool) {
        self.0.set_on_screen(is_on_screen);
    }

    /// Reports another default network, or with `false` that there is none.
    pub fn set_network(&self, is_available: bool) {
        self.0.set_network(is_available);
    }

    /// Reports that the system takes back the time in the background. `Phone::run_job` and
    /// `Phone::reply` stop sending, and the client pauses unless the app is on screen.
    pub fn time_is_up(&self) {
        self.0.time_is_up();
    }

    /// Waits until the system may suspend the app, or the app is on screen again.
    pub async fn asleep(&self) -> Result<(), RoveError> {
        let phone = self.0.clone();
        wait(async move {
            phone.asleep().await;
            Ok(())
        })
        .await
    }

    /// Waits until the phone is busy, or with `false` until it is not. Keep the system from
    /// suspending the app in between, and call `Phone::time_is_up` if that fails.
    ///
    /// The phone is busy while it works or has the store open, unless the app is on screen or
    /// `Phone::run_job` runs.
    pub async fn until_busy(&self, is_busy: bool) -> Result<(), RoveError> {
        let phone = self.0.clone();
        wait(async move {
            phone.until_busy(is_busy).await;
            Ok(())
        })
        .await
    }

    /// Sends the queue for a job of the system, and returns what is left. The pause afterwards adds
    /// up to 3 s to the timeout. If posts are left or the call fails, ask for another run.
    pub async fn run_job(&self, timeout_ms: i32) -> Result<Unsent, RoveError> {
        let phone = self.0.clone();
        Ok(run(async move { phone.run_job(duration(timeout_ms)).await }).await?.show())
    }

    /// Queues a text that the user has typed into a notification, marks the conversation as read,
    /// and sends the queue like `Phone::run_job`. The posts that are left get a job. Nothing is
    /// queued after an error.
    pub async fn reply(&self, conversation: String, text: String, timeout_ms: i32) -> Result<Unsent, RoveError> {
        let phone = self.0.clone();
        let id = take(&conversation)?;
        Ok(run(async move { phone.reply(id, &text, duration(timeout_ms)).await }).await?.show())
    }

    /// Sets the address of this device for push notifications. Call it at each start, and whenever
    /// the system gives another token, also before a login and in the background. The phone
    /// registers the address as soon as it can, and again after each login.
    #[uniffi::method(default(quiet = None))]
    pub fn set_push(&self, target: PushTarget, preview: bool, quiet: Option<QuietHours>) -> Result<(), RoveError> {
        self.0.set_push(PushRegistration { target: target.into(), preview, quiet: take(&quiet)? });
        Ok(())
    }

    /// Returns why the last registration for push notifications has failed, as a text for
    /// developers. The phone tries again by itself.
    pub fn push_failure(&self) -> Option<String> {
        self.0.push_failure().map(|error| error.to_string())
    }

    /// Returns the messages to show for a push, like `read_notification`. It does not lock or
    /// change the store, so an extension of the app may call it. It fails with
    /// `RoveError::LoggedOut` if this device is not registered.
    pub async fn read_push(&self, payload: String, timeout_ms: i32) -> Result<Notification, RoveError> {
        let phone = self.0.clone();
        run(async move { phone.read_push(payload.as_bytes(), duration(timeout_ms)).await })
            .await
            .map(Notification::from)
    }

    /// Waits until messages of a notification are deleted, edited or gone, and returns their
    /// positions. Then remove their texts from the screen. `shown` has the text of each message
    /// from `Phone::read_push` by its position.
    ///
    /// The call starts no client, and learns of changes only while the client is connected. Cancel
    /// it when the notification is replaced.
    pub async fn outdated(&self, conversation: String, shown: HashMap<i64, String>) -> Result<Vec<i64>, RoveError> {
        let phone = self.0.clone();
        let id = take(&conversation)?;
        let shown: Vec<_> = shown.into_iter().map(|(at, text)| (Seq(at.max(0).unsigned_abs()), text)).collect();
        let outdated = wait(async move { Ok(phone.outdated(id, &shown).await) }).await?;
        Ok(outdated.iter().map(|seq| seq.0.show()).collect())
    }
}
