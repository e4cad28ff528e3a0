//! Three nodes in one process, each with a hub. Their logs stay whole, so they need no snapshots.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use rove_core::apply_version::ApplyVersions;
use rove_core::cluster::formation::StoreId;
use rove_core::cluster::membership::MemberMap;
use rove_core::cluster::steady_clock::Others;
use rove_core::command::{Actor, ConversationCommand, ConversationOutcome};
use rove_core::directory::{DirectoryCommand, DirectoryOutcome};
use rove_core::fanout::PullThreshold;
use rove_core::node::Event;
use rove_core::partition::forwarding::{Forward, ForwardAck};
use rove_core::raft::PeerMessage;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, NodeId, PartitionId, PostNo, Seq, WriterId};
use rove_protocol::message::{Body as _, Post};
use rove_protocol::registry::{ContentType, EventKind};
use rove_server_node::engine::{
    DedicatedRuntime, NoPeers, Node, NodeConfig, NodeRunner, Opened, PeerInbox, Peers, ProposeError, Sinks, inbox,
};
use rove_server_node::interconnect::{CallError, SnapshotError, SnapshotHeader, SnapshotSource};

use crate::edge::{Hub, HubConfig, attach};

/// The time limit of each step, for a slow machine.
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);
pub(super) const PARTITIONS: u16 = 2;

#[derive(Default)]
pub(super) struct Net {
    inboxes: Mutex<BTreeMap<NodeId, PeerInbox>>,
    pub(super) down: Mutex<BTreeSet<NodeId>>,
}

/// The network, as one node uses it.
struct Side {
    me: NodeId,
    net: Arc<Net>,
}

impl Side {
    fn put(&self, to: NodeId, event: Event) {
        let is_cut = self.net.down.lock().iter().any(|down| [self.me, to].contains(down));
        let inbox = self.net.inboxes.lock().get(&to).cloned();
        if let Some(inbox) = inbox
            && !is_cut
        {
            inbox.put(event);
        }
    }
}

impl Peers for Side {
    fn send_raft(&self, to: NodeId, messages: Vec<(PartitionId, PeerMessage)>) {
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

    fn ask_history(&self, to: NodeId, question: Bytes) -> BoxFuture<'_, Result<Bytes, CallError>> {
        NoPeers.ask_history(to, question)
    }

    fn send_snapshot<'a>(
        &'a self,
        to: NodeId,
        header: SnapshotHeader,
        source: &'a mut dyn SnapshotSource,
    ) -> BoxFuture<'a, Result<(), SnapshotError>> {
        NoPeers.send_snapshot(to, header, source)
    }
}

/// The fields stop in their order.
struct Member {
    node: Node,
    hub: Arc<Hub>,
    _runner: NodeRunner,
    _runtime: DedicatedRuntime,
    _dir: tempfile::TempDir,
}

impl Member {
    fn start(id: NodeId, map: &MemberMap, net: &Arc<Net>) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let members = map.nodes.keys().copied().collect();
        let config = NodeConfig { partitions: PARTITIONS, cores: 1, members, ..NodeConfig::new(dir.path(), id) };
        let hub = Hub::new(&HubConfig {
            partitions: PARTITIONS,
            heartbeat: Duration::from_secs(20),
            pull: PullThreshold::default(),
            refusals: Arc::default(),
        });
        let sinks = Sinks { effects: hub.clone(), ..Sinks::none() };
        let (inbox, mail) = inbox();
        let side = Arc::new(Side { me: id, net: Arc::clone(net) });
        let runtime = DedicatedRuntime::start("replicas", 1).unwrap();
        let (node, runner) = Opened::open(config).unwrap().start(map, sinks, side, mail, runtime.handle()).unwrap();
        // No reports are exchanged here, so the node cannot wait for the clocks of the others.
        node.clock().look(node.clock().wall_ms(), &Others { nodes: 1, ..Others::default() }, &[]);
        net.inboxes.lock().insert(id, inbox);
        Self { node, hub, _runner: runner, _runtime: runtime, _dir: dir }
    }
}

pub(super) struct World {
    pub(super) net: Arc<Net>,
    members: BTreeMap<NodeId, Member>,
}

impl World {
    pub(super) async fn start() -> Self {
        let net = Arc::default();
        let stores: BTreeMap<_, _> = (1..=3).map(|id| (NodeId(id.into()), StoreId([id; 16]))).collect();
        let map = MemberMap::founded(&stores, PARTITIONS);
        let members = stores.keys().map(|id| (*id, Member::start(*id, &map, &net))).collect();
        let world = Self { net, members };
        for member in world.members.values() {
            assert!(member.node.ready().await);
            attach(&member.hub, &member.node);
        }
        // From this version on, a resumed stream includes changed read positions.
        let raise = DirectoryCommand::RaiseApplyVersion { version: ApplyVersions::THIS.highest, members: 0 };
        assert!(matches!(world.node(1).run(&raise).await, Ok(DirectoryOutcome::Gated { .. })));
        world
    }

    pub(super) fn node(&self, id: u64) -> &Node {
        &self.members[&NodeId(id)].node
    }

    pub(super) fn hub(&self, id: u64) -> &Arc<Hub> {
        &self.members[&NodeId(id)].hub
    }
}

/// Proposes like a client: again while the partition has no leader, or if the leader changes.
pub(super) async fn answered(node: &Node, id: ConversationId, command: &ConversationCommand) -> ConversationOutcome {
    let retrying = async {
        loop {
            match node.propose_conversation(node.partition_of(id), command) {
                Ok(answer) => {
                    if let Ok(outcome) = answer.await {
                        return outcome;
                    }
                }
                Err(ProposeError::NoLeader) => tokio::time::sleep(Duration::from_millis(10)).await,
                Err(error) => panic!("{error}"),
            }
        }
    };
    tokio::time::timeout(TIMEOUT, retrying).await.expect("the command is not answered")
}

pub(super) async fn create(node: &Node, actor: Actor, peer: AccountId) -> ConversationId {
    let id = ConversationId::direct(actor.account, peer);
    let outcome = answered(node, id, &ConversationCommand::CreateDirect { actor, peer }).await;
    assert!(matches!(outcome, ConversationOutcome::Conversation(_)), "{outcome:?}");
    id
}

pub(super) async fn posted(node: &Node, conversation: ConversationId, actor: Actor, writer: u8, number: u64) -> Seq {
    let post = Post {
        post_no: PostNo(number),
        kind: EventKind::Message,
        refers_to: Seq(0),
        content_type: ContentType::default(),
        crypto_epoch: 0,
        mentions: Vec::new().into(),
        body: format!("{writer}/{number}").into(),
        extensions: Extensions::default(),
    };
    let writer = WriterId([writer; 16]);
    let command = ConversationCommand::Post { conversation, actor, writer, post: post.encode_body().into() };
    match answered(node, conversation, &command).await {
        ConversationOutcome::Posted(posted) => posted.seq,
        other => panic!("{other:?}"),
    }
}
