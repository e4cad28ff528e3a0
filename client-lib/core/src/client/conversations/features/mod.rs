//! The top layer. A feature keeps its state private, and acts through the table and the exchange.
//!
//! Features do not call each other, with three exceptions: those that need `feeds` or the `loader`
//! get them as arguments, and a load may use `pages`.
//!
//! | module | contents |
//! |---|---|
//! | `loader` | runs the `async` functions that read the store and fetch pages |
//! | `posts` | posts, edits, deletions and reactions, also before a message is posted |
//! | `resolving` | the mentions of queued posts |
//! | `feeds` | lists that the app receives as changes |
//! | `pages` | older messages, jumps and threads, from the store or the server |
//! | `watches` | feeds of single messages |
//! | `streamed` | feeds of the messages that a backend is still writing |
//! | `reading` | the first unread message, and which messages the user has seen |
//! | `files` | uploads for the outbox, and when the shell deletes files |
//! | `encryption` | keys, commits, and the sealing and opening of messages |
//! | `linking` | the steps of linking and recovery |
//! | `healing` | the store after the cluster was restored from a backup |
//! | `undone_blocks` | the blocks that such a cluster has lost |
//! | `calls` | requests of the app, which wait until the list shows their effect |
//! | `names` | requests for names, profiles and presence |
//! | `flags` | the archive, favourites, and the mark "unread" |
//! | `preferences` | preferences that have to be sent |
//! | `counting` | missing events that may be unread messages |
//! | `deliveries` | reports of stored messages, for conversations without a stream |
//! | `last_messages` | last messages that inbox entries name and do not contain |
//! | `pulls` | the new events of large groups |
//! | `shortcut` | events that went to the old address of the session |
//! | `erasures` | texts that were erased without an event for this device |
//! | `replacements` | old texts that stay on the screen until their edits arrive |
//! | `expiry`, `earlier_messages` | disappearing messages; the last message of a list after them |
//! | `typing` | who is typing |

pub(crate) mod calls;
pub(crate) mod counting;
pub(crate) mod deliveries;
pub(crate) mod earlier_messages;
pub(crate) mod encryption;
pub(crate) mod erasures;
pub(crate) mod expiry;
pub(crate) mod feeds;
pub(crate) mod files;
pub(crate) mod flags;
pub(crate) mod healing;
pub(crate) mod last_messages;
pub(crate) mod linking;
pub(crate) mod loader;
pub(crate) mod names;
pub(crate) mod pages;
pub(crate) mod posts;
pub(crate) mod preferences;
pub(crate) mod pulls;
pub(crate) mod reading;
pub(crate) mod replacements;
pub(crate) mod resolving;
pub(crate) mod shortcut;
pub(crate) mod streamed;
pub(crate) mod typing;
pub(crate) mod undone_blocks;
pub(crate) mod watches;

use rove_protocol::ids::ConversationId;

use super::base::Base;
use super::table::Changed;
use crate::client::io::{Io, LinkEvent};

/// What a feature reacts to. Its commands, its answers and its timed work are methods of its own.
pub(super) trait Feature {
    /// Reacts to a change in the table.
    fn changed(&mut self, _: &mut Io, _: &mut Base, _: ConversationId, _: &Changed) {}

    /// Reacts to an event of the link, such as the end of a session, after the exchange.
    fn link_event(&mut self, _: &mut Io, _: &mut Base, _: &LinkEvent) {}
}
