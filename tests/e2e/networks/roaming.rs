//! A listener whose network changes, and no app reports it. `make bench WHAT=roaming` times it.

#![allow(clippy::unwrap_used, reason = "a test fails loudly")]

use rove_client::{Client, Conversation, Options, ServerAddress, StoreLocation, TraceEvent};
use rove_kit::relay::{AddressMapping, Rule};
use rove_protocol::ids::{Seq, WriterId};
use rove_protocol::message::Open;
use rove_protocol::registry::ALPN;
use rove_protocol::transport::Connection as _;
use rove_tests::network::Network;
use rove_tests::people::{PASSWORD, credentials};
use rove_tests::session::Session;
use rove_tests::talk::{say, texts, wait_for_events};
use rove_tests::{Server, answered, sign_up, skipped, until, within_timeout};

/// Returns whether a packet has a long header with a reserved version.
fn is_probe(packet: &[u8]) -> bool {
    packet[0] >= 0x80 && packet[1..5].iter().all(|byte| byte & 0x0f == 0x0a)
}

/// Bob posts, and Alice only listens.
struct Talk {
    hers: Conversation,
    his: Conversation,
    said: Vec<String>,
    last: Seq,
}

impl Talk {
    async fn start(alice: &Client, bob: &Client) -> Self {
        let id = alice.create_direct("bob").await.unwrap();
        let hers = alice.open_conversation(id).await.unwrap();
        let his = bob.open_conversation(id).await.unwrap();
        let mut talk = Self { hers, his, said: Vec::new(), last: Seq(0) };
        talk.say_five().await;
        talk.check().await;
        talk
    }

    async fn say_five(&mut self) {
        for _ in 0..5 {
            self.said.push(format!("message {}", self.said.len()));
            self.last = say(&self.his, self.said.last().unwrap()).await;
        }
    }

    /// Checks that Alice gets every message once, and in order.
    async fn check(&self) {
        wait_for_events(&self.hers, self.last).await;
        assert_eq!(texts(&self.hers).await, self.said);
    }
}

async fn alice_at(address: ServerAddress) -> Client {
    Client::sign_up(&address, "alice", PASSWORD, Options::new(StoreLocation::Memory)).await.unwrap()
}

fn count(client: &Client, is_it: impl Fn(&TraceEvent) -> bool) -> usize {
    client.trace().iter().filter(|entry| is_it(&entry.event)).count()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_library_follows_the_route_to_another_link() {
    let created = async {
        let network = Network::create()?;
        network.filter("", "").await.map(|()| network)
    };
    let Ok(network) = created.await.inspect_err(|why| skipped("a second link", why)) else { return };
    let dir = tempfile::tempdir().unwrap();
    let server = tokio::task::block_in_place(|| Server::builder(dir.path()).at(network.here.into()).start());
    let alice = network.inside.spawn(alice_at(server.address())).await.unwrap();
    let bob = sign_up(&server, "bob").await;
    let mut talk = Talk::start(&alice, &bob).await;
    // A slow start may have begun on a WebSocket.
    let is_on_quic =
        |event: &TraceEvent| matches!(event, TraceEvent::Connected { carrier: rove_client::Carrier::Quic, .. });
    until("a session over QUIC", async || count(&alice, is_on_quic) > 0).await;
    let reconnects = alice.stats().reconnects;

    // In the background the client does not look by itself, so only the system's report helps.
    for (moves, is_on_screen) in (1..).zip([true, false, true]) {
        alice.set_foreground(is_on_screen);
        network.move_to_new_link().await.unwrap();
        talk.say_five().await;
        talk.check().await;
        assert_eq!((alice.stats().rebinds, alice.stats().reconnects), (moves, reconnects), "{:#?}", alice.trace());
    }
    assert_eq!(count(&alice, |event| *event == TraceEvent::NetworkChanged), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_session_goes_on_when_a_nat_forgets_its_mapping() {
    let dir = tempfile::tempdir().unwrap();
    let server = tokio::task::block_in_place(|| Server::start(dir.path()));
    let nat = server.udp_relay(AddressMapping::PerClient);
    let alice = alice_at(server.address_through(&nat)).await;
    let bob = sign_up(&server, "bob").await;
    let mut talk = Talk::start(&alice, &bob).await;
    for _ in 0..3 {
        nat.forget();
        talk.say_five().await;
        talk.check().await;
    }
    assert_eq!((alice.stats().rebinds, alice.stats().reconnects), (0, 0), "{:#?}", alice.trace());
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_move_also_among_the_endpoints_of_many_cores() {
    let dir = tempfile::tempdir().unwrap();
    let server = tokio::task::block_in_place(|| Server::start_with(dir.path(), "cores = 8\n"));
    let nat = server.udp_relay(AddressMapping::PerClient);
    let alice = alice_at(server.address_through(&nat)).await;
    let bob = sign_up(&server, "bob").await;
    let mut talk = Talk::start(&alice, &bob).await;
    // If the address chose among the seven endpoints, six of seven moves would end the session.
    for _ in 0..4 {
        nat.forget();
        talk.say_five().await;
        talk.check().await;
    }
    assert_eq!(alice.stats().reconnects, 0, "{:#?}", alice.trace());
    if let Ok(threads) = std::fs::read_dir(format!("/proc/{}/task", server.pid())) {
        let names = threads.filter_map(|thread| std::fs::read_to_string(thread.ok()?.path().join("comm")).ok());
        assert!(names.filter(|name| name.trim() == "rove-sessions").count() >= 7);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_probe_finds_the_end_of_a_tunnel() {
    let dir = tempfile::tempdir().unwrap();
    let server = tokio::task::block_in_place(|| Server::start(dir.path()));
    let nat = server.udp_relay(AddressMapping::PerClient);
    let alice = alice_at(server.address_through(&nat)).await;
    let bob = sign_up(&server, "bob").await;
    let mut talk = Talk::start(&alice, &bob).await;
    nat.up.set(Rule::CUT);
    nat.forget();
    talk.say_five().await;
    until("the end of the session", async || count(&alice, |event| matches!(event, TraceEvent::Lost { .. })) > 0).await;
    // Otherwise a packet of an attempt may be the first one after the tunnel.
    nat.up.set(Rule { passes: is_probe, ..Rule::OPEN });
    let is_reachable = |event: &TraceEvent| matches!(event, TraceEvent::Reachable { .. });
    until("an answer to a probe", async || count(&alice, is_reachable) > 0).await;
    nat.up.set(Rule::OPEN);
    talk.check().await;
    assert_eq!(alice.stats().reconnects, 1, "{:#?}", alice.trace());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_server_keeps_sending_while_an_event_is_unacknowledged() {
    let dir = tempfile::tempdir().unwrap();
    let server = tokio::task::block_in_place(|| Server::start(dir.path()));
    let nat = server.udp_relay(AddressMapping::PerClient);
    let alice = credentials(&server, "alice").await;
    let bob = sign_up(&server, "bob").await;
    let id = bob.create_direct("alice").await.unwrap();
    let tls = rove_quic::client_tls(&server.address().trust, ALPN).unwrap();
    let session = answered("a session", async || Session::welcomed(nat.address, &tls, &alice).await.ok()).await;
    let mut stream = session.open(&Open::new(id, Seq(0), Seq(0), WriterId([1; 16]))).await.unwrap();
    stream.opened().await.unwrap();

    nat.up.set(Rule::CUT);
    say(&bob.open_conversation(id).await.unwrap(), "is anybody there?").await;
    for _ in 0..2 {
        let datagram = within_timeout("a datagram", session.connection.read_datagram()).await.unwrap();
        assert_eq!(datagram[..], [1, 126]);
    }
}
