//! The connections between the devices and the nodes.

use std::collections::{BTreeMap, BTreeSet};

use rove_client_core::client::{ConnectionId, Event as ClientEvent, StreamId};
use rove_protocol::frame::{datagram_frames, put_frame};
use rove_protocol::ids::{NodeId, RequestId};
use rove_protocol::message::Request;
use rove_protocol::registry::{ErrorCode, FrameType};

use super::world::{Event, World};
use super::{Checked, Fault};
use crate::node::NodeEvent;
use crate::wire::{Direction, Frames, SessionId, ToClient, ToNode, address};

pub(super) struct Session {
    pub(super) device: usize,
    connection: ConnectionId,
    node: NodeId,
    boot: u64,
    /// False once the connection has ended for the device. Its requests may still arrive.
    is_connected: bool,
    /// False once the node has noticed the end.
    is_served: bool,
    to_node: Direction,
    to_client: Direction,
    /// The requests that have reached the node and have no response yet.
    pub(super) requests: BTreeMap<RequestId, Request>,
    /// The streams on which the node has sent `Opened`.
    pub(super) opened: BTreeSet<StreamId>,
}

#[derive(Default)]
pub(super) struct Network {
    /// Also has the sessions that have ended, because a node may still decide their requests.
    pub(super) sessions: BTreeMap<SessionId, Session>,
    /// The requests that a slow node has accepted, and not proposed yet.
    pub(super) held: Vec<(SessionId, Frames)>,
}

impl World {
    /// Starts a connection. Returns `None` if no node serves at this address.
    pub(super) fn connect(&mut self, device: usize, connection: ConnectionId, to: &str) -> Option<SessionId> {
        let node = self.cluster.plan.founders.iter().copied().find(|node| address(*node) == to)?;
        let session = Session {
            device,
            connection,
            node,
            boot: self.cluster.boot(node)?,
            is_connected: true,
            is_served: true,
            to_node: Direction::default(),
            to_client: Direction::default(),
            requests: BTreeMap::new(),
            opened: BTreeSet::new(),
        };
        let id = self.network.sessions.len() as u64 + 1;
        let at_us = self.arrival_us();
        self.network.sessions.insert(id, session);
        self.queue.at(at_us, Event::Down(id, ClientEvent::Connected { connection, early: None }));
        Some(id)
    }

    /// Ends a connection for its device. A random part of the bytes in flight reaches the node.
    pub(super) fn end_session(&mut self, id: SessionId) {
        self.network.sessions.entry(id).and_modify(|session| session.is_connected = false);
        self.queue.after(self.rng.below(60_000), Event::HangUp(id));
    }

    pub(super) fn hang_up(&mut self, id: SessionId) -> Checked {
        self.network.sessions.entry(id).and_modify(|session| session.is_served = false);
        self.tell_node(id, NodeEvent::SessionGone(id))
    }

    pub(super) fn cut_sessions_of(&mut self, node: NodeId) -> Checked {
        let sessions = self.network.sessions.values().filter(|session| session.is_connected && session.node == node);
        let devices: Vec<usize> = sessions.map(|session| session.device).collect();
        devices.into_iter().try_for_each(|at| self.cut(at, ErrorCode::Timeout))
    }

    /// Gives an event to the node of a session, unless that node has restarted.
    pub(super) fn tell_node(&mut self, id: SessionId, event: NodeEvent) -> Checked {
        let Session { node, boot, .. } = self.network.sessions[&id];
        self.node_event(node, boot, event)
    }

    fn arrival_us(&mut self) -> u64 {
        let most_us = if self.rng.chance(30) { 300_000 } else { 25_000 };
        self.queue.now_us() + self.rng.between(1_000, most_us)
    }

    pub(super) fn send_up(&mut self, id: SessionId, message: ToNode) {
        let at_us = self.arrival_us();
        if let Some(session) = self.network.sessions.get_mut(&id) {
            self.queue.at(session.to_node.arrival_us(message.stream(), at_us), Event::Up(id, message));
        }
    }

    pub(super) fn send_down(&mut self, id: SessionId, mut message: ToClient) -> Checked {
        self.observe(id, &message)?;
        if let ToClient::Frames(stream, bytes) = &mut message
            && let [first, _, ..] = &datagram_frames(bytes.clone())?[..]
            && first.frame_type == FrameType::Posted
            && self.rng.chance(300)
        {
            // The event is in a later packet than its acknowledgement.
            let mut posted = Vec::new();
            put_frame(first.frame_type, &first.body, &mut posted);
            self.travel_down(id, ToClient::Frames(*stream, bytes.split_to(posted.len())));
        }
        self.travel_down(id, message);
        Ok(())
    }

    fn travel_down(&mut self, id: SessionId, message: ToClient) {
        let at_us = self.arrival_us();
        let Some(session) = self.network.sessions.get_mut(&id).filter(|one| one.is_connected) else { return };
        let at_us = session.to_client.arrival_us(message.stream(), at_us);
        let event = match message {
            ToClient::Frames(stream, bytes) => ClientEvent::Received { stream, bytes },
            ToClient::Datagram(bytes) => ClientEvent::Datagram { connection: session.connection, bytes },
            ToClient::Head(..) => return,
        };
        self.queue.at(at_us, Event::Down(id, event));
    }

    pub(super) fn deliver(&mut self, id: SessionId, event: ClientEvent) -> Checked {
        let Session { device, is_connected: true, .. } = self.network.sessions[&id] else { return Ok(()) };
        if self.strikes(Fault::Cut, 8) { self.cut(device, ErrorCode::Timeout) } else { self.handle(device, event) }
    }

    pub(super) fn arrived(&mut self, id: SessionId, message: ToNode) -> Checked {
        match message {
            _ if !self.network.sessions[&id].is_served => Ok(()),
            ToNode::Frames(sent) => self.intercept(id, sent),
            message => self.tell_node(id, NodeEvent::Client(id, message)),
        }
    }
}
