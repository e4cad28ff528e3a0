//! Reads entries from the Raft log for followers that lag behind the entries in memory. A thread of
//! its own does this, so that a slow disk never delays the driver.

use std::ops::RangeInclusive;
use std::sync::Arc;

use crossbeam_channel::{Receiver, bounded};
use rove_core::node::Event;
use rove_core::raft::MAX_MESSAGE_BYTES;
use rove_protocol::ids::PartitionId;

use crate::engine::error::StartError;
use crate::engine::supervisor::{Stage, Supervisor};
use crate::engine::turns::Turns;
use crate::storage::raft_log::RaftLog;

/// The entries to read of a partition.
pub(in crate::engine) type LogRead = (PartitionId, RangeInclusive<u64>);

/// Starts the thread. It ends when the returned channel is closed. The channel has room for one
/// read of each partition.
pub(in crate::engine) fn start(
    supervisor: &mut Supervisor,
    partitions: u16,
    log: &Arc<RaftLog>,
    turns: &Arc<Turns>,
) -> Result<crossbeam_channel::Sender<LogRead>, StartError> {
    let (reads, to_read) = bounded(usize::from(partitions) + 1);
    let log = Arc::clone(log);
    let turns = Arc::clone(turns);
    supervisor.spawn(Stage::Pipeline, "log-reader", move || {
        run(&log, &to_read, &turns);
        Ok(())
    })?;
    Ok(reads)
}

fn run(log: &RaftLog, reads: &Receiver<LogRead>, turns: &Turns) {
    for (partition, entries) in reads {
        let read = log.read(partition, &entries, usize::try_from(MAX_MESSAGE_BYTES).unwrap_or(usize::MAX));
        let entries = read.unwrap_or_else(|error| {
            // The entries may have been truncated since.
            tracing::warn!(%partition, %error, "a replica that lags may need another snapshot");
            Vec::new()
        });
        turns.report(Event::LogRead { partition, entries });
    }
}
