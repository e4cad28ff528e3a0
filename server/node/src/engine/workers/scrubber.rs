//! Removes deleted texts from the files of a node.
//!
//! A deletion replaces a row, but the old value stays in the files of RocksDB, and the post in
//! those of the Raft log. Three things make it disappear in time:
//!
//! 1. The leader of each partition regularly appends an entry without effect, because a log never
//!    drops its last entry.
//! 2. Each replica drops old entries, also if a peer could still use them.
//! 3. The scrubber regularly rewrites the log, and those files of the state that have old values.
//!    It reads all rows, so it finds damaged files too. After a restart it continues where it was.
//!
//! After a purge, step 3 runs at once, because the operator waits for the disk space.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant, SystemTime};
use std::{fs, io};

use crossbeam_channel::{Receiver, RecvTimeoutError, TryRecvError};

use crate::engine::config::{EraseWithin, NodeConfig};
use crate::engine::error::{FatalError, StartError};
use crate::engine::handle::{Phase, Shared};
use crate::engine::supervisor::{Stage, Supervisor};
use crate::storage::raft_log::RaftLog;
use crate::storage::state::StateDb;

/// How often the scrubber looks for a purge.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The time without erasures after which a purge counts as finished. 3 s: longer than an election.
const PURGE_PAUSE: Duration = Duration::from_secs(3);

struct Scrubber {
    shared: Arc<Shared>,
    state: Arc<StateDb>,
    log: Arc<RaftLog>,
    within: EraseWithin,
    progress: Progress,
}

/// The files in which the scrubber keeps its progress. The time of each is the beginning of its
/// run: a text that was deleted later may still be in the part that the run had passed.
struct Progress {
    /// An empty file for the last complete run, so that restarts do not delay the next one.
    finished: PathBuf,
    /// The position of an unfinished run.
    unfinished: PathBuf,
}

impl Progress {
    fn of(data_dir: &Path) -> Self {
        Self { finished: data_dir.join("scrubbed"), unfinished: data_dir.join("scrubbing") }
    }

    /// Returns the time since the last complete run began.
    fn age(&self) -> Option<Duration> {
        self.finished.metadata().and_then(|file| file.modified()).ok()?.elapsed().ok()
    }

    /// Returns the beginning and the position of an unfinished run.
    fn position(&self) -> Option<(SystemTime, Vec<u8>)> {
        Some((self.unfinished.metadata().and_then(|file| file.modified()).ok()?, fs::read(&self.unfinished).ok()?))
    }

    fn reached(&self, begun: SystemTime, position: &[u8]) {
        record(&self.unfinished, begun, position);
    }

    fn finish(&self, begun: SystemTime) {
        record(&self.finished, begun, &[]);
        _ = fs::remove_file(&self.unfinished);
    }

    /// Makes a whole run due, also after a restart.
    fn forget(&self) {
        _ = fs::remove_file(&self.unfinished);
        _ = fs::remove_file(&self.finished);
    }
}

/// Replaces a file, with the time `begun`. A crash leaves the old file or the new one.
fn record(path: &Path, begun: SystemTime, content: &[u8]) {
    let replace = || -> io::Result<()> {
        let fresh = path.with_extension("new");
        let mut file = fs::File::create(&fresh)?;
        io::Write::write_all(&mut file, content)?;
        file.set_modified(begun)?;
        file.sync_all()?;
        fs::rename(fresh, path)
    };
    if let Err(error) = replace() {
        tracing::warn!(path = %path.display(), %error, "the progress of removing deleted texts cannot be recorded");
    }
}

pub(in crate::engine) fn start(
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
        progress: Progress::of(&config.data_dir),
    };
    let end = supervisor.end();
    supervisor.spawn(Stage::Helper, "scrubber", move || scrubber.run(&end))
}

impl Scrubber {
    /// Runs until `end` disconnects.
    fn run(self, end: &Receiver<()>) -> Result<(), FatalError> {
        let check_every = self.within.0 / 256;
        let mut checked = Instant::now();
        let mut purged = None;
        let mut continues = self.progress.position().is_some();
        while end.recv_timeout(check_every.min(LOOK_EVERY)) == Err(RecvTimeoutError::Timeout) {
            if self.shared.purged.swap(false, Ordering::AcqRel) {
                purged = Some(Instant::now());
                self.progress.forget();
            }
            let is_due = match purged {
                Some(at) => at.elapsed() >= PURGE_PAUSE,
                None if continues => true,
                None if checked.elapsed() < check_every => false,
                None => {
                    checked = Instant::now();
                    self.progress.age().is_none_or(|age| age >= self.within.scrub_every())
                }
            };
            // A purge that continues would leave old values in the files that are already done.
            let goes_on = || end.try_recv() == Err(TryRecvError::Empty) && !self.shared.purged.load(Ordering::Acquire);
            if is_due && self.shared.phase() == Phase::Ready && self.scrub(goes_on)? {
                (purged, continues) = (None, false);
            }
        }
        Ok(())
    }

    /// Returns whether the run has reached its end.
    fn scrub(&self, goes_on: impl Fn() -> bool) -> Result<bool, FatalError> {
        let started = Instant::now();
        let goes_on = || goes_on() && self.shared.stats.disk_low.get() == 0;
        if !goes_on() {
            return Ok(false);
        }
        let (begun, from) = self.progress.position().unwrap_or_else(|| (SystemTime::now(), Vec::new()));
        self.log.scrub()?;
        let is_done = self.state.scrub(&from, |position| {
            if position != from {
                self.progress.reached(begun, position);
            }
            goes_on()
        });
        let is_done = is_done.map_err(|error| FatalError::Flush(error.to_string()))?;
        if is_done {
            tracing::info!(seconds = started.elapsed().as_secs(), "deleted texts were removed from all files");
            self.progress.finish(begun);
        }
        Ok(is_done)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_run_counts_from_the_beginning_of_an_interrupted_one() {
        let dir = tempfile::tempdir().unwrap();
        let day = Duration::from_secs(86_400);
        Progress::of(dir.path()).reached(SystemTime::now() - 2 * day, b"key");
        let progress = Progress::of(dir.path());
        let (begun, position) = progress.position().unwrap();
        assert_eq!((&position[..], progress.age()), (&b"key"[..], None));
        progress.finish(begun);
        assert!(progress.position().is_none() && progress.age().unwrap() > day);
        progress.reached(begun, b"key");
        progress.forget();
        assert_eq!((progress.position(), progress.age()), (None, None), "a purge needs a whole run");
    }
}
