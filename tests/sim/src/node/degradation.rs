//! Lasting faults of a node's disk, and the probes that show whether the node serves.

use rove_core::cluster::placement::DIRECTORY;
use rove_core::command::ConversationCommand;
use rove_core::directory::DirectoryCommand;
use rove_core::raft::Membership;
use rove_protocol::ids::PartitionId;
use rove_protocol::registry::ErrorCode;

use super::engine::Outcome;
use super::{Context, Node, Running};
use crate::journal::Record;

/// How often work that hangs looks whether the disk was repaired.
pub(super) const HANG_US: u64 = 200_000;

/// The pause before a probe is repeated at a node whose queue is full.
const BUSY_US: u64 = 100_000;

/// A lasting fault of a disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DegradedDisk {
    LogHangs,
    /// Each write of the log takes this many microseconds longer.
    SlowLog(u64),
    /// The writer of the state with this number hangs.
    WriterHangs(usize),
    ReadsHang,
}

impl Running {
    /// Writes to a partition, reads from its leader and from the disk, and records the success.
    pub(super) fn serve_probe(&mut self, call: u64, partition: PartitionId, context: &mut Context<'_>) {
        // Neither command changes a row.
        let command = if partition == DIRECTORY {
            DirectoryCommand::GateDone { number: 0 }.encode()
        } else {
            ConversationCommand::Expire { due: Vec::new() }.encode()
        };
        let taken = self.propose(partition, command, context, move |node, outcome, _| {
            if !matches!(outcome, Outcome::Unknown) {
                node.catch_up(partition, move |node, current, context| {
                    if current.is_ok() {
                        node.read_for_probe(call, context);
                    }
                    Ok(())
                });
            }
            Ok(())
        });
        // The simulated queue is small, and fills during one slow write. No other refusal is
        // repeated.
        if taken == Err(ErrorCode::Busy) {
            self.later(BUSY_US, context, move |node, (), context| {
                node.serve_probe(call, partition, context);
                Ok(())
            });
        }
    }

    fn read_for_probe(&mut self, call: u64, context: &mut Context<'_>) {
        self.read(
            context,
            |_| Ok(Ok(())),
            move |_, read, context| {
                if read.is_ok() {
                    context.record(Record::Served { call });
                }
                Ok(())
            },
        );
    }
}

impl Node {
    /// Returns whether the node runs, knows the time, and has nothing that only an operator or a
    /// restart repairs.
    pub fn is_sound(&self) -> bool {
        let knows_time = self.running.as_ref().is_some_and(|running| running.now.time_ms.is_some());
        knows_time && self.serves() && !self.is_damaged() && !self.is_halted()
    }

    pub fn votes_in(&self, partition: PartitionId) -> bool {
        let status = self.running.as_ref().and_then(|running| running.core.status(partition));
        status.is_some_and(|status| status.replica.membership == Membership::Voter)
    }

    /// Returns the answer of the node's readiness check.
    pub fn is_ready(&self) -> bool {
        self.running.as_ref().is_some_and(|running| running.readiness().not_ready().is_none())
    }
}
