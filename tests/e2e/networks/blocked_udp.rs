//! Clients behind a firewall that blocks UDP. Alice is behind it, and Bob is not.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::print_stderr,
    reason = "a test fails loudly, and prints times"
)]

use std::time::{Duration, Instant};

use rove_client::{
    Carrier, Client, ConnectionState, Conversation, Error, Notice, Notifications, Options, PasswordChange,
    ServerAddress, StoreLocation, TraceEvent,
};
use rove_tests::network::Network;
use rove_tests::people::PASSWORD;
use rove_tests::talk::{Posting, say, wait_for_events};
use rove_tests::{Server, sign_up, skipped, until, within_timeout};
use tempfile::TempDir;

/// The rules for outgoing and for incoming packets.
type Firewall = (&'static str, &'static str);

const OPEN: Firewall = ("", "");
const DROPPED: Firewall = ("meta l4proto udp drop", "meta l4proto udp drop");
const REJECTED: Firewall = ("meta l4proto udp reject", "meta l4proto udp drop");
/// Matches a short header, which QUIC uses after the handshake.
const SHORT_HEADER: &str = "meta l4proto udp @th,64,1 0 drop";
const AFTER_HANDSHAKE: Firewall = (SHORT_HEADER, SHORT_HEADER);
/// The server would receive a `Hello` and replace the session, but its `Welcome` would be lost.
const ANSWERS_AFTER_HANDSHAKE: Firewall = ("", SHORT_HEADER);

struct World {
    network: Network,
    server: Server,
    bob: Client,
    dir: TempDir,
}

impl World {
    /// Returns `None` if this machine allows no namespace or no firewall.
    async fn start(firewall: Firewall) -> Option<Self> {
        let filtered = async {
            let network = Network::create()?;
            network.filter(OPEN.0, OPEN.1).await.map(|()| network)
        };
        let network = filtered.await.inspect_err(|why| skipped("clients behind a firewall", why)).ok()?;
        let dir = tempfile::tempdir().unwrap();
        let server = tokio::task::block_in_place(|| Server::builder(dir.path()).at(network.here.into()).start());
        let world = Self { network, bob: sign_up(&server, "bob").await, server, dir };
        world.set(firewall).await;
        Some(world)
    }

    async fn set(&self, (outgoing, incoming): Firewall) {
        self.network.filter(outgoing, incoming).await.unwrap();
    }

    /// Runs `work` behind the firewall. A client that it creates stays there.
    async fn inside<T: Send + 'static>(&self, work: impl Future<Output = T> + Send + 'static) -> T {
        within_timeout("a call behind the firewall", self.network.inside.spawn(work)).await.unwrap()
    }

    fn options(&self) -> Options {
        let store = StoreLocation::File(self.dir.path().join("alice.db"));
        Options { quic_retry: Duration::from_secs(1), ..Options::new(store) }
    }

    async fn alice(&self) -> Client {
        let address = self.server.address();
        let options = self.options();
        self.inside(async move { Client::sign_up(&address, "alice", PASSWORD, options).await }).await.unwrap()
    }

    /// Returns the direct conversation, as Alice and as Bob see it.
    async fn direct(&self, alice: &Client) -> (Conversation, Conversation) {
        let id = alice.create_direct("bob").await.unwrap();
        (alice.open_conversation(id).await.unwrap(), self.bob.open_conversation(id).await.unwrap())
    }
}

async fn is_on(client: &Client, wanted: Carrier) {
    let mut state = client.state();
    let is_it = |state: &_| matches!(state, ConnectionState::Connected { carrier, .. } if *carrier == wanted);
    within_timeout(&format!("a session over {wanted}"), state.wait_for(is_it)).await.unwrap();
}

/// Returns the events since the first session over a WebSocket.
fn since_websocket(client: &Client) -> Vec<TraceEvent> {
    let events = client.trace().into_iter().map(|entry| entry.event);
    events.skip_while(|event| !matches!(event, TraceEvent::Connected { carrier: Carrier::WebSocket, .. })).collect()
}

async fn a_try_of_quic_fails(client: &Client) {
    let has_failed = |event: &TraceEvent| matches!(event, TraceEvent::Failed { carrier: Carrier::Quic, .. });
    until("a failed try of QUIC", async || since_websocket(client).iter().any(has_failed)).await;
}

/// Alice signs up and chats behind the firewall. It opens while both post.
async fn chat_and_return_to_quic(name: &str, firewall: Firewall) {
    let Some(world) = World::start(firewall).await else { return };
    let began = Instant::now();
    let alice = world.alice().await;
    let signed_up = began.elapsed();
    let (hers, his) = world.direct(&alice).await;
    let posting = Posting::start(&[&hers, &his], 4);
    let has_arrived = async || rove_tests::talk::texts(&his).await.iter().any(|text| text == "person 0 0");
    until("the first message", has_arrived).await;
    eprintln!("UDP {name}: signed up after {signed_up:.2?}, first message after {:.2?}", began.elapsed());
    is_on(&alice, Carrier::WebSocket).await;

    a_try_of_quic_fails(&alice).await;
    let events = since_websocket(&alice);
    assert!(!events.iter().any(|event| matches!(event, TraceEvent::Lost { .. })), "{events:#?}");
    world.set(OPEN).await;
    let tries = |events: &[TraceEvent]| {
        events.iter().filter(|event| matches!(event, TraceEvent::Connecting { carrier: Carrier::Quic, .. })).count()
    };
    let before = tries(&since_websocket(&alice));
    is_on(&alice, Carrier::Quic).await;
    let events = since_websocket(&alice);
    assert!(tries(&events) <= before + 1, "{events:#?}");
    posting.progress(50).await;
    posting.check_everything().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_chats_while_udp_is_dropped_and_returns_to_quic() {
    chat_and_return_to_quic("dropped", DROPPED).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_chats_while_udp_is_rejected_and_returns_to_quic() {
    chat_and_return_to_quic("rejected", REJECTED).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_chats_while_udp_ends_after_the_handshake() {
    chat_and_return_to_quic("dropped after the handshake", AFTER_HANDSHAKE).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_chats_while_only_answers_end_after_the_handshake() {
    chat_and_return_to_quic("answers dropped after the handshake", ANSWERS_AFTER_HANDSHAKE).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_lost_when_udp_ends_in_the_middle_of_a_session() {
    let Some(world) = World::start(OPEN).await else { return };
    let alice = world.alice().await;
    let (hers, his) = world.direct(&alice).await;
    let posting = Posting::start(&[&hers, &his], 4);
    is_on(&alice, Carrier::Quic).await;
    posting.progress(20).await;
    world.set(DROPPED).await;
    let began = Instant::now();
    is_on(&alice, Carrier::WebSocket).await;
    eprintln!("UDP dropped during a session: on a WebSocket after {:.2?}", began.elapsed());
    posting.progress(50).await;

    let sessions = alice.stats().reconnects;
    alice.network_changed(None).unwrap();
    until("a new WebSocket", async || alice.stats().reconnects > sessions).await;
    posting.progress(50).await;

    world.set(OPEN).await;
    alice.network_changed(None).unwrap();
    is_on(&alice, Carrier::Quic).await;
    posting.progress(50).await;
    posting.check_everything().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_network_without_udp_is_remembered_after_a_restart() {
    let Some(world) = World::start(DROPPED).await else { return };
    let alice = world.alice().await;
    a_try_of_quic_fails(&alice).await;
    alice.close().await;

    let alice = world.inside(Client::open(world.options())).await.unwrap();
    let trace = alice.trace();
    assert!(matches!(trace[1].event, TraceEvent::Connecting { carrier: Carrier::WebSocket, .. }), "{trace:#?}");
    assert_eq!(trace[0].time_ms, trace[1].time_ms, "both attempts begin in one step");
    alice.pause().await.unwrap();
    let resumed = alice.clone();
    world.inside(async move { resumed.resume().await }).await.unwrap();
    is_on(&alice, Carrier::WebSocket).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_http_api_works_without_udp() {
    let Some(world) = World::start(DROPPED).await else { return };
    let alice = world.alice().await;
    let (hers, his) = world.direct(&alice).await;
    let seq = say(&his, "noon?").await;
    wait_for_events(&hers, seq).await;

    let new_password = format!("{PASSWORD} staple");
    let change =
        PasswordChange { password: PASSWORD.to_owned(), new_password: new_password.clone(), log_out_others: false };
    alice.change_password(change).await.unwrap();
    let address = world.server.address();
    let store = StoreLocation::File(world.dir.path().join("tablet.db"));
    let options = Options::new(store);
    let log_in = options.clone();
    let tablet = world.inside(async move { Client::log_in(&address, "alice", &new_password, log_in).await });
    tablet.await.unwrap().close().await;
    assert_eq!(alice.devices().await.unwrap().len(), 2);
    assert!(alice.export(None).await.unwrap().lines.contains("alice"));

    let notice = world.inside(async move {
        let mut notifications = Notifications::open(options, None).await.unwrap();
        loop {
            if let Notice::Conversation(notice) = notifications.next().await.unwrap() {
                return notice;
            }
        }
    });
    assert_eq!(notice.await.head, seq);
    assert!(alice.log_out().await.unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_pin_is_refused_over_tcp_too() {
    let Some(world) = World::start(DROPPED).await else { return };
    let address = ServerAddress::pinned(world.network.here.to_string(), world.server.quic.port(), vec![[0; 32]]);
    let options = world.options();
    let refused = world.inside(async move { Client::sign_up(&address, "alice", PASSWORD, options).await }).await;
    assert!(matches!(&refused, Err(Error::Tls(why)) if why.to_string().contains("pin")), "{refused:?}");
}
