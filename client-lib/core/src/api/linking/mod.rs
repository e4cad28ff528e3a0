//! Linking a device, and the recovery code. See [`archive`](crate::archive).
//!
//! This file has the calls. `export` writes an archive, and `import` reads one.

mod export;
mod import;
mod steps;

use rove_protocol::limits;
use rove_protocol::message::{GetVault, MarkVault, PutVault, Vault, VaultId};
use rove_protocol::registry::{ErrorCode, Method, VaultStage};

use self::steps::TRIES;
use super::opened::if_built;
use super::reply::{body, only, response};
use super::{Api, Shell, request};
use crate::archive::{
    ArchiveKey, Code, Contents, HistoryProgress, HistoryStep, HistorySummary, KnownVaults, LinkingCommand,
    RecoveryStatus, VaultKey,
};
use crate::client::{Answer, Client, Command};
use crate::encryption::{EncryptionStatus, IS_BUILT, KeysCommand, MlsError, Shared};
use crate::error::Error;

/// The time between two looks at the stage of a one-time vault.
const ASK_EVERY_MS: u64 = 500;
/// The wait of the background work after the start or without a session, and between its rounds.
const FIRST_ROUND_MS: u64 = 5_000;
const ROUND_MS: u64 = 900_000;
/// How long the background work waits for the archive of an interrupted link.
const RESUME_MS: u64 = 30_000;
/// The age at which a device renews the recovery archive, if there are new events.
const RENEW_MS: u64 = 86_400_000;
/// An archive with more parts, which are 3 MB, is renewed only every seventh day.
const SMALL_PARTS: u32 = 100;

const WRONG: &str = "this account has no such code: it belongs to another account, or was replaced or removed";
const USED: &str = "this code was already used; make a new one on the other device";
const CANCELLED: &str = "this code was cancelled; make a new one on the other device";
const EXPIRED: &str = "this code has expired; make a new one on the other device, and use it within 10 minutes";

fn refused(code: ErrorCode, why: &str) -> Error {
    Error::Server { code, message: why.to_owned(), retry_after_ms: 0 }
}

fn not_found(why: &str) -> Error {
    refused(ErrorCode::NotFound, why)
}

impl From<MlsError> for Error {
    fn from(error: MlsError) -> Self {
        refused(ErrorCode::Internal, &format!("the encryption failed: {error}"))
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
        if_built(|| async {
            let code = Code(self.0.random());
            let key = self.with_mls(|mls| Ok(code.key(mls)?))?;
            self.put_vault(&key, false, false, None).await?;
            Ok(code.to_string())
        })
        .await
    }

    /// Waits until a new device has used the code, and then uploads the history for it.
    pub async fn send_history(&self, code: &str) -> Result<HistorySummary, Error> {
        if_built(|| async {
            let key = self.key_of(code)?;
            let mut waited_ms = 0;
            loop {
                let vault = self.vault(Some(key.id)).await?.ok_or_else(|| not_found(WRONG))?;
                check_stage(&vault)?;
                if vault.is_lasting {
                    return Err(Error::InvalidArgument(
                        "this is a recovery code, which needs no other device".to_owned(),
                    ));
                } else if vault.stage == VaultStage::Registered {
                    break;
                } else if waited_ms > 2 * limits::LINK_MS {
                    return Err(refused(ErrorCode::Timeout, "the new device has taken the code, but did not go on"));
                }
                self.0.sleep(ASK_EVERY_MS).await;
                waited_ms += ASK_EVERY_MS;
            }
            let turn = self.turn(HistoryStep::Reading).await?;
            self.read_to_confirmed_ends(&turn).await?;
            let archive = self.write_archive(&turn, false).await?;
            self.put_vault(&key, false, true, Some(archive)).await?;
            Ok(archive.summary)
        })
        .await
    }

    /// Makes a one-time code invalid, unless its history was sent already.
    pub async fn cancel_link_code(&self, code: &str) -> Result<(), Error> {
        if_built(|| async {
            let id = self.key_of(code)?.id;
            match self.vault(Some(id)).await? {
                Some(vault) if !vault.is_lasting && vault.archive == 0 => self.mark(Some(id), VaultStage::Ended).await,
                _ => Ok(()),
            }
        })
        .await
    }

    /// Gives this device the keys and the history of the account, with a one-time code or the
    /// recovery code. After a failure, this device can use the same code again.
    pub async fn use_code(&self, code: &str) -> Result<HistorySummary, Error> {
        if_built(|| async {
            let key = self.key_of(code)?;
            let turn = self.turn(HistoryStep::Registering).await?;
            let (_, contents) = self.take_vault(&key).await?;
            self.adopt(contents.shared).await?;
            self.keep(|vaults| vaults.importing = Some(key)).await?;
            self.receive(&turn, &key, limits::LINK_MS).await
        })
        .await
    }

    /// Uploads the history, and returns a lasting code that opens it. It replaces an earlier one.
    pub async fn create_recovery_code(&self) -> Result<String, Error> {
        if_built(|| async {
            let code = Code(self.0.random());
            let key = self.with_mls(|mls| Ok(code.key(mls)?))?;
            self.write_recovery(key, false).await?;
            Ok(code.to_string())
        })
        .await
    }

    /// Replaces the archive of the recovery code with the present history.
    pub async fn renew_recovery(&self) -> Result<HistorySummary, Error> {
        if_built(|| async {
            let (_, key) = self.recovery().await?.ok_or_else(|| not_found("this account has no recovery code"))?;
            let unknown = "this device does not know the recovery code: use the code here once, or create a new one";
            self.write_recovery(key.ok_or_else(|| refused(ErrorCode::NoKeys, unknown))?, true).await
        })
        .await
    }

    /// Makes the recovery code invalid, and deletes its archive.
    pub async fn remove_recovery_code(&self) -> Result<(), Error> {
        if_built(|| async {
            self.mark(None, VaultStage::Ended).await?;
            self.keep(|vaults| vaults.recovery = None).await
        })
        .await
    }

    /// Returns `None` if the account has no recovery code.
    pub async fn recovery_status(&self) -> Result<Option<RecoveryStatus>, Error> {
        if_built(|| async {
            let status = |(vault, key): (Vault, Option<_>)| RecoveryStatus {
                renewed_ms: vault.written_ms,
                is_renewed_here: key.is_some(),
            };
            Ok(self.recovery().await?.map(status))
        })
        .await
    }

    /// Returns how far the running transfer of the history has come.
    pub fn history_progress(&self) -> Option<HistoryProgress> {
        self.0.look(Client::history_progress)
    }

    /// Finishes an interrupted import, and renews the recovery archive when it is due. A shell runs
    /// this in the background until the client is closed.
    pub async fn keep_archives(&self) {
        let mut wait_ms = FIRST_ROUND_MS;
        while IS_BUILT && !self.0.look(Client::is_closed) {
            self.0.sleep(std::mem::replace(&mut wait_ms, ROUND_MS)).await;
            let look = |core: &Client| (core.known_vaults() != KnownVaults::default(), core.is_up_to_date());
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
        let (known, is_on) =
            self.0.look(|core| (core.known_vaults(), core.encryption_status() == EncryptionStatus::On));
        if !is_on || self.history_progress().is_some() {
            return Ok(());
        }
        if let Some(key) = known.importing {
            return self.receive(&self.turn(HistoryStep::Receiving).await?, &key, RESUME_MS).await.map(drop);
        }
        let has_news = |core: &Client| core.conversations().any(|it| it.is_encrypted() && !it.row.held.is_up_to_date());
        if known.recovery.is_none() || (known.renewed_at == self.cursors() && !self.0.look(has_news)) {
            return Ok(());
        }
        if let Some((vault, Some(key))) = self.recovery().await? {
            let every_ms = if vault.parts > SMALL_PARTS { 7 * RENEW_MS } else { RENEW_MS };
            if vault.written_ms.saturating_add(every_ms) <= self.0.look(Client::server_time_ms) {
                self.write_recovery(key, true).await?;
            }
        }
        Ok(())
    }

    /// Returns the lasting vault, and its key if this device has it.
    async fn recovery(&self) -> Result<Option<(Vault, Option<VaultKey>)>, Error> {
        if let Some(key) = self.0.look(Client::known_vaults).recovery {
            if let Some(vault) = self.vault(Some(key.id)).await? {
                return Ok(Some((vault, Some(key))));
            }
            self.keep(|vaults| vaults.recovery = vaults.recovery.filter(|known| *known != key)).await?;
        }
        Ok(self.vault(None).await?.map(|vault| (vault, None)))
    }

    async fn write_recovery(&self, key: VaultKey, renews: bool) -> Result<HistorySummary, Error> {
        self.shared()?;
        let turn = self.turn(HistoryStep::Reading).await?;
        self.read_to_confirmed_ends(&turn).await?;
        let renewed_at = self.cursors();
        let archive = self.write_archive(&turn, true).await?;
        self.put_vault(&key, true, renews, Some(archive)).await?;
        self.keep(|vaults| (vaults.recovery, vaults.renewed_at) = (Some(key), renewed_at)).await?;
        Ok(archive.summary)
    }

    /// Opens a vault. A one-time vault then belongs to this device.
    async fn take_vault(&self, key: &VaultKey) -> Result<(Vault, Contents), Error> {
        let (account, device) = self.0.look(|core| (core.account().account, core.account().device));
        let mut vault = self.vault(Some(key.id)).await?.ok_or_else(|| not_found(WRONG))?;
        if !vault.is_lasting && vault.stage == VaultStage::Open {
            // If another device is faster, the next answer tells it.
            let taken = self.mark(Some(key.id), VaultStage::Taken).await;
            taken.or_else(|error| if error.code() == ErrorCode::NotFound { Ok(()) } else { Err(error) })?;
            vault = self.vault(Some(key.id)).await?.ok_or_else(|| not_found(WRONG))?;
        }
        check_stage(&vault)?;
        if !vault.is_lasting && vault.taker != Some(device) {
            return Err(not_found(USED));
        }
        let contents = self.with_mls(|mls| Contents::open(mls, key, account, &vault.sealed))?;
        Ok((vault, contents))
    }

    /// Takes the identity of a vault. A device that has a newer one keeps it, and gets the pins.
    async fn adopt(&self, mut shared: Shared) -> Result<(), Error> {
        let adopted = self.run(Command::Keys(KeysCommand::Adopt(shared.clone()))).await;
        if adopted.as_ref().is_err_and(|error| error.code() == ErrorCode::NoKeys) {
            let why = "the keys of this account were reset after this code was made: link this device or reset the \
                       keys, and then use the code again for its history";
            shared.identity = self.shared().map_err(|_| refused(ErrorCode::NoKeys, why))?.identity;
            return self.run(Command::Keys(KeysCommand::Adopt(shared))).await;
        }
        adopted
    }

    /// Waits up to `patience_ms` for the archive of a vault, imports it, and ends a one-time vault.
    /// The device has registered its leaf.
    async fn receive(&self, turn: &Turn<'_, S>, key: &VaultKey, patience_ms: u64) -> Result<HistorySummary, Error> {
        let (mut waited_ms, mut tries) = (0, 0);
        loop {
            let taken = self.take_vault(key).await;
            if taken.as_ref().is_err_and(|error| error.code() == ErrorCode::NotFound) {
                self.keep(|vaults| vaults.importing = None).await?;
            }
            let (vault, contents) = taken?;
            if vault.stage == VaultStage::Taken {
                self.mark(Some(key.id), VaultStage::Registered).await?;
            }
            let Some(archive) = contents.archive else {
                if waited_ms >= patience_ms {
                    let why = "this device has the keys, but the other one has not sent the history; use a new code";
                    return Err(refused(ErrorCode::Timeout, why));
                }
                turn.report(HistoryStep::Waiting, 0, 0);
                self.0.sleep(ASK_EVERY_MS).await;
                waited_ms += ASK_EVERY_MS;
                continue;
            };
            tries += 1;
            match self.import(turn, &archive).await {
                // Another device has renewed the archive.
                Err(error) if error.code() == ErrorCode::NotFound && tries < TRIES => continue,
                imported => imported?,
            }
            // Only a device with the whole history may replace the recovery archive. A code from
            // before a reset must not get the new identity.
            let is_current = self.shared().is_ok_and(|own| own.identity == contents.shared.identity);
            let recovery = contents.recovery.filter(|_| is_current);
            self.keep(|vaults| (vaults.importing, vaults.recovery) = (None, recovery.or(vaults.recovery))).await?;
            if !vault.is_lasting {
                // The vault expires by itself if this fails.
                _ = self.mark(Some(key.id), VaultStage::Ended).await;
            }
            return Ok(archive.summary);
        }
    }

    async fn put_vault(
        &self,
        key: &VaultKey,
        is_lasting: bool,
        renews: bool,
        archive: Option<ArchiveKey>,
    ) -> Result<(), Error> {
        let (account, known) = self.0.look(|core| (core.account().account, core.known_vaults()));
        let recovery = if is_lasting { Some(*key) } else { known.recovery };
        let (contents, random) = (Contents { shared: self.shared()?, recovery, archive }, self.0.random());
        let sealed =
            self.with_mls(|mls| Ok(contents.seal(mls, key, account, std::array::from_fn(|at| random[at]))?))?;
        let (id, parts) = archive.map_or((0, 0), |one| (one.id, one.length.div_ceil(limits::ARCHIVE_PART as u64)));
        let put = PutVault::new(key.id, is_lasting, renews, id, u32::try_from(parts).unwrap_or(u32::MAX), sealed);
        self.patiently(Method::PutVault, &put, |answer| body(answer).map(drop)).await
    }

    async fn vault(&self, id: Option<VaultId>) -> Result<Option<Vault>, Error> {
        let get = GetVault::new(id);
        // Only a transfer is worth a long wait.
        let found = match id {
            Some(_) => self.patiently(Method::GetVault, &get, response).await,
            None => self.ask(Ok(request(Method::GetVault, &get)), response).await,
        };
        found.map(Some).or_else(|error| if error.code() == ErrorCode::NotFound { Ok(None) } else { Err(error) })
    }

    async fn mark(&self, id: Option<VaultId>, stage: VaultStage) -> Result<(), Error> {
        self.change(Ok(request(Method::MarkVault, &MarkVault::new(id, stage)))).await
    }

    /// Waits for the end of another transfer.
    async fn turn(&self, step: HistoryStep) -> Result<Turn<'_, S>, Error> {
        loop {
            if self.history_progress().is_none() {
                let begin = Ok(Command::Linking(LinkingCommand::Begin(step)));
                // The guard exists before the first wait, because the call may be dropped there.
                let (begun, turn) = (self.ask(begin, only!(Answer::End(is) => is)), Turn(&self.0));
                if begun.await? {
                    return Ok(turn);
                }
                std::mem::forget(turn);
            }
            self.pause().await?;
        }
    }

    async fn keep(&self, change: impl FnOnce(&mut KnownVaults)) -> Result<(), Error> {
        let mut vaults = Box::new(self.0.look(Client::known_vaults));
        change(&mut vaults);
        self.run(Command::Linking(LinkingCommand::Keep(vaults))).await
    }

    /// Returns the sum of the cursors of the encrypted conversations.
    fn cursors(&self) -> u64 {
        self.0.look(|core| {
            core.conversations().filter(|conv| conv.is_encrypted()).map(|conv| conv.row.held.cursor.0).sum()
        })
    }

    fn shared(&self) -> Result<Shared, Error> {
        let (status, shared) = self.0.look(|core| (core.encryption_status(), core.shared_keys()));
        status.check()?;
        shared.ok_or_else(|| refused(ErrorCode::NoKeys, "this device has lost its keys"))
    }

    fn key_of(&self, code: &str) -> Result<VaultKey, Error> {
        let code = Code::parse(code)?;
        self.with_mls(|mls| Ok(code.key(mls)?))
    }
}
