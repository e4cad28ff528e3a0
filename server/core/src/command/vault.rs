//! The changes of an account's vaults and archives (`spec/linking.md`), and of its verifications.

use bytes::Bytes;
use rove_protocol::message::VaultId;
use rove_protocol::registry::VaultStage;
use serde::{Deserialize, Serialize};

/// The order of variants and fields is the format on disk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum VaultChange {
    /// See [`PutVault`](rove_protocol::message::PutVault).
    Put { id: VaultId, is_lasting: bool, renews: bool, archive: u64, parts: u32, sealed: Bytes },
    /// See [`MarkVault`](rove_protocol::message::MarkVault).
    Mark { id: Option<VaultId>, stage: VaultStage },
    /// See [`PutArchive`](rove_protocol::message::PutArchive).
    Part { is_lasting: bool, archive: u64, index: u32, bytes: Bytes },
    /// Frees the one-time vault and the unfinished uploads whose time is over.
    Expire,
    /// Frees everything, because the account is erased.
    Erase,
    /// See [`PutVerifications`](rove_protocol::message::PutVerifications).
    Verifications { replaces: u64, sealed: Bytes },
}

impl VaultChange {
    /// Returns whether the change can need more disk space.
    pub(super) fn adds(&self) -> bool {
        matches!(self, Self::Put { .. } | Self::Part { .. } | Self::Verifications { .. })
    }
}
