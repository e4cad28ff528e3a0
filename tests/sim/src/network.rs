//! The network between the nodes. Raft messages travel like datagrams, forwarded commands on
//! ordered connections.

use std::collections::BTreeMap;
use std::time::Duration;

use rove_core::cluster::health::LinkSample;
use rove_protocol::ids::NodeId;

use crate::faults::{Fault, Fired};
use crate::rng::Rng;

/// How long a path is blocked before its connection closes and loses its messages: 1 s, like an
/// election.
const IDLE_US: u64 = 1_000_000;

/// The same time in the server. Runs that demand progress within a time use this one.
pub const SERVER_IDLE_US: u64 = 3_000_000;

/// The time between two packets on an idle connection.
const PACKET_EVERY_US: u64 = 50_000;

/// A link that works badly, in both directions.
#[derive(Debug, Clone, Copy, Default)]
pub struct BadLink {
    /// The additional delay of each message.
    pub delay_us: u64,
    /// How many of 1,000 Raft messages are lost.
    pub loss: u64,
}

/// The conditions in the network, apart from blocked paths.
#[derive(Debug, Clone, Copy, Default)]
pub struct Conditions {
    /// How many of 1,000 Raft messages are lost.
    pub loss: u64,
    /// How many of 1,000 Raft messages arrive twice.
    pub duplicate: u64,
    /// How many of 1,000 Raft messages are so slow that others overtake them.
    pub reorder: u64,
    /// How many of 1,000 forwarded commands arrive again, much later.
    pub stale: u64,
    /// The longest additional delay of any message.
    pub delay_us: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Block {
    /// The number of the fault. All its paths are unblocked together.
    by: u64,
    fault: Fault,
    from: NodeId,
    to: NodeId,
}

#[derive(Debug, Clone, Copy, Default)]
struct Connection {
    /// Counts the connections between two nodes. Messages on an older connection never arrive.
    epoch: u64,
    up: bool,
    /// The earliest time for the next message in each direction, so that messages keep their order.
    not_before_us: [u64; 2],
    blocked_since_us: Option<u64>,
}

/// A new connection between two nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LinkUp {
    pub one: NodeId,
    pub other: NodeId,
}

#[derive(Debug)]
pub struct Network {
    pub conditions: Conditions,
    /// See [`Plan::distances_us`](crate::options::Plan::distances_us).
    pub distances_us: [u64; 6],
    pub idle_us: u64,
    latency_us: u64,
    /// Each with the time at which it became bad.
    bad_links: BTreeMap<(NodeId, NodeId), (BadLink, u64)>,
    blocks: Vec<Block>,
    connections: BTreeMap<(NodeId, NodeId), Connection>,
}

fn pair(one: NodeId, other: NodeId) -> (NodeId, NodeId) {
    if one < other { (one, other) } else { (other, one) }
}

impl Network {
    /// Creates a network without faults or connections. A message takes `latency_us`, or up to half
    /// as much again.
    pub fn new(latency_us: u64) -> Self {
        Self {
            conditions: Conditions::default(),
            distances_us: [0; 6],
            idle_us: IDLE_US,
            latency_us,
            bad_links: BTreeMap::new(),
            blocks: Vec::new(),
            connections: BTreeMap::new(),
        }
    }

    pub fn spoil(&mut self, one: NodeId, other: NodeId, link: BadLink, now_us: u64) {
        self.bad_links.insert(pair(one, other), (link, now_us));
    }

    /// Returns the counters of the connection between two nodes, if there is one.
    pub fn sample(&self, one: NodeId, other: NodeId, now_us: u64) -> Option<LinkSample> {
        self.connections.get(&pair(one, other)).filter(|connection| connection.up)?;
        let (link, since_us) = self.bad_links.get(&pair(one, other)).copied().unwrap_or_default();
        Some(LinkSample {
            round_trip: Duration::from_micros(2 * self.least_us(one, other)),
            sent: now_us / PACKET_EVERY_US,
            lost: (now_us - since_us) / PACKET_EVERY_US * link.loss / 1_000,
        })
    }

    /// Repairs the paths between these nodes, and ends the bad conditions of the whole network.
    pub fn heal_between(&mut self, nodes: &[NodeId]) {
        self.blocks.retain(|block| !(nodes.contains(&block.from) && nodes.contains(&block.to)));
        self.conditions = Conditions::default();
    }

    /// Blocks these paths for the fault with the number `by`.
    pub fn block(&mut self, by: u64, fault: Fault, paths: impl IntoIterator<Item = (NodeId, NodeId)>) {
        self.blocks.extend(paths.into_iter().map(|(from, to)| Block { by, fault, from, to }));
    }

    /// Unblocks the paths of the fault with the number `by`.
    pub fn unblock(&mut self, by: u64) {
        self.blocks.retain(|block| block.by != by);
    }

    pub fn heal(&mut self) {
        self.blocks.clear();
        self.bad_links.clear();
        self.conditions = Conditions::default();
    }

    /// Returns whether two nodes cannot connect to each other.
    pub fn is_blocked(&self, one: NodeId, other: NodeId) -> bool {
        self.blocked(one, other).or_else(|| self.blocked(other, one)).is_some()
    }

    fn blocked(&self, from: NodeId, to: NodeId) -> Option<Fault> {
        self.blocks.iter().find(|block| (block.from, block.to) == (from, to)).map(|block| block.fault)
    }

    fn bad_link(&self, one: NodeId, other: NodeId) -> BadLink {
        self.bad_links.get(&pair(one, other)).map(|(link, _)| *link).unwrap_or_default()
    }

    fn distance_us(&self, one: NodeId, other: NodeId) -> u64 {
        let share = |node: NodeId| usize::try_from(node.0 - 1).ok().and_then(|at| self.distances_us.get(at).copied());
        share(one).unwrap_or(0) + share(other).unwrap_or(0)
    }

    /// Returns the shortest time that a message takes.
    fn least_us(&self, from: NodeId, to: NodeId) -> u64 {
        self.latency_us + self.distance_us(from, to) / 2 + self.bad_link(from, to).delay_us
    }

    fn travel_us(&self, from: NodeId, to: NodeId, rng: &mut Rng, fired: &mut Fired) -> u64 {
        if self.distance_us(from, to) > 0 {
            fired.count(Fault::Distance);
        }
        let extra = rng.below(self.conditions.delay_us + 1);
        if extra > 10 * self.latency_us.max(1_000) {
            fired.count(Fault::Delay);
        }
        self.least_us(from, to) + rng.below(self.latency_us / 2 + 1) + extra
    }

    /// Returns the delays after which a Raft message arrives: none, one or two.
    pub fn datagram(&self, from: NodeId, to: NodeId, rng: &mut Rng, fired: &mut Fired) -> Vec<u64> {
        if let Some(fault) = self.blocked(from, to) {
            fired.count(fault);
            return Vec::new();
        }
        if rng.chance(self.conditions.loss + self.bad_link(from, to).loss) {
            fired.count(Fault::Loss);
            return Vec::new();
        }
        let mut first = self.travel_us(from, to, rng, fired);
        if rng.chance(self.conditions.reorder) {
            fired.count(Fault::Reorder);
            first += rng.below(20 * self.latency_us + 50_000);
        }
        let mut arrivals = vec![first];
        if rng.chance(self.conditions.duplicate) {
            fired.count(Fault::Duplicate);
            arrivals.push(first + rng.below(2_000_000));
        }
        arrivals
    }

    /// Returns the delay of a message on the ordered connection, and the epoch of the connection.
    /// `None` if there is no connection.
    pub fn ordered(
        &mut self,
        now_us: u64,
        from: NodeId,
        to: NodeId,
        rng: &mut Rng,
        fired: &mut Fired,
    ) -> Option<(u64, u64)> {
        let travel = self.travel_us(from, to, rng, fired);
        let connection = self.connections.get_mut(&pair(from, to)).filter(|connection| connection.up)?;
        let direction = usize::from(from > to);
        let at = (now_us + travel).max(connection.not_before_us[direction] + 1);
        connection.not_before_us[direction] = at;
        Some((at - now_us, connection.epoch))
    }

    /// Returns whether a message arrives now that was sent on the connection with this epoch.
    pub fn arrives(&self, from: NodeId, to: NodeId, epoch: u64) -> Arrival {
        let current = self.connections.get(&pair(from, to)).is_some_and(|known| known.up && known.epoch == epoch);
        if !current {
            Arrival::Never
        } else if self.is_blocked(from, to) {
            Arrival::Later
        } else {
            Arrival::Now
        }
    }

    /// Closes the connection between two nodes. Returns whether there was one.
    pub fn cut(&mut self, one: NodeId, other: NodeId) -> bool {
        self.connections.get_mut(&pair(one, other)).is_some_and(|connection| std::mem::take(&mut connection.up))
    }

    /// Closes connections whose path is blocked for too long, and opens new ones between running
    /// nodes.
    pub fn look_after_connections(&mut self, now_us: u64, running: &[NodeId]) -> Vec<LinkUp> {
        let mut opened = Vec::new();
        for (at, one) in running.iter().enumerate() {
            for other in running.iter().skip(at + 1) {
                let blocked = self.is_blocked(*one, *other);
                let connection = self.connections.entry(pair(*one, *other)).or_default();
                if blocked {
                    let since = *connection.blocked_since_us.get_or_insert(now_us);
                    connection.up &= now_us - since < self.idle_us;
                } else {
                    connection.blocked_since_us = None;
                    if !connection.up {
                        *connection = Connection { epoch: connection.epoch + 1, up: true, ..Connection::default() };
                        opened.push(LinkUp { one: *one, other: *other });
                    }
                }
            }
        }
        opened
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Arrival {
    Now,
    /// The path is blocked; the transport retries.
    Later,
    /// The connection is closed.
    Never,
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: NodeId = NodeId(1);
    const B: NodeId = NodeId(2);

    #[test]
    fn a_path_that_is_blocked_one_way_loses_datagrams_one_way() {
        let mut rng = Rng::new(1);
        let mut fired = Fired::default();
        let mut network = Network::new(100);
        network.block(7, Fault::OneWay, [(A, B)]);
        assert!(network.datagram(A, B, &mut rng, &mut fired).is_empty());
        assert_eq!(network.datagram(B, A, &mut rng, &mut fired).len(), 1);
        assert_eq!(fired.of(Fault::OneWay), 1);
        network.unblock(7);
        assert_eq!(network.datagram(A, B, &mut rng, &mut fired).len(), 1);
    }

    #[test]
    fn a_connection_keeps_order_and_a_cut_loses_its_messages() {
        let mut rng = Rng::new(1);
        let mut fired = Fired::default();
        let mut network = Network::new(100);
        assert_eq!(network.ordered(0, A, B, &mut rng, &mut fired), None, "there is no connection yet");
        assert_eq!(network.look_after_connections(0, &[A, B]), [LinkUp { one: A, other: B }]);
        network.conditions.delay_us = 1_000_000;
        let sent: Vec<(u64, u64)> = (0..50).filter_map(|_| network.ordered(0, A, B, &mut rng, &mut fired)).collect();
        assert!(sent.is_sorted_by(|one, other| one.0 < other.0));
        let epoch = sent[0].1;
        assert_eq!(network.arrives(A, B, epoch), Arrival::Now);
        network.block(1, Fault::OneWay, [(B, A)]);
        assert_eq!(network.arrives(A, B, epoch), Arrival::Later);
        network.heal();
        assert!(network.cut(B, A));
        network.look_after_connections(1, &[A, B]);
        assert_eq!(network.arrives(A, B, epoch), Arrival::Never);
    }

    #[test]
    fn a_path_that_is_blocked_for_long_closes_its_connection() {
        let mut network = Network::new(100);
        network.look_after_connections(0, &[A, B]);
        network.block(1, Fault::Partition, [(A, B)]);
        network.look_after_connections(10, &[A, B]);
        assert_eq!(network.arrives(A, B, 1), Arrival::Later);
        network.look_after_connections(10 + IDLE_US, &[A, B]);
        assert_eq!(network.arrives(A, B, 1), Arrival::Never);
    }
}
