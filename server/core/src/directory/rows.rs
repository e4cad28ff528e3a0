//! The rows of the directory. All times are in milliseconds of the Unix epoch.

use std::fmt;

use rove_protocol::ids::{AccountId, DeviceId};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::apply_version;
use crate::command::Gate;

/// The SHA-256 of a secret, a token or an idempotency key. A secret has 256 random bits, so it
/// needs no slow hash, and the stored digest gives no access.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Digest(pub [u8; 32]);

impl Digest {
    pub fn of(secret: &[u8]) -> Self {
        Self(Sha256::digest(secret).into())
    }

    /// Returns the digest of several parts. The length of each part is included, so that different
    /// lists never have the same bytes.
    pub fn of_parts(parts: &[&[u8]]) -> Self {
        let mut hash = Sha256::new();
        for part in parts {
            hash.update((part.len() as u64).to_be_bytes());
            hash.update(part);
        }
        Self(hash.finalize().into())
    }
}

impl fmt::Debug for Digest {
    /// Four bytes are enough to distinguish two digests in a log.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [first, second, third, fourth, ..] = self.0;
        write!(f, "Digest({first:02x}{second:02x}{third:02x}{fourth:02x}…)")
    }
}

/// A token family: all tokens that follow from one sign-in. Unique in the directory.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct FamilyId(pub u64);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccountState {
    #[default]
    Active,
    /// Suspended by an operator.
    Suspended,
    /// Deleted for good. Only the id and the key of the handle remain, so that no other person gets
    /// them.
    Erased,
}

/// A person or a bot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountRow {
    pub id: AccountId,
    /// The handle as it is shown.
    pub handle: String,
    /// The unique key of the handle, see [`Handle::key`](super::Handle::key).
    pub handle_key: String,
    /// The display name. May be empty.
    pub name: String,
    /// Argon2id, as a PHC string. Empty for a person without a password, and
    /// [`AccountRow::BOT`] for a bot.
    pub password_hash: String,
    pub state: AccountState,
    pub created_ms: u64,
}

impl AccountRow {
    /// The password hash of a bot. A PHC string begins with `$`, so no password has this hash.
    pub const BOT: &str = "bot";

    pub fn is_bot(&self) -> bool {
        self.password_hash == Self::BOT
    }
}

/// The status of an account. It stays after its end, until the account replaces it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatusRow {
    pub text: String,
    /// 0 for no end.
    pub until_ms: u64,
}

/// A device of an account. The row remains after revocation, so that the device can be notified of
/// its revocation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeviceRow {
    pub id: DeviceId,
    pub account: AccountId,
    /// Shown to the owner in the list of devices. May be empty.
    pub name: String,
    /// The digest of the secret that the device sends in `Hello`.
    pub secret: Digest,
    pub created_ms: u64,
    pub revoked_ms: Option<u64>,
}

/// A short-lived token for the HTTP API.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessTokenRow {
    pub token: Digest,
    pub account: AccountId,
    pub device: DeviceId,
    /// The token is removed with this family.
    pub family: FamilyId,
    pub expires_ms: u64,
}

/// A plain refresh token. Its exchange replaces the row by a [`FamilyRow`]. Before apply version
/// 10, the row of a used token remains until it expires, so that a second use is detected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefreshTokenRow {
    pub token: Digest,
    pub account: AccountId,
    pub device: DeviceId,
    pub family: FamilyId,
    pub expires_ms: u64,
    /// When the token was exchanged, or retired because its reply was lost.
    pub used_ms: Option<u64>,
    /// The refresh token that this one was exchanged for.
    pub successor: Option<Digest>,
}

/// The refresh tokens of a family, from the exchange of a plain token on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FamilyRow {
    /// The digest of the family's secret.
    pub key: Digest,
    pub account: AccountId,
    pub device: DeviceId,
    pub family: FamilyId,
    /// The only token that is unused.
    pub newest: Digest,
    /// The expiry of the newest token, and of the row.
    pub expires_ms: u64,
    /// The token that was exchanged for the newest one.
    pub previous: Digest,
    /// The first exchange of the previous token.
    pub used_ms: u64,
    /// The expiry of the plain token, which has no seal.
    pub first_expires_ms: u64,
}

/// The push target of a device. A device has at most one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PushTargetRow {
    pub device: DeviceId,
    pub account: AccountId,
    /// The number of the push service.
    pub service: u16,
    /// The device's address at the push service. Encrypted with the operator's key, because
    /// everyone who knows the address can send pushes.
    pub address: Vec<u8>,
    /// The digest of the address before it was encrypted.
    pub digest: Digest,
    pub options: PushOptions,
}

/// The claim of a device to its push address, which devices of other accounts may have too.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PushClaim {
    /// The device was the last to register the address.
    Sole,
    /// Another account has registered the address, and the device has not been seen since. It gets
    /// no pushes, because its user may have logged out without a network.
    Displaced,
    /// The device is in an app with several accounts.
    Shared,
}

/// The push settings of a device.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PushOptions {
    /// Include the sender and the beginning of the text, if the operator allows it.
    pub preview: bool,
    /// When notifications make no sound.
    pub quiet: Option<QuietHours>,
}

/// A time of day in minutes of UTC. It may pass midnight.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuietHours {
    /// The first minute, 0 to 1,439.
    pub from: u16,
    /// The minute after the last one.
    pub to: u16,
}

/// The result of a request with an idempotency key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdempotencyRow {
    /// The digest of the idempotency key, the method and the handle.
    pub key: Digest,
    pub account: AccountId,
    pub device: DeviceId,
    pub expires_ms: u64,
}

/// The use of a one-time code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum CodePurpose {
    /// Resets the password of an account. Its owner has a list of them.
    Recovery,
    /// Resets the password of an account. An operator has issued it.
    Reset,
    /// Creates an account while sign-up needs an invitation.
    Invitation,
    /// Adds a device to an account. The backend of the account has issued it.
    LogIn,
    /// An [identity](super::identities) that the owner has linked. It is not used up.
    Identity,
}

impl CodePurpose {
    pub fn resets_password(self) -> bool {
        matches!(self, Self::Recovery | Self::Reset)
    }
}

/// A one-time code. It is removed when it is used.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CodeRow {
    pub code: Digest,
    pub purpose: CodePurpose,
    /// 0 for an invitation.
    pub account: AccountId,
    /// [`NEVER_MS`](super::NEVER_MS) if the code does not expire.
    pub expires_ms: u64,
}

/// What an account has posted on one day, and how much it may post. Only accounts that post much or
/// have a quota of their own have such a row.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsageRow {
    pub account: AccountId,
    /// In bytes a day. `None`: the quota of all accounts.
    pub quota: Option<u64>,
    /// In days since the Unix epoch.
    pub day: u64,
    /// The bytes that the nodes have reported for this day.
    pub posted: u64,
}

/// Links something outside the cluster to an account: an identity at an OpenID provider, a
/// person of an imported history, or a network from which the owner has logged in.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkRow {
    /// The digest of the kind of link and of its subject.
    pub key: Digest,
    pub account: AccountId,
    /// [`NEVER_MS`](super::NEVER_MS) if the link does not expire.
    pub expires_ms: u64,
}

/// Selects accounts for a list.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AccountFilter {
    /// Only accounts whose handle follows this one in the order of their bytes.
    pub after: String,
    /// Only accounts with this text in the handle, the name or the app's id. ASCII letters match in
    /// both cases.
    pub text: String,
    pub suspended: bool,
    /// Only bots.
    pub bots: bool,
}

/// A gate that not all partitions have applied yet (decision "Gates").
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutboxRow {
    /// Rises by one. Partitions receive gates in this order.
    pub number: u64,
    pub gate: Gate,
}

/// The last restore of the cluster from a backup. Clients that learn of it compare their stores
/// with the cluster. The restore writes the row before any node runs, so no command changes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreRow {
    /// Identifies the restore. Not 0.
    pub restored_ms: u64,
    /// When the backup began.
    pub backup_ms: u64,
}

/// The counters of the directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Meta {
    pub applied: u64,
    /// The chained hash of all changes up to that index.
    pub state_hash: u64,
    /// The directory's clock: the latest time of an entry.
    pub time_ms: u64,
    pub last_account: u64,
    pub last_device: u64,
    pub last_family: u64,
    pub last_gate: u64,
    /// The apply version in force (decision "Closed apply"). Not serialised, so that state hashes
    /// from before this field stay the same. The hash includes the version where it is raised.
    #[serde(skip)]
    pub apply_version: u16,
}

impl Default for Meta {
    fn default() -> Self {
        Self {
            applied: 0,
            state_hash: 0,
            time_ms: 0,
            last_account: 0,
            last_device: 0,
            last_family: 0,
            last_gate: 0,
            apply_version: apply_version::FIRST,
        }
    }
}
