//! Linking a device, and the history code: how the keys and the history of encrypted conversations
//! reach a new device.

use rove_client_core::api::Api;
use rove_client_core::encryption::IS_BUILT;

use super::Client;
use crate::inner::Native;
use crate::{Error, HistoryProgress, HistorySummary, RecoveryStatus};

impl Client {
    /// Returns a code with which a new device of this account gets the keys. It works once, within
    /// 10 minutes, and replaces an earlier one. Show it to the user, and call
    /// [`Client::send_history`].
    ///
    /// ```no_run
    /// # use rove_client::{Client, Error};
    /// # async fn run(old: Client, new: Client) -> Result<(), Error> {
    /// let code = old.create_link_code().await?;
    /// let (sent, received) = tokio::join!(old.send_history(&code), new.use_code(&code));
    /// println!("{} messages", sent.and(received)?.messages);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// [`Error::Server`] with `NoKeys` if this device has no keys.
    pub async fn create_link_code(&self) -> Result<String, Error> {
        self.api().create_link_code().await
    }

    /// Waits until a new device has used the code, and then sends it the keys and the messages of
    /// the encrypted conversations. Disappearing messages are left out.
    ///
    /// # Errors
    /// [`Error::Server`] with `NotFound` if the code has expired, or was cancelled or replaced. It
    /// has `Timeout` if the new device does not answer, for example because its app is too old.
    pub async fn send_history(&self, code: &str) -> Result<HistorySummary, Error> {
        self.api().send_history(code).await
    }

    /// Makes a code of [`Client::create_link_code`] invalid, unless its history was sent already.
    pub async fn cancel_link_code(&self, code: &str) -> Result<(), Error> {
        self.api().cancel_link_code(code).await
    }

    /// Gives this device the keys of the account and the history of its encrypted conversations.
    /// The code is one of [`Client::create_link_code`] or the history code, in any case and with
    /// any spaces and dashes.
    ///
    /// Messages that this device has opened itself stay as they are. If the call is interrupted,
    /// the client continues in the background, also after a restart. It may also be repeated.
    ///
    /// # Errors
    /// - [`Error::InvalidArgument`] if the code is mistyped, or is a password reset code.
    /// - [`Error::Server`] with `NotFound` if it is wrong, used or expired.
    /// - [`Error::Server`] with `NoKeys` if the account's keys were reset after the code was made.
    ///   Once the device has the new keys, the code still brings its history.
    pub async fn use_code(&self, code: &str) -> Result<HistorySummary, Error> {
        self.api().use_code(code).await
    }

    /// Uploads the history, and returns a lasting code that the user writes down. It replaces the
    /// account's earlier one. Whoever has the code and can log in, or has the server's data, reads
    /// the history and can act as a device of the account.
    ///
    /// While this device runs, it renews the archive daily, or weekly above 3 MB. It keeps nothing
    /// that opens the archive. Offer a new code after the user has revoked a device: with the
    /// server's help, that device could forge an archive.
    ///
    /// # Errors
    /// [`Error::NeedsConsent`] if the earlier code may open messages that this device lacks, unless
    /// the client is [accepting](Client::accepting)
    /// [`Risk::HistoryLoss`](crate::Risk::HistoryLoss).
    pub async fn create_recovery_code(&self) -> Result<String, Error> {
        self.api().create_recovery_code(self.accept).await
    }

    /// Replaces the archive of the history code with the present history.
    ///
    /// # Errors
    /// [`Error::Server`] with `NotFound` if there is no code, and with `NoKeys` unless
    /// [`RecoveryStatus::is_renewed_here`] or if the archive has messages that this device lacks.
    /// [`Client::use_code`] mends both.
    pub async fn renew_recovery(&self) -> Result<HistorySummary, Error> {
        self.api().renew_recovery().await
    }

    /// Does the daily or weekly renewal of the archive, if it is due and the client is connected.
    /// A program that runs only for seconds calls it before [`Client::close`].
    ///
    /// # Errors
    /// Those of [`Client::renew_recovery`].
    pub async fn renew_recovery_if_due(&self) -> Result<(), Error> {
        self.api().renew_recovery_if_due().await
    }

    /// Makes the history code invalid, and deletes its archive at the server.
    ///
    /// # Errors
    /// [`Error::NeedsConsent`] as in [`Client::create_recovery_code`].
    pub async fn remove_recovery_code(&self) -> Result<(), Error> {
        self.api().remove_recovery_code(self.accept).await
    }

    /// Asks the server for the state of the history code. Returns `None` if there is none.
    pub async fn recovery_status(&self) -> Result<Option<RecoveryStatus>, Error> {
        self.api().recovery_status().await
    }

    /// Returns how far the transfer of the history has come, while one of these calls or the
    /// background work runs. It is `None` while [`Client::send_history`] waits for the new device.
    pub fn history_progress(&self) -> Option<HistoryProgress> {
        self.api().history_progress()
    }

    /// Starts the background work, which ends with the client.
    pub(super) fn keep_archives(&self) {
        if IS_BUILT {
            let (api, stop) = (Api(Native(self.inner.clone())), self.inner.stop.clone());
            self.inner.spawn(async move {
                if api.0.0.loaded().await.is_ok() {
                    stop.run_until_cancelled(api.keep_archives()).await;
                }
            });
        }
    }
}
