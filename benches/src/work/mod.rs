//! Single pieces of the work that the server and the client library do for a message.
//!
//! `rove-instructions` counts their costs. A piece panics if its result is not the expected one,
//! because the cost of a rejected post says nothing about that of an accepted one.

mod client;
mod fan_out;
mod frames;
mod partition;

pub use client::{App, Person, ShellWork, Turn};
pub use fan_out::FanOut;
pub use frames::decode_all;
pub use partition::{Keys, LARGE_GROUP, Partition};
