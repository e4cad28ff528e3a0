//! The commands of the directory, their outcomes and their effects.
//!
//! Commands are on disk. Variants and fields are only added at the end, and a change of meaning is
//! a new variant.

use bytes::Bytes;
use rove_protocol::file::FileRef;
use rove_protocol::ids::{AccountId, DeviceId};
use rove_protocol::registry::ErrorCode;
use serde::{Deserialize, Serialize};

use super::backends::BackendChange;
use super::handle::Handle;
use super::keys::NewKeys;
use super::refresh::{Presented, Seal};
use super::rows::{CodePurpose, Digest, LinkRow, PushTargetRow, StatusRow};
use super::team::{PresentedLink, TeamChange};
use crate::apply_version::{
    FIRST, SECOND_RELEASE, WITH_BACKENDS, WITH_ENCRYPTION, WITH_FAMILY_ROWS, WITH_GUARDED_SECRETS,
    WITH_IDENTITY_ALIASES, WITH_INVITATIONS, WITH_LINKED_IDENTITIES, WITH_PUSH_CLAIMS, WITH_SAFE_DEFAULTS, WITH_SPREAD,
    WITH_TEAMS,
};
use crate::cluster::membership::MemberMap;
use crate::command::{Actor, CommandError, Origin};
use crate::directory::invitations::Invitations;
use crate::directory::policy::ClusterPolicy;
use crate::versioned;

const VERSION: u8 = 1;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewToken {
    pub token: Digest,
    /// Starts at the entry's time.
    pub lifetime_ms: u64,
}

/// The digests of the secrets that a device gets when it signs in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Credentials {
    /// For `Hello`.
    pub secret: Digest,
    /// For the HTTP API.
    pub access: NewToken,
    /// For new tokens.
    pub refresh: NewToken,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewDevice {
    /// Shown to the owner in the list of devices. May be empty.
    pub name: String,
    pub credentials: Credentials,
}

/// A new one-time code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewCode {
    pub code: Digest,
    pub purpose: CodePurpose,
    /// 0 for an invitation.
    pub account: AccountId,
    /// Starts at the entry's time.
    pub lifetime_ms: u64,
}

impl NewCode {
    fn needs_version(&self) -> u16 {
        match self.purpose {
            CodePurpose::Recovery | CodePurpose::Reset | CodePurpose::Invitation => SECOND_RELEASE,
            CodePurpose::LogIn => WITH_BACKENDS,
            CodePurpose::Identity => WITH_LINKED_IDENTITIES,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DirectoryCommand {
    /// Creates an account and its first device. The outcome is [`DirectoryOutcome::SignedIn`],
    /// [`DirectoryOutcome::Repeated`] or [`ErrorCode::NameTaken`].
    SignUp {
        handle: Handle,
        /// The display name.
        name: String,
        /// Argon2id, as a PHC string.
        password_hash: String,
        device: NewDevice,
        /// The digest of the idempotency key, the method and the handle.
        idempotency: Option<Digest>,
    },
    /// Adds a device to an account after its password was verified. The outcome is
    /// [`DirectoryOutcome::SignedIn`], [`ErrorCode::Unauthenticated`], [`ErrorCode::Revoked`] (the
    /// account is suspended) or [`ErrorCode::LimitExceeded`]. From apply version 11 on, it is
    /// [`DirectoryOutcome::Repeated`] for a repeat.
    AddDevice {
        account: AccountId,
        /// The hash that the password was verified against. It must still be the account's.
        verified: String,
        device: NewDevice,
        idempotency: Option<Digest>,
    },
    /// Replaces the credentials of a device: after its sign-up was repeated and the password was
    /// verified, or because its session asks for new tokens. The earlier credentials stop working.
    /// The outcome is [`DirectoryOutcome::SignedIn`].
    Reissue { account: AccountId, device: DeviceId, verified: String, credentials: Credentials },
    /// Exchanges a refresh token for new tokens. The outcome is [`DirectoryOutcome::Refreshed`],
    /// [`ErrorCode::Unauthenticated`] or [`ErrorCode::Revoked`]. From apply version 10 on, it is
    /// [`DirectoryOutcome::Overtaken`].
    RotateRefresh {
        /// The digest of the refresh token in the request.
        presented: Digest,
        access: NewToken,
        refresh: NewToken,
    },
    /// Revokes a device permanently. The outcome is one of:
    ///
    /// - [`DirectoryOutcome::Gated`]: the device is revoked.
    /// - [`DirectoryOutcome::Done`]: it was revoked before, and all partitions know that.
    /// - [`ErrorCode::NotFound`]: the actor's account has no such device.
    /// - [`ErrorCode::Revoked`]: the actor itself is revoked or suspended.
    RevokeDevice {
        /// Any device of the same account, including the revoked one (log-out).
        actor: Actor,
        device: DeviceId,
    },
    /// Suspends an account. The outcomes are those of [`DirectoryCommand::RevokeDevice`].
    SuspendAccount { account: AccountId },
    /// Ends the suspension of an account. The outcomes are those of
    /// [`DirectoryCommand::RevokeDevice`].
    RestoreAccount { account: AccountId },
    /// Removes gates from the outbox, because every partition has applied them. The outcome is
    /// [`DirectoryOutcome::Done`].
    GateDone {
        /// The number of the newest gate that every partition has applied.
        number: u64,
    },
    /// Changes the members of the cluster. The outcome is [`DirectoryOutcome::Done`], or
    /// [`DirectoryOutcome::Overtaken`] if the map does not follow the current one.
    ChangeMembers { map: MemberMap },
    /// Raises the apply version: in the directory with this entry, and in the other partitions
    /// through a gate (decision "Closed apply"). The outcome is one of:
    ///
    /// - [`DirectoryOutcome::Gated`]: the version is raised.
    /// - [`DirectoryOutcome::Done`]: the version was already in force.
    /// - [`DirectoryOutcome::Overtaken`]: the members of the cluster have changed since their
    ///   versions were checked.
    RaiseApplyVersion {
        version: u16,
        /// The version of the map with these members, or 0 if there is no map.
        members: u64,
    },
    /// Sets the push target of a device. The outcome is [`DirectoryOutcome::Done`] or
    /// [`ErrorCode::Revoked`].
    RegisterPush { target: PushTargetRow },
    /// Removes the push target of a device. The outcome is [`DirectoryOutcome::Done`].
    DropPush {
        device: DeviceId,
        /// If given, the target is removed only if its address still has this digest.
        digest: Option<Digest>,
    },
    /// Like [`DirectoryCommand::SignUp`], with an invitation, which is used up. The outcome is
    /// [`ErrorCode::Forbidden`] if the invitation is not valid.
    SignUpInvited {
        invitation: Digest,
        handle: Handle,
        name: String,
        password_hash: String,
        device: NewDevice,
        idempotency: Option<Digest>,
    },
    /// Changes a password after the present one was verified. The outcomes are those of
    /// [`DirectoryCommand::RevokeDevice`], and [`ErrorCode::Unauthenticated`].
    ChangePassword {
        actor: Actor,
        verified: String,
        password_hash: String,
        /// Revoke all other devices of the account.
        log_out_others: bool,
    },
    /// Sets a new password with a code for recovery or reset, which is used up. Revokes all devices
    /// of the account. The outcomes are those of [`DirectoryCommand::ChangePassword`].
    ResetPassword { code: Digest, password_hash: String },
    /// Replaces the recovery codes of an account after its password was verified. The outcome is
    /// [`DirectoryOutcome::Done`], [`ErrorCode::Unauthenticated`] or [`ErrorCode::Revoked`].
    SetRecoveryCodes { actor: Actor, verified: String, codes: Vec<Digest> },
    /// Adds codes that an operator has created. The outcome is [`DirectoryOutcome::Done`].
    AddCodes { codes: Vec<NewCode> },
    /// Adds what accounts have posted through one node since its last report, in bytes. The outcome
    /// is [`DirectoryOutcome::Done`].
    CountPosted {
        /// At most [`REPORTED_ACCOUNTS`](super::REPORTED_ACCOUNTS).
        posted: Vec<(AccountId, u64)>,
    },
    /// Sets how many bytes an account may post in a day. The outcome is [`DirectoryOutcome::Done`]
    /// or [`ErrorCode::NotFound`].
    SetQuota {
        account: AccountId,
        /// `None`: the quota of all accounts.
        quota: Option<u64>,
    },
    /// Revokes all devices of an account, and plans its erasure. A login or
    /// [`DirectoryCommand::RestoreAccount`] cancels the erasure. The outcomes are those of
    /// [`DirectoryCommand::ChangePassword`].
    DeleteAccount {
        account: AccountId,
        /// The owner's device, and the hash that the password was verified against. `None` for an
        /// operator.
        owner: Option<(DeviceId, String)>,
        erase_at_ms: u64,
    },
    /// Erases the data of an account in the directory. The outcome is [`DirectoryOutcome::Gated`],
    /// also for a repeat, or [`ErrorCode::NotFound`] if no erasure is due.
    EraseAccount { account: AccountId },
    /// Records that all partitions have erased an account. The outcome is
    /// [`DirectoryOutcome::Done`].
    ErasureDone { account: AccountId },
    /// Adds a device to the account of a verified identity. The outcomes are those of
    /// [`DirectoryCommand::AddDevice`], and [`ErrorCode::NameTaken`].
    LogInIdentity {
        identity: Digest,
        /// The handle and the display name for a new account, if the identity has none.
        new: Option<(Handle, String)>,
        device: NewDevice,
        idempotency: Option<Digest>,
    },
    /// Stores a link. The outcome is [`DirectoryOutcome::Done`].
    Link(LinkRow),
    /// Changes the parts of a profile that are given. An empty text removes a part. The outcome is
    /// [`DirectoryOutcome::Done`] or [`ErrorCode::Revoked`].
    SetProfile { actor: Actor, name: Option<String>, status: Option<StatusRow> },
    /// Creates a bot with its only device. The outcome is [`DirectoryOutcome::SignedIn`] or
    /// [`ErrorCode::NameTaken`].
    CreateBot { handle: Handle, name: String, token: Digest },
    /// Replaces the token of a bot. The outcome is [`DirectoryOutcome::SignedIn`], or
    /// [`ErrorCode::NotFound`] if the account is not a bot.
    SetBotToken { account: AccountId, token: Digest },
    /// Creates an account without a password for a person of another chat system, unless the link
    /// exists. The outcome is [`DirectoryOutcome::Done`] or [`ErrorCode::NameTaken`].
    ImportAccount { link: Digest, handle: Handle, name: String },
    /// Sets or removes the avatar of an account. The proposer has stored the file on a majority.
    /// The outcome is [`DirectoryOutcome::Done`] or [`ErrorCode::Revoked`].
    SetAvatar { actor: Actor, avatar: Option<FileRef> },
    /// Replaces the invitations for new nodes. The outcomes are those of
    /// [`DirectoryCommand::ChangeMembers`].
    ChangeInvitations { invitations: Invitations },
    /// Registers the leaf of a device, and replaces its key packages. The outcome is
    /// [`DirectoryOutcome::Gated`] until all partitions know the account's leaves, and
    /// [`DirectoryOutcome::Done`] from then on.
    PutKeys { actor: Actor, keys: Box<NewKeys> },
    /// Takes a key package of each of the `devices` that belongs to one of the `members`. The
    /// outcome is [`DirectoryOutcome::Claimed`].
    ClaimKeys { actor: Actor, members: Vec<AccountId>, devices: Vec<DeviceId> },
    /// Changes the keys, users or hooks of a backend.
    Backend { backend: AccountId, change: BackendChange },
    /// Adds a device with a one-time code from a backend. The outcomes are those of
    /// [`DirectoryCommand::AddDevice`].
    LogInCode {
        code: Digest,
        device: NewDevice,
        /// Must depend on the code, because it alone admits a repeat.
        idempotency: Option<Digest>,
    },
    /// Replaces or removes the linked identity of an account after its password was verified. The
    /// outcomes are those of [`DirectoryCommand::SetRecoveryCodes`], and [`ErrorCode::NameTaken`]
    /// if another account has the identity.
    SetIdentity { actor: Actor, verified: String, identity: Option<Digest> },
    /// Exchanges a refresh token for an access token and a sealed refresh token. The outcome is
    /// [`DirectoryOutcome::Exchanged`], [`ErrorCode::Unauthenticated`] or [`ErrorCode::Revoked`].
    ExchangeRefresh { presented: Presented, access: NewToken, refresh: NewToken },
    /// Replaces the credentials of a device after [`DirectoryOutcome::Repeated`], if the device
    /// still has the secret `previous`. The outcome is [`DirectoryOutcome::SignedIn`],
    /// [`DirectoryOutcome::Overtaken`] or [`ErrorCode::Revoked`].
    ReplaceSecrets { account: AccountId, device: DeviceId, previous: Digest, credentials: Credentials },
    /// Reports that a displaced device is still logged in, so it gets its pushes again. The outcome
    /// is [`DirectoryOutcome::Done`].
    ReclaimPush { device: DeviceId },
    /// Lets `alias` log in to the account of `identity` for as long as `identity` does, unless
    /// `alias` has an account. The outcome is [`DirectoryOutcome::Done`].
    AliasIdentity { identity: Digest, alias: Digest },
    /// Changes the admins, the signup links or the default groups. The outcome is
    /// [`DirectoryOutcome::Done`], or [`ErrorCode::Forbidden`] if the actor is no admin.
    ChangeTeam {
        /// `None` for an operator.
        actor: Option<Actor>,
        change: TeamChange,
    },
    /// Like [`DirectoryCommand::SignUpInvited`], with a signup link.
    SignUpLinked {
        link: PresentedLink,
        handle: Handle,
        name: String,
        password_hash: String,
        device: NewDevice,
        idempotency: Option<Digest>,
    },
    /// Replaces the settings that the cluster shares. The outcomes are those of
    /// [`DirectoryCommand::ChangeMembers`].
    ChangePolicy { policy: ClusterPolicy },
    /// Like [`DirectoryCommand::SuspendAccount`], for an operator. It records a [ban](super::ban).
    BanAccount { account: AccountId },
}

impl DirectoryCommand {
    /// Returns whether the command blocks or unblocks an account or its devices.
    pub(super) fn decides_access(&self) -> bool {
        matches!(
            self,
            Self::RevokeDevice { .. }
                | Self::SuspendAccount { .. }
                | Self::BanAccount { .. }
                | Self::RestoreAccount { .. }
                | Self::DeleteAccount { .. }
                | Self::Backend { change: BackendChange::LogOut { .. }, .. }
        )
    }

    /// Returns the apply version that must be in force before the command enters the log. A node
    /// without this version cannot decode the command, and would halt the directory.
    pub fn needs_version(&self) -> u16 {
        match self {
            Self::ChangeMembers { map } if map.spread => WITH_SPREAD,
            Self::SignUp { .. }
            | Self::AddDevice { .. }
            | Self::Reissue { .. }
            | Self::RotateRefresh { .. }
            | Self::RevokeDevice { .. }
            | Self::SuspendAccount { .. }
            | Self::RestoreAccount { .. }
            | Self::GateDone { .. }
            | Self::ChangeMembers { .. }
            | Self::RaiseApplyVersion { .. } => FIRST,
            Self::RegisterPush { .. }
            | Self::DropPush { .. }
            | Self::SignUpInvited { .. }
            | Self::ChangePassword { .. }
            | Self::ResetPassword { .. }
            | Self::SetRecoveryCodes { .. }
            | Self::CountPosted { .. }
            | Self::SetQuota { .. }
            | Self::DeleteAccount { .. }
            | Self::EraseAccount { .. }
            | Self::ErasureDone { .. }
            | Self::LogInIdentity { .. }
            | Self::Link(_)
            | Self::SetProfile { .. }
            | Self::CreateBot { .. }
            | Self::SetBotToken { .. }
            | Self::ImportAccount { .. }
            | Self::SetAvatar { .. } => SECOND_RELEASE,
            Self::AddCodes { codes } => codes.iter().map(NewCode::needs_version).fold(SECOND_RELEASE, u16::max),
            Self::ChangeInvitations { .. } => WITH_INVITATIONS,
            Self::PutKeys { .. } | Self::ClaimKeys { .. } => WITH_ENCRYPTION,
            Self::Backend { .. } | Self::LogInCode { .. } => WITH_BACKENDS,
            Self::SetIdentity { .. } => WITH_LINKED_IDENTITIES,
            Self::ExchangeRefresh { .. } => WITH_FAMILY_ROWS,
            Self::ReplaceSecrets { .. } => WITH_GUARDED_SECRETS,
            Self::ReclaimPush { .. } => WITH_PUSH_CLAIMS,
            Self::ChangeTeam { .. } | Self::SignUpLinked { .. } => WITH_TEAMS,
            Self::AliasIdentity { .. } => WITH_IDENTITY_ALIASES,
            Self::ChangePolicy { .. } | Self::BanAccount { .. } => WITH_SAFE_DEFAULTS,
        }
    }

    pub fn encode(&self) -> Vec<u8> {
        versioned::encode(VERSION, self)
    }

    /// Returns whether the command is accepted while free disk space is below the reserve (see
    /// [`duties`](crate::cluster::duties)).
    ///
    /// This applies to the cluster's own commands, and to commands that revoke, suspend or erase.
    /// There are few of them. Sign-ups and sign-ins are rejected.
    pub fn may_use_reserve(&self) -> bool {
        match self {
            Self::Backend { change, .. } => change.revokes(),
            Self::SetIdentity { identity, .. } => identity.is_none(),
            Self::SetAvatar { avatar, .. } => avatar.is_none(),
            Self::ChangeTeam { change, .. } => {
                matches!(change, TeamChange::RevokeLink { .. } | TeamChange::SetAdmin { is_admin: false, .. })
            }
            Self::GateDone { .. }
            | Self::ChangeMembers { .. }
            | Self::ChangeInvitations { .. }
            | Self::ChangePolicy { .. }
            | Self::RaiseApplyVersion { .. }
            | Self::RevokeDevice { .. }
            | Self::SuspendAccount { .. }
            | Self::BanAccount { .. }
            | Self::RestoreAccount { .. }
            | Self::DropPush { .. }
            | Self::SetBotToken { .. }
            | Self::DeleteAccount { .. }
            | Self::EraseAccount { .. }
            | Self::ErasureDone { .. }
            | Self::ChangePassword { .. }
            | Self::ResetPassword { .. } => true,
            Self::SignUp { .. }
            | Self::SignUpInvited { .. }
            | Self::SignUpLinked { .. }
            | Self::SetRecoveryCodes { .. }
            | Self::AddCodes { .. }
            | Self::AddDevice { .. }
            | Self::CreateBot { .. }
            | Self::Reissue { .. }
            | Self::ReplaceSecrets { .. }
            | Self::RotateRefresh { .. }
            | Self::ExchangeRefresh { .. }
            | Self::RegisterPush { .. }
            | Self::ReclaimPush { .. }
            | Self::CountPosted { .. }
            | Self::ImportAccount { .. }
            | Self::LogInIdentity { .. }
            | Self::AliasIdentity { .. }
            | Self::LogInCode { .. }
            | Self::Link(_)
            | Self::SetProfile { .. }
            | Self::PutKeys { .. }
            | Self::ClaimKeys { .. }
            | Self::SetQuota { .. } => false,
        }
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, CommandError> {
        versioned::decode(VERSION, bytes).map_err(CommandError::Command)
    }
}

/// The outcome of a command. Not on disk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DirectoryOutcome {
    /// The device is signed in with the credentials of the command.
    SignedIn {
        account: AccountId,
        device: DeviceId,
    },
    /// An earlier request with this idempotency key has created this device, and nothing has
    /// changed. [`DirectoryCommand::ReplaceSecrets`] gives the device new credentials. For a
    /// sign-up, the caller must verify the password first.
    Repeated {
        account: AccountId,
        device: DeviceId,
    },
    /// The tokens of the command are valid.
    Refreshed {
        account: AccountId,
        device: DeviceId,
    },
    /// The change is in effect in the directory. It is in effect in all partitions when this gate
    /// has left the outbox.
    Gated {
        number: u64,
    },
    Done,
    /// Nothing was changed, except that a token family may have ended.
    Failed(ErrorCode),
    /// Nothing was changed, because the command was made for an earlier map of members, apply
    /// version or secret. The caller must start again from the current one.
    Overtaken,
    /// The key packages of a claim, and its time.
    Claimed {
        claimed_ms: u64,
        keys: Vec<(DeviceId, Bytes)>,
    },
    /// A backend has a new user.
    Created,
    /// The tokens of the command are valid, the refresh token with this seal.
    Exchanged(Seal),
}

/// A result of applying an entry, in order. The node acts on it after the transaction is committed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DirectoryEffect {
    /// The outcome of a command, for the caller that waits for it.
    Answer {
        origin: Origin,
        outcome: DirectoryOutcome,
    },
    /// The device was revoked or its account suspended. Its sessions must end.
    DeviceRevoked(DeviceId),
    /// Another account has taken the push address of the device.
    PushDisplaced(DeviceId),
    /// A login has left the account near its limit of [devices](super::devices).
    ManyDevices(AccountId),
    /// The name, the status or the avatar of the account was set.
    ProfileChanged(AccountId),
    /// The account has another avatar, or none. The file of the old one is to be deleted.
    AvatarChanged {
        account: AccountId,
        old: Option<FileRef>,
        new: Option<FileRef>,
    },
    /// A backend has set or removed a hook.
    HooksChanged,
    PolicyChanged,
    OutboxGrew,
    /// Every gate up to this number has left the outbox.
    GatesDone(u64),
    Members(MemberMap),
    ApplyVersion(u16),
}
