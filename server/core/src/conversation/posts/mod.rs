//! Checks posts, and turns them into events.

pub mod check;
pub(super) mod messages;
pub(super) mod post;
