//! The search in the whole history, from a device that has none of it.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

use std::path::Path;

use rove_client::ids::{RequestId, Seq};
use rove_client::registry::{ErrorCode, Method};
use rove_client::{Client, Found, Options, Partial, SearchQuery, SearchResults, StoreLocation};
use rove_protocol::message::{Body as _, ControlDown, Message as _, Request, Search};
use rove_tests::people::{self, PASSWORD};
use rove_tests::raw::Raw;
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Cluster, Rove, Server, answered, http3, within_timeout};

async fn new_device(server: &Server, handle: &str, store: StoreLocation) -> Client {
    let client = Client::log_in(&server.address(), handle, PASSWORD, Options::new(store)).await.unwrap();
    within_timeout("the session", client.connected()).await.unwrap();
    client
}

fn texts(found: &[Found]) -> Vec<&str> {
    found.iter().filter_map(|found| found.item.text()).collect()
}

/// Takes the next step.
async fn step(client: &Client, query: &mut SearchQuery) -> SearchResults {
    let results = within_timeout("the search", client.search_history(query)).await.unwrap();
    query.after.clone_from(&results.next);
    results
}

/// Takes all remaining steps, and returns the last one with the messages of all.
async fn finish(client: &Client, mut query: SearchQuery) -> SearchResults {
    let mut all = Vec::new();
    loop {
        let mut results = step(client, &mut query).await;
        all.append(&mut results.messages);
        if results.next.is_none() {
            results.messages = all;
            return results;
        }
    }
}

#[tokio::test]
async fn a_new_device_finds_old_messages_and_opens_their_place() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (alice, bob, id) = people::alice_and_bob(&server).await;
    let at_alice = alice.open_conversation(id).await.unwrap();
    let at_bob = bob.open_conversation(id).await.unwrap();
    let first = say(&at_bob, "The Hôtel is booked").await;
    let edited = say(&at_alice, "the motel").await;
    let deleted = say(&at_alice, "no hotel").await;
    wait_for_events(&at_alice, deleted).await;
    at_alice.edit(edited, "the hotel").await.unwrap();
    at_alice.delete(deleted).await.unwrap();
    say(&at_alice, "goodbye").await;

    let device = new_device(&server, "alice", StoreLocation::Memory).await;
    let mut query = SearchQuery::new("hotel");
    query.limit = 1;
    let all = finish(&device, query.clone()).await;
    assert_eq!((texts(&all.messages), all.percent, all.partial), (vec!["the hotel", "The Hôtel is booked"], 100, None));
    let [newer, older] = &all.messages[..] else { panic!() };
    assert!(newer.item.edited && newer.item.mine && older.excerpt[1].is_match);
    assert_eq!((older.item.author_name.as_str(), older.item.seq), ("bob", Some(first)));
    within_timeout("the list", device.synced()).await.unwrap();
    let place = device.open_conversation(older.conversation).await.unwrap();
    assert_eq!(place.message(first).await.unwrap().unwrap().text(), older.item.text());

    (query.text, query.author) = (String::new(), Some(bob.account()));
    assert_eq!(texts(&finish(&device, query.clone()).await.messages), ["The Hôtel is booked"]);
    query.text = "x".repeat(2_000);
    assert!(matches!(device.search_history(&query).await, Err(rove_client::Error::TooLong { .. })));
}

#[tokio::test]
async fn the_preview_comes_first_and_the_device_goes_on_without_a_server() {
    let dir = tempfile::tempdir().unwrap();
    // Never one of several nodes: the client would turn to another.
    let mut server = Server::builder(dir.path()).start();
    let alice = people::sign_up_with(&server, "alice", StoreLocation::File(dir.path().join("alice.db"))).await;
    let notes = alice.open_conversation(alice.notes().await.unwrap()).await.unwrap();
    let mut last = Seq(0);
    for number in 1..=5 {
        last = say(&notes, &format!("boat {number}")).await;
    }
    wait_for_events(&notes, last).await;
    let mut query = SearchQuery::new("boat");
    query.limit = 2;
    let first = step(&alice, &mut query).await;
    assert_eq!((texts(&first.messages), texts(&first.preview)), (vec![], vec!["boat 5", "boat 4"]));
    let second = step(&alice, &mut query).await;
    assert_eq!((texts(&second.messages), texts(&second.preview)), (vec!["boat 5", "boat 4"], vec!["boat 3", "boat 2"]));
    server.terminate();
    let rest = finish(&alice, query).await;
    assert_eq!((texts(&rest.messages), rest.partial), (vec!["boat 3", "boat 2", "boat 1"], Some(Partial::Offline)));
}

#[tokio::test(flavor = "multi_thread")]
async fn another_node_continues_a_search() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    let alice = people::sign_up(cluster.node(1), "alice").await;
    let notes = alice.open_conversation(alice.notes().await.unwrap()).await.unwrap();
    for text in ["boat 1", "boat 2", "boat 3"] {
        say(&notes, text).await;
    }
    let mut query = SearchQuery::new("boat");
    query.limit = 1;
    step(&alice, &mut query).await;
    assert_eq!(texts(&step(&alice, &mut query).await.messages), ["boat 3"]);
    let other = new_device(cluster.node(2), "alice", StoreLocation::Memory).await;
    // This waits until the second node has the messages.
    let at_other = other.open_conversation(other.notes().await.unwrap()).await.unwrap();
    wait_for_events(&at_other, Seq(4)).await;
    cluster.node_mut(1).kill();
    assert_eq!(texts(&finish(&other, query).await.messages), ["boat 2", "boat 1"]);
}

#[tokio::test]
async fn a_flood_of_searches_is_limited_and_others_post_and_search() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::builder(dir.path()).variable("ROVE_ACCOUNTS_SEARCH_CONCURRENCY", "1").start();
    let (alice, _bob, id) = people::alice_and_bob(&server).await;
    let chat = alice.open_conversation(id).await.unwrap();
    let (_raw, mut control) = Raw::welcomed(&server, &people::credentials(&server, "carol").await).await;
    let (refused, mut has_refused) = tokio::sync::watch::channel(false);
    let flood = async {
        for round in 0u64.. {
            let body = || Search::new("boat".to_owned()).encode_body().into();
            let request = |id| Request { id: RequestId(round * 30 + id), method: Method::Search, body: body() };
            control.write((1..=30).flat_map(|id| request(id).to_frame()).collect()).await;
            for _ in 0..30 {
                let frame = ControlDown::decode(control.next().await.unwrap()).unwrap();
                let Some(ControlDown::Response(response)) = frame else { panic!("{frame:?}") };
                assert!([ErrorCode::None, ErrorCode::Busy].contains(&response.code), "{response:?}");
                refused.send_modify(|refused| *refused |= response.code == ErrorCode::Busy);
            }
        }
    };
    let others = async {
        has_refused.wait_for(|refused| *refused).await.unwrap();
        for number in 1..=5 {
            say(&chat, "a boat").await;
            assert_eq!(finish(&alice, SearchQuery::new("boat")).await.messages.len(), number);
        }
    };
    tokio::select! {
        () = flood => unreachable!("the flood has no end"),
        () = within_timeout("the other account", others) => {}
    }
    assert!(http3::metric(&server, "rove_refused_total{limit=\"searches\"}").await > 0);
    assert_eq!(http3::metric(&server, "rove_refused_total{limit=\"reads\"}").await, 0);
}

/// Runs `rove search`. Returns its exit code, the texts that it has found, and its standard error.
/// On a busy machine, the command may give up before it has a connection. It then runs again.
async fn rove_search(profile: &Path, arguments: &[&str]) -> (Option<i32>, Vec<String>, String) {
    let online = async || Some(run_once(profile, arguments).await).filter(|ended| !ended.2.contains("no connection"));
    answered("a search with a connection", online).await
}

async fn run_once(profile: &Path, arguments: &[&str]) -> (Option<i32>, Vec<String>, String) {
    let mut command = Rove::at(profile).with_arguments(&["search", "--json"]);
    command.args(arguments);
    let output = within_timeout("rove search", tokio::task::spawn_blocking(move || command.output())).await;
    let output = output.unwrap().unwrap();
    let describe = |line: &str| {
        let found: serde_json::Value = serde_json::from_str(line).unwrap();
        ["name", "handle", "text"].map(|key| found[key].as_str().unwrap().to_owned()).join(" ")
    };
    let found = String::from_utf8(output.stdout).unwrap().lines().map(describe).collect();
    (output.status.code(), found, String::from_utf8(output.stderr).unwrap())
}

#[tokio::test]
async fn the_command_searches_the_server_with_filters() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(&dir.path().join("server"));
    let (alice, bob, id) = people::alice_and_bob(&server).await;
    let at_alice = alice.open_conversation(id).await.unwrap();
    say(&bob.open_conversation(id).await.unwrap(), "a boat").await;
    say(&at_alice, "my boat").await;
    say(&at_alice, "goodbye").await;
    let profile = dir.path().join("profile");
    std::fs::create_dir(&profile).unwrap();
    new_device(&server, "alice", StoreLocation::File(profile.join("rove.db"))).await.close().await;

    let both = vec!["bob alice my boat".to_owned(), "bob bob a boat".to_owned()];
    assert_eq!(rove_search(&profile, &["boat", "--since", "yesterday"]).await, (Some(0), both.clone(), String::new()));
    assert_eq!(rove_search(&profile, &["boat", "--limit", "1"]).await.1, both[..1]);
    assert_eq!(rove_search(&profile, &["--from", "@Bob", "--in", "bob"]).await.1, both[1..]);
    for nothing in [&["boat", "--before", "yesterday"][..], &["--files"], &["boat", "--local"]] {
        let (code, _, error) = rove_search(&profile, nothing).await;
        assert!(code == Some(1) && error.contains("no message found"), "{nothing:?}: {error}");
    }
    for wrong in [&["--since", "soon"][..], &["--since", "1d", "--before", "2d"], &[]] {
        assert_eq!(rove_search(&profile, wrong).await.0, Some(2), "{wrong:?}");
    }
}
