//! Tests of three replicas of a partition together. The simulator tests them with disks and faults.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use slog::{Discard, Logger, o};

use super::*;
use crate::command::{Batch, Origin};
use crate::raft::{MessageError, Recovered, ReplicaConfig};

const PARTITION: PartitionId = PartitionId(1);

enum Packet {
    Raft(PeerMessage),
    Forward(Forward),
    Ack(ForwardAck),
}

/// Three replicas of a partition with instant disks, and the commands that each has applied.
struct World {
    partitions: BTreeMap<u64, Partition>,
    applied: BTreeMap<u64, Vec<u64>>,
    reads: BTreeMap<u64, Vec<(u64, bool)>>,
    given_up: BTreeMap<u64, Vec<u64>>,
    network: VecDeque<(u64, u64, Packet)>,
    down: Vec<u64>,
    /// The leader at each reported change of leadership, by reporting node.
    reported: BTreeMap<u64, Vec<Option<NodeId>>>,
}

impl World {
    fn new() -> Self {
        let mut partitions = BTreeMap::new();
        for node in 1..=3 {
            let mut config = ReplicaConfig::new(PARTITION, node, vec![1, 2, 3]);
            let ticks = 10 + 3 * usize::try_from(node).unwrap();
            config.election_ticks = ticks..ticks + 1;
            let replica = Replica::recover(config, Recovered::default(), &Logger::root(Discard, o!())).unwrap();
            partitions.insert(node, Partition::new(replica, NodeId(node), Life::new(0, 1), 0));
        }
        Self {
            partitions,
            applied: BTreeMap::new(),
            reads: BTreeMap::new(),
            given_up: BTreeMap::new(),
            network: VecDeque::new(),
            down: Vec::new(),
            reported: BTreeMap::new(),
        }
    }

    fn partition(&mut self, node: u64) -> &mut Partition {
        self.partitions.get_mut(&node).unwrap()
    }

    fn propose(&mut self, node: u64, ticket: u64) {
        let origin = Origin { node: NodeId(node), ticket };
        self.partition(node).queue(Envelope { origin, command: Bytes::from_static(b"x") });
    }

    fn collect(&mut self, node: u64) -> bool {
        let mut outputs = PartitionOutputs::default();
        let partition = self.partitions.get_mut(&node).unwrap();
        while partition.outputs(Some(1), &mut outputs).unwrap() {}
        if outputs.leadership_changed {
            let leader = partition.leadership().map(|leadership| leadership.node);
            self.reported.entry(node).or_default().push(leader);
        }
        let mut worked = false;
        for persist in outputs.persists {
            worked = true;
            partition.persisted(persist.ticket);
        }
        for entry in outputs.committed {
            worked = true;
            let batch = if entry.data.is_empty() { None } else { Some(Batch::decode(&entry.data).unwrap()) };
            for envelope in batch.into_iter().flat_map(|batch| batch.commands) {
                self.applied.entry(node).or_default().push(envelope.origin.ticket);
                if envelope.origin.node == NodeId(node) {
                    partition.answered(envelope.origin.ticket);
                }
            }
            partition.applied(entry.index, entry.term).unwrap();
        }
        self.reads.entry(node).or_default().extend(outputs.reads);
        self.given_up.entry(node).or_default().extend(outputs.given_up.iter().map(|command| command.origin.ticket));
        let raft = outputs.messages.into_iter().map(|(to, message)| (to, Packet::Raft(message)));
        let forwards = outputs.forwards.into_iter().map(|(to, forward)| (to, Packet::Forward(forward)));
        let acks = outputs.acks.into_iter().map(|(to, ack)| (to, Packet::Ack(ack)));
        for (to, packet) in raft.chain(forwards).chain(acks) {
            worked = true;
            if !self.down.contains(&node) && !self.down.contains(&to.0) {
                self.network.push_back((node, to.0, packet));
            }
        }
        worked
    }

    fn settle(&mut self) {
        loop {
            let mut worked = false;
            for node in 1..=3 {
                worked |= self.collect(node);
            }
            while let Some((from, to, packet)) = self.network.pop_front() {
                let mut outputs = PartitionOutputs::default();
                let partition = self.partition(to);
                match packet {
                    Packet::Raft(message) => partition.step(NodeId(from), message).unwrap(),
                    Packet::Forward(forward) => partition.forwarded(NodeId(from), forward, &mut outputs),
                    Packet::Ack(ack) => partition.forward_acked(NodeId(from), ack),
                }
                self.network.extend(outputs.acks.into_iter().map(|(back, ack)| (to, back.0, Packet::Ack(ack))));
            }
            if !worked {
                return;
            }
        }
    }

    fn ticks(&mut self, number: usize) {
        for _ in 0..number {
            (1..=3).for_each(|node| self.partition(node).tick());
            self.settle();
        }
    }

    fn leader(&mut self) -> u64 {
        let up: Vec<u64> = (1..=3).filter(|node| !self.down.contains(node)).collect();
        for _ in 0..200 {
            let leader = up.iter().copied().find(|node| {
                let partition = self.partitions.get_mut(node).unwrap();
                partition.leads() && partition.replica().leads_with_authority()
            });
            if let Some(leader) = leader {
                return leader;
            }
            self.ticks(1);
        }
        panic!("no leader after 200 ticks");
    }

    fn applied(&self, node: u64) -> &[u64] {
        self.applied.get(&node).map_or(&[], Vec::as_slice)
    }
}

#[test]
fn commands_of_all_nodes_are_applied_once_and_in_the_same_order() {
    let mut world = World::new();
    world.leader();
    for ticket in 1..=30 {
        world.propose(1 + ticket % 3, ticket);
    }
    world.ticks(5);
    assert_eq!(world.applied(1).len(), 30);
    assert_eq!(world.applied(1), world.applied(2));
    assert_eq!(world.applied(1), world.applied(3));
    assert!(world.partitions.values().all(|partition| partition.waiting() == 0 && partition.is_idle()));
}

#[test]
fn commands_sent_to_a_leader_that_dies_are_applied_once() {
    let mut world = World::new();
    let old = world.leader();
    let follower = 1 + old % 3;
    world.propose(follower, 1);
    // The command reaches the old leader, which appends it, but no other node receives the entry.
    world.collect(follower);
    world.down = vec![old];
    world.propose(follower, 2);
    let new = world.leader();
    world.ticks(5);
    assert_ne!(old, new);
    assert_eq!(world.applied(follower), [1, 2]);
    world.down.clear();
    world.ticks(30);
    for node in 1..=3 {
        assert_eq!(world.applied(node), [1, 2], "node {node}");
    }
}

#[test]
fn an_isolated_node_gives_up_commands_until_it_reconnects() {
    let mut world = World::new();
    let leader = world.leader();
    let alone = 1 + leader % 3;
    world.down = vec![alone];
    world.propose(alone, 7);
    assert!(world.partition(alone).read_index(1));
    world.ticks(100);
    assert!(!world.partition(alone).is_open());
    assert_eq!(world.given_up[&alone], [7]);
    assert_eq!(world.reads[&alone], [(1, false)]);
    world.down.clear();
    world.ticks(20);
    assert!(world.partition(alone).is_open());
    world.propose(alone, 8);
    world.ticks(5);
    assert_eq!(world.applied(alone), [8]);
}

#[test]
fn a_read_on_a_follower_waits_for_everything_acknowledged_before_it() {
    let mut world = World::new();
    let leader = world.leader();
    let follower = 1 + leader % 3;
    world.propose(leader, 1);
    world.ticks(1);
    assert!(world.partition(follower).read_index(5));
    world.settle();
    assert_eq!(world.reads[&follower], [(5, true)]);
    assert_eq!(world.applied(follower), [1]);
}

#[test]
fn a_node_has_caught_up_when_it_has_applied_all_missed_commands() {
    let mut world = World::new();
    world.down = vec![3];
    let leader = world.leader();
    (1..=5).for_each(|ticket| world.propose(leader, ticket));
    world.ticks(100);
    assert!(world.partition(leader).caught_up() && world.partition(3 - leader).caught_up());
    assert!(!world.partition(3).caught_up(), "it has not reached a leader");
    world.down.clear();
    for _ in 0..100 {
        world.ticks(1);
        assert!(!world.partition(3).caught_up() || world.applied(3).len() == 5);
    }
    assert!(world.partition(3).caught_up());
}

#[test]
fn a_message_in_the_name_of_another_node_is_rejected() {
    let mut world = World::new();
    world.leader();
    world.ticks(2);
    (1..=3).for_each(|node| world.partition(node).tick());
    (1..=3).for_each(|node| world.partition(node).tick());
    for node in 1..=3 {
        world.collect(node);
    }
    let (from, to, packet) = world.network.pop_front().unwrap();
    let Packet::Raft(message) = packet else { panic!("a heartbeat was due") };
    let liar = NodeId(6 - from - to);
    let refused = world.partition(to).step(liar, message);
    assert!(matches!(refused, Err(StepError::Message(MessageError::UnknownPeer))), "{refused:?}");
}

#[test]
fn a_new_leader_learned_from_a_message_is_reported() {
    let mut world = World::new();
    let leader = world.leader();
    for node in 1..=3 {
        assert_eq!(world.reported[&node].last(), Some(&Some(NodeId(leader))), "node {node}");
    }
}

#[test]
fn a_leadership_transfer_loses_no_command() {
    let mut world = World::new();
    let old = world.leader();
    let heir = 1 + old % 3;
    for ticket in 1..=10 {
        world.propose(1 + ticket % 3, ticket);
    }
    world.ticks(5);
    assert_eq!(world.partition(old).hand_over(NodeId(heir)), Ok(()));
    for ticket in 11..=20 {
        world.propose(1 + ticket % 3, ticket);
    }
    world.ticks(5);
    assert_eq!(world.leader(), heir);
    for node in 1..=3 {
        let mut applied = world.applied(node).to_vec();
        applied.sort_unstable();
        assert_eq!(applied, (1..=20).collect::<Vec<_>>(), "node {node}");
    }
}

#[test]
fn leadership_is_not_transferred_to_an_unsuitable_node() {
    let mut world = World::new();
    let leader = world.leader();
    let follower = 1 + leader % 3;
    let silent = 1 + (leader + 1) % 3;
    world.ticks(5);
    let error = HandoverError::NotLeader { leader: Some(NodeId(leader)) };
    assert_eq!(world.partition(follower).hand_over(NodeId(silent)), Err(error));
    assert_eq!(world.partition(leader).hand_over(NodeId(leader)), Err(HandoverError::Leads(NodeId(leader))));
    assert_eq!(world.partition(leader).hand_over(NodeId(9)), Err(HandoverError::NotVoter(NodeId(9))));
    world.down.push(silent);
    world.ticks(60);
    let refused = world.partition(leader).hand_over(NodeId(silent));
    assert!(matches!(refused, Err(HandoverError::Lags { node, .. }) if node == NodeId(silent)), "{refused:?}");
}
