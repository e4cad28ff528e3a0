//! The end of a run: waits until the cluster has settled, and records its final state.

use std::collections::BTreeMap;

use rove_core::cluster::placement::ShardMap;
use rove_core::conversation::{View, read};
use rove_core::store::MemoryStore;
use rove_protocol::ids::{ConversationId, NodeId, PartitionId};
use rove_protocol::message::{Body, Event};

use super::World;
use crate::client::{Client, message_of};
use crate::journal::{ClientId, Record};
use crate::node::Node;

impl World {
    /// Returns whether nothing is in progress, and all replicas and clients are up to date.
    pub(super) fn is_settled(&self) -> bool {
        if self.change.is_some() || self.wanted.is_some() || !self.is_spread_as_wanted() || !self.gates.are_open() {
            return false;
        }
        let mut indexes: BTreeMap<PartitionId, [u64; 3]> = BTreeMap::new();
        for node in self.all_present().filter(|node| !node.quarantined) {
            let Some(targets) = node.status() else { return false };
            if self.lasting.is_some() && !node.is_ready() {
                return false;
            }
            for (partition, target) in targets {
                let known = *indexes.entry(partition).or_insert(target.indexes);
                let [last, committed, applied] = target.indexes;
                if known != target.indexes || last != applied || committed != applied || !target.idle {
                    return false;
                }
            }
        }
        self.devices().all(|device| device.calls() == 0)
            && self.clients.iter().all(|client| client.is_done() && self.has_read_all(client))
    }

    /// Returns all rows if no single node has them.
    pub(super) fn true_store(&self) -> Option<&MemoryStore> {
        self.plan.is_spread.then_some(&self.truth.store)
    }

    /// Returns a client's view of its group on the first node that runs.
    fn view(&self, client: &Client) -> Option<View> {
        let store = self.true_store().or_else(|| self.nodes.iter().find_map(Node::store))?;
        let id = client.conversation();
        View::read(store, ShardMap::even(self.plan.partitions).of_conversation(id), id, client.account()).ok()?
    }

    pub(super) fn has_left(&self, client: &Client) -> bool {
        self.view(client).is_some_and(|view| view.member.has_left())
    }

    fn has_read_all(&self, client: &Client) -> bool {
        self.view(client).is_some_and(|view| view.end() == client.cursor())
    }

    pub(super) fn read_everything(&mut self) {
        let mut records = Vec::new();
        let mut conversations: Vec<ConversationId> = self.clients.iter().map(Client::conversation).collect();
        conversations.sort_unstable();
        conversations.dedup();
        let nodes: Vec<NodeId> = self.nodes.iter().filter(|node| node.is_running()).map(|node| node.id).collect();
        for node in nodes {
            for conversation in &conversations {
                let mut events = Ok(Vec::new());
                self.with_node(node, |node, context| events = node.log(*conversation, context));
                let decoded: Result<Vec<_>, String> = events.and_then(|events| {
                    let decode = |event: read::StoredEvent| {
                        let decoded = Event::decode_body(event.body).map_err(|error| error.to_string())?;
                        Ok((event.seq, message_of(&decoded)))
                    };
                    events.into_iter().map(decode).collect()
                });
                records.push(match decoded {
                    Ok(messages) => Record::FinalLog { node, conversation: *conversation, messages },
                    Err(error) => Record::Wrong { what: format!("node {node}: {error}") },
                });
            }
        }
        for (number, client) in self.clients.iter().enumerate() {
            if self.has_read_all(client) {
                let id = ClientId(number as u64);
                let head = self.heads.get(&client.conversation());
                // The log of an account that has left ends with its departure.
                let rest = head.map(|&to| Record::Withheld { client: id, from: client.cursor().next(), to });
                if self.has_left(client) {
                    records.extend(rest);
                }
                records.push(Record::ReadAll { client: id });
            }
        }
        for record in records {
            self.record(record);
        }
    }

    /// Describes the state of all nodes and clients, as a help to explain a failure.
    pub(super) fn describe(&self) -> String {
        let mut lines = vec![format!("members {:?}, change {:?}, {:?}", self.present(), self.change, self.gates)];
        if self.plan.is_spread {
            lines.push(format!("map {}, spread {}, {:?}", self.map.version, self.map.spread, self.map.placement));
        }
        lines.extend(self.lasting.iter().map(|lasting| format!("{lasting:?}, distances {:?}", self.plan.distances_us)));
        for node in &self.nodes {
            let id = node.id;
            let is_running = node.is_running();
            let quarantined = node.quarantined;
            lines.push(format!("node {id}: running {is_running}, quarantined {quarantined}, waits {:?}", node.waits()));
            for (partition, target) in node.status().unwrap_or_default() {
                lines.push(format!("  partition {partition}: {target:?}"));
            }
        }
        lines.extend(self.clients.iter().map(Client::describe_state));
        lines.join("\n")
    }
}
