//! Commands, reads and timers for the sessions of a node. This replaces the server's `engine/` and
//! its async runtime: where the server awaits a result, the simulation passes a continuation.

use std::collections::BTreeMap;

use rove_core::command::{ConversationOutcome, Envelope, Origin};
use rove_core::conversation::{ReadError, read};
use rove_core::directory::DirectoryOutcome;
use rove_core::node::{Event, Status};
use rove_core::raft::ReplicaRole;
use rove_protocol::ids::{ConversationId, PartitionId};
use rove_protocol::registry::ErrorCode;

use super::history::StateView;
use super::{Action, Context, HANG_US, NodeEvent, Running};
use crate::bugs::Bug;
use crate::faults::Fault;
use crate::journal::Record;
use crate::wire::{SessionId, ToClient};

/// Limit of pending commands in one partition; more are rejected as busy. Small, so that this
/// happens.
const MAX_WAITING: usize = 192;

/// An error stops the node, which violates the invariant *sound*.
pub(super) type Served<T = ()> = Result<T, Box<dyn std::error::Error>>;

/// A continuation. It never runs inside the call that it was passed to.
pub(super) trait Then<T>: FnOnce(&mut Running, T, &mut Context<'_>) -> Served + 'static {}

impl<T, F: FnOnce(&mut Running, T, &mut Context<'_>) -> Served + 'static> Then<T> for F {}

pub(super) enum Outcome {
    Conversation(ConversationOutcome),
    Directory(DirectoryOutcome),
    /// The node has given up the command.
    Unknown,
}

/// The continuations of a node, by ticket.
#[derive(Default)]
pub(super) struct Waiting {
    commands: BTreeMap<u64, Box<dyn Then<Outcome>>>,
    /// The commands of the directory that wait for their gates, by the number of the gate.
    gated: Vec<(u64, Box<dyn Then<Outcome>>)>,
    reads: BTreeMap<u64, Box<dyn Then<Result<(), ErrorCode>>>>,
    timers: BTreeMap<u64, Box<dyn Then<()>>>,
    /// The read pool is full until this time.
    pub(super) full_until_us: u64,
    pub(super) reads_hang: bool,
    /// The number of reads that hang, and of those that have ended.
    pub(super) hanging_reads: u64,
    pub(super) finished_reads: u64,
}

impl Waiting {
    /// Returns whether a session waits for an entry or for a linearizable read.
    pub(super) fn needs_cluster(&self) -> bool {
        !(self.commands.is_empty() && self.reads.is_empty())
    }
}

impl Running {
    fn ticket(&mut self) -> u64 {
        self.next_ticket += 1;
        self.next_ticket - 1
    }

    pub(super) fn propose(
        &mut self,
        partition: PartitionId,
        command: Vec<u8>,
        context: &mut Context<'_>,
        then: impl Then<Outcome>,
    ) -> Result<(), ErrorCode> {
        let status = self.core.status(partition).filter(|status| status.open).ok_or(ErrorCode::Unavailable)?;
        if status.waiting >= MAX_WAITING {
            return Err(ErrorCode::Busy);
        }
        let ticket = self.ticket();
        let envelope = Envelope { origin: Origin { node: self.id, ticket }, command: command.into() };
        self.notify_core(Event::Propose { partition, envelope });
        context.record(Record::Taken { node: self.id, partition, ticket });
        self.waiting.commands.insert(ticket, Box::new(then));
        Ok(())
    }

    pub(super) fn answered(&mut self, ticket: u64, outcome: Outcome, context: &mut Context<'_>) -> Served {
        let Some(then) = self.waiting.commands.remove(&ticket) else { return Ok(()) };
        if let Outcome::Directory(DirectoryOutcome::Gated { number }) = outcome {
            self.waiting.gated.push((number, then));
            return Ok(());
        }
        then(self, outcome, context)
    }

    /// Answers the commands whose gates are older than the oldest pending one.
    pub(super) fn answer_gated(&mut self, pending: u64, context: &mut Context<'_>) -> Served {
        for (number, then) in self.waiting.gated.extract_if(.., |(number, _)| *number < pending).collect::<Vec<_>>() {
            then(self, Outcome::Directory(DirectoryOutcome::Gated { number }), context)?;
        }
        Ok(())
    }

    /// Starts a linearizable read, and returns its id.
    pub(super) fn catch_up(&mut self, partition: PartitionId, then: impl Then<Result<(), ErrorCode>>) -> u64 {
        let id = self.ticket();
        self.waiting.reads.insert(id, Box::new(then));
        self.notify_core(Event::Read { partition, id });
        id
    }

    /// Ends a linearizable read, unless it has ended.
    pub(super) fn caught_up(&mut self, id: u64, result: Result<(), ErrorCode>, context: &mut Context<'_>) -> Served {
        self.waiting.reads.remove(&id).map_or(Ok(()), |then| then(self, result, context))
    }

    pub(super) fn later(&mut self, delay_us: u64, context: &mut Context<'_>, then: impl Then<()>) {
        let id = self.ticket();
        self.waiting.timers.insert(id, Box::new(then));
        context.after(delay_us, NodeEvent::Timer(id));
    }

    pub(super) fn timer_ended(&mut self, id: u64, context: &mut Context<'_>) -> Served {
        self.waiting.timers.remove(&id).map_or(Ok(()), |then| then(self, (), context))
    }

    /// Runs a read on the pool, which may be full. The state changes before and after the read.
    pub(super) fn read<T: 'static>(
        &mut self,
        context: &mut Context<'_>,
        read: impl FnOnce(&StateView<'_>) -> Result<Result<T, ErrorCode>, ReadError> + 'static,
        then: impl Then<Result<T, ErrorCode>>,
    ) {
        if self.waiting.reads_hang {
            self.waiting.hanging_reads += 1;
            return self.later(HANG_US, context, |node, (), context| {
                node.waiting.hanging_reads -= 1;
                node.read(context, read, then);
                Ok(())
            });
        }
        self.later(context.rng.between(50, 5_000), context, |node, (), context| {
            node.waiting.finished_reads += 1;
            if context.now_us < node.waiting.full_until_us {
                context.fired.count(Fault::FullReads);
                return then(node, Err(ErrorCode::Busy), context);
            }
            let result = node.read_state(context, read)?.and_then(|result| result);
            if !context.rng.chance(200) {
                return then(node, result, context);
            }
            node.later(context.rng.below(50_000), context, |node, (), context| then(node, result, context));
            Ok(())
        });
    }

    /// Answers a linearizable read of a head, with which the checker probes the cluster.
    pub(super) fn read_head(
        &mut self,
        session: SessionId,
        id: ConversationId,
        call: u64,
        context: &mut Context<'_>,
    ) -> Served {
        let partition = self.shards.of_conversation(id);
        let answer = move |node: &mut Self, current: Result<(), ErrorCode>, context: &mut Context<'_>| {
            let row = read::conversation(&node.store, partition, id)?;
            let head = if current.is_ok() { row.map(|row| row.head) } else { None };
            context.actions.push(Action::Client(session, ToClient::Head(call, head)));
            Ok(())
        };
        if self.reads_alone(partition, context.bug) {
            return answer(self, Ok(()), context);
        }
        self.catch_up(partition, answer);
        Ok(())
    }

    /// Returns whether a planted bug answers a linearizable read from the local state.
    fn reads_alone(&self, partition: PartitionId, bug: Option<Bug>) -> bool {
        let is_current = |status: Status| {
            status.replica.role == ReplicaRole::Leader && status.replica.applied == status.replica.committed
        };
        let has_lease = || self.leaderships.has_lease(partition) && self.core.status(partition).is_some_and(is_current);
        bug == Some(Bug::StaleRead) || (bug == Some(Bug::LeaseRead) && has_lease())
    }
}
