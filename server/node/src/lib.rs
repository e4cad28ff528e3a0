//! The lowest of the server's four crates: the disks, the threads and the links of a node.
//!
//! `rove_core` makes the decisions and does no I/O. This crate carries out its actions.
//!
//! - [`engine`] runs the node core. The other crates read data and propose changes through it.
//! - [`storage`] keeps the Raft log, the conversation state and the directory on disk.
//! - [`interconnect`] is the transport between nodes.
//! - [`tls`] loads the certificate for clients.
//! - [`limits`] has the rate limits, and [`metrics`](mod@metrics) the types in which all parts count.
//! - [`streams`] queues the output of a node.
#![cfg_attr(not(test), deny(clippy::print_stdout, clippy::print_stderr))]

pub mod engine;
pub mod interconnect;
pub mod limits;
pub mod metrics;
pub mod output;
pub mod panics;
pub mod sockets;
pub mod storage;
pub mod streams;
pub mod tls;
