//! The commands that send, print and search messages.

pub mod files;
pub mod history;
pub mod lost;
pub mod search;
pub mod send;
pub mod signals;
pub mod tail;
