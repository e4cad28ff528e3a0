//! The server calls other services through a forward proxy.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use std::net::SocketAddr;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use rove_push_fakes::{Apns, Fcm, Http, WebPush};
use rove_tests::cluster::edit;
use rove_tests::person::Person;
use rove_tests::ports::reserve;
use rove_tests::s3::S3;
use rove_tests::talk::say;
use rove_tests::tinyproxy::{HIDDEN_ADDRESS, PASSWORD, Tinyproxy, USER};
use rove_tests::{Server, answered, files, http1, http3, until};
use serde_json::json;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpListener;
use tokio::task::{JoinSet, block_in_place};

use crate::backend::App;
use crate::backend::receiver::Receiver;
use crate::backup::world::{BackedUp, History, at, run_with, serve};
use crate::operating::acme::pebble::{Pebble, verified};
use crate::push::world::{config, status};
use crate::users::oidc::Provider;

const TEST: &str = "the server's outgoing proxy";

/// A proxy or a store that answers each request with a status, and without a body.
struct Refusing {
    address: SocketAddr,
    _task: JoinSet<()>,
}

impl Refusing {
    /// `status` gets the target of each request.
    async fn start(status: impl Fn(&str) -> u16 + Send + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut task = JoinSet::new();
        let address = listener.local_addr().unwrap();
        task.spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let Some(request) = http1::read(&mut stream).await else { continue };
                let head = http1::head(status(&request.target), 0, "server: small");
                _ = stream.write_all(&head).await;
            }
        });
        Self { address, _task: task }
    }
}

/// Returns `[proxy]`, and writes its password to `dir`.
fn table(dir: &Path, proxy: SocketAddr) -> String {
    let file = dir.join("password");
    std::fs::write(&file, format!("{PASSWORD}\r\n")).unwrap();
    format!("\n[proxy]\nurl = 'http://{USER}@{proxy}'\npassword_file = '{}'\n", file.display())
}

fn change_proxy(home: &Path, from: SocketAddr, to: SocketAddr) {
    edit(home, |text| text.replace(&format!("@{from}'"), &format!("@{to}'")));
    assert!(at(home, &["reload"]).succeeded().out.contains("proxy.url"));
}

#[track_caller]
fn assert_no_password(text: &str) {
    assert!(!text.contains(PASSWORD) && !text.contains(&STANDARD_NO_PAD.encode(format!("{USER}:{PASSWORD}"))));
}

async fn logs_in(server: &Server, provider: &Provider) -> bool {
    http3::post(server, "/v1/log-in/oidc", &json!({ "id_token": provider.token(1, "o", "olga") })).await.0 / 100 == 2
}

/// Registers a device for each target, and posts one message to all of them.
async fn push_to(server: &Server, targets: &[serde_json::Value]) {
    let mut accounts = Vec::new();
    for (number, target) in targets.iter().enumerate() {
        let person = Person::sign_up(server, &format!("friend{number}")).await;
        person.register(server, &json!({ "target": target })).await;
        accounts.push(person.account());
    }
    let mut alice = Person::sign_up(server, "alice").await.connect(server).await;
    let group = alice.group(1, "Friends", &accounts).await;
    alice.say(group, "are you there?", &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_outlast_a_refusing_proxy_and_no_output_has_its_password() {
    let Some(proxy) = Tinyproxy::start(TEST).await else { return };
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path();
    let web = WebPush::start(Http::Any).await;
    let hook = Receiver::start().await;
    let apns = Apns::start().await;
    let fcm = Fcm::start().await;
    let (provider, oidc) = Provider::with_section(dir, true).await;
    let services =
        [(&web.server, 410), (&hook.server, 404), (&apns.server, 403), (&fcm.server, 502), (&provider.server, 407)];
    let refusals = services.map(|(service, status)| (format!("127.0.0.1:{}", service.port()), status));
    let broken = Refusing::start(move |target| refusals.iter().find(|it| it.0 == target).map_or(500, |it| it.1)).await;
    let push = config(dir, "", &[web.section(dir), apns.section(dir), fcm.section(dir), hook.section(dir)]);
    let tables = format!("{oidc}{push}\n[proxy]\nurl = 'http://{USER}:{PASSWORD}@{}'\n", broken.address);
    let variables = [("ROVE_LOG", "info,rove_push=trace,hyper=trace"), ("ROVE_PUSH_ALLOW", "127.0.0.1, ::1")];
    let server = Server::builder(dir).keys(&tables).variables(&variables).start();

    assert!(!logs_in(&server, &provider).await);
    let app = App::create(&server, "rides");
    let ria = app.client(&server, "ria").await;
    hook.hook(&server, "events", "rides", &[]);
    hook.hook(&server, "check", "rides", &[]);
    let ride = app.must(&server, "PUT conversations/ride", json!({ "members": { "ria": "member" } })).await;
    let doctor = at(dir, &["doctor"]).out;
    assert!(doctor.contains("FAULT    proxy") && doctor.contains("proxy.password_file"), "{doctor}");
    let browser = web.subscribe();
    let by_name = format!("https://localhost:{}/phone", hook.server.port());
    let targets = [
        json!({ "service": "webpush", "endpoint": browser.endpoint, "p256dh": browser.p256dh, "auth": browser.auth }),
        json!({ "service": "apns", "token": apns.register(), "topic": apns.topic() }),
        json!({ "service": "fcm", "token": fcm.register() }),
        json!({ "service": "webhook", "url": by_name, "secret": hook.secret() }),
    ];
    push_to(&server, &targets).await;
    for (service, status) in services {
        server.wait_for_log(&format!("the proxy {} (proxy.url) answers {status}", broken.address)).await;
        assert_eq!(service.connections(), 0, "the node has gone around the proxy");
    }

    change_proxy(dir, broken.address, proxy.address());
    let counts = || status(&server)["services"].as_array().unwrap().clone();
    until("the pushes", async || counts().iter().all(|service| service["delivered"] == 1)).await;
    until("a log-in", async || logs_in(&server, &provider).await).await;
    say(&ria.open_conversation(ride["id"].as_str().unwrap().parse().unwrap()).await.unwrap(), "here").await;
    until("both hooks", async || !hook.calls("check").is_empty() && !hook.calls("events").is_empty()).await;
    for (service, _) in services {
        let connections = service.connections();
        let target = format!("127.0.0.1:{}", service.port());
        assert!(proxy.connects().iter().filter(|it| **it == target).count() >= connections);
    }
    assert!(!proxy.connects().concat().contains("localhost"), "the proxy could resolve a user's name differently");

    let commands: [&[&str]; 3] = [&["doctor"], &["admin", "settings"], &["cluster", "status", "--json"]];
    let outputs = format!("{:?}", commands.map(|command| at(dir, command)));
    assert!(outputs.contains("opens a tunnel") && outputs.contains(&format!("{USER}@127")), "{outputs}");
    assert_no_password(&format!("{doctor}{outputs}{}", server.log()));
    assert_eq!(files::containing(dir, PASSWORD), [dir.join("rove.toml")]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_private_proxy_opens_no_private_address_to_webhooks() {
    let Some(proxy) = Tinyproxy::start(TEST).await else { return };
    let temporary = tempfile::tempdir().unwrap();
    let hook = Receiver::start().await;
    let dir = temporary.path();
    let own = proxy.address().port();
    let port = hook.server.port();
    let tables = hook.config(dir) + &table(dir, proxy.address()).replace("@127.0.0.1", "@localhost");
    let variables = [("ROVE_PUSH_ALLOW", "[]"), ("ROVE_PUSH_WEBHOOK_PORTS", "[0]")];
    let server = Server::builder(dir).keys(&tables).variables(&variables).start();
    let hosts = [format!("localhost:{own}"), format!("127.0.0.1:{own}"), format!("localhost:{port}")];
    let target =
        |host: String| json!({ "service": "webhook", "url": format!("https://{host}/"), "secret": hook.secret() });
    push_to(&server, &hosts.map(target)).await;
    let has_failed = |service: &serde_json::Value| service["service"] == "webhook" && service["failed"] == 3;
    until("the refusals", async || status(&server)["services"].as_array().unwrap().iter().any(has_failed)).await;
    server.wait_for_log("is not a public address").await;
    assert_eq!((proxy.requests().len(), hook.server.connections()), (0, 0));

    edit(dir, |text| text.replace("\n[proxy]\n", "\n[proxy]\nby_name = ['localhost']\n"));
    at(dir, &["reload"]).succeeded();
    let bob = Person::sign_up(&server, "bob").await;
    bob.register(&server, &json!({ "target": target(format!("localhost:{port}")) })).await;
    let mut carol = Person::sign_up(&server, "carol").await.connect(&server).await;
    let group = carol.group(2, "", &[bob.account()]).await;
    carol.say(group, "by name", &[]).await;
    hook.calls.next().await;
    assert_eq!(proxy.connects(), [format!("localhost:{port}")]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_proxy_of_the_environment_serves_where_no_direct_path_does() {
    // The proxy reaches only the provider, and only the proxy does.
    let temporary = tempfile::tempdir().unwrap();
    let hook = Receiver::start().await;
    let dir = temporary.path();
    let (provider, oidc) = Provider::with_section(dir, true).await;
    let only = format!("ConnectPort {}", provider.server.port());
    let Some(proxy) = Tinyproxy::start_at(TEST, reserve(1), &only).await else { return };
    let tables = oidc.replace("127.0.0.1", HIDDEN_ADDRESS) + &hook.config(dir);
    let server =
        Server::builder(dir).keys(&tables).variables(&[("HTTPS_PROXY", &proxy.url()), ("NO_PROXY", "")]).start();
    push_to(&server, &[json!({ "service": "webhook", "url": hook.url(), "secret": hook.secret() })]).await;
    hook.calls.next().await;

    // The certificate lacks the hidden address, and is not trusted in a tunnel either.
    assert!(!logs_in(&server, &provider).await);
    server.wait_for_log("(HTTPS_PROXY): TLS: invalid peer certificate").await;
    server.wait_for_log("add it to oidc.ca; the setting for a proxy is proxy.url").await;
    assert_no_password(&server.log());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_404_of_a_proxy_is_no_missing_object() {
    let Some(proxy) = Tinyproxy::start(TEST).await else { return };
    let world = BackedUp::start().await;
    let broken = Refusing::start(|_| 404).await;
    let store = Refusing::start(|_| 404).await;
    let list = |scheme: &str, variable: (&str, &str)| {
        let endpoint = format!("--option=endpoint={scheme}://{}", store.address);
        let place = ["s3://shelf", &endpoint, "--option=allow_http=true", "--option=skip_signature=true"];
        let command = [&["backup", "list", "--key", "backup.key"][..], &place].concat();
        run_with(&world.home, &command, &[variable, ("NO_PROXY", "")])
    };
    let url = broken.address.to_string();
    std::thread::scope(|scope| {
        scope.spawn(|| list("http", ("ROVE_PROXY_URL", &url)).failed_with(&["(proxy.url) answers 404"]));
        scope.spawn(|| list("https", ("HTTPS_PROXY", &url)).failed_with(&["(HTTPS_PROXY) answers 404"]));
        list("http", ("ROVE_PROXY_URL", &proxy.url())).failed_with(&["rove-backup.json is missing"]);
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_certificate_is_ordered_through_the_proxy() {
    let (Some(proxy), Some(mut pebble)) = (Tinyproxy::start(TEST).await, Pebble::prepare().await) else { return };
    pebble.point("chat.test", 1).await;
    pebble.start(86_400).await;
    let dir = tempfile::tempdir().unwrap();
    let broken = Refusing::start(|_| 403).await;
    let keys = format!("{}names = ['chat.test']{}", pebble.table(1), table(dir.path(), broken.address));
    let server = Server::start_with(dir.path(), &keys);
    server.wait_for_log("(proxy.url) answers 403").await;
    change_proxy(dir.path(), broken.address, proxy.address());
    answered("a certificate", async || {
        // A reload ends the pause after a failure.
        at(dir.path(), &["reload"]).succeeded();
        verified(server.https, "chat.test", pebble.root()).await
    })
    .await;
    assert!(!proxy.connects().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn files_backups_and_a_restore_reach_s3_through_the_proxy() {
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path();
    let home = temporary.path().join("node");
    let Some(proxy) = Tinyproxy::start(TEST).await else { return };
    let Some(s3) = S3::start(TEST, dir, &["files", "shelf"]).await else { return };
    let broken = Refusing::start(|_| 404).await;
    let keys = format!("partitions = 2\n[media.bucket]\n{}{}", s3.settings("files", 60), table(dir, broken.address));
    let mut server = Server::builder(&home).keys(&keys).variable("ROVE_LOG", "debug").start();
    let alice = Person::sign_up(&server, "alice").await;
    let history = History::write(&server, &alice, 1, 100_000).await;
    server.wait_for_log("(proxy.url) answers 404").await;
    change_proxy(&home, broken.address, proxy.address());
    until("the file", async || block_in_place(|| s3.objects("files")).is_some_and(|all| !all.is_empty())).await;

    let keys = s3.variables();
    let through_proxy = |dir: &Path, command: &str, more: &[(&str, &str)]| {
        let count = || proxy.requests().iter().filter(|request| request.contains("/shelf")).count();
        let variables: Vec<_> =
            keys.iter().map(|(name, it)| (*name, it.as_str())).chain(more.iter().copied()).collect();
        let before = count();
        let ran = run_with(dir, &command.split(' ').collect::<Vec<_>>(), &variables).succeeded();
        assert!(count() > before, "{command}");
        ran.error
    };
    for command in ["init s3://shelf/rove", "run"] {
        through_proxy(&home, &format!("backup {command} --config rove.toml"), &[]);
    }
    server.terminate();
    assert_no_password(&server.log());
    for command in ["run --alone", "list", "verify --read"] {
        through_proxy(&home, &format!("backup {command} --config rove.toml"), &[]);
    }
    let restore = format!("restore s3://shelf/rove --key node/backup.key --dir new --listen {}", reserve(2));
    let url = format!("http://{USER}@{}", proxy.address());
    let said = through_proxy(dir, &restore, &[("ROVE_PROXY_URL", &url), ("ROVE_PROXY_PASSWORD", PASSWORD)]);
    assert!(said.contains("its password is not in backups"), "{said}");
    assert!(files::containing(&dir.join("new"), PASSWORD).is_empty());
    history.check(&serve(&dir.join("new")), &alice).await;
}
