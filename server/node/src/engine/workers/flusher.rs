//! Makes the conversation state durable in the background, and then deletes old files of the Raft
//! log. Also checks whether a reader has found damaged files, and measures the stores.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, RecvTimeoutError};
use rove_core::node::Event;
use rove_core::store::StoreError;
use rove_protocol::ids::PartitionId;

use crate::engine::error::FatalError;
use crate::engine::handle::{Phase, Shared};
use crate::engine::turns::Turns;
use crate::storage::raft_log::RaftLog;
use crate::storage::space::used_by;
use crate::storage::state::StateDb;

/// How often the flusher checks for damaged files.
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// How often the flusher measures the stores: more often than Prometheus usually scrapes. A scrape
/// must not wait for the disk.
const MEASURE_EVERY: Duration = Duration::from_secs(5);

pub(in crate::engine) struct Flusher {
    pub(in crate::engine) shared: Arc<Shared>,
    pub(in crate::engine) state: Arc<StateDb>,
    pub(in crate::engine) log: Arc<RaftLog>,
    pub(in crate::engine) log_dir: PathBuf,
}

impl Flusher {
    /// Runs until the driver has ended.
    pub(in crate::engine) fn run(self, requests: &Receiver<()>, turns: &Turns) -> Result<(), FatalError> {
        let mut has_aside = true;
        let mut measure_at = Instant::now();
        loop {
            if Instant::now() >= measure_at {
                // A node that takes no messages has no flush, which would free the space.
                if self.shared.stats.disk_low.get() != 0 {
                    self.log.purge()?;
                }
                self.measure_stores();
                measure_at = Instant::now() + MEASURE_EVERY;
            }
            super::disk::measure(&self.shared, &self.state);
            let request = requests.recv_timeout(CHECK_EVERY);
            if self.shared.killed.load(Ordering::Acquire) {
                return Ok(());
            }
            match request {
                Ok(()) => self.flush(turns)?,
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return Ok(()),
            }
            self.look_for_damage()?;
            if self.shared.phase() == Phase::Ready && std::mem::take(&mut has_aside) {
                self.delete_aside();
            }
        }
    }

    fn measure_stores(&self) {
        let [(conversations, _), (directory, _)] = &self.shared.stores;
        for (position, dir) in [&self.log_dir, &conversations.path(), &directory.path()].into_iter().enumerate() {
            self.shared.stats.store_bytes[position].set(used_by(dir));
        }
    }

    /// Ends the process if damaged files of the state were found, and other nodes have copies of
    /// it. Until there are copies, the node serves what can still be read.
    fn look_for_damage(&self) -> Result<(), FatalError> {
        if let Some(damaged) = self.shared.damaged_state() {
            return Err(damaged);
        }
        let Some((store, reason)) = self.shared.damage() else { return Ok(()) };
        if self.shared.stats.state_damaged.set(1) == 0 {
            tracing::error!(
                reason,
                "files of the {store} are damaged, and no other node has a copy: some data cannot \
                 be read. Check the disk (`dmesg`, `smartctl`). A node without a \
                 cluster needs a backup"
            );
        }
        Ok(())
    }

    /// Deletes the damaged files of an earlier start: all partitions have caught up without them.
    fn delete_aside(&self) {
        for (files, _) in &self.shared.stores {
            if let Err(error) = files.delete_aside() {
                tracing::warn!(path = %files.aside().display(), %error, "old, damaged files cannot be deleted");
            }
        }
    }

    fn flush(&self, turns: &Turns) -> Result<(), FatalError> {
        let begun = Instant::now();
        let failed = |error: StoreError| FatalError::Flush(error.to_string());
        self.state.flush().map_err(failed)?;
        let durable = (1..=self.shared.partitions)
            .map(|number| Ok((PartitionId(number), self.state.durable_applied(PartitionId(number)).map_err(failed)?)))
            .collect::<Result<_, FatalError>>()?;
        self.shared.stats.state_flushes.inc();
        self.shared.stats.state_flush_time_seconds.inc_by(begun.elapsed().as_secs_f64());
        turns.report(Event::Flushed(durable));
        // Deletes the log entries that earlier flushes have made unnecessary. The next flush
        // deletes those that this one has made unnecessary.
        self.log.purge()?;
        Ok(())
    }
}
