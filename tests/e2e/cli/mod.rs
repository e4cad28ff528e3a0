//! The command line, as people and scripts use it.

mod actions;
mod commands;
mod spellings;
mod trace;
