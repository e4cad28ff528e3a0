//! The progress of a transfer or a search, on standard error.

use std::io::IsTerminal as _;

use crate::files;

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
