//! The work of a writer for a replica that is not whole: results, chunks, and the deletion of the
//! history. A node can crash before and after each step.

use rove_core::apply_version::ApplyVersions;
use rove_core::command::Effect;
use rove_core::conversation::history;
use rove_core::node::Applied;
use rove_core::store::{StateRead as _, WriteBatch};
use rove_core::thin::{Change, Copier, Holding, Work};
use rove_protocol::ids::PartitionId;

use super::engine::Served;
use super::machine::Machine;
use super::{Context, Node, Running};
use crate::bugs::Bug;
use crate::faults::Fault;

impl Running {
    /// Returns what the real copier makes of the work, with the deletion of the history in its
    /// batch.
    fn run_copier(&mut self, partition: PartitionId, mut work: Work, context: &Context<'_>) -> Served<Change> {
        let machine = self.machines.get_mut(&partition).ok_or("there is no such partition")?;
        if work == Work::Thin && machine.holding() == Holding::Whole {
            *machine = Machine::Copies(Box::new(Copier::load(&self.store, partition, ApplyVersions::THIS)?));
        }
        let Machine::Copies(copier) = machine else { return Err("a whole replica gets a result or a chunk".into()) };
        if let (Work::Result { result, .. }, Some(Bug::OverlapPublished)) = (&mut work, context.bug) {
            result.after = copier.applied();
        }
        let mut change = copier.take(&work)?;
        if matches!(work, Work::Chunk(_)) && context.bug == Some(Bug::ChunkOverNewerRows) && !change.batch.is_empty() {
            change.batch.ops.append(&mut self.thin.planted.chunk.ops);
        }
        if change.drops_history {
            let mut batch = WriteBatch::default();
            for (from, to) in history::ranges(partition) {
                self.store.scan(&from, &to, false, &mut |key, _| {
                    batch.delete(key.to_vec());
                    true
                })?;
            }
            batch.ops.append(&mut change.batch.ops);
            change.batch = batch;
        }
        Ok(change)
    }
}

impl Node {
    /// Does one work, and returns its report. `None` if the node crashes instead.
    pub(super) fn copy(
        &mut self,
        partition: PartitionId,
        work: Work,
        context: &mut Context<'_>,
    ) -> Served<Option<Applied>> {
        let (term, step) = match work {
            Work::Result { term, .. } => (term, None),
            Work::Thin => (0, Some(Fault::CrashInThinning)),
            Work::Fill | Work::Chunk(_) => (0, Some(Fault::CrashInFilling)),
        };
        if self.may_crash_at(step, 60, context)? {
            return Ok(None);
        }
        let Some(running) = &mut self.running else { return Ok(None) };
        let after = running.applied(partition);
        let before = running.holding(partition);
        let Change { events, batch, effects, holding, .. } = running.run_copier(partition, work, context)?;
        running.thin.recent.write(&events);
        running.write_rows(&batch, context)?;
        running.unflushed.push(batch);
        // A filled replica counts as whole only when it is durable.
        if holding != Some(Holding::Whole) {
            running.record_rows(partition, context);
        }
        // The steps that change the holding are the rare ones.
        if self.may_crash_at(step, if holding == Some(before) { 60 } else { 500 }, context)? {
            return Ok(None);
        }
        if holding == Some(Holding::Whole) {
            self.flush()?;
        }
        let Some(running) = &mut self.running else { return Ok(None) };
        match (before, holding) {
            (_, Some(Holding::Whole)) => {
                running.thin.recent.forget(partition);
                running.machines.insert(partition, Machine::load(&running.store, partition)?);
                running.record_rows(partition, context);
                if !running.map.spread {
                    context.fired.count(Fault::UndoSpread);
                }
            }
            (Holding::Whole, _) => context.fired.count(Fault::Spread),
            (Holding::Filling, _) if effects.iter().any(|effect| matches!(effect, Effect::Erased { .. })) => {
                context.fired.count(Fault::Deletions);
            }
            _ => {}
        }
        let answered = running.publish(partition, after, effects, context)?;
        let index = running.applied(partition);
        let state_hash = running.state_hash(partition);
        Ok(Some(Applied { index, term, state_hash, answered, results: Vec::new(), holding }))
    }

    /// Returns whether the node crashes now, which it does in `permille` of 1,000 cases if it is to
    /// crash at this step. The store may have flushed by itself.
    fn may_crash_at(&mut self, step: Option<Fault>, permille: u64, context: &mut Context<'_>) -> Served<bool> {
        let Some(step) = step.filter(|step| self.crash_at == Some(*step) && context.rng.chance(permille)) else {
            return Ok(false);
        };
        if context.rng.chance(500) {
            self.flush()?;
        }
        Ok(self.crashes_at(step, context))
    }
}
