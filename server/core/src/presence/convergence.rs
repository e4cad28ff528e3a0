//! Simulates three nodes that restart, and whose messages are lost, late, duplicated and reordered.
//! All nodes must agree again within the lease.

use proptest::prelude::*;

use super::*;

const NODES: u64 = 3;
const PEOPLE: u64 = 12;
const BEAT: u64 = 20_000;
const LEASE: u64 = LEASE_HEARTBEATS * BEAT;
/// The length of a simulated step. Each node sends its changes once in each.
const ROUND: u64 = 100;
const WATCHER: SessionId = SessionId(u64::MAX);

struct Rng(u64);

impl Rng {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % bound
    }
}

/// A message in flight: arrival time, sender, receiver, bytes.
type Flight = (u64, NodeId, NodeId, Vec<u8>);

struct World {
    rng: Rng,
    now: u64,
    tables: BTreeMap<NodeId, PresenceTable>,
    flights: Vec<Flight>,
    faults: bool,
    starts: u64,
}

fn node(starts: u64) -> PresenceTable {
    let mut table = PresenceTable::new(starts, BEAT).among_peers();
    table.watch(WATCHER, &(1..=PEOPLE).map(AccountId).collect(), BTreeSet::new());
    table
}

impl World {
    fn new(seed: u64) -> Self {
        let tables = (1..=NODES).map(|id| (NodeId(id), node(1))).collect();
        Self { rng: Rng(seed), now: 0, tables, flights: Vec::new(), faults: true, starts: 1 }
    }

    fn send(&mut self, from: NodeId, to: NodeId, message: &PresenceMessage) {
        // One message in five is lost, and one is duplicated.
        let copies = match self.rng.below(5) {
            0 if self.faults => 0,
            1 if self.faults => 2,
            _ => 1,
        };
        for _ in 0..copies {
            let late = if self.faults { self.rng.below(3_000) } else { 1 };
            self.flights.push((self.now + late, from, to, message.encode()));
        }
    }

    fn broadcast(&mut self, from: NodeId, message: &PresenceMessage) {
        for to in (1..=NODES).map(NodeId).filter(|to| *to != from) {
            self.send(from, to, message);
        }
    }

    fn round(&mut self) {
        self.now += ROUND;
        let now = self.now;
        let (due, later) = std::mem::take(&mut self.flights).into_iter().partition(|(at, ..)| *at <= now);
        self.flights = later;
        let mut due: Vec<Flight> = due;
        if !self.faults {
            due.sort_by_key(|(at, ..)| *at);
        }
        for (_, from, to, bytes) in due {
            let message = PresenceMessage::decode(&bytes).unwrap();
            let Some(table) = self.tables.get_mut(&to) else { continue };
            if let (_, Some(answer)) = table.hear(from, message, now) {
                self.send(to, from, &answer);
            }
        }
        for id in self.tables.keys().copied().collect::<Vec<_>>() {
            let table = self.tables.get_mut(&id).unwrap();
            table.expire(now);
            let mut message = table.news();
            if now.is_multiple_of(1_000) {
                message.push(table.digest());
            }
            for message in &message {
                self.broadcast(id, message);
            }
        }
    }

    /// Connects or disconnects a random account, or restarts a node.
    fn change_something(&mut self) {
        let id = NodeId(1 + self.rng.below(NODES));
        let person = 1 + self.rng.below(PEOPLE);
        let restart = self.rng.below(60) == 0;
        let came = self.rng.below(2) == 0;
        let now = self.now;
        let Some(table) = self.tables.get_mut(&id) else { return };
        if restart {
            self.starts += 1;
            *table = node(self.starts);
        } else if came {
            table.beat(AccountId(person), SessionId(person), now);
        } else {
            table.goodbye(AccountId(person), SessionId(person), now);
        }
    }

    /// Returns the accounts that every node should show as online.
    fn truth(&self) -> BTreeSet<AccountId> {
        let people = (1..=PEOPLE).map(AccountId);
        people.filter(|account| self.tables.values().any(|table| table.is_here(*account))).collect()
    }

    fn shown(&self, id: NodeId) -> BTreeSet<AccountId> {
        let (items, _) = self.tables[&id].changed_since(WATCHER, 0);
        items.into_iter().filter(|item| item.status == PresenceStatus::Online).map(|item| item.account).collect()
    }

    fn assert_agree(&self) {
        for id in self.tables.keys() {
            assert_eq!(self.shown(*id), self.truth(), "accounts that {id} shows at {}", self.now);
        }
    }
}

proptest! {
    #[test]
    fn all_nodes_agree_within_the_lease_despite_lost_messages(seed: u64) {
        let mut world = World::new(seed);
        for _ in 0..300 {
            world.change_something();
            world.round();
        }
        // Without faults and changes, the claims of ended starts expire within their lease, and
        // lost messages are made up for.
        world.faults = false;
        for _ in 0..(LEASE + 6_000) / ROUND {
            world.round();
        }
        world.assert_agree();
        let dead = NodeId(1 + seed % NODES);
        world.tables.remove(&dead);
        for _ in 0..=LEASE / ROUND + 1 {
            world.round();
        }
        world.assert_agree();
        // No session sends heartbeats any more.
        for _ in 0..LEASE / ROUND + 20 {
            world.round();
        }
        prop_assert_eq!(world.truth(), BTreeSet::new());
        world.assert_agree();
    }
}
