//! A running node reloads its configuration and its certificates.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

use std::process::Command;

use quinn::rustls::pki_types::CertificateDer;
use rove_client::Trust;
use rove_protocol::registry::ALPN;
use rove_tests::certificates::{CLUSTER, renew_for_clients, write};
use rove_tests::cluster::edit;
use rove_tests::people::{alice_and_bob, sign_up};
use rove_tests::server::binary;
use rove_tests::talk::say;
use rove_tests::{Cluster, Server, http3, within_timeout};
use serde_json::{Value, json};

const DAY: u64 = 24 * 3_600;
/// The metric for the expiry of the clients' certificate.
const EXPIRES: &str = "rove_certificate_expires";

/// Runs `rove-server reload`. Returns the exit code, standard output and standard error.
fn reload(server: &Server, arguments: &[&str]) -> (Option<i32>, String, String) {
    let mut command = Command::new(binary("rove-server"));
    let config = server.dir().join("rove.toml");
    let output = command.arg("reload").args(arguments).arg("--config").arg(config).output().unwrap();
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
    (output.status.code(), text(output.stdout), text(output.stderr))
}

/// Runs `rove-server reload --json`, which must succeed. Returns its output.
fn reloaded(server: &Server) -> Value {
    let (code, printed, error) = reload(server, &["--json"]);
    assert_eq!(code, Some(0), "{error}");
    serde_json::from_str(&printed).unwrap()
}

/// The QUIC endpoint of a device, which stores TLS sessions.
struct Device {
    endpoint: quinn::Endpoint,
    config: quinn::ClientConfig,
}

impl Device {
    fn new(trust: &Trust) -> Self {
        let endpoint = quinn::Endpoint::client("127.0.0.1:0".parse().unwrap()).unwrap();
        Self { endpoint, config: rove_quic::client_tls(trust, ALPN).unwrap() }
    }

    fn connecting(&self, server: &Server) -> quinn::Connecting {
        self.endpoint.connect_with(self.config.clone(), server.quic, "localhost").unwrap()
    }

    async fn certificate(&self, server: &Server) -> CertificateDer<'static> {
        let connection = within_timeout("a connection", self.connecting(server)).await.unwrap();
        let chain = connection.peer_identity().unwrap().downcast::<Vec<CertificateDer<'static>>>().unwrap();
        chain[0].clone()
    }

    /// Connects until the server accepts early data, which needs a stored TLS session.
    async fn resumes(&self, server: &Server) {
        within_timeout("0-RTT", async {
            loop {
                match self.connecting(server).into_0rtt() {
                    Ok((_connection, accepted)) => {
                        return assert!(accepted.await, "the server has forgotten the session");
                    }
                    // The client has no session ticket yet.
                    Err(connecting) => drop(connecting.await.unwrap()),
                }
            }
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_renewed_certificate_is_served_after_a_reload_and_no_session_ends() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let (alice, _bob, id) = alice_and_bob(&server).await;
    let talk = alice.open_conversation(id).await.unwrap();
    say(&talk, "before").await;
    let old_trust = server.address().trust;
    let first = Device::new(&old_trust).certificate(&server).await;
    let device = Device::new(&old_trust);
    device.resumes(&server).await;
    let expired = http3::metric(&server, EXPIRES).await;

    // A certificate with the same key. Before the reload, the new file has no effect.
    let until = expired - 30 * DAY;
    renew_for_clients(dir.path(), until, false);
    assert_eq!(http3::metric(&server, EXPIRES).await, expired);
    assert_eq!(Device::new(&old_trust).certificate(&server).await, first);
    let answer = reloaded(&server);
    assert_eq!((&answer["changed"], &answer["needs_restart"]), (&json!(["tls_cert"]), &json!([])));
    assert_eq!(answer["certificate_expires"], until);
    assert_eq!(http3::metric(&server, EXPIRES).await, until);
    let second = Device::new(&old_trust).certificate(&server).await;
    assert_ne!(second, first);
    device.resumes(&server).await;

    // A certificate with another key. Clients that pin the old key cannot connect, but existing
    // connections continue.
    renew_for_clients(dir.path(), until, true);
    let answer = reloaded(&server);
    assert!(answer["warnings"][0].as_str().unwrap().contains("next_pins"), "{answer}");
    let pin = answer["pin"].as_str().unwrap().to_owned();
    assert!(within_timeout("an answer", Device::new(&old_trust).connecting(&server)).await.is_err());
    server.pinned(&pin);
    assert_ne!(Device::new(&server.address().trust).certificate(&server).await, second);
    let (_, discovery) = http3::get(&server, "/v1/discovery").await;
    assert_eq!(discovery["pins"], json!([pin]));
    say(&talk, "after").await;
    drop(alice);
    let (code, printed, _) = reload(&server, &[]);
    assert_eq!((code, printed.as_str()), (Some(0), "nothing has changed\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_configuration_is_reported_and_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let expires = http3::metric(&server, EXPIRES).await;
    let certificate = Device::new(&server.address().trust).certificate(&server).await;
    let good = ["rove.toml", "cert.pem", "key.pem"].map(|name| (name, std::fs::read(dir.path().join(name)).unwrap()));
    let config = String::from_utf8(good[0].1.clone()).unwrap();
    let wrong_key = config.clone() + "heartbeats = 20\n";
    let wrong_value = format!("heartbeat_s = 5\n{config}");
    let other = tempfile::tempdir().unwrap();
    renew_for_clients(other.path(), expires, true);
    let key = std::fs::read(other.path().join("key.pem")).unwrap();
    renew_for_clients(other.path(), DAY, true);
    let [expired, expired_key] = ["cert.pem", "key.pem"].map(|name| std::fs::read(other.path().join(name)).unwrap());
    for (files, word) in [
        (vec![("rove.toml", wrong_key.into_bytes())], "heartbeats"),
        (vec![("rove.toml", wrong_value.into_bytes())], "heartbeat_s = 5"),
        (vec![("cert.pem", b"rubbish".to_vec())], "tls_cert"),
        (vec![("key.pem", key)], "check that both belong to the same certificate"),
        (vec![("cert.pem", expired), ("key.pem", expired_key)], "has expired"),
    ] {
        for (name, bytes) in files {
            std::fs::write(dir.path().join(name), bytes).unwrap();
        }
        let (code, _, error) = reload(&server, &[]);
        assert!(code == Some(2) && error.contains(word), "{word}: {code:?} {error}");
        for (name, bytes) in &good {
            std::fs::write(dir.path().join(name), bytes).unwrap();
        }
    }
    assert_eq!(http3::metric(&server, EXPIRES).await, expires);
    assert_eq!(Device::new(&server.address().trust).certificate(&server).await, certificate);

    // A signal has no response, so the error is in the log. The node continues.
    std::fs::write(dir.path().join("cert.pem"), "rubbish").unwrap();
    server.hang_up();
    server.wait_for_log("the configuration cannot be reloaded; nothing has changed").await;
    renew_for_clients(dir.path(), expires - DAY, false);
    server.hang_up();
    server.wait_for_log("the configuration was read again").await;
    assert_eq!(http3::metric(&server, EXPIRES).await, expires - DAY);
}

#[tokio::test(flavor = "multi_thread")]
async fn settings_take_effect_or_are_named_as_needing_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let _alice = sign_up(&server, "alice").await;
    assert!(!server.log().contains("DEBUG"));
    edit(dir.path(), |text| {
        let text = text.replace("rate_limits = false", "rate_limits = true").replace("node_id = 1", "node_id = 2");
        format!("region = \"north\"\nlog_level = \"debug\"\nflush_s = 7\n{text}")
    });
    let (code, printed, error) = reload(&server, &[]);
    assert_eq!(code, Some(0), "{error}");
    assert_eq!(printed, "changed: accounts.rate_limits, log_level, region\nneeds a restart: flush_s, node_id\n");
    let (_, discovery) = http3::get(&server, "/v1/discovery").await;
    assert_eq!(discovery["nodes"][0]["region"], "north");
    server.wait_for_log("DEBUG").await;
    // Settings that need a restart are listed until the restart.
    let answer = reloaded(&server);
    assert_eq!((&answer["changed"], &answer["needs_restart"]), (&json!([]), &json!(["flush_s", "node_id"])));
    // The limit is reached already.
    edit(dir.path(), |text| format!("max_connections = 1\n{text}"));
    assert_eq!(reloaded(&server)["changed"], json!(["max_connections"]));
    let refused = within_timeout("an answer", Device::new(&server.address().trust).connecting(&server)).await;
    assert!(refused.is_err(), "alice uses the only connection");
    let config = dir.path().join("rove.toml");
    let metrics = rove_tests::server::run(&["admin", "metrics", "--config", config.to_str().unwrap()]);
    let counted = metrics.lines().find_map(|line| line.strip_prefix("rove_refused_total{limit=\"quic_connections\"} "));
    assert!(counted.is_some_and(|count| count != "0"), "{metrics}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_certificates_between_nodes_are_reloaded_too() {
    const NODE_EXPIRES: &str = "rove_node_certificate_expires";
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start_with(dir.path(), 1, "");
    let node = cluster.node(1);
    let until = std::time::SystemTime::now() + std::time::Duration::from_secs(40 * DAY);
    write(&dir.path().join("ca"), CLUSTER, 1, until, node.dir());
    // A connection or the metrics may have loaded the certificate just before. Then the reload
    // reports no change.
    let changed = &reloaded(node)["changed"];
    assert!([json!(["cluster.certificate"]), json!([])].contains(changed), "{changed}");
    let until = until.duration_since(std::time::UNIX_EPOCH).unwrap().as_secs();
    assert_eq!(http3::metric(node, NODE_EXPIRES).await, until);
    std::fs::write(node.dir().join("node-1.pem"), "rubbish").unwrap();
    let (code, _, error) = reload(node, &[]);
    assert!(code == Some(2) && error.contains("cluster.certificate"), "{code:?} {error}");
    assert_eq!(http3::metric(node, NODE_EXPIRES).await, until);
}

/// Starts a server from `init --app`. Returns it, and the text of its configuration.
fn closed_server(dir: &std::path::Path) -> (Server, String) {
    let peers = rove_tests::ports::reserve(1).to_string();
    let home = dir.to_str().unwrap();
    rove_tests::server::run(&["init", "--app", "--dir", home, "--listen", "127.0.0.1:0", "--cluster-listen", &peers]);
    (Server::builder(dir).configured().start(), std::fs::read_to_string(dir.join("rove.toml")).unwrap())
}

async fn sign_up_status(server: &Server) -> u16 {
    let stranger = json!({ "handle": "stranger", "password": "plum tree ladder", "device_name": "x" });
    http3::post(server, "/v1/sign-up", &stranger).await.0
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_written_value_opens_a_server() {
    let dir = tempfile::tempdir().unwrap();
    let (mut server, whole) = closed_server(dir.path());
    server.wait_for_log("has taken these settings").await;
    let file = dir.path().join("rove.toml");
    let cut = whole.split_once("\n[accounts]").unwrap().0;
    for (text, words) in [
        ("", "has no settings"),
        (whole.split_once("\nnode_id").unwrap().0, "has no settings"),
        (&"\0".repeat(whole.len()), "rove.toml"),
    ] {
        std::fs::write(&file, text).unwrap();
        let (code, _, error) = reload(&server, &[]);
        assert!(code == Some(2) && error.contains(words), "{words}: {code:?} {error:.500}");
    }
    std::fs::remove_file(&file).unwrap();
    server.hang_up();
    server.wait_for_log("`rove-server init` writes one").await;
    std::fs::write(&file, "").unwrap();
    assert!(server.admin(&["set", "drain_s", "1"]).2.contains("has no settings"));
    assert_eq!(sign_up_status(&server).await, 403);

    // A restart refuses the empty file, and the policy needs no lines.
    server.kill();
    assert_eq!(server.begin().ended().code(), Some(2));
    std::fs::write(&file, cut).unwrap();
    server.restart();
    server.wait_for_log("keeps policy.leave = false without its line").await;
    assert_eq!(sign_up_status(&server).await, 403);

    assert_eq!(server.admin(&["set", "accounts.sign_up", "open"]).0, Some(0));
    assert_eq!(sign_up_status(&server).await, 201);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_joins_gets_the_policy_and_no_lines_for_it() {
    let dir = tempfile::tempdir().unwrap();
    let (server, _) = closed_server(&dir.path().join("one"));
    server.wait_for_log("has taken these settings").await;
    let (_, token, error) = rove_tests::cluster::command(&server.dir().join("rove.toml"), &["invite"]);
    assert!(!token.is_empty(), "{error}");
    edit(server.dir(), |text| text.split_once("\n[accounts]").unwrap().0.to_owned());
    let two = dir.path().join("two");
    let listen = rove_tests::ports::reserve(2).to_string();
    let home = two.to_str().unwrap();
    rove_tests::server::run(&["join", token.trim(), "--dir", home, "--host", "127.0.0.1", "--listen", &listen]);
    let text = std::fs::read_to_string(two.join("rove.toml")).unwrap();
    assert!(!text.contains("sign_up") && !text.contains("[policy]"), "{text}");
    let joined = Server::builder(&two).configured().start();
    let is_closed = async || joined.admin(&["settings"]).1.contains("policy.leave = false");
    rove_tests::until("the policy", is_closed).await;
    assert_eq!(sign_up_status(&joined).await, 403);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_emptied_file_that_the_configuration_names_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("password"), "made up").unwrap();
    let server =
        Server::start_with(dir.path(), "proxy = { url = 'http://me@127.0.0.1:1', password_file = 'password' }\n");
    for name in ["cert.pem", "key.pem", "password", "rove.cluster.toml"] {
        let file = dir.path().join(name);
        let whole = std::fs::read(&file).unwrap();
        std::fs::write(&file, "").unwrap();
        assert_eq!(reload(&server, &[]).0, Some(2), "{name}");
        std::fs::write(&file, whole).unwrap();
    }
    assert_eq!(reloaded(&server)["changed"], json!([]));
}
