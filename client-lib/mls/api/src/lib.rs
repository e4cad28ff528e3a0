//! The operations of MLS (RFC 9420) that the core of a client needs. `rove-mls` implements them.
//!
//! An implementation keeps its state in memory and does no I/O. The core takes the changed rows
//! before each transaction, and stores them with the texts, the cursor and the outbox. So the disk
//! has all of a step or nothing.
//!
//! An operation that fails changes nothing. Each conversation has at most one group, and at most
//! one own commit that waits for its place in the log.

use std::fmt;

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId};
pub use rove_protocol::message::PublicKey;

/// The rows of an implementation have keys whose first byte is below this. The core has the others.
pub const FIRST_CORE_KEY: u8 = 0x80;

/// A row to write, or without a value to delete.
pub type RowChange = (Bytes, Option<Bytes>);

/// 32 random bytes: an Ed25519 secret key, a key of AES-256, or the seed of an HPKE key.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct Secret(pub [u8; 32]);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret")
    }
}

/// This device, with the keys of its leaf.
#[derive(Debug, Clone, Copy)]
pub struct Signer {
    pub account: AccountId,
    pub device: DeviceId,
    /// The account's identity key, which signs the leaf's credential.
    pub identity: Secret,
    /// The leaf's signature key.
    pub leaf: Secret,
}

/// A leaf of a tree. Its credential is valid: `identity` has signed the other three values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Leaf {
    pub account: AccountId,
    pub device: DeviceId,
    pub key: PublicKey,
    pub identity: PublicKey,
}

#[derive(Debug, Clone, Default)]
pub struct Tree {
    /// The signature key of this device's leaf.
    pub own: PublicKey,
    /// All leaves, with the own one.
    pub leaves: Vec<Leaf>,
}

#[derive(Debug, Clone, Default)]
pub struct Packages {
    pub one_time: Vec<Bytes>,
    pub last_resort: Bytes,
}

/// A key package from the server, and what its credential must name.
#[derive(Debug, Clone)]
pub struct Claimed {
    pub account: AccountId,
    pub device: DeviceId,
    /// `None` accepts any identity.
    pub identity: Option<PublicKey>,
    pub package: Bytes,
}

/// An own commit that waits for its place in the log.
#[derive(Debug, Clone, Default)]
pub struct Proposal {
    /// Empty for a restart.
    pub commit: Bytes,
    /// With the ratchet tree. Empty if no device is added.
    pub welcome: Bytes,
    /// The devices whose packages were valid. The others were skipped.
    pub added: Vec<DeviceId>,
}

/// The effect of another device's commit on this one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Followed {
    Member,
    /// The commit has removed this device. Its group is deleted.
    Removed,
}

/// The reason why an operation failed. It has no secret and no text of a message.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct MlsError(pub String);

/// The MLS state of one device. See the [crate].
pub trait Mls: fmt::Debug + Send {
    /// Takes the stored rows, before any other call.
    fn load(&mut self, rows: Vec<(Bytes, Bytes)>);

    /// Returns the rows that have changed since the last call.
    fn take_changes(&mut self) -> Vec<RowChange>;

    /// Makes `count` one-time key packages and a last-resort one. Their secrets stay until they are
    /// used once, or until [`Mls::forget_packages`] names `batch`.
    fn make_packages(&mut self, me: &Signer, batch: u64, count: usize) -> Result<Packages, MlsError>;

    fn forget_packages(&mut self, batch: u64);

    /// Returns the tree of the conversation's group, without the waiting commit.
    fn tree(&mut self, id: ConversationId) -> Result<Tree, MlsError>;

    /// Proposes a new group in place of the one of epoch `previous`. The old group still opens
    /// messages until [`Mls::merge`].
    fn restart(
        &mut self,
        id: ConversationId,
        me: &Signer,
        previous: u64,
        add: &[Claimed],
    ) -> Result<Proposal, MlsError>;

    /// Proposes a commit with a new path. It removes the leaves with these signature keys.
    fn commit(
        &mut self,
        id: ConversationId,
        me: &Signer,
        remove: &[PublicKey],
        add: &[Claimed],
    ) -> Result<Proposal, MlsError>;

    /// Applies the waiting commit or restart, because it is in the log.
    fn merge(&mut self, id: ConversationId) -> Result<(), MlsError>;

    /// Deletes the waiting commit or restart, if there is one.
    fn abandon(&mut self, id: ConversationId);

    /// Applies a commit of a leaf of `author`. It is invalid if it brings a leaf without a valid
    /// credential, changes the credential of a leaf, or has other proposals than Add and Remove.
    fn follow(&mut self, id: ConversationId, author: AccountId, commit: &[u8]) -> Result<Followed, MlsError>;

    /// Replaces the conversation's group with that of a Welcome, which a leaf of `author` has
    /// signed. The group's id must name the conversation, and for a restart the epoch `previous`.
    fn join(
        &mut self,
        id: ConversationId,
        author: AccountId,
        previous: Option<u64>,
        welcome: &[u8],
    ) -> Result<(), MlsError>;

    /// Deletes the conversation's group and its waiting commit.
    fn leave(&mut self, id: ConversationId);

    /// Returns a padded `PrivateMessage`.
    fn seal(&mut self, id: ConversationId, me: &Signer, plaintext: &[u8]) -> Result<Bytes, MlsError>;

    /// Opens a message of a leaf of `author`, and deletes its key and all keys that it skips.
    fn open(&mut self, id: ConversationId, author: AccountId, message: &[u8]) -> Result<Bytes, MlsError>;

    /// Returns the Ed25519 public key.
    fn public_key(&self, secret: &Secret) -> PublicKey;

    /// HKDF-SHA-256 without a salt.
    fn derive(&self, secret: &[u8], info: &[u8]) -> Result<Secret, MlsError>;

    /// AES-256-GCM. The tag follows the ciphertext.
    fn encrypt(&self, key: &Secret, nonce: &[u8; 12], aad: &[u8], plaintext: &[u8]) -> Result<Vec<u8>, MlsError>;

    /// Reverses [`Mls::encrypt`].
    fn decrypt(&self, key: &Secret, nonce: &[u8; 12], aad: &[u8], sealed: &[u8]) -> Result<Vec<u8>, MlsError>;

    /// Returns the public key of HPKE (RFC 9180) that `DeriveKeyPair` makes from `seed`.
    fn hpke_key(&self, seed: &Secret) -> Result<PublicKey, MlsError>;

    /// HPKE in base mode, with the groups' suite. The ciphertext follows the encapsulated key.
    fn hpke_seal(&self, to: &PublicKey, info: &[u8], plaintext: &[u8]) -> Result<Vec<u8>, MlsError>;

    /// Reverses [`Mls::hpke_seal`] for the key of `seed`.
    fn hpke_open(&self, seed: &Secret, info: &[u8], sealed: &[u8]) -> Result<Vec<u8>, MlsError>;
}
