//! The messages on the ordered connections between nodes.

use std::collections::VecDeque;

use rove_core::partition::forwarding::{Forward, ForwardAck};
use rove_core::thin;
use rove_protocol::ids::NodeId;

use super::{LINKS_EVERY_US, World, WorldEvent};
use crate::faults::Fault;
use crate::network::Arrival;
use crate::node::NodeEvent;

#[derive(Debug, Clone)]
pub(super) enum Item {
    Forward(Forward),
    Ack(ForwardAck),
    Thin(thin::Message),
}

impl World {
    pub(super) fn send_ordered(&mut self, from: NodeId, to: NodeId, item: Item) {
        if self.rng.chance(self.network.conditions.stale) {
            // As if the command had been sent twice, or on an older connection.
            self.fired.count(Fault::StaleForward);
            let event = arrival(from, item.clone());
            self.queue.after(self.rng.below(3_000_000), WorldEvent::Node(to, None, event));
        }
        let now_us = self.queue.now_us();
        if let Some((delay, epoch)) = self.network.ordered(now_us, from, to, &mut self.rng, &mut self.fired) {
            self.queue.after(delay, WorldEvent::Stream(from, to, epoch, item));
        }
    }

    /// Delivers the messages that have arrived on a connection, unless its path is blocked.
    pub(super) fn deliver(&mut self, from: NodeId, to: NodeId) {
        while let Some((epoch, _)) = self.held.get(&(from, to)).and_then(VecDeque::front) {
            let arrival_now = self.network.arrives(from, to, *epoch);
            if arrival_now == Arrival::Later {
                self.queue.after(LINKS_EVERY_US, WorldEvent::Unblocked(from, to));
                return;
            }
            let item = self.held.get_mut(&(from, to)).and_then(VecDeque::pop_front);
            if let Some((_, item)) = item
                && arrival_now == Arrival::Now
            {
                self.deliver_event(to, None, arrival(from, item));
            }
        }
    }
}

fn arrival(from: NodeId, item: Item) -> NodeEvent {
    match item {
        Item::Forward(forward) => NodeEvent::Forward(from, forward),
        Item::Ack(ack) => NodeEvent::Ack(from, ack),
        Item::Thin(message) => NodeEvent::Thin(from, message),
    }
}
