//! Three nodes fail, and so does the receiver. The webhook and the cursor must still equal the log.

use std::collections::BTreeMap;

use rove_client::ids::Seq;
use rove_client::{Client, Conversation, Outcome};
use rove_core::apply_version::ApplyVersions;
use rove_protocol::registry::ErrorCode;
use rove_push_fakes::Fault;
use rove_tests::api::Api;
use rove_tests::talk::texts;
use rove_tests::{Cluster, Server, until, within_timeout};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::sync::watch;
use tokio::task::{JoinSet, block_in_place};

use super::App;
use super::events::{DAY, Poller, gaps, lag, open, received, settled, status};
use super::receiver::{BANNED, Receiver};

/// The rides that begin while a node fails.
const RIDES: usize = 4;

/// Returns the requests that begin a ride.
fn requests(ride: usize) -> [(String, Value); 3] {
    let members = json!({ "members": { "ria": "member", format!("driver-{ride}"): "member" }, "share_history": true });
    [
        (format!("PUT users/driver-{ride}"), json!({})),
        (format!("PUT conversations/ride-{ride}"), members),
        (format!("POST conversations/ride-{ride}/messages"), json!({ "text": format!("ride-{ride}") })),
    ]
}

/// Returns the seq, the id and the text of each event, in the order of arrival.
fn by_conversation(events: &[Value]) -> BTreeMap<String, Vec<Value>> {
    let mut all = BTreeMap::<_, Vec<_>>::new();
    for event in events {
        all.entry(event["conversation"].as_str().unwrap().to_owned()).or_default().push(json!([
            event["seq"],
            event["id"],
            event["text"]
        ]));
    }
    all
}

struct World {
    cluster: Cluster,
    app: App,
    receiver: Receiver,
    poller: Poller,
    lobby: Conversation,
    /// The texts that the check has allowed in the lobby.
    allowed: Vec<String>,
    rides: usize,
    _ria: Client,
    _dir: TempDir,
}

impl World {
    async fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let receiver = Receiver::start().await;
        let keys = format!("partitions = 3\n{}", receiver.config(dir.path()));
        let cluster = block_in_place(|| Cluster::start_with(dir.path(), 3, &keys));
        let app = App::create(cluster.node(1), "rides");
        let server = cluster.node(2);
        receiver.hook(server, "events", "rides", &[]);
        receiver.hook(server, "check", "rides", &[]);
        let ria = app.client(server, "ria").await;
        let lobby = json!({ "members": { "ria": "member" }, "share_history": true });
        let lobby = open(&ria, &app.must(server, "PUT conversations/lobby", lobby).await).await;
        Self {
            cluster,
            app,
            receiver,
            poller: Poller::default(),
            lobby,
            allowed: Vec::new(),
            rides: 0,
            _ria: ria,
            _dir: dir,
        }
    }

    /// Sends the requests of the next rides once. Returns after some answers, while others are due.
    async fn begin_rides(&self, server: &Server) -> JoinSet<()> {
        let mut tasks = JoinSet::new();
        let answers = watch::Sender::new(0);
        for ride in self.rides..self.rides + RIDES {
            let address = server.quic;
            let trust = server.address().trust;
            let key = self.app.key.clone();
            let answers = answers.clone();
            tasks.spawn(async move {
                let mut api = Api::connect(address, &trust).await.unwrap();
                (api.token, api.idempotency_key) = (Some(key), Some(ride.to_string()));
                for (line, body) in requests(ride) {
                    let (method, path) = line.split_once(' ').unwrap();
                    _ = api.ask(method.parse().unwrap(), &format!("/v1/app/{path}"), body.to_string().into()).await;
                    answers.send_modify(|count| *count += 1);
                }
            });
        }
        let wanted = 1 + (self.rides + 7) % (3 * RIDES - 1);
        within_timeout("some answers", answers.subscribe().wait_for(|count| *count >= wanted)).await.unwrap();
        tasks
    }

    async fn complete_rides(&mut self, node: u64) {
        for ride in self.rides..self.rides + RIDES {
            for (line, body) in requests(ride) {
                let (status, answer) =
                    self.app.call_with(self.cluster.node(node), &line, &ride.to_string(), body).await;
                assert!(status / 100 == 2, "{line}: {status} {answer}");
            }
        }
        self.rides += RIDES;
    }

    /// Stops a node during posts and requests, and starts it again.
    async fn round(&mut self, node: u64, faults: &[Fault], stop: fn(&mut Server), start: fn(&mut Server)) {
        for fault in faults {
            self.receiver.server.next(fault.clone());
        }
        let _interrupted = self.begin_rides(self.cluster.node(node)).await;
        let mut posts = Vec::new();
        for (word, number) in ["hello", BANNED, "bye"].repeat(3).into_iter().zip(0..) {
            let text = format!("{word} {} {number}", self.rides);
            posts.push((self.lobby.post(&text).await.unwrap(), text));
        }
        block_in_place(|| stop(self.cluster.node_mut(node)));
        self.complete_rides(node % 3 + 1).await;
        self.poller.read(&self.app, self.cluster.node(node % 3 + 1)).await;
        block_in_place(|| start(self.cluster.node_mut(node)));
        self.poller.read(&self.app, self.cluster.node(node)).await;
        for (post, text) in posts {
            match within_timeout("the outcome of a post", post.outcome()).await.unwrap() {
                Outcome::Posted { .. } if !text.contains(BANNED) => self.allowed.push(text),
                Outcome::Refused(ErrorCode::Forbidden) if text.contains(BANNED) => {}
                outcome => panic!("{text}: {outcome:?}"),
            }
        }
    }

    async fn compare_with_the_log(mut self) {
        let app = &self.app;
        let server = self.cluster.node(3);
        let mut log = BTreeMap::new();
        let reader = app.client(server, "ria").await;
        let (users, conversations) = tokio::join!(
            app.must(server, "GET users", Value::Null),
            app.must(server, "GET conversations", Value::Null)
        );
        let conversations = conversations["conversations"].as_array().unwrap();
        assert_eq!([users["users"].as_array().unwrap().len(), conversations.len()], [self.rides + 1; 2]);
        for described in conversations {
            let key = described["key"].as_str().unwrap().to_owned();
            let chat = open(&reader, described).await;
            assert_eq!(texts(&chat).await, if key == "lobby" { self.allowed.clone() } else { vec![key.clone()] });
            let events = chat.events_after(Seq(0), 1_000).await.unwrap();
            let rows = events.iter().map(|one| {
                let text = if one.event.kind.is_posted() { one.text() } else { None };
                json!([one.seq.0, one.event.message_id.to_string(), text])
            });
            log.insert(key, rows.collect::<Vec<_>>());
        }
        self.poller.read(app, server).await;
        assert_eq!(by_conversation(&self.poller.events), log);
        assert_eq!(by_conversation(&received(&self.receiver, self.poller.events.len()).await), log);
        assert!(gaps(&self.receiver).is_empty());
        assert!(!json!(self.receiver.calls("events")).to_string().contains(BANNED));
        settled(self.cluster.node(1)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_event_is_missed_after_kills_and_six_days_without_a_receiver() {
    let mut world = World::start().await;
    world.round(2, &[status(500), Fault::Silence, Fault::Hangup], Server::kill, Server::restart).await;
    world.receiver.server.always(Some(status(404)));
    world.complete_rides(1).await;
    assert!(lag(world.cluster.node(3))["waiting"].as_u64() > Some(0));
    world.cluster.kill_all();
    let requests = world.receiver.server.requests();
    block_in_place(|| world.cluster.restart_all_with_clock_ahead(6 * DAY));
    until("a call after six days", async || world.receiver.server.requests() > requests).await;
    world.receiver.server.always(None);
    world.compare_with_the_log().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_event_is_missed_during_many_kills_and_a_rolling_upgrade() {
    let mut world = World::start().await;
    let faults =
        [status(500), Fault::Silence, status(404), Fault::Hangup, status(410), status(429), status(413), status(302)];
    let mut faults = faults.windows(3).cycle();
    for node in [1, 2, 3].repeat(3) {
        world.round(node, faults.next().unwrap(), Server::kill, Server::restart).await;
    }
    for node in 1..=3 {
        let drain = |node: &mut Server| assert!(node.terminate().success());
        let upgrade = |node: &mut Server| *node = node.begin_upgraded().listening();
        world.round(node, faults.next().unwrap(), drain, upgrade).await;
    }
    world
        .cluster
        .status_until(1, "the raise", |status| status["apply_version"] == ApplyVersions::THIS.highest + 1)
        .await;
    world.complete_rides(2).await;
    world.compare_with_the_log().await;
}
