//! The calls after which the shell empties the store or ends. They send and save what they can.

use rove_protocol::registry::ErrorCode;

use crate::api::account::CONNECT_MS;
use crate::api::opened::if_built;
use crate::api::reply::only;
use crate::api::{Api, Shell, unsent};
use crate::archive::HistoryStep;
use crate::client::{Answer, Client, Command, Conversation, Proof, decisions};
use crate::encryption::EncryptionStatus;
use crate::error::Error;
use crate::risk::Risk;
use crate::storage::loss::{Loss, LossReason};

/// Timeout for revoking the device when logging out, because the user waits for it.
const LOG_OUT_MS: u64 = 5_000;
/// Timeout for storing the decision to log out: several syncs of a busy disk.
const RECORD_MS: u64 = 2_000;
/// Saving has failed after this time without progress: enough for a change of the node.
const STALLED_MS: u64 = 15_000;
/// The longest time for saving on a good link. 10 min: about 70 MB at 1 Mbit/s.
const SAVE_MS: u64 = 600_000;
/// A log-out does not write an archive of this age again, unless there are new events. It is the
/// time in which a user answers the question after [`Api::prepare_log_out`].
const FRESH_MS: u64 = 60_000;

fn has_keys(core: &Client) -> bool {
    !matches!(core.encryption_status(), EncryptionStatus::Unsupported | EncryptionStatus::Off)
}

fn loss(core: &Client, reason: Option<LossReason>) -> Loss {
    Loss {
        conversations: core.conversations().filter(|conv| reason.is_some() && conv.is_encrypted()).count(),
        reason,
        ..unsent::loss(core)
    }
}

impl<S: Shell> Api<S> {
    /// Sends the queued posts, saves the history if the account has a code for it, and returns what
    /// a log-out still loses.
    pub async fn prepare_log_out(&self) -> Loss {
        let is_connected = self.send_while_advancing().await
            && self.0.look(|core| !core.was_logged_out() && has_keys(core))
            && self.connects().await;
        if is_connected {
            self.settle().await;
        }
        let reason = if !self.0.look(has_keys) {
            None
        } else if is_connected {
            match if_built(|| self.while_advancing(Box::pin(self.renew_archive()))).await.map_err(|error| error.code())
            {
                Ok((summary, _)) if !summary.is_complete => Some(LossReason::TooLarge),
                Ok((_, has_disappearing)) => has_disappearing.then_some(LossReason::Disappearing),
                Err(ErrorCode::NotFound) => Some(LossReason::NoCode),
                Err(ErrorCode::NoKeys) => Some(LossReason::NeedsCode),
                Err(_) => Some(LossReason::Failed),
            }
        } else {
            Some(LossReason::Failed)
        };
        self.0
            .look(|core| loss(core, reason.map(|why| if core.was_logged_out() { LossReason::LoggedOut } else { why })))
    }

    /// Stores the decision to log out, so that the next start completes an interrupted logout: see
    /// [`Loaded::is_logging_out`](crate::storage::store::Loaded::is_logging_out).
    ///
    /// Unless the call accepts [`Risk::HistoryLoss`], it first saves the encrypted messages, and
    /// fails if that leaves some out.
    pub async fn begin_log_out(&self, accept: Option<Risk>) -> Result<(), Error> {
        if !self.0.look(decisions::is_logging_out) {
            self.check_loss(accept).await?;
            // A full disk must not prevent the logout.
            self.within(RECORD_MS, self.run(Command::BeginLogOut)).await;
        }
        Ok(())
    }

    /// Follows [`Api::begin_log_out`], unless the client has no store.
    ///
    /// Sends and saves what it can. Returns whether the server has then revoked this device in
    /// time, or had done so before. The shell closes the client and empties the store.
    pub async fn log_out(&self) -> bool {
        self.send_and_save().await;
        let revoked = self.in_time(LOG_OUT_MS, self.run(Command::LogOut)).await;
        revoked.is_some_and(|revoked| revoked.err().is_none_or(|error| error.is_signed_out()))
    }

    /// Returns when the server erases the account, in milliseconds of the Unix epoch. The shell
    /// then closes the client and empties the store.
    pub async fn delete_account(&self, proof: Proof, accept: Option<Risk>) -> Result<u64, Error> {
        // A login cancels the deletion, and then needs the history.
        self.check_loss(accept).await?;
        self.send_and_save().await;
        self.ask(Ok(Command::DeleteAccount(proof)), only!(Answer::EraseAt(time_ms) => time_ms)).await
    }

    /// Renews the archive if that is due, for a program that ends before [`Api::keep_archives`]
    /// begins. It returns at once without a connection.
    pub async fn renew_recovery_if_due(&self) -> Result<(), Error> {
        let may_be_due = |core: &Client| {
            core.session_id().is_some()
                && core.encryption_status() == EncryptionStatus::On
                && core.known_vaults().may_be_due(core.server_time_ms(), core.wall_ms())
        };
        if !self.0.look(may_be_due) {
            return Ok(());
        }
        self.settle().await;
        if_built(|| self.while_advancing(Box::pin(self.renew_if_due()))).await
    }

    /// Fails if an empty store would lose encrypted messages, unless the call accepts that.
    async fn check_loss(&self, accept: Option<Risk>) -> Result<(), Error> {
        let has_history = |core: &Client| has_keys(core) && core.conversations().any(Conversation::is_encrypted);
        if accept == Some(Risk::HistoryLoss) || !self.0.look(has_history) {
            return Ok(());
        }
        // An app that has just prepared the logout does not upload the archive twice.
        if if_built(|| self.while_advancing(Box::pin(self.has_saved_all()))).await.unwrap_or(false) {
            return Ok(());
        }
        let loss = self.prepare_log_out().await;
        // The texts of unsent posts do not belong in an error, which may reach a log.
        let loss = Loss { items: Vec::new(), ..loss };
        if loss.conversations == 0 { Ok(()) } else { Err(Risk::HistoryLoss.error(loss)) }
    }

    /// Returns whether the server has a fresh archive with all messages of this device.
    async fn has_saved_all(&self) -> Result<bool, Error> {
        let may_have = |core: &Client| {
            let known = core.known_vaults();
            known.whole == Some(known.imported) && core.session_id().is_some() && core.unsent().is_empty()
        };
        Ok(self.0.look(may_have) && self.is_archive_fresh().await?)
    }

    async fn send_and_save(&self) {
        if self.send_while_advancing().await {
            _ = if_built(|| self.while_advancing(Box::pin(self.save_news()))).await;
        }
    }

    async fn connects(&self) -> bool {
        self.until(CONNECT_MS, |core| core.session_id().is_some()).await
    }

    /// Renews the archive, unless this device cannot, or has just done so.
    async fn save_news(&self) -> Result<(), Error> {
        if self.0.look(Client::known_vaults).recovery.is_none() || !self.connects().await {
            return Ok(());
        }
        if !self.is_archive_fresh().await? {
            self.renew_recovery().await?;
        }
        Ok(())
    }

    /// Returns whether this device has just written the archive, and has no newer events.
    async fn is_archive_fresh(&self) -> Result<bool, Error> {
        self.settle().await;
        self.read_to_confirmed_ends(&self.turn(HistoryStep::Reading).await?).await?;
        let (vault, _) = self.renewable().await?;
        let (known, wall_ms) = self.0.look(|core| (core.known_vaults(), core.wall_ms()));
        let is_recent = known.imported == vault.archive && wall_ms.abs_diff(known.tended_ms) < FRESH_MS;
        Ok(is_recent && known.renewed_at == self.cursors())
    }

    /// Waits for a transfer while it advances, at most for [`SAVE_MS`].
    async fn while_advancing<T>(
        &self,
        mut transfer: impl Future<Output = Result<T, Error>> + Unpin,
    ) -> Result<T, Error> {
        let mut before = None;
        for _ in 0..SAVE_MS / STALLED_MS {
            if let Some(result) = self.in_time(STALLED_MS, &mut transfer).await {
                return result;
            }
            let progress = self.history_progress();
            if std::mem::replace(&mut before, progress) == progress {
                break;
            }
        }
        Err(Error::timeout("saving the history"))
    }
}
