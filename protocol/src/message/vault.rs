//! The vaults and archives that bring keys and history to a new device. See `spec/linking.md`.
//!
//! An account has at most one one-time vault and one lasting vault, each with at most one archive.

use bytes::Bytes;

use super::body;
use crate::ids::DeviceId;
use crate::limits;
use crate::registry::VaultStage;
use crate::wire::sealed_wire_struct;

/// The name of a vault, derived from its code.
pub type VaultId = [u8; 16];

sealed_wire_struct! {
    /// The body of [`Method::PutVault`](crate::registry::Method::PutVault). It replaces the
    /// account's vault of this kind, and its archive. The response has no body.
    pub struct PutVault {
        pub id: VaultId,
        /// True for a history code, false for a one-time code.
        pub is_lasting: bool,
        /// If true, the present vault of this kind must have this id.
        pub renews: bool,
        /// The archive that the account has just uploaded; 0 for none.
        pub archive: u64,
        /// The number of its parts.
        pub parts: u32,
        /// 1 to [`limits::VAULT`] bytes, opaque to the server.
        pub sealed: Bytes,
    }
}
body!(PutVault, |put| {
    (1..=limits::VAULT).contains(&put.sealed.len())
        && put.parts <= limits::ARCHIVE_PARTS
        && (put.archive == 0) == (put.parts == 0)
});

sealed_wire_struct! {
    /// The body of [`Method::GetVault`](crate::registry::Method::GetVault). The response is
    /// [`Vault`].
    pub struct GetVault {
        /// `None` asks for the state of the lasting vault, without its bytes.
        pub id: Option<VaultId>,
    }
}
body!(GetVault);

sealed_wire_struct! {
    /// The response to [`GetVault`], from a linearizable read.
    pub struct Vault {
        pub is_lasting: bool,
        pub stage: VaultStage,
        /// The device that has taken a one-time vault.
        pub taker: Option<DeviceId>,
        /// When the vault was last written, in milliseconds of the Unix epoch.
        pub written_ms: u64,
        /// 0 without an archive.
        pub archive: u64,
        pub parts: u32,
        /// Of a one-time vault, only its taker gets the bytes.
        pub sealed: Bytes,
    }
}
body!(Vault, |vault| vault.sealed.len() <= limits::VAULT && vault.parts <= limits::ARCHIVE_PARTS);

sealed_wire_struct! {
    /// The body of [`Method::MarkVault`](crate::registry::Method::MarkVault). The response has no
    /// body.
    pub struct MarkVault {
        /// `None` names the lasting vault.
        pub id: Option<VaultId>,
        pub stage: VaultStage,
    }
}
body!(MarkVault);

sealed_wire_struct! {
    /// The body of [`Method::PutArchive`](crate::registry::Method::PutArchive). The response has no
    /// body.
    pub struct PutArchive {
        /// The kind of the vault that will name the archive.
        pub is_lasting: bool,
        /// A random number other than 0.
        pub archive: u64,
        /// From 0, and below [`limits::ARCHIVE_PARTS`]. Part 0 ends another unfinished upload.
        pub index: u32,
        /// 1 to [`limits::ARCHIVE_PART`] bytes of ciphertext.
        pub bytes: Bytes,
    }
}
body!(PutArchive, |put| {
    put.archive != 0 && put.index < limits::ARCHIVE_PARTS && (1..=limits::ARCHIVE_PART).contains(&put.bytes.len())
});

sealed_wire_struct! {
    /// The body of [`Method::GetArchive`](crate::registry::Method::GetArchive). The response is
    /// [`ArchivePart`].
    pub struct GetArchive {
        pub archive: u64,
        pub index: u32,
    }
}
body!(GetArchive);

sealed_wire_struct! {
    /// The response to [`GetArchive`].
    pub struct ArchivePart {
        pub bytes: Bytes,
    }
}
body!(ArchivePart, |part| part.bytes.len() <= limits::ARCHIVE_PART);
