//! Tests of the removal of texts.

mod backlog;
mod deletion;
mod erasing;
mod journal;
mod retention;
pub(super) mod retracting;
