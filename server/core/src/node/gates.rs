//! Delivers the gates of the directory to every other partition (decision "Gates").
//!
//! A *gate* is a decision of the directory that all partitions must follow: a device is revoked, an
//! account is suspended or restored, or there is a new apply version. Most gates block a device or
//! an account, hence the name.
//!
//! The directory keeps its gates in a replicated table, the *directory's outbox*. (A client's
//! outbox is something else.) So every leader of the directory can deliver them from the beginning.
//! A partition applies each gate once. The directory deletes the gates that all partitions have
//! applied.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rove_protocol::ids::{NodeId, PartitionId};

use crate::cluster::life::Life;
use crate::cluster::placement::DIRECTORY;
use crate::command::{ConversationCommand, Envelope, Origin};
use crate::directory::{DirectoryCommand, OutboxRow};

/// The most rows of the outbox that are delivered at once. Gates are rare: an operator's action or
/// a lost phone.
pub const GATES_AT_ONCE: usize = 64;

/// The first ticket of gates, relative to the first number of a [`Life`]. No client waits for a
/// gate. Tickets of clients count up from the first number, and pass the few tickets of gates after
/// six days at a million commands a second.
pub const GATE_TICKETS: u64 = 1 << 39;

/// The gates of the outbox, and the progress of their delivery.
#[derive(Debug)]
pub(super) struct Gates {
    node: NodeId,
    first_ticket: u64,
    next_ticket: u64,
    /// The oldest rows of the outbox.
    pending: Vec<OutboxRow>,
    /// Each partition has its own progress, so that one without a leader does not delay the others.
    partitions: BTreeMap<PartitionId, Progress>,
    /// The command that deletes delivered gates: its ticket, and their number.
    ending: Option<(u64, u64)>,
    delivered: u64,
}

/// The gates that one partition has applied.
#[derive(Debug, Default)]
struct Progress {
    /// The number of the last one.
    done: u64,
    /// The number of the last one that was proposed.
    proposed: u64,
    /// Tickets of proposed gates that are not applied yet.
    unanswered: BTreeSet<u64>,
}

impl Gates {
    pub(super) fn new(node: NodeId, life: Life, pending: Vec<OutboxRow>) -> Self {
        let first_ticket = life.first_number() | GATE_TICKETS;
        let partitions = BTreeMap::new();
        let ending = None;
        Self { node, first_ticket, next_ticket: first_ticket, pending, partitions, ending, delivered: 0 }
    }

    /// Returns whether a command with this ticket was proposed here.
    fn has_proposed(&self, ticket: u64) -> bool {
        (self.first_ticket..self.next_ticket).contains(&ticket)
    }

    /// Replaces the oldest rows of the outbox.
    pub(super) fn set_pending(&mut self, pending: Vec<OutboxRow>) {
        self.pending = pending;
    }

    /// Returns the number of gates that this node has delivered to every partition.
    pub(super) fn delivered(&self) -> u64 {
        self.delivered
    }

    /// Returns the commands to propose now. `leads`: this node leads the directory. `partitions`
    /// are all partitions, each with whether it accepts commands.
    pub(super) fn next(
        &mut self,
        leads: bool,
        partitions: impl Iterator<Item = (PartitionId, bool)>,
    ) -> Vec<(PartitionId, Envelope)> {
        let mut commands = Vec::new();
        let mut done_by_all = u64::MAX;
        if self.pending.is_empty() {
            return commands;
        }
        let pending = std::mem::take(&mut self.pending);
        for (partition, open) in partitions.filter(|(partition, _)| *partition != DIRECTORY) {
            let mut progress = self.partitions.remove(&partition).unwrap_or_default();
            if leads && open && progress.unanswered.is_empty() {
                for row in pending.iter().filter(|row| row.number > progress.done) {
                    let command = ConversationCommand::Gate { number: row.number, gate: row.gate };
                    let envelope = self.envelope(command.encode().into());
                    progress.proposed = row.number;
                    progress.unanswered.insert(envelope.origin.ticket);
                    commands.push((partition, envelope));
                }
            }
            done_by_all = done_by_all.min(progress.done);
            self.partitions.insert(partition, progress);
        }
        let done = pending.iter().take_while(|row| row.number <= done_by_all);
        if self.ending.is_none()
            && let Some(last) = done.clone().last()
        {
            let envelope = self.envelope(DirectoryCommand::GateDone { number: last.number }.encode().into());
            self.ending = Some((envelope.origin.ticket, done.count() as u64));
            commands.push((DIRECTORY, envelope));
        }
        self.pending = pending;
        commands
    }

    fn envelope(&mut self, command: Bytes) -> Envelope {
        let ticket = self.next_ticket;
        self.next_ticket += 1;
        Envelope { origin: Origin { node: self.node, ticket }, command }
    }

    /// Notes that a command is applied. Returns whether it belongs to a gate.
    pub(super) fn answered(&mut self, ticket: u64) -> bool {
        let is_gate = self.has_proposed(ticket);
        if is_gate {
            if let Some((_, gates)) = self.ending.take_if(|(ending, _)| *ending == ticket) {
                self.delivered += gates;
            }
            for progress in self.partitions.values_mut() {
                if progress.unanswered.remove(&ticket) && progress.unanswered.is_empty() {
                    progress.done = progress.proposed;
                }
            }
        }
        is_gate
    }

    /// Notes that the outcome of a command is unknown. Returns whether it belongs to a gate. If so,
    /// the gates of its partition are delivered again.
    pub(super) fn gave_up(&mut self, ticket: u64) -> bool {
        let is_gate = self.has_proposed(ticket);
        if is_gate {
            self.ending.take_if(|(ending, _)| *ending == ticket);
            let of_gate = |progress: &&mut Progress| progress.unanswered.contains(&ticket);
            self.partitions.values_mut().filter(of_gate).for_each(|progress| progress.unanswered.clear());
        }
        is_gate
    }
}

#[cfg(test)]
mod tests {
    use rove_protocol::ids::DeviceId;

    use super::*;
    use crate::command::Gate;

    const PARTITIONS: [PartitionId; 3] = [DIRECTORY, PartitionId(1), PartitionId(2)];

    fn row(number: u64) -> OutboxRow {
        OutboxRow { number, gate: Gate::DeviceRevoked(DeviceId(number)) }
    }

    fn gates(numbers: &[u64]) -> Gates {
        Gates::new(NodeId(1), Life::new(0, 1), numbers.iter().copied().map(row).collect())
    }

    fn next(gates: &mut Gates, leads: bool) -> Vec<(PartitionId, u64)> {
        next_with(gates, leads, |_| true)
    }

    fn next_with(gates: &mut Gates, leads: bool, open: impl Fn(PartitionId) -> bool) -> Vec<(PartitionId, u64)> {
        let commands = gates.next(leads, PARTITIONS.into_iter().map(|partition| (partition, open(partition))));
        commands.into_iter().map(|(partition, envelope)| (partition, envelope.origin.ticket)).collect()
    }

    #[test]
    fn a_gate_is_done_when_every_partition_has_applied_it() {
        let mut gates = gates(&[4, 5]);
        assert_eq!(next(&mut gates, false), []);
        let sent = next(&mut gates, true);
        let partitions: Vec<u16> = sent.iter().map(|(partition, _)| partition.0).collect();
        assert_eq!(partitions, [1, 1, 2, 2]);
        for (_, ticket) in &sent {
            assert_eq!(next(&mut gates, true), []);
            gates.answered(*ticket);
        }
        let end = next(&mut gates, false);
        assert_eq!(end[0].0, DIRECTORY);
        gates.set_pending(Vec::new());
        gates.answered(end[0].1);
        assert_eq!((next(&mut gates, true), gates.delivered()), (vec![], 2));
    }

    #[test]
    fn a_gate_with_an_unknown_outcome_is_delivered_with_new_tickets() {
        let mut gates = gates(&[4]);
        let sent = next(&mut gates, true);
        gates.answered(sent[0].1);
        // Neither ticket belongs to a gate, although a client's ticket may have counted up so far.
        assert!(gates.gave_up(sent[1].1) && !gates.gave_up(7) && !gates.gave_up(sent[1].1 + 1));
        let again = next(&mut gates, true);
        assert!(again.len() == 1 && again[0].0 == sent[1].0 && again[0].1 > sent[1].1, "{again:?}");
        // Too late: the gate was proposed again.
        gates.answered(sent[1].1);
        assert_eq!(next(&mut gates, true), []);
    }

    #[test]
    fn a_partition_without_a_leader_delays_only_its_own_gates() {
        let mut gates = gates(&[4]);
        let only = |partition: u16| move |other: PartitionId| other.0 == partition;
        let first = next_with(&mut gates, true, only(1));
        assert_eq!(first.len(), 1);
        gates.answered(first[0].1);
        gates.set_pending([4, 5].map(row).into());
        let second = next_with(&mut gates, true, only(1));
        assert_eq!(second.len(), 1, "the next gate does not wait for partition 2");
        gates.answered(second[0].1);
        assert_eq!(next_with(&mut gates, true, only(1)), [], "the directory keeps both");
        let late = next_with(&mut gates, true, only(2));
        assert_eq!(late.iter().map(|(partition, _)| partition.0).collect::<Vec<_>>(), [2, 2]);
        for (_, ticket) in late {
            assert!(gates.answered(ticket));
        }
        assert_eq!(next(&mut gates, true)[0].0, DIRECTORY);
    }
}
