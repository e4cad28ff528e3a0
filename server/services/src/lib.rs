//! The configuration of a server, and the work that it does beside answering requests.
//!
//! - [`config`] reads the settings.
//! - [`cluster`] manages the membership, the health of the nodes, leaders and drains.
//!   [`invitations`] lets machines join with tokens.
//! - [`media`] keeps the files of messages, and copies them between nodes.
//! - [`backup`] copies all data to a directory or a bucket, and restores it.
//! - [`push`] sends push notifications, and [`backend`] calls the webhooks of backends.
//! - [`oidc`] checks the ID tokens of an OpenID provider, and [`acme`] orders certificates.
//! - [`audit`] records what operators and keys do, and failed logins.
//! - [`erasure`] removes what has expired or was deleted.
//! - [`release`] describes how releases differ within one cluster.
#![cfg_attr(not(test), deny(clippy::print_stdout, clippy::print_stderr))]

pub mod acme;
pub mod address;
pub mod audit;
pub mod backend;
pub mod backup;
pub mod cluster;
pub mod config;
pub mod erasure;
pub mod expiry;
pub mod invitations;
pub mod kill;
pub mod media;
pub mod oidc;
pub mod push;
pub mod readable;
pub mod release;
pub mod secrets;
