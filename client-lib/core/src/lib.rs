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
//! | [`outbox`] | posts that are not in the log yet, and their numbers (D1, D7) |
//! | [`sync`] | the part of a conversation's log that the device has (D3) |
//! | [`inbox`] | the inbox cursors (D10) |
//! | [`streams`] | which conversations have a stream |
//! | [`address`] | the nodes that an app names |
//! | [`nodes`], [`reconnect`] | the next node to connect to, and the backoff |
//! | [`carriers`] | the networks that block UDP, and when to try QUIC again |
//! | [`heartbeat`], [`failover`] | when a connection is dead, and when to try another node early |
//! | [`path`], [`knock`] | when to check a path that may have changed, and when an outage is over |
//! | [`lifecycle`] | when the client of a phone app runs, and when it pauses |
//! | [`timeline`], [`unread`] | the messages that a user sees, and the number of unread ones |
//! | [`compose`], [`push`] | the arguments of calls, as posts and requests |
//! | [`drafts`] | unfinished writing, and how the changes of several windows merge |
//! | [`encryption`] | the keys of a device, and what it commits, seals and opens |
//! | [`archive`] | the codes, vaults and archives that bring the history to a new device |
//! | [`lost`] | the encrypted messages that a device keeps after the server has lost them |
//! | [`consent`] | requests, invitations, blocks and reports |
//! | [`settings`], [`join`] | changes of settings, and join links |
//! | [`feed`] | lists that an app receives as changes |
//! | [`files`], [`download`] | uploads, checks of received files, and retries of downloads |
//! | [`search`], [`mention`] | messages by their words, and the accounts that a text mentions |
//! | [`people`] | accounts by their names |
//! | [`mod@format`] | the styles, links and mentions of a text |
//! | [`receipts`], [`presence`], [`preference`] | small states of which the newest value wins |
//! | [`http`], [`event_stream`] | the HTTP API, and server-sent events for notifications |
//! | [`store`], [`erasure`] | the rows on disk, and the texts that leave them |
//! | [`first_page`] | the part of a large store that a phone loads first |
//! | [`handover`], [`loss`] | when a log-in keeps a store, and what is lost if it is emptied |
//! | [`types`], [`error`] | types that an app receives |

pub mod address;
pub mod api;
pub mod archive;
pub mod carriers;
pub mod client;
mod comparison;
pub mod compose;
pub mod consent;
mod data;
pub mod download;
pub mod drafts;
pub mod encryption;
pub mod erasure;
pub mod error;
pub mod event_stream;
pub mod failover;
pub mod feed;
pub mod files;
pub mod first_page;
pub mod format;
pub mod handover;
pub mod heartbeat;
pub mod http;
mod ids;
pub mod inbox;
pub mod join;
pub mod knock;
pub mod lifecycle;
mod look_alike;
pub mod loss;
pub mod lost;
pub mod mention;
pub mod nodes;
pub mod outbox;
pub mod path;
pub mod patience;
pub mod people;
pub mod preference;
pub mod presence;
pub mod push;
pub mod receipts;
pub mod reconnect;
mod revisions;
pub mod search;
pub mod settings;
mod small;
pub mod store;
pub mod streams;
pub mod sync;
pub mod threads;
pub mod timeline;
pub mod types;
mod typist;
pub mod unread;
