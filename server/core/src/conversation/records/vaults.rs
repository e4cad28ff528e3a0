//! The vaults and archives of an account (`spec/linking.md`).
//!
//! They are rows in the partition of the account's [home](crate::command::privacy_home), so
//! snapshots and backups have them. An account has two slots, for a one-time and a lasting code.
//! Each has at most one vault with its archive, and one unfinished upload.

use bytes::Bytes;
use rove_protocol::ids::{AccountId, DeviceId, PartitionId};
use rove_protocol::limits;
use rove_protocol::message::{ArchivePart, GetArchive, Vault, VaultId};
use rove_protocol::registry::{ErrorCode, VaultStage};
use serde::{Deserialize, Serialize};

use super::Records;
use crate::command::{Actor, ConversationOutcome, VaultChange};
use crate::conversation::state::failed;
use crate::conversation::{ReadError, keys};
use crate::store::StateRead;
use crate::versioned;

const ROW_VERSION: u8 = 1;
const NEVER_MS: u64 = u64::MAX;

/// The parts `0..parts` of an archive. The number 0 is no archive.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Parts {
    archive: u64,
    parts: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Stored {
    id: VaultId,
    stage: VaultStage,
    taker: Option<DeviceId>,
    written_ms: u64,
    ends_ms: u64,
    archive: Parts,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Slot {
    /// A one-time vault stays without its bytes after its end, so that a device can tell why.
    vault: Option<Stored>,
    /// The unfinished upload, and when it is freed.
    upload: Option<(Parts, u64)>,
}

/// The slot of the one-time vault, then that of the lasting one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Slots([Slot; 2]);

impl Slots {
    fn decode(row: Option<Bytes>) -> Result<Self, ReadError> {
        let slots = row.map(|row| versioned::decode(ROW_VERSION, &row)).transpose();
        Ok(slots.map_err(|error| ReadError::Corrupt { table: "vault", error })?.unwrap_or_default())
    }

    fn slot(&mut self, is_lasting: bool) -> &mut Slot {
        &mut self.0[usize::from(is_lasting)]
    }

    /// Returns whether the vault is the lasting one, and the vault.
    fn find(&self, id: Option<VaultId>) -> Option<(bool, Stored)> {
        let named = |vault: &Stored| id.is_none_or(|id| id == vault.id);
        let once = if id.is_some() { self.0[0].vault.filter(named).map(|vault| (false, vault)) } else { None };
        self.0[1].vault.filter(named).map(|vault| (true, vault)).or(once)
    }

    fn archives(&self) -> impl Iterator<Item = Parts> {
        let of = |slot: &Slot| [slot.vault.map(|vault| vault.archive), slot.upload.map(|(parts, _)| parts)];
        self.0.iter().flat_map(of).flatten()
    }

    fn ends_ms(&self) -> u64 {
        let of = |slot: &Slot| [slot.vault.map(|vault| vault.ends_ms), slot.upload.map(|(_, ends_ms)| ends_ms)];
        self.0.iter().flat_map(of).flatten().min().unwrap_or(NEVER_MS)
    }

    fn has_sealed(&self, is_lasting: bool) -> bool {
        self.0[usize::from(is_lasting)].vault.is_some_and(|vault| vault.stage < VaultStage::Ended)
    }

    /// Returns the vaults that a new device can open.
    fn usable(&self) -> impl Iterator<Item = VaultId> {
        self.0
            .iter()
            .filter_map(|slot| slot.vault)
            .filter(|vault| vault.stage == VaultStage::Open)
            .map(|vault| vault.id)
    }

    fn expire(&mut self, now_ms: u64) {
        for slot in &mut self.0 {
            slot.upload = slot.upload.filter(|(_, ends_ms)| *ends_ms > now_ms);
            if slot.vault.is_some_and(|vault| vault.ends_ms <= now_ms) {
                slot.end(VaultStage::Expired);
            }
        }
    }

    fn mark(&mut self, device: DeviceId, id: Option<VaultId>, stage: VaultStage, now_ms: u64) -> Result<(), ErrorCode> {
        let found = self.find(id).filter(|(_, vault)| vault.stage < VaultStage::Ended);
        match (stage, found) {
            (VaultStage::Ended, None) => {}
            (VaultStage::Ended, Some((true, _))) => *self.slot(true) = Slot::default(),
            (VaultStage::Ended, Some((false, _))) => self.slot(false).end(stage),
            (VaultStage::Taken | VaultStage::Registered, None) => return Err(ErrorCode::NotFound),
            (VaultStage::Taken, Some((false, vault @ Stored { taker: None, .. }))) => {
                let ends_ms = now_ms + limits::TRANSFER_MS;
                self.slot(false).vault = Some(Stored { stage, taker: Some(device), ends_ms, ..vault });
            }
            (VaultStage::Taken | VaultStage::Registered, Some((false, vault))) => {
                if vault.taker != Some(device) {
                    return Err(ErrorCode::NotFound);
                }
                self.slot(false).vault = Some(Stored { stage: stage.max(vault.stage), ..vault });
            }
            _ => return Err(ErrorCode::InvalidArgument),
        }
        Ok(())
    }

    /// Returns whether the part is new.
    fn add_part(&mut self, is_lasting: bool, archive: u64, index: u32, now_ms: u64) -> Result<bool, ErrorCode> {
        let known = self.archives().find(|parts| parts.archive == archive);
        let upload = &mut self.slot(is_lasting).upload;
        let is_next = match known {
            Some(known) if index < known.parts => return Ok(false),
            Some(known) => index == known.parts && upload.is_some_and(|(parts, _)| parts == known),
            None => index == 0,
        };
        if !is_next {
            return Err(ErrorCode::Gap);
        }
        *upload = Some((Parts { archive, parts: index + 1 }, now_ms + limits::TRANSFER_MS));
        Ok(true)
    }
}

impl Slot {
    fn end(&mut self, stage: VaultStage) {
        let ended = |vault| Stored { stage, ends_ms: NEVER_MS, archive: Parts::default(), ..vault };
        *self = Self { vault: self.vault.map(ended), upload: None };
    }

    /// Returns whether the vault is new. A repeat changes nothing.
    fn put(&mut self, new: Stored, renews: bool) -> Result<bool, ErrorCode> {
        let same = self.vault.filter(|vault| vault.id == new.id);
        if renews && same.is_none_or(|vault| vault.stage >= VaultStage::Ended) {
            return Err(ErrorCode::NotFound);
        }
        if same.is_some_and(|vault| !renews || vault.archive == new.archive) {
            return Ok(false);
        }
        if new.archive != Parts::default() && self.upload.is_none_or(|(parts, _)| parts != new.archive) {
            return Err(ErrorCode::Gap);
        }
        let renewed = same.map(|vault| Stored { written_ms: new.written_ms, archive: new.archive, ..vault });
        *self = Self { vault: Some(renewed.unwrap_or(new)), upload: None };
        Ok(true)
    }
}

impl<S: StateRead> Records<'_, '_, S> {
    pub(crate) fn change_vault(&mut self, actor: Actor, change: VaultChange) -> Result<ConversationOutcome, ReadError> {
        if !matches!(change, VaultChange::Expire | VaultChange::Erase) && self.tx.is_actor_blocked(actor)? {
            return Ok(failed(ErrorCode::Revoked));
        }
        let partition = self.tx.partition();
        let account = actor.account;
        let now_ms = self.tx.entry_ms().min(self.tx.time_ms());
        let before = Slots::decode(self.tx.appended_row(&keys::vaults(partition, account))?)?;
        let mut slots = before;
        slots.expire(now_ms);
        let new_row = match change {
            VaultChange::Put { id, is_lasting, renews, archive, parts, sealed } => {
                let stage = VaultStage::Open;
                let archive = Parts { archive, parts };
                let ends_ms = if is_lasting { NEVER_MS } else { now_ms + limits::LINK_MS };
                let vault = Stored { id, stage, taker: None, written_ms: now_ms, ends_ms, archive };
                let row = (keys::sealed_vault(partition, account, is_lasting), sealed);
                slots.slot(is_lasting).put(vault, renews).map(|is_new| is_new.then_some(row))
            }
            VaultChange::Part { is_lasting, archive, index, bytes } => {
                let row = (keys::archive_part(partition, account, archive, index), bytes);
                slots.add_part(is_lasting, archive, index, now_ms).map(|is_new| is_new.then_some(row))
            }
            VaultChange::Mark { id, stage } => slots.mark(actor.device, id, stage, now_ms).map(|()| None),
            VaultChange::Expire => Ok(None),
            VaultChange::Erase => {
                self.erase_verifications(account)?;
                slots = Slots::default();
                Ok(None)
            }
            VaultChange::Verifications { replaces, sealed } => {
                return self.put_verifications(account, replaces, &sealed);
            }
        };
        match new_row {
            Ok(Some((key, bytes))) => self.tx.append_row(key, bytes.into()),
            Ok(None) => {}
            Err(code) => return Ok(failed(code)),
        }
        if slots != before {
            self.write_slots(account, &before, &slots);
        }
        Ok(ConversationOutcome::Done)
    }

    /// Ends the vaults of an account that are not among `kept`.
    pub(crate) fn end_vaults_except(&mut self, account: AccountId, kept: &[VaultId]) -> Result<(), ReadError> {
        let before = Slots::decode(self.tx.appended_row(&keys::vaults(self.tx.partition(), account))?)?;
        let mut slots = before;
        for id in before.usable().filter(|id| !kept.contains(id)) {
            // The end of a vault needs no device and no time, and never fails.
            _ = slots.mark(DeviceId(0), Some(id), VaultStage::Ended, 0);
        }
        if slots != before {
            self.write_slots(account, &before, &slots);
        }
        Ok(())
    }

    /// Writes the slots, and deletes the rows that they no longer name.
    fn write_slots(&mut self, account: AccountId, before: &Slots, after: &Slots) {
        let partition = self.tx.partition();
        for Parts { archive, parts } in before.archives() {
            if after.archives().all(|kept| kept.archive != archive) {
                (0..parts).for_each(|index| self.tx.delete_row(keys::archive_part(partition, account, archive, index)));
            }
        }
        for is_lasting in [false, true] {
            if before.has_sealed(is_lasting) && !after.has_sealed(is_lasting) {
                self.tx.delete_row(keys::sealed_vault(partition, account, is_lasting));
            }
        }
        if before.ends_ms() < NEVER_MS {
            self.tx.delete_row(keys::vault_end(partition, before.ends_ms(), account));
        }
        if after.ends_ms() < NEVER_MS {
            self.tx.append_row(keys::vault_end(partition, after.ends_ms(), account), vec![ROW_VERSION]);
        }
        let row = if *after == Slots::default() { Vec::new() } else { versioned::encode(ROW_VERSION, after) };
        self.tx.append_row(keys::vaults(partition, account), row);
    }
}

/// Returns a vault of the actor's account, as it is at `now_ms`. See
/// [`GetVault`](rove_protocol::message::GetVault).
pub fn vault(
    store: &impl StateRead,
    partition: PartitionId,
    actor: Actor,
    id: Option<VaultId>,
    now_ms: u64,
) -> Result<Option<Vault>, ReadError> {
    let mut slots = Slots::decode(store.get(&keys::vaults(partition, actor.account))?)?;
    slots.expire(now_ms);
    let Some((is_lasting, vault)) = slots.find(id) else { return Ok(None) };
    let Stored { stage, taker, written_ms, archive: Parts { archive, parts }, .. } = vault;
    let may_read = id.is_some() && slots.has_sealed(is_lasting) && (is_lasting || taker == Some(actor.device));
    let sealed = if may_read { store.get(&keys::sealed_vault(partition, actor.account, is_lasting))? } else { None };
    Ok(Some(Vault::new(is_lasting, stage, taker, written_ms, archive, parts, sealed.unwrap_or_default())))
}

/// Returns the vaults of an account that a new device can open, also expired ones.
pub(in crate::conversation) fn usable_vaults(
    store: &impl StateRead,
    partition: PartitionId,
    account: AccountId,
) -> Result<Vec<VaultId>, ReadError> {
    Ok(Slots::decode(store.get(&keys::vaults(partition, account))?)?.usable().collect())
}

/// Returns a part of an archive of the account.
pub fn archive_part(
    store: &impl StateRead,
    partition: PartitionId,
    account: AccountId,
    get: &GetArchive,
) -> Result<Option<ArchivePart>, ReadError> {
    Ok(store.get(&keys::archive_part(partition, account, get.archive, get.index))?.map(ArchivePart::new))
}

/// Returns up to `limit` accounts that need [`VaultChange::Expire`] at `now_ms`.
pub fn expired_vaults(
    store: &impl StateRead,
    partition: PartitionId,
    now_ms: u64,
    limit: usize,
) -> Result<Vec<AccountId>, ReadError> {
    let end = |time_ms| keys::vault_end(partition, time_ms, AccountId(0));
    let mut accounts = Vec::new();
    store.scan(&end(0), &end(now_ms.saturating_add(1)), false, &mut |key, _| {
        accounts.extend(keys::account_of_member(key));
        accounts.len() < limit
    })?;
    Ok(accounts)
}
