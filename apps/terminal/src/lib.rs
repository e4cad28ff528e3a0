//! The program `rove`: the terminal chat, and commands for scripts.
//!
//! It uses only the public API of [`rove_client`], like any other app. The logic is in pure
//! functions that are tested without a server:
//!
//! - [`ui::state`] and [`ui::layout`]: the contents of the screen
//! - [`cli::replay::verify`]: the check that all clients received the same messages
#![deny(clippy::print_stdout, clippy::print_stderr, reason = "they panic; use `print_line`, `tell!` or `note!`")]

/// Prints a line to standard output. If that fails, the command goes on, and fails at its end.
macro_rules! tell {
    ($($text:tt)+) => { rove_input::console::print_and_continue(&format!($($text)+)) };
}

/// Prints a line for people to standard error. Takes the arguments of `format!`.
macro_rules! note {
    ($($text:tt)+) => { rove_input::console::say(&format!($($text)+)) };
}

/// Prints a prompt or progress to standard error, with its control characters.
macro_rules! draw {
    ($($text:tt)+) => { rove_input::console::draw(format_args!($($text)+)) };
}

pub mod about;
pub mod caution;
pub mod cli;
pub mod consent;
pub mod date;
pub mod demo;
pub mod encryption;
pub mod explain;
pub mod files;
pub mod group;
pub mod lost;
pub mod mute;
pub mod recent;
pub mod search;
pub mod ui;
pub mod users;
pub mod wrap;
