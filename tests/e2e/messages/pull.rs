//! Pull mode (decision "Fan-out"). In large conversations, the server sends only the new head, and
//! clients fetch the events.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

use std::collections::BTreeMap;

use rove_client::ids::{AccountId, ConversationId, Seq, WriterId};
use rove_client::registry::{EventKind, Role, StreamMode, StreamType};
use rove_client::{Client, Conversation, Filter, Outcome, PostHandle};
use rove_protocol::message::{Body as _, ConversationDown, InboxDown, InboxOpen, MembersChanged, Message as _, Open};
use rove_tests::raw::{Raw, RawStream};
use rove_tests::talk::wait_for_events;
use rove_tests::{Server, http3, people, within_timeout};

/// Pull mode for more than three members, if more than three are online.
const CROWDED_ABOVE_THREE: &str = "pull_members = 3\npull_active = 3\n";

/// Signs up accounts, and waits until the server counts them as online.
async fn online(server: &Server, names: &[&str]) -> Vec<Client> {
    let mut clients = Vec::new();
    for name in names {
        let client = people::sign_up(server, name).await;
        within_timeout("the session", client.connected()).await.expect("the server accepts it");
        clients.push(client);
    }
    clients
}

/// Opens the conversation on each client, as soon as the client knows it.
async fn open(clients: &[Client], id: ConversationId) -> Vec<Conversation> {
    let mut open = Vec::new();
    for client in clients {
        let mut list = client.conversations(Filter::All);
        within_timeout("the group appearing in the list", async {
            while !client.conversation_list().iter().any(|summary| summary.id == id && summary.role != Role::None) {
                list.next().await.expect("the client is running");
            }
        })
        .await;
        open.push(client.open_conversation(id).await.expect("the client knows it"));
    }
    open
}

/// Makes all clients post `each` messages at once.
async fn talk(people: &[Conversation], what: &str, each: u32) -> Vec<PostHandle> {
    let mut handles = Vec::new();
    for number in 0..each {
        for (index, person) in people.iter().enumerate() {
            handles.push(person.post(&format!("{what} {index} {number}")).await.expect("the outbox is not full"));
        }
    }
    handles
}

/// Waits until all posts are acknowledged. Returns the last seq.
async fn wait_for_posts(handles: Vec<PostHandle>) -> Seq {
    let mut last = Seq(0);
    for handle in handles {
        match within_timeout("the acknowledgement", handle.outcome()).await.expect("the client is running") {
            Outcome::Posted { seq, .. } => last = last.max(seq),
            Outcome::Refused(code) => panic!("rejected: {code}"),
        }
    }
    last
}

/// Returns the stored events by seq, as bytes.
async fn log(conversation: &Conversation) -> BTreeMap<Seq, Vec<u8>> {
    let events = conversation.events_after(Seq(0), 100_000).await.expect("the store reads");
    events.into_iter().map(|event| (event.seq, event.encoded.to_vec())).collect()
}

/// Opens a stream. Returns its mode and the stream.
async fn mode(raw: &Raw, conversation: ConversationId) -> (StreamMode, RawStream) {
    let open = Open::new(conversation, Seq(0), Seq(0), WriterId([9; 16]));
    let mut stream = raw.stream(StreamType::Conversation, &open.to_frame()).await;
    match stream.next_of_conversation().await {
        ConversationDown::Opened(opened) => (opened.mode, stream),
        other => panic!("{other:?}"),
    }
}

/// Closes the conversation on all clients and opens it again, so that each has a new stream.
async fn open_again(
    server: &Server,
    clients: &[Client],
    id: ConversationId,
    people: Vec<Conversation>,
) -> Vec<Conversation> {
    drop(people);
    let mut metrics = http3::Metrics::connect(server).await;
    within_timeout("the streams to end", async {
        while metrics.get("rove_streams{type=\"conversation\"}").await > 0 {}
    })
    .await;
    open(clients, id).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_of_a_crowded_group_fetch_the_same_log() {
    const EACH: u32 = 80;
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start_with(dir.path(), CROWDED_ABOVE_THREE);
    let clients = online(&server, &["alice", "bob", "carol", "dave", "erin"]).await;
    let rita = people::credentials(&server, "rita").await;
    let (raw, _control) = Raw::welcomed(&server, &rita).await;
    let mut members: Vec<AccountId> = clients[1..].iter().map(Client::account).collect();
    members.push(rita.account);
    let id = clients[0].create_group("crowd", &members).await.unwrap();
    let people = open(&clients, id).await;

    let (stream_mode, mut stream) = mode(&raw, id).await;
    assert_eq!(stream_mode, StreamMode::Pull);
    let inbox = InboxOpen { cursors: Vec::new().into() };
    let mut inbox = raw.stream(StreamType::Inbox, &inbox.to_frame()).await;
    let last = wait_for_posts(talk(&people, "at once", EACH).await).await;
    assert_eq!(last, Seq(1 + 5 * u64::from(EACH)), "the creation of the group and every post");

    let mut heads = Vec::new();
    let mut events = 0;
    while heads.last() != Some(&last) {
        let frame = inbox.next().await.expect("an inbox entry");
        if let Some(InboxDown::InboxLine(line)) = InboxDown::decode(frame).unwrap() {
            assert_eq!(line.conversation, id);
            events += usize::from(line.event.is_some());
            heads.push(line.head);
        }
    }
    assert!(heads.is_sorted(), "{heads:?}");
    assert!((heads.len() as u64) < last.0, "{} inbox entries for {last} events", heads.len());
    assert_eq!(events, 0, "inbox entries of open conversations have no event");

    let first = {
        wait_for_events(&people[0], last).await;
        log(&people[0]).await
    };
    assert_eq!(first.keys().copied().collect::<Vec<_>>(), (1..=last.0).map(Seq).collect::<Vec<_>>());
    for person in &people[1..] {
        wait_for_events(person, last).await;
        assert_eq!(log(person).await, first);
    }
    assert_eq!(http3::metric(&server, "rove_events_sent_total").await, 0, "no event was sent on a stream");
    assert!(http3::metric(&server, "rove_pages_total").await > 0);

    // A stream in pull mode has only posts and their answers.
    stream.write(rove_tests::raw::text_post(1, "from a stranger's client").to_frame()).await;
    let answer = stream.next_of_conversation().await;
    assert!(matches!(&answer, ConversationDown::Posted(posted) if posted.seq == last.next()), "{answer:?}");
    for person in &people {
        wait_for_events(person, last.next()).await;
    }
}

/// Waits until `witness` has the event that removed `account`. Returns its seq.
async fn left_at(witness: &Conversation, account: AccountId) -> Seq {
    let removes_account = |event: &rove_client::Event| {
        let changed = MembersChanged::decode_body(event.body.clone());
        event.kind == EventKind::MembersChanged
            && changed.is_ok_and(|changed| changed.changes.iter().any(|c| c.account == account && c.role == Role::None))
    };
    let mut updates = witness.updates();
    within_timeout("the event that removed a member", async {
        loop {
            let events = witness.events_after(Seq(0), 100_000).await.expect("the store reads");
            if let Some(event) = events.iter().rev().find(|event| removes_account(&event.event)) {
                return event.seq;
            }
            updates.changed().await.expect("the client is running");
        }
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_group_that_changes_to_pull_mode_and_back_loses_nothing() {
    const EACH: u32 = 40;
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start_with(dir.path(), CROWDED_ABOVE_THREE);
    let clients = online(&server, &["alice", "bob", "carol", "dave"]).await;
    let rita = people::credentials(&server, "rita").await;
    let (raw, _control) = Raw::welcomed(&server, &rita).await;
    let alice = &clients[0];
    let carol = &clients[2];
    let dave = &clients[3];
    let few = &clients[..2];
    let more = &clients[..];
    let id = alice.create_group("group", &[clients[1].account(), rita.account]).await.unwrap();
    let people = open(few, id).await;
    assert_eq!(mode(&raw, id).await.0, StreamMode::Live);
    let mut posts = talk(&people, "few", EACH).await;

    // Two members join while people talk. Existing streams stay live; new streams use pull mode.
    let join = |client: &Client| (client.account(), Role::Member);
    alice.change_members(id, &[join(carol), join(dave)]).await.unwrap();
    let newcomers = open(&more[2..], id).await;
    assert_eq!(mode(&raw, id).await.0, StreamMode::Pull);
    posts.append(&mut talk(&people, "some live", EACH).await);
    posts.append(&mut talk(&newcomers, "some pull", EACH).await);
    let last = wait_for_posts(std::mem::take(&mut posts)).await;
    for person in people.iter().chain(&newcomers) {
        wait_for_events(person, last).await;
    }
    let people = open_again(&server, more, id, people.into_iter().chain(newcomers).collect()).await;
    let before = http3::metric(&server, "rove_events_sent_total").await;
    let last = wait_for_posts(talk(&people, "all pull", EACH).await).await;
    for person in &people {
        wait_for_events(person, last).await;
    }
    assert_eq!(http3::metric(&server, "rove_events_sent_total").await, before, "all clients used pull mode");

    // The two members leave during the conversation. They must have exactly the events before that.
    let posts = talk(&people[..2], "good-bye", EACH).await;
    alice.change_members(id, &[(carol.account(), Role::None), (dave.account(), Role::None)]).await.unwrap();
    let last = wait_for_posts(posts).await;
    for person in &people[..2] {
        wait_for_events(person, last).await;
    }
    let left = left_at(&people[0], carol.account()).await;
    for person in &people[2..] {
        wait_for_events(person, left).await;
        assert_eq!((person.cursor(), person.head()), (left, left));
    }
    let people = open_again(&server, few, id, people).await;
    assert_eq!(mode(&raw, id).await.0, StreamMode::Live);
    let before = http3::metric(&server, "rove_pages_total").await;
    let last = wait_for_posts(talk(&people, "few again", EACH).await).await;
    for person in &people {
        wait_for_events(person, last).await;
    }
    assert_eq!(http3::metric(&server, "rove_pages_total").await, before, "no client fetched a page");

    // One member returns, and gets all events except those of its absence.
    alice.change_members(id, &[join(carol)]).await.unwrap();
    let back = open(std::slice::from_ref(carol), id).await;
    assert_eq!(mode(&raw, id).await.0, StreamMode::Pull);
    let last = wait_for_posts(talk(&back, "back", EACH).await).await;
    let everything = {
        wait_for_events(&people[0], last).await;
        log(&people[0]).await
    };
    wait_for_events(&people[1], last).await;
    assert_eq!(log(&people[1]).await, everything);
    wait_for_events(&back[0], last).await;
    let carols_log = log(&back[0]).await;
    assert!(
        carols_log.iter().all(|(seq, event)| everything.get(seq) == Some(event)),
        "the same events as on the other clients"
    );
    let missing: Vec<Seq> = everything.keys().copied().filter(|seq| !carols_log.contains_key(seq)).collect();
    let joined = everything.keys().copied().find(|seq| carols_log.contains_key(seq)).expect("carol has events");
    let rejoined = carols_log.keys().copied().find(|seq| *seq > left).expect("carol has joined again");
    let hidden = (1..joined.0).chain(left.0 + 1..rejoined.0).map(Seq);
    assert_eq!(
        missing,
        hidden.collect::<Vec<_>>(),
        "carol was not a member before {joined}, and from {left} to {rejoined}"
    );
}
