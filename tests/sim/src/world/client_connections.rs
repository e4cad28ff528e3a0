//! The connections between clients and nodes.

use rove_protocol::ids::{AccountId, NodeId};

use super::{World, WorldEvent};
use crate::client::{Client, ClientAction, ClientContext, Group, READER, User};
use crate::faults::Fault;
use crate::node::NodeEvent;
use crate::options::Plan;
use crate::wire::{Direction, SessionId, ToClient, ToNode};

#[derive(Debug)]
pub(super) struct ClientConnection {
    pub(super) client: usize,
    pub(super) node: NodeId,
    pub(super) boot: u64,
    pub(super) to_node: Direction,
    to_client: Direction,
    /// Whether the client still uses the connection.
    pub(super) in_use: bool,
}

impl World {
    /// Calls `work` with a client, or with the reader, whose index follows theirs.
    pub(super) fn with_client(&mut self, at: usize, work: impl FnOnce(&mut dyn User, &mut ClientContext<'_>)) {
        let nodes = self.present();
        let has_side_groups = self.plan.faults.has(Fault::SideGroups);
        // Without posts that wait, a client stays at a node that falls behind.
        let only_reads = has_side_groups && at + 1 == self.clients.len();
        let mut context = ClientContext {
            now_us: self.queue.now_us(),
            rng: &mut self.rng,
            nodes: &nodes,
            next_name: &mut self.next_name,
            active: self.active && !only_reads,
            lively: !self.healed,
            cuts_inbox: has_side_groups && self.plan.faults.has(Fault::ClientCut) && !self.healed,
            copies_stores: self.plan.faults.has(Fault::RestoredStore) && !self.healed,
            heads: &self.heads,
            bug: self.options.bug,
            log: &mut self.log,
            actions: Vec::new(),
        };
        match (self.clients.get_mut(at), &mut self.reader) {
            (Some(client), _) => work(client, &mut context),
            (None, Some(reader)) => {
                // Blocks and flags need the newest apply version.
                context.active = self.gates.is_raised_everywhere();
                work(reader, &mut context);
            }
            (None, None) => {}
        }
        for action in context.actions {
            self.act_for_client(at, action);
        }
    }

    fn act_for_client(&mut self, client: usize, action: ClientAction) {
        match action {
            ClientAction::Connect(session, node) => {
                let boot = self.node(node).boot;
                let to_node = Direction::default();
                let to_client = Direction::default();
                let connection = ClientConnection { client, node, boot, to_node, to_client, in_use: true };
                self.client_connections.insert(session, connection);
            }
            ClientAction::Disconnect(session) => {
                let travel_us = self.travel_us();
                let Some(connection) = self.client_connections.get_mut(&session) else { return };
                connection.in_use = false;
                let sent_us = connection.to_node.last_arrival_us().max(self.queue.now_us());
                self.queue.at(sent_us + travel_us, WorldEvent::NodeLost(session));
            }
            ClientAction::Send(session, message) => {
                let at_us = self.queue.now_us() + self.travel_us();
                let Some(connection) = self.client_connections.get_mut(&session) else { return };
                let at_us = connection.to_node.arrival_us(message.stream(), at_us);
                self.queue.at(at_us, WorldEvent::NodeReceives(session, message));
            }
            ClientAction::Record(record) => self.record(record),
        }
    }

    fn travel_us(&mut self) -> u64 {
        500 + self.rng.below(20_000)
    }

    pub(super) fn send_to_client(&mut self, session: SessionId, message: ToClient) {
        let at_us = self.queue.now_us() + self.travel_us();
        let Some(connection) = self.client_connections.get_mut(&session) else { return };
        let at_us = connection.to_client.arrival_us(message.stream(), at_us);
        self.queue.at(at_us, WorldEvent::ClientReceives(session, message));
    }

    pub(super) fn deliver_to_node(&mut self, session: SessionId, message: ToNode) {
        let Some((id, boot)) =
            self.client_connections.get(&session).map(|connection| (connection.node, connection.boot))
        else {
            return;
        };
        let node = self.node(id);
        if node.serves() && node.boot == boot {
            self.deliver_event(id, Some(boot), NodeEvent::Client(session, message));
        } else {
            // The node may serve again a moment later, but not this connection.
            self.client_connections.entry(session).and_modify(|connection| connection.boot = 0);
            self.queue.after(1_000, WorldEvent::ClientLost(session));
        }
    }
}

/// Creates the clients and their groups. The first four clients have an account each; the others
/// are second devices of these accounts.
pub(super) fn clients(plan: &Plan) -> Vec<Client> {
    let account = |number: u64| if number < 4 { number } else { number - plan.conversations };
    let of = |group: u64| (0..plan.clients).filter(move |number| number % plan.conversations == group);
    let groups: Vec<Group> = (0..plan.conversations)
        .map(|group| {
            let mut accounts: Vec<AccountId> = of(group).map(|number| AccountId(100 + account(number))).collect();
            accounts.dedup();
            accounts.extend(plan.faults.has(Fault::Browsing).then_some(READER));
            Group::new(u8::try_from(group).unwrap_or(0), &accounts)
        })
        .collect();
    (0..plan.clients)
        .filter_map(|number| {
            let group = groups.get(usize::try_from(number % plan.conversations).ok()?)?;
            Some(Client::new(number, AccountId(100 + account(number)), group.clone()))
        })
        .collect()
}
