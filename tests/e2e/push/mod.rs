//! Push notifications from the post to the push service, with the real server and fake services.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

mod browser;
mod extension;
mod leaders;
mod owners;
pub(crate) mod world;

use std::collections::BTreeMap;
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use http::Method;
use rove_protocol::message::{Body as _, PushRegistered, RegisterPush};
use rove_protocol::registry::{ErrorCode, Method as RpcMethod, NotifyLevel, PushService};
use rove_push_fakes::{Apns, Fault, Fcm, Http, WebPush, Webhook};
use rove_tests::person::{Person, is_read, notification};
use rove_tests::server::binary;
use rove_tests::{Server, http3, until};
use serde_json::{Value, json};

use world::{World, config, status};

/// Returns the time in milliseconds between the acceptance of the message and the sending of its
/// push.
async fn delay(world: &World, reader: &str, push: &Value) -> u64 {
    let content = &push["content"];
    let (status, answer) = notification(&world.server, reader, content).await;
    assert_eq!(status, 200, "{answer}");
    let messages = answer["messages"].as_array().unwrap();
    let message = messages.iter().find(|message| message["seq"] == content["seq"]).unwrap();
    let (_, sent) = content["push"].as_str().unwrap().split_once('-').unwrap();
    u64::from_str_radix(sent, 16).unwrap() - message["time_ms"].as_u64().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_reaches_offline_members_through_all_push_services() {
    let dir = tempfile::tempdir().unwrap();
    let web = WebPush::start(Http::Any).await;
    let hook = Webhook::start(Http::Any).await;
    let apns = Apns::start().await;
    let fcm = Fcm::start().await;
    let dir = dir.path();
    let sections = [web.section(dir), apns.section(dir), fcm.section(dir), hook.section(dir)];
    let server = Server::start_with(dir, &config(dir, "", &sections));
    let browser = web.subscribe();
    let phone = apns.register();
    let tablet = fcm.register();
    let targets = [
        json!({ "service": "webpush", "endpoint": browser.endpoint, "p256dh": browser.p256dh, "auth": browser.auth }),
        json!({ "service": "apns", "token": phone, "topic": apns.topic() }),
        json!({ "service": "fcm", "token": tablet }),
        json!({ "service": "webhook", "url": hook.url(), "secret": hook.secret() }),
    ];
    let (_, answer) = http3::get(&server, "/v1/push").await;
    assert_eq!(answer["services"], json!(["webpush", "apns", "fcm", "webhook"]));
    let alice = Person::sign_up(&server, "alice").await;
    let mut people = Vec::new();
    let mut readers = Vec::new();
    for (number, target) in targets.iter().enumerate() {
        let person = Person::sign_up(&server, &format!("friend{number}")).await;
        // The operator does not allow previews.
        readers.push(person.register(&server, &json!({ "target": target, "preview": true })).await);
        people.push(person);
    }
    let mut at_alice = alice.connect(&server).await;
    let accounts: Vec<_> = people.iter().map(Person::account).collect();
    let id = at_alice.group(1, "Friends", &accounts).await;
    let seq = at_alice.say(id, "are you there?", &[]).await;

    let by_web = web.pushes.next().await;
    let by_apns = apns.pushes.next().await.payload;
    let by_fcm = fcm.pushes.next().await.data;
    let by_hook = hook.calls.next().await.json;
    let aps = &by_apns["aps"];
    assert_eq!((&aps["badge"], &aps["sound"]), (&json!(1), &json!("default")), "{by_apns}");
    assert_eq!((&by_fcm["badge"], &by_fcm["sound"]), (&json!("1"), &json!("true")), "{by_fcm}");
    for json in [&by_web.json(), &by_hook] {
        assert_eq!((&json["badge"], &json["sound"]), (&json!(1), &json!(true)), "{json}");
    }
    let pushes = [by_web.json().to_string(), by_apns.to_string(), by_fcm.to_string(), by_hook.to_string()];
    assert!(pushes.iter().all(|push| !push.contains("there?") && !push.contains("alice")), "no previews: {pushes:?}");
    let in_fcm = serde_json::from_str(by_fcm["content"].as_str().unwrap()).unwrap();
    let contents = [by_web.json()["content"].clone(), by_apns["content"].clone(), in_fcm, by_hook["content"].clone()];
    for (content, reader) in contents.iter().zip(&readers) {
        assert_eq!((&content["conversation"], &content["seq"]), (&json!(id.to_string()), &json!(seq.0)));
        let (status, answer) = notification(&server, reader, content).await;
        assert_eq!((status, &answer["title"], &answer["unread"]), (200, &json!("Friends"), &json!(1)), "{answer}");
        assert_eq!((&answer["badge"], &answer["muted"]), (&json!(1), &json!(false)), "{answer}");
        let message = &answer["messages"][0];
        assert_eq!((&message["from"], &message["text"]), (&json!("alice"), &json!("are you there?")), "{answer}");
    }
    // The device gets the push before the server gets the response of the push service.
    let services = async || status(&server)["services"].as_array().unwrap().clone();
    until("all pushes being counted", async || services().await.iter().all(|service| service["delivered"] == 1)).await;
    for (service, name) in services().await.iter().zip(["webpush", "apns", "fcm", "webhook"]) {
        assert_eq!(service["service"], name);
        assert_eq!((&service["delivered"], &service["arrived"]), (&json!(1), &json!(1)), "{service}");
        for metric in [
            "rove_pushes_total{service=\"NAME\",result=\"delivered\"}",
            "rove_push_arrival_duration_seconds_count{service=\"NAME\"}",
        ] {
            assert_eq!(http3::metric(&server, &metric.replace("NAME", name)).await, 1, "{metric}");
        }
    }
    let (status, refused) = notification(&server, "", &contents[0]).await;
    assert_eq!((status, &refused["error"]["code"]), (401, &json!("Unauthenticated")));
}

#[tokio::test(flavor = "multi_thread")]
async fn only_members_who_want_notifications_get_a_push() {
    let world = World::start("").await;
    let mut people = BTreeMap::new();
    for name in ["away", "muted", "mentions", "revoked", "unregistered", "left"] {
        people.insert(name, world.with_phone(name).await);
    }
    let (alice, _) = world.with_phone("alice").await;
    let mut at_alice = alice.connect(&world.server).await;
    let accounts: Vec<_> = people.values().map(|(person, _)| person.account()).collect();
    let id = at_alice.group(1, "", &accounts).await;
    for (name, level) in [("muted", NotifyLevel::Muted), ("mentions", NotifyLevel::Mentions)] {
        let mut session = people[name].0.connect(&world.server).await;
        session.choose(id, level).await;
        session.leave_for_another_app().await;
    }
    let revoked = &people["revoked"].0;
    let path = format!("/v1/devices/{}", revoked.credentials.device.0);
    assert_eq!(http3::call(&world.server, Method::DELETE, &path, &revoked.token, None).await.0, 204);
    let unregistered = &people["unregistered"].0;
    assert_eq!(http3::call(&world.server, Method::DELETE, "/v1/push", &unregistered.token, None).await.0, 204);
    at_alice.remove(id, people["left"].0.account()).await;

    at_alice.say(id, "one", &[]).await;
    let mut pushed = vec![world.pushed().await.0];
    let mentioned: Vec<_> = ["mentions", "muted"].iter().map(|name| people[name].0.account()).collect();
    at_alice.say(id, "two", &mentioned).await;
    pushed.extend([world.pushed().await.0, world.pushed().await.0]);
    // The server looks at one message after the other. When the third push arrives, a push for the
    // second message would have arrived too.
    at_alice.say(id, "three", &[]).await;
    pushed.push(world.pushed().await.0);
    pushed[1..3].sort();
    assert_eq!(pushed, ["away", "away", "mentions", "away"]);
    assert!(world.hook.calls.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_that_is_read_while_its_push_waits_is_not_pushed() {
    let world = World::start("").await;
    let (bob, reader) = world.with_phone("bob").await;
    let (alice, _) = world.with_phone("alice").await;
    let mut at_alice = alice.connect(&world.server).await;
    let id = at_alice.group(1, "", &[bob.account()]).await;
    // The service holds a request. It will reject it, so that the server must retry.
    world.hook.server.hold();
    world.hook.server.next(Fault::Status(503, None, String::new()));
    let seq = at_alice.say(id, "are you there?", &[]).await;
    until("the first attempt", async || world.hook.server.requests() > 0).await;
    let mut at_bob = bob.connect(&world.server).await;
    at_bob.read(id, seq).await;
    is_read(&world.server, &reader, id).await;
    world.hook.server.release();
    world.counts("read_first", 1).await;
    assert_eq!(world.hook.server.requests(), 1, "no request started after the message was read");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_that_is_deleted_while_its_push_waits_is_not_pushed() {
    let world = World::start("").await;
    let (bob, reader) = world.with_phone("bob").await;
    let (alice, _) = world.with_phone("alice").await;
    let mut at_alice = alice.connect(&world.server).await;
    let id = at_alice.group(1, "", &[bob.account()]).await;
    world.hook.server.hold();
    world.hook.server.next(Fault::Status(503, None, String::new()));
    let seq = at_alice.say(id, "wrong chat", &[]).await;
    until("the first attempt", async || world.hook.server.requests() > 0).await;
    at_alice.delete(id, seq).await;
    let content = json!({ "conversation": id.to_string() });
    until("no message to show", async || {
        notification(&world.server, &reader, &content).await.1["messages"] == json!([])
    })
    .await;
    world.hook.server.release();
    world.counts("read_first", 1).await;
    assert_eq!(world.hook.server.requests(), 1, "no request started after the deletion");
}

#[tokio::test(flavor = "multi_thread")]
async fn members_with_an_open_app_get_the_push_later() {
    // The default is 30 s.
    let world = World::start_with_variables("", &[("ROVE_PUSH_AGAIN_MS", "2000")]).await;
    let (bob, reader) = world.with_phone("bob").await;
    let (carol, _) = world.with_phone("carol").await;
    let (alice, _) = world.with_phone("alice").await;
    let mut at_alice = alice.connect(&world.server).await;
    let id = at_alice.group(1, "", &[bob.account(), carol.account()]).await;
    let _at_bob = bob.connect(&world.server).await;
    at_alice.say(id, "are you there?", &[]).await;
    let first = world.pushed().await;
    let second = world.pushed().await;
    assert_eq!((first.0.as_str(), second.0.as_str()), ("carol", "bob"));
    assert!(delay(&world, &reader, &second.1).await >= 2_000, "{}", second.1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_locked_phone_with_a_session_gets_the_push_at_once() {
    let world = World::start("").await;
    let (bob, reader) = world.with_phone("bob").await;
    let (alice, _) = world.with_phone("alice").await;
    let mut at_alice = alice.connect(&world.server).await;
    let id = at_alice.group(1, "", &[bob.account()]).await;
    let mut at_bob = bob.connect(&world.server).await;
    at_bob.leave_for_another_app().await;
    // An older heartbeat may arrive later. It must not bring the app back to the foreground.
    at_bob.heartbeat().await;
    at_alice.say(id, "are you there?", &[]).await;
    let (_, push) = world.pushed().await;
    // Devices with an open app get the push after 30 s.
    let delay = delay(&world, &reader, &push).await;
    assert!(delay < 30_000, "{delay} ms");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_device_that_ends_its_control_stream_gets_the_push_at_once() {
    // A push for an open app would come after the end of the test.
    let world = World::start_with_variables("", &[("ROVE_PUSH_AGAIN_MS", "3600000")]).await;
    let (bob, _) = world.with_phone("bob").await;
    let (alice, _) = world.with_phone("alice").await;
    let mut at_alice = alice.connect(&world.server).await;
    let id = at_alice.group(1, "", &[bob.account()]).await;
    for abort in [false, true] {
        bob.connect(&world.server).await.end_control_stream(abort).await;
        until("the end of the session", async || http3::metric(&world.server, "rove_sessions").await == 1).await;
        at_alice.say(id, "are you there?", &[]).await;
        assert_eq!(world.pushed().await.0, "bob", "abort: {abort}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_push_respects_quiet_hours_and_the_choice_of_previews() {
    let world = World::start("preview = true").await;
    let minute = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs() / 60 % 1_440;
    let from = (minute + 1_440 - 120) % 1_440;
    let to = (minute + 120) % 1_440;
    let quiet = Person::sign_up(&world.server, "quiet").await;
    let open = Person::sign_up(&world.server, "open").await;
    let hours = json!({ "target": world.target("quiet"), "quiet": { "from": from, "to": to } });
    quiet.register(&world.server, &hours).await;
    open.register(&world.server, &json!({ "target": world.target("open"), "preview": true })).await;
    let (alice, _) = world.with_phone("alice").await;
    let mut at_alice = alice.connect(&world.server).await;
    let id = at_alice.group(1, "Friends", &[quiet.account(), open.account()]).await;
    at_alice.say(id, "are you there?", &[]).await;
    let pushes: BTreeMap<_, _> = [world.pushed().await, world.pushed().await].into();
    let of = |name: &str| pushes[name].as_object().unwrap();
    assert_eq!((of("quiet").get("sound"), of("quiet").get("title")), (Some(&json!(false)), None));
    assert_eq!(of("open")["sound"], true);
    assert_eq!((&of("open")["title"], &of("open")["body"]), (&json!("alice · Friends"), &json!("are you there?")));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_registration_that_its_service_has_forgotten_is_removed() {
    let world = World::start("").await;
    let (bob, old) = world.with_phone("bob").await;
    let (carol, gone) = world.with_phone("carol").await;
    let (alice, _) = world.with_phone("alice").await;
    let mut at_alice = alice.connect(&world.server).await;
    let id = at_alice.group(1, "", &[bob.account(), carol.account()]).await;
    world.hook.server.hold();
    world.hook.server.always(Some(Fault::Status(410, None, String::new())));
    at_alice.say(id, "one", &[]).await;
    until("both pushes", async || world.hook.server.requests() == 2).await;
    let new = bob.register(&world.server, &json!({ "target": world.target("new") })).await;
    world.hook.server.release();
    world.counts("gone", 2).await;
    let content = json!({ "conversation": id.to_string() });
    let refused = async || notification(&world.server, &gone, &content).await.0 == 401;
    until("carol's registration being removed", refused).await;
    assert_eq!(notification(&world.server, &old, &content).await.0, 401, "the token of the old address");
    assert_eq!(notification(&world.server, &new, &content).await.0, 200);
    world.hook.server.always(None);
    at_alice.say(id, "two", &[]).await;
    assert_eq!(world.pushed().await.0, "new");
}

fn committed(server: &Server) -> u64 {
    let (code, out, error) = rove_tests::cluster::command(&server.dir().join("rove.toml"), &["status", "--json"]);
    assert_eq!(code, Some(0), "{error}");
    let status: Value = serde_json::from_str(&out).unwrap();
    status["partitions"][0]["committed"].as_u64().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unchanged_push_registration_proposes_no_command() {
    let world = World::start("").await;
    let (bob, reader) = world.with_phone("bob").await;
    let before = committed(&world.server);
    let registration = json!({ "target": world.target("bob") });
    for _ in 0..10 {
        assert_eq!(bob.register(&world.server, &registration).await, reader);
    }
    bob.register(&world.server, &json!({ "target": world.target("bob"), "preview": true })).await;
    until("the command of a changed registration", async || committed(&world.server) > before).await;
    // Other commands may have been committed in the meantime.
    assert!(committed(&world.server) < before + 10);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_device_can_register_for_push_over_its_session() {
    let world = World::start("").await;
    let (bob, reader) = world.with_phone("bob").await;
    let mut at_bob = bob.connect(&world.server).await;
    let mut request = RegisterPush {
        service: PushService::Webhook,
        address: format!("{}/bob", world.hook.server.url()),
        key: world.hook.secret().into(),
        auth: Bytes::new(),
        app: String::new(),
        sandbox: false,
        preview: false,
        quiet: None,
    };
    let mut registered = async || {
        let response = at_bob.request(RpcMethod::RegisterPush, request.encode_body()).await;
        request.service = PushService::None;
        assert_eq!(response.code, ErrorCode::None);
        PushRegistered::decode_body(response.body).unwrap().reader
    };
    assert_eq!(registered().await, reader);
    // A request without a service removes the registration.
    assert_eq!(registered().await, "");
    let content = json!({ "conversation": "79c3aa2031c3d50913d8de032a7b308f" });
    assert_eq!(notification(&world.server, &reader, &content).await.0, 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_can_send_a_test_notification_to_a_device() {
    let world = World::start("").await;
    let (bob, _) = world.with_phone("bob").await;
    let device = bob.credentials.device.0.to_string();
    let (code, out, error) = world.server.admin(&["push", "test", &device]);
    assert_eq!((code, out.as_str()), (Some(0), "webhook accepted the notification\n"), "{error}");
    assert_eq!(world.pushed().await.1["content"], json!({ "test": true }));
    world.hook.server.next(Fault::Status(400, None, String::new()));
    let (code, _, error) = world.server.admin(&["push", "test", &device]);
    assert!(
        code == Some(1) && error.contains("webhook did not accept the notification") && error.contains("400"),
        "{error}"
    );
    let (code, _, error) = world.server.admin(&["push", "test", "7"]);
    assert!(code == Some(1) && error.contains("has not registered"), "{error}");
    let (_, out, _) = world.server.admin(&["push"]);
    assert!(out.contains("webhook") && out.contains("delivered"), "{out}");
}

#[test]
fn a_wrong_push_setting_is_named_and_the_server_ends_with_exit_code_2() {
    let dir = tempfile::tempdir().unwrap();
    rove_tests::server::run(&["init", "--dir", dir.path().to_str().unwrap()]);
    let path = dir.path().join("rove.toml");
    let init = std::fs::read_to_string(&path).unwrap();
    let good = config(dir.path(), "", &[]);
    for (text, key) in [
        ("\n[push]\nkey_file = \"none.pem\"\n".to_owned(), "push.key_file"),
        (format!("{good}\n[push.web]\ncontact = \"admin\"\n"), "push.web.contact"),
        (format!("{good}\n[push.fcm]\nservice_account_file = \"none.json\"\n"), "push.fcm.service_account_file"),
        (format!("{good}\n[push.webhook]\nenabld = true\n"), "enabld"),
        (good.replace("127.0.0.0/8", "127.0.0.0/99"), "push.allow"),
    ] {
        std::fs::write(&path, init.clone() + &text).unwrap();
        let output = Command::new(binary("rove-server")).args(["serve", "--config"]).arg(&path).output().unwrap();
        let message = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{text}: {message}");
        assert!(message.contains(key), "{text}: {message}");
    }
}

#[test]
fn the_advice_for_a_missing_push_key_works() {
    if !rove_tests::tools::has_openssl("the_advice_for_a_missing_push_key_works") {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("push.pem");
    let advice = ["genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out"];
    let made = Command::new("openssl").args(advice).arg(&file).output().unwrap();
    assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    rove_push::PushKey::load(&file).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_badge_and_the_texts_of_a_push_follow_edits_and_deletions() {
    let world = World::start("").await;
    let alice = Person::sign_up(&world.server, "alice").await;
    let (bob, reader) = world.with_phone("bob").await;
    let mut at_alice = alice.connect(&world.server).await;
    let id = at_alice.group(1, "Friends", &[bob.account()]).await;
    let content = json!({ "conversation": id.to_string() });
    let shown = async || {
        let (_, answer) = notification(&world.server, &reader, &content).await;
        json!([answer["unread"], answer["badge"], answer["messages"][0]["text"]])
    };
    let seq = at_alice.say(id, "at one", &[]).await;
    at_alice.edit(id, seq, "at two").await;
    assert_eq!(shown().await, json!([1, 1, "at two"]));
    at_alice.delete(id, seq).await;
    assert_eq!(shown().await, json!([0, 0, null]));
}
