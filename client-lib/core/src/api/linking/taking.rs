//! The device on which a code is entered: it opens the vault, takes the identity, and imports.

use rove_protocol::message::{PutArchive, PutVault, Vault};
use rove_protocol::registry::{ErrorCode, VaultStage};

use super::steps::TRIES;
use super::{ASK_EVERY_MS, Turn, USED, not_found};
use crate::api::{Api, Shell};
use crate::archive::{ArchiveKey, Contents, Envelope, HistoryStep, HistorySummary, Importing, Taking, damaged};
use crate::client::{Client, Command};
use crate::encryption::{KeysCommand, Secret, Shared};
use crate::error::Error;

/// How long the background work waits for the archive of an interrupted link.
const RESUME_MS: u64 = 30_000;

/// Takes the error with this code for a success.
fn unless(code: ErrorCode, result: Result<(), Error>) -> Result<(), Error> {
    result.or_else(|error| if error.code() == code { Ok(()) } else { Err(error) })
}

fn is_gone<T>(result: &Result<T, Error>) -> bool {
    result.as_ref().is_err_and(|error| error.code() == ErrorCode::NotFound)
}

impl<S: Shell> Api<S> {
    /// Continues an interrupted link or import.
    pub(super) async fn resume(&self) -> Result<(), Error> {
        let known = self.0.look(Client::known_vaults);
        if let Some(taking) = known.taking {
            self.receive(&self.turn(HistoryStep::Receiving).await?, taking, RESUME_MS).await?;
        } else if let Some(importing) = known.importing {
            self.finish_import(&self.turn(HistoryStep::Receiving).await?, &importing.archive).await?;
        }
        Ok(())
    }

    /// Takes the keys and the archive of a vault. Waits up to `timeout_ms` for the old device.
    pub(super) async fn receive(
        &self,
        turn: &Turn<'_, S>,
        mut taking: Taking,
        timeout_ms: u64,
    ) -> Result<HistorySummary, Error> {
        let id = taking.key.id;
        let mut has_keys = false;
        let mut tries = 0;
        for _ in 0..=timeout_ms / ASK_EVERY_MS {
            let taken = self.take_vault(&taking).await;
            if is_gone(&taken) && self.0.look(Client::known_vaults).taking == Some(taking) {
                self.keep(|vaults| vaults.taking = None).await?;
            }
            let vault = taken?;
            if let Some(Contents { shared, recovery, archive, renewal }) = self.open_vault(&mut taking, &vault).await? {
                let identity = shared.identity;
                if !std::mem::replace(&mut has_keys, true) {
                    turn.report(HistoryStep::Registering, 0, 0);
                    self.adopt(shared).await?;
                }
                // The contents tell the kind: the server could call a lasting vault a link.
                let is_link = renewal.is_none_or(|key| key.envelope.id != id);
                // A code from before a reset must not get the new identity.
                let has_same_identity = self.shared().is_ok_and(|own| own.identity == identity);
                let renewal = if has_same_identity { renewal } else { None };
                let importing = archive.map(|archive| Importing { archive, renewal });
                self.keep(|vaults| {
                    vaults.taking = is_link.then_some(taking);
                    vaults.importing = importing;
                    vaults.importing_simple = recovery;
                })
                .await?;
                if vault.stage == VaultStage::Taken {
                    self.mark(Some(id), VaultStage::Registered).await?;
                }
                if let Some(archive) = archive {
                    let imported = self.finish_import(turn, &archive).await;
                    tries += 1;
                    if is_gone(&imported) && tries < TRIES {
                        // Another device has renewed the archive.
                        continue;
                    } else if is_link && imported.is_ok() {
                        // The vault expires by itself if this fails.
                        _ = self.mark(Some(id), VaultStage::Ended).await;
                    }
                    return imported;
                }
            }
            turn.report(HistoryStep::Waiting, 0, 0);
            self.0.sleep(ASK_EVERY_MS).await;
        }
        let why = if has_keys {
            "this device has the keys, but the other one has not sent the history; use a new code"
        } else {
            "the other device has not answered; make a new code there, and keep it on the screen"
        };
        Err(Error::refused(ErrorCode::Timeout, why))
    }

    /// Fetches a vault. A one-time vault then belongs to this device.
    async fn take_vault(&self, Taking { key, .. }: &Taking) -> Result<Vault, Error> {
        let mut vault = self.valid_vault(key.id).await?;
        if !vault.is_lasting && vault.stage == VaultStage::Open {
            // If another device is faster, the next answer tells it.
            unless(ErrorCode::NotFound, self.mark(Some(key.id), VaultStage::Taken).await)?;
            vault = self.valid_vault(key.id).await?;
        }
        let device = self.0.look(|core| core.account().device);
        if vault.is_lasting || vault.taker == Some(device) { Ok(vault) } else { Err(not_found(USED)) }
    }

    /// Returns `None` until the old device has answered the offer of this one.
    async fn open_vault(&self, taking: &mut Taking, vault: &Vault) -> Result<Option<Contents>, Error> {
        let key = taking.key;
        let account = self.vault_owner();
        let contents = match self.open_envelope(&self.envelope_key(&key)?, &vault.sealed) {
            // A thief of a store could pose as an old device, so that this one stores the key of a
            // history code, and renews to the thief's public key.
            Some(Envelope::Invitation) if !taking.is_bound => Err(damaged("copy of your keys")),
            Some(Envelope::Invitation) => return self.offer_key(taking).await.map(|()| None),
            Some(Envelope::Offer(_)) => return taking.seed.map(|_| None).ok_or_else(|| not_found(USED)),
            Some(Envelope::Link(sealed)) => {
                let seed = Secret(taking.seed.ok_or_else(|| not_found(USED))?);
                self.with_mls(|mls| Contents::open_with(mls, &seed, account, &sealed))
            }
            Some(Envelope::Lasting(sealed, _)) => self.with_mls(|mls| {
                let contents = Contents::open_with(mls, &key.seed(mls)?, account, &sealed)?;
                // A thief of a store can write this vault, so the public key comes from the code.
                // For the same reason, nothing in it may lead to a simple vault.
                let was_stored = contents.renewal.is_some_and(|renewal| renewal.was_stored);
                Ok(Contents { recovery: None, renewal: Some(key.renewal(mls, was_stored)?), ..contents })
            }),
            None => self.with_mls(|mls| {
                let contents = Contents::open(mls, &key, account, &vault.sealed)?;
                Ok(Contents { renewal: contents.recovery.map(|key| key.renewal(mls, true)).transpose()?, ..contents })
            }),
        };
        contents.map(Some)
    }

    /// Offers a new key. The old device cannot fetch the vault's bytes, but those of its archive.
    async fn offer_key(&self, taking: &mut Taking) -> Result<(), Error> {
        let key = taking.key;
        let seed = Secret(*taking.seed.get_or_insert_with(|| self.random_bytes()));
        self.keep(|vaults| vaults.taking = Some(*taking)).await?;
        let offer = Envelope::Offer(self.with_mls(|mls| Ok(mls.hpke_key(&seed)?))?);
        let sealed = self.seal_envelope(&self.envelope_key(&key)?, &offer)?;
        let part = PutArchive::new(false, key.offer(), 0, sealed.clone());
        if let Err(error) = self.request_with_retries(&part).await {
            return self.valid_vault(key.id).await.and(Err(error));
        }
        let put = PutVault::new(key.id, false, true, key.offer(), 1, sealed);
        let offered = self.request_with_retries(&put).await;
        // The end of the vault explains a failure best. A repeat after the answer finds a gap.
        self.valid_vault(key.id).await.and(unless(ErrorCode::Gap, offered))
    }

    /// Takes the identity of a vault. A device that has a newer one keeps it, and gets the pins.
    async fn adopt(&self, mut shared: Shared) -> Result<(), Error> {
        let adopted = self.run(Command::Keys(KeysCommand::Adopt(shared.clone()))).await;
        if adopted.as_ref().is_err_and(|error| error.code() == ErrorCode::NoKeys) {
            let why = "the keys of this account were reset after this code was made: link this device or reset the \
                       keys, and then use the code again for its history";
            shared.identity = self.shared().map_err(|_| Error::lacks_key(why))?.identity;
            return self.run(Command::Keys(KeysCommand::Adopt(shared))).await;
        }
        adopted
    }

    /// Imports an archive, and deletes the keys that led to it.
    async fn finish_import(&self, turn: &Turn<'_, S>, archive: &ArchiveKey) -> Result<HistorySummary, Error> {
        let imported = self.import(turn, archive).await;
        if is_gone(&imported) {
            self.keep(|vaults| vaults.importing = None).await?;
        }
        imported?;
        let wall_ms = self.0.look(Client::wall_ms);
        self.keep(|vaults| {
            vaults.taking = None;
            // Only a device with the whole history may renew. A reset has removed `importing`.
            if let Some(Importing { renewal, .. }) = vaults.importing.take() {
                (vaults.recovery, vaults.tended_ms) = (renewal.or(vaults.recovery), wall_ms);
                (vaults.imported, vaults.fuller) = (archive.id, None);
                vaults.simple = vaults.importing_simple.or(vaults.simple);
            }
        })
        .await?;
        Ok(archive.summary)
    }
}
