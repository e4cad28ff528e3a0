//! The program `rove`: the terminal chat, and commands for scripts.
//!
//! It uses only the public API of [`rove_client`], like any other app. The logic is in pure
//! functions that are tested without a server:
//!
//! - [`ui::state`] and [`ui::layout`]: the contents of the screen
//! - [`cli::replay::verify`]: the check that all clients received the same messages
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "a command-line program writes to the standard streams")]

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
pub mod search;
pub mod ui;
pub mod wrap;
