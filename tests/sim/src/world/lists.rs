//! Compares the lists of conversations with the logs.

use bytes::Bytes;
use rove_client_core::timeline::is_in_timeline;
use rove_core::cluster::placement::ShardMap;
use rove_core::conversation::{ReadError, read};
use rove_core::store::MemoryStore;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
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
    shown: Option<&Listed>,
) -> Result<Option<Listed>, ReadError> {
    let (partition, account) = (shards.of_conversation(id), device.actor.account);
    let Some(member) = read::member(store, partition, id, account)? else { return Ok(None) };
    let stored = read::events(store, partition, id, Seq(1), Seq(u64::MAX - 1), usize::MAX)?;
    let visible = stored.iter().filter(|event| member.may_see(event.seq));
    let events: Vec<Event> = visible.map(read::StoredEvent::decode).collect::<Result<_, _>>()?;
    let head = events.last().map_or(Seq(0), |event| event.seq);
    let mut read = member.read.max(member.left.unwrap_or_default());
    if device.group.is_none_or(|group| group == id) {
        // A mark of the device is lost if its node gives up the command.
        read = read.max(shown.map_or(Seq(0), |listed| listed.read.min(head)));
    }
    let count = |blocked: Option<AccountId>| {
        let messages = events.iter().filter(|event| event.kind == EventKind::Message && event.seq > read);
        messages.filter(|event| ![Some(account), blocked].contains(&Some(event.author))).count() as u64
    };
    let (direct, owner) = (ConversationId::direct(account, SIDE_OWNER.account), Some(SIDE_OWNER.account));
    let unread = match read::conversation(store, shards.of_conversation(direct), direct)? {
        // A node that lags in one of the two partitions sends no new count after a block.
        Some(_) if shards.of_conversation(direct) != partition => {
            shown.map_or(0, |listed| listed.unread).clamp(count(owner), count(None))
        }
        row => count(owner.filter(|_| row.is_some_and(|row| row.is_blocked_by(account)))),
    };
    let last = last_line(&events, member.joined, shown.map_or(Seq(0), |listed| listed.last));
    let has_text = |event: &&Event| event.seq == last || (event.kind == EventKind::Edit && event.refers_to == last);
    let text = events.iter().rfind(has_text).map_or(0, |event| digest(&event.body));
    Ok(Some(Listed { conversation: id, role: member.role.0, head, last, text, read, unread }))
}

/// Returns the seq that a list must show: the newest line of the timeline.
///
/// An entry names only the head and the last message. So after an edit or a reaction, the list may
/// lack changes of members that followed the last message of the present stay.
fn last_line(events: &[Event], joined: Seq, shown: Seq) -> Seq {
    let newest = |is_it: &dyn Fn(&Event) -> bool| events.iter().rfind(|one| is_it(one)).map_or(Seq(0), |one| one.seq);
    let line = newest(&is_in_timeline);
    let message = newest(&|event| event.kind == EventKind::Message && event.seq > joined);
    if line == newest(&|_| true) { line } else { shown.clamp(message, line) }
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
        let compare = |device: &Device| {
            let (mut ids, mut shown): (Vec<_>, _) = ((1..=self.side_groups).map(side_group).collect(), device.list());
            if device.group.is_some() {
                ids.extend(self.clients.iter().map(Client::conversation));
            } else {
                // The reader relies on the server's counts. These are estimates in the other
                // groups, which begin in the first apply version.
                shown.retain(|listed| ids.contains(&listed.conversation));
            }
            ids.sort_unstable();
            ids.dedup();
            let expected = |id: &ConversationId| {
                from_log(store, &shards, device, *id, shown.iter().find(|one| one.conversation == *id)).transpose()
            };
            match ids.iter().filter_map(expected).collect() {
                Ok(in_logs) => Record::List { client: device.id, shown, in_logs },
                Err(error) => Record::Wrong { what: format!("the logs cannot be read: {error}") },
            }
        };
        self.devices().map(compare).collect()
    }
}
