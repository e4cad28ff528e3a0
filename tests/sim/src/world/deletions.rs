//! A program that posts, edits and deletes messages, and lets some expire, in a group of its own in
//! each partition. Nodes read these groups for the checker.

use rove_core::cluster::placement::ShardMap;
use rove_core::command::{Actor, ConversationCommand};
use rove_core::conversation::{ReadError, read};
use rove_core::thin::Holding;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, PartitionId, PostNo, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Post};
use rove_protocol::registry::{ContentType, EventKind};
use rove_protocol::wire::List;

use super::{World, WorldEvent};
use crate::journal::Record;
use crate::node::{EPOCH_MS, Node, NodeEvent};

/// The only member of the groups. It has no simulated device.
const AUTHOR: Actor = Actor { account: AccountId(96), device: DeviceId(96) };

/// The longest time between two commands.
const COMMAND_EVERY_US: u64 = 120_000;

/// The number of the newest events among which a message is changed or read.
const NEWEST: u64 = 12;

/// The longest messages in a rare burst. Their results have several parts, and fill the window of a
/// stream.
const BURST: usize = 40;

impl World {
    /// Sends the next command and a probe to random nodes, until the faults are over.
    pub(super) fn delete_messages(&mut self) {
        if self.healed {
            return;
        }
        self.queue.after(self.rng.below(COMMAND_EVERY_US), WorldEvent::Deletions);
        if !self.gates.is_raised_everywhere() {
            return;
        }
        let statuses = self.nodes.iter().filter_map(Node::status).flatten();
        let filling: Vec<_> = statuses.filter(|(_, of)| of.holding == Holding::Filling).map(|(at, _)| at).collect();
        let any = PartitionId(u16::try_from(self.rng.between(1, self.plan.partitions.into())).unwrap_or(1));
        let partition = self.rng.pick(&filling).unwrap_or(any);
        let shards = ShardMap::even(self.plan.partitions);
        let mut groups = (0..=u8::MAX).map(|byte| ([byte; 16], ConversationId::group(AUTHOR.account, [byte; 16])));
        let Some((nonce, id)) = groups.find(|(_, id)| shards.of_conversation(*id) == partition) else { return };
        let (command, probe) = match self.next_deletion(partition, id, nonce) {
            Ok(command) => (NodeEvent::Propose(partition, command.encode()), NodeEvent::Probe(id, self.recent(id))),
            Err(error) => return self.record(Record::Wrong { what: error.to_string() }),
        };
        let nodes = self.present();
        if let Some(node) = self.rng.pick(&nodes) {
            self.deliver_event(node, None, command);
            for _ in 0..if self.rng.chance(3) { BURST } else { 0 } {
                let long = self.post(id, EventKind::Message, Seq(0), "x".repeat(limits::BODY));
                self.deliver_event(node, None, NodeEvent::Propose(partition, long.encode()));
            }
        }
        for node in nodes {
            if self.rng.chance(400) {
                self.deliver_event(node, None, probe.clone());
            }
        }
    }

    fn recent(&mut self, id: ConversationId) -> Seq {
        Seq(self.heads.get(&id).map_or(0, |head| head.0).saturating_sub(self.rng.below(NEWEST)).max(1))
    }

    fn next_deletion(
        &mut self,
        partition: PartitionId,
        conversation: ConversationId,
        nonce: [u8; 16],
    ) -> Result<ConversationCommand, ReadError> {
        if read::conversation(&self.truth.store, partition, conversation)?.is_none() {
            let title = "deletions".to_owned();
            let members = Vec::new();
            return Ok(ConversationCommand::CreateGroup { actor: AUTHOR, nonce, title, members });
        }
        let due = read::expired(&self.truth.store, partition, EPOCH_MS + self.queue.now_us() / 1_000, usize::MAX)?;
        if !due.is_empty() && self.rng.chance(400) {
            return Ok(ConversationCommand::Expire { due });
        }
        let text = format!("text {}", self.events);
        // The log refuses a change if its seq is no message.
        let (kind, refers_to, body) = match self.rng.below(10) {
            0..4 => (EventKind::Edit, self.recent(conversation), text),
            4 | 5 => (EventKind::Deletion, self.recent(conversation), String::new()),
            _ => (EventKind::Message, Seq(0), text),
        };
        let command = self.post(conversation, kind, refers_to, body);
        Ok(command.limited(self.rng.below(3)).unwrap_or(command))
    }

    fn post(
        &mut self,
        conversation: ConversationId,
        kind: EventKind,
        refers_to: Seq,
        body: String,
    ) -> ConversationCommand {
        let post = Post {
            post_no: PostNo(1),
            kind,
            refers_to,
            content_type: ContentType::Text,
            crypto_epoch: 0,
            mentions: List::default(),
            body: body.into(),
            extensions: Extensions::default(),
        };
        let writer = WriterId(self.rng.bytes());
        let post = post.encode_body().into();
        ConversationCommand::Post { conversation, actor: AUTHOR, writer, post }
    }
}
