//! The old device of a link: it waits for the new device's key, and seals everything to it.

use rove_protocol::limits;
use rove_protocol::message::{Vault, VaultId};
use rove_protocol::registry::{ErrorCode, VaultStage};

use super::{ASK_EVERY_MS, USED, not_found};
use crate::api::{Api, Shell};
use crate::archive::{ArchiveKey, Code, Contents, Envelope, Giving, HistoryStep, HistorySummary, VaultKey};
use crate::client::Client;
use crate::encryption::PublicKey;
use crate::error::{Error, ErrorKind};

/// The time for an offer after the vault was taken. It needs three requests, or one reconnect.
const OFFER_MS: u64 = 30_000;
/// The looks at a vault that may fail in a row. During an outage, each takes a minute.
const FAILED_LOOKS: u64 = limits::LINK_MS / 60_000;

impl<S: Shell> Api<S> {
    pub(super) async fn invite(&self) -> Result<String, Error> {
        self.shared()?;
        let code = Code::new(self.0.random(), true);
        let key = self.with_mls(|mls| Ok(code.key(mls)?))?;
        let sealed = self.seal_envelope(&self.envelope_key(&key)?, &Envelope::Invitation)?;
        self.put_vault(key.id, false, false, None, sealed).await?;
        Ok(code.to_string())
    }

    pub(super) async fn give(&self, code: &str) -> Result<HistorySummary, Error> {
        let key = self.key_of(code)?;
        let is_bound = Code::parse(code)?.is_bound();
        self.await_taker(&key, is_bound).await?;
        // The server's word that a device has registered never makes a bound link a simple one.
        let to = is_bound.then(|| self.answered(&key).ok_or_else(|| not_found(USED))).transpose()?;
        let turn = self.turn(HistoryStep::Reading).await?;
        self.read_to_confirmed_ends(&turn).await?;
        let (archive, _) = self.write_archive(&turn, false).await?;
        match to {
            Some(to) => self.put_bound(&key, &to, Some(archive)).await?,
            None => self.put_simple(&key, archive).await?,
        }
        Ok(archive.summary)
    }

    /// Answers the offer of a new device, and waits until that device has registered its leaf.
    async fn await_taker(&self, key: &VaultKey, is_bound: bool) -> Result<(), Error> {
        let mut silent_ms = 0;
        for _ in 0..2 * limits::LINK_MS / ASK_EVERY_MS {
            let Vault { is_lasting, stage, archive, .. } = self.awaited_vault(key.id).await?;
            if is_lasting {
                return Err(Error::InvalidArgument("this is a history code, which needs no other device".to_owned()));
            } else if stage == VaultStage::Registered {
                return Ok(());
            } else if is_bound && archive == key.offer() {
                self.answer_offer(key).await?;
            } else if is_bound && stage == VaultStage::Taken && self.answered(key).is_none() {
                silent_ms += ASK_EVERY_MS;
            }
            if silent_ms > self.0.look(Client::link_delay).allow_ms(OFFER_MS, 10) {
                let why = "the new device has taken the code, but did not answer; if it asks for a newer app, update \
                           it, and make a new code";
                return Err(Error::refused(ErrorCode::Timeout, why));
            }
            self.0.sleep(ASK_EVERY_MS).await;
        }
        Err(Error::refused(ErrorCode::Timeout, "the new device did not go on; make a new code"))
    }

    /// Returns the vault of a code that the user sees. It outlasts an outage, as the code does.
    async fn awaited_vault(&self, id: VaultId) -> Result<Vault, Error> {
        let mut looks = 1;
        loop {
            match self.valid_vault(id).await {
                Err(error) if error.kind() == ErrorKind::Offline && looks < FAILED_LOOKS => looks += 1,
                result => return result,
            }
        }
    }

    fn answered(&self, key: &VaultKey) -> Option<PublicKey> {
        self.0.look(Client::known_vaults).giving.filter(|giving| giving.id == key.id).map(|giving| giving.to)
    }

    /// Sends the identity to the first key that was offered with this code.
    async fn answer_offer(&self, key: &VaultKey) -> Result<(), Error> {
        let sealed = self.archive_part(key.offer(), 0).await?;
        let to = match self.open_envelope(&self.envelope_key(key)?, &sealed) {
            Some(Envelope::Offer(to)) if self.answered(key).is_none_or(|first| first == to) => to,
            _ => {
                return Err(Error::refused(
                    ErrorCode::Malformed,
                    "another device has interfered with this link; make a new code",
                ));
            }
        };
        self.keep(|vaults| vaults.giving = Some(Giving { id: key.id, to })).await?;
        self.put_bound(key, &to, None).await
    }

    async fn put_bound(&self, key: &VaultKey, to: &PublicKey, archive: Option<ArchiveKey>) -> Result<(), Error> {
        let account = self.vault_owner();
        let known = self.0.look(Client::known_vaults);
        let contents = Contents { shared: self.shared()?, recovery: known.simple, archive, renewal: known.recovery };
        let envelope = Envelope::Link(self.with_mls(|mls| Ok(contents.seal_to(mls, to, account, 0)?))?);
        let sealed = self.seal_envelope(&self.envelope_key(key)?, &envelope)?;
        self.put_vault(key.id, false, true, archive, sealed).await
    }

    /// Completes a simple link, which only earlier releases begin. The code alone opens its vault,
    /// so the vault has nothing of the history code.
    async fn put_simple(&self, key: &VaultKey, archive: ArchiveKey) -> Result<(), Error> {
        let account = self.vault_owner();
        let nonce = self.random_bytes();
        let contents = Contents { shared: self.shared()?, recovery: None, archive: Some(archive), renewal: None };
        let sealed = self.with_mls(|mls| Ok(contents.seal(mls, key, account, nonce)?))?;
        self.put_vault(key.id, false, true, Some(archive), sealed).await
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::future::{Ready, ready};
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};

    use super::*;
    use crate::client::{Answer, Command};

    /// Lets requests time out for these seconds. Then the server says that it has no vault.
    struct Portal(Cell<u64>);

    impl Shell for Portal {
        type Pending = Ready<Result<Answer, Error>>;
        type Sleep = Ready<()>;

        fn call(&self, _command: Command) -> Self::Pending {
            let left = self.0.replace(self.0.get().saturating_sub(20));
            ready(Err(if left > 0 { Error::timeout("a request") } else { not_found(USED) }))
        }

        fn look<T>(&self, _look: impl FnOnce(&Client) -> T) -> T {
            unreachable!("a request does not read the client")
        }

        fn sleep(&self, _ms: u64) -> Ready<()> {
            ready(())
        }

        fn random(&self) -> [u8; 16] {
            [0; 16]
        }
    }

    #[test]
    fn a_link_waits_through_an_outage_as_long_as_its_code_lasts() {
        for (seconds, kind) in [(0, ErrorKind::NotFound), (580, ErrorKind::NotFound), (620, ErrorKind::Offline)] {
            let api = Api(Portal(Cell::new(seconds)));
            let polled = pin!(api.awaited_vault(VaultId::default())).poll(&mut Context::from_waker(Waker::noop()));
            assert!(matches!(polled, Poll::Ready(Err(error)) if error.kind() == kind), "{seconds} s");
        }
    }
}
