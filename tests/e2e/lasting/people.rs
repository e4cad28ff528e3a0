//! The people of a story. They share a group in each partition.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use rove_client::ids::{ConversationId, Seq};
use rove_client::{Client, ConnectionState, Conversation, Options, StoreLocation};
use rove_core::cluster::placement::ShardMap;
use rove_tests::people::{PASSWORD, sign_up};
use rove_tests::person::Person;
use rove_tests::talk::{say, texts, wait_for_events};
use rove_tests::{Server, within_timeout};
use tokio::task::JoinSet;

use super::scene::Scene;

/// The pause between two posts of the talker in one group.
const TALK_EVERY: Duration = Duration::from_millis(250);

/// A client with all groups open.
struct Member {
    client: Client,
    groups: Vec<Conversation>,
}

impl Member {
    async fn open(client: Client, groups: &[ConversationId]) -> Self {
        within_timeout("the inbox", client.synced()).await.unwrap();
        let opening = join_all(groups.iter().map(|group| client.open_conversation(*group)));
        let groups = within_timeout("the groups", opening).await.into_iter().map(Result::unwrap).collect();
        Self { client, groups }
    }

    async fn says(&self, text: &str) -> Vec<Seq> {
        join_all(self.groups.iter().map(|group| say(group, text))).await
    }

    async fn reads(&self, text: &str, seqs: &[Seq]) {
        for (group, seq) in self.groups.iter().zip(seqs) {
            wait_for_events(group, *seq).await;
            let copies = texts(group).await.iter().filter(|one| *one == text).count();
            assert_eq!(copies, 1, "{} reads {text:?}", self.client.handle());
        }
    }

    fn is_at(&self, wanted: u64) -> bool {
        matches!(*self.client.state().borrow(), ConnectionState::Connected { node, .. } if node.0 == wanted)
    }
}

pub(super) struct People {
    pub(super) groups: Vec<ConversationId>,
    /// An account without the client library. Its sessions never move to another node.
    pub(super) owner: Person,
    /// These two were at the node of the fault before it began. The reader never posts.
    writer: Member,
    reader: Member,
    /// Posts all the time at another node, so that the nodes have work.
    _talker: (Client, JoinSet<()>),
}

impl People {
    /// Connects the writer and the reader to `node`, and the talker to `other`.
    pub(super) async fn join(scene: &Scene, node: u64, other: u64) -> Self {
        let at = |node| scene.cluster.node(node);
        let (owner, talker, writer, reader) = tokio::join!(
            Person::sign_up(at(other), "owner"),
            sign_up(at(other), "talker"),
            sign_up(at(node), "writer"),
            sign_up(at(node), "reader")
        );
        let members = [&talker, &writer, &reader].map(Client::account);
        let shards = ShardMap::even(scene.partitions);
        let mut session = owner.connect(at(other)).await;
        let mut groups = BTreeMap::new();
        for number in 1.. {
            let group = session.group(number, "All", &members).await;
            groups.insert(shards.of_conversation(group), group);
            if groups.len() == usize::from(scene.partitions) {
                break;
            }
        }
        let groups: Vec<_> = groups.into_values().collect();
        let (talker, writer, reader) =
            tokio::join!(Member::open(talker, &groups), Member::open(writer, &groups), Member::open(reader, &groups));
        reader.reads("before", &writer.says("before").await).await;
        assert!(writer.is_at(node) && reader.is_at(node), "the clients are at node {node}");

        let mut talking = JoinSet::new();
        for group in talker.groups {
            talking.spawn(async move {
                loop {
                    say(&group, "small talk").await;
                    tokio::time::sleep(TALK_EVERY).await;
                }
            });
        }
        Self { groups, owner, writer, reader, _talker: (talker.client, talking) }
    }

    /// The writer posts in all groups, and the reader gets these posts.
    pub(super) async fn go_on(&self, text: &str) {
        self.reader.reads(text, &self.writer.says(text).await).await;
    }

    /// A new device logs in at `node`, at its first attempt. It sends and reads in all groups.
    pub(super) async fn newcomer_works(&self, node: &Server) {
        let address = node.address();
        let log_in = Client::log_in(&address, "owner", PASSWORD, Options::new(StoreLocation::Memory));
        let newcomer = Member::open(within_timeout("the log-in", log_in).await.unwrap(), &self.groups).await;
        let question = format!("question of device {}", newcomer.client.device());
        self.reader.reads(&question, &newcomer.says(&question).await).await;
        let answer = format!("answer to device {}", newcomer.client.device());
        newcomer.reads(&answer, &self.writer.says(&answer).await).await;
    }

    /// This very node takes a post in each group. The client library could move to another one.
    pub(super) async fn are_served_by(&self, node: &Server) {
        let mut session = self.owner.connect(node).await;
        for (group, at_reader) in self.groups.iter().zip(&self.reader.groups) {
            wait_for_events(at_reader, session.say(*group, "here", &[]).await).await;
        }
    }
}
