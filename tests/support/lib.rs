//! Helpers for the end-to-end tests: real servers and clusters in temporary directories, accounts,
//! and clients.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::missing_panics_doc,
    clippy::print_stderr,
    reason = "a helper fails the test if something that it needs is missing"
)]

pub mod api;
pub mod carriers;
pub mod certificates;
pub mod cluster;
pub mod daemons;
pub mod faults;
pub mod files;
pub mod http1;
pub mod http3;
pub mod manual;
pub mod network;
pub mod nginx;
pub mod people;
pub mod person;
pub mod ports;
pub mod raw;
mod rove;
pub mod s3;
pub mod server;
pub mod session;
pub mod skips;
pub mod slow;
pub mod talk;
pub mod tinyproxy;
pub mod tools;
mod voters;

pub use cluster::Cluster;
pub use people::{alice_and_bob, sign_up};
pub use rove::Rove;
pub use server::{Server, Starting};
pub use skips::skipped;

use std::future::Future;
use std::time::Duration;

/// The time limit for any single condition. It is generous, because a busy machine is not a bug.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// Awaits `future`. Fails with `what` if that takes longer than [`TIMEOUT`].
pub async fn within_timeout<T>(what: &str, future: impl Future<Output = T>) -> T {
    let done = tokio::time::timeout(TIMEOUT, future).await;
    done.unwrap_or_else(|_| panic!("{what} did not happen within {TIMEOUT:?}"))
}

/// Calls `ask` every 20 ms until it returns an answer. For conditions in other processes, which
/// cannot be awaited.
///
/// # Panics
/// If this takes longer than [`TIMEOUT`].
pub async fn answered<T>(what: &str, mut ask: impl AsyncFnMut() -> Option<T>) -> T {
    within_timeout(what, async {
        loop {
            if let Some(answer) = ask().await {
                return answer;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    })
    .await
}

/// Calls `is_so` every 20 ms until it returns true.
///
/// # Panics
/// If this takes longer than [`TIMEOUT`].
pub async fn until(what: &str, mut is_so: impl AsyncFnMut() -> bool) {
    answered(what, async || is_so().await.then_some(())).await;
}

/// Returns the folder of this crate. It is looked up at run time, because several clones may share
/// a build directory.
pub fn folder() -> std::path::PathBuf {
    std::env::var_os("CARGO_MANIFEST_DIR").expect("cargo runs the tests").into()
}
