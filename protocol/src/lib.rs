//! The wire protocol `rove/1`, for clients and servers.
//!
//! A connection carries bidirectional streams and datagrams. Each stream begins with its
//! [type](registry::StreamType). Frames follow: `length, type, body`. A body is a struct in
//! postcard's encoding, followed by optional extensions. `spec/` specifies the protocol, and this
//! crate implements it:
//!
//! - [`registry`]: all numbers, and the methods. [`limits`]: all limits. [`ids`]: the types of all ids.
//! - [`wire`], [`extension`] and [`frame`]: strict encoding and decoding.
//! - [`message`]: the messages, and the streams that carry them.
//! - [`file`](mod@file): how messages describe files, and how files are encrypted.
//! - [`reaction`]: which reactions need the right to post.
//! - [`session`]: state machines that check when a frame is allowed, for both ends.
//! - [`transport`]: the traits that a transport such as QUIC implements.
//! - [`address`]: the IP addresses that a URL from a stranger may lead to.
//!
//! The crate does no I/O and has no clock, no threads and no random numbers.

pub mod address;
#[doc(hidden)]
pub mod backoff;
pub mod error;
pub mod extension;
pub mod file;
pub mod frame;
pub mod ids;
mod json;
#[doc(hidden)]
pub mod kinds;
pub mod limits;
pub mod message;
pub mod reaction;
pub mod registry;
mod remains;
pub mod session;
pub mod transport;
pub mod wire;
