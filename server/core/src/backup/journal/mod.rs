//! The journal of revocations, which keeps a restore from giving access back.
//!
//! The journal has no commands. A record has the *present access* of one subject, such as an
//! account or a member of a group, and replaces all earlier records of that subject. So a restore
//! needs only the newest record of each subject, for a backup of any age.
//!
//! Entries form *series*. A series begins with a snapshot of all subjects, and continues with those
//! that change. When its snapshot is complete, it replaces the earlier series of its cluster.

mod accounts;
mod losses;

use rove_protocol::ids::{AccountId, PartitionId};
use serde::{Deserialize, Serialize};

pub use self::accounts::{AccountAccess, DeviceAccess, SignUpAccess};
pub use self::losses::{JournalLosses, JournalPlace};
use crate::conversation::read::access::{ConversationAccess, ConversationSubject};
use crate::versioned::{self, VersionedError};

const VERSION: u8 = 1;

/// Identifies a cluster from its founding or its restore on. Log indexes of different clusters
/// cannot be compared.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lineage {
    /// The id and the creation time of the first account, which all restores keep.
    pub first_account: Option<(AccountId, u64)>,
    /// The time of the last restore, or 0.
    pub restored_ms: u64,
}

impl Lineage {
    /// Returns whether this is the cluster `earlier`, at a later time.
    pub fn continues(self, earlier: Self) -> bool {
        self.restored_ms == earlier.restored_ms
            && (earlier.first_account.is_none() || earlier.first_account == self.first_account)
    }
}

/// The order of variants and fields is the format in the backups.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccessRecord {
    SignUp(Box<SignUpAccess>),
    Account(Box<AccountAccess>),
    Conversation(ConversationAccess),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum AccessSubject {
    SignUp,
    Account(AccountId),
    Conversation(ConversationSubject),
}

impl AccessRecord {
    pub fn subject(&self) -> AccessSubject {
        match self {
            Self::SignUp(_) => AccessSubject::SignUp,
            Self::Account(access) => AccessSubject::Account(access.account),
            Self::Conversation(access) => AccessSubject::Conversation(access.subject()),
        }
    }
}

/// Records of one partition, as they were when it had applied an index.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JournalPart {
    pub partition: PartitionId,
    pub applied: u64,
    pub records: Vec<AccessRecord>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JournalEntry {
    pub lineage: Lineage,
    /// A time after the records were read, in milliseconds of the Unix epoch.
    pub time_ms: u64,
    /// True if this entry completes a snapshot, so that the series covers every subject.
    pub ends_snapshot: bool,
    pub parts: Vec<JournalPart>,
}

/// The position of a backup among the entries.
#[derive(Debug, Clone)]
pub struct BackupPosition {
    pub lineage: Lineage,
    /// When the backup began.
    pub time_ms: u64,
    /// The applied index of each partition, the directory first.
    pub applied: Vec<u64>,
}

impl JournalEntry {
    pub fn encode(&self) -> Vec<u8> {
        versioned::encode(VERSION, self)
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, VersionedError> {
        versioned::decode(VERSION, bytes)
    }

    /// Returns whether the entry is about the accounts of a backup. A repository may also have
    /// backups of other data.
    pub fn concerns(&self, backup: &BackupPosition) -> bool {
        self.lineage.first_account == backup.lineage.first_account
    }

    /// Returns the parts that are newer than a backup. An older part could bring an old password
    /// back. Within one cluster, this depends on no clock.
    pub fn parts_after(mut self, backup: &BackupPosition) -> Vec<JournalPart> {
        if !self.concerns(backup) {
            return Vec::new();
        }
        self.parts.retain(|part| {
            let Some(applied) = backup.applied.get(usize::from(part.partition.0)) else { return false };
            if self.lineage == backup.lineage { part.applied > *applied } else { self.time_ms > backup.time_ms }
        });
        self.parts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_newer_parts_of_the_same_data_count() {
        let lineage = |first, restored_ms| Lineage { first_account: Some((AccountId(first), 5)), restored_ms };
        let backup = BackupPosition { lineage: lineage(1, 0), time_ms: 100, applied: vec![10] };
        let counts = |lineage, time_ms, applied| {
            let parts = vec![JournalPart { partition: PartitionId(0), applied, records: Vec::new() }];
            !JournalEntry { lineage, time_ms, ends_snapshot: false, parts }.parts_after(&backup).is_empty()
        };
        assert!(counts(lineage(1, 0), 1, 11) && !counts(lineage(1, 0), 999, 10), "in one cluster, the index decides");
        assert!(counts(lineage(1, 7), 101, 1) && !counts(lineage(1, 7), 99, 99), "after a restore, the time decides");
        assert!(!counts(lineage(2, 0), 999, 99), "other data");
    }
}
