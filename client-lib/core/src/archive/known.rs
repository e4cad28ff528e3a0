//! The stored state of a device's vaults. No part opens a later archive of the history code, unless
//! that code was made by or for version 0.1.0.

use bytes::Bytes;
use rove_protocol::message::{Vault, VaultId};
use rove_protocol::wire::{Reader, Wire};

use super::{ArchiveKey, Inventory, RenewalKey, VaultKey};
use crate::encryption::{Mls, PublicKey, stored};

/// The first byte of the row. That of version 0.1.0 begins with 0 or 1.
const VERSION: u8 = 2;
/// The age at which a device renews the archive, if there are new events.
const RENEW_MS: u64 = 86_400_000;
/// An archive with more parts, which are 3 MB, is renewed only every seventh day.
const SMALL_PARTS: u32 = 100;

/// A link in which this device is the new one.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Taking {
    pub(crate) key: VaultKey,
    /// See [`Code::is_bound`](super::Code::is_bound).
    pub(crate) is_bound: bool,
    /// The seed of the key that the device has offered.
    pub(crate) seed: Option<[u8; 32]>,
}
stored!(Taking { key, is_bound, seed });

impl std::fmt::Debug for Taking {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Taking")
    }
}

/// The last link in which this device was the old one, and the only key that it answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Giving {
    pub(crate) id: VaultId,
    pub(crate) to: PublicKey,
}
stored!(Giving { id, to });

/// An import that has not ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Importing {
    pub(crate) archive: ArchiveKey,
    /// The device may use it when it has the whole archive.
    pub(crate) renewal: Option<RenewalKey>,
}
stored!(Importing { archive, renewal });

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct KnownVaults {
    pub(crate) recovery: Option<RenewalKey>,
    pub(crate) taking: Option<Taking>,
    pub(crate) giving: Option<Giving>,
    pub(crate) importing: Option<Importing>,
    /// The sum of the cursors at this device's last renewal. Another sum means new events.
    pub(crate) renewed_at: u64,
    /// When the device last wrote, imported or refused to replace an archive, by its own clock.
    pub(crate) tended_ms: u64,
    /// The last archive that the device has written, or imported whole.
    pub(crate) imported: u64,
    /// The last archive that had messages which the device lacked.
    pub(crate) fuller: Option<u64>,
    /// The key of the vault of `recovery`, if version 0.1.0 must be able to open it.
    pub(crate) simple: Option<VaultKey>,
    /// The same for the renewal key of `importing`.
    pub(crate) importing_simple: Option<VaultKey>,
    /// The last archive that the device has written, if it left out none of its messages.
    pub(crate) whole: Option<u64>,
}
stored!(KnownVaults {
    recovery, taking, giving, importing, renewed_at, tended_ms, imported, fuller
} added { simple, importing_simple, whole });

/// The row of version 0.1.0.
struct FirstRow {
    recovery: Option<VaultKey>,
    importing: Option<VaultKey>,
    renewed_at: u64,
}
stored!(FirstRow { recovery, importing, renewed_at });

impl KnownVaults {
    pub(crate) fn encode(&self) -> Bytes {
        [&[VERSION], &self.to_bytes()[..]].concat().into()
    }

    /// Returns the key of the simple vault that this renewal key belongs to.
    pub(crate) fn simple_key(&self, renewal: &RenewalKey) -> Option<VaultKey> {
        self.simple.filter(|key| key.id == renewal.envelope.id)
    }

    /// Deletes the keys of simple vaults that the device no longer renews or imports.
    pub(crate) fn drop_unused_keys(&mut self) {
        self.simple = self.recovery.and_then(|renewal| self.simple_key(&renewal));
        if self.importing.is_none_or(|importing| importing.renewal.is_none()) {
            self.importing_simple = None;
        }
    }

    pub(crate) fn decode(mls: &dyn Mls, row: &Bytes, wall_ms: u64) -> Option<Self> {
        if *row.first()? == VERSION {
            return Self::take(&mut Reader::new(row.slice(1..))).ok();
        }
        let FirstRow { recovery: simple, importing, renewed_at } = Wire::from_bytes(row)?;
        let recovery = simple.and_then(|key| key.renewal(mls, true).ok());
        let taking = importing.map(|key| Taking { key, is_bound: false, seed: None });
        Some(Self { recovery, taking, renewed_at, tended_ms: wall_ms, simple, ..Self::default() })
    }

    /// Returns whether the archive is old by the server's clock, or by those of the devices.
    pub(crate) fn is_due(&self, vault: &Vault, inventory: Option<&Inventory>, server_ms: u64, wall_ms: u64) -> bool {
        let every_ms = if vault.parts > SMALL_PARTS { 7 * RENEW_MS } else { RENEW_MS };
        // A time in the future counts too: a clock that was ahead must not delay renewals.
        let is_old = |time_ms: u64| wall_ms.abs_diff(time_ms) >= every_ms;
        let by_server = vault.written_ms.saturating_add(every_ms) <= server_ms && self.fuller != Some(vault.archive);
        by_server || (is_old(self.tended_ms) && inventory.is_none_or(|it| is_old(it.written_ms)))
    }

    /// Returns whether it is worth a request to learn if a renewal [is due](Self::is_due).
    pub(crate) fn may_be_due(&self, server_ms: u64, wall_ms: u64) -> bool {
        self.recovery.is_some() && [server_ms, wall_ms].iter().any(|now_ms| now_ms.abs_diff(self.tended_ms) >= RENEW_MS)
    }
}

#[cfg(test)]
mod tests {
    use rove_protocol::registry::VaultStage;

    use super::*;

    #[test]
    fn rove_13_7_5_a_stopped_server_clock_prevents_no_renewal() {
        let day = |number: u64| number * RENEW_MS;
        let known = KnownVaults { tended_ms: day(10), ..KnownVaults::default() };
        let written = |number| Inventory { written_ms: day(number), ..Inventory::default() };
        for claimed_ms in [day(10), u64::MAX] {
            let vault = Vault::new(true, VaultStage::Open, None, claimed_ms, 1, 1, Bytes::new());
            let is_due = |inventory: Option<&Inventory>, wall_ms| known.is_due(&vault, inventory, day(10), wall_ms);
            assert!(!is_due(Some(&written(10)), day(11) - 1));
            assert!(is_due(Some(&written(10)), day(11)) && is_due(None, day(11)));
            assert!(!is_due(Some(&written(11)), day(11)), "another device has renewed it");
            assert!(is_due(Some(&written(999)), day(11)) && !is_due(Some(&written(999)), day(10)));
        }
    }
}
