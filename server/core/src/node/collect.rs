//! Collects the work of all partitions into rounds.

use rove_protocol::ids::PartitionId;

use super::{Action, Node, writer_of};
use crate::cluster::placement::DIRECTORY;
use crate::partition::PartitionOutputs;
use crate::thin::Holding;

impl Node {
    /// Collects the work of all partitions. Messages are sent at once. Work for a writer that is
    /// full waits in the next round of that writer, and no other writer waits for it.
    pub(super) fn collect(&mut self) {
        self.deliver_gates();
        // A partition has no work while a snapshot replaces its state.
        let all = self.partitions.iter().filter(|(_, one)| one.touched).map(|(partition, _)| *partition);
        let asked: Vec<PartitionId> = all.filter(|partition| !self.snapshots.is_installing(*partition)).collect();
        for partition in asked {
            // New entries would only wait. Proposals gather instead, and batches grow.
            let writer = writer_of(partition, self.config.writers);
            // But the followers alone are a majority, so they must not wait for a slow log.
            let has_room = !self.rounds.is_log_full() || self.rounds.is_log_late(self.now.clock);
            let proposes = has_room && !self.rounds.is_full(writer);
            let ahead_ms = if partition == DIRECTORY { 0 } else { self.now.dates_ahead_ms };
            let time_ms = if proposes { self.now.time_ms.map(|time_ms| time_ms + ahead_ms) } else { None };
            let Some(one) = self.partitions.get_mut(&partition) else { continue };
            let mut outputs = PartitionOutputs::default();
            let asked = loop {
                match one.partition.outputs(time_ms, &mut outputs) {
                    Ok(true) => {}
                    Ok(false) => break Ok(()),
                    Err(reason) => break Err(reason),
                }
            };
            // Commands may still wait: for room, for the time, or for their way to a new leader.
            one.touched = time_ms.is_none() || outputs.leadership_changed;
            if let Err(reason) = asked {
                return self.fail(partition, reason);
            }
            let is_whole = one.history.holding == Holding::Whole;
            self.take(partition, writer, outputs);
            if !is_whole {
                self.collect_thin(partition);
            }
        }
        let mailed = self.coalescer.take().into_iter().map(|(to, messages)| Action::SendRaft { to, messages });
        self.actions.extend(mailed);
        self.hand_out();
    }

    /// Sorts the outputs of one partition into rounds and actions.
    fn take(&mut self, partition: PartitionId, writer: usize, outputs: PartitionOutputs) {
        for to in outputs.snapshots_wanted {
            self.want_snapshot(partition, to);
        }
        self.actions.extend(outputs.fetch.map(|entries| Action::ReadLog { partition, entries }));
        let apply = &mut self.apply[writer];
        let persists = outputs.persists.into_iter().map(|persist| (partition, persist));
        if let Some(install) = outputs.install {
            self.snapshots.install(partition, persists.collect());
            apply.installs.push((partition, install));
        } else {
            self.log.persists.extend(persists);
        }
        apply.installs.extend(outputs.copy.map(|copy| (partition, copy)));
        if !outputs.committed.is_empty() {
            let bytes = outputs.committed.iter().map(|entry| entry.data.len() as u64).sum();
            if partition != DIRECTORY {
                self.flushes.unflushed += bytes;
            }
            if let (Some(one), Some(last)) = (self.partitions.get_mut(&partition), outputs.committed.last()) {
                one.unapplied.push(last.index, bytes);
            }
            apply.entries.push((partition, outputs.committed));
        }
        for (to, message) in outputs.messages {
            self.coalescer.add(to, partition, message);
        }
        let actions = &mut self.actions;
        actions.extend(outputs.forwards.into_iter().map(|(to, forward)| Action::SendForward { to, forward }));
        actions.extend(outputs.acks.into_iter().map(|(to, ack)| Action::SendForwardAck { to, ack }));
        actions.extend(outputs.reads.into_iter().map(|(id, current)| Action::ReadDone { id, current }));
        let mut envelopes = outputs.given_up;
        envelopes.retain(|envelope| !self.gates.gave_up(envelope.origin.ticket));
        if !envelopes.is_empty() {
            actions.push_back(Action::GiveUp { partition, envelopes });
        }
        self.entries_proposed += outputs.proposed;
        let Some(one) = self.partitions.get_mut(&partition) else { return };
        if outputs.leadership_changed {
            actions.push_back(Action::LeaderChanged { partition, leader: one.partition.leadership() });
        }
        let open = one.partition.is_open();
        if std::mem::replace(&mut one.open, open) != open {
            actions.push_back(Action::Open { partition, open });
        }
    }

    /// Hands a round to each writer that has work and room.
    fn hand_out(&mut self) {
        if !self.log.is_empty() && self.rounds.takes_log_round(self.pace.sync()) {
            let log = std::mem::take(&mut self.log);
            self.rounds.write_log(&log, self.now.clock);
            self.actions.push_back(Action::WriteLog(log));
        }
        for (writer, round) in self.apply.iter_mut().enumerate() {
            if !round.is_empty() && self.rounds.begin(writer, self.now.clock) {
                round.keeps_results = self.spread.keeps_results();
                self.actions.push_back(Action::Apply { writer, round: std::mem::take(round) });
            }
        }
    }
}
