//! The threads that write, read, check and clean the files of a node. The driver never waits for
//! them.

pub(super) mod directory_checker;
pub(super) mod directory_writer;
mod disk;
pub(super) mod flusher;
pub(super) mod log_reader;
pub(super) mod log_writer;
pub(super) mod machine;
pub(super) mod scrubber;
pub(super) mod state_writer;
pub(super) mod watermark_writer;
