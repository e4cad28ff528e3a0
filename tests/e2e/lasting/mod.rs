//! Faults that last: people log in, send and read during each of them, with no operator.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

mod backends;
mod disks;
mod distance;
mod links;
mod people;
mod process;
mod scene;
