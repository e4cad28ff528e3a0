//! Removes deleted texts from the files of a node.
//!
//! A deletion replaces a row, but the old value stays in the files of RocksDB, and the post in
//! those of the Raft log. Three things make it disappear in time:
//!
//! 1. The leader of each partition regularly appends an entry without effect, because a log never
//!    drops its last entry.
//! 2. Each replica drops old entries, also if a peer could still use them.
//! 3. The scrubber regularly rewrites all files, with only the data that is still in use. It reads
//!    every block, so it finds damaged files too.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use crossbeam_channel::{Receiver, RecvTimeoutError, TryRecvError};

use super::config::{EraseWithin, NodeConfig};
use super::error::{FatalError, StartError};
use super::handle::{Phase, Shared};
use super::supervisor::{Stage, Supervisor};
use crate::storage::raft_log::RaftLog;
use crate::storage::state::StateDb;

struct Scrubber {
    shared: Arc<Shared>,
    state: Arc<StateDb>,
    log: Arc<RaftLog>,
    within: EraseWithin,
    /// An empty file with the time of the last complete run, so that restarts do not delay the next
    /// one.
    marker: PathBuf,
}

pub(super) fn start(
    supervisor: &mut Supervisor,
    config: &NodeConfig,
    shared: &Arc<Shared>,
    state: &Arc<StateDb>,
    log: &Arc<RaftLog>,
) -> Result<(), StartError> {
    let scrubber = Scrubber {
        shared: Arc::clone(shared),
        state: Arc::clone(state),
        log: Arc::clone(log),
        within: config.erase_within,
        marker: config.data_dir.join("scrubbed"),
    };
    let end = supervisor.end();
    supervisor.spawn(Stage::Helper, "scrubber", move || scrubber.run(&end))
}

impl Scrubber {
    /// Runs until `end` disconnects.
    fn run(self, end: &Receiver<()>) -> Result<(), FatalError> {
        while end.recv_timeout(self.within.0 / 256) == Err(RecvTimeoutError::Timeout) {
            if self.shared.phase() == Phase::Ready && self.is_due() {
                self.scrub(|| end.try_recv() == Err(TryRecvError::Empty))?;
            }
        }
        Ok(())
    }

    fn is_due(&self) -> bool {
        let last = self.marker.metadata().and_then(|marker| marker.modified());
        last.ok().and_then(|last| last.elapsed().ok()).is_none_or(|age| age >= self.within.scrub_every())
    }

    fn scrub(&self, goes_on: impl Fn() -> bool) -> Result<(), FatalError> {
        let begun = Instant::now();
        let goes_on = || goes_on() && !self.shared.stats.disk_low.load(Ordering::Acquire);
        if !goes_on() {
            return Ok(());
        }
        self.log.scrub()?;
        if self.state.scrub(goes_on).map_err(|error| FatalError::Flush(error.to_string()))? {
            tracing::info!(seconds = begun.elapsed().as_secs(), "all files were rewritten without deleted texts");
            if let Err(error) = std::fs::write(&self.marker, []) {
                tracing::warn!(path = %self.marker.display(), %error, "the time of the rewriting cannot be recorded");
            }
        }
        Ok(())
    }
}
