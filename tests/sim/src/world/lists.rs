//! The lists of conversations: further groups that fill them, and their comparison with the logs.
//!
//! No device gets a stream for these *side groups*, so only the inbox can tell of them. Each is
//! busy for a short time and then quiet for good: no later entry makes up for one that was lost.

use bytes::Bytes;
use rove_client_core::timeline::is_in_timeline;
use rove_core::cluster::placement::ShardMap;
use rove_core::command::{Actor, ConversationCommand};
use rove_core::conversation::{ReadError, read};
use rove_core::store::MemoryStore;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, PostNo, Seq, WriterId};
use rove_protocol::message::{Body as _, Post};
use rove_protocol::registry::{ContentType, EventKind, Role};
use rove_protocol::wire::List;

use super::{World, WorldEvent};
use crate::client::Client;
use crate::faults::Fault;
use crate::history::{ClientId, Listed, Record};
use crate::node::{Node, NodeEvent};

/// The owner of all side groups. It has no device.
const OWNER: Actor = Actor { account: AccountId(99), device: DeviceId(99) };
/// The number of side groups that are busy: the newest ones.
const BUSY: u64 = 4;
/// The longest time between two commands for side groups.
const COMMAND_EVERY_US: u64 = 200_000;
/// How long lists may differ after everything else has settled: more than the longest backoffs of
/// an inbox and of a client together.
const LISTS_WITHIN_US: u64 = 15_000_000;
/// How often they are compared until then.
const COMPARE_EVERY_US: u64 = 250_000;

fn nonce(number: u64) -> [u8; 16] {
    u128::from(number).to_be_bytes()
}

/// Returns what a list must show of a conversation, from its events alone. `device` is what it
/// shows.
fn from_log(
    store: &MemoryStore,
    shards: &ShardMap,
    client: &Client,
    id: ConversationId,
    device: Option<&Listed>,
) -> Result<Option<Listed>, ReadError> {
    let (partition, account) = (shards.of_conversation(id), client.account());
    let Some(member) = read::member(store, partition, id, account)? else { return Ok(None) };
    let events = read::events(store, partition, id, Seq(1), Seq(u64::MAX - 1), usize::MAX)?;
    let (end, is_open) = (events.last().map_or(Seq(0), |event| event.seq), id == client.conversation());
    let mut read = member.read.max(member.left.unwrap_or_default());
    if is_open {
        // The simulated edge drops marks for which it has no room.
        read = read.max(device.map_or(Seq(0), |listed| listed.read.min(end)));
    }
    // Its stream reports the rest of the log as unavailable to an account that has left.
    let head = member.left.filter(|_| !is_open).unwrap_or(end);
    let mut listed = Listed { conversation: id, role: member.role.0, head, last: Seq(0), read, unread: 0 };
    for stored in events.iter().filter(|event| member.may_see(event.seq)) {
        let event = stored.decode()?;
        if is_in_timeline(&event) {
            listed.last = event.seq;
        }
        listed.unread += u64::from(event.kind == EventKind::Message && event.author != account && event.seq > read);
    }
    Ok(Some(listed))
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
        let (conversation, command) = self.side_command();
        let partition = ShardMap::even(self.plan.partitions).of_conversation(conversation);
        let nodes = self.present();
        if let Some(node) = self.rng.pick(&nodes) {
            self.fired.count(Fault::SideGroups);
            self.deliver_event(node, None, NodeEvent::Propose(partition, command.encode().into()));
        }
    }

    fn side_command(&mut self) -> (ConversationId, ConversationCommand) {
        let mut accounts: Vec<AccountId> = self.clients.iter().map(Client::account).collect();
        accounts.sort_unstable();
        accounts.dedup();
        let account = self.rng.pick(&accounts).unwrap_or_default();
        if self.side_groups == 0 || self.rng.chance(250) {
            self.side_groups += 1;
            accounts.retain(|other| *other == account || self.rng.chance(800));
            let (nonce, members) = (nonce(self.side_groups), accounts.iter().map(|one| (*one, Role::Member)).collect());
            let create = ConversationCommand::CreateGroup { actor: OWNER, nonce, title: "side".to_owned(), members };
            return (ConversationId::group(OWNER.account, nonce), create);
        }
        let number = self.side_groups - self.rng.below(BUSY.min(self.side_groups));
        let conversation = ConversationId::group(OWNER.account, nonce(number));
        let command = match self.rng.below(5) {
            0 => {
                let role = self.rng.pick(&[Role::None, Role::Member, Role::Admin]).unwrap_or(Role::None);
                ConversationCommand::ChangeMembers { actor: OWNER, conversation, changes: vec![(account, role)] }
            }
            1 => ConversationCommand::MarkRead { conversation, account, read: Seq(self.rng.between(1, 5)) },
            kind => {
                let actor = if kind == 2 { Actor { account, ..OWNER } } else { OWNER };
                let post = Post {
                    post_no: PostNo(1),
                    kind: EventKind::Message,
                    refers_to: Seq(0),
                    content_type: ContentType::Text,
                    crypto_epoch: 0,
                    mentions: List::default(),
                    body: Bytes::from_static(b"aside"),
                    extensions: Extensions::default(),
                };
                let writer = WriterId(nonce(self.events));
                ConversationCommand::Post { conversation, actor, writer, post: post.encode_body().into() }
            }
        };
        (conversation, command)
    }

    /// Lets the inboxes of a settled cluster come to rest, and records all lists.
    pub(super) fn record_lists(&mut self) {
        let deadline_us = self.queue.now_us() + LISTS_WITHIN_US;
        let is_equal = |record: &Record| matches!(record, Record::List { shown, in_logs, .. } if shown == in_logs);
        let mut lists = self.lists();
        // A client may send a late mark meanwhile. The run must not end before that is in the log.
        while !(lists.iter().all(is_equal) && self.is_settled())
            && self.queue.now_us() < deadline_us
            && !self.checker.has_failed()
        {
            let next_us = self.queue.now_us() + COMPARE_EVERY_US;
            while self.queue.now_us() < next_us {
                self.step();
            }
            lists = self.lists();
        }
        for record in lists {
            self.record(record);
        }
    }

    fn lists(&self) -> Vec<Record> {
        let Some(store) = self.all_present().find_map(Node::store) else { return Vec::new() };
        let shards = ShardMap::even(self.plan.partitions);
        let mut ids: Vec<_> =
            (1..=self.side_groups).map(|at| ConversationId::group(OWNER.account, nonce(at))).collect();
        ids.extend(self.clients.iter().map(Client::conversation));
        ids.sort_unstable();
        ids.dedup();
        let compare = |(number, client): (u64, &Client)| {
            let shown = client.list();
            let expected = |id: &ConversationId| {
                from_log(store, &shards, client, *id, shown.iter().find(|one| one.conversation == *id)).transpose()
            };
            match ids.iter().filter_map(expected).collect() {
                Ok(in_logs) => Record::List { client: ClientId(number), shown, in_logs },
                Err(error) => Record::Wrong { what: format!("the logs cannot be read: {error}") },
            }
        };
        (0..).zip(&self.clients).map(compare).collect()
    }
}
