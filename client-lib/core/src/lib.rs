//! The decisions of a Rove client. This crate has no clock, sockets, disk or random numbers.
//!
//! [`client::Client`] takes events and returns actions. The code around it, the *shell*, carries
//! the actions out. The crate `rove-client` is the shell for native apps, and the simulator has
//! another one.
//!
//! [`api`] has the calls of an app. Every shell offers them through this module.
//!
//! The other modules are parts of the client:
//!
//! | module | contents |
//! |---|---|
//! | [`connection`] | the next node, its carrier, and when a connection is dead or pauses |
//! | [`requests`] | the HTTP API, downloads, push registrations, timeouts and backoff |
//! | [`conversation`] | the held part of a log, the inbox cursors, settings and consent |
//! | [`outbox`] | posts that are not in the log yet, and their numbers |
//! | [`compose`] | the arguments of calls, as posts and requests |
//! | [`messages`] | the timeline, unread counts, drafts, formats, mentions and the search |
//! | [`accounts`] | people by their names or a backend's ids, their presence, and teams |
//! | [`encryption`] | the keys of a device, and what it commits, seals and opens |
//! | [`archive`] | the codes, vaults and archives that bring the history to a new device |
//! | [`feed`] | lists that an app receives as changes |
//! | [`files`] | uploads, and checks of received files |
//! | [`storage`] | the rows on disk, and what happens to them at a login or after a restore |
//! | [`clock`] | the time by which messages are hidden, and the one by which they are erased |
//! | [`first_page`] | the part of a large store that a phone loads first |
//! | [`risk`] | what a call discloses or destroys only with the user's consent |
//! | [`types`], [`error`] | types that an app receives |

pub mod accounts;
pub mod api;
pub mod archive;
pub mod client;
pub mod clock;
pub mod compose;
pub mod connection;
pub mod conversation;
pub mod encryption;
pub mod error;
mod event_facts;
pub mod feed;
mod fields;
pub mod files;
pub mod first_page;
mod ids;
pub mod messages;
pub mod outbox;
pub mod requests;
pub mod risk;
mod small;
pub mod storage;
pub mod types;
