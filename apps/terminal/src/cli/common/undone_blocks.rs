//! Tells the user about the blocks that a restore of the server has undone.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rove_client::Client;

use super::waiting;
use crate::consent;

/// The wait for the handles, which a restore makes the device load again: a few round trips.
const NAMING: Duration = Duration::from_secs(2);

/// Prints the warnings, at most once for each command.
pub async fn print(client: &Client) {
    static IS_PRINTED: AtomicBool = AtomicBool::new(false);
    let undone = client.undone_blocks();
    if undone.is_empty() || IS_PRINTED.swap(true, Ordering::Relaxed) {
        return;
    }
    let names = futures::future::join_all(undone.iter().map(|info| client.account_info(info.account)));
    _ = waiting::within(client, NAMING, names).await;
    for name in client.undone_blocks().iter().map(|info| consent::name_in(client, info)) {
        note!(
            "rove: warning: the server was restored from a backup, and {name} is no longer blocked. \
             `rove block {name}` or `rove unblock {name}` ends this warning."
        );
    }
}
