//! The only way by which the server's commands enter the log.
//!
//! A command is refused while its apply version is not in force. The node knows this version from
//! its replica of the directory. That replica may lag, but is never ahead, so the check is safe.
//! Before [`Node::run`] refuses a command, it catches up with the leader
//! (decision "Stale replicas never deny").

pub(super) mod admission;
pub(super) mod queue_limit;
pub(super) mod retention;
pub(super) mod tickets;

use std::time::Duration;

use bytes::Bytes;
use rove_core::apply_version::TooEarly;
use rove_core::cluster::placement::DIRECTORY;
use rove_core::command::{ConversationCommand, ConversationOutcome, Envelope};
use rove_core::directory::{DirectoryCommand, DirectoryOutcome};
use rove_core::node::Event;
use rove_protocol::ids::{AccountId, PartitionId};
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::oneshot;

use self::tickets::Waiter;
use super::error::{CallError, ProposeError};
use super::handle::{Node, Phase};

/// The largest encoded command, in bytes. It is a commit of an encrypted conversation, which still
/// fits into one entry. All other commands are below 64 KiB.
const MAX_COMMAND: usize = rove_protocol::limits::COMMIT + 1_024;

/// How long [`Node::run`] waits. 30 s: the deadline of an HTTP request, which waits longest.
const RUN_WITHIN: Duration = Duration::from_secs(30);

/// A command of the directory or of a partition with conversations.
pub trait LogCommand: Sync {
    type Outcome: Send;

    /// Returns the partition of the command. `None` if it can go to any of them.
    fn partition(&self, node: &Node) -> Option<PartitionId>;

    /// Queues the command. See [`Node::propose_conversation`].
    fn queue(&self, node: &Node, partition: PartitionId) -> Result<oneshot::Receiver<Self::Outcome>, ProposeError>;

    /// See [`DirectoryCommand::stops_keys_of`].
    fn stopped_account(&self) -> Option<AccountId> {
        None
    }
}

impl LogCommand for ConversationCommand {
    type Outcome = ConversationOutcome;

    fn partition(&self, node: &Node) -> Option<PartitionId> {
        self.conversation().map(|id| node.partition_of(id))
    }

    fn queue(&self, node: &Node, partition: PartitionId) -> Result<oneshot::Receiver<Self::Outcome>, ProposeError> {
        node.propose_conversation(partition, self)
    }
}

impl LogCommand for DirectoryCommand {
    type Outcome = DirectoryOutcome;

    fn partition(&self, _: &Node) -> Option<PartitionId> {
        Some(DIRECTORY)
    }

    fn stopped_account(&self) -> Option<AccountId> {
        self.stops_keys_of()
    }

    fn queue(&self, node: &Node, partition: PartitionId) -> Result<oneshot::Receiver<Self::Outcome>, ProposeError> {
        if partition != DIRECTORY {
            return Err(ProposeError::UnknownPartition(partition));
        }
        let (sender, receiver) = oneshot::channel();
        let waiter = Waiter::Directory(sender);
        node.propose(partition, self.encode().into(), self.needs_version(), self.may_use_reserve(), waiter)?;
        Ok(receiver)
    }
}

impl Node {
    /// Proposes a command of the directory or of one conversation, and returns its outcome. A
    /// revocation or suspension returns after every partition has applied its gate
    /// (decision "Gates"), and when no node accepts the API keys that it stops.
    pub async fn run<C: LogCommand>(&self, command: &C) -> Result<C::Outcome, CallError> {
        self.run_within(RUN_WITHIN, command).await
    }

    /// Like [`Node::run`], with another time limit.
    pub async fn run_within<C: LogCommand>(&self, limit: Duration, command: &C) -> Result<C::Outcome, CallError> {
        let partition = command.partition(self).ok_or(ProposeError::NoPartition)?;
        let outcome = self.propose_and_wait(partition, command, limit).await?;
        if let Some(account) = command.stopped_account() {
            self.outlast_leases(account).await;
        }
        Ok(outcome)
    }

    /// Like [`Node::run`], for a command that may be about a whole partition.
    pub async fn run_in(
        &self,
        partition: PartitionId,
        command: &ConversationCommand,
    ) -> Result<ConversationOutcome, CallError> {
        self.propose_and_wait(partition, command, RUN_WITHIN).await
    }

    async fn propose_and_wait<C: LogCommand>(
        &self,
        partition: PartitionId,
        command: &C,
        limit: Duration,
    ) -> Result<C::Outcome, CallError> {
        let outcome = async {
            let mut queued = command.queue(self, partition);
            if matches!(queued, Err(ProposeError::TooEarly(_))) {
                self.catch_up_directory().await?;
                queued = command.queue(self, partition);
            }
            queued?.await.map_err(|_| CallError::Unknown)
        };
        tokio::time::timeout(limit, outcome).await.unwrap_or(Err(CallError::Unknown))
    }

    /// Queues a command for a partition, without waiting. Commands keep the order of the calls.
    ///
    /// The receiver resolves when the command is applied. It fails if the outcome is unknown,
    /// because the leader has changed or the node has stopped. The caller then repeats the command
    /// with the same post number.
    pub fn propose_conversation(
        &self,
        partition: PartitionId,
        command: &ConversationCommand,
    ) -> Result<oneshot::Receiver<ConversationOutcome>, ProposeError> {
        if partition == DIRECTORY {
            return Err(ProposeError::UnknownPartition(partition));
        }
        // What erases or ends an access does not wait for a date.
        let may_use_reserve = command.may_use_reserve();
        if command.conversation().is_some() && !may_use_reserve && !self.clock().begin_dating() {
            return Err(ProposeError::ClockUnconfirmed);
        }
        let limited = self.limited(command);
        let command = limited.as_ref().unwrap_or(command);
        let (sender, receiver) = oneshot::channel();
        let waiter = Waiter::Conversation(sender);
        self.propose(partition, command.encode().into(), command.needs_version(), may_use_reserve, waiter)?;
        Ok(receiver)
    }

    fn propose(
        &self,
        partition: PartitionId,
        command: Bytes,
        needs_version: u16,
        may_use_reserve: bool,
        waiter: Waiter,
    ) -> Result<(), ProposeError> {
        let shared = &self.0.shared;
        let refused = |error: ProposeError| {
            let counter = match error {
                ProposeError::NoLeader => &shared.stats.commands_refused_no_leader,
                ProposeError::DiskLow => &shared.stats.commands_refused_disk,
                _ => &shared.stats.commands_refused_busy,
            };
            counter.inc();
            error
        };
        if shared.phase() == Phase::Stopping {
            return Err(ProposeError::Stopping);
        }
        TooEarly::check(needs_version, self.apply_version())?;
        if !may_use_reserve && self.is_disk_low() {
            return Err(refused(ProposeError::DiskLow));
        }
        let size = command.len();
        if size > MAX_COMMAND {
            return Err(ProposeError::TooLarge { size, limit: MAX_COMMAND });
        }
        let admission =
            shared.admissions.get(usize::from(partition.0)).ok_or(ProposeError::UnknownPartition(partition))?;
        admission.enter(size, shared.queue_bytes).map_err(refused)?;
        let Some(origin) = shared.tickets.issue(waiter) else {
            admission.leave(1, size);
            return Err(refused(ProposeError::Busy));
        };
        let proposal = Event::Propose { partition, envelope: Envelope { origin, command } };
        if let Err(error) = self.0.proposals.try_send(proposal) {
            admission.leave(1, size);
            shared.tickets.take(origin);
            return Err(match error {
                TrySendError::Full(_) => refused(ProposeError::Busy),
                TrySendError::Closed(_) => ProposeError::Stopping,
            });
        }
        self.0.turns.command_queued();
        shared.stats.commands_queued.inc();
        Ok(())
    }
}
