//! The events of a backend on one node: their JSON, cursors, the webhook, and gaps.

use std::collections::BTreeSet;
use std::time::Duration;

use rove_client::{Client, Conversation};
use rove_push_fakes::Fault;
use rove_tests::http3::{self, metric};
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Server, answered, until};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::task::block_in_place;

use super::App;
use super::receiver::Receiver;
use crate::backup::world::{at, run, serve};
use crate::bots::admin;

pub(super) const DAY: Duration = Duration::from_secs(86_400);

/// A backend that reads with a cursor.
#[derive(Clone, Default)]
pub(super) struct Poller {
    after: String,
    pub(super) events: Vec<Value>,
}

impl Poller {
    fn line(&self, query: &str) -> String {
        format!("GET events?{query}{}", self.after)
    }

    /// Reads small pages until one is empty. Returns the new events.
    pub(super) async fn read(&mut self, app: &App, server: &Server) -> &[Value] {
        let known = self.events.len();
        loop {
            let page = app.must(server, &self.line("limit=7"), Value::Null).await;
            self.after = format!("&after={}", page["next"].as_str().unwrap());
            match &page["events"].as_array().unwrap()[..] {
                [] => return &self.events[known..],
                events => self.events.extend_from_slice(events),
            }
        }
    }
}

/// Waits until the webhook has accepted `count` events. Returns the first copy of each.
pub(super) async fn received(receiver: &Receiver, count: usize) -> Vec<Value> {
    answered("the events at the webhook", async || {
        let mut ids = BTreeSet::new();
        let calls = receiver.calls("events");
        let all = calls.iter().flat_map(|call| call["events"].as_array().unwrap());
        Some(all.filter(|event| ids.insert(event["id"].to_string())).cloned().collect::<Vec<_>>())
            .filter(|all| all.len() >= count)
    })
    .await
}

pub(super) fn gaps(receiver: &Receiver) -> Vec<Value> {
    receiver.calls("events").into_iter().map(|mut call| call["gap"].take()).filter(Value::is_object).collect()
}

pub(super) fn lag(server: &Server) -> Value {
    serde_json::from_str(&admin(server, &["lag", "rides", "--json"])).unwrap()
}

pub(super) async fn settled(server: &Server) {
    let none = json!({ "waiting": 0, "oldest_ms": null, "expired": 0, "errors": [] });
    until("the end of the lag", async || lag(server) == none).await;
}

pub(super) fn status(code: u16) -> Fault {
    Fault::Status(code, None, String::new())
}

/// Opens a conversation as the backend has described it, and waits for its events.
pub(super) async fn open(client: &Client, described: &Value) -> Conversation {
    let chat = client.open_conversation(described["id"].as_str().unwrap().parse().unwrap()).await.unwrap();
    wait_for_events(&chat, rove_client::ids::Seq(described["last_seq"].as_u64().unwrap())).await;
    chat
}

fn column(events: &[Value], field: &str) -> Value {
    events.iter().map(|event| event[field].clone()).collect()
}

/// A node with a backend, its webhook, and the conversation `ride` with the user `ria`.
struct World {
    server: Server,
    app: App,
    receiver: Receiver,
    ride: Value,
    poller: Poller,
    dir: TempDir,
}

impl World {
    async fn start(receiver: Receiver) -> Self {
        Self::start_with(receiver, "").await
    }

    async fn start_with(receiver: Receiver, tables: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let keys = format!("partitions = 2\n{}\n{tables}\n", receiver.config(dir.path()));
        let server = block_in_place(|| Server::start_with(&dir.path().join("node"), &keys));
        let app = App::create(&server, "rides");
        let mut poller = Poller::default();
        app.must(&server, "PUT users/ria", json!({})).await;
        let ride = app
            .must(&server, "PUT conversations/ride", json!({ "title": "Ride", "members": { "ria": "member" } }))
            .await;
        receiver.hook(&server, "events", "rides", &[]);
        let first = poller.read(&app, &server).await;
        assert_eq!(received(&receiver, first.len()).await, first);
        Self { server, app, receiver, ride, poller, dir }
    }

    async fn post(&self, text: &str) {
        self.app.must(&self.server, "POST conversations/ride/messages", json!({ "text": text })).await;
    }

    async fn news(&mut self) -> Vec<Value> {
        self.poller.read(&self.app, &self.server).await.to_vec()
    }

    async fn refuses(&self, app: &App, line: &str, status: u16, words: &str) {
        let (found, answer) = app.call(&self.server, line, Value::Null).await;
        assert!(
            found == status && answer["error"]["message"].as_str().unwrap().contains(words),
            "{line}: {found} {answer}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn events_tell_the_story_of_a_conversation_in_the_apps_own_ids() {
    let mut world = World::start(Receiver::start().await).await;
    let ria = world.app.client(&world.server, "ria").await;
    let chat = open(&ria, &world.ride).await;
    let created = &world.poller.events[0];
    assert_eq!([&created["type"], &created["settings"]["title"]], ["conversation_created", "Ride"]);
    let seq = say(&chat, "where are you?").await;
    let [message] = world.news().await.try_into().unwrap();
    let page = std::fs::read_to_string(rove_tests::folder().join("../docs/backend/events.md")).unwrap();
    let mut shown: Value =
        serde_json::from_str(page.split("```json").nth(1).unwrap().split("```").next().unwrap()).unwrap();
    (shown["id"], shown["time_ms"]) = (message["id"].clone(), message["time_ms"].clone());
    (shown["conversation_id"], shown["account"], shown["seq"]) =
        (world.ride["id"].clone(), ria.account().to_string().into(), seq.0.into());
    assert_eq!(message, shown);

    let card = json!({ "text": "tip", "as": "ria", "data_type": "tip", "data": { "cents": u64::MAX } });
    let settings = json!({ "data": [81], "rights": { "post": "backend" } });
    world.app.must(&world.server, "POST conversations/ride/messages", card.clone()).await;
    wait_for_events(&chat, seq.next()).await;
    _ = chat.edit(seq, "here").await.unwrap().outcome().await.unwrap();
    _ = chat.react(seq, "👍").await.unwrap().outcome().await.unwrap();
    world.app.must(&world.server, "PUT conversations/ride", settings.clone()).await;
    let news = world.news().await;
    assert_eq!(column(&news, "type"), json!(["message", "edit", "reaction", "settings_changed"]));
    assert_eq!(column(&news, "text"), json!(["tip", "here", "👍", null]));
    assert_eq!(column(&news, "user"), json!(["ria", "ria", "ria", null]));
    assert_eq!(column(&news, "from_backend"), json!([true, false, false, true]));
    assert_eq!(
        [&news[0]["data"], &news[1]["refers_to"], &news[3]["settings"]],
        [&card["data"], &json!(seq.0), &settings]
    );

    for path in [&format!("/messages/{seq}"), "/members/ria", ""] {
        world.app.must(&world.server, &format!("DELETE conversations/ride{path}"), Value::Null).await;
    }
    let news = world.news().await;
    assert_eq!(column(&news, "type"), json!(["deletion", "members_changed", "conversation_deleted"]));
    assert_eq!(news[1]["members"], json!([{ "user": "ria", "account": shown["account"], "role": "none" }]));
    let again = Poller::default().read(&world.app, &world.server).await.to_vec();
    assert!(
        again.iter().all(|event| event["text"].is_null() && event["data"].is_null() && event["conversation"] == "ride")
    );
    assert_eq!(column(&received(&world.receiver, again.len()).await, "id"), column(&world.poller.events, "id"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_back_end_gets_neither_the_events_nor_the_ids_of_another() {
    let mut world = World::start_with(Receiver::start().await, "[policy]\ncross_backends = true").await;
    let shop = App::create(&world.server, "shop");
    let (ria, buyer) = tokio::join!(world.app.client(&world.server, "ria"), shop.client(&world.server, "buyer-1"));
    let id = ria.create_direct(buyer.handle()).await.unwrap();
    say(&buyer.open_conversation(id).await.unwrap(), "hello").await;
    let news = world.news().await;
    assert_eq!([column(&news, "user"), column(&news, "conversation")], [json!(["ria", null]), json!([null, null])]);
    assert!(!json!(news).to_string().contains("buyer-1"));
    assert!(Poller::default().read(&shop, &world.server).await.is_empty());
    let line = world.poller.line("limit=1");
    world.refuses(&shop, &line, 400, "after:").await;
    world.refuses(&world.app, &line[..line.len() - 4], 400, "after:").await;
    for (query, field) in
        [("after=x", "after"), ("wait=31", "wait"), ("wait=-1", "wait"), ("limit=0", "limit"), ("from=1", "from")]
    {
        world.refuses(&world.app, &format!("GET events?{query}"), 400, field).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_cursor_gets_the_first_page_of_every_list() {
    let world = World::start(Receiver::start().await).await;
    world.post("hello").await;
    for path in ["events", "users", "conversations", "conversations/ride/members", "conversations/ride/messages"] {
        let list = path.rsplit('/').next().unwrap();
        let first = world.app.must(&world.server, &format!("GET {path}"), Value::Null).await;
        let page = world.app.must(&world.server, &format!("GET {path}?after="), Value::Null).await;
        assert!(first[list][0].is_object(), "{path}: {first}");
        assert_eq!(page[list], first[list], "{path}");
    }
    for command in [&["audit", "--after="][..], &["group", "list", "--after="][..]] {
        let (code, _, error) = block_in_place(|| world.server.admin(command));
        assert_eq!(code, Some(0), "{command:?}: {error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_request_gets_no_event_after_its_key_was_revoked() {
    let world = World::start(Receiver::start().await).await;
    let server = &world.server;
    let now = world.app.must(server, "GET events?after=now", Value::Null).await;
    assert_eq!(now["events"], json!([]));
    let now = now["next"].as_str().unwrap();
    let revoked = App::with_scopes(server, "rides", "events");
    let wait = async |app: &App, after: &str| {
        http3::call(server, http::Method::GET, &format!("/v1/app/events?wait=30&after={after}"), &app.key, None).await
    };
    let (page, refused, ()) = tokio::join!(wait(&world.app, now), wait(&revoked, now), async {
        until("two waiting requests", async || metric(server, "rove_backend_event_polls").await == 2).await;
        admin(server, &["key", "revoke", "rides", &revoked.key]);
        world.post("news").await;
    });
    assert_eq!((&page.1["events"][0]["text"], refused.0), (&json!("news"), 401));

    let (page, ()) = tokio::join!(wait(&world.app, "now"), async {
        until("a waiting request", async || metric(server, "rove_backend_event_polls").await == 1).await;
        nix::sys::signal::kill(nix::unistd::Pid::from_raw(server.pid().cast_signed()), nix::sys::signal::SIGTERM)
            .unwrap();
    });
    assert_eq!(page.1["events"], json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn large_messages_neither_block_a_webhook_nor_swell_a_page() {
    let small =
        Receiver::answering(|call| (if call.json.to_string().len() > 20_000 { 413 } else { 204 }, String::new()));
    let mut world = World::start(small.await).await;
    let known = world.poller.events.len();
    let long = "x".repeat(8_000);
    let escaped = "\u{1}".repeat(15_999) + "x";
    let ria = world.app.client(&world.server, "ria").await;
    let chat = open(&ria, &world.ride).await;
    admin(&world.server, &["events", "rides", "off"]);
    for text in [&[&long; 5][..], &[&escaped; 11], &[&long]].concat() {
        say(&chat, text).await;
    }
    let page = world.app.must(&world.server, &world.poller.line("limit=1000"), Value::Null).await;
    assert_eq!(page["events"].as_array().unwrap().len(), 15);
    assert_eq!(received(&world.receiver, known).await.len(), known);
    world.receiver.hook(&world.server, "events", "rides", &[]);
    let whole = world.news().await;
    let sent = received(&world.receiver, known + 17).await;
    for (whole, sent) in whole.iter().zip(&sent[known..]) {
        assert!(if whole["text"] == long {
            whole == sent
        } else {
            sent["truncated"] == true && whole["id"] == sent["id"]
        });
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn events_that_expire_unread_are_a_gap_but_an_idle_cursor_lives() {
    let mut world = World::start(Receiver::start().await).await;
    let old = world.poller.clone();
    world.receiver.server.always(Some(status(410)));
    world.post("lost").await;
    let [lost] = world.news().await.try_into().unwrap();
    let [id, conversation] = ["id", "conversation_id"].map(|name| lost[name].as_str().unwrap());
    let error = format!("status 410, for the event {id} at seq {} of the conversation {conversation}", lost["seq"]);
    let failing = json!({ "waiting": 1, "oldest_ms": lost["time_ms"], "expired": 0, "errors": [error] });
    until("the error in the log", async || lag(&world.server) == failing).await;

    // One clock alone removes nothing.
    let clock = world.dir.path().join("clock");
    std::fs::write(&clock, (8 * DAY).as_millis().to_string()).unwrap();
    world.server.kill();
    block_in_place(|| world.server.restart_with_clock_file(&clock));
    until("a search for expired rows", async || {
        metric(&world.server, "rove_backend_event_calls_failed_total").await >= 5
    })
    .await;
    assert_eq!((lag(&world.server), metric(&world.server, "rove_backend_events_waiting").await), (failing, 1));
    at(world.server.dir(), &["cluster", "accept-time"]).succeeded();
    until("the trimming", async || lag(&world.server)["expired"] == 1).await;

    world.post("kept").await;
    world.refuses(&world.app, &old.line("wait=9"), 410, "without `after`").await;
    let kept = world.news().await;
    assert_eq!(column(&kept, "text"), json!(["kept"]));
    assert_eq!(Poller::default().read(&world.app, &world.server).await, kept);
    world.receiver.server.always(None);
    // Setting the hook again ends the pause.
    world.receiver.hook(&world.server, "events", "rides", &[]);
    received(&world.receiver, old.events.len() + 1).await;
    let gap =
        json!({ "reason": "expired", "from_ms": old.events.last().unwrap()["time_ms"], "until_ms": lost["time_ms"] });
    let calls = world.receiver.calls("events");
    assert_eq!(calls[calls.len() - 2..], [json!({ "events": [], "gap": gap }), json!({ "events": kept, "gap": null })]);
    world.server.wait_for_log("a back end has lost events").await;
    assert_eq!(metric(&world.server, "rove_backend_event_gaps_total").await, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_is_a_gap_and_a_rehearsal_calls_nobody() {
    let mut world = World::start(Receiver::start().await).await;
    at(world.server.dir(), &["backup", "init", "../backups"]).succeeded();
    at(world.server.dir(), &["backup", "run"]).succeeded();
    world.post("undone").await;
    world.news().await;
    let known = received(&world.receiver, world.poller.events.len()).await.len();
    let restore = |name: &str, flags: &[&str]| {
        let listen = rove_tests::ports::reserve(2).to_string();
        let command = ["restore", "backups", "--key", "node/backup.key", "--dir", name, "--listen", &listen];
        run(world.dir.path(), &[&command[..], flags].concat()).succeeded();
        serve(&world.dir.path().join(name))
    };
    let trial = restore("trial", &["--rehearsal"]);
    world.app.must(&trial, "POST conversations/ride/messages", json!({ "text": "a test" })).await;
    world.server = restore("real", &[]);
    world.post("new").await;
    world.refuses(&world.app, &world.poller.line("wait=0"), 410, "restored").await;
    let all = Poller::default().read(&world.app, &world.server).await.to_vec();
    assert_eq!(column(&all[known - 1..], "text"), json!(["new"]));
    until("the notices of both partitions", async || gaps(&world.receiver).len() >= 2).await;
    assert_eq!(received(&world.receiver, known + 1).await[known..], all[known - 1..]);
    assert_eq!(column(&gaps(&world.receiver), "reason"), json!(["restored", "restored"]));
}
