//! The inbox: one entry for each conversation that changed. A newer entry replaces the older one.
//!
//! 1. After a node has written the rows of applied entries, it sorts their effects into
//!    [`Changes`], and adds the conversations to the [`Dirty`] set of each session concerned.
//! 2. The [`Inbox`] of a session takes its dirty set when that is due, and has the [`entries`]
//!    read. It starts with a [`Search`] for what changed while the device was offline.
//! 3. When it has sent everything, it sends `InboxSynced`.
//!
//! # The order that inboxes rely on
//!
//! A device keeps one *inbox cursor* for each partition: the largest message id among the entries
//! before the last `InboxSynced` (decision "Message ids"). So `InboxSynced` may follow an entry
//! only when all changes of its partition with smaller ids were sent too. Therefore:
//!
//! - A node first writes the rows, then calls [`Published::record`], then adds to the dirty sets,
//!   then calls [`Published::raise`], and then wakes the sessions.
//! - An inbox first reads [`Published::id`], then takes its dirty set, then reads the rows. An
//!   entry that is newer than that id is sent at once, but delays `InboxSynced`.

mod changes;
mod dirty;
mod entries;
mod last_line;
mod line;
mod machine;
mod published;
mod search;
#[cfg(test)]
mod tests;
mod unread;

use rove_protocol::ids::{ConversationId, PartitionId};

pub use changes::{Change, Changes};
pub use dirty::{Dirty, Taken};
pub use entries::{Entry, SharedRows, entries};
pub use machine::{ENTRIES, Inbox, Step, retry_ms};
pub use published::{Published, SearchLimits};
pub use search::Search;
pub use unread::{UNREAD_CONVERSATIONS, Unread, unread};

/// A conversation with its partition.
pub type Located = (PartitionId, ConversationId);
