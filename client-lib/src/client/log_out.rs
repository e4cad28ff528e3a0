//! The logout, and the later end of one that had no network.

use std::time::Duration;

use super::Client;
use crate::Error;
use crate::log_outs::LogOuts;

/// How long a login waits for earlier logouts. Their server has usually just answered.
const AT_LOG_IN: Duration = Duration::from_secs(2);
/// The pause after a failure, while the client has a connection.
const AGAIN: Duration = Duration::from_secs(60);

impl Client {
    /// Logs this device out: revokes it, empties the store and closes the client. It first sends
    /// the queued posts and saves the encrypted messages for the history code, and goes on if that
    /// fails. So call [`Client::prepare_log_out`] before, which tells what would be lost.
    ///
    /// Returns whether the server has revoked the device. Without a connection, the call returns
    /// `false` after 5 s, or after 10 s with queued posts or a history code. The device's secret
    /// then no longer exists, but a token that can only revoke it stays in `FILE.logouts`. The next
    /// client of this store finishes the logout with it, and a [`Phone`](crate::Phone) does so as
    /// soon as it has a network.
    ///
    /// # Errors
    /// [`Error::Store`] if the store cannot be emptied.
    pub async fn log_out(self) -> Result<bool, Error> {
        let runtime = self.inner.runtime.clone();
        let log_out = async move {
            self.finish_composing().await;
            let revoked = self.api().log_out().await;
            let cluster = self.cluster();
            self.end().await;
            let account = self.inner.client_now().account().clone();
            if !revoked && let Err(error) = self.log_outs().add(&cluster, &account).await {
                tracing::warn!(%error, "this device stays in the account's list of devices");
            }
            self.inner.store.wipe().await?;
            Ok(revoked)
        };
        // A separate task completes even if the caller drops the future: the user wants the store
        // to be empty.
        runtime.spawn(log_out).await.map_err(Error::store)?
    }

    fn log_outs(&self) -> LogOuts {
        LogOuts::beside(self.inner.store.path())
    }

    /// Waits a moment for the earlier logouts, because a program may end right after its login.
    pub(super) async fn finish_log_outs_now(&self) {
        // The task in the background tries again.
        _ = tokio::time::timeout(AT_LOG_IN, self.log_outs().finish()).await;
    }

    pub(super) fn finish_log_outs_in_background(&self) {
        let inner = self.inner.clone();
        let log_outs = self.log_outs();
        self.inner.spawn(async move {
            let finish = async {
                while inner.wait_connected().await.is_ok() && log_outs.finish().await.is_err() {
                    tokio::time::sleep(AGAIN).await;
                }
            };
            inner.stop.run_until_cancelled(finish).await;
        });
    }
}
