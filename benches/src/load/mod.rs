//! Puts load on a real server. `rove-bench` consists of these parts.
//!
//! The load runs on the cores of the server that it measures, so it must cost little. It has two
//! kinds of clients:
//!
//! - An [`App`] runs the real client core, and so does what the devices of users do.
//! - A [`Session`] speaks `rove/1` with only `rove-quic` and the messages of `rove-protocol`. It
//!   has no store and no outbox, and finds the limits of one part of the server.

pub mod accounts;
pub mod app;
pub mod backend;
pub mod device;
pub mod disk;
pub mod echo;
pub mod error;
pub mod gate;
mod http;
mod https;
pub mod listener;
pub mod pace;
pub mod poster;
pub mod provider;
pub mod receiver;
pub mod server;
pub mod service;
pub mod session;
mod socket;
mod tally;
pub mod traffic;

pub use accounts::{Accounts, Credentials};
pub use app::App;
pub use device::Device;
pub use error::LoadError;
pub use pace::Pace;
pub use poster::Poster;
pub use provider::Provider;
pub use server::Server;
pub use service::Service;
pub use session::{Conversation, Dialer, Session};
pub use tally::Tally;
