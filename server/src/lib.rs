//! The Rove server, as a library and as the `rove-server` binary.
//!
//! `rove_core` makes the decisions and does no I/O. This crate does the I/O for it: threads, disks,
//! sockets and the command line.
//!
//! - [`cli`] reads the command line, and [`config`] the configuration. `server` starts, connects
//!   and stops all parts of a node.
//! - [`edge`] serves `rove/1` to clients, [`http`] the HTTP API, and [`push`] sends push
//!   notifications.
//! - [`engine`] runs the node core. All other modules read data and propose changes through it.
//! - [`cluster`] manages the cluster membership, the health of the nodes, leaders and drains.
//!   [`interconnect`] is the transport between nodes.
//! - [`invitations`] lets machines join the cluster with tokens.
//! - [`storage`] keeps the Raft log, the conversation state and the directory on disk.
//!   [`media`] keeps the files of messages, and copies them between nodes.
//! - [`backup`] copies all data to a directory or a bucket, and restores it.
//! - [`admin`] answers the operator's commands on this machine. `doctor` looks for faults of a
//!   node and its machine.
//! - `audit` records what operators and keys do, and failed log-ins.
//! - [`metrics`] has the types in which all parts count. `streams` queues the output of a node.
//! - [`oidc`] checks the ID tokens of an OpenID provider.
//! - [`tls`] loads the certificate for clients, and `acme` orders it from an authority.
//! - [`release`] describes how releases differ within one cluster.
#![cfg_attr(not(test), deny(clippy::print_stdout, clippy::print_stderr))]

mod acme;
mod address;
pub mod admin;
mod audit;
mod backend;
pub mod backup;
pub mod cli;
pub mod cluster;
pub mod config;
mod doctor;
pub mod edge;
pub mod engine;
mod erasure;
mod expiry;
pub mod http;
mod insight;
pub mod interconnect;
pub mod invitations;
mod kill;
mod limits;
pub mod media;
pub mod metrics;
pub mod oidc;
mod output;
mod ownership;
mod panics;
pub mod push;
mod readable;
pub mod release;
mod rotation;
mod routing;
mod secrets;
mod server;
mod sockets;
pub mod storage;
mod streams;
pub mod tls;
mod user;
