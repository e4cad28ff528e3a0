//! The messages that bots get at their webhooks.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Stdio;

use rove_core::push::bots::CALLS;
use rove_protocol::ids::Seq;
use rove_push_fakes::{Fault, Http, Webhook};
use rove_tests::people::sign_up;
use rove_tests::person::Person;
use rove_tests::talk::say;
use rove_tests::tools;
use rove_tests::{Cluster, Server, until, within_timeout};
use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, BufReader, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::Command;

use super::{Bot, admin, curl, event, leader};
use crate::push::world::{config, status};

fn with_webhook(server: &Server, hook: &Webhook) -> Bot {
    let bot = Bot::create(server, "ci");
    hook.expect_secret(&admin(server, &["webhook", "ci", &hook.url()]));
    bot
}

fn count(server: &Server, counter: &str) -> u64 {
    status(server)["services"].as_array().unwrap().last().unwrap()[counter].as_u64().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_14_3_a_bot_gets_only_the_messages_that_address_it() {
    let dir = tempfile::tempdir().unwrap();
    let hook = Webhook::start(Http::Any).await;
    let server = Server::start_with(dir.path(), &config(dir.path(), "", &[hook.section(dir.path())]));
    let bot = with_webhook(&server, &hook);
    let other = Bot::create(&server, "other");
    let alice = Person::sign_up(&server, "alice").await;
    let mut session = alice.connect(&server).await;
    let without = session.group(1, "", &[other.account]).await;
    session.say(without, "the bot is no member", &[bot.account]).await;
    let id = session.group(2, "Builds", &[bot.account, other.account]).await;
    session.say(id, "no mention", &[]).await;
    session.say(id, "another bot", &[other.account]).await;
    assert_eq!(other.post(&server, id, json!({ "text": "automatic", "mentions": ["ci"] })).await.0, 201);
    hook.server.next(Fault::Status(503, None, String::new()));
    let text = "\"".repeat(rove_protocol::limits::BODY);
    let seq = session.say(id, &text, &[bot.account]).await;
    let content = hook.calls.next().await.json["content"].take();
    let expected = json!({
        "bot": "ci", "conversation": id.to_string(), "kind": "Group", "title": "Builds",
        "seq": seq.0, "time_ms": content["time_ms"].as_u64().unwrap(),
        "author": { "account": alice.account().0, "handle": "alice", "name": "alice" },
        "text": text, "format": false, "reply_to": null, "thread": null, "expires_s": null, "files": [],
    });
    assert_eq!(content, expected);

    // A message that is deleted between two attempts is not sent again.
    hook.server.always(Some(Fault::Status(503, None, String::new())));
    let bob = sign_up(&server, "bob").await;
    let direct = bob.open_conversation(bob.create_direct("ci").await.unwrap()).await.unwrap();
    let before = hook.server.requests();
    let seq = say(&direct, "a password").await;
    until("the first attempt", async || hook.server.requests() > before).await;
    direct.delete(seq).await.unwrap();
    until("the end of all calls", async || count(&server, "queued") == 0).await;
    assert!(hook.calls.is_empty());

    // A retry has the newest text.
    let before = hook.server.requests();
    let seq = say(&direct, "the code is 4711").await;
    until("the first attempt", async || hook.server.requests() > before).await;
    _ = direct.edit(seq, "ask for the code").await.unwrap().outcome().await.unwrap();
    // An attempt may have read the message before the edit.
    let before = hook.server.requests();
    until("another attempt", async || hook.server.requests() > before).await;
    hook.server.always(None);
    assert_eq!(hook.calls.next().await.json["content"]["text"], "ask for the code");
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_14_2_a_bot_gets_each_message_although_the_leader_dies() {
    let dir = tempfile::tempdir().unwrap();
    let hook = Webhook::start(Http::Any).await;
    let keys = format!("partitions = 1\n{}", config(dir.path(), "", &[hook.section(dir.path())]));
    let mut cluster = Cluster::start_with(dir.path(), 3, &keys);
    with_webhook(cluster.node(1), &hook);
    let alice = sign_up(cluster.node(1), "alice").await;
    let direct = alice.open_conversation(alice.create_direct("ci").await.unwrap()).await.unwrap();
    // More messages than a page of the log and the queue of a bot have.
    let texts: Vec<String> = (0..CALLS + 50).map(|number| number.to_string()).collect();
    hook.server.hold();
    futures::future::join_all(texts.iter().map(|text| say(&direct, text))).await;
    until("a full queue", async || cluster.ids().any(|node| count(cluster.node(node), "queued") == CALLS as u64)).await;
    let leader = leader(&cluster).await;
    cluster.node_mut(leader).kill();
    let others: Vec<_> = cluster.ids().filter(|node| *node != leader).map(|node| cluster.node(node)).collect();
    until("a full queue at the next leader", async || others.iter().any(|node| count(node, "queued") == CALLS as u64))
        .await;
    hook.server.release();
    let mut ids = BTreeMap::new();
    while ids.len() < texts.len() {
        let call = hook.calls.next().await.json;
        let [text, id] = [&call["content"]["text"], &call["id"]].map(|value| value.as_str().unwrap().to_owned());
        assert_eq!(*ids.entry(text).or_insert_with(|| id.clone()), id, "a repeat has the same id");
    }
    assert_eq!(ids.values().collect::<BTreeSet<_>>().len(), texts.len());
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_14_2_a_bot_that_was_down_for_days_gets_its_messages() {
    let dir = tempfile::tempdir().unwrap();
    let hook = Webhook::start(Http::Any).await;
    let keys = format!("partitions = 1\n{}", config(dir.path(), "", &[hook.section(dir.path())]));
    let mut server = Server::start_with(dir.path(), &keys);
    let bot = with_webhook(&server, &hook);
    let alice = Person::sign_up(&server, "alice").await;
    let mut session = alice.connect(&server).await;
    let id = session.group(1, "", &[bot.account]).await;
    // The pause is longer than the queue keeps a call.
    hook.server.always(Some(Fault::Status(503, Some("3600".to_owned()), String::new())));
    let deleted = session.say(id, "deleted", &[bot.account]).await;
    let texts: BTreeSet<String> = (0..20).map(|number| number.to_string()).collect();
    for text in &texts {
        session.say(id, text, &[bot.account]).await;
    }
    until("a second round of calls", async || count(&server, "failed") > 1 + texts.len() as u64).await;
    session.delete(id, deleted).await;

    hook.server.always(None);
    assert!(tokio::task::block_in_place(|| server.terminate()).success());
    tokio::task::block_in_place(|| server.restart_with_clock_ahead(std::time::Duration::from_secs(6 * 86_400)));
    let mut got = BTreeSet::new();
    while got.len() < texts.len() {
        got.insert(hook.calls.next().await.json["content"]["text"].as_str().unwrap().to_owned());
    }
    assert_eq!(got, texts);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bot_gets_the_message_that_its_proxy_has_answered_with_404() {
    let dir = tempfile::tempdir().unwrap();
    let hook = Webhook::start(Http::Any).await;
    let keys = format!("partitions = 1\n{}", config(dir.path(), "", &[hook.section(dir.path())]));
    let mut server = Server::start_with(dir.path(), &keys);
    let bot = with_webhook(&server, &hook);
    let alice = Person::sign_up(&server, "alice").await;
    let mut session = alice.connect(&server).await;
    let id = session.group(1, "", &[bot.account]).await;
    hook.server.always(Some(Fault::Status(404, None, String::new())));
    session.say(id, "hello", &[bot.account]).await;
    until("a second call", async || count(&server, "failed") >= 2).await;

    hook.server.always(None);
    // The restart ends the pause before the next attempt.
    assert!(tokio::task::block_in_place(|| server.terminate()).success());
    tokio::task::block_in_place(|| server.restart());
    assert_eq!(hook.calls.next().await.json["content"]["text"], "hello");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_webhook_keeps_its_secret_until_the_operator_asks_for_a_new_one() {
    let dir = tempfile::tempdir().unwrap();
    let hook = Webhook::start(Http::Any).await;
    let server = Server::start_with(dir.path(), &config(dir.path(), "", &[hook.section(dir.path())]));
    let bot = Bot::create(&server, "ci");
    let secret = admin(&server, &["webhook", "ci", &format!("{}/wrong", hook.server.url())]);
    assert_eq!(admin(&server, &["webhook", "ci", &hook.url()]), secret);
    hook.expect_secret(&secret);
    let alice = Person::sign_up(&server, "alice").await;
    let mut session = alice.connect(&server).await;
    let id = session.group(1, "", &[bot.account]).await;
    session.say(id, "signed", &[bot.account]).await;
    assert_eq!(hook.calls.next().await.json["content"]["text"], "signed");
    assert_ne!(admin(&server, &["webhook", "ci", &hook.url(), "--new-secret"]), secret);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_bot_answers_and_refuses_a_wrong_signature() {
    let test = "the_example_bot_answers_and_refuses_a_wrong_signature";
    if !tools::has_python(test, "ssl") || !tools::has_curl(test) {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    // The server needs the port before the bot can start, so the test holds it and relays.
    let relay = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = relay.local_addr().unwrap().port();
    let section = format!("[push.webhook]\nenabled = true\nports = [{port}]\nca_file = 'cert.pem'\n");
    let server = Server::start_with(dir.path(), &config(dir.path(), "", &[section]));
    let bot = Bot::create(&server, "echo");
    let mut python = Command::from(tools::python())
        .arg(rove_tests::folder().join("../docs/samples/echo_bot.py"))
        .current_dir(server.dir())
        .env("ROVE", format!("https://{}", server.https))
        .env("BOT_SECRET", admin(&server, &["webhook", "echo", &format!("https://127.0.0.1:{port}/")]))
        .envs([("BOT_TOKEN", bot.token.as_str()), ("BOT_PORT", "0"), ("SSL_CERT_FILE", "cert.pem"), ("no_proxy", "*")])
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(python.stdout.take().unwrap()).lines();
    let line = within_timeout("the port of the bot", lines.next_line()).await.unwrap().unwrap();
    let address = format!("127.0.0.1:{}", line.rsplit(' ').next().unwrap());
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    let forged = format!("Rove-Signature: t={now},v1={}", "0".repeat(64));
    assert_eq!(curl(&[&format!("https://{address}"), "-H", &forged, "-d", "{}"]).await.0, 403);
    let mut tasks = tokio::task::JoinSet::new();
    tasks.spawn(async move {
        while let Ok((mut from, _)) = relay.accept().await {
            _ = copy_bidirectional(&mut from, &mut TcpStream::connect(&address).await.unwrap()).await;
        }
    });

    let alice = sign_up(&server, "alice").await;
    let id = alice.create_direct("echo").await.unwrap();
    let direct = alice.open_conversation(id).await.unwrap();
    for (seq, text) in [(Seq(2), "héllo"), (Seq(4), "again")] {
        assert_eq!(say(&direct, text).await, seq);
        let answer = event(&alice, id, seq.next()).await;
        assert_eq!((answer.author, answer.refers_to), (bot.account, seq));
        assert_eq!(answer.body, format!("You said: {text}"));
    }
}
