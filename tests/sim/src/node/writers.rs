//! The writers of the state. Each carries out its rounds one after the other, with random delays.

use std::collections::VecDeque;

use rove_core::cluster::placement::DIRECTORY;
use rove_core::node::{Applied, ApplyRound, DIRECTORY_WRITER, Event, ROUNDS};
use rove_core::raft::Install;
use rove_protocol::ids::PartitionId;

use super::engine::Served;
use super::{Context, Node, NodeEvent, Running};
use crate::faults::Fault;

enum Work {
    Apply(ApplyRound),
    /// Make the directory durable.
    Checkpoint,
}

#[derive(Default)]
pub(super) struct Writer {
    queue: VecDeque<Work>,
    /// The writer is working, or will start soon.
    busy: bool,
    /// The number of works in the queue that a slow store has delayed already.
    delayed: usize,
    /// The state that is being installed. It belongs to the first round in the queue.
    installing: Option<(PartitionId, Install)>,
}

impl Writer {
    pub(super) fn is_busy(&self) -> bool {
        self.busy
    }

    pub(super) fn is_full(&self) -> bool {
        self.queue.len() >= ROUNDS
    }

    pub(super) fn installing(&self) -> Option<&(PartitionId, Install)> {
        self.installing.as_ref()
    }
}

impl Running {
    pub(super) fn apply_later(&mut self, writer: usize, round: ApplyRound, context: &mut Context<'_>) {
        self.work_later(writer, Work::Apply(round), context);
    }

    pub(super) fn checkpoint_later(&mut self, context: &mut Context<'_>) {
        self.work_later(DIRECTORY_WRITER, Work::Checkpoint, context);
    }

    fn work_later(&mut self, writer: usize, work: Work, context: &mut Context<'_>) {
        self.writers[writer].queue.push_back(work);
        self.wake_writer(writer, context);
    }

    /// Schedules a writer that has work and is idle.
    fn wake_writer(&mut self, number: usize, context: &mut Context<'_>) {
        let writer = &mut self.writers[number];
        if !writer.busy && !writer.queue.is_empty() {
            writer.busy = true;
            let delay_us = context.rng.between(20, 2_000);
            context.after(delay_us, NodeEvent::Write(number));
        }
    }

    /// Applies the entries of a round. Returns the new position of each partition.
    fn apply(&mut self, round: &mut ApplyRound, context: &mut Context<'_>) -> Served<Vec<(PartitionId, Applied)>> {
        let mut partitions = Vec::new();
        if context.plan.is_spread {
            // One write for several batches, as in the server. So the results of two nodes overlap.
            round.entries.dedup_by(|next, first| {
                next.0 == first.0 && {
                    first.1.append(&mut next.1);
                    true
                }
            });
        } else if round.keeps_results {
            return Err("a cluster that is never spread keeps results".into());
        }
        for (partition, entries) in std::mem::take(&mut round.entries) {
            if self.halted.contains(&partition) {
                continue;
            }
            let applied = if partition == DIRECTORY {
                self.apply_directory(entries, context)?
            } else {
                self.apply_conversations(partition, entries, round.keeps_results, context)?
            };
            partitions.push((partition, applied));
        }
        Ok(partitions)
    }

    /// Ends the installation of a state, and starts the next one.
    pub(super) fn installed(&mut self, partition: PartitionId, context: &mut Context<'_>) {
        let number = self.core.writer_of(partition);
        let state_hash = self.state_hash(partition);
        let holding = self.holding(partition);
        self.notify_core(Event::Installed { partition, state_hash, holding });
        self.writers[number].installing = None;
        self.next_install(number, context);
    }

    /// Starts the next installation of the first round, or ends that round.
    fn next_install(&mut self, number: usize, context: &mut Context<'_>) {
        let writer = &mut self.writers[number];
        let Some(Work::Apply(round)) = writer.queue.front_mut() else { return };
        if let Some((partition, install)) = round.installs.pop() {
            writer.installing = Some((partition, install));
            Self::install_later(partition, context);
            return;
        }
        writer.queue.pop_front();
        writer.busy = false;
        self.notify_core(Event::Applied { writer: number, rounds: 1, partitions: Vec::new() });
        self.wake_writer(number, context);
    }
}

impl Node {
    /// Does the first work in the queue of a writer.
    pub(super) fn write(&mut self, number: usize, context: &mut Context<'_>) -> Served {
        let Some(running) = &mut self.running else { return Ok(()) };
        let writer = &mut running.writers[number];
        if self.slow_store == Some(number) && writer.delayed == 0 {
            // The server writes all waiting rounds at once. That matters where a run measures time.
            writer.delayed = if context.plan.faults.has(Fault::Lasting) { writer.queue.len().max(1) } else { 1 };
            context.fired.count(Fault::SlowStore);
            let delay_us = context.rng.between(50, 1_500) * 1_000;
            context.after(delay_us, NodeEvent::Write(number));
            return Ok(());
        }
        writer.delayed = writer.delayed.saturating_sub(1);
        let partitions = match writer.queue.pop_front() {
            Some(Work::Apply(mut round)) => {
                let copied = round.copies.iter().map(|(partition, _)| *partition);
                let next =
                    round.entries.iter().map(|(partition, _)| *partition).chain(copied).find(|next| *next != DIRECTORY);
                if let Some(partition) = next
                    && std::mem::take(&mut self.halts)
                {
                    context.fired.count(Fault::NewerEntry);
                    running.halted.insert(partition);
                    running.notify_core(Event::Halted(partition));
                }
                let mut partitions = running.apply(&mut round, context)?;
                let mut copies = std::mem::take(&mut round.copies);
                copies.retain(|(partition, _)| !running.halted.contains(partition));
                // The round ends after its installations, which follow one after the other.
                running.writers[number].queue.push_front(Work::Apply(round));
                for (partition, work) in copies {
                    let Some(applied) = self.copy(partition, work, context)? else { return Ok(()) };
                    partitions.push((partition, applied));
                }
                partitions
            }
            Some(Work::Checkpoint) => {
                self.data.checkpoint = running.directory.clone();
                let durable = running.machines.get(&DIRECTORY).map(super::Machine::applied);
                running.notify_core(Event::Checkpointed(durable));
                running.writers[number].busy = false;
                running.wake_writer(number, context);
                return Ok(());
            }
            None => return Ok(()),
        };
        let Some(running) = &mut self.running else { return Ok(()) };
        running.notify_core(Event::Applied { writer: number, rounds: 0, partitions });
        running.next_install(number, context);
        Ok(())
    }
}
