//! The apply version, which selects how the state machines apply log entries
//! (decision "Closed apply").
//!
//! All replicas must apply an entry in the same way, but binaries change. So each behaviour has a
//! number, and a binary supports a range of them. The version in force is part of each partition's
//! state, and changes at one index of its log:
//!
//! 1. The directory's leader proposes a higher version when all members of the cluster have
//!    reported that they support it.
//! 2. The directory raises its own version, and puts a gate for the other partitions into its
//!    outbox (decision "Gates").
//! 3. Each partition raises its version when it applies the gate.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The apply version of the second release. No release had the versions 2 to 7, and no log has
/// them, because a raise goes straight to the highest version that all members support.
///
/// It adds message counts, mentions, preferences, consent, fences, settings, threads, files, the
/// erasure of texts and accounts, one-time codes, quotas, profiles, bots and imports. The directory
/// takes the time of each entry as it is, and derives the numbers of accounts and devices from it.
pub const SECOND_RELEASE: u16 = 8;

/// The first apply version in which operators can limit the life of messages and purge old ones,
/// and in which reactions expire with their message.
pub const WITH_RETENTION: u16 = 9;

/// The first apply version in which nodes can join with tokens.
pub const WITH_INVITATIONS: u16 = 9;

/// The first apply version in which erased messages are not unread, edits change mentions, and
/// former members keep their preferences.
pub const WITH_VISIBLE_UNREAD: u16 = 9;

/// The first apply version in which an import can have files, and more steps in one command.
pub const WITH_IMPORTED_FILES: u16 = 9;

/// The first apply version in which a group can share its history with new members.
pub const WITH_SHARED_HISTORY: u16 = 9;

/// The first apply version with end-to-end encryption.
pub const WITH_ENCRYPTION: u16 = 9;

/// The first apply version in which the devices of an account share their verifications.
pub const WITH_VERIFICATIONS: u16 = 10;

/// The first apply version in which a plain post cannot pose as encrypted, an edit of a text must
/// be a text, and a report has the last edits of its messages.
pub const WITH_READABLE_POSTS: u16 = 10;

/// The first apply version in which every member can withdraw its own invitations.
pub const WITH_WITHDRAWAL: u16 = 10;

/// The first apply version with a journal of erasures. An edit erases the first text, reactions
/// follow the rules for messages, and authors delete without the right to post.
pub const WITH_JOURNAL: u16 = 10;

/// The first apply version with backends, and in which operators manage groups and have an audit
/// log.
pub const WITH_BACKENDS: u16 = 10;

/// The first apply version in which an owner can link an identity to an account with a password.
pub const WITH_LINKED_IDENTITIES: u16 = 10;

/// The first apply version in which the history can be spread over the nodes.
pub const WITH_SPREAD: u16 = 10;

/// The first apply version in which a family of refresh tokens has one row, instead of each token.
pub const WITH_FAMILY_ROWS: u16 = 10;

/// The first apply version in which a login that reaches the log late cannot replace the secrets
/// of its repeat.
pub const WITH_GUARDED_SECRETS: u16 = 11;

/// The first apply version in which a conversation's row names its last notice.
pub const WITH_LAST_NOTICE: u16 = 11;

/// The first apply version in which a post carries only the extensions and types of its kind.
pub const WITH_KIND_ROWS: u16 = 11;

/// The first apply version that erases the texts which were replaced before [`WITH_JOURNAL`].
pub const WITH_BACKLOG_SWEEP: u16 = 11;

/// The first apply version in which a phone's push address belongs to its last account.
pub const WITH_PUSH_CLAIMS: u16 = 11;

/// The first apply version in which an identity at the OpenID provider can have several keys.
pub const WITH_IDENTITY_ALIASES: u16 = 11;

/// The first apply version in which a backend can tag, preserve, hand over, withdraw and import its
/// conversations, and gets their reports.
pub const WITH_OVERSIGHT: u16 = 11;

/// The first apply version with open groups, admins of the server, and signup links.
pub const WITH_TEAMS: u16 = 11;

/// The first apply version in which the cluster's policy is replicated, and retention follows the
/// present policy.
pub const WITH_SAFE_DEFAULTS: u16 = 12;

/// The apply version of an empty state. The nodes that form a cluster may have different binaries,
/// so this is not the newest version: the log raises it later. Do not change it while a binary with
/// this value may still take part.
pub const FIRST: u16 = 1;

/// The apply versions that a binary supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApplyVersions {
    pub lowest: u16,
    pub highest: u16,
}

impl ApplyVersions {
    /// The versions of this binary.
    ///
    /// A version also fixes the limits that are checked and the extensions that are known. To
    /// change any of this, raise `highest`, and let the new behaviour depend on the version in the
    /// state. Versions 1 to 11 are released and closed: they gain no command and no other effect.
    pub const THIS: Self = Self { lowest: 1, highest: WITH_SAFE_DEFAULTS };

    pub const fn check(self, version: u16) -> Result<(), CannotApply> {
        if self.lowest <= version && version <= self.highest {
            Ok(())
        } else {
            Err(CannotApply { needed: version, has: self })
        }
    }
}

impl Default for ApplyVersions {
    fn default() -> Self {
        Self::THIS
    }
}

impl fmt::Display for ApplyVersions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.lowest == self.highest {
            write!(f, "{}", self.lowest)
        } else {
            write!(f, "{} to {}", self.lowest, self.highest)
        }
    }
}

/// The binary does not support the apply version in force. The message tells the operator what to
/// do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("apply version {needed} is in force, and this binary has {has}: {}", self.advice())]
pub struct CannotApply {
    pub needed: u16,
    pub has: ApplyVersions,
}

impl CannotApply {
    pub const fn advice(self) -> &'static str {
        if self.needed > self.has.highest {
            "start the binary that the other nodes run; \
             an older one cannot rejoin an upgraded cluster"
        } else {
            "first upgrade the whole cluster to a version in between, and wait until \
             `rove-server cluster status` shows the raised apply version"
        }
    }
}

/// A command or a request needs an apply version that is not in force yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("some nodes of this cluster are not upgraded yet; try again later")]
pub struct TooEarly {
    pub needed: u16,
    pub in_force: u16,
}

impl TooEarly {
    pub const fn check(needed: u16, in_force: u16) -> Result<(), Self> {
        if needed <= in_force { Ok(()) } else { Err(Self { needed, in_force }) }
    }
}

/// Returns the version to raise to: the highest that all `members` support, if it is above
/// `in_force`. A member is `None` while its versions are unknown; then nothing is raised.
pub fn raised(in_force: u16, members: impl IntoIterator<Item = Option<ApplyVersions>>) -> Option<u16> {
    let supported: Vec<ApplyVersions> = members.into_iter().collect::<Option<_>>()?;
    let highest = supported.iter().map(|versions| versions.highest).min()?;
    let all_have_it = supported.iter().all(|versions| versions.check(highest).is_ok());
    (all_have_it && highest > in_force).then_some(highest)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Calls [`raised`]. `members` contains the lowest and highest version of each member.
    fn raised_of(in_force: u16, members: &[(u16, u16)]) -> Option<u16> {
        raised(
            in_force,
            members.iter().map(|(lowest, highest)| Some(ApplyVersions { lowest: *lowest, highest: *highest })),
        )
    }

    #[test]
    fn raised_to_the_highest_version_that_all_members_support() {
        assert_eq!(raised_of(1, &[(1, 3), (1, 2), (2, 4)]), Some(2));
        assert_eq!(raised_of(2, &[(1, 3), (1, 2)]), None, "it is in force already");
        assert_eq!(raised_of(3, &[(1, 2)]), None, "it is never lowered");
        assert_eq!(raised_of(1, &[]), None);
    }

    #[test]
    fn not_raised_while_the_versions_of_a_member_are_unknown() {
        let supported = ApplyVersions { lowest: 1, highest: 2 };
        assert_eq!(raised(1, [Some(supported), None, Some(supported)]), None);
    }

    #[test]
    fn not_raised_to_a_version_that_a_member_has_dropped() {
        assert_eq!(raised_of(1, &[(1, 2), (3, 4)]), None);
    }

    #[test]
    fn the_error_says_which_binary_to_start() {
        let has = ApplyVersions { lowest: 2, highest: 3 };
        assert_eq!((has.check(2), has.check(3)), (Ok(()), Ok(())));
        let older = has.check(4).unwrap_err().to_string();
        assert!(older.starts_with("apply version 4 is in force, and this binary has 2 to 3: start"), "{older}");
        let newer = has.check(1).unwrap_err().to_string();
        assert!(newer.contains("a version in between"), "{newer}");
    }
}
