//! Writes the [watermark file](crate::storage::watermark) once a second.

use std::sync::atomic::Ordering;
use std::time::Duration;

use crossbeam_channel::{Receiver, RecvTimeoutError};
use rove_core::cluster::health::Part;

use crate::engine::error::FatalError;
use crate::engine::handle::Shared;
use crate::engine::vitals::watched;
use crate::storage::watermark::SyncedLogs;

/// One small sync a second does not measurably slow the log's own syncs. It covers the log well
/// enough, since damage usually affects data that is older than a second.
const EVERY: Duration = Duration::from_secs(1);

/// Runs until `end` disconnects. The log is complete then, unless the node was killed.
pub(in crate::engine) fn run(shared: &Shared, synced: &SyncedLogs, end: &Receiver<()>) -> Result<(), FatalError> {
    shared.stats.threads.add(Part::DataDir);
    loop {
        let ended = end.recv_timeout(EVERY) == Err(RecvTimeoutError::Disconnected);
        if shared.killed.load(Ordering::Acquire) {
            return Ok(());
        }
        watched(|| synced.record(ended))?;
        if ended {
            return Ok(());
        }
    }
}
