//! What an operator does with a node: packages, settings, certificates, logs and metrics.

pub(crate) mod acme;
mod closed;
mod dashboard;
mod doctor;
mod insight;
mod keys;
mod log_pipe;
pub(crate) mod operation;
mod operations_page;
mod packaging;
mod push_default;
mod reload;
mod secrets;
mod undo;
mod version;
