//! Writes the Raft log of all partitions. All [rounds](rove_core::node) that arrive during a sync
//! become one write with one sync.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use rove_core::node::{Event, LogRound};
use tokio::runtime::Handle;
use tokio::sync::mpsc::Receiver;

use crate::engine::crash_points::Point;
use crate::engine::error::FatalError;
use crate::engine::handle::Shared;
use crate::engine::turns::Turns;
use crate::storage::raft_log::{LogWrite, RaftLog, persist_bytes};
use crate::storage::watermark::SyncedLogs;

/// Bytes after which no further round is merged into a write. A disk that syncs 100 MB/s needs a
/// third of a second for them, and a larger write gains nothing.
const MAX_WRITE_BYTES: usize = 32 * 1024 * 1024;

/// Waits for a round. On a node without peers, this thread makes it from the new commands.
async fn next_round(rounds: &mut Receiver<LogRound>, turns: &Turns) -> Option<LogRound> {
    loop {
        tokio::select! {
            biased;
            round = rounds.recv() => return round,
            () = turns.take_commands() => {}
        }
    }
}

/// Runs until the driver has ended. Then syncs the rest, unless the node was killed.
pub(in crate::engine) fn run(
    shared: &Shared,
    log: &Arc<RaftLog>,
    synced: &SyncedLogs,
    rounds: &mut Receiver<LogRound>,
    turns: &Turns,
    runtime: &Handle,
) -> Result<(), FatalError> {
    let mut written_to = synced.get();
    while let Some(first) = runtime.block_on(next_round(rounds, turns)) {
        if shared.killed.load(Ordering::Acquire) {
            return Ok(());
        }
        let mut write = LogWrite::default();
        let mut merged = 0;
        let mut bytes = 0;
        let mut next = Some(first);
        while let Some(round) = next {
            merged += 1;
            for (partition, persist) in &round.persists {
                bytes += persist_bytes(persist);
                if let Some(written) = written_to.get_mut(usize::from(partition.0)) {
                    written.advance(persist);
                }
                write.persist(*partition, persist)?;
            }
            for (partition, truncation) in &round.truncations {
                write.truncate(*partition, *truncation)?;
            }
            next = if bytes < MAX_WRITE_BYTES { rounds.try_recv().ok() } else { None };
        }
        let began = std::time::Instant::now();
        synced.before_write(&written_to)?;
        let written = log.write(write)?;
        shared.stats.log_writes.inc();
        shared.stats.log_written_bytes.inc_by(written.bytes as u64);
        if let Some(time) = written.synced {
            synced.set(&written_to);
            shared.stats.log_syncs.inc();
            shared.stats.log_sync_time_seconds.inc_by(time.as_secs_f64());
            shared.stats.log_sync_duration_seconds.observe(time);
            shared.stats.delays.note(rove_core::delays::Slow::LogWrite, began.elapsed());
            shared.crash_points.passed(Point::Persisted);
        }
        turns.report(Event::LogWritten { rounds: merged });
    }
    if !shared.killed.load(Ordering::Acquire) {
        log.sync()?;
        synced.set(&written_to);
    }
    Ok(())
}
