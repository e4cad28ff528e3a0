//! Many conversations of two people at once, through three nodes and the client library.

#![allow(
    clippy::unwrap_used,
    clippy::large_futures,
    clippy::print_stderr,
    reason = "a test fails if something that it needs is missing, and prints its figures"
)]

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use futures::StreamExt as _;
use rove_client::ids::{AccountId, ConversationId, Seq};
use rove_client::{Client, Conversation, Options, StoreLocation};
use rove_protocol::limits;
use rove_tests::people::{PASSWORD, sign_up};
use rove_tests::{Cluster, TIMEOUT, skipped, within_timeout};
use serde_json::Value;
use tokio::task::JoinSet;

/// Enough to keep the password hashing of three nodes busy.
const SIGN_UPS_AT_ONCE: usize = 6;
/// One person in so many also logs in with a new device, which has only the server's numbers.
const NEW_DEVICE_EVERY: usize = 16;

struct Dialogue {
    people: [String; 2],
    /// The index of the author, and the text.
    messages: Vec<(usize, String)>,
}

/// The head and the number of unread messages of each conversation of an account.
type List = BTreeMap<ConversationId, (Seq, u64)>;

async fn open([one, other]: [&Client; 2]) -> [Conversation; 2] {
    let id = one.create_direct_with(other.account()).await.unwrap();
    [one.open_conversation(id).await.unwrap(), other.open_conversation(id).await.unwrap()]
}

/// Waits without a time limit: under full load, a conversation may wait long for a stream.
async fn receive(side: &Conversation, head: Seq) {
    let mut updates = side.updates();
    while side.cursor() < head {
        updates.changed().await.unwrap();
    }
}

/// Holds a conversation, and checks the logs of both people. Returns their unread numbers.
async fn talk(sides: &[Conversation; 2], messages: &[(usize, String)]) -> [u64; 2] {
    let mut head = Seq(1);
    let mut unread = [0; 2];
    for (number, turn) in messages.chunk_by(|one, next| one.0 == next.0).enumerate() {
        let author = turn[0].0;
        receive(&sides[author], head).await;
        // The other answers are written without a mark, so own messages lie between unread ones.
        if number % 3 == 1 {
            sides[author].mark_read(head).await.unwrap();
            unread[author] = 0;
        }
        for (_, text) in turn {
            sides[author].post(text).await.unwrap();
            head = head.next();
            unread[1 - author] += 1;
        }
    }
    let expected: Vec<_> =
        messages.iter().map(|(author, text)| (sides[*author].client().account(), text.as_str())).collect();
    for side in sides {
        receive(side, head).await;
        let events = side.events_after(Seq(1), messages.len() + 1).await.unwrap();
        let log: Vec<_> = events.iter().map(|stored| (stored.event.author, stored.text().unwrap())).collect();
        assert_eq!(log, expected);
    }
    unread
}

async fn wait_for_list(client: &Client, expected: &List) {
    let list = || -> List { client.conversation_list().iter().map(|one| (one.id, (one.head, one.unread))).collect() };
    let mut changes = client.conversations(rove_client::Filter::All);
    while list() != *expected && tokio::time::timeout(TIMEOUT, changes.next()).await.is_ok() {}
    assert_eq!(list(), *expected, "the list of {}", client.handle());
}

async fn run(dialogues: Vec<Dialogue>) {
    let dir = tempfile::tempdir().unwrap();
    let cluster = &Cluster::start(dir.path());
    let people: BTreeSet<String> = dialogues.iter().flat_map(|dialogue| dialogue.people.clone()).collect();
    let sign_ups = people.iter().zip(cluster.ids().cycle());
    let sign_ups = sign_ups.map(|(handle, node)| async move { (handle, sign_up(cluster.node(node), handle).await) });
    let clients: BTreeMap<_, _> = futures::stream::iter(sign_ups).buffer_unordered(SIGN_UPS_AT_ONCE).collect().await;
    let total: usize = dialogues.iter().map(|dialogue| dialogue.messages.len()).sum();
    eprintln!("{} people hold {} conversations with {total} messages", people.len(), dialogues.len());

    // Finished conversations stay open, so that they compete for streams.
    let opening = dialogues.iter().map(|dialogue| open(dialogue.people.each_ref().map(|handle| &clients[handle])));
    let opened: Vec<_> = futures::stream::iter(opening).buffered(limits::REQUESTS_IN_FLIGHT).collect().await;
    let started = Instant::now();
    let mut talks = JoinSet::new();
    for (Dialogue { messages, .. }, sides) in dialogues.into_iter().zip(opened.iter().cloned()) {
        talks.spawn(async move { (talk(&sides, &messages).await, sides, Seq(messages.len() as u64 + 1)) });
    }
    let mut lists = BTreeMap::<AccountId, List>::new();
    while let Some(talked) = within_timeout("the end of another conversation", talks.join_next()).await {
        let (unread, sides, head) = talked.unwrap();
        for (side, unread) in sides.iter().zip(unread) {
            lists.entry(side.client().account()).or_default().insert(side.id(), (head, unread));
        }
        if talks.len() % 200 == 0 {
            eprintln!("{} conversations are left after {:.1?}", talks.len(), started.elapsed());
        }
    }

    for client in clients.values() {
        wait_for_list(client, &lists[&client.account()]).await;
    }
    for (handle, node) in people.iter().step_by(NEW_DEVICE_EVERY).zip(cluster.ids().cycle().skip(1)) {
        let address = cluster.address(node);
        let options = Options::new(StoreLocation::Memory);
        let device = within_timeout("a log-in", Client::log_in(&address, handle, PASSWORD, options)).await.unwrap();
        wait_for_list(&device, &lists[&device.account()]).await;
    }
}

/// Converts a conversation of the dataset. `None` if only one person has written.
fn dialogue_of(conversation: &Value) -> Option<Dialogue> {
    let messages = conversation["messages"].as_array().unwrap().iter().flat_map(|turn| turn.as_array().unwrap());
    let messages = messages.map(|one| (one["sender"].as_str().unwrap(), one["text"].as_str().unwrap()));
    let messages: Vec<_> = messages.filter(|(_, text)| !text.is_empty()).collect();
    let people: BTreeSet<String> = messages.iter().map(|(sender, _)| (*sender).to_owned()).collect();
    let people: [String; 2] = Vec::from_iter(people).try_into().ok()?;
    let messages = messages.into_iter().map(|(sender, text)| (usize::from(sender == people[1]), text.to_owned()));
    Some(Dialogue { messages: messages.collect(), people })
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes, and needs the dataset that ROVE_CHITCHAT names"]
async fn two_thousand_real_conversations_at_once_end_exactly() {
    let Some(path) = std::env::var_os("ROVE_CHITCHAT") else {
        return skipped("two_thousand_real_conversations_at_once_end_exactly", "ROVE_CHITCHAT is not set");
    };
    // Each client has a socket of its own.
    let files = nix::sys::resource::Resource::RLIMIT_NOFILE;
    let (_, most) = nix::sys::resource::getrlimit(files).unwrap();
    _ = nix::sys::resource::setrlimit(files, most, most);
    let dataset: BTreeMap<String, Value> = serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap();
    // Two people have only one direct conversation.
    let mut pairs = BTreeSet::new();
    let dialogues = dataset.values().filter_map(dialogue_of).filter(|one| pairs.insert(one.people.clone()));
    let dialogues: Vec<_> = dialogues.take(2_000).collect();
    assert_eq!(dialogues.len(), 2_000);
    run(dialogues).await;
}

/// As in the dataset, one person has more conversations than a session has streams.
#[tokio::test(flavor = "multi_thread")]
async fn generated_conversations_at_once_end_exactly() {
    let pairs = (1..=limits::CONVERSATION_STREAMS + 4).flat_map(|person| [[0, person], [person, person + 1]]);
    // Every second text is too long for an inbox entry, so only a stream brings it.
    let text = |number, line: usize| format!("{number}: {line} {}", "✓".repeat(line % 2 * limits::INLINE_EVENT));
    let dialogues = pairs.enumerate().map(|(number, pair)| Dialogue {
        people: pair.map(|person| format!("person{person}")),
        messages: (0..4 + number % 13).map(|line| ((line + number) % 5 % 2, text(number, line))).collect(),
    });
    run(dialogues.collect()).await;
}
