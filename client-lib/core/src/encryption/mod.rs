//! End-to-end encryption with MLS (RFC 9420). `spec/encryption.md` has the rules.
//!
//! A device is a leaf, and a conversation's log is the delivery service. The server decides who is
//! a member, and the next sender brings the tree into line. This module makes the decisions, and
//! the shell gives it an [`Mls`] for the cryptography. An operation of MLS runs in the step that
//! needs it, so its rows are in the transaction of the texts, the cursor and the outbox.
//!
//! | module | contents |
//! |---|---|
//! | `keyring` | all keys of a device, and their rows in the store |
//! | `own` | the identity, the leaf and the key packages of this device |
//! | `former` | the devices that the store was before a new login |
//! | `removed` | the devices that the user has removed |
//! | `group` | the state of one conversation |
//! | `reading` | how a commit or a message of the log changes it |
//! | `sending` | when a device may seal a post, and what it commits before |
//! | `plaintext` | the content of an MLS message, and the event that the store gets |
//! | `stamps`, `history` | the sealed time and count of posts; the cuts and dates they expose |
//! | `pins` | the identities of other accounts, and safety numbers |
//! | `names` | the handles and titles that belong to these accounts and to groups |
//! | `own_actions` | the user's invitations and blocks |
//! | `verifications` | how the devices of an account share all three |
//! | `readers`, `newcomers`, `news` | who can read a conversation, and what the user must learn about that |
//! | `protection` | whether a message was encrypted |
//! | `notice` | the notes about encryption in a timeline |
//! | `warning` | changes of the keys and the history code by other devices |

mod former;
mod group;
mod history;
mod keyring;
mod names;
mod newcomers;
mod news;
mod notice;
mod own;
mod own_actions;
mod pins;
mod plaintext;
mod protection;
mod readers;
mod reading;
mod removed;
mod sending;
mod stamps;
#[cfg(test)]
mod tests;
mod verifications;
mod warning;

use bytes::Bytes;
pub use rove_mls_api::{Mls, MlsError, PublicKey, RowChange, Secret};
use rove_protocol::ids::{AccountId, ConversationId, DeviceId};
use rove_protocol::limits;
use rove_protocol::message::Event;
use rove_protocol::registry::ErrorCode;

pub(crate) use self::former::with_former_device;
pub use self::history::HistoryNote;
pub(crate) use self::keyring::{Keyring, Many, listed_rows, stored};
pub use self::names::NameHash;
pub use self::newcomers::Newcomers;
pub use self::notice::EncryptionNotice;
pub(crate) use self::own::{Check, KeysRequest};
pub(crate) use self::pins::safety_number;
pub use self::pins::{Pin, SafetyNumber};
pub(crate) use self::plaintext::{closed, is_meant_for, needs_target, unopened, unreadable};
pub use self::protection::Protection;
pub(crate) use self::protection::is_plain_text;
pub use self::readers::Readers;
pub(crate) use self::reading::{Committed, Reading};
pub(crate) use self::removed::{RemovedLeaves, Siblings};
pub(crate) use self::sending::{Draw, Plan};
pub use self::warning::{KeyWarning, RecoveryNews};
use crate::error::{Error, RefusalCause};
use crate::event_facts::received;

/// Whether this build has the feature `encryption`.
pub const IS_BUILT: bool = cfg!(feature = "encryption");

const NOT_BUILT: &str = "this app was built without end-to-end encryption";
const DAY_MS: u64 = 86_400_000;

/// The numbers of the rules. Only a simulation changes them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Rules {
    /// A sender commits after sealing this many posts in an epoch. Readers skip at most 1,000 keys
    /// of posts that were erased, expired or refused.
    pub posts_per_epoch: u32,
    /// A sender renews the key of its leaf at this age.
    pub sender_key_ms: u64,
    /// A device that only reads renews it at this age.
    pub reader_key_ms: u64,
    /// The one-time key packages of a batch.
    pub packages: usize,
    /// With fewer left at the server, the device makes a new batch.
    pub few_packages: u32,
    /// The age at which a batch is replaced.
    pub batch_ms: u64,
    /// How long the secrets of a replaced batch stay at least.
    pub keep_batch_ms: u64,
    /// The time between two looks at the own keys in one session.
    pub check_every_ms: u64,
    /// A commit that would add more leaves restarts the group, which needs fewer bytes.
    pub adds_per_commit: usize,
    /// With more events in a log, a new device asks where its Welcome is.
    pub short_log: u64,
    /// False turns off the pins of handles and titles, for a planted bug.
    pub pins_handles: bool,
}

impl Default for Rules {
    fn default() -> Self {
        Self {
            posts_per_epoch: 500,
            sender_key_ms: 7 * DAY_MS,
            reader_key_ms: 30 * DAY_MS,
            packages: limits::KEY_PACKAGES,
            few_packages: 10,
            batch_ms: 7 * DAY_MS,
            keep_batch_ms: 7 * DAY_MS,
            check_every_ms: DAY_MS / 4,
            adds_per_commit: 100,
            short_log: 200,
            pins_handles: true,
        }
    }
}

/// Whether this device takes part in encrypted conversations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum EncryptionStatus {
    /// The app was built without the feature `encryption`.
    Unsupported,
    /// The account has no keys.
    Off,
    /// The account has an identity that this device does not have. Link the device with a code, or
    /// reset the identity.
    NeedsLink,
    /// The device has keys, and the server has not confirmed them yet.
    Registering,
    /// Every message that is sent from now on opens on this device.
    On,
    /// A copy of this device's store has taken its place. Log in again, or turn encryption on again
    /// if the copy no longer runs.
    Replaced,
}

impl EncryptionStatus {
    /// Returns why a device in this state cannot post in an encrypted conversation.
    pub fn obstacle(self) -> Option<&'static str> {
        match self {
            Self::Unsupported => Some(NOT_BUILT),
            Self::Off => Some("this device has no keys for encrypted conversations: turn encryption on first"),
            Self::NeedsLink => Some(
                "this account has keys that this device lacks: enter a link code from another device or the \
                 history code; with neither, reset the keys",
            ),
            Self::Replaced => Some("a copy of this device has taken over its keys: log in again"),
            Self::Registering | Self::On => None,
        }
    }

    /// Returns an error that names the [obstacle](Self::obstacle), if there is one.
    pub fn check(self) -> Result<(), Error> {
        let (cause, code) = match self {
            Self::Unsupported => (RefusalCause::EncryptionNotBuilt, ErrorCode::Unsupported),
            Self::Off => (RefusalCause::EncryptionOff, ErrorCode::NoKeys),
            Self::NeedsLink => (RefusalCause::NeedsLink, ErrorCode::NoKeys),
            Self::Replaced => (RefusalCause::DeviceReplaced, ErrorCode::NoKeys),
            Self::Registering | Self::On => return Ok(()),
        };
        Err(Error::refused_for(cause, code, self.obstacle().unwrap_or_default()))
    }
}

/// What the devices of an account share. It has no secret of MLS.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shared {
    pub identity: Secret,
    pub pins: Vec<(AccountId, Pin)>,
    pub handles: Vec<(AccountId, NameHash)>,
}

/// A command of the app. The first three are answered when the server has confirmed the keys.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KeysCommand {
    /// Create the account's identity, unless this device has it.
    Enable,
    /// Replace the account's identity. Its other devices lose their leaves.
    Reset,
    /// Take the identity of another device, and the pins that this one lacks.
    Adopt(Shared),
    /// Note the identity that the server names for an account.
    Seen(AccountId, PublicKey),
    /// Mark this identity of an account as verified, or with `None` end the verification.
    Verify(AccountId, Option<PublicKey>),
    /// Set whether posts wait until the user accepts [`Readers::unaccepted`].
    AskAboutReaders(bool),
    AcceptReaders(ConversationId, Vec<AccountId>),
    /// Add the newcomers that the stored events of a group show.
    AddNewcomers(ConversationId, Newcomers),
}

/// Returns the error of a call that needs the feature.
#[cfg(not(feature = "encryption"))]
pub(crate) fn unsupported() -> Error {
    Error::refused_for(RefusalCause::EncryptionNotBuilt, ErrorCode::Unsupported, NOT_BUILT)
}

/// Returns the error for a store with keys in an app without the feature. That app would move the
/// cursors past commits, and the messages after them could never be opened.
pub fn unsupported_store() -> Error {
    Error::store("it has keys for end-to-end encryption, and this app was built without that feature")
}

/// Opens the events after the cursor on a copy of a device's keys, for a notification. `rows` are
/// [`Loaded::keys`](crate::storage::store::Loaded::keys). The result ends before the first commit
/// that would have to be fetched.
pub fn open_ahead(
    mls: Box<dyn Mls>,
    rows: Vec<(Bytes, Bytes)>,
    (account, device): (AccountId, DeviceId),
    id: ConversationId,
    events: Vec<Event>,
) -> Result<Vec<Event>, Error> {
    let mut keyring = Keyring::load(mls, Rules::default(), rows)?;
    keyring.set_device(account, device);
    let open = |event: Event| match keyring.read(id, &event, None, event.time_ms, None) {
        Reading::Stores(opened) => Some(opened),
        Reading::Unchanged => Some(event),
        Reading::Fetches => None,
    };
    Ok(events.into_iter().map(received).map_while(open).collect())
}
