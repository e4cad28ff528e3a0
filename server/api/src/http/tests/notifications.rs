//! Tests `/v1/notifications` without a network.

use futures::FutureExt as _;
use http_body_util::BodyExt as _;
use rove_core::command::{Actor, ConversationCommand, ConversationOutcome, Effect};
use rove_core::fanout::PullThreshold;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, PartitionId, PostNo, Seq, WriterId};
use rove_protocol::message::{Body as _, Post};
use rove_protocol::registry::{ContentType, EventKind, Role};
use rove_server_node::engine::EffectSink as _;
use rove_server_services::cluster::Why;

use super::*;
use crate::edge::{Feed, FeedItem};

const LONG: Duration = Duration::from_secs(30);

struct Events {
    body: Body,
    text: String,
    retries: Vec<u64>,
}

#[derive(Debug)]
struct Event {
    name: String,
    id: Option<String>,
    data: Value,
}

impl Events {
    async fn next(&mut self) -> Option<Event> {
        loop {
            while let Some((block, rest)) = self.text.split_once("\n\n") {
                let block = block.to_owned();
                let rest = rest.to_owned();
                self.text = rest;
                let field = |name: &str| {
                    block.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": ")).map(str::to_owned)
                };
                self.retries.extend(field("retry").map(|retry| retry.parse::<u64>().unwrap()));
                if let Some(name) = field("event") {
                    let data = serde_json::from_str(&field("data").unwrap()).unwrap();
                    return Some(Event { name, id: field("id"), data });
                }
            }
            let frame = tokio::time::timeout(LONG, self.body.frame()).await.expect("the stream must send something")?;
            self.text.push_str(std::str::from_utf8(&frame.unwrap().into_data().unwrap()).unwrap());
        }
    }

    /// Reads up to `synced`. Returns the notices before it, and its id.
    async fn synced(&mut self) -> (Vec<Value>, String) {
        let mut notices = Vec::new();
        loop {
            let event = self.next().await.expect("the stream must not end");
            match event.name.as_str() {
                "conversation" => {
                    assert_eq!(event.id, None, "an id here would skip later notices");
                    notices.push(event.data);
                }
                "synced" => return (notices, event.id.expect("synced has an id")),
                other => panic!("{other}: {}", event.data),
            }
        }
    }

    async fn end(&mut self) -> String {
        loop {
            let event = self.next().await.expect("the last event must be `end`");
            if event.name == "end" {
                assert!(!event.data["advice"].as_str().unwrap().is_empty());
                assert!(self.next().await.is_none() && !self.retries.is_empty());
                return event.data["reason"].as_str().unwrap().to_owned();
            }
        }
    }
}

impl Server {
    async fn events(&self, token: &str, last_id: Option<&str>) -> Events {
        self.try_events(token, last_id).await.expect("the token must be valid")
    }

    async fn try_events(&self, token: &str, last_id: Option<&str>) -> Option<Events> {
        let call = call(&Method::GET, "/v1/notifications").bearer(token);
        let call = last_id.into_iter().fold(call, |call, id| call.with("last-event-id", id));
        let response = self.router.clone().oneshot(call.request.body(Body::empty()).unwrap()).await.unwrap();
        if response.status() == StatusCode::UNAUTHORIZED {
            return None;
        }
        assert_eq!(response.status(), StatusCode::OK);
        assert_eq!(response.headers()[header::CONTENT_TYPE], "text/event-stream");
        Some(Events { body: response.into_body(), text: String::new(), retries: Vec::new() })
    }

    async fn act(&self, id: ConversationId, command: &ConversationCommand) -> ConversationOutcome {
        self.node.propose_conversation(self.node.partition_of(id), command).unwrap().await.unwrap()
    }

    async fn direct(&self, by: &Answer, peer: &Answer) -> ConversationId {
        let peer = actor(peer).account;
        let actor = actor(by);
        let id = ConversationId::direct(actor.account, peer);
        let made = self.act(id, &ConversationCommand::CreateDirect { actor, peer }).await;
        assert!(matches!(made, ConversationOutcome::Conversation(_)), "{made:?}");
        id
    }

    async fn post(&self, id: ConversationId, by: &Answer, number: u64, text: &str) -> MessageId {
        let post = Post {
            post_no: PostNo(number),
            kind: EventKind::Message,
            refers_to: Seq(0),
            content_type: ContentType::Text,
            crypto_epoch: 0,
            mentions: Vec::new().into(),
            body: text.as_bytes().to_vec().into(),
            extensions: Extensions::default(),
        };
        let actor = actor(by);
        let post = post.encode_body().into();
        let writer = WriterId(u128::from(actor.device.0).to_le_bytes());
        let posted = self.act(id, &ConversationCommand::Post { conversation: id, actor, writer, post }).await;
        let ConversationOutcome::Posted(posted) = posted else { panic!("{posted:?}") };
        posted.message_id
    }

    fn configure(&self, access_ms: u64, notifications: NotificationLimits) {
        let lifetimes = Lifetimes { access_ms, ..Lifetimes::default() };
        self.api.configure(ApiConfig { rate_limits: false, lifetimes, notifications, ..ApiConfig::default() });
    }
}

fn actor(answer: &Answer) -> Actor {
    let number = |name: &str| answer.body[name].as_u64().unwrap();
    Actor { account: AccountId(number("account")), device: DeviceId(number("device")) }
}

#[tokio::test]
async fn a_stream_sends_every_conversation_then_changed_ones() {
    let server = Server::start().await;
    server.configure(900_000, NotificationLimits { previews: true, ..NotificationLimits::default() });
    let alice = server.sign_up("alice").await;
    let bob = server.sign_up("bob").await;
    let id = server.direct(&bob, &alice).await;
    server.post(id, &bob, 1, "Are you there?").await;
    let mut events = server.events(alice.secret("access_token"), None).await;
    let (notices, _) = events.synced().await;
    let bobs = json!({ "account": bob.body["account"], "handle": "bob", "name": "" });
    let time_ms = notices[0]["time_ms"].clone();
    assert!(time_ms.as_u64().unwrap() > 0);
    let expected = json!({
        "conversation": id.to_string(), "kind": "Direct", "title": "", "peer": bobs, "head": 2, "read": 0, "unread": 1,
        "mentions": 0, "from": bobs, "time_ms": time_ms, "preview": "Are you there?", "muted": false, "member": true,
    });
    assert_eq!(notices, [expected]);

    let account = actor(&alice).account;
    server.act(id, &ConversationCommand::MarkRead { conversation: id, account, read: Seq(2) }).await;
    let (notices, _) = events.synced().await;
    assert_eq!((&notices[0]["read"], &notices[0]["unread"]), (&json!(2), &json!(0)), "read on another device");
    // Too large for an inbox entry.
    server.post(id, &bob, 2, &"x".repeat(5_000)).await;
    let (notices, _) = events.synced().await;
    assert_eq!((&notices[0]["from"], notices[0]["preview"].as_str().unwrap().len()), (&bobs, 140));
}

#[tokio::test]
async fn rove_7_8_3_an_unknown_id_gets_all_conversations() {
    let server = Server::start().await;
    let alice = server.sign_up("alice").await;
    let bob = server.sign_up("bob").await;
    server.direct(&bob, &alice).await;
    let (_, bobs_id) = server.events(bob.secret("access_token"), None).await.synced().await;
    for id in ["17", "", "not an id", &bobs_id] {
        let (notices, _) = server.events(alice.secret("access_token"), Some(id)).await.synced().await;
        assert_eq!(notices.len(), 1, "{id:?}");
    }
}

#[tokio::test]
async fn rove_7_8_4_a_stream_ends_when_its_token_expires() {
    let server = Server::start().await;
    server.sign_up("alice").await;
    server.configure(500, NotificationLimits::default());
    let mut events = loop {
        let alice = server.log_in("alice", PASSWORD).await;
        // On a slow machine, the token may expire before it is used.
        if let Some(events) = server.try_events(alice.secret("access_token"), None).await {
            break events;
        }
    };
    assert_eq!(events.end().await, "token_expired");
}

#[tokio::test]
async fn rove_7_8_4_a_stream_ends_when_its_device_is_revoked() {
    let server = Server::start().await;
    let phone = server.sign_up("alice").await;
    let laptop = server.log_in("alice", PASSWORD).await;
    let mut events = server.events(phone.secret("access_token"), None).await;
    let mut others = server.events(laptop.secret("access_token"), None).await;
    events.synced().await;
    others.synced().await;
    let log_out = call(&Method::POST, "/v1/log-out").bearer(phone.secret("access_token"));
    assert_eq!(server.answer(log_out).await.status, StatusCode::NO_CONTENT);
    assert_eq!(events.end().await, "revoked");
    let bob = server.sign_up("bob").await;
    server.direct(&bob, &laptop).await;
    assert_eq!(others.synced().await.0.len(), 1);
}

#[tokio::test]
async fn a_stream_continues_when_the_state_is_replaced() {
    let server = Server::start().await;
    let alice = server.sign_up("alice").await;
    let bob = server.sign_up("bob").await;
    let mut events = server.events(alice.secret("access_token"), None).await;
    events.synced().await;
    server.hub.reset(PartitionId(1), 0);
    server.direct(&bob, &alice).await;
    // The reset alone may have caused a batch without notices.
    while events.synced().await.0.is_empty() {}
}

#[tokio::test]
async fn rove_7_8_5_a_draining_or_full_node_answers_200_with_a_delay() {
    let server = Server::start().await;
    let alice = server.sign_up("alice").await;
    let token = alice.secret("access_token");
    let mut open = server.events(token, None).await;
    open.synced().await;
    server.configure(900_000, NotificationLimits { streams: 1, previews: false });
    let mut refused = server.events(token, None).await;
    assert_eq!(refused.end().await, "busy");
    assert!((1_000..5_000).contains(refused.retries.last().unwrap()), "{:?}", refused.retries);

    server.leaving.ask_to_drain(Duration::from_secs(1));
    assert_eq!(open.end().await, "going_away");
    assert_eq!(server.events(token, None).await.end().await, "going_away");
    server.leaving.stop_asking(Why::Drain);
    server.events(token, None).await.synced().await;
    let metrics = server.answer(call(&Method::GET, "/metrics")).await.text;
    for line in [
        "rove_http_requests_total{route=\"/v1/notifications\",status=\"200\"} 4\n",
        "rove_notification_streams 0\n",
        "rove_notification_streams_refused_total 1\n",
    ] {
        assert!(metrics.contains(line), "no {line} in {metrics}");
    }
}

#[tokio::test]
async fn the_removal_from_a_group_is_sent_only_once() {
    let server = Server::start().await;
    let alice = server.sign_up("alice").await;
    let bob = server.sign_up("bob").await;
    let owner = actor(&bob);
    let member = actor(&alice);
    let id = ConversationId::group(owner.account, [1; 16]);
    let members = vec![(member.account, Role::Member)];
    let made = ConversationCommand::CreateGroup { actor: owner, nonce: [1; 16], title: "Lunch".to_owned(), members };
    server.act(id, &made).await;
    let mut events = server.events(alice.secret("access_token"), None).await;
    let (notices, before) = events.synced().await;
    assert_eq!((&notices[0]["title"], &notices[0]["member"]), (&json!("Lunch"), &json!(true)));
    let changes = vec![(member.account, Role::None)];
    server.act(id, &ConversationCommand::ChangeMembers { actor: owner, conversation: id, changes }).await;
    let (notices, after) = events.synced().await;
    assert_eq!(notices[0]["member"], false);
    server.post(id, &bob, 1, "He is gone").await;
    for (last_id, expected) in [(Some(before.as_str()), 1), (Some(&after), 0), (None, 0)] {
        let (notices, _) = server.events(alice.secret("access_token"), last_id).await.synced().await;
        assert_eq!(notices.len(), expected, "{notices:?}");
    }
}

#[tokio::test]
async fn a_removal_is_sent_although_a_later_post_is_not_published_yet() {
    let server = Server::start().await;
    let alice = server.sign_up("alice").await;
    let bob = server.sign_up("bob").await;
    let owner = actor(&bob);
    let member = actor(&alice);
    let id = ConversationId::group(owner.account, [1; 16]);
    let members = vec![(member.account, Role::Member)];
    let changes = vec![(member.account, Role::None)];
    server
        .act(id, &ConversationCommand::CreateGroup { actor: owner, nonce: [1; 16], title: String::new(), members })
        .await;
    server.act(id, &ConversationCommand::ChangeMembers { actor: owner, conversation: id, changes }).await;
    let posts = [server.post(id, &bob, 1, "She is gone").await, server.post(id, &bob, 2, "For good").await];

    // The node does not know this hub, so the test decides what is published.
    let partitions = server.node.partitions();
    let pull = PullThreshold::default();
    let hub = Hub::new(&HubConfig { partitions, heartbeat: LONG, pull, refusals: Arc::default() });
    let publish = |changed| hub.publish(server.node.partition_of(id), &[Effect::Shared { conversation: id, changed }]);
    let Ok(mut feed) = Feed::open(&hub, &server.node, member, None, false, 1) else { panic!("there is room") };
    publish(posts[0]);
    let mut next = std::pin::pin!(feed.next());
    assert!(next.as_mut().now_or_never().is_none());
    publish(posts[1]);
    assert!(matches!(next.await, Ok(Some(FeedItem::Notices(notices, _))) if !notices[0].is_member()));
}
