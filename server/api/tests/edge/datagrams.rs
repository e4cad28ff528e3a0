//! Tests of datagrams: presence, heartbeats and typing.

use std::collections::BTreeMap;

use rove_protocol::frame::datagram_frames;
use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{
    AccountRef, Body as _, DatagramDown, Heartbeat, InboxDown, Message as _, PresenceItem, Suspend, Typing, Watch,
};
use rove_protocol::registry::{ClientState, ErrorCode, Method, PresenceStatus, Role, StreamType};
use rove_protocol::transport::Connection as _;

use crate::support::{Client, Stream, User, World, closed, hello, soon};

/// Returns the last frame of the next datagram. A presence datagram begins with a frame that names
/// the version it continues.
async fn datagram(client: &Client) -> DatagramDown {
    let datagram = soon("a datagram", client.connection.read_datagram()).await.unwrap();
    let frame = datagram_frames(datagram).unwrap().pop().unwrap();
    DatagramDown::decode(frame).unwrap().unwrap()
}

async fn wait_presence(client: &Client, account: AccountId, status: PresenceStatus, hidden: AccountId) {
    loop {
        if let DatagramDown::Presence(presence) = datagram(client).await {
            // They share no conversation.
            let shown = |item: &PresenceItem| item.status != PresenceStatus::Offline || item.last_seen_ms != 0;
            assert!(!presence.items.iter().any(|item| item.account == hidden && shown(item)));
            if presence.items.iter().any(|item| item.account == account && item.status == status) {
                return;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn presence_goes_to_those_who_share_a_conversation_and_typing_to_members() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let carol = world.user("carol").await;
    let mut a = world.session(&alice).await;
    let conversation = a.direct(bob.account).await.conversation;
    let accounts: Vec<_> = [bob.account, carol.account].map(|account| AccountRef { account }).to_vec();
    let watch = Watch { accounts: accounts.into() };
    assert_eq!(a.ask(Method::Watch, watch.encode_body()).await.code, ErrorCode::None);
    let _c = world.session(&carol).await;
    let mut b = world.session(&bob).await;
    wait_presence(&a, bob.account, PresenceStatus::Online, carol.account).await;

    a.connection.send_datagram(Heartbeat { number: 4, inbox_version: 0, presence_version: 0 }.to_frame().into());
    loop {
        if let DatagramDown::HeartbeatAck(ack) = datagram(&a).await {
            assert_eq!(ack.number, 4);
            break;
        }
    }
    let typing = Typing { conversation, account: AccountId(0), typing: true };
    b.connection.send_datagram(typing.to_frame().into());
    loop {
        if let DatagramDown::Typing(typing) = datagram(&a).await {
            assert_eq!(typing.account, bob.account);
            break;
        }
    }
    b.control.send(&Suspend { state: ClientState::Leaving }).await;
    wait_presence(&a, bob.account, PresenceStatus::Offline, carol.account).await;
    let online = world.hub.online();
    // A heartbeat that was in flight when Bob left.
    b.connection.send_datagram(Heartbeat { number: 5, inbox_version: 0, presence_version: 0 }.to_frame().into());
    while !matches!(datagram(&b).await, DatagramDown::HeartbeatAck(ack) if ack.number == 5) {}
    assert_eq!(world.hub.online(), online, "a late heartbeat must not make him online");
    world.stop().await;
}

#[derive(Default)]
struct Watcher {
    online: BTreeMap<AccountId, bool>,
    version: u64,
}

impl Watcher {
    /// Waits for a datagram with presence, and handles it or drops it as lost.
    async fn next(&mut self, client: &Client, lost: bool) {
        loop {
            let datagram = soon("a datagram", client.connection.read_datagram()).await.unwrap();
            let mut any = false;
            let mut continues = true;
            for frame in datagram_frames(datagram).unwrap() {
                let Some(DatagramDown::Presence(presence)) = DatagramDown::decode(frame).unwrap() else { continue };
                any = true;
                if lost {
                    continue;
                }
                if presence.items.is_empty() {
                    continues = presence.version <= self.version;
                } else if continues {
                    self.version = self.version.max(presence.version);
                }
                self.online
                    .extend(presence.items.iter().map(|item| (item.account, item.status == PresenceStatus::Online)));
            }
            if any {
                return;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rove_3_6_6_the_presence_of_a_lost_datagram_is_sent_again() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let carol = world.user("carol").await;
    let mut a = world.session(&alice).await;
    a.group(&[bob.account, carol.account]).await;
    let accounts: Vec<_> = [bob.account, carol.account].map(|account| AccountRef { account }).to_vec();
    assert_eq!(a.ask(Method::Watch, Watch { accounts: accounts.into() }.encode_body()).await.code, ErrorCode::None);
    let mut watcher = Watcher::default();
    watcher.next(&a, false).await;
    assert_eq!(watcher.online, BTreeMap::from([(bob.account, false), (carol.account, false)]));

    let _b = world.session(&bob).await;
    watcher.next(&a, true).await;
    let _c = world.session(&carol).await;
    watcher.next(&a, false).await;
    assert_eq!(watcher.online, BTreeMap::from([(bob.account, false), (carol.account, true)]));

    // The heartbeat names the last version before the gap. Everything after it is sent again.
    let heartbeat = |version| Heartbeat { number: 1, inbox_version: 0, presence_version: version };
    a.connection.send_datagram(heartbeat(watcher.version).to_frame().into());
    watcher.next(&a, false).await;
    assert_eq!(watcher.online, BTreeMap::from([(bob.account, true), (carol.account, true)]));
    a.connection.send_datagram(heartbeat(watcher.version).to_frame().into());
    match datagram(&a).await {
        DatagramDown::HeartbeatAck(ack) => assert_eq!(ack.presence_version, watcher.version),
        other => panic!("{other:?}"),
    }
    world.stop().await;
}

/// Returns the typing that arrives before a heartbeat is acknowledged. Datagrams of a connection
/// are handled and sent in order.
async fn acknowledged(client: &Client, number: u64) -> Vec<Typing> {
    client.connection.send_datagram(Heartbeat { number, inbox_version: 0, presence_version: 0 }.to_frame().into());
    let mut typing = Vec::new();
    loop {
        match datagram(client).await {
            DatagramDown::HeartbeatAck(ack) if ack.number == number => return typing,
            DatagramDown::Typing(notice) => typing.push(notice),
            DatagramDown::HeartbeatAck(_) | DatagramDown::Presence(_) | DatagramDown::Signal(_) => {}
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rove_3_6_3_no_datagram_has_an_effect_before_hello() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let conversation = a.direct(bob.account).await.conversation;
    let watch = Watch { accounts: vec![AccountRef { account: bob.account }].into() };
    assert_eq!(a.ask(Method::Watch, watch.encode_body()).await.code, ErrorCode::None);

    // Bob's device with a wrong secret. The datagrams arrive before `Hello` is checked.
    let connection = world.dial().await;
    for number in 1..=4 {
        connection.send_datagram(Heartbeat { number, inbox_version: 0, presence_version: 0 }.to_frame().into());
        let typing = Typing { conversation, account: bob.account, typing: true };
        connection.send_datagram(typing.to_frame().into());
    }
    let mut control = Stream::open(&connection, StreamType::Control).await;
    control.send(&hello(&User { secret: [1; 32], ..bob.clone() }, ClientState::Foreground)).await;
    assert_eq!(closed(&connection).await, ErrorCode::Unauthenticated);
    let answered = soon("the datagrams sent before the close", connection.read_datagram()).await;
    assert!(answered.is_err(), "a heartbeat was answered: {answered:?}");
    let taken = world.hub.stats().datagrams.get();
    assert_eq!((taken, world.hub.online()), (0, 1), "and Alice is the only one online");
    assert_eq!(acknowledged(&a, 1).await, [], "no typing before authentication");

    // They have an effect once Bob is authenticated.
    let b = world.session(&bob).await;
    assert_eq!(acknowledged(&b, 9).await, []);
    wait_presence(&a, bob.account, PresenceStatus::Online, AccountId(0)).await;
    world.stop().await;
}

async fn reached(inbox: &mut Stream, head: u64) {
    while inbox.line().await.head < Seq(head) {}
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rove_3_6_4_typing_goes_to_the_other_members_of_small_conversations() {
    let world = World::start().await;
    let mut members = Vec::new();
    for number in 0..limits::TYPING_MEMBERS {
        members.push(world.user(&format!("member-{number}")).await.account);
    }
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let carol = world.user("carol").await;
    let mut a = world.session(&alice).await;
    let b = world.session(&bob).await;
    let c = world.session(&carol).await;
    let types = |from: &Client, conversation, account| {
        from.connection.send_datagram(Typing { conversation, account, typing: true }.to_frame().into());
    };
    // Bob's inbox shows when a change has been applied.
    let mut inbox = b.inbox().await;
    assert!(matches!(inbox.inbox().await, InboxDown::InboxSynced(_)));
    let group = a.group(&[bob.account]).await;
    reached(&mut inbox, 1).await;

    types(&a, group, carol.account);
    assert_eq!(acknowledged(&a, 1).await, [], "not sent back to the sender");
    let received = acknowledged(&b, 1).await;
    assert_eq!(
        received,
        [Typing { conversation: group, account: alice.account, typing: true }],
        "the server sets the account"
    );
    assert_eq!(acknowledged(&c, 1).await, [], "sent to members only");

    types(&c, group, alice.account);
    assert_eq!(acknowledged(&c, 2).await, []);
    assert_eq!(acknowledged(&b, 2).await, [], "accepted from members only");

    a.change(group, bob.account, Role::ReadOnly).await;
    reached(&mut inbox, 2).await;
    types(&b, group, bob.account);
    assert_eq!(acknowledged(&b, 3).await, []);
    assert_eq!(acknowledged(&a, 2).await, [], "a read-only member cannot send typing");

    // First the largest group that still gets typing, then one more member.
    a.change(group, bob.account, Role::Member).await;
    let (fit, one_more) = members.split_at(limits::TYPING_MEMBERS as usize - 2);
    for account in fit {
        a.change(group, *account, Role::Member).await;
    }
    reached(&mut inbox, 3 + fit.len() as u64).await;
    types(&a, group, alice.account);
    assert_eq!(acknowledged(&a, 3).await, []);
    assert_eq!(acknowledged(&b, 4).await.len(), 1);
    a.change(group, one_more[0], Role::Member).await;
    reached(&mut inbox, 4 + fit.len() as u64).await;
    types(&a, group, alice.account);
    assert_eq!(acknowledged(&a, 4).await, []);
    assert_eq!(acknowledged(&b, 5).await, [], "no typing in larger conversations");
    world.stop().await;
}

/// Sends heartbeats that are quiet or not. Returns whether the last quiet one has got an answer.
async fn answers_quiet(client: &Client, quiet: &[bool], inbox_version: u64) -> bool {
    for (number, is_quiet) in (1..).zip(quiet.iter().chain([&false])) {
        let heartbeat = Heartbeat { number, inbox_version, presence_version: 0 };
        let frame = if *is_quiet { heartbeat.to_quiet_frame() } else { heartbeat.to_frame() };
        client.connection.send_datagram(frame.into());
    }
    let mut answered = Vec::new();
    while answered.last() != Some(&(quiet.len() as u64 + 1)) {
        if let DatagramDown::HeartbeatAck(ack) = datagram(client).await {
            answered.push(ack.number);
        }
    }
    answered.contains(&(quiet.len() as u64))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rove_3_6_8_a_quiet_heartbeat_is_answered_only_with_news() {
    let world = World::start().await;
    let a = world.session(&world.user("alice").await).await;
    // A probe of QUIC between two heartbeats counts as news.
    soon("no answer", async { while answers_quiet(&a, &[false, true], 0).await {} }).await;
    assert!(answers_quiet(&a, &[true], 1).await, "the versions differ");
    world.endpoint.rebind(std::net::UdpSocket::bind("127.0.0.1:0").unwrap()).unwrap();
    assert!(answers_quiet(&a, &[true], 0).await, "the address is new");
    world.stop().await;
}
