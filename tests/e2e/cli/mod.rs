//! The command line, as people and scripts use it.

mod actions;
mod commands;
mod names;
mod retries;
mod spellings;
mod trace;
