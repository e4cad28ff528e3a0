//! Warns the user when another device has changed the account's keys or its history code.

use std::fmt;

use super::keyring::{Row, stored};
use super::{EncryptionStatus, Keyring};

/// A change that this device did not make. If the user did not make it either, a thief may have a
/// device of the account. [`Display`](fmt::Display) describes it in English.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum KeyWarning {
    /// The account has other keys. The warning lasts until this device has keys again.
    KeysReset,
    /// The history code and its archive are gone.
    RecoveryRemoved,
    /// The history code that this device knew no longer works, and the account has another one.
    RecoveryReplaced,
}

impl fmt::Display for KeyWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (change, step) = match self {
            Self::KeysReset => ("The encryption keys of your account were reset", "reset the keys here"),
            Self::RecoveryRemoved => ("Your history code was removed", "create a new code"),
            Self::RecoveryReplaced => ("Your history code was replaced", "create a new code"),
        };
        write!(
            f,
            "{change} on another device, or by a restore of the server. \
             If you did not do this, change your password, log out the devices that you \
             do not know, and {step}."
        )
    }
}

/// What a device learns about the history code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecoveryNews {
    /// The server has answered. With `is_lost`, it lacks the code that this device knows.
    Seen { exists: bool, is_lost: bool },
    /// This device has created or used a code, or removed it.
    Changed { exists: bool },
    /// The user has read the warning.
    Dismissed,
}

/// The last known state of the history code.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct RecoveryWatch {
    exists: bool,
    warns: bool,
}
stored!(RecoveryWatch { exists, warns });

impl Keyring {
    pub(crate) fn key_warning(&self) -> Option<KeyWarning> {
        let RecoveryWatch { exists, warns } = self.recovery;
        if self.status() == EncryptionStatus::NeedsLink {
            return Some(KeyWarning::KeysReset);
        }
        warns.then_some(if exists { KeyWarning::RecoveryReplaced } else { KeyWarning::RecoveryRemoved })
    }

    pub(crate) fn note_recovery(&mut self, news: RecoveryNews) {
        let old = self.recovery;
        let (exists, warns) = match news {
            RecoveryNews::Seen { exists, is_lost } => (exists, old.warns || is_lost || (old.exists && !exists)),
            RecoveryNews::Changed { exists } => (exists, false),
            RecoveryNews::Dismissed => (old.exists, false),
        };
        let new = RecoveryWatch { exists, warns };
        // An app without encryption must still open the store of a device without keys.
        if new != old && self.has_keys() {
            self.recovery = new;
            self.changed.insert(Row::Recovery);
        }
    }
}
