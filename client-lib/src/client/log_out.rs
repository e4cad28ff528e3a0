//! The logout, and the later end of one that was interrupted or had no network.

use std::time::Duration;

use rove_client_core::storage::store::{AccountRow, Loaded};

use super::Client;
use crate::log_outs::LogOuts;
use crate::store::Store;
use crate::{Error, ServerAddress};

/// How long a login waits for earlier logouts. Their server has usually just answered.
const AT_LOG_IN: Duration = Duration::from_secs(2);
/// The pause after a failure, while the client has a connection.
const AGAIN: Duration = Duration::from_secs(60);

/// Completes a logout that an earlier run has begun.
pub(super) async fn complete(store: &Store, loaded: &Loaded) -> Result<(), Error> {
    let log_outs = LogOuts::beside(store.path());
    if let Some(account) = &loaded.account
        && let Ok(server) = loaded.trusted_address(&account.server).parse()
    {
        leave_for_later(&log_outs, &server, account).await;
    }
    store.wipe().await?;
    // After a failure, the next login tries again.
    _ = tokio::time::timeout(AT_LOG_IN, log_outs.finish()).await;
    Ok(())
}

async fn leave_for_later(log_outs: &LogOuts, server: &ServerAddress, account: &AccountRow) {
    if let Err(error) = log_outs.add(server, account).await {
        tracing::warn!(%error, "this device stays in the account's list of devices");
    }
}

impl Client {
    /// Logs this device out: revokes it, empties the store and closes the client. It first sends
    /// the queued posts and saves the encrypted messages for the history code.
    /// [`Client::prepare_log_out`] tells in advance what would be lost.
    ///
    /// Returns whether the server has revoked the device. Without a connection, the call returns
    /// `false` after 5 s, or after 10 s with queued posts or a history code. The device's secret
    /// then no longer exists, but a token that can only revoke it stays in `FILE.logouts`. The next
    /// client of this store finishes the logout with it, and a [`Phone`](crate::Phone) does so as
    /// soon as it has a network.
    ///
    /// # Errors
    /// Those of [`Client::begin_log_out`], and [`Error::Store`] if the store cannot be emptied.
    pub async fn log_out(&self) -> Result<bool, Error> {
        let client = self.clone();
        let log_out = async move {
            client.begin_log_out().await?;
            client.finish_composing().await;
            let revoked = client.api().log_out().await;
            let cluster = client.cluster();
            client.end().await;
            let account = client.inner.client_now().account().clone();
            if !revoked {
                leave_for_later(&client.log_outs(), &cluster, &account).await;
            }
            client.inner.store.wipe().await?;
            Ok(revoked)
        };
        // A separate task completes even if the caller drops the future: the user wants the store
        // to be empty.
        self.inner.runtime.spawn(log_out).await.map_err(Error::store)?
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
