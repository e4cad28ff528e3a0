//! Tests of the node core on disks that the test controls. The simulator tests it with faults.

use std::time::Duration;

use bytes::Bytes;
use slog::{Discard, o};

use super::*;
use crate::cluster::formation::StoreId;
use crate::command::{Batch, Envelope, Origin};
use crate::raft::Committed;

const ME: NodeId = NodeId(1);
const PARTITION: PartitionId = PartitionId(1);
const STOP_WITHIN: Duration = Duration::from_secs(5);

/// A single node whose disks are controlled by the test.
struct Alone {
    node: Node,
    clock: Duration,
    next_ticket: u64,
    /// Raft messages that were not delivered.
    mail: Vec<(PartitionId, PeerMessage)>,
    /// Actions about snapshots and truncations of the log.
    snapshots: Vec<Action>,
    truncations: Vec<(PartitionId, Truncation)>,
}

impl Alone {
    /// Returns a node that leads all partitions and has no work left.
    fn new() -> Self {
        Self::of(ME)
    }

    /// Returns `node`. If it is not [`ME`], it waits until [`ME`] adds it to the groups.
    fn of(node: NodeId) -> Self {
        let config = Config {
            node,
            rebuild: 0,
            boot: 1,
            tick: Duration::from_millis(50),
            writers: 1,
            flush_every: Duration::from_secs(3_600),
            flush_log_bytes: u64::MAX,
            keep_log_for: Duration::MAX,
            keep_log_bytes: 0,
            keep_result_bytes: 0,
            stop_within: STOP_WITHIN,
        };
        let map = MemberMap::founded(&[(ME, StoreId([0; 16]))].into(), 1);
        let found = [DIRECTORY, PARTITION].map(|partition| (partition, Found::default())).into();
        let logger = |_| Logger::root(Discard, o!());
        let node = Node::new(config, &map, found, Vec::new(), |one| one.keep_for_peers = 0, logger, Now::default());
        let node = node.unwrap_or_else(|(partition, error)| panic!("partition {partition}: {error}"));
        let (mail, snapshots, truncations) = Default::default();
        let mut alone = Self { node, clock: Duration::ZERO, next_ticket: 1, mail, snapshots, truncations };
        alone.settle();
        alone
    }

    fn handle(&mut self, event: Event) {
        self.node.handle(event, Now { clock: self.clock, time_ms: Some(1), dates_ahead_ms: 0 });
    }

    fn actions(&mut self) -> Vec<Action> {
        std::iter::from_fn(|| self.node.poll_action()).collect()
    }

    fn propose(&mut self) {
        self.propose_to(PARTITION);
    }

    fn propose_to(&mut self, partition: PartitionId) {
        let origin = Origin { node: ME, ticket: self.next_ticket };
        self.next_ticket += 1;
        self.handle(Event::Propose { partition, envelope: Envelope { origin, command: Bytes::from_static(b"x") } });
    }

    /// Carries out all actions at once, until there are none left.
    fn settle(&mut self) {
        loop {
            let actions = self.actions();
            if actions.is_empty() {
                return;
            }
            for action in actions {
                match action {
                    Action::WriteLog(round) => {
                        self.truncations.extend(round.truncations);
                        self.handle(Event::LogWritten { rounds: 1 });
                    }
                    Action::SendRaft { messages, .. } => self.mail.extend(messages),
                    Action::SendSnapshot { .. } | Action::StopSnapshot { .. } | Action::SnapshotMessage { .. } => {
                        self.snapshots.push(action);
                    }
                    Action::Apply { writer, round } => {
                        let partitions =
                            round.entries.into_iter().map(|(partition, entries)| (partition, done(&entries)));
                        let partitions = partitions.collect();
                        self.handle(Event::Applied { writer, rounds: 1, partitions });
                    }
                    _ => {}
                }
            }
        }
    }
}

fn commands(entry: &Bytes) -> Vec<Envelope> {
    if entry.is_empty() { Vec::new() } else { Batch::decode(entry).unwrap().commands }
}

fn done(entries: &[Committed]) -> Applied {
    let last = entries.last().unwrap();
    let answered = entries.iter().flat_map(|entry| commands(&entry.data)).map(|command| command.origin.ticket);
    Applied { index: last.index, term: last.term, answered: answered.collect(), ..Applied::default() }
}

/// Returns the number of commands in each entry that is to be written.
fn written(actions: &[Action]) -> Vec<usize> {
    let rounds = actions.iter().filter_map(|action| match action {
        Action::WriteLog(round) => Some(round),
        _ => None,
    });
    let entries = rounds.flat_map(|round| &round.persists).flat_map(|(_, persist)| &persist.entries);
    entries.map(|entry| commands(&entry.data).len()).collect()
}

#[test]
fn commands_that_arrive_between_two_polls_are_one_entry() {
    let mut alone = Alone::new();
    (0..100).for_each(|_| alone.propose());
    assert_eq!(written(&alone.actions()), [100]);
}

#[test]
fn commands_gather_while_two_entries_are_in_flight() {
    let mut alone = Alone::new();
    for _ in 0..2 {
        alone.propose();
        assert_eq!(written(&alone.actions()), [1]);
    }
    (0..10).for_each(|_| alone.propose());
    assert_eq!(written(&alone.actions()), [0_usize; 0]);
    alone.handle(Event::LogWritten { rounds: 1 });
    assert_eq!(written(&alone.actions()), [10]);
}

#[test]
fn a_slow_writer_delays_only_its_own_partitions() {
    let mut alone = Alone::new();
    // The log is quick, and the directory's writer never finishes a round.
    let begun = |alone: &mut Alone, partition| {
        alone.propose_to(partition);
        let mut applies = Vec::new();
        loop {
            let actions = alone.actions();
            if actions.is_empty() {
                return applies;
            }
            for action in actions {
                match action {
                    Action::WriteLog(_) => alone.handle(Event::LogWritten { rounds: 1 }),
                    Action::Apply { writer, .. } => applies.push(writer),
                    _ => {}
                }
            }
        }
    };
    for _ in 0..ROUNDS {
        assert_eq!(begun(&mut alone, DIRECTORY), [DIRECTORY_WRITER]);
    }
    assert!(begun(&mut alone, DIRECTORY).is_empty(), "its writer has no room");
    assert_eq!(begun(&mut alone, PARTITION), [1]);
    alone.clock += Duration::from_secs(1);
    alone.handle(Event::Tick);
    let stalled = |partition| alone.node.status(partition).unwrap().stalled;
    assert!(stalled(DIRECTORY));
    // When the writer has room again, it gets the command that has waited.
    alone.handle(Event::Applied { writer: DIRECTORY_WRITER, rounds: 1, partitions: Vec::new() });
    assert_eq!(written(&alone.actions()), [1]);
}

#[test]
fn a_stop_waits_for_accepted_commands_up_to_a_time_limit() {
    for finishes in [true, false] {
        let mut alone = Alone::new();
        alone.propose();
        alone.handle(Event::Stop);
        let begun = alone.actions();
        assert!(!begun.iter().any(|action| matches!(action, Action::Stopped { .. })), "{begun:?}");
        if finishes {
            alone.handle(Event::LogWritten { rounds: 1 });
            let apply = alone.actions().into_iter().find_map(|action| match action {
                Action::Apply { round, .. } => Some(done(&round.entries[0].1)),
                _ => None,
            });
            alone.handle(Event::Applied { writer: 1, rounds: 1, partitions: vec![(PARTITION, apply.unwrap())] });
        } else {
            alone.clock += STOP_WITHIN;
            alone.handle(Event::Tick);
        }
        let last = alone.actions().pop();
        assert!(matches!(last, Some(Action::Stopped { done }) if done == finishes), "{last:?}");
        alone.propose();
        assert!(alone.actions().is_empty(), "it has ended");
    }
}

#[test]
fn every_answered_command_releases_its_capacity() {
    let mut alone = Alone::new();
    (0..3).for_each(|_| alone.propose());
    alone.actions();
    alone.handle(Event::LogWritten { rounds: 1 });
    let actions = alone.actions();
    let entries = actions.into_iter().find_map(|action| match action {
        Action::Apply { round, .. } => Some(round.entries),
        _ => None,
    });
    let partitions = entries.unwrap().into_iter().map(|(partition, entries)| (partition, done(&entries))).collect();
    alone.handle(Event::Applied { writer: 1, rounds: 1, partitions });
    let released = alone.actions();
    assert!(matches!(released[..], [Action::Release { commands: 3, bytes: 3, .. }]), "{released:?}");
}

#[test]
fn a_snapshot_ends_when_the_log_behind_it_fills_the_disk() {
    let mut leader = Alone::new();
    let mut joins = Alone::of(NodeId(2));
    let stores = [(ME, StoreId([0; 16])), (NodeId(2), StoreId([2; 16]))];
    leader.handle(Event::Members(Arc::new(MemberMap::founded(&stores.into(), 1))));
    for _ in 0..20 {
        leader.handle(Event::Tick);
        leader.settle();
        joins.handle(Event::Raft { from: ME, messages: std::mem::take(&mut leader.mail) });
        joins.settle();
        leader.handle(Event::Raft { from: NodeId(2), messages: std::mem::take(&mut joins.mail) });
        leader.settle();
    }
    let Some(Action::SendSnapshot { partition, to, .. }) = leader.snapshots.pop() else {
        panic!("{:?}", leader.snapshots)
    };
    let applied = |leader: &Alone| leader.node.status(partition).unwrap().replica.applied;
    let index = applied(&leader);
    leader.handle(Event::Captured { partition, to, index });
    for _ in 0..10 {
        leader.propose_to(partition);
        leader.settle();
    }
    let message = leader.snapshots.pop();
    assert!(matches!(message, Some(Action::SnapshotMessage { message: Ok(_), .. })), "{message:?}");

    // The space is not needed while the log is in memory.
    let low = |leader: &mut Alone, low| {
        leader.handle(Event::DiskLow(low));
        leader.handle(Event::Tick);
        leader.settle();
    };
    low(&mut leader, true);
    assert!(leader.snapshots.is_empty());
    low(&mut leader, false);
    leader.handle(Event::Flushed(vec![(partition, applied(&leader))]));
    low(&mut leader, false);
    let begins = leader.truncations.pop().unwrap().1;
    assert_eq!((begins.begins.index, begins.delete_to), (applied(&leader), index));
    assert!(leader.snapshots.is_empty());
    low(&mut leader, true);
    assert!(matches!(leader.snapshots[..], [Action::StopSnapshot { .. }]), "{:?}", leader.snapshots);
    assert_eq!(leader.truncations.pop().unwrap().1.delete_to, applied(&leader), "the space is free");
}
