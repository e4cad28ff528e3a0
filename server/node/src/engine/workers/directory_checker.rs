//! Reads the whole directory regularly, to find damage in rows and indexes that nobody reads.

use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, RecvTimeoutError, TryRecvError};
use rove_core::directory::DirectoryError;

use crate::engine::error::StartError;
use crate::engine::supervisor::{Stage, Supervisor};
use crate::storage::directory::DirectoryFiles;

/// The shortest pause between two checks. The check of a small directory takes milliseconds.
const PAUSE: Duration = Duration::from_secs(10);
/// A pause is this many times as long as the last check, so checks take 0.2 % of one core at most.
const PAUSE_FACTOR: u32 = 500;
/// The longest pause. A check during which the machine was suspended must not end all checks.
const LONGEST_PAUSE: Duration = Duration::from_secs(24 * 3_600);

pub(in crate::engine) fn start(supervisor: &mut Supervisor, files: DirectoryFiles) -> Result<(), StartError> {
    let end = supervisor.end();
    // Linux cuts the names of threads, so one that begins with "directory" looks like the writer.
    supervisor.spawn(Stage::Helper, "check-directory", move || {
        run(&files, &end);
        Ok(())
    })
}

/// Runs until `end` disconnects, or damage is known. The flusher acts on the damage.
fn run(files: &DirectoryFiles, end: &Receiver<()>) {
    let mut pause = PAUSE;
    while end.recv_timeout(pause) == Err(RecvTimeoutError::Timeout) && files.damage().reason().is_none() {
        let began = Instant::now();
        match files.check(|| end.try_recv() == Err(TryRecvError::Empty)) {
            Ok(_) | Err(DirectoryError::Corrupt(_)) => {}
            // For example, a snapshot has just replaced the file.
            Err(error) => tracing::warn!(%error, "the directory was not checked for damage; the node tries again"),
        }
        pause = (began.elapsed() * PAUSE_FACTOR).clamp(PAUSE, LONGEST_PAUSE);
    }
}
