//! The floor of the disk: synced writes, one after the other.

use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;
use std::sync::Barrier;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use crate::Histogram;

/// Bytes of a write: a page, which is what the disk writes for a small log entry.
const PAGE: usize = 4_096;

/// Appends a page to several files at once and syncs them, again and again for this time. Returns
/// the times until a majority was synced. Blocks the thread.
pub fn majority_syncs(dir: &Path, files: usize, time: Duration) -> io::Result<Histogram> {
    let files = (0..files).map(|_| tempfile::tempfile_in(dir)).collect::<io::Result<Vec<_>>>()?;
    let started = Instant::now();
    let barrier = Barrier::new(files.len());
    let is_over = AtomicBool::new(false);
    // A thread continues after an error, because the others wait for it in each round.
    let write = |mut file: &File| {
        let mut rounds = Vec::new();
        loop {
            barrier.wait();
            if is_over.load(Ordering::Relaxed) {
                return rounds.into_iter().collect::<io::Result<Vec<_>>>();
            }
            let before = Instant::now();
            rounds.push(file.write_all(&[7; PAGE]).and_then(|()| file.sync_data()).map(|()| before.elapsed()));
            if barrier.wait().is_leader() {
                is_over.store(started.elapsed() >= time, Ordering::Relaxed);
            }
        }
    };
    let of_files = std::thread::scope(|scope| {
        let threads: Vec<_> = files.iter().map(|file| scope.spawn(|| write(file))).collect();
        let ended = threads.into_iter().map(|thread| thread.join().map_err(|_| io::Error::other("a thread failed"))?);
        ended.collect::<io::Result<Vec<_>>>()
    })?;
    Ok(of_majority(&of_files))
}

/// Returns for each round the time by which a majority of the files was done.
fn of_majority(of_files: &[Vec<Duration>]) -> Histogram {
    let mut times = Histogram::new();
    for round in 0..of_files.first().map_or(0, Vec::len) {
        let mut all: Vec<_> = of_files.iter().map(|times| times[round]).collect();
        all.sort();
        times.record(all[all.len() / 2]);
    }
    times
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_majority_of_three_is_the_second_fastest() {
        let times = of_majority(&[9, 1, 4].map(|ms| vec![Duration::from_millis(ms)]));
        assert_eq!((times.count(), times.max().as_millis()), (1, 4));
        let dir = tempfile::tempdir().unwrap();
        assert!(!majority_syncs(dir.path(), 3, Duration::ZERO).unwrap().is_empty());
    }
}
