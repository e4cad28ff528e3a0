//! The connections between clients and nodes.

use rove_protocol::ids::{AccountId, NodeId};

use super::{World, WorldEvent};
use crate::client::{Client, ClientAction, ClientContext, Group};
use crate::faults::Fault;
use crate::node::NodeEvent;
use crate::options::Plan;
use crate::wire::{SessionId, ToNode};

#[derive(Debug)]
pub(super) struct ClientConnection {
    pub(super) client: usize,
    pub(super) node: NodeId,
    pub(super) boot: u64,
    /// The earliest time for the next message to the client and to the node, so that messages keep
    /// their order.
    not_before_us: [u64; 2],
    /// Whether the client still uses the connection.
    pub(super) in_use: bool,
}

impl ClientConnection {
    /// Delays the next messages of the client.
    pub(super) fn hold_up_until(&mut self, at_us: u64) {
        self.not_before_us[1] = self.not_before_us[1].max(at_us);
    }
}

impl World {
    pub(super) fn with_client(&mut self, at: usize, work: impl FnOnce(&mut Client, &mut ClientContext<'_>)) {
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
            bug: self.options.bug,
            log: &mut self.log,
            actions: Vec::new(),
        };
        if let Some(client) = self.clients.get_mut(at) {
            work(client, &mut context);
        }
        for action in context.actions {
            match action {
                ClientAction::Connect(session, node) => {
                    let boot = self.node(node).boot;
                    let connection = ClientConnection { client: at, node, boot, not_before_us: [0; 2], in_use: true };
                    self.client_connections.insert(session, connection);
                }
                ClientAction::Disconnect(session) => {
                    if let Some(connection) = self.client_connections.get_mut(&session) {
                        connection.in_use = false;
                    }
                    if let Some(delay) = self.message_delay(session, 1) {
                        self.queue.after(delay, WorldEvent::NodeLost(session));
                    }
                }
                ClientAction::Send(session, message) => {
                    if let Some(delay) = self.message_delay(session, 1) {
                        self.queue.after(delay, WorldEvent::NodeReceives(session, message));
                    }
                }
                ClientAction::Record(record) => self.record(record),
            }
        }
    }

    /// Returns the delay of a message to the client (0) or to the node (1). Messages keep their
    /// order.
    pub(super) fn message_delay(&mut self, session: SessionId, end: usize) -> Option<u64> {
        let travel = 500 + self.rng.below(20_000);
        let now_us = self.queue.now_us();
        let not_before = self.client_connections.get_mut(&session)?.not_before_us.get_mut(end)?;
        let at = (now_us + travel).max(*not_before + 1);
        *not_before = at;
        Some(at - now_us)
    }

    pub(super) fn deliver_to_node(&mut self, session: SessionId, message: ToNode) {
        let Some((id, boot)) =
            self.client_connections.get(&session).map(|connection| (connection.node, connection.boot))
        else {
            return;
        };
        let node = self.node(id);
        if node.is_running() && node.boot == boot {
            self.deliver_event(id, Some(boot), NodeEvent::Client(session, message));
        } else {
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
