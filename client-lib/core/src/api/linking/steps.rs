//! The steps that linking and recovery share.

use bytes::Bytes;
use rove_protocol::ids::AccountId;
use rove_protocol::limits;
use rove_protocol::message::{GetArchive, GetVault, MarkVault, PutVault, Vault, VaultId};
use rove_protocol::registry::{ErrorCode, VaultStage};

use super::{Turn, WRONG, check_stage, not_found};
use crate::api::reply::only;
use crate::api::{Api, Shell};
use crate::archive::{ArchiveKey, Code, Envelope, EnvelopeKey, HistoryStep, KnownVaults, LinkingCommand, VaultKey};
use crate::client::{Answer, Client, Command};
use crate::encryption::{Mls, Shared};
use crate::error::{Error, ErrorKind};
use rove_protocol::message::RequestBody;

/// The time between two looks at the state of the client.
pub(super) const LOOK_EVERY_MS: u64 = 50;
/// How often a request of a transfer is tried. Each try waits up to 20 s for a connection.
pub(super) const TRIES: u32 = 3;

impl<S: Shell> Api<S> {
    /// Makes a request of a transfer. It outlasts a short outage.
    pub(super) async fn request_with_retries<R: RequestBody>(&self, body: &R) -> Result<R::Result, Error> {
        for _ in 1..TRIES {
            match self.request(body).await {
                Err(error) if error.kind() == ErrorKind::Offline => {}
                result => return result,
            }
        }
        self.request(body).await
    }

    /// Waits before the next look at the client. Fails if it is closed.
    pub(super) async fn pause(&self) -> Result<(), Error> {
        self.0.sleep(LOOK_EVERY_MS).await;
        self.0.look(Client::closed).map_or(Ok(()), |code| Err(Error::Closed(code)))
    }

    pub(super) fn with_mls<T>(&self, work: impl FnOnce(&dyn Mls) -> Result<T, Error>) -> Result<T, Error> {
        let unsupported = || Error::refused(ErrorCode::Unsupported, "this app runs without end-to-end encryption");
        self.0.look(|core| work(core.mls().ok_or_else(unsupported)?))
    }

    pub(super) fn vault_owner(&self) -> AccountId {
        self.0.look(|core| core.account().account)
    }

    /// Returns up to 32 bytes that nobody can guess.
    pub(super) fn random_bytes<const N: usize>(&self) -> [u8; N] {
        let random = [self.0.random(), self.0.random()];
        std::array::from_fn(|at| random[at / 16][at % 16])
    }

    pub(super) fn seal_envelope(&self, key: &EnvelopeKey, envelope: &Envelope) -> Result<Bytes, Error> {
        let account = self.vault_owner();
        let nonce = self.random_bytes();
        self.with_mls(|mls| Ok(envelope.seal(mls, key, account, nonce)?))
    }

    pub(super) fn open_envelope(&self, key: &EnvelopeKey, sealed: &[u8]) -> Option<Envelope> {
        self.0.look(|core| Envelope::open(core.mls()?, key, core.account().account, sealed))
    }

    pub(super) fn envelope_key(&self, key: &VaultKey) -> Result<EnvelopeKey, Error> {
        self.with_mls(|mls| Ok(key.envelope(mls)?))
    }

    pub(super) async fn put_vault(
        &self,
        id: VaultId,
        is_lasting: bool,
        renews: bool,
        archive: Option<ArchiveKey>,
        sealed: Bytes,
    ) -> Result<(), Error> {
        let (number, parts) = archive.map_or((0, 0), |one| (one.id, one.length.div_ceil(limits::ARCHIVE_PART as u64)));
        let put = PutVault::new(id, is_lasting, renews, number, u32::try_from(parts).unwrap_or(u32::MAX), sealed);
        self.request_with_retries(&put).await
    }

    pub(super) async fn archive_part(&self, archive: u64, index: u32) -> Result<Bytes, Error> {
        Ok(self.request_with_retries(&GetArchive::new(archive, index)).await?.bytes)
    }

    /// Returns a vault, or the reason why its code no longer works.
    pub(super) async fn valid_vault(&self, id: VaultId) -> Result<Vault, Error> {
        let vault = self.vault(Some(id)).await?.ok_or_else(|| not_found(WRONG))?;
        check_stage(&vault).map(|()| vault)
    }

    pub(super) async fn vault(&self, id: Option<VaultId>) -> Result<Option<Vault>, Error> {
        let get = GetVault::new(id);
        // Only a transfer is worth a long wait.
        let found = match id {
            Some(_) => self.request_with_retries(&get).await,
            None => self.request(&get).await,
        };
        found.map(Some).or_else(|error| if error.code() == ErrorCode::NotFound { Ok(None) } else { Err(error) })
    }

    pub(super) async fn mark(&self, id: Option<VaultId>, stage: VaultStage) -> Result<(), Error> {
        self.request(&MarkVault::new(id, stage)).await
    }

    /// Waits for the end of another transfer.
    pub(super) async fn turn(&self, step: HistoryStep) -> Result<Turn<'_, S>, Error> {
        loop {
            if self.0.look(Client::history_progress).is_none() {
                let begin = Ok(Command::Linking(LinkingCommand::Begin(step)));
                // The guard exists before the first wait, because the call may be dropped there.
                let begun = self.ask(begin, only!(Answer::End(is) => is));
                let turn = Turn(&self.0);
                if begun.await? {
                    return Ok(turn);
                }
                std::mem::forget(turn);
            }
            self.pause().await?;
        }
    }

    pub(super) async fn keep(&self, change: impl FnOnce(&mut KnownVaults)) -> Result<(), Error> {
        let mut vaults = Box::new(self.0.look(Client::known_vaults));
        change(&mut vaults);
        vaults.drop_unused_keys();
        self.run(Command::Linking(LinkingCommand::Keep(vaults))).await
    }

    /// Returns the sum of the cursors of the encrypted conversations.
    pub(super) fn cursors(&self) -> u64 {
        self.0.look(|core| {
            // A change of the lost messages is news too, and new events must not cancel it out.
            let encrypted = core.conversations().filter(|conv| conv.is_encrypted());
            encrypted.map(|conv| conv.row.held.cursor.0 + ((core.lost_count(conv.row.id) as u64) << 32)).sum()
        })
    }

    pub(super) fn shared(&self) -> Result<Shared, Error> {
        let (status, shared) = self.0.look(|core| (core.encryption_status(), core.shared_keys()));
        status.check()?;
        shared.ok_or_else(|| Error::lacks_key("this device has lost its keys"))
    }

    pub(super) fn key_of(&self, code: &str) -> Result<VaultKey, Error> {
        let code = Code::parse(code)?;
        self.with_mls(|mls| Ok(code.key(mls)?))
    }
}
