//! Linking a device, and the history code. See [`archive`](crate::archive).
//!
//! | module | contents |
//! |---|---|
//! | `giving` | the old device of a link |
//! | `taking` | the device on which a code is entered |
//! | `renewal` | writes the lasting vault |
//! | `export`, `import` | write and read an archive |
//! | `lasting` | the events that an archive keeps |
//! | `newcomers` | finds the readers about whom a new device must ask |
//! | `steps` | the steps that they share |

mod export;
mod giving;
mod import;
mod lasting;
mod leaving;
mod newcomers;
mod renewal;
mod rescue;
mod steps;
mod taking;

use rove_protocol::limits;
use rove_protocol::message::Vault;
use rove_protocol::registry::{ErrorCode, VaultStage};

use super::key_changes::{check_identity, note};
use super::opened::if_built;
use super::{Api, Shell};
use crate::archive::{
    Code, HistoryProgress, HistoryStep, HistorySummary, LinkingCommand, RecoveryStatus, RenewalKey, Taking,
};
use crate::client::{Client, Command};
use crate::encryption::{EncryptionStatus, IS_BUILT, MlsError, RecoveryNews};
use crate::error::Error;
use crate::risk::Risk;

/// The time between two looks at the stage of a one-time vault.
const ASK_EVERY_MS: u64 = 500;
/// The wait of the background work after the start or without a session, and between its rounds.
const FIRST_ROUND_MS: u64 = 5_000;
const ROUND_MS: u64 = 900_000;
/// How soon a round follows a restore, which may have undone a change of the history code.
const RESTORE_MS: u64 = 15_000;

const WRONG: &str = "this account has no such code: it belongs to another account, or was replaced or removed";
const USED: &str = "this code was already used; make a new one on the other device";
const CANCELLED: &str = "this code was cancelled; make a new one on the other device";
const EXPIRED: &str = "this code has expired; make a new one on the other device, and use it within 10 minutes";

fn not_found(why: &str) -> Error {
    Error::refused(ErrorCode::NotFound, why)
}

impl From<MlsError> for Error {
    fn from(error: MlsError) -> Self {
        Error::refused(ErrorCode::Internal, format!("the encryption failed: {error}"))
    }
}

/// Returns an error if a one-time vault is over.
fn check_stage(vault: &Vault) -> Result<(), Error> {
    match vault.stage {
        VaultStage::Open | VaultStage::Taken | VaultStage::Registered => Ok(()),
        VaultStage::Expired => Err(not_found(EXPIRED)),
        _ => Err(not_found(if vault.taker.is_some() { USED } else { CANCELLED })),
    }
}

/// The right to run the only transfer. It ends when the call returns or is dropped.
struct Turn<'a, S: Shell>(&'a S);

impl<S: Shell> Turn<'_, S> {
    fn report(&self, step: HistoryStep, done: u64, total: u64) {
        drop(self.0.call(Command::Linking(LinkingCommand::Progress(Some(HistoryProgress { step, done, total })))));
    }
}

impl<S: Shell> Drop for Turn<'_, S> {
    fn drop(&mut self) {
        drop(self.0.call(Command::Linking(LinkingCommand::Progress(None))));
    }
}

impl<S: Shell> Api<S> {
    /// Returns a code with which one new device of this account gets the keys, within 10 minutes.
    /// It replaces an earlier one. [`Api::send_history`] must follow.
    pub async fn create_link_code(&self) -> Result<String, Error> {
        if_built(|| self.invite()).await
    }

    /// Waits until a new device has used the code, and then sends it the keys and the history.
    pub async fn send_history(&self, code: &str) -> Result<HistorySummary, Error> {
        if_built(|| self.give(code)).await
    }

    /// Makes a one-time code invalid, unless its history was sent already.
    pub async fn cancel_link_code(&self, code: &str) -> Result<(), Error> {
        if_built(|| async {
            let key = self.key_of(code)?;
            let is_unsent = |vault: &Vault| !vault.is_lasting && [0, key.offer()].contains(&vault.archive);
            match self.vault(Some(key.id)).await? {
                Some(vault) if is_unsent(&vault) => self.mark(Some(key.id), VaultStage::Ended).await,
                _ => Ok(()),
            }
        })
        .await
    }

    /// Gives this device the keys and the history of the account, with a one-time code or the
    /// history code. After a failure, this device can use the same code again.
    pub async fn use_code(&self, code: &str) -> Result<HistorySummary, Error> {
        if_built(|| async {
            let key = self.key_of(code)?;
            let is_bound = Code::parse(code)?.is_bound();
            let turn = self.turn(HistoryStep::Registering).await?;
            if self.0.look(Client::encryption_status) != EncryptionStatus::On {
                // The wasm without encryption has stored events without a look.
                self.recall_newcomers(false).await?;
            }
            let earlier = self.0.look(Client::known_vaults).taking.filter(|taking| taking.key == key);
            let taking = earlier.unwrap_or(Taking { key, is_bound, seed: None });
            let summary = self.receive(&turn, taking, limits::LINK_MS).await?;
            if self.0.look(Client::known_vaults).recovery.is_some() {
                note(self, RecoveryNews::Changed { exists: true }).await?;
            }
            Ok(summary)
        })
        .await
    }

    /// Uploads the history, and returns a lasting code that opens it. It replaces an earlier one.
    /// That needs [`Risk::HistoryLoss`] unless this device has all of its archive.
    pub async fn create_recovery_code(&self, accept: Option<Risk>) -> Result<String, Error> {
        if_built(|| self.create_recovery(accept)).await
    }

    /// Replaces the archive of the history code with the present history.
    /// Fails with [`ErrorCode::NoKeys`] if the archive has messages that this device lacks.
    pub async fn renew_recovery(&self) -> Result<HistorySummary, Error> {
        let (summary, _) = if_built(|| self.renew_archive()).await?;
        Ok(summary)
    }

    /// Makes the history code invalid, and deletes its archive.
    /// That needs [`Risk::HistoryLoss`] unless this device has all of its archive.
    pub async fn remove_recovery_code(&self, accept: Option<Risk>) -> Result<(), Error> {
        if_built(|| async {
            if self.recovery().await?.is_none() {
                return Ok(());
            }
            self.encryption_status().await?.check()?;
            self.check_archive_loss(accept).await?;
            self.mark(None, VaultStage::Ended).await?;
            self.keep(|vaults| vaults.recovery = None).await?;
            note(self, RecoveryNews::Changed { exists: false }).await
        })
        .await
    }

    /// Returns `None` if the account has no history code.
    pub async fn recovery_status(&self) -> Result<Option<RecoveryStatus>, Error> {
        if_built(|| async {
            let fuller = self.0.look(Client::known_vaults).fuller;
            let status = |(vault, key): (Vault, Option<RenewalKey>)| RecoveryStatus {
                renewed_ms: vault.written_ms,
                is_renewed_here: key.is_some() && fuller != Some(vault.archive),
                should_be_replaced: key.is_some_and(|key| key.was_stored),
            };
            Ok(self.recovery().await?.map(status))
        })
        .await
    }

    /// Returns how far the running transfer of the history has come.
    pub fn history_progress(&self) -> Option<HistoryProgress> {
        self.0.look(Client::history_progress)
    }

    /// Finishes an interrupted import, looks for a [warning](Api::key_warning), and renews the
    /// recovery archive when it is due. A shell runs this in the background until the client is
    /// closed.
    pub async fn keep_archives(&self) {
        if IS_BUILT && self.0.look(Client::known_vaults).recovery.is_some_and(|key| key.was_stored) {
            // The row of version 0.1.0 lacks the time from which this device measures the age.
            _ = if_built(|| self.keep(|_| {})).await;
        }
        let mut wait_ms = FIRST_ROUND_MS;
        let mut restored_ms = self.0.look(Client::restored_ms);
        while IS_BUILT && !self.0.look(Client::is_closed) {
            let step_ms = wait_ms.min(RESTORE_MS);
            self.0.sleep(step_ms).await;
            wait_ms -= step_ms;
            let before_ms = std::mem::replace(&mut restored_ms, self.0.look(Client::restored_ms));
            if wait_ms > 0 && before_ms == restored_ms {
                continue;
            }
            wait_ms = ROUND_MS;
            let look = |core: &Client| (core.encryption_status().obstacle().is_none(), core.is_up_to_date());
            match self.0.look(look) {
                // The next round repeats what has failed.
                (true, true) => _ = if_built(|| self.tend_archives()).await,
                (true, false) => wait_ms = FIRST_ROUND_MS,
                (false, _) => {}
            }
        }
    }

    /// Does one round of [`Api::keep_archives`].
    async fn tend_archives(&self) -> Result<(), Error> {
        if self.0.look(Client::encryption_status) != EncryptionStatus::On || self.history_progress().is_some() {
            return Ok(());
        }
        check_identity(self).await?;
        self.recovery().await?;
        // A link that never ends must not hold up the renewals.
        let resumed = self.resume().await;
        self.renew_if_due().await.and(resumed)
    }
}
