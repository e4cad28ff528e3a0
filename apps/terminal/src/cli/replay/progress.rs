//! Prints the progress on standard error, and detects when there is none.

use std::io::IsTerminal as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// The shortest interval between two updates on a terminal.
const REDRAW: Duration = Duration::from_millis(200);
/// The interval between two lines in a file. There is also a line after each tenth of a stage.
const LOG: Duration = Duration::from_secs(5);

/// The progress of a replay. All clones share it.
#[derive(Debug, Clone)]
pub struct Progress(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    shown: bool,
    terminal: bool,
    timeout: Duration,
    done: AtomicU64,
    total: AtomicUsize,
    line: Mutex<Line>,
}

#[derive(Debug)]
struct Line {
    stage: String,
    printed: Option<Instant>,
    /// Tenths of the stage that were complete at the last output.
    tenths: u64,
    moved: Instant,
}

impl Progress {
    /// `timeout` is the longest time without progress.
    pub fn new(shown: bool, timeout: Duration) -> Self {
        Self(Arc::new(Inner {
            shown,
            terminal: std::io::stderr().is_terminal(),
            timeout,
            done: AtomicU64::new(0),
            total: AtomicUsize::new(0),
            line: Mutex::new(Line { stage: String::new(), printed: None, tenths: 0, moved: Instant::now() }),
        }))
    }

    /// Starts a stage with this number of steps. 0 if the steps are not counted.
    pub fn stage(&self, what: &str, total: usize) {
        self.0.done.store(0, Ordering::Relaxed);
        self.0.total.store(total, Ordering::Relaxed);
        {
            let mut line = self.0.line.lock();
            what.clone_into(&mut line.stage);
            line.moved = Instant::now();
            line.printed = None;
        }
        self.print(true);
    }

    pub fn step(&self, steps: u64) {
        if steps == 0 {
            return;
        }
        self.0.done.fetch_add(steps, Ordering::Relaxed);
        self.0.line.lock().moved = Instant::now();
        self.print(false);
    }

    /// Waits until there was no progress for too long.
    pub async fn stalled(&self) {
        self.stalled_after_pause(Duration::ZERO).await;
    }

    /// Like [`Self::stalled`], but allows a planned pause of this length in addition.
    pub async fn stalled_after_pause(&self, longest: Duration) {
        loop {
            let end = self.end(longest);
            if Instant::now() >= end {
                return;
            }
            tokio::time::sleep_until(end).await;
        }
    }

    /// Returns when the timeout expires if there is no more progress.
    fn end(&self, longest: Duration) -> Instant {
        self.0.line.lock().moved + self.0.timeout + longest
    }

    /// Removes the line with the progress from the terminal.
    pub fn done(&self) {
        if self.0.shown && self.0.terminal {
            draw!("\r\x1b[K");
        }
    }

    fn print(&self, new: bool) {
        if !self.0.shown {
            return;
        }
        let mut line = self.0.line.lock();
        let done = self.0.done.load(Ordering::Relaxed);
        let total = self.0.total.load(Ordering::Relaxed) as u64;
        let every = if self.0.terminal { REDRAW } else { LOG };
        let tenths = (done * 10).checked_div(total).unwrap_or(0);
        let due = line.printed.is_none_or(|printed| printed.elapsed() >= every);
        if !(new || due || tenths != line.tenths) {
            return;
        }
        (line.printed, line.tenths) = (Some(Instant::now()), tenths);
        let count = if total > 0 { format!(" {done}/{total}") } else { String::new() };
        if self.0.terminal {
            draw!("\r\x1b[K{}{count}", line.stage);
        } else {
            note!("rove: {}{count}", line.stage);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_stall_is_reported_after_the_timeout() {
        let timeout = Duration::from_millis(20);
        let progress = Progress::new(false, timeout);
        let started = Instant::now();
        progress.stalled().await;
        assert!(started.elapsed() >= timeout);
        let end = progress.end(Duration::ZERO);
        progress.step(1);
        assert!(progress.end(Duration::ZERO) >= end + timeout, "each step restarts the timeout");
    }
}
