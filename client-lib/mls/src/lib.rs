//! The end-to-end encryption of a Rove client: MLS (RFC 9420) with OpenMLS.
//!
//! [`OpenMls`] implements [`Mls`]. Its state is a set of rows, which the caller stores. Each
//! operation works on a transaction over these rows, so a failure changes nothing.

mod credential;
mod crypto;
mod group;
mod package;
mod rows;
mod storage;

use std::collections::VecDeque;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};

use bytes::Bytes;
use openmls::group::{MlsGroup, MlsGroupJoinConfig};
use openmls_traits::crypto::OpenMlsCrypto as _;
use openmls_traits::types::{AeadType, HashType, HpkeCiphertext};
pub use rove_mls_api as api;
use rove_mls_api::{Claimed, Followed, Mls, MlsError, Packages, Proposal, PublicKey, RowChange, Secret, Signer, Tree};
use rove_protocol::ids::{AccountId, ConversationId};

use crate::crypto::{SUITE, SuiteCrypto};
use crate::rows::{Rows, Slot};
use crate::storage::Provider;

/// Messages of one sender that a reader may skip: twice the posts after which a sender commits.
const FORWARD_DISTANCE: u32 = 1_000;
/// Limit of the decoded groups. The largest takes about 1 MB, and a few milliseconds to decode.
const CACHED_GROUPS: usize = 32;

fn error(cause: impl fmt::Display) -> MlsError {
    MlsError(cause.to_string())
}

fn ensure(holds: bool, otherwise: &str) -> Result<(), MlsError> {
    if holds { Ok(()) } else { Err(error(otherwise)) }
}

/// The MLS state of one device.
pub struct OpenMls {
    config: MlsGroupJoinConfig,
    rows: Rows,
    /// Groups that equal their rows, the most recently used first.
    cache: VecDeque<(ConversationId, Box<MlsGroup>)>,
}

impl OpenMls {
    /// Returns a state without groups and key packages.
    pub fn new() -> Self {
        Self::with_forward_distance(FORWARD_DISTANCE)
    }

    /// Like [`OpenMls::new`], but a reader skips at most `messages` of one sender in a row, instead
    /// of 1,000. A simulation reaches a low limit sooner.
    pub fn with_forward_distance(messages: u32) -> Self {
        let config = group::config(messages);
        Self { config, rows: Rows::default(), cache: VecDeque::new() }
    }

    /// Runs `operation`, and keeps its writes only if it succeeds.
    ///
    /// A panic is a failure too. In a debug build, the codec of OpenMLS panics on some invalid
    /// input, and such an event would crash every member at each start.
    fn transact<T>(
        &mut self,
        slot: Slot,
        operation: impl FnOnce(&Provider<'_>) -> Result<T, MlsError>,
    ) -> Result<T, MlsError> {
        let provider = Provider::new(&self.config, &self.rows, slot);
        let result =
            catch_unwind(AssertUnwindSafe(|| operation(&provider))).map_err(|_| error("OpenMLS panicked"))??;
        let writes = provider.into_writes();
        self.rows.apply(writes);
        Ok(result)
    }

    /// Runs a transaction on the conversation's group. A failure drops the decoded group, because
    /// OpenMLS may have changed it.
    fn with_group<T>(
        &mut self,
        id: ConversationId,
        operation: impl FnOnce(&mut MlsGroup, &Provider<'_>) -> Result<T, MlsError>,
    ) -> Result<T, MlsError> {
        let cached = self.uncache(id);
        let (group, result) = self.transact(Slot::Group(id), |provider| {
            let mut group = cached.map_or_else(|| group::load(provider).map(Box::new), Ok)?;
            let result = operation(&mut group, provider)?;
            Ok((group, result))
        })?;
        self.cache.truncate(CACHED_GROUPS - 1);
        self.cache.push_front((id, group));
        Ok(result)
    }

    fn uncache(&mut self, id: ConversationId) -> Option<Box<MlsGroup>> {
        let at = self.cache.iter().position(|(cached, _)| *cached == id)?;
        self.cache.remove(at).map(|(_, group)| group)
    }

    fn abandon_commit(&mut self, id: ConversationId) {
        // A group that is absent or damaged has no commit that could be merged.
        let _ = self.with_group(id, |group, provider| group.clear_pending_commit(provider).map_err(error));
    }
}

impl Default for OpenMls {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for OpenMls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OpenMls").finish_non_exhaustive()
    }
}

impl Mls for OpenMls {
    fn load(&mut self, rows: Vec<(Bytes, Bytes)>) {
        self.rows = Rows::new(rows);
        self.cache.clear();
    }

    fn take_changes(&mut self) -> Vec<RowChange> {
        self.rows.take_changes()
    }

    fn make_packages(&mut self, me: &Signer, batch: u64, count: usize) -> Result<Packages, MlsError> {
        self.transact(Slot::Batch(batch), |provider| package::make(provider, me, count))
    }

    fn forget_packages(&mut self, batch: u64) {
        self.rows.clear(Slot::Batch(batch));
    }

    fn tree(&mut self, id: ConversationId) -> Result<Tree, MlsError> {
        self.with_group(id, |group, _| group::tree(group))
    }

    fn restart(
        &mut self,
        id: ConversationId,
        me: &Signer,
        previous: u64,
        add: &[Claimed],
    ) -> Result<Proposal, MlsError> {
        let proposal = self.transact(Slot::Restart(id), |provider| group::create(provider, me, id, previous, add))?;
        self.abandon_commit(id);
        Ok(proposal)
    }

    fn commit(
        &mut self,
        id: ConversationId,
        me: &Signer,
        remove: &[PublicKey],
        add: &[Claimed],
    ) -> Result<Proposal, MlsError> {
        let proposal = self.with_group(id, |group, provider| group::commit(group, provider, me, remove, add))?;
        self.rows.clear(Slot::Restart(id));
        Ok(proposal)
    }

    fn merge(&mut self, id: ConversationId) -> Result<(), MlsError> {
        if self.rows.has(Slot::Restart(id)) {
            self.uncache(id);
            self.rows.rename(Slot::Restart(id), Slot::Group(id));
            return Ok(());
        }
        self.with_group(id, |group, provider| {
            ensure(group.pending_commit().is_some(), "no commit waits")?;
            group.merge_pending_commit(provider).map_err(error)
        })
    }

    fn abandon(&mut self, id: ConversationId) {
        self.rows.clear(Slot::Restart(id));
        self.abandon_commit(id);
    }

    fn follow(&mut self, id: ConversationId, author: AccountId, commit: &[u8]) -> Result<Followed, MlsError> {
        let followed = self.with_group(id, |group, provider| group::follow(group, provider, author, commit))?;
        match followed {
            Followed::Member => self.rows.clear(Slot::Restart(id)),
            Followed::Removed => self.leave(id),
        }
        Ok(followed)
    }

    fn join(
        &mut self,
        id: ConversationId,
        author: AccountId,
        previous: Option<u64>,
        welcome: &[u8],
    ) -> Result<(), MlsError> {
        self.transact(Slot::Group(id), |provider| group::join(provider, id, author, previous, welcome))?;
        self.uncache(id);
        self.rows.clear(Slot::Restart(id));
        Ok(())
    }

    fn leave(&mut self, id: ConversationId) {
        self.uncache(id);
        self.rows.clear(Slot::Group(id));
        self.rows.clear(Slot::Restart(id));
    }

    fn seal(&mut self, id: ConversationId, me: &Signer, plaintext: &[u8]) -> Result<Bytes, MlsError> {
        self.with_group(id, |group, provider| group::seal(group, provider, me, plaintext))
    }

    fn open(&mut self, id: ConversationId, author: AccountId, message: &[u8]) -> Result<Bytes, MlsError> {
        self.with_group(id, |group, provider| group::open(group, provider, author, message))
    }

    fn public_key(&self, secret: &Secret) -> PublicKey {
        credential::Key::new(secret).public()
    }

    fn derive(&self, secret: &[u8], info: &[u8]) -> Result<Secret, MlsError> {
        let extracted = SuiteCrypto.hkdf_extract(HashType::Sha2_256, &[], secret).map_err(error)?;
        let key = SuiteCrypto.hkdf_expand(HashType::Sha2_256, extracted.as_slice(), info, 32).map_err(error)?;
        key.as_slice().try_into().map(Secret).map_err(error)
    }

    fn encrypt(&self, key: &Secret, nonce: &[u8; 12], aad: &[u8], plaintext: &[u8]) -> Result<Vec<u8>, MlsError> {
        SuiteCrypto.aead_encrypt(AeadType::Aes256Gcm, &key.0, plaintext, nonce, aad).map_err(error)
    }

    fn decrypt(&self, key: &Secret, nonce: &[u8; 12], aad: &[u8], sealed: &[u8]) -> Result<Vec<u8>, MlsError> {
        SuiteCrypto
            .aead_decrypt(AeadType::Aes256Gcm, &key.0, sealed, nonce, aad)
            .map_err(|_| error("the key is wrong, or the data is damaged"))
    }

    fn hpke_key(&self, seed: &Secret) -> Result<PublicKey, MlsError> {
        let pair = SuiteCrypto.derive_hpke_keypair(SUITE.hpke_config(), &seed.0).map_err(error)?;
        pair.public.as_slice().try_into().map_err(error)
    }

    fn hpke_seal(&self, to: &PublicKey, info: &[u8], plaintext: &[u8]) -> Result<Vec<u8>, MlsError> {
        let sealed = SuiteCrypto.hpke_seal(SUITE.hpke_config(), to, info, &[], plaintext).map_err(error)?;
        Ok([sealed.kem_output.as_slice(), sealed.ciphertext.as_slice()].concat())
    }

    fn hpke_open(&self, seed: &Secret, info: &[u8], sealed: &[u8]) -> Result<Vec<u8>, MlsError> {
        let (key, rest) = sealed.split_at_checked(size_of::<PublicKey>()).ok_or_else(|| error("the data is cut"))?;
        let sealed = HpkeCiphertext { kem_output: key.into(), ciphertext: rest.into() };
        let pair = SuiteCrypto.derive_hpke_keypair(SUITE.hpke_config(), &seed.0).map_err(error)?;
        SuiteCrypto.hpke_open(SUITE.hpke_config(), &sealed, &pair.private, info, &[]).map_err(error)
    }
}
