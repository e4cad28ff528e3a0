//! Everything that clients and operators call on a server.
//!
//! - [`edge`] serves `rove/1`, and [`http`] the HTTP API and the web chat.
//! - [`admin`] answers the operator's commands.
//! - [`rotation`] replaces the keys of a cluster, and [`insight`] explains its load and delays.
#![cfg_attr(not(test), deny(clippy::print_stdout, clippy::print_stderr))]

pub mod admin;
pub mod edge;
pub mod http;
pub mod insight;
mod ownership;
pub mod rotation;
mod routing;
