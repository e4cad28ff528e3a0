//! The state machine of the directory: applies log entries to the rows and reports the effects.

mod backends;
mod bots;
mod deletion;
mod identities;
mod keys;
mod passwords;
mod push;
mod recorder;
mod sign_in;
mod team;
#[cfg(test)]
mod tests;
mod tokens;
mod usage;

use rove_protocol::file::FileRef;
use rove_protocol::ids::{AccountId, DeviceId};
use rove_protocol::registry::ErrorCode;

use self::recorder::Recorder;
use super::command::{DirectoryCommand, DirectoryEffect, DirectoryOutcome};
use super::error::DirectoryError;
use super::rows::{AccountRow, AccountState, DeviceRow, Meta, OutboxRow, StatusRow};
use super::store::{DirectoryRead, DirectoryTx};
use super::{KEPT_MS, NUMBER_EVERY_MS, NUMBERS_SINCE_MS, PURGED_PER_COMMAND};
use crate::apply_version::{ApplyVersions, SECOND_RELEASE, WITH_SPREAD};
use crate::cluster::membership::MemberMap;
use crate::command::{Actor, Batch, Gate};
use crate::directory::invitations::Invitations;
use crate::directory::policy::ClusterPolicy;

/// Applies the directory's log. Keeps only the counters of the last applied entry in memory.
#[derive(Debug, Clone)]
pub struct DirectoryMachine {
    versions: ApplyVersions,
    meta: Meta,
}

impl DirectoryMachine {
    /// Loads the machine from `store`.
    ///
    /// # Errors
    /// [`DirectoryError::ApplyVersion`] if this binary does not support the apply version of the
    /// state.
    pub fn load(store: &(impl DirectoryRead + ?Sized)) -> Result<Self, DirectoryError> {
        Self::load_with(store, ApplyVersions::THIS)
    }

    /// Like [`DirectoryMachine::load`], for a binary that supports `versions`.
    pub fn load_with(store: &(impl DirectoryRead + ?Sized), versions: ApplyVersions) -> Result<Self, DirectoryError> {
        let meta = store.meta()?;
        versions.check(meta.apply_version)?;
        Ok(Self { versions, meta })
    }

    /// Returns the apply version in force (decision "Closed apply").
    pub fn apply_version(&self) -> u16 {
        self.meta.apply_version
    }

    pub fn applied(&self) -> u64 {
        self.meta.applied
    }

    /// Returns the chained hash of all changes. It is equal on all replicas that have applied the
    /// same entries.
    pub fn state_hash(&self) -> u64 {
        self.meta.state_hash
    }

    /// Applies a committed entry. Writes its changes and the applied index to `tx`, and appends its
    /// effects to `effects`. The caller acts on the effects after it has committed `tx`.
    ///
    /// Empty data only advances the index; the first entry of a new leader is empty. An entry that
    /// is already applied is skipped.
    ///
    /// # Errors
    /// If the store fails, or if the entry does not decode or is not the next one. The machine is
    /// unchanged, and the caller must roll back `tx`.
    pub fn apply(
        &mut self,
        tx: &mut (impl DirectoryTx + ?Sized),
        index: u64,
        data: &[u8],
        effects: &mut Vec<DirectoryEffect>,
    ) -> Result<(), DirectoryError> {
        if index <= self.meta.applied {
            return Ok(());
        }
        if index != self.meta.applied + 1 {
            return Err(DirectoryError::Gap { expected: self.meta.applied + 1, got: index });
        }
        let before = effects.len();
        match self.apply_next(tx, index, data, effects) {
            Ok(meta) => {
                self.meta = meta;
                Ok(())
            }
            Err(error) => {
                effects.truncate(before);
                Err(error)
            }
        }
    }

    fn apply_next(
        &self,
        tx: &mut (impl DirectoryTx + ?Sized),
        index: u64,
        data: &[u8],
        effects: &mut Vec<DirectoryEffect>,
    ) -> Result<Meta, DirectoryError> {
        let mut meta = self.meta.clone();
        meta.applied = index;
        let recorder = Recorder::new(tx, meta.state_hash, index);
        let mut step = Step { tx: recorder, versions: self.versions, meta, effects };
        if !data.is_empty() {
            let batch = Batch::decode(data).map_err(|source| DirectoryError::Entry { index, source })?;
            let keeps_latest = self.meta.apply_version < SECOND_RELEASE;
            step.meta.time_ms = if keeps_latest { self.meta.time_ms.max(batch.time_ms) } else { batch.time_ms };
            // A single entry with a wrong time must not remove leaves.
            step.remove_stale_leaves(self.meta.time_ms.min(batch.time_ms))?;
            for envelope in &batch.commands {
                let command = DirectoryCommand::decode(&envelope.command)
                    .map_err(|source| DirectoryError::Entry { index, source })?;
                let outcome = step.outcome(command)?;
                if envelope.origin.ticket != 0 {
                    step.effects.push(DirectoryEffect::Answer { origin: envelope.origin, outcome });
                }
            }
            // A single entry with a wrong time must not remove tokens that are valid.
            let expired_ms = if keeps_latest {
                step.meta.time_ms
            } else {
                self.meta.time_ms.min(batch.time_ms).saturating_sub(KEPT_MS)
            };
            step.tx.purge(expired_ms, PURGED_PER_COMMAND * batch.commands.len())?;
        }
        let Step { tx: recorder, mut meta, .. } = step;
        meta.state_hash = recorder.finish(&meta);
        tx.put_meta(&meta)?;
        Ok(meta)
    }
}

/// Applies the commands of one entry.
struct Step<'a, T: DirectoryTx + ?Sized> {
    tx: Recorder<'a, T>,
    versions: ApplyVersions,
    meta: Meta,
    effects: &'a mut Vec<DirectoryEffect>,
}

impl<T: DirectoryTx + ?Sized> Step<'_, T> {
    /// Runs a command. If it blocks or unblocks someone, the caller waits for all pending gates: one
    /// of them may come from an earlier attempt, or from an earlier step of this command.
    fn outcome(&mut self, command: DirectoryCommand) -> Result<DirectoryOutcome, DirectoryError> {
        let decides_access = command.decides_access();
        match self.run(command)? {
            DirectoryOutcome::Done if decides_access => self.after_gate(self.meta.last_gate),
            outcome => Ok(outcome),
        }
    }

    fn run(&mut self, command: DirectoryCommand) -> Result<DirectoryOutcome, DirectoryError> {
        match command {
            DirectoryCommand::SignUp { handle, name, password_hash, device, idempotency } => {
                self.sign_up(&handle, name, password_hash, device, idempotency)
            }
            DirectoryCommand::AddDevice { account, verified, device, idempotency } => {
                self.add_device(account, &verified, device, idempotency)
            }
            DirectoryCommand::Reissue { account, device, verified, credentials } => {
                self.reissue(account, device, &verified, &credentials)
            }
            DirectoryCommand::ReplaceSecrets { account, device, previous, credentials } => {
                self.replace_secrets(account, device, &previous, &credentials)
            }
            DirectoryCommand::RotateRefresh { presented, access, refresh } => {
                self.rotate(&presented, &access, &refresh)
            }
            DirectoryCommand::ExchangeRefresh { presented, access, refresh } => {
                self.exchange(&presented, &access, &refresh)
            }
            DirectoryCommand::RevokeDevice { actor, device } => self.revoke_device(actor, device),
            DirectoryCommand::SuspendAccount { account } => self.suspend(account),
            DirectoryCommand::RestoreAccount { account } => self.restore(account),
            DirectoryCommand::GateDone { number } => {
                let number = number.min(self.meta.last_gate);
                self.tx.remove_outbox(number)?;
                self.effects.push(DirectoryEffect::GatesDone(number));
                Ok(DirectoryOutcome::Done)
            }
            DirectoryCommand::ChangeMembers { map } => self.change_members(map),
            DirectoryCommand::ChangeInvitations { invitations } => self.change_invitations(&invitations),
            DirectoryCommand::BanAccount { account } => self.ban(account),
            DirectoryCommand::ChangePolicy { policy } => self.change_policy(&policy),
            DirectoryCommand::RaiseApplyVersion { version, members } => self.raise(version, members),
            DirectoryCommand::SignUpInvited { invitation, handle, name, password_hash, device, idempotency } => {
                self.sign_up_invited(&invitation, &handle, name, password_hash, device, idempotency)
            }
            DirectoryCommand::SignUpLinked { link, handle, name, password_hash, device, idempotency } => {
                self.sign_up_linked(link, &handle, name, password_hash, device, idempotency)
            }
            DirectoryCommand::ChangeTeam { actor, change } => self.change_team(actor, change),
            DirectoryCommand::ChangePassword { actor, verified, password_hash, log_out_others } => {
                self.change_password(actor, &verified, password_hash, log_out_others)
            }
            DirectoryCommand::ResetPassword { code, password_hash } => self.reset_password(&code, password_hash),
            DirectoryCommand::SetRecoveryCodes { actor, verified, codes } => {
                self.set_recovery_codes(actor, &verified, codes)
            }
            DirectoryCommand::CreateBot { handle, name, token } => self.create_bot(&handle, name, token),
            DirectoryCommand::SetBotToken { account, token } => self.set_bot_token(account, token),
            DirectoryCommand::Backend { backend, change } => self.change_backend(backend, change),
            DirectoryCommand::LogInCode { code, device, idempotency } => self.log_in_code(&code, device, idempotency),
            DirectoryCommand::SetIdentity { actor, verified, identity } => {
                self.set_identity(actor, &verified, identity)
            }
            DirectoryCommand::AddCodes { codes } => self.add_codes(codes),
            DirectoryCommand::CountPosted { posted } => self.count_posted(&posted),
            DirectoryCommand::SetQuota { account, quota } => self.set_quota(account, quota),
            DirectoryCommand::DeleteAccount { account, owner, erase_at_ms } => self.delete(account, owner, erase_at_ms),
            DirectoryCommand::EraseAccount { account } => self.erase(account),
            DirectoryCommand::ErasureDone { account } => self.end_erasure(account).map(|()| DirectoryOutcome::Done),
            DirectoryCommand::ImportAccount { link, handle, name } => self.import_account(link, &handle, name),
            DirectoryCommand::LogInIdentity { identity, new, device, idempotency } => {
                self.log_in_identity(identity, new, device, idempotency)
            }
            DirectoryCommand::AliasIdentity { identity, alias } => self.alias_identity(&identity, alias),
            DirectoryCommand::Link(row) => self.tx.put_link(&row).map(|()| DirectoryOutcome::Done),
            DirectoryCommand::SetProfile { actor, name, status } => self.set_profile(actor, name, status),
            DirectoryCommand::SetAvatar { actor, avatar } => match self.active(actor.account, actor.device)? {
                Ok(_) => self.set_avatar(actor.account, avatar).map(|()| DirectoryOutcome::Done),
                Err(code) => Ok(DirectoryOutcome::Failed(code)),
            },
            DirectoryCommand::PutKeys { actor, keys } => self.put_keys(actor, *keys),
            DirectoryCommand::ClaimKeys { actor, members, devices } => self.claim_keys(actor, &members, devices),
            DirectoryCommand::RegisterPush { target } => self.register_push(&target),
            DirectoryCommand::ReclaimPush { device } => self.reclaim_push(device).map(|()| DirectoryOutcome::Done),
            DirectoryCommand::DropPush { device, digest } => self.drop_push(device, digest),
        }
    }

    fn set_profile(
        &mut self,
        actor: Actor,
        name: Option<String>,
        status: Option<StatusRow>,
    ) -> Result<DirectoryOutcome, DirectoryError> {
        let row = match self.active(actor.account, actor.device)? {
            Ok((row, _)) => row,
            Err(code) => return Ok(DirectoryOutcome::Failed(code)),
        };
        if let Some(name) = name {
            self.tx.put_account(&AccountRow { name, ..row })?;
        }
        if let Some(status) = status {
            self.tx.set_status(actor.account, (!status.text.is_empty()).then_some(&status))?;
        }
        self.effects.push(DirectoryEffect::ProfileChanged(actor.account));
        Ok(DirectoryOutcome::Done)
    }

    fn set_avatar(&mut self, account: AccountId, new: Option<FileRef>) -> Result<(), DirectoryError> {
        let old = self.tx.avatar(account)?;
        if old != new {
            self.tx.set_avatar(account, new)?;
            self.effects.push(DirectoryEffect::AvatarChanged { account, old, new });
            self.effects.push(DirectoryEffect::ProfileChanged(account));
        }
        Ok(())
    }

    fn change_members(&mut self, map: MemberMap) -> Result<DirectoryOutcome, DirectoryError> {
        let is_known = !map.spread || self.meta.apply_version >= WITH_SPREAD;
        if !is_known || !map.may_follow(self.tx.members()?.as_ref()) {
            return Ok(DirectoryOutcome::Overtaken);
        }
        self.tx.put_members(&map)?;
        self.effects.push(DirectoryEffect::Members(map));
        Ok(DirectoryOutcome::Done)
    }

    fn change_invitations(&mut self, invitations: &Invitations) -> Result<DirectoryOutcome, DirectoryError> {
        if !invitations.may_follow(&self.tx.invitations()?) {
            return Ok(DirectoryOutcome::Overtaken);
        }
        self.tx.put_invitations(invitations).map(|()| DirectoryOutcome::Done)
    }

    fn change_policy(&mut self, policy: &ClusterPolicy) -> Result<DirectoryOutcome, DirectoryError> {
        if !policy.may_follow(&self.tx.policy()?) {
            return Ok(DirectoryOutcome::Overtaken);
        }
        self.tx.put_policy(policy)?;
        self.effects.push(DirectoryEffect::PolicyChanged);
        Ok(DirectoryOutcome::Done)
    }

    fn raise(&mut self, version: u16, members: u64) -> Result<DirectoryOutcome, DirectoryError> {
        if version <= self.meta.apply_version {
            return Ok(DirectoryOutcome::Done);
        }
        // A member that has joined since the check may not support the version.
        if self.tx.members()?.map_or(0, |map| map.version) != members {
            return Ok(DirectoryOutcome::Overtaken);
        }
        self.versions.check(version)?;
        self.meta.apply_version = version;
        self.tx.apply_version(version)?;
        self.effects.push(DirectoryEffect::ApplyVersion(version));
        self.gate(Gate::ApplyVersion(version))
    }

    /// Returns the account and the device if both may act, and otherwise the reason.
    fn active(
        &self,
        account: AccountId,
        device: DeviceId,
    ) -> Result<Result<(AccountRow, DeviceRow), ErrorCode>, DirectoryError> {
        let (Some(account), Some(device)) = (self.tx.account(account)?, self.tx.device(device)?) else {
            return Ok(Err(ErrorCode::Unauthenticated));
        };
        if device.account != account.id {
            return Ok(Err(ErrorCode::Unauthenticated));
        }
        if account.state != AccountState::Active || device.revoked_ms.is_some() {
            return Ok(Err(ErrorCode::Revoked));
        }
        Ok(Ok((account, device)))
    }

    fn revoke_device(&mut self, actor: Actor, device: DeviceId) -> Result<DirectoryOutcome, DirectoryError> {
        if let Err(code) = self.active(actor.account, actor.device)? {
            return Ok(DirectoryOutcome::Failed(code));
        }
        // A device of another account gets the same answer as one that does not exist.
        let Some(row) = self.tx.device(device)?.filter(|row| row.account == actor.account) else {
            return Ok(DirectoryOutcome::Failed(ErrorCode::NotFound));
        };
        if row.revoked_ms.is_some() { Ok(DirectoryOutcome::Done) } else { self.revoke(row) }
    }

    fn revoke(&mut self, mut row: DeviceRow) -> Result<DirectoryOutcome, DirectoryError> {
        let device = row.id;
        row.revoked_ms = Some(self.meta.time_ms);
        self.tx.put_device(&row)?;
        self.tx.remove_tokens_of(device)?;
        if self.tx.push_target(device)?.is_some() {
            self.tx.remove_push_target(device)?;
        }
        self.effects.push(DirectoryEffect::DeviceRevoked(device));
        let gated = self.gate(Gate::DeviceRevoked(device))?;
        Ok(self.remove_leaf(device)?.unwrap_or(gated))
    }

    fn suspend(&mut self, account: AccountId) -> Result<DirectoryOutcome, DirectoryError> {
        let Some(mut row) = self.existing(account)? else {
            return Ok(DirectoryOutcome::Failed(ErrorCode::NotFound));
        };
        if row.state == AccountState::Suspended {
            return Ok(DirectoryOutcome::Done);
        }
        row.state = AccountState::Suspended;
        self.tx.put_account(&row)?;
        self.revoke_sign_up_links(account)?;
        for device in self.tx.devices_of(account)? {
            self.effects.push(DirectoryEffect::DeviceRevoked(device.id));
        }
        self.gate(Gate::AccountSuspended(account))
    }

    fn ban(&mut self, account: AccountId) -> Result<DirectoryOutcome, DirectoryError> {
        if self.existing(account)?.is_some() {
            self.tx.put_link(&super::ban::row(account, true))?;
        }
        self.suspend(account)
    }

    fn restore(&mut self, account: AccountId) -> Result<DirectoryOutcome, DirectoryError> {
        let Some(mut row) = self.existing(account)? else {
            return Ok(DirectoryOutcome::Failed(ErrorCode::NotFound));
        };
        self.end_erasure(account)?;
        if super::ban::is_banned(&self.tx, account)? {
            self.tx.put_link(&super::ban::row(account, false))?;
        }
        if row.state == AccountState::Active {
            return Ok(DirectoryOutcome::Done);
        }
        row.state = AccountState::Active;
        self.tx.put_account(&row)?;
        self.gate(Gate::AccountRestored(account))
    }

    fn gate(&mut self, gate: Gate) -> Result<DirectoryOutcome, DirectoryError> {
        let number = self.number_after(self.meta.last_gate);
        self.meta.last_gate = number;
        self.tx.put_outbox(&OutboxRow { number, gate })?;
        self.effects.push(DirectoryEffect::OutboxGrew);
        Ok(DirectoryOutcome::Gated { number })
    }

    /// Returns the outcome for a caller that has to wait for an earlier gate.
    fn after_gate(&self, number: u64) -> Result<DirectoryOutcome, DirectoryError> {
        let is_pending = super::keys::is_pending(&self.tx, number)?;
        Ok(if is_pending { DirectoryOutcome::Gated { number } } else { DirectoryOutcome::Done })
    }

    /// Returns the next number of an account, a device, a token family or a gate.
    ///
    /// The numbers follow the time. So after the restore of a backup, a new account does not get
    /// the number of a lost one. Other devices may still know that number, and would send messages
    /// for the lost account to a stranger.
    fn number_after(&self, last: u64) -> u64 {
        let by_time = self.meta.time_ms.saturating_sub(NUMBERS_SINCE_MS) / NUMBER_EVERY_MS;
        if self.meta.apply_version < SECOND_RELEASE { last + 1 } else { by_time.max(last + 1) }
    }
}
