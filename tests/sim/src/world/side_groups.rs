//! *Side groups*: further groups that fill the lists of conversations.
//!
//! Only the reader opens them, so the other devices learn of them only from their inboxes. Each is
//! busy for a short time and then quiet: no later entry makes up for one that was lost.

use rove_core::cluster::placement::ShardMap;
use rove_core::command::{Actor, ConversationCommand};
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, PostNo, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{AccountRef, Body as _, Post};
use rove_protocol::registry::{ContentType, EventKind, Role};

use super::{World, WorldEvent};
use crate::client::{READER, SIDE_OWNER as OWNER, SIDE_TITLE};
use crate::faults::Fault;
use crate::node::NodeEvent;

/// The number of side groups that are busy: the newest ones.
const BUSY: u64 = 4;
/// The longest time between two commands for side groups.
const COMMAND_EVERY_US: u64 = 200_000;

fn nonce(number: u64) -> [u8; 16] {
    u128::from(number).to_be_bytes()
}

pub(super) fn side_group(number: u64) -> ConversationId {
    ConversationId::group(OWNER.account, nonce(number))
}

impl World {
    /// Sends the next command for a side group to a random node, until the faults are over.
    pub(super) fn change_side_groups(&mut self) {
        if self.healed {
            return;
        }
        self.queue.after(self.rng.below(COMMAND_EVERY_US), WorldEvent::SideGroups);
        if !self.gates.is_raised_everywhere() {
            // In the first apply version, a read position has no message id by which an inbox could
            // find it.
            if self.rng.chance(400) {
                self.raise_apply_version();
            }
            return;
        }
        if !self.plan.faults.has(Fault::SideGroups) {
            return;
        }
        let (conversation, command) = self.side_command();
        let partition = ShardMap::even(self.plan.partitions).of_conversation(conversation);
        let nodes = self.present();
        if let Some(node) = self.rng.pick(&nodes) {
            self.fired.count(Fault::SideGroups);
            self.deliver_event(node, None, NodeEvent::Propose(partition, command.encode()));
        }
    }

    fn side_command(&mut self) -> (ConversationId, ConversationCommand) {
        let mut accounts: Vec<AccountId> = self.devices().map(|device| device.actor.account).collect();
        accounts.sort_unstable();
        accounts.dedup();
        let account = self.rng.pick(&accounts).unwrap_or_default();
        if self.side_groups == 0 || self.rng.chance(if self.reader.is_some() { 120 } else { 250 }) {
            self.side_groups += 1;
            accounts.retain(|other| *other == account || self.rng.chance(800));
            let nonce = nonce(self.side_groups);
            let members = accounts.iter().map(|one| (*one, Role::Member)).collect();
            let create =
                ConversationCommand::CreateGroup { actor: OWNER, nonce, title: SIDE_TITLE.to_owned(), members };
            return (ConversationId::group(OWNER.account, nonce), create);
        }
        let number = self.side_groups - self.rng.below(BUSY.min(self.side_groups));
        let conversation = side_group(number);
        let command = match self.rng.below(5) {
            0 => {
                let role = self.rng.pick(&[Role::None, Role::Member, Role::Admin]).unwrap_or(Role::None);
                ConversationCommand::ChangeMembers { actor: OWNER, conversation, changes: vec![(account, role)] }
            }
            1 => ConversationCommand::MarkRead { conversation, account, read: Seq(self.rng.between(1, 5)) },
            kind => {
                let actor = if kind == 2 { Actor { account, ..OWNER } } else { OWNER };
                let post = self.side_post(conversation, actor);
                let writer = WriterId(nonce(self.events));
                ConversationCommand::Post { conversation, actor, writer, post: post.encode_body().into() }
            }
        };
        (conversation, command)
    }

    /// Returns a message. In a run with a reader, it may be long, an edit or a reaction.
    fn side_post(&mut self, id: ConversationId, author: Actor) -> Post {
        let is_varied = self.reader.is_some();
        let head = self.heads.get(&id).map_or(0, |head| head.0);
        // The log refuses the post if this is no message, or one of another author.
        let recent = Seq(head.saturating_sub(self.rng.below(2)).max(1));
        let (kind, refers_to) = match self.rng.below(10) {
            0..3 if is_varied => (EventKind::Edit, recent),
            3 if is_varied => (EventKind::Reaction, recent),
            _ => (EventKind::Message, Seq(0)),
        };
        // A device fetches unread messages for their receipts, but an own one only for its list.
        let is_long =
            is_varied && kind != EventKind::Reaction && self.rng.chance(if author == OWNER { 150 } else { 600 });
        let mentions = is_varied && kind == EventKind::Message && self.rng.chance(500);
        Post {
            post_no: PostNo(1),
            kind,
            refers_to,
            content_type: ContentType::Text,
            crypto_epoch: 0,
            mentions: mentions.then_some(AccountRef { account: READER }).into_iter().collect(),
            body: format!("aside {}{}", self.events, "x".repeat(if is_long { limits::INLINE_EVENT } else { 0 })).into(),
            extensions: Extensions::default(),
        }
    }
}
