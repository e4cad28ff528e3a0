//! Lets a new leader apply the entries of its predecessor before it reads the settled ids.
//!
//! A node knows that it leads before it has applied these entries. With older settled ids, it would
//! repeat pushes that were sent already.

use rove_core::command::ConversationCommand;
use rove_core::conversation::read;
use rove_protocol::ids::PartitionId;

use super::{Done, Leader, RETRY};

impl Leader {
    /// Proposes a command without effect, and starts with the partition when it is applied.
    pub(super) fn take_over(&mut self, partition: PartitionId) {
        let proposed = self.repetition(partition).map(|same| self.push.node.propose_conversation(partition, &same));
        let Some(Ok(answer)) = proposed else { return self.lead(partition) };
        self.epoch += 1;
        let epoch = self.epoch;
        self.taking_over.insert(partition, epoch);
        self.tasks.spawn(async move {
            // Without an answer the leader starts too: a repeated push is better than none.
            _ = tokio::time::timeout(RETRY, answer).await;
            Done::TookOver { partition, epoch }
        });
    }

    pub(super) fn took_over(&mut self, partition: PartitionId, epoch: u64) {
        if self.taking_over.get(&partition) == Some(&epoch) {
            self.taking_over.remove(&partition);
            self.lead(partition);
        }
    }

    /// Returns a command that repeats a settled id. `None` if a service has no settled id yet: such
    /// a service begins with the next message, and would miss those that arrive during a wait.
    fn repetition(&self, partition: PartitionId) -> Option<ConversationCommand> {
        let known = read::push_settled(self.push.node.state(), partition).ok()?;
        let settled = self.services().into_iter().map(|service| known.iter().find(|(id, _)| *id == service));
        let (service, up_to) = *settled.collect::<Option<Vec<_>>>()?.pop()?;
        Some(ConversationCommand::PushSettled { service, up_to })
    }
}
