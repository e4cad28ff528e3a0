//! Tests of three nodes in one process. Each has its own disk, and memory takes the place of the
//! network.

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures::future::BoxFuture;
use rove_core::apply_version::ApplyVersions;
use rove_core::cluster::formation::StoreId;
use rove_core::cluster::membership::MemberMap;
use rove_core::cluster::placement::DIRECTORY;
use rove_core::cluster::steady_clock::Others;
use rove_core::command::Gate;
use rove_core::directory::{DirectoryRead, HandleLookup};
use rove_core::node::Event;
use rove_core::partition::forwarding::{Forward, ForwardAck};
use rove_core::raft::{ConfState, Install, PeerMessage, ReplicaError, member_of};

use super::*;
use crate::engine::stats::PartitionStats;
use crate::interconnect::{SnapshotError, SnapshotHeader, SnapshotSource};
use crate::storage::damaged::{Store, StoreFiles};
use crate::storage::state::{StateDb, StateOptions};

/// The network between the nodes.
#[derive(Default)]
struct Net {
    inboxes: Mutex<BTreeMap<NodeId, PeerInbox>>,
    down: Mutex<BTreeSet<NodeId>>,
    /// Partitions whose Raft messages are dropped.
    muted: Mutex<BTreeSet<PartitionId>>,
    /// Interrupts one snapshot after this many chunks.
    cut_after: Mutex<Option<u64>>,
    snapshots: Mutex<Vec<(NodeId, PartitionId, u64)>>,
    /// Whether snapshots wait, as if they were large.
    held: watch::Sender<bool>,
}

impl Net {
    fn inbox(&self, from: NodeId, to: NodeId) -> Option<PeerInbox> {
        let down = self.down.lock();
        if down.contains(&from) || down.contains(&to) { None } else { self.inboxes.lock().get(&to).cloned() }
    }
}

/// The network, as one node uses it.
struct Side {
    me: NodeId,
    net: Arc<Net>,
}

impl Side {
    fn put(&self, to: NodeId, event: Event) {
        self.net.inbox(self.me, to).map(|inbox| inbox.put(event));
    }
}

impl Peers for Side {
    fn send_raft(&self, to: NodeId, mut messages: Vec<(PartitionId, PeerMessage)>) {
        let muted = self.net.muted.lock().clone();
        messages.retain(|(partition, _)| !muted.contains(partition));
        self.put(to, Event::Raft { from: self.me, messages });
    }

    fn send_forward(&self, to: NodeId, forward: Forward) {
        self.put(to, Event::Forward { from: self.me, forward });
    }

    fn send_forward_ack(&self, to: NodeId, ack: ForwardAck) {
        self.put(to, Event::ForwardAck { from: self.me, ack });
    }

    fn send_thin(&self, to: NodeId, message: rove_core::thin::Message) {
        self.put(to, Event::Thin { from: self.me, message });
    }

    fn ask_history(&self, to: NodeId, question: Bytes) -> BoxFuture<'_, Result<Bytes, crate::interconnect::CallError>> {
        let inbox = self.net.inbox(self.me, to).ok_or(crate::interconnect::CallError::Unlinked);
        Box::pin(async move { Ok(inbox?.history(question).await) })
    }

    fn send_snapshot<'a>(
        &'a self,
        to: NodeId,
        header: SnapshotHeader,
        source: &'a mut dyn SnapshotSource,
    ) -> BoxFuture<'a, Result<(), SnapshotError>> {
        Box::pin(self.ship(to, header, source))
    }
}

impl Side {
    /// Sends a snapshot like the transport, but without encoding it.
    async fn ship(
        &self,
        to: NodeId,
        header: SnapshotHeader,
        source: &mut dyn SnapshotSource,
    ) -> Result<(), SnapshotError> {
        let partition = header.partition;
        let inbox = self.net.inbox(self.me, to).ok_or(SnapshotError::Unlinked)?;
        let mut receiver = inbox.snapshot(self.me, header).await.map_err(SnapshotError::Refused)?;
        let mut progress = receiver.have();
        self.net.snapshots.lock().push((to, partition, progress.chunks));
        let _ = self.net.held.subscribe().wait_for(|held| !held).await;
        while let Some(chunk) = source.chunk(progress.chunks).await.unwrap() {
            let cut = self.net.cut_after.lock().take_if(|after| *after == progress.chunks).is_some();
            if cut || self.net.inbox(self.me, to).is_none() {
                return Err(SnapshotError::Lost("cut off".to_owned()));
            }
            progress = progress.with(&chunk);
            receiver.chunk(chunk, progress).await.map_err(SnapshotError::Refused)?;
        }
        receiver.finish().await.map_err(SnapshotError::Refused)
    }
}

/// Returns the data directories of the three nodes.
fn stores() -> BTreeMap<NodeId, StoreId> {
    (1..=3).map(|id| (NodeId(id), StoreId([u8::try_from(id).unwrap(); 16]))).collect()
}

struct World {
    dir: tempfile::TempDir,
    net: Arc<Net>,
    nodes: BTreeMap<NodeId, (Node, NodeRunner)>,
    /// The revocations that node 3 has reported.
    revoked: Arc<Revoked>,
    /// The apply versions of the program that starts next.
    applies: ApplyVersions,
}

impl World {
    async fn new() -> Self {
        Self::of_release(ApplyVersions::THIS).await
    }

    async fn of_release(applies: ApplyVersions) -> Self {
        let mut world = Self {
            dir: tempfile::tempdir().unwrap(),
            net: Arc::default(),
            nodes: BTreeMap::new(),
            revoked: Arc::default(),
            applies,
        };
        (1..=3).for_each(|id| world.start(NodeId(id)));
        for (node, _) in world.nodes.values() {
            assert!(node.ready().await);
        }
        world
    }

    fn path(&self, id: NodeId) -> PathBuf {
        self.dir.path().join(id.to_string())
    }

    fn start(&mut self, id: NodeId) {
        self.start_rebuilt(id, 0);
    }

    fn start_rebuilt(&mut self, id: NodeId, rebuild: u32) {
        self.start_with(id, rebuild, false);
    }

    fn config(&self, id: NodeId) -> NodeConfig {
        NodeConfig {
            partitions: 2,
            cores: 1,
            members: (1..=3).map(NodeId).collect(),
            keep_for_peers: 5,
            keep_log_bytes: 0,
            flush_every: Duration::ZERO,
            flush_log_bytes: 64 * 1024,
            applies: self.applies,
            ..NodeConfig::new(self.path(id), id)
        }
    }

    fn start_with(&mut self, id: NodeId, rebuild: u32, disk_low: bool) {
        let config = self.config(id);
        let (inbox, mail) = inbox();
        let side = Side { me: id, net: Arc::clone(&self.net) };
        let mut sinks = Sinks::none();
        if id == NodeId(3) {
            sinks.directory = self.revoked.clone();
        }
        let mut map = MemberMap::founded(&stores(), 2);
        map.nodes.get_mut(&id).unwrap().rebuild = rebuild;
        let runtime = DedicatedRuntime::start("replicas", 1).unwrap();
        let opened = Opened::open(config).unwrap();
        let mut started = opened.start(&map, sinks, Arc::new(side), mail, runtime.handle()).unwrap();
        started.1.runtime = Some(runtime);
        // No reports are exchanged here, so the node cannot wait for the clocks of the others.
        started.0.clock().look(started.0.clock().wall_ms(), &Others { nodes: 1, ..Others::default() }, &[]);
        // Set before the node can receive a message.
        started.0.stats().disk_low.set(disk_low.into());
        self.net.inboxes.lock().insert(id, inbox);
        self.net.down.lock().remove(&id);
        self.nodes.insert(id, started);
    }

    /// Starts a node whose disk is almost full.
    fn start_low(&mut self, id: NodeId) {
        self.start_with(id, 0, true);
    }

    /// Stops a node as if its process were killed.
    async fn kill(&mut self, id: NodeId) {
        self.net.down.lock().insert(id);
        let (node, runner) = self.nodes.remove(&id).unwrap();
        tokio::task::spawn_blocking(move || drop(runner)).await.unwrap();
        drop(node);
    }

    fn node(&self, id: u64) -> &Node {
        &self.nodes[&NodeId(id)].0
    }

    /// Returns the applied index and the state hash of each partition, the directory first, as of
    /// the last tick.
    fn states(&self, id: u64) -> Vec<(u64, u64)> {
        self.node(id).partition_stats().iter().map(|stats| (stats.applied, stats.state_hash)).collect()
    }

    fn agreed(&self) -> bool {
        let first = self.states(1);
        !first.is_empty() && (2..=3).all(|id| self.states(id) == first && rows(self.node(id)) == rows(self.node(1)))
    }

    /// Waits until all nodes have the same state.
    async fn agree(&self) {
        let agreed = async {
            while !self.agreed() {
                tokio::task::yield_now().await;
            }
        };
        tokio::time::timeout(TIMEOUT, agreed).await.expect("the nodes do not reach the same state");
    }
}

/// Returns the status of a replica when at most 300 of its entries are not flushed. Otherwise the
/// length of its log would depend on whether posts or flushes are faster.
async fn flushed(node: &Node, partition: PartitionId) -> PartitionStats {
    let caught_up = async {
        loop {
            let stats = node.partition_stats()[usize::from(partition.0)];
            if stats.last <= stats.durable + 300 {
                return stats;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, caught_up).await.expect("the state is not flushed")
}

/// Kills node 3, and posts until the log no longer has the entries that node 3 lacks. Returns the
/// number of posts.
async fn leave_behind(world: &mut World, id: ConversationId) -> u64 {
    world.kill(NodeId(3)).await;
    let partition = world.node(1).partition_of(id);
    let mut number = 0;
    loop {
        number += 1;
        // Large enough that the state has several chunks.
        posted_of(world.node(1), id, ALICE, 1, number, vec![7; 4_000].into()).await;
        let stats = flushed(world.node(1), partition).await;
        assert!(stats.log_entries < 1_000, "the log grows while a node is down: {stats:?}");
        if number > 150 && stats.durable > 100 && stats.last - stats.log_entries > 60 {
            return number;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_lacks_truncated_entries_gets_a_snapshot() {
    let mut world = World::new().await;
    let id = create(world.node(1), ALICE, BOB).await;
    world.agree().await;
    let number = leave_behind(&mut world, id).await;
    world.start(NodeId(3));
    world.agree().await;
    assert!(world.net.snapshots.lock().iter().any(|(to, ..)| *to == NodeId(3)), "no snapshot was sent");
    // The node also works after it is killed at this moment.
    world.kill(NodeId(3)).await;
    world.start(NodeId(3));
    assert!(world.node(3).ready().await);
    posted(world.node(3), id, ALICE, 1, number + 1).await;
    world.agree().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_is_built_while_the_log_behind_it_outgrows_the_memory() {
    let mut world = World::new().await;
    let id = create(world.node(1), ALICE, BOB).await;
    world.agree().await;
    let mut number = leave_behind(&mut world, id).await;
    let partition = world.node(1).partition_of(id);
    let stats = |world: &World, node| world.node(node).partition_stats()[usize::from(partition.0)];
    let snapshots = |world: &World| {
        let sent = world.net.snapshots.lock().clone();
        sent.iter().filter(|(to, of, _)| (*to, *of) == (NodeId(3), partition)).count() as u64
    };
    let term = stats(&world, 1).term;
    world.net.held.send_replace(true);
    world.start(NodeId(3));
    // Posts go on while the snapshot is sent, and also while node 3 gets the log behind it.
    let mut begun = None;
    let mut behind = None;
    while behind.is_none_or(|last| stats(&world, 3).applied < last) {
        number += 1;
        posted_of(world.node(1), id, ALICE, 1, number, vec![7; 4_000].into()).await;
        let leader = world.node(1).leader(partition).map_or(1, |leader| leader.0);
        let stats = flushed(world.node(leader), partition).await;
        assert!(stats.log_entries < 1_000, "the log stays in memory: {stats:?}");
        if begun.is_none() && snapshots(&world) > 0 {
            begun = Some(stats.last);
        }
        if behind.is_none() && begun.is_some_and(|begun| stats.last > begun + 5 * stats.log_entries.max(100)) {
            behind = Some(stats.last);
            world.net.held.send_replace(false);
        }
    }
    world.agree().await;
    // A new leader does not have the log behind the snapshot of its predecessor.
    let elections = stats(&world, 1).term - term;
    assert!(snapshots(&world) <= 1 + elections, "{} snapshots, {elections} elections", snapshots(&world));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_snapshot_reports_devices_revoked_meanwhile() {
    let mut world = World::new().await;
    let signed_in = world.node(1).run(&sign_up("alice")).await.unwrap();
    let DirectoryOutcome::SignedIn { account, device } = signed_in else { panic!("{signed_in:?}") };
    let signed_in = world.node(1).run(&sign_up("bob")).await.unwrap();
    let DirectoryOutcome::SignedIn { device: bobs, .. } = signed_in else { panic!("{signed_in:?}") };
    world.agree().await;
    world.kill(NodeId(3)).await;
    let revoke = DirectoryCommand::RevokeDevice { actor: Actor { account, device }, device };
    world.node(1).run(&revoke).await.unwrap();
    let mut number = 0;
    while {
        let stats = world.node(1).partition_stats()[0];
        stats.last - stats.log_entries < 60
    } {
        number += 1;
        world.node(1).run(&sign_up(&format!("account{number}"))).await.unwrap();
    }
    assert!(world.revoked.0.lock().is_empty(), "the node is offline");
    *world.net.cut_after.lock() = Some(0);
    world.start(NodeId(3));
    world.agree().await;
    assert!(world.net.snapshots.lock().contains(&(NodeId(3), DIRECTORY, 0)), "no snapshot was sent");
    let revoked = world.revoked.0.lock().clone();
    assert!(revoked.contains(&device) && !revoked.contains(&bobs), "{revoked:?}");
    let last = HandleLookup::parse(&format!("account{number}")).unwrap();
    let read = world.node(3).read_directory(move |rows| last.find(rows).unwrap().is_some()).await;
    assert_eq!(read, Ok(true));
    // The node also works after it is killed at this moment.
    world.kill(NodeId(3)).await;
    world.start(NodeId(3));
    assert!(world.node(3).ready().await);
    world.node(3).run(&sign_up("carol")).await.unwrap();
    world.agree().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_completes_the_gate_of_a_dead_leader() {
    let mut world = World::new().await;
    let signed_in = world.node(1).run(&sign_up("alice")).await.unwrap();
    let DirectoryOutcome::SignedIn { account, device } = signed_in else { panic!("{signed_in:?}") };
    let actor = Actor { account, device };
    let mut ids = Vec::new();
    for peer in (100..108).map(AccountId) {
        ids.push(create(world.node(1), actor, peer).await);
    }
    let partitions: BTreeSet<_> = ids.iter().map(|id| world.node(1).partition_of(*id)).collect();
    assert_eq!(partitions.len(), 2, "each partition has a conversation");
    world.agree().await;
    let leader = world.node(1).leader(DIRECTORY).unwrap();
    let other = (1..=3).find(|id| NodeId(*id) != leader).unwrap();
    world.net.muted.lock().insert(PartitionId(1));
    let node = world.node(other).clone();
    let revoke = DirectoryCommand::RevokeDevice { actor, device };
    let revoking = tokio::spawn(async move { node.run(&revoke).await });
    let pending = async {
        while world.node(other).read_directory(|rows| rows.outbox(1).unwrap().is_empty()).await.unwrap() {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(TIMEOUT, pending).await.expect("the directory does not apply the revocation");
    world.kill(leader).await;
    let gives_up = async {
        while !world.node(other).unreachable().contains(&PartitionId(1)) {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(TIMEOUT, gives_up).await.expect("the muted partition keeps a leader");
    assert!(!revoking.is_finished(), "one partition cannot have the gate yet");
    world.net.muted.lock().clear();
    let outcome = tokio::time::timeout(TIMEOUT, revoking).await.expect("the gate is not delivered").unwrap();
    assert!(matches!(outcome, Ok(DirectoryOutcome::Gated { .. })), "{outcome:?}");
    for id in &ids {
        match answered(world.node(other), *id, &post_command(*id, actor, 1, 1, Bytes::from("late"))).await {
            ConversationOutcome::Refused(refused) => assert_eq!(refused.code, ErrorCode::Revoked),
            posted => panic!("{posted:?}"),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_an_empty_disk_is_rebuilt_from_snapshots() {
    let mut world = World::new().await;
    let id = create(world.node(1), ALICE, BOB).await;
    posted(world.node(1), id, ALICE, 1, 1).await;
    world.node(1).run(&sign_up("alice")).await.unwrap();
    world.agree().await;
    world.kill(NodeId(3)).await;
    std::fs::remove_dir_all(world.path(NodeId(3))).unwrap();
    let mut map = MemberMap::founded(&stores(), 2);
    map.version = 1;
    map.nodes.get_mut(&NodeId(3)).unwrap().rebuild = 1;
    for id in 1..=2 {
        world.node(id).follow(Arc::new(map.clone()));
    }
    world.start_rebuilt(NodeId(3), 1);
    let rebuilt = async {
        let voters = [1, 2, member_of(NodeId(3), 1)];
        while !(world.agreed() && world.node(3).groups().iter().all(|group| group.voters == voters)) {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(TIMEOUT, rebuilt).await.expect("the rebuilt node does not vote");
    let installed = world.node(3).stats().snapshots_installed.get();
    assert!(installed >= 3, "{installed} snapshots for the directory and two partitions");
    posted(world.node(3), id, ALICE, 1, 2).await;
    world.agree().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_has_missed_the_raise_calls_no_command_too_early() {
    let mut world = World::new().await;
    world.kill(NodeId(3)).await;
    let run = async |node: &Node, command: &DirectoryCommand| {
        while let Err(error) = node.run(command).await {
            assert!(!matches!(error, CallError::NotProposed(ProposeError::TooEarly(_))));
            tokio::task::yield_now().await;
        }
    };
    let raise = DirectoryCommand::RaiseApplyVersion { version: ApplyVersions::THIS.highest, members: 0 };
    tokio::time::timeout(TIMEOUT, run(world.node(1), &raise)).await.expect("the version is not raised");
    world.net.muted.lock().insert(DIRECTORY);
    world.start(NodeId(3));
    let command = DirectoryCommand::CountPosted { posted: Vec::new() };
    let cut_off = world.node(3).run_within(Duration::from_millis(100), &command).await;
    assert!(matches!(cut_off, Err(CallError::Unknown | CallError::Unconfirmed(_))), "{cut_off:?}");
    world.net.muted.lock().clear();
    tokio::time::timeout(TIMEOUT, run(world.node(3), &command)).await.expect("the node does not catch up");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_entry_of_a_newer_release_halts_only_its_partition() {
    let mut world = World::of_release(ApplyVersions { lowest: 1, highest: 1 }).await;
    let mut conversations = BTreeMap::new();
    for peer in (100..108).map(AccountId) {
        let id = create(world.node(1), ALICE, peer).await;
        conversations.insert(world.node(1).partition_of(id), id);
    }
    let halted = conversations[&PartitionId(1)];
    let other = conversations[&PartitionId(2)];
    posted(world.node(1), halted, ALICE, 1, 1).await;
    world.agree().await;
    let newer = ConversationCommand::Gate { number: 1, gate: Gate::ApplyVersion(2) };
    let unanswered = world.node(1).propose_conversation(PartitionId(1), &newer).unwrap();
    let is_halted = |world: &World| {
        let role = |id| world.node(id).partition_stats()[1].role;
        (1..=3).all(|id| role(id) == Role::Halted && world.node(id).unreachable() == [PartitionId(1)])
    };
    let halts = async {
        while !is_halted(&world) {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(TIMEOUT, halts).await.expect("the partition does not halt on all nodes");
    assert!(unanswered.await.is_err());
    assert_eq!(propose_post(world.node(2), halted, ALICE, 1, 2, Bytes::new()).err(), Some(ProposeError::NoLeader));
    posted(world.node(2), other, ALICE, 1, 1).await;

    // The same program comes back, and a newer one continues.
    world.kill(NodeId(3)).await;
    world.start(NodeId(3));
    assert!(world.node(3).ready().await);
    posted(world.node(3), other, ALICE, 1, 2).await;
    world.applies = ApplyVersions::THIS;
    for id in (1..=3).map(NodeId) {
        world.kill(id).await;
        world.start(id);
    }
    posted(world.node(3), halted, ALICE, 1, 2).await;
    world.agree().await;
}

/// Changes a byte in each block of the files of a node's state. A second call does not undo this.
fn damage_state(data: &Path) {
    let files = std::fs::read_dir(data.join("state")).unwrap().map(|entry| entry.unwrap().path());
    for path in files.filter(|path| path.extension().is_some_and(|extension| extension == "sst")) {
        // The node may have just replaced the file.
        let Ok(file) = std::fs::File::options().read(true).write(true).open(&path) else { continue };
        for at in (0..file.metadata().unwrap().len()).step_by(4_096) {
            let mut byte = [0];
            file.read_exact_at(&mut byte, at).unwrap();
            file.write_all_at(&[byte[0].wrapping_add(1)], at).unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_state_is_replaced_by_copies_while_the_node_votes() {
    let mut world = World::new().await;
    let id = create(world.node(1), ALICE, BOB).await;
    for number in 1..200 {
        // Random bytes, which cannot be compressed.
        let body: Vec<u8> = (0..4_000).map(|_| rand::random()).collect();
        posted_of(world.node(1), id, ALICE, 1, number, body.into()).await;
    }
    world.agree().await;
    let partition = world.node(3).partition_of(id);
    let read = move |state: &StateDb| {
        read::events(state, partition, id, Seq(1), Seq(1_000), usize::MAX).map(|events| events.len())
    };
    let damaged = async {
        damage_state(&world.path(NodeId(3)));
        let mut number = 1;
        // A flush may find the damage first. The node then stops, and its cache still serves reads.
        while world.node(3).has_caught_up() && matches!(world.node(3).read(read).await, Ok(Ok(_))) {
            // The cache may have all blocks. New posts cause new files and compactions.
            if let Ok(answer) = propose_post(world.node(1), id, ALICE, 2, number, vec![7; 4_000].into()) {
                number += u64::from(answer.await.is_ok());
            }
            damage_state(&world.path(NodeId(3)));
        }
    };
    tokio::time::timeout(TIMEOUT, damaged).await.expect("the damage is served");
    let (_, runner) = world.nodes.get_mut(&NodeId(3)).unwrap();
    let error = tokio::time::timeout(TIMEOUT, runner.failed()).await.expect("the node keeps its damaged state");
    assert!(matches!(error, FatalError::StateDamaged(..)), "{error}");
    world.kill(NodeId(3)).await;
    // A compaction may have replaced the damaged files in the meantime.
    damage_state(&world.path(NodeId(3)));

    // Nodes 1 and 3 are a majority only if node 3 votes.
    world.kill(NodeId(2)).await;
    world.net.held.send_replace(true);
    world.start(NodeId(3));
    assert!(world.node(3).is_restoring() && !world.node(3).is_ready());
    posted(world.node(1), id, ALICE, 1, 200).await;
    // While the copy is on its way, the log of node 3 outgrows its memory.
    let log = |world: &World| world.node(3).partition_stats()[usize::from(partition.0)];
    let begun = world.node(1).partition_stats()[usize::from(partition.0)].last;
    let mut number = 200;
    while log(&world).last - log(&world).log_entries <= begun {
        number += 1;
        posted_of(world.node(1), id, ALICE, 1, number, vec![7; 4_000].into()).await;
        assert!(number < 20_000, "the log stays in memory: {:?}", log(&world));
    }
    assert!(world.node(3).is_restoring());
    world.net.held.send_replace(false);
    assert!(world.node(3).ready().await);
    assert!(!world.node(3).is_restoring());
    world.start(NodeId(2));
    world.agree().await;
    let read_on = |node: u64| world.node(node).read(read);
    let copied = read_on(3).await.unwrap().unwrap();
    let original = read_on(1).await.unwrap().unwrap();
    assert!(copied == original && copied >= 200, "{copied} of {original} events");
    assert!(world.node(3).stats().snapshots_installed.get() >= 1);
}

/// Flips a bit of `text` in the files of a node's state.
fn damage_text(data: &Path, text: &[u8]) {
    let mut found = false;
    let files = std::fs::read_dir(data.join("state")).unwrap().map(|entry| entry.unwrap().path());
    for path in files.filter(|path| path.extension().is_some_and(|extension| extension == "sst")) {
        let mut bytes = std::fs::read(&path).unwrap();
        if let Some(at) = bytes.windows(text.len()).position(|window| window == text) {
            bytes[at] ^= 4;
            std::fs::write(&path, bytes).unwrap();
            found = true;
        }
    }
    assert!(found, "no file has the text");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flipped_bit_costs_only_the_state_of_its_partition() {
    let mut world = World::new().await;
    let partition_of = |peer| world.node(1).partition_of(ConversationId::direct(ALICE.account, peer));
    let peer_in = |number| (2..99).map(AccountId).find(|peer| partition_of(*peer) == PartitionId(number)).unwrap();
    let hit = create(world.node(1), ALICE, peer_in(1)).await;
    let spared = create(world.node(1), ALICE, peer_in(2)).await;
    // Random bytes cannot be compressed, so the files contain them.
    let bodies: Vec<Bytes> = (0..100).map(|_| (0..4_000).map(|_| rand::random::<u8>()).collect()).collect();
    for (number, body) in (1..).zip(&bodies) {
        posted_of(world.node(1), hit, ALICE, 1, number, body.clone()).await;
        posted_of(world.node(1), spared, ALICE, 1, number, body.iter().rev().copied().collect()).await;
    }
    world.agree().await;
    let truncated = |stats: &PartitionStats| stats.last - stats.log_entries > 60;
    let both_truncated = async {
        while !world.node(3).partition_stats()[1..].iter().all(truncated) {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(TIMEOUT, both_truncated).await.expect("the logs could replace the state");
    // One file, so that no block of the other partition is next to the damaged one.
    assert!(world.node(3).state().scrub(&[], |_| true).unwrap());
    world.kill(NodeId(3)).await;
    damage_text(&world.path(NodeId(3)), &bodies[30][2_000..2_016]);
    StoreFiles::of(&world.path(NodeId(3)), Store::Conversations).mark("a read has failed").unwrap();

    // No copy arrives, and nodes 1 and 3 are the majority.
    world.net.snapshots.lock().clear();
    world.net.held.send_replace(true);
    world.kill(NodeId(2)).await;
    world.start(NodeId(3));
    posted(world.node(3), spared, ALICE, 1, 101).await;
    let events_on = |node: u64, partition, id| {
        read::events(world.node(node).state(), PartitionId(partition), id, Seq(1), Seq(1_000), usize::MAX).unwrap()
    };
    assert!(events_on(3, 2, spared).len() > 100);
    assert!(world.node(3).is_restoring() && events_on(3, 1, hit).is_empty());
    world.net.held.send_replace(false);
    assert!(world.node(3).ready().await);
    assert_eq!(events_on(3, 1, hit), events_on(1, 1, hit));
    let to_three = |(to, partition, _): &(NodeId, PartitionId, u64)| (*to == NodeId(3)).then_some(partition.0);
    assert_eq!(world.net.snapshots.lock().iter().filter_map(to_three).collect::<BTreeSet<_>>(), [1].into());
    world.start(NodeId(2));
    world.agree().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_directory_is_replaced_by_a_copy_while_the_node_votes() {
    let mut world = World::new().await;
    let mut last = AccountId(0);
    for number in 0..200 {
        let signed_in = world.node(1).run(&sign_up(&format!("person-{number}"))).await.unwrap();
        let DirectoryOutcome::SignedIn { account, .. } = signed_in else { panic!("{signed_in:?}") };
        last = account;
    }
    world.agree().await;
    let accounts = move |rows: &dyn DirectoryRead| {
        (1..=last.0).map(|id| rows.account(AccountId(id))).collect::<Result<Vec<_>, _>>()
    };
    let folder = world.path(NodeId(3)).join("directory");
    for name in ["directory.db", "directory.db-wal"] {
        let file = std::fs::File::options().write(true).open(folder.join(name)).unwrap();
        let length = usize::try_from(file.metadata().unwrap().len()).unwrap();
        file.write_all_at(&vec![0xff; length], 0).unwrap();
    }
    let damaged = world.node(3).read_directory(accounts).await;
    assert!(!matches!(damaged, Ok(Ok(_))), "the damage is served");
    let (_, runner) = world.nodes.get_mut(&NodeId(3)).unwrap();
    let error = tokio::time::timeout(TIMEOUT, runner.failed()).await.expect("the node keeps its damaged directory");
    assert!(matches!(error, FatalError::StateDamaged(..)), "{error}");
    world.kill(NodeId(3)).await;

    // Nodes 1 and 3 are a majority only if node 3 votes.
    world.kill(NodeId(2)).await;
    world.start(NodeId(3));
    assert!(matches!(world.node(1).run(&sign_up("late")).await, Ok(DirectoryOutcome::SignedIn { .. })));
    assert!(world.node(3).ready().await);
    world.start(NodeId(2));
    world.agree().await;
    let read_on = |node: u64| world.node(node).read_directory(accounts);
    let copied = read_on(3).await.unwrap().unwrap();
    let original = read_on(1).await.unwrap().unwrap();
    assert!(copied == original && copied.iter().flatten().count() >= 200);
}

fn copy(from: &Path, to: &Path) {
    std::fs::create_dir(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let path = entry.unwrap().path();
        let there = to.join(path.file_name().unwrap());
        if path.is_dir() {
            copy(&path, &there);
        } else {
            std::fs::copy(&path, &there).unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_lost_acknowledged_entries_stops_and_cannot_restart() {
    let mut world = World::new().await;
    let id = create(world.node(1), ALICE, BOB).await;
    world.agree().await;
    world.kill(NodeId(3)).await;
    let path = world.path(NodeId(3));
    let old = world.dir.path().join("old");
    copy(&path, &old);
    posted(world.node(1), id, ALICE, 1, 1).await;
    world.start(NodeId(3));
    world.agree().await;
    // A follower may apply an entry before the leader has its acknowledgement. Without the third
    // node, the post needs that acknowledgement.
    let leads_1 = world.node(1).leader(world.node(1).partition_of(id)) == Some(NodeId(1));
    let (leader, third) = if leads_1 { (1, NodeId(2)) } else { (2, NodeId(1)) };
    world.kill(third).await;
    posted(world.node(leader), id, ALICE, 1, 2).await;
    world.start(third);
    world.agree().await;
    world.kill(NodeId(3)).await;
    std::fs::remove_dir_all(&path).unwrap();
    std::fs::rename(&old, &path).unwrap();
    world.start(NodeId(3));
    let (_, runner) = world.nodes.get_mut(&NodeId(3)).unwrap();
    let error =
        tokio::time::timeout(TIMEOUT, runner.failed()).await.expect("the node continues without acknowledged entries");
    assert!(matches!(&error, FatalError::Replica { reason: ReplicaError::LogLost { .. }, .. }), "{error}");
    assert!(error.advice().contains("cluster replace"), "{}", error.advice());
    world.kill(NodeId(3)).await;
    let start_error = Opened::open(world.config(NodeId(3))).err().expect("the node starts again");
    let text = start_error.to_string();
    assert!(text.contains("quarantined") && text.contains("the log ends at"), "{text}");
    assert!(text.contains("cluster replace"), "{text}");
    posted(world.node(1), id, ALICE, 1, 3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_rejects_snapshots_while_its_disk_is_almost_full() {
    let mut world = World::new().await;
    let id = create(world.node(1), ALICE, BOB).await;
    world.agree().await;
    leave_behind(&mut world, id).await;
    world.start_low(NodeId(3));
    let failed = |world: &World| (1..=2).any(|id| world.node(id).stats().snapshots_failed.get() > 0);
    let refused = async {
        while !failed(&world) {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(TIMEOUT, refused).await.expect("the snapshot is not rejected");
    assert_eq!(world.node(3).stats().snapshots_installed.get(), 0);
    world.node(3).stats().disk_low.set(0);
    world.agree().await;
    assert!(world.node(3).stats().snapshots_installed.get() > 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_snapshot_is_resumed() {
    let mut world = World::new().await;
    let id = create(world.node(1), ALICE, BOB).await;
    world.agree().await;
    leave_behind(&mut world, id).await;
    *world.net.cut_after.lock() = Some(1);
    world.start(NodeId(3));
    world.agree().await;
    let snapshots = world.net.snapshots.lock().clone();
    assert!(snapshots.iter().any(|(_, _, chunks)| *chunks == 1), "{snapshots:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crash_around_an_install_leaves_either_the_old_state_or_the_new() {
    for installed in [false, true] {
        let mut world = World::new().await;
        let id = create(world.node(1), ALICE, BOB).await;
        world.agree().await;
        let number = leave_behind(&mut world, id).await;
        let partition = world.node(1).partition_of(id);
        let term = world.node(1).partition_stats()[usize::from(partition.0)].term;
        {
            // Do the same as node 3 before its crash: stage the snapshot and, in one case, install
            // it. Its log was not reset.
            let state = StateDb::open(&world.path(NodeId(3)).join("state"), &StateOptions::default()).unwrap();
            let mut capture = world.node(1).state().capture(partition).unwrap();
            let staging = state.stage(partition).unwrap();
            for chunk in 0.. {
                let Some(chunk) = capture.chunk(chunk, 100_000).unwrap() else { break };
                state.stage_chunk(&staging, &chunk).unwrap();
            }
            state.flush().unwrap();
            let conf_state = ConfState { voters: vec![1, 2, 3], ..ConfState::default() };
            if installed {
                state.install(&staging, &Install { index: capture.applied(), term, conf_state }).unwrap();
            }
        }
        world.start(NodeId(3));
        assert!(world.node(3).ready().await);
        world.agree().await;
        posted(world.node(3), id, ALICE, 1, number + 1).await;
        world.agree().await;
        // The leader may send a snapshot although node 3 has installed one. It is not needed.
        let more = world.node(3).stats().snapshots_installed.get();
        assert_eq!(more == 0, installed, "{more} snapshots");
    }
}
