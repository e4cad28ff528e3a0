//! The rows on the device, and what happens to them at a login or after a restore.

pub(crate) mod comparison;
pub(crate) mod decisions;
pub mod handover;
pub mod log_out;
pub mod loss;
pub mod lost;
pub(crate) mod record;
pub(crate) mod revisions;
pub mod store;
pub mod user_store;
