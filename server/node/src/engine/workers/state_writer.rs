//! Applies committed entries to the conversation state.
//!
//! A state writer takes all waiting [rounds](rove_core::node) together, up to [`MAX_CHANGES`]. It:
//!
//! 1. applies their entries in memory;
//! 2. writes all changed rows to RocksDB at once;
//! 3. answers the callers, and publishes the effects;
//! 4. reports the progress to the core.
//!
//! For a [thin replica](rove_core::thin), it takes the rows and the effects from results instead.

use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use crossbeam_channel::Sender;
use rove_core::command::{ConversationOutcome, Effect};
use rove_core::conversation::read;
use rove_core::node::{Event, writer_of};
use rove_core::raft::{Committed, Install};
use rove_core::store::{StateStore as _, WriteBatch};
use rove_core::thin::{Copier, Holding, Work};
use rove_protocol::ids::PartitionId;
use tokio::sync::mpsc;

use super::machine::Applier;
use crate::engine::crash_points::Point;
use crate::engine::error::FatalError;
use crate::engine::handle::Shared;
use crate::engine::sinks::EffectSink;
use crate::engine::turns::Turns;
use crate::storage::state::{Staging, StateDb};

/// The number of rows and effects at which a write begins: about 1,300 posts. The row of a busy
/// conversation is written once for many posts. Larger writes gain nothing more, and delay the
/// answers. They also delay the report, without which the node takes a backlog for a slow disk.
const MAX_CHANGES: usize = 4_096;

/// Committed entries of any partitions, in the order of each log.
#[derive(Default)]
pub(in crate::engine) struct StateRound {
    pub(in crate::engine) entries: Vec<(PartitionId, Vec<Committed>)>,
    pub(in crate::engine) copies: Vec<(PartitionId, Work)>,
    /// Staged states to install after both.
    pub(in crate::engine) installs: Vec<(Install, Staging)>,
    pub(in crate::engine) keeps_results: bool,
}

/// One of the state writers. Each has its own partitions, and shares only the store with the
/// others.
pub(in crate::engine) struct StateWriter {
    pub(in crate::engine) shared: Arc<Shared>,
    pub(in crate::engine) state: Arc<StateDb>,
    /// The number of this writer, from 1, and the number of all writers.
    pub(in crate::engine) number: usize,
    pub(in crate::engine) of: usize,
    /// In the order of their partitions.
    pub(in crate::engine) appliers: Vec<Applier>,
    pub(in crate::engine) sink: Arc<dyn EffectSink>,
    /// Partitions whose state was replaced. Another thread frees the disk space of the old state.
    pub(in crate::engine) reclaims: Sender<PartitionId>,
    pub(in crate::engine) unreported: Unreported,
}

/// The work of a writer since its last report.
#[derive(Default)]
pub(in crate::engine) struct Unreported {
    since: Option<Instant>,
    changes: usize,
    finished_rounds: usize,
    halted: Vec<PartitionId>,
}

/// Logs that this program cannot apply an entry.
pub(super) fn log_halted(partition: PartitionId, index: u64, reason: &str) {
    tracing::error!(
        %partition, index, reason,
        "this program cannot apply an entry of the log: the partition accepts no commands on this \
         node, and the others continue. Install a newer release, which continues with this entry, \
         and report a bug if there is none"
    );
}

impl StateWriter {
    /// Divides the partitions of this writer among several writers.
    pub(in crate::engine) fn divide(self, writers: usize) -> Vec<Self> {
        let part = |number| Self {
            shared: Arc::clone(&self.shared),
            state: Arc::clone(&self.state),
            number,
            of: writers,
            appliers: Vec::new(),
            sink: Arc::clone(&self.sink),
            reclaims: self.reclaims.clone(),
            unreported: Unreported::default(),
        };
        let mut divided: Vec<Self> = (1..=writers).map(part).collect();
        for applier in self.appliers {
            divided[writer_of(applier.partition, writers) - 1].appliers.push(applier);
        }
        divided
    }

    /// Runs until the driver has ended. Then flushes the state, unless the node was killed.
    pub(in crate::engine) fn run(
        mut self,
        mut rounds: mpsc::Receiver<StateRound>,
        turns: &Turns,
    ) -> Result<(), FatalError> {
        while let Some(round) = self.next_round(&mut rounds, turns)? {
            if self.shared.killed.load(Ordering::Acquire) {
                return Ok(());
            }
            for (partition, entries) in &round.entries {
                for entry in entries {
                    self.step(turns, |writer| writer.apply(*partition, entry, round.keeps_results))?;
                }
            }
            for (partition, work) in &round.copies {
                self.step(turns, |writer| writer.copy(*partition, work))?;
            }
            for (install, staging) in &round.installs {
                // The core needs this report before that of the install.
                self.write_and_report(turns)?;
                let (state_hash, holding) = self.install(install, staging)?;
                self.shared.crash_points.passed(Point::Installed);
                turns.report(Event::Installed { partition: staging.partition(), state_hash, holding });
            }
            self.unreported.finished_rounds += 1;
        }
        if !self.shared.killed.load(Ordering::Acquire) {
            self.state.flush().map_err(|error| FatalError::Flush(error.to_string()))?;
        }
        Ok(())
    }

    /// Returns the next round. Finishes the earlier ones before it waits.
    fn next_round(
        &mut self,
        rounds: &mut mpsc::Receiver<StateRound>,
        turns: &Turns,
    ) -> Result<Option<StateRound>, FatalError> {
        if let Ok(round) = rounds.try_recv() {
            return Ok(Some(round));
        }
        if self.unreported.finished_rounds > 0 {
            self.write_and_report(turns)?;
        }
        Ok(rounds.blocking_recv())
    }

    /// Does a part of a round, which returns its number of changes. Writes if there are enough.
    fn step(
        &mut self,
        turns: &Turns,
        work: impl FnOnce(&mut Self) -> Result<usize, FatalError>,
    ) -> Result<(), FatalError> {
        self.unreported.since.get_or_insert_with(Instant::now);
        self.unreported.changes += work(self)?;
        if self.unreported.changes >= MAX_CHANGES {
            self.write_and_report(turns)?;
        }
        Ok(())
    }

    /// Writes all changes, and reports the progress of each partition that has changed.
    fn write_and_report(&mut self, turns: &Turns) -> Result<(), FatalError> {
        self.write_out()?;
        let Unreported { since, finished_rounds, halted, .. } = std::mem::take(&mut self.unreported);
        let news = self.appliers.iter_mut().filter(|applier| applier.has_news());
        let partitions = news.map(|applier| (applier.partition, applier.report())).collect();
        if let Some(took) = since.as_ref().map(Instant::elapsed) {
            self.shared.stats.apply_time_seconds.inc_by(took.as_secs_f64());
            self.shared.stats.apply_duration_seconds.observe(took);
            self.shared.stats.delays.note(rove_core::delays::Slow::Apply, took);
        }
        turns.report(Event::Applied { writer: self.number, partitions, rounds: finished_rounds });
        for partition in halted {
            turns.report(Event::Halted(partition));
        }
        Ok(())
    }

    /// Replaces a partition's state with a staged one, durably, and resets its subscribers. Returns
    /// the hash of the state, and its holding.
    fn install(&mut self, install: &Install, staging: &Staging) -> Result<(u64, Holding), FatalError> {
        let partition = staging.partition();
        let failed = |message| FatalError::Apply { partition, message };
        self.state.install(staging, install).map_err(|error| failed(error.to_string()))?;
        let applier = Applier::load(self.state.as_ref(), partition, self.shared.applies);
        let mut applier = applier.map_err(|error| failed(error.to_string()))?;
        applier.term = install.term;
        let hash = applier.state_hash();
        let holding = applier.holding();
        let row = read::partition(self.state.as_ref(), partition).map_err(|error| failed(error.to_string()))?;
        let position = self.appliers.iter_mut().find(|applier| applier.partition == partition);
        *position.ok_or_else(|| failed("there is no such partition".to_owned()))? = applier;
        self.sink.reset(partition, row.map_or(0, |row| row.last_hi));
        self.shared.listeners.reset();
        self.shared.stats.snapshots_installed.inc();
        tracing::info!(%partition, index = install.index, %holding, "a snapshot is installed");
        // The channel has room for every partition. If it is full, the space is freed after the
        // next install.
        let _ = self.reclaims.try_send(partition);
        Ok((hash, holding))
    }

    /// Applies an entry in memory. Returns the number of rows and effects that it adds to the next
    /// write.
    fn apply(&mut self, partition: PartitionId, entry: &Committed, keeps_results: bool) -> Result<usize, FatalError> {
        let position = self.position(partition)?;
        let applier = &mut self.appliers[position];
        if applier.halted {
            return Ok(0);
        }
        applier.keeps_result |= keeps_results;
        let changes = |applier: &Applier| applier.machine.pending_rows() + applier.effects.len();
        let before = changes(applier);
        let applied = applier.apply(self.state.as_ref(), self.shared.applies, entry);
        if let Some(reason) = applied.map_err(|error| FatalError::Apply { partition, message: error.to_string() })? {
            log_halted(partition, entry.index, &reason);
            self.unreported.halted.push(partition);
        }
        self.shared.stats.log_entries_applied.inc();
        Ok(changes(applier).saturating_sub(before))
    }

    fn position(&self, partition: PartitionId) -> Result<usize, FatalError> {
        let position = Some(usize::from(partition.0).wrapping_sub(1) / self.of).filter(|at| *at < self.appliers.len());
        position.ok_or_else(|| FatalError::Apply { partition, message: "there is no such partition".to_owned() })
    }

    /// Does the work of a replica that is not whole. Returns the number of rows that it adds to the
    /// next write.
    fn copy(&mut self, partition: PartitionId, work: &Work) -> Result<usize, FatalError> {
        let failed = |error: &dyn Display| FatalError::Apply { partition, message: error.to_string() };
        let position = self.position(partition)?;
        let state = Arc::clone(&self.state);
        let versions = self.shared.applies;
        if *work == Work::Thin {
            self.write_out()?;
        }
        let applier = &mut self.appliers[position];
        if applier.halted {
            return Ok(0);
        }
        let before = applier.holding();
        let copier = applier.copier.take().map_or_else(|| Copier::load(state.as_ref(), partition, versions), Ok);
        let mut change = match applier.copier.insert(copier.map_err(|error| failed(&error))?).take(work) {
            Ok(change) => change,
            Err(error) => {
                log_halted(partition, applier.applied() + 1, &error.to_string());
                applier.halted = true;
                self.unreported.halted.push(partition);
                return Ok(0);
            }
        };
        if let Work::Result { term, .. } = work {
            applier.term = *term;
        }
        state.remember(&change.events);
        self.shared.stats.posts_copied.inc_by(posts(&change.effects));
        applier.effects.append(&mut change.effects);
        applier.held = change.holding.or(applier.held);
        let rows = change.batch.ops.len();
        let holding = applier.holding();
        if change.drops_history {
            state.drop_history(partition, &change.batch).map_err(|error| failed(&error))?;
            // The channel has room for every partition.
            _ = self.reclaims.try_send(partition);
        } else {
            applier.copied.ops.append(&mut change.batch.ops);
        }
        if holding == Holding::Whole {
            self.write_out()?;
            state.use_history(partition).map_err(|error| failed(&error))?;
            self.appliers[position].resume(&state, versions).map_err(|error| failed(&error))?;
        }
        if holding != before {
            tracing::info!(%partition, "the replica is {holding}");
        }
        Ok(rows)
    }

    /// Writes all pending changes, then answers the callers, then publishes the effects.
    fn write_out(&mut self) -> Result<(), FatalError> {
        let mut batch = WriteBatch::default();
        self.appliers.iter_mut().for_each(|applier| applier.take(&mut batch));
        if batch.is_empty() {
            return Ok(());
        }
        let partition = self.appliers.first().map_or(PartitionId(0), |applier| applier.partition);
        self.state.write(&batch).map_err(|error| FatalError::Apply { partition, message: error.to_string() })?;
        let effects = self.appliers.iter().map(|applier| (applier.partition, &applier.effects[..]));
        self.state.access_changes().of_write(&batch, effects);
        self.shared.stats.apply_rounds.inc();
        self.shared.crash_points.passed(Point::Applied);
        for applier in &mut self.appliers {
            if !applier.effects.is_empty() {
                answer(&self.shared, &applier.effects, &mut applier.answered);
                if applier.effects.contains(&Effect::Purged) {
                    self.shared.purged.store(true, Ordering::Release);
                }
                self.sink.publish(applier.partition, &applier.effects);
                self.shared.listeners.publish(applier.partition, &applier.effects);
                applier.effects.clear();
            }
        }
        Ok(())
    }
}

fn posts(effects: &[Effect]) -> u64 {
    let is_post = |effect: &&Effect| matches!(effect, Effect::Answer { outcome: ConversationOutcome::Posted(_), .. });
    effects.iter().filter(is_post).count() as u64
}

/// Answers the callers on this node, and appends the tickets of its commands to `answered`.
fn answer(shared: &Shared, effects: &[Effect], answered: &mut Vec<u64>) {
    // Counted before the answers, so that a caller with an answer also finds it in the metrics.
    shared.stats.posts_applied.inc_by(posts(effects));
    shared
        .stats
        .events_applied
        .inc_by(effects.iter().filter(|effect| matches!(effect, Effect::Event { .. })).count() as u64);
    let mut answers = 0;
    for effect in effects {
        if let Effect::Answer { origin, outcome } = effect
            && origin.node == shared.id
        {
            answered.push(origin.ticket);
            answers += u64::from(shared.tickets.answer_conversation(*origin, outcome.clone()));
        }
    }
    shared.stats.answers.inc_by(answers);
}
