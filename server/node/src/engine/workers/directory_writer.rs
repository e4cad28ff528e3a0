//! Applies the entries of the directory (partition 0), and answers the callers.
//!
//! A revocation or suspension is answered only after every partition has applied its gate
//! (decision "Gates").

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use rove_core::cluster::placement::DIRECTORY;
use rove_core::command::Origin;
use rove_core::directory::{DirectoryEffect, DirectoryError, DirectoryOutcome, DirectoryRead as _};
use rove_core::node::{Applied, DIRECTORY_WRITER, Event, GATES_AT_ONCE};
use rove_core::raft::{Committed, Install};
use rove_core::thin::Holding;
use tokio::sync::mpsc::Receiver;

use super::machine::SqlDirectory;
use super::state_writer::log_halted;
use crate::engine::crash_points::Point;
use crate::engine::error::FatalError;
use crate::engine::handle::Shared;
use crate::engine::sinks::DirectorySink;
use crate::engine::turns::Turns;
use crate::storage::directory::StagedDirectory;

#[derive(Default)]
pub(in crate::engine) struct DirectoryRound {
    pub(in crate::engine) entries: Vec<Committed>,
    /// A staged state to install after the entries.
    pub(in crate::engine) install: Option<(Install, StagedDirectory)>,
}

/// Work for the directory writer, in order.
pub(in crate::engine) enum DirectoryWork {
    Apply(DirectoryRound),
    /// Make the applied state durable, and report its index.
    Checkpoint,
}

pub(in crate::engine) struct DirectoryWriter {
    pub(in crate::engine) shared: Arc<Shared>,
    pub(in crate::engine) directory: SqlDirectory,
    pub(in crate::engine) sink: Arc<dyn DirectorySink>,
    pub(in crate::engine) turns: Arc<Turns>,
    /// Answers that wait for a gate, by the gate's number.
    pub(in crate::engine) gated: BTreeMap<u64, Vec<(Origin, DirectoryOutcome)>>,
    /// Tickets of this node's commands that are applied but not reported yet.
    pub(in crate::engine) answered: Vec<u64>,
    /// Whether this program cannot apply the next entry. Later ones are ignored.
    pub(in crate::engine) halted: bool,
}

/// The bytes of entries at which a transaction ends: some hundred commands. Without a report after
/// each, the node would take a backlog for a slow disk.
const TRANSACTION_BYTES: usize = 64 << 10;

/// Returns the entries of the next transaction, and the rest.
fn split_transaction(entries: &[Committed]) -> (&[Committed], &[Committed]) {
    let mut bytes = 0;
    let last = entries.iter().position(|entry| {
        bytes += entry.data.len();
        bytes >= TRANSACTION_BYTES
    });
    entries.split_at(last.map_or(entries.len(), |last| last + 1))
}

impl DirectoryWriter {
    /// Runs until the driver has ended. Then makes everything durable, unless the node was killed.
    pub(in crate::engine) fn run(mut self, mut work: Receiver<DirectoryWork>) -> Result<(), FatalError> {
        let failed = |error| match error {
            DirectoryError::Corrupt(reason) => FatalError::DirectoryDamaged(reason),
            error => FatalError::Apply { partition: DIRECTORY, message: error.to_string() },
        };
        while let Some(work) = work.blocking_recv() {
            if self.shared.killed.load(Ordering::Acquire) {
                return Ok(());
            }
            match work {
                DirectoryWork::Apply(DirectoryRound { entries, install }) => {
                    // The core needs these reports before that of the install.
                    self.apply_round(&entries).map_err(failed)?;
                    if self.halted {
                        self.turns.report(Event::Halted(DIRECTORY));
                    }
                    let Some((install, staged)) = install else { continue };
                    self.install(staged, &install).map_err(failed)?;
                    self.shared.crash_points.passed(Point::Installed);
                    self.turns.report(Event::Installed {
                        partition: DIRECTORY,
                        state_hash: self.directory.state_hash(),
                        holding: Holding::Whole,
                    });
                }
                DirectoryWork::Checkpoint => {
                    let durable = self.directory.checkpoint().map_err(failed)?;
                    self.turns.report(Event::Checkpointed(durable));
                }
            }
        }
        if !self.shared.killed.load(Ordering::Acquire) {
            // If a reader prevents the checkpoint, the next start replays a few entries.
            self.directory.checkpoint().map_err(failed)?;
        }
        Ok(())
    }

    fn load_hooks(&self) -> Result<(), DirectoryError> {
        self.shared.hooks.send_replace(self.directory.rows().hooks()?);
        Ok(())
    }

    fn load_policy(&self) -> Result<(), DirectoryError> {
        self.shared.policy.stored.send_replace(self.directory.rows().policy()?.into());
        Ok(())
    }

    fn report_outbox(&self) -> Result<(), DirectoryError> {
        let rows = self.directory.rows().outbox(GATES_AT_ONCE)?;
        self.turns.report(Event::Outbox(rows));
        Ok(())
    }

    /// Applies a round, and reports the progress after each transaction.
    fn apply_round(&mut self, mut entries: &[Committed]) -> Result<(), DirectoryError> {
        loop {
            let (transaction, rest) = split_transaction(entries);
            let partitions = self.apply(transaction)?.map(|applied| (DIRECTORY, applied)).into_iter().collect();
            let rounds = usize::from(rest.is_empty());
            self.turns.report(Event::Applied { writer: DIRECTORY_WRITER, rounds, partitions });
            if rest.is_empty() {
                return Ok(());
            }
            entries = rest;
        }
    }

    /// Applies entries. Returns `None` if there are none.
    fn apply(&mut self, entries: &[Committed]) -> Result<Option<Applied>, DirectoryError> {
        if entries.is_empty() || self.halted {
            return Ok(None);
        }
        let mut effects = Vec::new();
        if let Some(reason) = self.directory.apply(entries, &mut effects)? {
            log_halted(DIRECTORY, self.directory.applied() + 1, &reason);
            self.halted = true;
        }
        let applied = entries.iter().take_while(|entry| entry.index <= self.directory.applied());
        let Some(last) = applied.last() else { return Ok(None) };
        self.shared.crash_points.passed(Point::DirectoryApplied);
        self.shared.lease.count_change();
        self.shared.stats.directory_entries_applied.inc_by(entries.len() as u64);
        if effects.contains(&DirectoryEffect::HooksChanged) {
            self.load_hooks()?;
        }
        if effects.contains(&DirectoryEffect::PolicyChanged) {
            self.load_policy()?;
        }
        for effect in &effects {
            self.publish(effect);
        }
        if effects.iter().any(|effect| matches!(effect, DirectoryEffect::OutboxGrew | DirectoryEffect::GatesDone(_))) {
            self.report_outbox()?;
        }
        Ok(Some(Applied {
            index: self.directory.applied(),
            term: last.term,
            state_hash: self.directory.state_hash(),
            answered: std::mem::take(&mut self.answered),
            ..Applied::default()
        }))
    }

    /// Replaces the directory with a staged one. The entries in between were applied on other
    /// nodes, so their effects are derived from the new state.
    fn install(&mut self, staged: StagedDirectory, install: &Install) -> Result<(), DirectoryError> {
        self.directory.install(staged, install)?;
        self.shared.lease.count_change();
        self.count_revocation();
        self.sink.replaced();
        self.load_hooks()?;
        self.load_policy()?;
        let rows = self.directory.rows();
        let mut effects: Vec<DirectoryEffect> = rows.members()?.map(DirectoryEffect::Members).into_iter().collect();
        effects.push(DirectoryEffect::ApplyVersion(rows.meta()?.apply_version));
        for device in self.sink.devices() {
            if !rows.admits(device)? {
                effects.push(DirectoryEffect::DeviceRevoked(device));
            } else if rows.is_displaced(device)? {
                effects.push(DirectoryEffect::PushDisplaced(device));
            }
        }
        let pending = rows.outbox(1)?.first().map_or(u64::MAX, |row| row.number);
        effects.push(DirectoryEffect::GatesDone(pending - 1));
        drop(rows);
        for effect in &effects {
            self.publish(effect);
        }
        self.report_outbox()?;
        self.shared.stats.snapshots_installed.inc();
        tracing::info!(partition = %DIRECTORY, index = install.index, "a snapshot is installed");
        Ok(())
    }

    fn publish(&mut self, effect: &DirectoryEffect) {
        match *effect {
            // These callers wait on other nodes.
            DirectoryEffect::Answer { origin, .. } if origin.node != self.shared.id => {}
            DirectoryEffect::Answer { origin, ref outcome } => {
                self.answered.push(origin.ticket);
                let outcome = outcome.clone();
                match outcome {
                    DirectoryOutcome::Gated { number } => {
                        self.gated.entry(number).or_default().push((origin, outcome));
                    }
                    _ => self.answer(origin, outcome),
                }
            }
            DirectoryEffect::DeviceRevoked(device) => {
                self.count_revocation();
                self.sink.device_revoked(device);
            }
            DirectoryEffect::Members(ref map) => {
                self.shared.members.directory_map.send_replace(Some(Arc::new(map.clone())));
            }
            DirectoryEffect::ApplyVersion(version) => _ = self.shared.apply_version.send_replace(version),
            DirectoryEffect::PushDisplaced(device) => self.sink.push_displaced(device),
            DirectoryEffect::ManyDevices(account) => self.sink.many_devices(account),
            DirectoryEffect::ProfileChanged(account) => self.sink.profile_changed(account),
            DirectoryEffect::AvatarChanged { account, old, new } => self.sink.avatar_changed(account, old, new),
            DirectoryEffect::OutboxGrew | DirectoryEffect::HooksChanged | DirectoryEffect::PolicyChanged => {}
            DirectoryEffect::GatesDone(number) => {
                let later = self.gated.split_off(&(number + 1));
                for (origin, outcome) in std::mem::replace(&mut self.gated, later).into_values().flatten() {
                    self.answer(origin, outcome);
                }
            }
        }
    }

    /// Counts a revocation. This must happen before a session is notified: a session that registers
    /// at the same time sees the new number, and checks its device again.
    fn count_revocation(&self) {
        self.shared.revocations.fetch_add(1, Ordering::AcqRel);
    }

    fn answer(&self, origin: Origin, outcome: DirectoryOutcome) {
        let answered = self.shared.tickets.answer_directory(origin, outcome);
        self.shared.stats.answers.inc_by(u64::from(answered));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transaction_ends_with_the_entry_that_fills_it() {
        let split = |sizes: &[usize]| {
            let entry = |size: &usize| Committed { index: 1, term: 1, data: vec![0; *size].into() };
            let entries: Vec<_> = sizes.iter().map(entry).collect();
            let (transaction, rest) = split_transaction(&entries);
            (transaction.len(), rest.len())
        };
        assert_eq!(split(&[]), (0, 0));
        assert_eq!(split(&[0, 1, 2]), (3, 0));
        assert_eq!(split(&[1, TRANSACTION_BYTES - 1, 1]), (2, 1));
        assert_eq!(split(&[2 * TRANSACTION_BYTES, 1]), (1, 1));
    }
}
