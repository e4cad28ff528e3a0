//! Compares the lists of conversations with the logs.

use std::collections::BTreeSet;

use bytes::Bytes;
use rove_client_core::messages::timeline::is_in_timeline;
use rove_core::cluster::placement::ShardMap;
use rove_core::conversation::{ReadError, read};
use rove_core::store::MemoryStore;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{Body as _, Event};
use rove_protocol::registry::EventKind;

use super::World;
use super::side_groups::side_group;
use crate::client::{Client, Device, SIDE_OWNER, digest};
use crate::journal::{Listed, Logged, LoggedKind, Record};
use crate::node::Node;

/// How long lists may differ after everything else has settled: more than the longest backoffs of
/// an inbox and of a client together.
const LISTS_WITHIN_US: u64 = 15_000_000;
/// How often they are compared until then.
const COMPARE_EVERY_US: u64 = 250_000;

/// Returns what a list must show of a conversation, from its events alone.
fn from_log(
    store: &MemoryStore,
    shards: &ShardMap,
    device: &Device,
    id: ConversationId,
) -> Result<Option<Listed>, ReadError> {
    let partition = shards.of_conversation(id);
    let account = device.actor.account;
    let Some(member) = read::member(store, partition, id, account)? else { return Ok(None) };
    let stored = read::events(store, partition, id, Seq(1), Seq(u64::MAX - 1), usize::MAX)?;
    let visible = stored.iter().filter(|event| member.may_see(event.seq));
    let events: Vec<Event> = visible.map(read::StoredEvent::decode).collect::<Result<_, _>>()?;
    let head = events.last().map_or(Seq(0), |event| event.seq);
    let read = member.read.max(member.left.unwrap_or_default());
    let direct = ConversationId::direct(account, SIDE_OWNER.account);
    let direct = read::conversation(store, shards.of_conversation(direct), direct)?;
    let blocked = direct.is_some_and(|row| row.is_blocked_by(account)).then_some(SIDE_OWNER.account);
    let messages = events.iter().filter(|event| event.kind == EventKind::Message && event.seq > read);
    let unread = messages.filter(|event| ![Some(account), blocked].contains(&Some(event.author))).count() as u64;
    let last = events.iter().rfind(|event| is_in_timeline(event)).map_or(Seq(0), |event| event.seq);
    let has_text = |event: &&Event| event.seq == last || (event.kind == EventKind::Edit && event.refers_to == last);
    let text = events.iter().rfind(has_text).map_or(0, |event| digest(&event.body));
    Ok(Some(Listed { conversation: id, role: member.role.0, head, last, text, read, unread }))
}

impl World {
    /// Returns the devices of the clients, and that of the reader.
    pub(super) fn devices(&self) -> impl Iterator<Item = &Device> {
        self.clients.iter().map(|client| &client.device).chain(self.reader.iter().map(|reader| &reader.device))
    }

    /// Records an event, unless another node has appended it before.
    pub(super) fn appended(&mut self, conversation: ConversationId, seq: Seq, body: Bytes) {
        if self.heads.get(&conversation) >= Some(&seq) {
            return;
        }
        self.heads.insert(conversation, seq);
        let Ok(event) = Event::decode_body(body) else {
            return self.record(Record::Wrong { what: format!("seq {seq} of {conversation} is invalid") });
        };
        let kind = match event.kind {
            EventKind::Message => LoggedKind::Message,
            EventKind::Edit => LoggedKind::Edit(event.refers_to),
            _ => LoggedKind::Other,
        };
        let mention = event.mentions.iter().next().map(|one| one.account);
        let event = Logged { kind, author: event.author, mention, digest: digest(&event.body) };
        self.record(Record::Logged { conversation, seq, event });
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
        let Some(store) = self.true_store().or_else(|| self.all_present().find_map(Node::store)) else {
            return Vec::new();
        };
        let shards = ShardMap::even(self.plan.partitions);
        let first_groups: Vec<_> = self.clients.iter().map(Client::conversation).collect();
        let ids: BTreeSet<_> = (1..=self.side_groups).map(side_group).chain(first_groups.iter().copied()).collect();
        let compare = |device: &Device| {
            // The reader relies on the server's counts. These are estimates in the groups that
            // begin in the first apply version, which has stored no number of messages.
            let without_estimate = |listed: Listed| {
                let is_estimate = device.group.is_none() && first_groups.contains(&listed.conversation);
                if is_estimate { Listed { unread: 0, ..listed } } else { listed }
            };
            // A block leaves the row of a direct conversation, without a log.
            let block = ConversationId::direct(device.actor.account, SIDE_OWNER.account);
            let shown =
                device.list().into_iter().filter(|listed| listed.conversation != block).map(without_estimate).collect();
            let expected = ids.iter().filter_map(|id| from_log(store, &shards, device, *id).transpose());
            match expected.map(|listed| listed.map(without_estimate)).collect() {
                Ok(in_logs) => Record::List { client: device.id, shown, in_logs },
                Err(error) => Record::Wrong { what: format!("the logs cannot be read: {error}") },
            }
        };
        self.devices().map(compare).collect()
    }
}
