//! The cluster's policy: shared settings, keys, legal holds and planned purges.
//!
//! Apply reads none of them (decision "Closed apply"). Each node reads its replica of the row when
//! it answers a request. Each change makes a new version, and the directory accepts one of two
//! changes of the same version.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::backends::AppKeyRow;
use super::rotation::ClusterKeys;
use crate::command::hold::Holds;
use crate::versioned::{self, VersionedError};

const VERSION: u8 = 1;
/// The key of the retention period. 0 days mean forever.
pub const KEEP_DAYS: &str = "keep_days";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterPolicy {
    /// 0 before the first change.
    pub version: u64,
    /// Each node follows its own file for a key that is not here.
    pub values: BTreeMap<String, PolicyValue>,
    /// Whether [`KEEP_DAYS`] applies to all messages. Without it, each new message gets the period
    /// as its expiry. Only an operator can decide this for the messages of an earlier release.
    pub covers_old_messages: bool,
    pub keys: ClusterKeys,
    /// The keys of the admin API. They belong to no account.
    pub admin_keys: Vec<AppKeyRow>,
    /// Each partition gets a copy for its apply.
    pub holds: Holds,
    /// The oldest first.
    pub purges: Vec<PlannedPurge>,
}

/// A purge that waits, so that an operator can cancel it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedPurge {
    /// The messages from before this time are erased.
    pub before_ms: u64,
    pub due_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyValue {
    /// As in the configuration file.
    pub toml: String,
    /// The version of the policy that has last set the key. 0 if it is from the nodes' files.
    pub version: u64,
}

impl ClusterPolicy {
    pub fn encode(&self) -> Vec<u8> {
        versioned::encode(VERSION, self)
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, VersionedError> {
        versioned::decode(VERSION, bytes)
    }

    /// Returns the next version, with these keys and values.
    #[must_use]
    pub fn with(&self, changes: impl IntoIterator<Item = (String, String)>) -> Self {
        let mut next = self.clone();
        next.version += 1;
        let version = next.version;
        next.values.extend(changes.into_iter().map(|(key, toml)| (key, PolicyValue { toml, version })));
        next
    }

    /// Returns the next version, with those values of the nodes' files whose keys this one lacks.
    /// `None` if there are none.
    pub fn seeded(&self, agreed: &BTreeMap<String, String>, is_new_server: bool) -> Option<Self> {
        let mut next = self.with([]);
        for (key, toml) in agreed.iter().filter(|(key, _)| !self.values.contains_key(*key)) {
            next.covers_old_messages |= key == KEEP_DAYS && (is_new_server || toml == "0");
            next.values.insert(key.clone(), PolicyValue { toml: toml.clone(), version: 0 });
        }
        (next.values.len() > self.values.len()).then_some(next)
    }

    /// Returns the policy of a restored backup that had this one, if its cluster has had `later`
    /// since. The longer retention counts, because the restore may be meant to undo a shorter one.
    #[must_use]
    pub fn followed_by(&self, later: &Self) -> Self {
        let mut next = later.clone();
        if later.retention_days().is_some_and(|days| self.erases_more_with(days)) {
            next.values.remove(KEEP_DAYS);
            next.values.extend(self.values.get_key_value(KEEP_DAYS).map(|(key, old)| (key.clone(), old.clone())));
            next.covers_old_messages = self.covers_old_messages;
        }
        next
    }

    /// Returns the policy without the work in progress, for a restored cluster. It has none of the
    /// new keys, and the restore may be meant to undo the purge. `None` if there is no such work.
    pub fn without_plans(&self) -> Option<Self> {
        let keys = ClusterKeys { rotation: None, stolen_ca: None, ..self.keys.clone() };
        let next = Self { keys, purges: Vec::new(), ..self.clone() };
        (next != *self).then_some(next)
    }

    /// Returns whether this policy may replace `before`, the current one of the directory.
    pub fn may_follow(&self, before: &Self) -> bool {
        self.version == before.version + 1
    }

    /// Returns the age in days at which every message is erased, if there is one.
    pub fn retention_days(&self) -> Option<u64> {
        let days = self.values.get(KEEP_DAYS)?.toml.parse().ok()?;
        (self.covers_old_messages && days > 0).then_some(days)
    }

    /// Returns whether a period of `days` for all messages erases some that this policy keeps.
    pub fn erases_more_with(&self, days: u64) -> bool {
        days > 0 && self.retention_days().is_none_or(|present| days < present)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restore_takes_the_later_policy_with_the_longer_retention() {
        let policy = |sign_up: &str, days: u64| {
            let values = [("sign_up".to_owned(), sign_up.to_owned()), (KEEP_DAYS.to_owned(), days.to_string())];
            ClusterPolicy { covers_old_messages: true, ..ClusterPolicy::default().with(values) }
        };
        for (backup, later, restored) in [(30, 1, 30), (0, 1, 0), (30, 365, 365), (30, 0, 0)] {
            assert_eq!(policy("open", backup).followed_by(&policy("closed", later)), policy("closed", restored));
        }
    }
}
