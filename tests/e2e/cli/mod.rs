//! The command line, as people and scripts use it.

pub(crate) mod actions;
mod commands;
mod spellings;
mod trace;
