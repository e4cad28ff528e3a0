//! Forwards the log messages of the raft crate to `tracing`.

use rove_protocol::ids::PartitionId;
use slog::{Drain, Level, Logger, Never, OwnedKVList, Record, o};

pub(super) fn logger(partition: PartitionId) -> Logger {
    Logger::root(Tracing { partition }, o!())
}

struct Tracing {
    partition: PartitionId,
}

impl Drain for Tracing {
    type Ok = ();
    type Err = Never;

    fn log(&self, record: &Record<'_>, _values: &OwnedKVList) -> Result<(), Never> {
        let message = record.msg();
        let partition = self.partition.0;
        // Information of the crate is logged as debug messages: to an operator, these are details
        // of one partition.
        match record.level() {
            Level::Critical | Level::Error => tracing::error!(target: "raft", partition, "{message}"),
            Level::Warning => tracing::warn!(target: "raft", partition, "{message}"),
            Level::Info => tracing::debug!(target: "raft", partition, "{message}"),
            Level::Debug | Level::Trace => tracing::trace!(target: "raft", partition, "{message}"),
        }
        Ok(())
    }
}
