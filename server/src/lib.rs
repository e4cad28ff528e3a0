//! The commands of `rove-server`, on top of `rove_server_api`, `rove_server_services` and
//! `rove_server_node`.
//!
//! - [`cli`] reads the command line.
//! - `server` starts, connects and stops all parts of a node.
//! - `doctor` looks for faults of a node and its machine.
#![cfg_attr(not(test), deny(clippy::print_stdout, clippy::print_stderr))]

pub mod cli;
mod doctor;
mod server;
mod user;
