//! Tests of the notifications of one account, read from three nodes of which one lags.

mod world;

use std::collections::BTreeMap;

use rove_core::command::{Actor, ConversationCommand, ConversationOutcome};
use rove_core::conversation::read;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, NodeId, Seq};
use rove_server_node::engine::Node;

use super::{Cursors, Feed, FeedItem};
use world::{PARTITIONS, TIMEOUT, World, answered, create, posted};

const ALICE: Actor = Actor { account: AccountId(1), device: DeviceId(1) };
const BOB: AccountId = AccountId(2);

/// The conversations of Alice, in both partitions. These are more than a feed reads at once.
const CONVERSATIONS: u8 = 40;

/// The head and the read position of each conversation, as a client shows them.
type Shown = BTreeMap<ConversationId, (Seq, Seq)>;

/// A client whose stream is interrupted again and again.
#[derive(Default)]
struct Client {
    shown: Shown,
    last_id: Option<String>,
}

impl Client {
    fn connect(&self, world: &World, node: u64) -> Feed {
        let id = self.last_id.as_deref();
        let cursors = id
            .map(|id| Cursors::parse(id, ALICE.account, PARTITIONS).expect("every node accepts the ids of the others"));
        Feed::open(world.hub(node), world.node(node), ALICE, cursors, false, 10).unwrap()
    }

    /// Shows at most `lines` of the received notices. Returns their number.
    fn take(&mut self, item: FeedItem, lines: usize) -> usize {
        match item {
            FeedItem::Notices(notices, _) => {
                let taken = lines.min(notices.len());
                for notice in notices.into_iter().take(lines) {
                    self.shown.insert(notice.line.conversation, (notice.line.head, notice.line.read));
                }
                taken
            }
            FeedItem::Synced(cursors) => {
                self.last_id = Some(cursors.text());
                0
            }
        }
    }

    /// Connects, and disconnects after this many notices, or when there are no more.
    async fn glance(&mut self, world: &World, node: u64, mut lines: usize) {
        let mut feed = self.connect(world, node);
        while lines > 0 {
            // A node that cannot serve notifications ends the stream.
            let Ok(Some(item)) = feed.next().await else { return };
            lines -= self.take(item, lines);
        }
    }

    /// Connects, and reads until the client shows `truth`.
    async fn read_until(&mut self, world: &World, node: u64, truth: &Shown) {
        let mut feed = self.connect(world, node);
        let reading = async {
            while self.shown != *truth {
                match feed.next().await.expect("the node serves notifications") {
                    Some(item) => drop(self.take(item, usize::MAX)),
                    None => feed.changed().await,
                }
            }
        };
        tokio::time::timeout(TIMEOUT, reading).await.expect("the client does not reach the newest state");
    }
}

/// Returns the state of the conversations on node 1.
fn truth(world: &World, conversations: &[ConversationId]) -> Shown {
    let node = world.node(1);
    let state = |id: &ConversationId| {
        let partition = node.partition_of(*id);
        let row = read::conversation(node.state(), partition, *id).unwrap().unwrap();
        let member = read::member(node.state(), partition, *id, ALICE.account).unwrap().unwrap();
        (*id, (row.head, member.read))
    };
    conversations.iter().map(state).collect()
}

async fn mark_read(node: &Node, conversation: ConversationId, read: Seq) {
    let command = ConversationCommand::MarkRead { conversation, account: ALICE.account, read };
    let outcome = answered(node, conversation, &command).await;
    assert!(matches!(outcome, ConversationOutcome::Done), "{outcome:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_8_1_a_stream_resumed_at_a_lagging_node_gets_newest_states() {
    let world = World::start().await;
    let mut conversations = Vec::new();
    for peer in 0..CONVERSATIONS {
        conversations.push(create(world.node(1), ALICE, AccountId(100 + u64::from(peer))).await);
    }
    let mut client = Client::default();
    for step in 1..=12_u8 {
        // Node 3 is disconnected from here on.
        world.net.down.lock().insert(NodeId(3));
        for peer in (step..CONVERSATIONS).step_by(5) {
            let id = conversations[usize::from(peer)];
            let actor = Actor { account: AccountId(100 + u64::from(peer)), device: DeviceId(100 + u64::from(peer)) };
            let number = (1..=step).filter(|step| peer >= *step && (peer - step) % 5 == 0).count() as u64;
            let seq = posted(world.node(1), id, actor, peer + 1, number).await;
            if peer % 2 == 0 {
                mark_read(world.node(2), id, seq).await;
            }
        }
        let lines = if step % 3 == 0 { usize::MAX } else { usize::from(step) };
        client.glance(&world, 1 + u64::from(step % 2), lines).await;
        // Read on another device while the stream is interrupted, without a new message.
        let read = conversations[usize::from(step)];
        let head = truth(&world, &[read])[&read].0;
        mark_read(world.node(1), read, head).await;
        world.net.down.lock().remove(&NodeId(3));
        client.glance(&world, 3, usize::from(step)).await;
    }
    let truth = truth(&world, &conversations);
    client.read_until(&world, 3, &truth).await;
    let last_id = client.last_id.clone();
    client.glance(&world, 3, 1).await;
    assert_eq!((client.shown, client.last_id), (truth, last_id), "a repeated read changes nothing");
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_8_2_stream_ids_never_decrease_at_a_lagging_node() {
    let world = World::start().await;
    let id = create(world.node(1), ALICE, BOB).await;
    // Node 3 gets the conversation, and then misses the post.
    mark_read(world.node(3), id, Seq(0)).await;
    world.net.down.lock().insert(NodeId(3));
    posted(world.node(1), id, ALICE, 1, 1).await;
    let mut client = Client::default();
    client.read_until(&world, 1, &truth(&world, &[id])).await;
    client.glance(&world, 1, usize::MAX).await;
    let newest = client.last_id.clone().expect("the stream is complete");
    // Node 3 cannot catch up. It must end the stream instead of sending an older state.
    let mut feed = client.connect(&world, 3);
    assert!(feed.next().await.is_err(), "the lagging node must end the stream");
    world.net.down.lock().remove(&NodeId(3));
    client.glance(&world, 3, usize::MAX).await;
    assert_eq!((client.last_id, client.shown), (Some(newest), truth(&world, &[id])));
}
