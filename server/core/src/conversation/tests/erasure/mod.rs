//! Tests of the removal of texts.

mod deletion;
mod erasing;
mod journal;
mod retention;
pub(super) mod retracting;
