//! The progress of a transfer or a search, on standard error.

use std::io::IsTerminal as _;
use std::time::Duration;

use rove_client::{Client, Error, HistoryStep};

use crate::files;

const DRAW_EVERY: Duration = Duration::from_millis(200);

/// A line that shows the progress, if standard error is a terminal. Drop erases it.
#[derive(Debug)]
pub struct Meter {
    what: &'static str,
    is_on: bool,
    shown: String,
}

impl Meter {
    pub fn new(what: &'static str) -> Self {
        Self { what, is_on: std::io::stderr().is_terminal(), shown: String::new() }
    }

    pub fn show(&mut self, done: u64, total: u64) {
        self.draw(format!("{} {}", self.what, files::progress(done, total)));
    }

    pub fn show_percent(&mut self, percent: u32) {
        self.draw(format!("{} {percent}%", self.what));
    }

    /// Makes room for other output.
    pub fn erase(&mut self) {
        if !self.shown.is_empty() {
            draw!("\r{:1$}\r", "", std::mem::take(&mut self.shown).len());
        }
    }

    fn draw(&mut self, line: String) {
        if self.is_on && line != self.shown {
            draw!("\r{line:<0$}", self.shown.len());
            self.shown = line;
        }
    }
}

impl Drop for Meter {
    fn drop(&mut self) {
        self.erase();
    }
}

/// Shows the progress of a transfer until it ends.
pub async fn with_meter<T>(client: &Client, transfer: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    let mut transfer = std::pin::pin!(transfer);
    let mut shown = None;
    loop {
        if let Ok(result) = tokio::time::timeout(DRAW_EVERY, &mut transfer).await {
            return result;
        }
        let Some(progress) = client.history_progress() else { continue };
        shown.take_if(|(step, _)| *step != progress.step);
        let (_, meter) = shown.get_or_insert_with(|| (progress.step, Meter::new(activity(progress.step))));
        meter.show_percent(u32::try_from(progress.done * 100 / progress.total.max(1)).unwrap_or(100));
    }
}

fn activity(step: HistoryStep) -> &'static str {
    match step {
        HistoryStep::Registering => "registering the keys",
        HistoryStep::Waiting => "waiting for the other device",
        HistoryStep::Reading => "reading new messages",
        HistoryStep::Sending => "sending the history",
        _ => "receiving the history",
    }
}
