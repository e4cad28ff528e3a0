//! Brings the keys and the history of encrypted conversations to a new device. `spec/linking.md`
//! has the formats and the rules.
//!
//! A random *code* names and opens a small *vault* at the server. The vault has the account's
//! identity, and the key of an *archive*: the stored events, in chunks, as an encrypted file.
//!
//! | module | contents |
//! |---|---|
//! | `code` | codes as people type them, and the keys that follow from them |
//! | `vault` | the contents of a vault |
//! | `envelope` | the outer layer of a vault |
//! | `inventory` | which messages an archive has |
//! | `retention` | which messages with an expiry an archive keeps |
//! | `known` | what a device stores about vaults |
//! | `chunk` | the unit of an archive: a range of one conversation's log |
//! | `stream` | the encryption of an archive, and its parts at the server |
//! | `merge` | what an import writes to the store |

mod chunk;
mod code;
mod envelope;
mod inventory;
mod known;
mod merge;
pub(crate) mod retention;
mod stream;
mod vault;

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::{ErrorCode, EventKind};

pub use self::chunk::Chunk;
pub(crate) use self::code::check_reset_code;
pub use self::code::{Code, EnvelopeKey, RenewalKey, VaultKey};
pub use self::envelope::Envelope;
pub use self::inventory::Inventory;
pub(crate) use self::inventory::{Span, Tally};
pub use self::known::KnownVaults;
pub(crate) use self::known::{Giving, Importing, Taking};
pub use self::merge::Merged;
pub(crate) use self::merge::{Later, merge};
pub use self::stream::{Opener, Sealer};
pub use self::vault::{ArchiveKey, Contents};
use crate::encryption::{RecoveryNews, stored};
use crate::error::Error;
use crate::ids::FeedId;

/// What an archive has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct HistorySummary {
    pub conversations: u32,
    /// The messages that can be read.
    pub messages: u64,
    /// False if the oldest messages of the longest conversations did not fit.
    pub is_complete: bool,
}
stored!(HistorySummary { conversations, messages, is_complete });

/// The state of the account's history code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct RecoveryStatus {
    /// When the archive was written, in milliseconds of the Unix epoch.
    pub renewed_ms: u64,
    /// Whether this device renews the archive. It does if it has created or used the code, or was
    /// linked by a device that renews it. It stops if the archive has messages that it lacks.
    pub is_renewed_here: bool,
    /// True if the code was made by or for an app of version 0.1.0. A copy of a device's store
    /// opens all later archives, so offer a new code.
    pub should_be_replaced: bool,
}

/// A step in the transfer of the history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum HistoryStep {
    /// The new device registers its keys.
    Registering,
    /// The new device waits for the archive of the other one.
    Waiting,
    /// The device reads the new messages of its conversations.
    Reading,
    Sending,
    Receiving,
}

/// How far the transfer of the history has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct HistoryProgress {
    pub step: HistoryStep,
    /// Only its ratio to `total` has a meaning.
    pub done: u64,
    /// 0 if unknown.
    pub total: u64,
}

/// A step of linking or recovery.
#[derive(Debug)]
pub enum LinkingCommand {
    /// Begin a transfer. The answer is false if another one runs.
    Begin(HistoryStep),
    /// Report the progress of the transfer, or its end.
    Progress(Option<HistoryProgress>),
    /// Store these keys durably.
    Keep(Box<KnownVaults>),
    /// Store news about the history code, for a warning.
    Note(RecoveryNews),
    /// Read this conversation to its end, because an archive says that it is encrypted.
    Follow(ConversationId),
    /// Read the stored events after this seq, also those that a doubtful clock hides.
    Events(ConversationId, Seq, usize),
    /// Read the stored unavailable ranges that begin in this range.
    Ranges(ConversationId, Seq, Seq),
    /// Fetch the page of the server's log that ends at this seq, with up to this number of seqs.
    Fetch(ConversationId, Seq, u32),
    /// Write a part of an import. The answer is false if it is outdated and was not written.
    Write(Box<Merged>),
    /// Load the newest items of a timeline again.
    Reload(FeedId),
}

/// Returns the error for a vault or an archive that does not open or decode.
pub(crate) fn damaged(what: &str) -> Error {
    let message =
        format!("the {what} at the server is damaged, or needs a newer app: update this app, or make a new code");
    Error::refused(ErrorCode::Malformed, message)
}

/// Returns whether an event is a message that the device can read.
pub(crate) fn is_readable(event: &Event) -> bool {
    event.kind == EventKind::Message && !merge::is_closed(event) && event.erased().is_some()
}
