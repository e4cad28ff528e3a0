//! Prepares and starts real `rove-server` processes.

mod process;
mod setup;

pub use process::{Announcement, ListeningLine, ServerProcess};
pub use setup::{CONFIG, FixedCluster, METRICS_TOKEN, NodeSetup, ServerProgram, edit_config};
